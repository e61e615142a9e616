//! What happened when: operations per second, latency, the machine, faults and leaders on one time axis.
//!
//! Operations are counted in the bin in which they ended (or were due, if they were shed), so an outage appears as a gap.
//! Latency is shown at the time at which an operation was *due*: how long a user waited who sent a request at that time.

use std::collections::BTreeSet;

use evaluation_analysis::{
    assessment::Assessment,
    failover::{Failover, Unavailable, words},
    findings::Finding,
    series::BUCKET_S,
};
use evaluation_drawing::{
    data::{Panel, linear},
    drawing::{Anchor, Drawing, Shape, Text},
    palette::{self, ANOMALY, Ink},
};
use loadgen_record::{
    EventKind, MemberKind,
    quantity::{duration, thousands},
    read::RunDirectory,
};
use loadgen_scenario::{Arrival, OutcomeKind};

use super::{
    Sketch,
    columns::{Column, columns},
    executions,
    lane::{self, Bar, LANE, Look},
    latency, machine,
    plot::{self, LEFT, MANY_FAULTS, Mark, Plot, RIGHT},
    scale::{Scale, round_up},
    strip::{Note, Strip},
    tenure,
};

const RATES: f64 = 210.0;

/// A gap in which this many requests would have been due is no chance.
const PAUSE_ARRIVALS: f64 = 20.0;
/// Bursts above this multiple of the scheduled rate are cut off, with their height as a label.
const BURST: f64 = 3.0;
/// If there are more faults, only this many outages get a bracket: the longest.
const BRACKETS: usize = 8;

pub(super) fn sketch(run: &RunDirectory, assessment: &Assessment) -> Vec<Sketch> {
    let caption = format!(
        "Throughput, latency and events on one time axis: {}.",
        crate::words::performance(assessment)
    );
    let commands = crate::words::commands(&assessment.properties);
    let caption =
        commands.map_or(caption, |counts| format!("Commands and faults on one time axis: {counts}."));
    vec![Sketch::new("timeline", caption, draw(run, assessment))]
}

fn draw(run: &RunDirectory, assessment: &Assessment) -> Drawing {
    let mut drawing = Drawing::default();
    let end_s = assessment.series.len() as f64 * BUCKET_S;
    let x = Scale::linear((0.0, end_s), (LEFT, RIGHT));

    let performance = (!run.scenario.runs_commands()).then(|| crate::words::performance(assessment));
    let mut details = vec![crate::words::subject(run)];
    let result = match performance {
        Some(figures) if assessment.failovers.is_empty() && assessment.failures().next().is_none() => figures,
        figures => {
            details.splice(..0, figures);
            assessment.failures().next().map_or_else(|| crate::words::outline(assessment), Finding::headline)
        }
    };
    let mut y = plot::title(&mut drawing, &result, &details) - 2.0;
    if !run.scenario.runs_commands() {
        y = rates(&mut drawing, run, assessment, x, y + 36.0);
        y = anomaly_lanes(&mut drawing, run, assessment, x, y);
        y = latency::panel(&mut drawing, run, assessment, x, y + 44.0);
    }
    y = executions::lanes(&mut drawing, &run.properties.executions, &assessment.failovers, x, y);
    y = machine::lane(&mut drawing, run, assessment, x, y);
    y = lanes(&mut drawing, run, x, y, &assessment.failovers);
    plot::time_axis(&mut drawing, &x, y, "time (s)");
    drawing.height = y + 50.0;
    drawing
}

