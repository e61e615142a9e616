//! Offered load, throughput, success rate, latency and evenness, defined here and nowhere else. All leave out the warm-up.
//!
//! A request belongs to the period in which it was *due*, whether it was shed or answered late. Only throughput is different:
//! it counts a success in the period in which it *arrived*, so it cannot exceed what the system can do.

mod batches;
mod pace;

use std::collections::BTreeMap;

use loadgen_record::read::RunDirectory;
use loadgen_scenario::{OperationId, OutcomeKind};

use self::batches::Arrivals;
use crate::tally::Tally;

/// A ramp is measured in steps of this length, s.
const STEP_S: f64 = 5.0;
/// A short one is divided into this many steps, as far as each still lasts `MIN_STEP_S`.
const FEW_STEPS: f64 = 5.0;
const MIN_STEP_S: f64 = 2.0;
/// The maximum number of steps of a ramp.
const MAX_STEPS: f64 = 40.0;

/// The figures of a load after its warm-up.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LoadFigures {
    /// All kinds of requests together.
    pub all: Period,
    /// Each kind.
    pub by_operation: BTreeMap<OperationId, Period>,
    /// Each stage with requests, or each part of a ramp, in order.
    pub steps: Vec<Step>,
    /// The seals that each node completed; empty if there were none, or they were not recorded.
    pub tasks: BTreeMap<u64, u64>,
}

/// Some requests in some time.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Period {
    /// The requests that were due, per second.
    pub offered: f64,
    /// The successes that arrived, per second.
    pub throughput: f64,
    /// Its length, s.
    pub seconds: f64,
    /// What became of the requests that were due, and of the steps of flows that were then under way.
    pub due: Tally,
}

/// A part of the load with one rate.
#[derive(Debug, Clone, PartialEq)]
pub struct Step {
    /// When it began, s.
    pub from_s: f64,
    /// When it ended, s.
    pub to_s: f64,
    /// The scheduled requests or flows per second; 0 in a closed loop.
    pub arrivals: f64,
    /// The requests per second that this stands for. It is the measured `offered` if responses decide it.
    pub rate: f64,
    /// The requests that were due, per second.
    pub offered: f64,
    /// The successes that arrived, per second. If they came in batches, only whole periods between those count.
    pub throughput: f64,
    /// The share of the requests that succeeded; `None` if none was due.
    pub success_rate: Option<f64>,
    /// The median latency of the successes, ms.
    pub p50_ms: Option<f64>,
    /// Their 99th percentile, ms.
    pub p99_ms: Option<f64>,
    /// Throughput as a share of the offered load, at most 1, apart from the worst second. It decides the knee.
    pub kept_up: f64,
}

impl Step {
    /// Whether it is too short to decide the peak or the knee, like the last one of a run that was interrupted.
    pub fn is_brief(&self) -> bool {
        self.to_s - self.from_s < 0.999
    }
}

/// The requests that were due in a period, and the successes that arrived in it.
#[derive(Debug, Clone, Copy, Default)]
struct Flow {
    due: u64,
    arrived: u64,
}

impl LoadFigures {
    /// Measures a run.
    pub fn of(run: &RunDirectory) -> Self {
        let parts = parts(run);
        let place = |at_s: f64| {
            let place = parts.partition_point(|(_, to_s, _)| *to_s <= at_s);
            parts.get(place).filter(|(from_s, ..)| *from_s <= at_s).map(|_| place)
        };
        let mut by_part = vec![Flow::default(); parts.len()];
        let mut arrivals = vec![Arrivals::default(); parts.len()];
        let mut by_kind: BTreeMap<OperationId, Flow> = BTreeMap::new();
        for operation in run.rows() {
            let done_s = operation.done_s().filter(|_| operation.outcome == OutcomeKind::Ok);
            let own = by_kind.entry(operation.kind).or_default();
            if let Some(place) = place(operation.due_s()) {
                by_part[place].due += 1;
                own.due += 1;
            }
            if let Some((at_s, place)) = done_s.zip(done_s.and_then(place)) {
                let (from_s, to_s, _) = parts[place];
                arrivals[place].add((at_s - from_s) / (to_s - from_s));
                by_part[place].arrived += 1;
                own.arrived += 1;
            }
        }

        let seconds: f64 = parts.iter().map(|(from_s, to_s, _)| to_s - from_s).sum();
        let period = |flow: Flow, due: Tally| {
            let per_s = |count: u64| if seconds > 0.0 { count as f64 / seconds } else { 0.0 };
            Period { offered: per_s(flow.due), throughput: per_s(flow.arrived), seconds, due }
        };
        let mut tallies = Tally::by_kind(run.rows_after_warmup(), run.precision());
        let sum = |of: fn(&Flow) -> u64| by_part.iter().map(of).sum();
        let all = Flow { due: sum(|flow| flow.due), arrived: sum(|flow| flow.arrived) };
        let all = period(all, Tally::sum(tallies.values()));
        let by_operation = by_kind
            .into_iter()
            .map(|(kind, flow)| (kind, period(flow, tallies.remove(&kind).unwrap_or_default())));
        Self {
            by_operation: by_operation.collect(),
            steps: steps(run, &parts, &by_part, &arrivals),
            all,
            tasks: tasks(run),
        }
    }

