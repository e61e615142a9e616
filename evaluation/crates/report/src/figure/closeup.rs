//! A close-up of one fault: every operation is a point. Its position is the time it was due, and its height is how long
//! the user
//! waited. Each kind of operation has a panel.

use evaluation_analysis::{
    assessment::Assessment,
    failover::{Elect, Failover, words},
};
use evaluation_drawing::{
    drawing::{Anchor, Drawing, Text},
    palette,
};
use evaluation_run::{Operation, RunDirectory};
use loadgen_record::{
    quantity::{duration, thousands, time},
    statistics::nearest_rank,
};
use loadgen_scenario::{FailoverFigure, OperationId, OutcomeKind, custom::OperationNames};

use super::{
    Sketch,
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::{Scale, logarithmic_bounds},
    strip::{Note, Strip},
    timeline::unavailable_note,
};

/// The height of the panel of one operation, and the gap between panels.
const HEIGHT: f64 = 96.0;
const GAP: f64 = 16.0;
/// If there are more kinds of operations, the rare ones share a panel.
const MAX_PANELS: usize = 5;
/// Maximum number of points. If there are more, only every second, third, … is drawn.
const MAX_POINTS: usize = 4000;
/// A stretch that begins this many seconds after the fault is not included in the range.
const FAR_S: f64 = 2.0;

/// The maximum number of close-ups. All other faults are in the timeline and the tables.
const MAX_CLOSEUPS: usize = 6;
/// If there are more faults, those at these quantiles of *unavailable* get a close-up.
pub(super) const CLOSEUPS: [(f64, &str); 4] = [
    (1.0, "the longest outage of all"),
    (0.9, "the 90th percentile"),
    (0.5, "the median"),
    (0.0, "the shortest"),
];

pub(super) fn sketch(run: &RunDirectory, assessment: &Assessment) -> Vec<Sketch> {
    let sketch = |(place, which): (usize, Option<&str>)| {
        let fault = &assessment.failovers[place];
        let which = which.map_or_else(String::new, |which| format!(", fault {place}: {which}"));
        let effect = effect(assessment, fault);
        let caption =
            format!("Every operation around the {} of {}{which}: {effect}.", fault.kind, fault.victim());
        Sketch::new(format!("fault-{place}"), caption, draw(run, fault, title(assessment, fault, &which)))
    };
    closeups(&assessment.failovers).into_iter().map(sketch).collect()
}

/// The indexes of the faults that get a close-up, and why: all if there are few, otherwise one of each kind, the
/// longest first.
fn closeups(failovers: &[Failover]) -> Vec<(usize, Option<&'static str>)> {
    if failovers.len() <= MAX_CLOSEUPS {
        return (0..failovers.len()).map(|place| (place, None)).collect();
    }
    let mut places: Vec<usize> = (0..failovers.len()).collect();
    let length = |place: usize| failovers[place].figure(FailoverFigure::Unavailable).unwrap_or_default();
    places.sort_by(|a, b| length(*a).total_cmp(&length(*b)));
    CLOSEUPS.map(|(q, why)| (places[nearest_rank(places.len(), q).unwrap_or_default()], Some(why))).into()
}

fn draw(run: &RunDirectory, fault: &Failover, title: String) -> Drawing {
    let start = fault.injected_s;
    let (from, to) = range(fault);
    let x = Scale::linear(((from - start) * 1e3, (to - start) * 1e3), (LEFT, RIGHT));

    let seen = run.rows().due_between(from, to.next_up());
    let every = seen.len().div_ceil(MAX_POINTS).max(1);
    let mut drawing = Drawing::new();
    drawing.head(title, (LEFT, 28.0), 15.0);
    let sampled = match every {
        1 => "Latency per request".to_owned(),
        n => format!("Latency per request (1 in {n} sampled)"),
    };
    let legend = [OutcomeKind::Ok, OutcomeKind::Failed, OutcomeKind::Unknown]
        .map(|kind| (Mark::Dot, point_ink(kind), kind.name()));
    plot::heading(&mut drawing, 58.0, &sampled, &legend);

    let notes = notes(fault, (from, to));
    let strip = Strip::place(&notes, &x);
    let top = 70.0 + strip.height();
    let panels = panels(seen.iter(), run.scenario.operation_names());
    let bottom = top + panels.len().max(1) as f64 * (HEIGHT + GAP) - GAP;
    // An area over all panels, for marks that cross them.
    let all = Plot { x, y: Scale::linear((0.0, 1.0), (bottom, top)) };
    let healed = fault.healed_s.map_or(f64::INFINITY, |at| (at - start) * 1e3);
    all.band(&mut drawing, (0.0, healed), palette::FAULT.thin(0.08));
    let bounds = logarithmic_bounds(seen.iter().filter_map(|o| waited(&o)));
    for (place, (name, kinds, count)) in panels.iter().enumerate() {
        let top = top + place as f64 * (HEIGHT + GAP);
        let plot = Plot { x, y: Scale::logarithmic(bounds, (top + HEIGHT, top)) };
        plot.decade_grid(&mut drawing, duration);
        let operations = kinds.iter().flat_map(|kind| seen.iter().filter(move |o| o.kind == *kind));
        for operation in operations.step_by(every) {
            if let Some(ms) = waited(&operation) {
                let at = plot.at((operation.due_s() - start) * 1e3, ms);
                drawing.dot(at, 2.0, point_ink(operation.outcome));
            }
        }
        plot.frame(&mut drawing);
        name_panel(&mut drawing, top, format!("{name}, {}", thousands(*count)));
    }
    strip.draw(&mut drawing, 67.0, &all);
    plot::time_axis(&mut drawing, &x, bottom, "time since the fault (ms)");
    drawing.height = bottom + 50.0;
    drawing
}