fn rates(drawing: &mut Drawing, run: &RunDirectory, assessment: &Assessment, x: Scale, y: f64) -> f64 {
    let columns = columns(&assessment.series);
    let mut legend: Vec<(Mark, Ink, &str)> = std::iter::once((Mark::Dashes, palette::OFFERED, "scheduled"))
        .filter(|_| !run.scenario.load.flows.values().any(|flow| flow.varies))
        .chain(OutcomeKind::ALL.map(|kind| (Mark::Fill, super::theme::outcome_ink(kind), kind.name())))
        .collect();
    let named = longest(&assessment.failovers);
    let outage = |fault: &&Failover| outages(fault).next().is_some();
    let width = duration(columns.first().map_or(BUCKET_S, |column| column.width_s) * 1e3);
    let mut heading = format!("Responses per second, in bins of {width}");
    if named.len() < assessment.failovers.iter().filter(outage).count() {
        heading += &format!(", and the {BRACKETS} longest outages");
    }
    let lost = crate::finding::lost_writes(run);
    legend.extend((!lost.is_empty()).then_some((Mark::Fill, ANOMALY, "lost")));
    plot::heading(drawing, y, &heading, &legend);

    let notes: Vec<Note> =
        named.iter().flat_map(|fault| outages(fault).map(|outage| outage_note(fault, outage))).collect();
    let strip = Strip::place(&notes, &x);
    let top = y + 12.0 + strip.height();

    let corners = run.request_rate_corners(x.values().1);
    let ceiling = ceiling(&corners, columns.iter().map(Column::total));
    let plot = Plot { x, y: Scale::linear((0.0, ceiling), (top + RATES, top)) };
    plot.linear_grid(drawing, 5, plot::count);
    plot::shade(drawing, &plot, &run.phases().warmups(), &assessment.failovers);
    stack(drawing, &plot, &columns);
    note_outcomes(plot::over_time(drawing, linear("responses/s"), &assessment.failovers), &columns, |at_s| {
        at_s
    });
    cover_lost(drawing, &plot, &columns, &lost);
    let line: Vec<(f64, f64)> = corners.iter().map(|&(at, rate)| plot.at(at, rate)).collect();
    drawing.dashes(&line, (6.0, 3.5), 1.5, palette::OFFERED);
    bursts(drawing, &plot, columns.iter().map(|column| (column, column.total(), palette::TEXT)));
    name_spans(drawing, &plot, "warm-up", &run.phases().warmups());
    name_spans(drawing, &plot, "load paused", &pauses(run));
    plot.frame(drawing);
    strip.draw(drawing, y + 9.0, &plot);
    top + RATES
}

/// Paints over the share of the successes that were lost later. `lost` has their times, in order.
fn cover_lost(drawing: &mut Drawing, plot: &Plot, columns: &[Column], lost: &[f64]) {
    for column in columns {
        let [first, end] =
            [column.from_s, column.to_s()].map(|edge| lost.partition_point(|at_s| *at_s < edge));
        if end > first {
            let (left, top) = plot.at(column.from_s, (end - first) as f64 / (column.to_s() - column.from_s));
            let (right, bottom) = plot.at(column.to_s(), 0.0);
            drawing.rect(left, top, right, bottom, ANOMALY);
        }
    }
}

/// A lane for each node, with a mark for each wrong answer. Nothing if there are none.
fn anomaly_lanes(
    drawing: &mut Drawing,
    run: &RunDirectory,
    assessment: &Assessment,
    x: Scale,
    y: f64,
) -> f64 {
    let anomalies = evaluation_analysis::check::anomalies(run);
    if anomalies.is_empty() {
        return y;
    }
    let names: BTreeSet<_> = anomalies.iter().map(|one| one.anomaly.name).collect();
    plot::heading(drawing, y + 36.0, &format!("Anomalies: {}", Vec::from_iter(names).join(", ")), &[]);
    let answers = Vec::from_iter(anomalies.iter().flat_map(evaluation_analysis::check::Located::answers));
    let mut top = y + 48.0;
    for id in run.node_ids() {
        let node = format!("n{id}");
        let own = answers.iter().filter(|answer| answer.0 == node);
        let pixels: BTreeSet<u32> = own.map(|answer| x.at(answer.1).min(RIGHT - 2.0) as u32).collect();
        let plot = Plot { x, y: Scale::linear((0.0, 1.0), (top + LANE, top)) };
        plot::shade(drawing, &plot, &[], &assessment.failovers);
        drawing.say(
            lane::short_name(&run.label(id)),
            (LEFT - 8.0, top + LANE / 2.0 + 4.0),
            Anchor::End,
            palette::QUIET,
        );
        for left in pixels.into_iter().map(f64::from) {
            drawing.rect(left, top + 3.0, left + 2.0, top + LANE - 3.0, ANOMALY);
        }
        top += LANE;
        drawing.line(vec![(LEFT, top), (RIGHT, top)], 1.0, palette::GRID);
    }
    top
}

/// The faults with the longest outages, as many as can be named, in order of time.
fn longest(failovers: &[Failover]) -> Vec<&Failover> {
    let mut longest: Vec<&Failover> =
        failovers.iter().filter(|fault| outages(fault).next().is_some()).collect();
    let length = |fault: &Failover| outages(fault).map(Unavailable::figure_ms).fold(0.0, f64::max);
    longest.sort_by(|a, b| length(b).total_cmp(&length(a)));
    longest.truncate(BRACKETS);
    longest.sort_by(|a, b| a.injected_s.total_cmp(&b.injected_s));
    longest
}

/// The downtime of a fault, and its later outage if that is above noise.
fn outages(fault: &Failover) -> impl Iterator<Item = &Unavailable> {
    let later = fault.healing.iter().filter(|outage| outage.is_distinguishable() == Some(true));
    std::iter::once(&fault.unavailable).filter(|outage| !outage.nobody_waited()).chain(later)
}

