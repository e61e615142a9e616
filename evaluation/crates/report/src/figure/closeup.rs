//! A close-up of one fault: its impact, its downtime and the parts of the failover, who leads, throughput, and the latency of each request.

use evaluation_analysis::{
    assessment::Assessment,
    failover::{Elect, Failover, PhaseKind, Stretch, Unavailable, words},
};
use evaluation_drawing::{
    data::{Axis, Panel, linear, logarithmic},
    drawing::{Anchor, Drawing, Text},
    palette::{self, Ink},
};
use loadgen_record::{
    quantity::{duration, rate, time, times},
    read::{Operation, RunDirectory},
    statistics::{milliseconds, nearest_rank},
};
use loadgen_scenario::{OperationId, OutcomeKind};

use super::{
    Sketch,
    columns::Column,
    plot::{self, LEFT, Mark, Plot, RIGHT},
    scale::{Scale, logarithmic_bounds, round_up},
    theme::outcome_ink,
    timeline,
};

/// The height of a panel, and of a lane above the panels.
const HEIGHT: f64 = 112.0;
const LANE: f64 = 22.0;
/// Maximum number of points. If there are more, only every second, third, … is drawn.
const MAX_POINTS: usize = 4000;
/// About this many requests are shown before the fault, and twice as many after the downtime.
const MARGIN_REQUESTS: f64 = 20.0;
/// A bin of the throughput has at least this many requests, and there are at most this many bins.
const BIN_REQUESTS: f64 = 4.0;
const MAX_BINS: f64 = 60.0;
/// A burst above this multiple of the offered load is cut off, with its height as a label.
const BURST: f64 = 8.0;
/// An impact of this many times the downtime is a partial outage.
const PARTIAL: f64 = 3.0;
/// The maximum number of close-ups. All other faults are in the timeline and the tables.
const MAX_CLOSEUPS: usize = 6;
/// If there are more faults, those at these quantiles of their length get a close-up.
pub(super) const CLOSEUPS: [(f64, &str); 4] = [
    (1.0, "the longest outage of all"),
    (0.9, "the 90th percentile"),
    (0.5, "the median"),
    (0.0, "the shortest"),
];

pub(super) fn sketch(run: &RunDirectory, assessment: &Assessment) -> Vec<Sketch> {
    let sketch = |(place, which): (usize, Option<&str>)| {
        let fault = &assessment.failovers[place];
        let (result, details) = describe(run, assessment, fault, which);
        let caption = format!("Throughput and latency around the {}. {result}.", words::fault_name(fault));
        let mut drawing = Drawing::default();
        let y = plot::title(&mut drawing, &result, &details);
        View::of(run, fault).draw(&mut drawing, y);
        Sketch::new(format!("fault-{place}"), caption, drawing)
    };
    closeups(&assessment.failovers).into_iter().map(sketch).collect()
}

/// The indexes of the faults that get a close-up, and why: all if there are few, otherwise one of each kind, the
/// longest first.
pub(super) fn closeups(failovers: &[Failover]) -> Vec<(usize, Option<&'static str>)> {
    if failovers.len() <= MAX_CLOSEUPS {
        return (0..failovers.len()).map(|place| (place, None)).collect();
    }
    let mut places: Vec<usize> = (0..failovers.len()).collect();
    let length = |place: usize| {
        let fault = &failovers[place];
        let impact_ms = fault.impact.map_or(0.0, |(_, to_s)| (to_s - fault.injected_s) * 1e3);
        impact_ms.max(fault.unavailable.figure_ms())
    };
    places.sort_by(|a, b| length(*a).total_cmp(&length(*b)));
    CLOSEUPS.map(|(q, why)| (places[nearest_rank(places.len(), q).unwrap_or_default()], Some(why))).into()
}

