//! When a fault took effect: between its request and the first evidence of its effect. A driver may confirm it much later.

use loadgen_record::{
    evidence::COMMAND_MS,
    read::{RunDirectory, Unrecorded},
    transitions::{NodeCondition, Transition},
};

use super::{occurrence::Occurrence, tenures::Tenures};

/// Whether the run shows the first evidence of a fault. If not, the driver's confirmation bounds the instant.
pub(super) fn has_first_evidence(run: &RunDirectory) -> bool {
    !run.lacks(Unrecorded::Transitions)
}

/// Every fault of a run, in order of time, with its instant narrowed by what the run saw of the nodes.
pub(super) fn narrowed(run: &RunDirectory, tenures: &Tenures) -> Vec<Occurrence> {
    let mut all = Occurrence::all(&run.events);
    for fault in &mut all {
        let commands = run.evidence.of(fault.index).iter().filter(|row| row.what == COMMAND_MS);
        let command_ms = commands.filter_map(|row| row.amount).fold(0.0, f64::max);
        fault.latest_s = fault.latest_s.max(fault.asked_s + command_ms / 1e3);

        let is_silent =
            |one: &&Transition| one.state == NodeCondition::Unreachable && fault.nodes.contains(&one.node);
        let silent_s = between(run, fault.asked_s, fault.latest_s).find(is_silent).map(|one| one.at_s);
        let elected_s = tenures.elect(fault, fault.latest_s).ms().map(|ms| fault.asked_s + ms / 1e3);
        let evidence = [silent_s, detected_s(run, tenures, fault, fault.latest_s), elected_s];
        if let Some(at_s) =
            evidence.into_iter().flatten().reduce(f64::min).filter(|_| has_first_evidence(run))
        {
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

#[cfg(test)]
mod tests {
    use evaluation_synthetic::SyntheticRun;
    use loadgen_record::EventKind;

    use super::*;
    use crate::failover::analyse;

    #[test]
    fn a_late_confirmation_is_the_instant_only_if_transitions_were_not_recorded() {
        let mut run = SyntheticRun::leader_kill().run();
        run.events.iter_mut().find(|event| event.event == EventKind::Fault).unwrap().completed_s = 15.6;
        run.events.sort_by(|a, b| a.completed_s.total_cmp(&b.completed_s));
        assert!(analyse(&run)[0].injected_s < 15.4);
        run.not_recorded.push(Unrecorded::Transitions);
        assert_eq!(analyse(&run)[0].injected_s, 15.6);
    }
}