/// The spans in which the trials of an open loop have paused the load, s. They would look like outages.
fn pauses(run: &RunDirectory) -> Vec<(f64, f64)> {
    let load = &run.scenario.load;
    if run.trials.is_empty() || load.arrival == Arrival::Closed {
        return Vec::new();
    }
    let rate = load.stages.last().map_or(0.0, |stage| stage.rate_to);
    let mut last_s = 0.0;
    let rows = run.rows();
    let gaps = rows.iter().map(|one| (std::mem::replace(&mut last_s, one.due_s()), one.due_s()));
    gaps.filter(|(from_s, to_s)| (to_s - from_s) * rate > PAUSE_ARRIVALS).collect()
}

/// Labels each span, if there is enough space.
fn name_spans(drawing: &mut Drawing, plot: &Plot, name: &str, spans: &[(f64, f64)]) {
    let (top, _) = plot.edges();
    for &(from, to) in spans {
        let (from, to) = (plot.x.at(from), plot.x.at(to));
        let label = note(name, ((from + to) / 2.0, top + 15.0), Anchor::Middle, palette::QUIET);
        let (left, right) = label.extent();
        if right - left < to - from {
            drawing.text(label);
        }
    }
}

/// The upper end of an axis of rates: a round number above the scheduled rate, and above the measured one unless that
/// was a burst.
pub fn ceiling(corners: &[(f64, f64)], rates: impl Iterator<Item = f64>) -> f64 {
    let scheduled = corners.iter().map(|c| c.1).fold(0.0, f64::max);
    // In a closed loop nothing is scheduled.
    let most = if scheduled > 0.0 { scheduled * BURST } else { f64::INFINITY };
    round_up(rates.fold(0.0, f64::max).min(most).max(scheduled * 1.1).max(1.0), 5)
}

/// Describes a stretch in which operations waited and none was answered.
pub fn outage_note(fault: &Failover, outage: &Unavailable) -> Note {
    let text = match (fault.is_at_healing(outage), words::insignificance(outage)) {
        (true, _) => format!("later outage of {}", words::unavailable(outage)),
        (false, Some(why)) => format!("{} ({why})", words::label(outage)),
        (false, None) => words::label(outage),
    };
    Note { from: outage.stretch.from_s, to: outage.stretch.to_s, text, bracket: true, ink: palette::DOWNTIME }
}

fn note(text: &str, (x, y): (f64, f64), anchor: Anchor, ink: Ink) -> Text {
    Text { text: text.to_owned(), x, y, size: 12.0, bold: false, anchor, ink }
}

/// Stacks the four outcomes. Each continuous range with an outcome becomes a polygon.
pub fn stack(drawing: &mut Drawing, plot: &Plot, columns: &[Column]) {
    let mut base = vec![0.0; columns.len()];
    for kind in OutcomeKind::ALL {
        let rates: Vec<f64> = columns.iter().map(|column| column.rate(kind)).collect();
        let mut i = 0;
        while i < rates.len() {
            if rates[i] == 0.0 {
                i += 1;
                continue;
            }
            let (mut upper, mut lower) = (Vec::new(), Vec::new());
            while i < rates.len() && rates[i] > 0.0 {
                let (left, right) = (columns[i].from_s, columns[i].to_s());
                let high = base[i] + rates[i];
                upper.extend([plot.at(left, high), plot.at(right, high)]);
                lower.extend([plot.at(left, base[i]), plot.at(right, base[i])]);
                base[i] = high;
                i += 1;
            }
            upper.extend(lower.into_iter().rev());
            drawing.shapes.push(Shape::Polygon(upper, super::theme::outcome_ink(kind)));
        }
    }
}

/// Notes the points of such a stack. `x` converts their times.
pub fn note_outcomes(panel: &mut Panel, columns: &[Column], x: impl Fn(f64) -> f64) {
    for kind in OutcomeKind::ALL.into_iter().filter(|kind| columns.iter().any(|one| one.rate(*kind) > 0.0)) {
        panel.add(kind.name(), columns.iter().map(|column| (x(column.middle_s()), column.rate(kind))));
    }
}

