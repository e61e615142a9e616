//! The figures of faults and the limits of release fcad41b. It had no implied limits.

use evaluation_run::{Operation, RunDirectory};
use loadgen_judge::limits::compare;
use loadgen_record::{
    limit::{Measured, Population, Range, elections},
    quantity::time,
    statistics::{Distribution, Latencies},
};
use loadgen_scenario::{FailoverFigure, Limit, Metric, Window};

use super::second::without_timeout;
use crate::{
    failover::{Answers, Elect, Failover, Gap},
    limit::LimitReport,
};

pub(super) const RULES: &str = "fcad41b, in which limits on unavailable mean the longest gap between two answers. Not \
     checked: whether the history is complete, which it did not record, the other implied limits, each kind of \
     operation alone, timeouts in latencies, and whether required checks examined anything";

/// The step by which seconds slide when the first good one is looked for, s.
const STEP_S: f64 = 0.1;
/// Times that are equal on paper may differ in the last bit, s.
const EPSILON_S: f64 = 1e-9;

pub(super) fn limits(run: &RunDirectory, failovers: &[Failover]) -> Vec<LimitReport> {
    let faults = observe(run, failovers);
    let ended_early = run.manifest.interrupted.is_some();
    let report = |limit: &Limit| match limit.metric {
        Metric::Fault { index, figure } => {
            let chosen = faults.iter().filter(|one| index.is_none_or(|index| one.fault.index == index));
            let values: Vec<Range> = chosen.filter_map(|one| one.figure(figure)).collect();
            let each = values.iter().map(|value| measured(Some(*value), figure, values.len()));
            // The worst one decides.
            let rank = |report: &LimitReport| (report.holds, report.undecided);
            let length = |report: &LimitReport| report.value.unwrap_or(f64::INFINITY);
            let worst = (each.map(|one| compare(limit, one, ended_early)))
                .min_by(|a, b| rank(a).cmp(&rank(b)).then(length(b).total_cmp(&length(a))));
            worst.unwrap_or_else(|| compare(limit, measured(None, figure, 0), ended_early))
        }
        Metric::Faults { figure, quantile } => {
            let values: Vec<Range> = faults.iter().filter_map(|one| one.figure(figure)).collect();
            let of =
                |end: fn(&Range) -> f64| values.iter().map(end).collect::<Distribution>().quantile(quantile);
            let ends = of(|value| value.least).zip(of(|value| value.most));
            let value = ends.map(|(least, most)| Range::between(least, most));
            compare(limit, measured(value, figure, values.len()), ended_early)
        }
        Metric::Elections => compare(limit, elections(&run.events), ended_early),
        _ => compare(limit, population(run, &faults, limit).measure(limit), ended_early),
    };
    run.scenario.pass.limits.iter().map(report).collect()
}

fn measured(value: Option<Range>, figure: FailoverFigure, samples: usize) -> Measured {
    let Some(value) = value else { return Measured::Nothing("no fault has this figure".to_owned()) };
    let at_least = if value.most > value.least { "at least " } else { "" };
    let shown = match figure {
        _ if value.least.is_infinite() => "no end".to_owned(),
        FailoverFigure::LostWork => format!("{at_least}{} operations", value.least),
        _ => format!("{at_least}{}", time(value.least)),
    };
    Measured::Between { value, shown, samples: samples as u64 }
}

fn population(run: &RunDirectory, faults: &[Observed<'_>], limit: &Limit) -> Population {
    let is_steady = |due_s: f64| {
        faults
            .iter()
            .all(|one| due_s < one.fault.injected_s || one.settled_s.is_some_and(|at_s| at_s <= due_s))
    };
    let chosen = run.after_warmup().filter(|o| limit.window != Window::Steady || is_steady(o.due_s()));
    let as_counted = |operation: &Operation| {
        // A late load generator was no excuse.
        let mut operation = operation.at(None, operation.done_ns());
        if matches!(limit.metric, Metric::Latency { .. }) {
            without_timeout(&mut operation);
        }
        operation
    };
    chosen.map(as_counted).collect()
}

/// A fault with the figures that have another definition today.
pub(super) struct Observed<'a> {
    pub fault: &'a Failover,
    /// *unavailable*.
    pub gap: Gap,
    /// Until when gaps belong to this fault, s.
    pub charged_s: f64,
    pub resolution_ms: Option<f64>,
    baseline: Option<Baseline>,
    recovered_s: Option<f64>,
    settled_s: Option<f64>,
    lost_work: usize,
    /// When the run was ended early, if that was while the fault was observed, s.
    cut_off_s: Option<f64>,
}

