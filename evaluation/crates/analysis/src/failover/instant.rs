//! When a fault took effect: between its request and the first evidence of its effect. A driver may confirm it much later.

use evaluation_run::RunDirectory;
use loadgen_record::{
    evidence::COMMAND_MS,
    transitions::{NodeCondition, Transition},
};

use super::{occurrence::Occurrence, tenures::Tenures};

/// Every fault of a run, in order of time, with its instant narrowed by what the run saw of the nodes.
pub(super) fn narrowed(run: &RunDirectory, tenures: &Tenures) -> Vec<Occurrence> {
    let mut all = Occurrence::all(&run.events);
    // Runs of earlier releases keep the confirmation.
    for fault in all.iter_mut().filter(|_| !run.has_first_definitions()) {
        let commands = run.evidence.of(fault.index).iter().filter(|row| row.what == COMMAND_MS);
        let command_ms = commands.filter_map(|row| row.amount).fold(0.0, f64::max);
        fault.latest_s = fault.latest_s.max(fault.asked_s + command_ms / 1e3);

        let is_silent =
            |one: &&Transition| one.state == NodeCondition::Unreachable && fault.nodes.contains(&one.node);
        let silent_s = between(run, fault.asked_s, fault.latest_s).find(is_silent).map(|one| one.at_s);
        let elected_s = tenures.elect(fault, fault.latest_s).ms().map(|ms| fault.asked_s + ms / 1e3);
        let evidence = [silent_s, detected_s(run, tenures, fault, fault.latest_s), elected_s];
        if let Some(at_s) = evidence.into_iter().flatten().reduce(f64::min) {
            (fault.injected_s, fault.latest_s) = (at_s, at_s);
        }
    }
    all.sort_by(|a, b| a.injected_s.total_cmp(&b.injected_s));
    all
}

/// When another node first said that it had no leader, if the fault hit the leader and that was no later than `to_s`.
pub(super) fn detected_s(
    run: &RunDirectory,
    tenures: &Tenures,
    fault: &Occurrence,
    to_s: f64,
) -> Option<f64> {
    tenures.before(fault.asked_s).filter(|(leader, _)| fault.nodes.contains(leader))?;
    let has_noticed =
        |one: &&Transition| one.state == NodeCondition::Leaderless && !fault.nodes.contains(&one.node);
    between(run, fault.asked_s, to_s).find(has_noticed).map(|one| one.at_s)
}

fn between(run: &RunDirectory, from_s: f64, to_s: f64) -> impl Iterator<Item = &Transition> {
    let first = run.transitions.partition_point(|one| one.at_s < from_s);
    run.transitions[first..].iter().take_while(move |one| one.at_s <= to_s)
}