/// Labels the bursts that do not fit with their height; of neighbours, only the highest.
pub fn bursts<'a>(drawing: &mut Drawing, plot: &Plot, rates: impl Iterator<Item = (&'a Column, f64, Ink)>) {
    let (_, ceiling) = plot.y.values();
    let (top, _) = plot.edges();
    let mut cut: Vec<_> = rates.filter(|(_, rate, _)| *rate > ceiling).collect();
    cut.sort_by(|a, b| b.1.total_cmp(&a.1));
    let mut taken: Vec<(f64, f64)> = Vec::new();
    for (column, rate, ink) in cut {
        let at = plot.x.at(column.to_s());
        let words = format!("\u{2191} {}/s", thousands(rate as u64));
        let mut label = note(&words, (at + 6.0, top + 15.0), Anchor::Start, ink);
        if label.extent().1 > RIGHT {
            label.x = plot.x.at(column.from_s) - 6.0;
            label.anchor = Anchor::End;
        }
        let (left, right) = label.extent();
        if taken.iter().all(|&(a, b)| right + 8.0 < a || b + 8.0 < left) {
            taken.push((left, right));
            drawing.rect(left - 1.0, top + 4.0, right + 1.0, top + 19.0, palette::PAPER.thin(0.85));
            drawing.text(label);
        }
    }
}

/// A lane for each node with its faults, if there are any, and one with the leaders. Nothing if there are neither.
fn lanes(drawing: &mut Drawing, run: &RunDirectory, x: Scale, y: f64, failovers: &[Failover]) -> f64 {
    let is_led = run.events.iter().any(|event| event.event == EventKind::Leader);
    let title = match (failovers.is_empty(), is_led) {
        (false, true) => "Faults and leader",
        (false, false) => "Faults",
        (true, true) => "Leader",
        (true, false) => return y,
    };
    let y = y + 44.0;
    plot::heading(drawing, y, title, &[]);
    let ids = run.node_ids();
    let nodes: &[u64] = if failovers.is_empty() { &[] } else { &ids };
    // After the nodes come the peers, database servers and services that a fault affected.
    let affected = failovers.iter().flat_map(|fault| fault.nodes.iter().copied());
    let peers: BTreeSet<u64> =
        affected.filter(|id| MemberKind::of(*id) != MemberKind::Node && !ids.contains(id)).collect();
    let mut rows = Vec::new();
    for (place, id) in nodes.iter().chain(&peers).enumerate() {
        let own = failovers.iter().filter(|fault| fault.nodes.contains(id));
        rows.extend(lane::stack(own).into_iter().map(|faults| (place, *id, faults)));
    }
    let top = y + 12.0;
    let bottom = top + (rows.len() + usize::from(is_led)) as f64 * LANE;
    let plot = Plot { x, y: Scale::linear((0.0, 1.0), (bottom, top)) };
    plot::shade(drawing, &plot, &run.phases().warmups(), failovers);
    for (row, (place, id, faults)) in rows.into_iter().enumerate() {
        let top = top + row as f64 * LANE;
        let bar = |fault| {
            let words = match lane::lasted(fault) {
                Some(length) => format!("{} · {length}", fault.kind),
                None => format!("{}, never healed", fault.kind),
            };
            let wordings = if failovers.len() > MANY_FAULTS { vec![] } else { vec![words] };
            Bar { fault, wordings }
        };
        let bars: Vec<Bar<'_>> = faults.into_iter().map(bar).collect();
        let look = Look { line: palette::node(place), bar: palette::FAULT, beside: palette::FAULT_TEXT };
        lane::draw(drawing, top, &lane::short_name(&run.label(id)), look, &x, &bars);
    }
    if is_led {
        tenures(drawing, run, &ids, &plot, bottom - LANE);
    }
    drawing.line(vec![(LEFT, bottom), (RIGHT, bottom)], 1.0, palette::FRAME);
    bottom
}

/// Who led, from when to when.
fn tenures(drawing: &mut Drawing, run: &RunDirectory, ids: &[u64], plot: &Plot, lane: f64) {
    let middle = lane + LANE / 2.0;
    drawing.say("leader", (LEFT - 8.0, middle + 4.0), Anchor::End, palette::QUIET);
    let (_, end_s) = plot.x.values();
    for (i, event) in run.events.iter().enumerate() {
        if event.event != EventKind::Leader {
            continue;
        }
        let to = tenure::end(event.node, &run.events[i + 1..]).unwrap_or(end_s);
        if to <= 0.0 {
            continue;
        }
        let (left, right) = (plot.x.at(event.completed_s), plot.x.at(to));
        let place = ids.iter().position(|id| *id == event.node).unwrap_or(0);
        drawing.rect(left, lane + 3.0, right.max(left + 2.0), lane + LANE - 3.0, palette::node(place));
        let term = event.term.map_or_else(String::new, |term| format!(" · term {term}"));
        let words = run.label(event.node) + &term;
        let mut label = note(&words, ((left + right) / 2.0, middle + 4.0), Anchor::Middle, palette::PAPER);
        label.bold = true;
        let (begin, end) = label.extent();
        if begin > left + 3.0 && end < right - 3.0 {
            drawing.text(label);
        }
    }
}
