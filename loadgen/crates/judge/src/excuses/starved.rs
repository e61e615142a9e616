//! Recognises nodes that could not keep up with the load because other programs took the CPUs.
//!
//! Such nodes are busy, and answer slowly. Nodes that are stuck answer nothing, and those that wait for something are idle.

use std::ops::Range;

use loadgen_record::{
    MachineMetric, Operation,
    limit::{Recordings, mean, was_overloaded},
    table::Rows,
};
use loadgen_scenario::{Driver, OutcomeKind, Scenario};

use super::DECIDING_S;

/// Nodes that together use less are not limited by the CPU, percent of one core.
const BUSY_PERCENT: f64 = 25.0;
/// The kernel and the Docker engine alone use less, percent of all CPUs.
const OTHERS_PERCENT: f64 = 25.0;
/// A request is slow if it takes this share of its timeout.
const SLOW_SHARE: f64 = 0.1;
/// Nodes that answer a smaller share of the requests may be stuck.
const MIN_OK_RATIO: f64 = 0.05;

/// If the nodes of a run were starved, how much of the CPUs other programs used, percent.
pub fn starvation(run: &Recordings, operations: Rows<Operation>) -> Option<f64> {
    if !can_detect_starvation(run.scenario, &run.manifest.driver) {
        return None;
    }
    taken_by_others(run, &overload(run, operations)?)
}

/// Whether a run with this driver can tell that its nodes were starved.
///
/// What a fault did could not be told from the overload, and would be excused with it. Nodes that were already running, and
/// the other services of a Compose project, look like other programs.
pub fn can_detect_starvation(scenario: &Scenario, driver: &str) -> bool {
    scenario.faults.is_empty()
        && [Driver::Process.name(), Driver::Docker.name()].contains(&driver)
        && !scenario.cluster.is_compose()
}

/// The time from the first failed request to the end of the load, if the system was slow then, and did not end up stuck.
fn overload(run: &Recordings, operations: Rows<Operation>) -> Option<Range<f64>> {
    let is_ok = |request: &Operation| request.outcome == OutcomeKind::Ok;
    let to_s = run.end_s;
    let from_s = operations.due_between(0.0, to_s).iter().find(|request| !is_ok(request))?.due_s();
    let requests = operations.due_between(from_s, to_s);
    let slow_ns = run.scenario.load.timeout.mul_f64(SLOW_SHARE).as_nanos() as u64;
    let ok = requests.iter().filter(is_ok).count();
    let slow =
        requests.iter().filter(|request| is_ok(request) && request.latency_ns() >= Some(slow_ns)).count();
    let is_slow = 2 * slow > ok && ok as f64 >= MIN_OK_RATIO * requests.iter().count() as f64;
    let still_answers = operations.due_between(to_s - DECIDING_S, to_s).iter().any(|one| is_ok(&one));
    (to_s - from_s >= DECIDING_S && is_slow && still_answers).then_some(from_s..to_s)
}

/// How much of the CPUs other programs used in some time, if busy nodes had to compete with them, percent.
fn taken_by_others(run: &Recordings, span_s: &Range<f64>) -> Option<f64> {
    let of_others = run.machine.iter().filter(|one| one.metric == MachineMetric::OtherCpuPercent);
    let mut others = mean(of_others.filter(|one| span_s.contains(&one.from_s)).map(|one| one.value))?;
    let samples = run.nodes.iter().filter(|one| span_s.contains(&one.at_s));
    let nodes = mean(samples.map(|one| one.cpu_percent.into()))? * f64::from(run.scenario.cluster.nodes);

    // Containers are no child processes of the run.
    if run.manifest.driver == Driver::Docker.name() {
        others -= nodes / run.manifest.machine.cores.max(1) as f64;
    }
    (was_overloaded(run.machine, span_s) && nodes >= BUSY_PERCENT && others >= OTHERS_PERCENT)
        .then_some(others)
}