/// The result, and the lines below it. `which` says which of many faults this is.
fn describe(
    run: &RunDirectory,
    assessment: &Assessment,
    fault: &Failover,
    which: Option<&str>,
) -> (String, Vec<String>) {
    let (downtime, names) = (&fault.unavailable, assessment.names);
    let who = if fault.is_rollout() {
        "All nodes".to_owned()
    } else if fault.elect != Elect::NotLeader && fault.nodes.len() == 1 {
        format!("Leader {}", fault.node_names())
    } else if fault.nodes.len() == 1 {
        format!("Node {}", fault.node_names())
    } else {
        format!("Nodes {}", fault.node_names())
    };
    let mut result = format!("{who} {}: {}", words::participle(fault), words::impact(fault));
    let outage = match downtime.nobody_waited() {
        true => words::unavailable(downtime),
        false => format!(
            "{}{} ({})",
            words::label(downtime),
            words::only_for(downtime, names),
            words::beside_noise(downtime)
        ),
    };
    if assessment.was_overloaded(fault) {
        result += &format!(", but {}", crate::words::OVERLOADED);
    }
    let mut facts = Vec::from_iter(which.map(|which| format!("fault {} of many: {which}", fault.index)));
    // In a partial outage, the downtime says little.
    if fault.impact.is_some_and(|(_, to_s)| (to_s - fault.asked_s) * 1e3 > PARTIAL * downtime.figure_ms()) {
        facts.push(outage);
    } else {
        result += &format!("; {outage}");
    }
    facts.extend(words::other_kind(fault, names));
    if let Some(later) = fault.later_outage() {
        match later.figure_ms() > downtime.figure_ms() {
            true => result += &format!("; {}", words::later(fault, later, names)),
            false => facts.push(words::later(fault, later, names)),
        }
    }
    facts.extend(match fault.elect {
        Elect::After { node, .. } => {
            Some(format!("{} elected after {}", fault.label(node), words::bounds(fault.elect_ms())))
        }
        Elect::Never => Some("no new leader".to_owned()),
        Elect::NotLeader => None,
    });
    facts.extend(
        fault.baseline.map(|before| format!("throughput before the fault {}", rate(before.throughput))),
    );
    (result, vec![format!("{}; {}", facts.join("; "), crate::words::subject(run))])
}

/// What a close-up shows.
pub(super) struct View<'a> {
    run: &'a RunDirectory,
    fault: &'a Failover,
    /// The outage that the throughput is about: the downtime, unless only a later one is above noise.
    outage: &'a Unavailable,
    /// The only kind of request that suffered, if others did not.
    only: Option<OperationId>,
    /// The requests per second of the kinds that it concerns.
    rate: f64,
    /// The displayed range, s.
    pub(super) range: (f64, f64),
}

impl<'a> View<'a> {
    pub(super) fn of(run: &'a RunDirectory, fault: &'a Failover) -> Self {
        let outage = fault.main_stretch();
        let only = outage.operation.filter(|kind| fault.lost_by_operation.keys().all(|lost| lost == kind));
        let (begin_s, end_s) = fault.impact.unwrap_or((fault.asked_s, fault.injected_s));
        let end_s = end_s.max(outage.stretch.to_s).max(fault.elected_s().unwrap_or(0.0));
        let end_s = end_s.max(fault.healed_s.filter(|_| fault.is_rollout()).unwrap_or(0.0));
        let (from_s, to_s) = fault.baseline.map_or((0.0, run.end_s()), |before| (before.from_s, before.to_s));
        let usual = run.rows().due_between(from_s, to_s).iter().filter(|one| concerns(only, one)).count();
        let rate = usual.max(1) as f64 / (to_s - from_s).max(1e-3);
        let margin_s = ((end_s - begin_s) * 0.3).max(MARGIN_REQUESTS / rate).max(0.01);
        let range =
            ((begin_s - margin_s).max(0.0), (end_s + 2.0 * margin_s).min(run.end_s()).max(end_s + 1e-3));
        Self { run, fault, outage, only, rate, range }
    }

    fn draw(&self, drawing: &mut Drawing, y: f64) {
        let x = Scale::linear(self.range, (LEFT, RIGHT));
        let y = self.lanes(drawing, x, y + 28.0);
        let y = self.throughput(drawing, x, y + 26.0);
        let bottom = self.latency(drawing, x, y + 28.0);
        let range = (self.since(self.range.0), self.since(self.range.1));
        plot::time_axis(drawing, &Scale::linear(range, (LEFT, RIGHT)), bottom, &self.axis());
        drawing.height = bottom + 50.0;
    }

    /// The unit of the time axis, and how many of it make a second.
    fn unit(&self) -> (&'static str, f64) {
        if self.range.1 - self.range.0 < 3.0 { ("ms", 1e3) } else { ("s", 1.0) }
    }