/// How long a user waited, answered or not, ms; `None` if there was no end.
fn waited(operation: &Operation) -> Option<f64> {
    operation.done_ns().map(|done| (done - operation.due_ns) as f64 / 1e6)
}

/// The name, the kinds and the number of operations of each panel, the most frequent first. Rare kinds share a panel if
/// there are many.
fn panels(
    seen: impl Iterator<Item = Operation>,
    names: OperationNames,
) -> Vec<(&'static str, Vec<OperationId>, u64)> {
    let mut counts = [0; OperationId::COUNT];
    seen.for_each(|operation| counts[operation.kind.index()] += 1);
    let kinds = OperationId::all().zip(counts).filter(|(_, count)| *count > 0);
    let mut panels: Vec<_> = kinds.map(|(kind, count)| (names.of(kind), vec![kind], count)).collect();
    panels.sort_by_key(|(.., count)| std::cmp::Reverse(*count));
    if panels.len() > MAX_PANELS {
        let rare = panels.split_off(MAX_PANELS - 1);
        let count = rare.iter().map(|(.., count)| count).sum();
        panels.push(("others", rare.into_iter().flat_map(|(_, kinds, _)| kinds).collect(), count));
    }
    panels
}

/// Writes the title into the corner of a panel.
fn name_panel(drawing: &mut Drawing, top: f64, text: String) {
    let label = Text {
        text,
        x: LEFT + 8.0,
        y: top + 14.0,
        size: 12.0,
        bold: true,
        anchor: Anchor::Start,
        ink: palette::TEXT,
    };
    let (left, right) = label.extent();
    drawing.rect(left - 3.0, top + 2.0, right + 3.0, top + 18.0, palette::PAPER.thin(0.85));
    drawing.text(label);
}

/// The displayed range: the outage in the title, and as much time on either side. It includes the fault, unless that
/// was long
/// before.
pub(super) fn range(fault: &Failover) -> (f64, f64) {
    let (start, stretch) = (fault.injected_s, &fault.main_stretch().stretch);
    let from = if stretch.from_s > start + FAR_S { stretch.from_s } else { start.min(stretch.from_s) };
    let to = stretch.to_s.max(from);
    let length = (to - from).clamp(0.1, 10.0);
    (from - length.max(0.2), to + length.max(0.3) * 1.5)
}

/// `which` says which of several faults it is; it may be empty.
fn title(assessment: &Assessment, fault: &Failover, which: &str) -> String {
    let nodes = fault.node_names();
    let mut title = format!("{} of {}", fault.kind, fault.victim());
    if fault.victim() != nodes {
        title.push_str(&format!(" ({nodes})"));
    }
    title.push_str(", close-up");
    title.push_str(which);
    let main = fault.main_stretch();
    title.push_str(&format!("; {}", effect(assessment, fault)));
    if main.stretch.from_s > fault.injected_s + FAR_S && !assessment.was_overloaded(fault) {
        title.push_str(&format!(", {:.1} s later", main.stretch.from_s - fault.injected_s));
    }
    title
}

/// The effect of the fault on waiting users.
fn effect(assessment: &Assessment, fault: &Failover) -> String {
    if assessment.was_overloaded(fault) {
        return crate::words::OVERLOADED.to_owned();
    }
    let main = fault.main_stretch();
    words::insignificance(main).unwrap_or_else(|| words::label(main))
}

/// Points are small, so the pale colour of answered operations would be invisible.
fn point_ink(kind: OutcomeKind) -> palette::Ink {
    match kind {
        OutcomeKind::Ok => palette::P50,
        other => super::theme::outcome_ink(other),
    }
}

/// The events within the displayed range.
fn notes(fault: &Failover, (from, to): (f64, f64)) -> Vec<Note> {
    let start = fault.injected_s;
    let moment = |at_s: f64, text: String, ink| Note { from: at_s, to: at_s, text, bracket: false, ink };
    let main = fault.main_stretch();
    // An outage is only marked if it is distinguishable from noise.
    let outage = (main.is_distinguishable() != Some(false)).then(|| unavailable_note(main));
    let mut notes: Vec<Note> = outage.into_iter().collect();
    notes.extend([moment(start, format!("{} {}", fault.kind, fault.node_names()), palette::FAULT_TEXT)]);
    if let Elect::After { ms, node, term } = fault.elect {
        let term = if term == 0 { String::new() } else { format!(" (term {term})") };
        notes.push(moment(
            start + ms / 1e3,
            format!("{} elected after {}{term}", fault.label(node), time(ms)),
            palette::TEXT,
        ));
    }
    // 0 means that nothing was noticeable, and would be drawn before the election.
    if let Some(ms) = fault.recover.ms().filter(|ms| *ms > 0.0) {
        notes.push(moment(start + ms / 1e3, format!("recovered after {}", time(ms)), palette::AFTER));
    }
    if let Some(healed) = fault.healed_s {
        notes.push(moment(healed, "healed".to_owned(), palette::AFTER));
    }
    notes.retain(|n| n.to >= from && n.from <= to);
    for note in &mut notes {
        note.from = (note.from - start) * 1e3;
        note.to = (note.to - start) * 1e3;
    }
    notes
}