impl Observed<'_> {
    /// A figure in ms, or a number of operations; `None` if the fault does not have it.
    fn figure(&self, figure: FailoverFigure) -> Option<Range> {
        let since_ms = |at_s: f64| (at_s - self.fault.injected_s).max(0.0) * 1e3;
        let end_s = self.cut_off_s.unwrap_or(f64::INFINITY);
        let unfinished =
            |so_far: f64| Range::between(self.cut_off_s.map_or(f64::INFINITY, |_| so_far), f64::INFINITY);
        Some(match (figure, self.fault.elect, self.recovered_s) {
            (FailoverFigure::Elect, Elect::NotLeader, _) => return None,
            (FailoverFigure::Elect, Elect::Never, _) => unfinished(since_ms(end_s)),
            (FailoverFigure::Elect, Elect::After { .. }, _) => Range::of(self.fault.elect_ms()?.0),
            (FailoverFigure::Unavailable, ..) if self.gap.open_ended => unfinished(self.gap.ms()),
            (FailoverFigure::Unavailable, ..) => Range::of(self.gap.ms()),
            (FailoverFigure::Recover, _, None) => unfinished(since_ms(end_s - 1.0)),
            (FailoverFigure::Recover, _, Some(at_s)) => Range::of(since_ms(at_s)),
            (FailoverFigure::LostWork, _, None) if self.cut_off_s.is_some() => {
                unfinished(self.lost_work as f64)
            }
            (FailoverFigure::LostWork, ..) => Range::of(self.lost_work as f64),
        })
    }
}

/// Service before a fault.
#[derive(Clone, Copy)]
struct Baseline {
    per_s: f64,
    p99_ms: f64,
}

pub(super) fn observe<'a>(run: &RunDirectory, failovers: &'a [Failover]) -> Vec<Observed<'a>> {
    let load = run.load();
    let due = |from_s: f64, to_s: f64| between(load, Operation::due_s, from_s, to_s);
    let mut answered: Vec<(f64, u64)> = load.iter().filter_map(|o| o.done_s().zip(o.latency_ns())).collect();
    answered.sort_by(|a, b| a.0.total_cmp(&b.0));
    let times_s: Vec<f64> = answered.iter().map(|one| one.0).collect();
    let answers = Answers::new(run, times_s.as_slice().into());
    let service = |from_s: f64, to_s: f64| {
        let answered = between(&answered, |one| one.0, from_s, to_s);
        let p99_ms = answered.iter().map(|one| one.1).collect::<Latencies>().quantile_ms(0.99)?;
        Some(Baseline { per_s: answered.len() as f64 / (to_s - from_s), p99_ms })
    };
    let timeout_ns = run.scenario.load.timeout.as_nanos();
    let is_lost = |o: &&Operation| o.latency_ns().is_none_or(|ns| u128::from(ns) > timeout_ns);
    let (phases, end_s) = (run.phases(), run.end_s());

    let mut all: Vec<Observed<'a>> = Vec::with_capacity(failovers.len());
    for (place, fault) in failovers.iter().enumerate() {
        let start_s = fault.injected_s;
        let next = failovers.get(place + 1).filter(|next| next.injected_s > start_s);
        let limit_s = next.map_or(end_s, |next| next.injected_s).max(start_s);
        let warm_s = phases.warmups().iter().map(|w| w.1).filter(|at_s| *at_s <= start_s).fold(0.0, f64::max);
        let from_s = (start_s - 5.0).max(warm_s);
        let baseline = match all.last() {
            None if start_s - from_s < 1.0 => service((start_s - 5.0).max(0.0), start_s),
            None => service(from_s, start_s),
            Some(earlier) => match earlier.settled_s.filter(|at_s| at_s + 1.0 <= start_s) {
                Some(settled_s) => service(from_s.max(settled_s), start_s),
                None => earlier.baseline,
            },
        };
        // A good second has 95 % of the answers of the baseline, and at most twice its p99.
        let good_from = |from_s: f64| {
            let before = baseline?;
            let first = ((from_s - start_s) / STEP_S - EPSILON_S).ceil().max(0.0) as u64;
            let seconds = (first..).map(|step| start_s + step as f64 * STEP_S);
            seconds.take_while(|at_s| at_s + 1.0 <= limit_s + EPSILON_S).find(|&at_s| {
                let expected = before.per_s.min(due(at_s, at_s + 1.0).len() as f64);
                service(at_s, at_s + 1.0).is_some_and(|now| {
                    now.per_s.round() >= 0.95 * expected && now.p99_ms <= 2.0 * before.p99_ms
                })
            })
        };
        let recovered_s = good_from(start_s);
        let settled_s =
            recovered_s.zip(fault.healed_s).and_then(|(good_s, healed_s)| good_from(good_s.max(healed_s)));
        let next_asked_s = next.map(|next| next.asked_s).filter(|at_s| *at_s > fault.asked_s);
        let charged_s =
            settled_s.unwrap_or(limit_s).min(next_asked_s.unwrap_or(f64::INFINITY)).max(fault.asked_s);
        let is_cut_off = run.manifest.interrupted.is_some() && settled_s.is_none() && limit_s >= end_s;
        all.push(Observed {
            fault,
            gap: answers.longest_gap(fault.asked_s, charged_s),
            charged_s,
            resolution_ms: baseline.map(|before| 1e3 / before.per_s),
            baseline,
            recovered_s,
            settled_s,
            lost_work: due(start_s, recovered_s.unwrap_or(limit_s)).iter().filter(is_lost).count(),
            cut_off_s: is_cut_off.then_some(limit_s),
        });
    }
    all
}

/// The items of a sorted list from one time until before another.
fn between<T>(sorted: &[T], time: impl Fn(&T) -> f64, from_s: f64, to_s: f64) -> &[T] {
    let [from, to] = [from_s, to_s].map(|at_s| sorted.partition_point(|item| time(item) < at_s));
    &sorted[from..to.max(from)]
}