    /// Each node with its share of the tasks.
    pub fn shares(&self) -> impl Iterator<Item = (u64, f64)> {
        let all: u64 = self.tasks.values().sum();
        self.tasks.iter().map(move |(node, tasks)| (*node, *tasks as f64 / all as f64))
    }

    /// Whether at least half of the successes were tasks.
    pub fn is_mostly_tasks(&self) -> bool {
        2 * self.tasks.values().sum::<u64>() >= self.all.due.ok.max(1)
    }

    /// Jain's index of the tasks that each node completed: 1 if all did equally many, and 1/n if one of n did all (Jain, Chiu
    /// and Hawe, "A quantitative measure of fairness", 1984). `None` for fewer than two nodes.
    pub fn evenness(&self) -> Option<f64> {
        let squares: f64 = self.shares().map(|(_, share)| share * share).sum();
        (self.tasks.len() > 1).then(|| 1.0 / (self.tasks.len() as f64 * squares))
    }
}

/// The beginning and the end, s, and the scheduled rate of each stage after the warm-up, or of each part of a ramp.
fn parts(run: &RunDirectory) -> Vec<(f64, f64, f64)> {
    let end_s = run.end_s();
    let mut parts = Vec::new();
    for (stage, (from_s, to_s)) in run.scenario.load.stages.iter().zip(run.phases().stages()) {
        let length_s = to_s - from_s;
        let count = match stage.rate_from == stage.rate_to {
            true => 1.0,
            false => {
                (length_s / STEP_S).clamp((length_s / MIN_STEP_S).clamp(1.0, FEW_STEPS), MAX_STEPS).floor()
            }
        };
        for part in (0..count as u32).map(f64::from).filter(|_| !stage.warmup) {
            let at_s =
                |part: f64| if part == count { to_s } else { from_s + length_s * part / count }.min(end_s);
            // The run may have ended within this part.
            let middle = if to_s > end_s {
                (f64::midpoint(at_s(part), at_s(part + 1.0)) - from_s) / length_s
            } else {
                (part + 0.5) / count
            };
            let rate = stage.rate_from + (stage.rate_to - stage.rate_from) * middle;
            parts.push((at_s(part), at_s(part + 1.0), rate));
        }
    }
    parts.retain(|(from_s, to_s, _)| from_s < to_s);
    parts
}

fn steps(run: &RunDirectory, parts: &[(f64, f64, f64)], flows: &[Flow], answers: &[Arrivals]) -> Vec<Step> {
    let load = &run.scenario.load;
    let is_scheduled = !load.flows.values().any(|flow| flow.varies);
    let step = |((&(from_s, to_s, arrivals), flow), answers): ((&(f64, f64, f64), &Flow), &Arrivals)| {
        let due = Tally::count(run.rows().due_between(from_s, to_s).iter(), run.precision());
        let offered = flow.due as f64 / (to_s - from_s);
        Step {
            from_s,
            to_s,
            arrivals,
            rate: if is_scheduled && arrivals > 0.0 {
                arrivals * load.requests_per_arrival()
            } else {
                offered
            },
            offered,
            throughput: answers.sustained() / (to_s - from_s),
            success_rate: due.success_rate(),
            p50_ms: due.latencies.quantile_ms(0.5),
            p99_ms: due.latencies.quantile_ms(0.99),
            kept_up: (flow.arrived as f64 / flow.due as f64).min(1.0),
        }
    };
    let mut steps =
        Vec::from_iter(parts.iter().zip(flows).zip(answers).map(step).filter(|step| step.rate > 0.0));
    if steps.len() > 1 {
        pace::kept_up(run, &steps).into_iter().zip(&mut steps).for_each(|(share, step)| step.kept_up = share);
    }
    steps
}

fn tasks(run: &RunDirectory) -> BTreeMap<u64, u64> {
    let stages = &run.scenario.load.stages;
    let mut tasks = BTreeMap::new();
    for count in run
        .tasks
        .iter()
        .filter(|count| count.tasks > 0 && stages.get(count.stage).is_some_and(|stage| !stage.warmup))
    {
        *tasks.entry(count.node).or_default() += count.tasks;
    }
    if !tasks.is_empty() {
        // A node of an existing cluster that did not tell its ID has 0.
        for node in run.node_ids().into_iter().filter(|node| *node > 0) {
            tasks.entry(node).or_default();
        }
    }
    tasks
}