    fn axis(&self) -> String {
        format!("time since the {} was requested ({})", self.fault.kind, self.unit().0)
    }

    /// A time of the run as a value of that axis.
    fn since(&self, at_s: f64) -> f64 {
        (at_s - self.fault.asked_s) * self.unit().1
    }

    /// Begins to note the points of a panel.
    fn panel<'d>(&self, drawing: &'d mut Drawing, y: Axis) -> &'d mut Panel {
        let panel = drawing.panel(linear(self.axis()), y);
        let span = |(_, to_s)| (words::impact(self.fault), (self.since(self.effect_s()), self.since(to_s)));
        panel.spans.extend(self.fault.impact.map(span));
        panel
    }

    /// The impact, the outages, the parts of the failover, and the leaders. Returns the lower edge.
    fn lanes(&self, drawing: &mut Drawing, x: Scale, y: f64) -> f64 {
        let (fault, phases) = (self.fault, self.fault.phases());
        let ink = |part| match part {
            PhaseKind::Detection => palette::PHASES[0],
            PhaseKind::Election | PhaseKind::DetectionAndElection => palette::PHASES[1],
            PhaseKind::Return => palette::PHASES[2],
        };
        let instant = match fault.uncertainty_ms() > 0.0 {
            true => format!("{} took effect within {}", fault.kind, time(fault.uncertainty_ms())),
            false => fault.kind.clone(),
        };
        let labels = Vec::from_iter(
            phases.iter().map(|one| format!("{} {}", one.part.label(), times(one.ms.0, one.ms.1))),
        );
        let mut legend = vec![(Mark::Fill, palette::FAULT, instant.as_str())];
        legend.extend(
            phases.iter().zip(&labels).map(|(one, label)| (Mark::Fill, ink(one.part), label.as_str())),
        );
        plot::heading(drawing, y, if phases.is_empty() { "Fault" } else { "Failover" }, &legend);

        let mut top = y + 8.0;
        let mut lane = |drawing: &mut Drawing, name: &str, bars: Vec<(f64, f64, Ink, String)>| {
            if !bars.is_empty() {
                drawing.say(name, (LEFT - 8.0, top + 15.0), Anchor::End, palette::QUIET);
                self.mark_fault(drawing, &Plot { x, y: Scale::linear((0.0, 1.0), (top + LANE, top)) });
                bars.iter().for_each(|one| bar(drawing, &x, top, one));
                top += LANE;
            }
        };
        let impact = |(_, to_s)| (self.effect_s(), to_s, palette::FAILED, words::impact(fault));
        lane(drawing, "impact", Vec::from_iter(fault.impact.map(impact)));
        let outages = std::iter::once(&fault.unavailable).chain(fault.later_outage());
        let outages = outages.filter(|one| !one.nobody_waited() && one.stretch.from_s < self.range.1);
        let outages = outages
            .map(|one| (one.stretch.from_s, one.stretch.to_s, palette::DOWNTIME, words::unavailable(one)));
        lane(drawing, "downtime", outages.collect());
        // The downtime is drawn as its lower bound, so the election within it cannot be longer.
        let last_s =
            if fault.is_down_for_election() { fault.unavailable.stretch.to_s } else { f64::INFINITY };
        let first_s = if last_s.is_finite() { fault.unavailable.stretch.from_s } else { self.effect_s() };
        let within = |at_s: f64| at_s.max(first_s).min(last_s);
        lane(
            drawing,
            "phases",
            phases
                .iter()
                .map(|one| (within(one.from_s), within(one.to_s), ink(one.part), String::new()))
                .collect(),
        );
        lane(drawing, "leader", self.leaders());
        top
    }

    /// Where the fault is drawn to have taken effect, between its bounds: where the downtime began.
    fn effect_s(&self) -> f64 {
        self.fault.unavailable.stretch.from_s.min(self.fault.injected_s).max(self.fault.asked_s)
    }

    fn leaders(&self) -> Vec<(f64, f64, Ink, String)> {
        let (fault, ids) = (self.fault, self.run.node_ids());
        let tenure = |node: u64, term: u64, from_s: f64, to_s: f64| {
            let term = if term == 0 { String::new() } else { format!(" · term {term}") };
            (
                from_s,
                to_s,
                palette::node(ids.iter().position(|id| *id == node).unwrap_or(0)),
                fault.label(node) + &term,
            )
        };
        let until_s = if fault.elect == Elect::NotLeader { self.range.1 } else { self.effect_s() };
        let mut bars =
            Vec::from_iter(fault.leader_before.map(|(node, term)| tenure(node, term, self.range.0, until_s)));
        let leaders = self.run.events.iter().filter(|event| event.event == loadgen_record::EventKind::Leader);
        for event in
            leaders.filter(|event| fault.asked_s < event.completed_s && event.completed_s < self.range.1)
        {
            if let Some(last) = bars.last_mut() {
                last.1 = last.1.min(event.completed_s);
            }
            bars.push(tenure(event.node, event.term.unwrap_or(0), event.completed_s, self.range.1));
        }
        bars
    }

    /// The time in which the fault took effect, and its heal.
    fn mark_fault(&self, drawing: &mut Drawing, plot: &Plot) {
        plot.band(drawing, (self.fault.asked_s, self.fault.injected_s), palette::FAULT.thin(0.25));
        plot.upright(drawing, self.fault.asked_s, false, palette::FAULT);
        if let Some(at_s) = self.healed_s() {
            plot.upright(drawing, at_s, true, palette::FAULT);
        }
    }

    fn healed_s(&self) -> Option<f64> {
        self.fault.healed_s.filter(|at_s| *at_s < self.range.1)
    }

    /// Bins that suit the rate. They have edges where the outage begins and ends, so that it shows however short it is.
    fn columns(&self) -> Vec<Column> {
        let ((from_s, to_s), Stretch { from_s: began_s, to_s: ended_s, .. }) =
            (self.range, self.outage.stretch);
        // A whole number of gaps, or a constant rate would alternate between two heights.
        let width_s = ((to_s - from_s) / MAX_BINS * self.rate).max(BIN_REQUESTS).ceil() / self.rate;
        let count = |length_s: f64| (length_s / width_s).max(0.0) as u32;
        // The answers at both ends of the outage belong to the bins beside it.
        let (began_s, ended_s) = (began_s + 1e-9, (ended_s - 1e-9).max(began_s + 1e-9));
        let inside = count(ended_s - began_s).max(1);
        let before = (1..=count(began_s - from_s)).rev().map(|bin| began_s - f64::from(bin) * width_s);
        let during =
            (0..inside).map(|bin| began_s + (ended_s - began_s) * f64::from(bin) / f64::from(inside));
        let after = (0..=count(to_s - ended_s)).map(|bin| ended_s + f64::from(bin) * width_s);
        let mut edges = Vec::from_iter(before.chain(during).chain(after));
        edges.dedup();
        let mut columns = Vec::from_iter(edges.windows(2).map(|pair| Column::between(pair[0], pair[1])));
        let longest_s = self.run.totals().max_wait_ns as f64 / 1e9;
        for operation in self
            .run
            .rows()
            .due_between(from_s - longest_s, to_s)
            .iter()
            .filter(|one| concerns(self.only, one))
        {
            let at_s = operation.done_s().unwrap_or(operation.due_s());
            let place = edges.partition_point(|edge| *edge <= at_s).checked_sub(1);
            if let Some(column) = place.and_then(|place| columns.get_mut(place)) {
                column.add(operation.outcome);
            }
        }
        columns
    }

    fn throughput(&self, drawing: &mut Drawing, x: Scale, y: f64) -> f64 {
        let columns = self.columns();
        let seen =
            OutcomeKind::ALL.into_iter().filter(|kind| columns.iter().any(|column| column.rate(*kind) > 0.0));
        let mut legend = Vec::from_iter(seen.map(|kind| (Mark::Fill, outcome_ink(kind), kind.name())));
        legend.push((Mark::Dashes, palette::OFFERED, "offered before the fault"));
        legend.extend(self.healed_s().map(|_| (Mark::Dashes, palette::FAULT, "healed")));
        let what = self.only.map_or("requests".to_owned(), |kind| {
            plot::shortened(
                &format!("{} requests", self.run.scenario.operation_name(kind)),
                13.0,
                true,
                200.0,
            )
        });
        plot::heading(drawing, y, &format!("Throughput ({what}/s)"), &legend);
        let highest = columns.iter().map(Column::total).fold(1.1 * self.rate, f64::max);
        let ceiling = round_up(highest.min(BURST * self.rate), 5);
        let plot = Plot { x, y: Scale::linear((0.0, ceiling), (y + 12.0 + HEIGHT, y + 12.0)) };
        plot.linear_grid(drawing, 4, plot::count);
        self.mark_fault(drawing, &plot);
        timeline::stack(drawing, &plot, &columns);
        timeline::note_outcomes(self.panel(drawing, linear("responses/s")), &columns, |at_s| {
            self.since(at_s)
        });
        drawing.dashes(
            &[plot.at(self.range.0, self.rate), plot.at(self.range.1, self.rate)],
            (6.0, 3.5),
            1.5,
            palette::OFFERED,
        );
        timeline::bursts(
            drawing,
            &plot,
            columns.iter().map(|column| (column, column.total(), palette::TEXT)),
        );
        plot.frame(drawing);
        y + 12.0 + HEIGHT
    }

    /// Each request is a point: when it was due, and how long its user waited.
    fn latency(&self, drawing: &mut Drawing, x: Scale, y: f64) -> f64 {
        let seen = self.run.rows().due_between(self.range.0, self.range.1);
        let every = seen.len().div_ceil(MAX_POINTS).max(1);
        let points = seen.iter().step_by(every).filter_map(|one| Some((one, milliseconds(one.wait_ns()?))));
        let (own, others): (Vec<_>, Vec<_>) = points.partition(|(one, _)| concerns(self.only, one));
        let outcomes =
            OutcomeKind::ALL.into_iter().filter(|kind| own.iter().any(|(one, _)| one.outcome == *kind));
        let mut legend = Vec::from_iter(outcomes.map(|kind| (Mark::Dot, outcome_ink(kind), kind.name())));
        legend.extend((!others.is_empty()).then_some((
            Mark::Dot,
            palette::OTHERS,
            "other kinds of requests",
        )));
        let which = if every == 1 { "each request".to_owned() } else { format!("1 in {every} requests") };
        plot::heading(drawing, y, &format!("Latency of {which}, at the time when it was due"), &legend);
        let bounds = logarithmic_bounds(own.iter().chain(&others).map(|(_, ms)| *ms));
        let plot = Plot { x, y: Scale::logarithmic(bounds, (y + 12.0 + HEIGHT, y + 12.0)) };
        plot.decade_grid(drawing, duration);
        self.mark_fault(drawing, &plot);
        let panel = self.panel(drawing, logarithmic("latency of each request, when it was due (ms)"));
        panel.is_scatter = true;
        for kind in OutcomeKind::ALL {
            let all = own.iter().chain(&others).filter(|(one, _)| one.outcome == kind);
            panel.add(kind.name(), all.map(|(one, ms)| (self.since(one.due_s()), *ms)));
        }
        let radius = if own.len() > 400 { 2.0 } else { 3.5 };
        others.iter().for_each(|(one, ms)| drawing.dot(plot.at(one.due_s(), *ms), 2.0, palette::OTHERS));
        own.iter()
            .for_each(|(one, ms)| drawing.dot(plot.at(one.due_s(), *ms), radius, outcome_ink(one.outcome)));
        plot.frame(drawing);
        y + 12.0 + HEIGHT
    }
}

fn concerns(only: Option<OperationId>, operation: &Operation) -> bool {
    only.is_none_or(|kind| kind == operation.kind)
}

/// A bar of a lane, with its label if that fits into it.
fn bar(drawing: &mut Drawing, x: &Scale, top: f64, (from_s, to_s, ink, label): &(f64, f64, Ink, String)) {
    let (left, right) = (x.at(*from_s), x.at(*to_s));
    drawing.rect(left, top + 2.0, right.max(left + 1.5), top + LANE - 2.0, *ink);
    let (x, y) = ((left + right) / 2.0, top + 15.0);
    let text = Text {
        text: label.clone(),
        x,
        y,
        size: 12.0,
        bold: true,
        anchor: Anchor::Middle,
        ink: palette::PAPER,
    };
    if !label.is_empty() && text.extent().0 > left + 3.0 {
        drawing.text(text);
    }
}
