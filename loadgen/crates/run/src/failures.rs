//! Turns the errors of drivers and faults into what the run directory records.

use loadgen_cluster::{Crash, error::LocalError};
use loadgen_record::{
    interruption::{Cause, Interruption},
    problems::{NodeProblem, Symptom},
};
use loadgen_scenario::fault::FaultError;
use veil_types::NodeId;

/// What the error of a fault means, and for which member of its cluster.
pub(crate) fn classify(error: &FaultError) -> (Cause, Option<NodeId>) {
    let FaultError::Driver(error) = error else { return (Cause::FaultFailed, None) };
    match LocalError::of(error) {
        Some(LocalError::Start { node, .. } | LocalError::ServiceStart { node, .. }) => {
            (Cause::NotStarted, Some(*node))
        }
        Some(LocalError::Exited { node, .. }) => (Cause::Crash, Some(*node)),
        _ => (Cause::FaultFailed, None),
    }
}

/// One crash for each member, from the drivers' reports, and from the faults that found their member dead.
pub(crate) fn crashes(reports: &[Crash], failures: &[Interruption]) -> Vec<NodeProblem> {
    let found = failures.iter().filter(|one| one.cause == Cause::Crash).map(|one| (one.member, &one.detail));
    let mut crashes: Vec<NodeProblem> = Vec::new();
    for (member, detail) in reports.iter().map(|crash| (crash.member, &crash.evidence)).chain(found) {
        if crashes.iter().all(|crash| crash.node != member) {
            crashes.push(NodeProblem::new(member, Symptom::Crashed, detail));
        }
    }
    crashes
}

/// A driver's report, with the first fault that found the member dead.
pub(crate) fn of_crash(crash: &Crash, failures: &[Interruption]) -> Interruption {
    let found = failures.iter().find(|one| one.cause == Cause::Crash && one.member == crash.member);
    let (fault, at_s) = found.map_or((None, None), |found| (found.fault, found.at_s));
    Interruption { member: crash.member, fault, at_s, ..Interruption::new(Cause::Crash, crash) }
}

/// Adds the names of Compose services, which the run directory has nowhere else unless a fault has hit them.
pub(crate) fn name_services(failures: &mut [Interruption], services: &[(NodeId, String)]) {
    for failure in failures {
        failure.service =
            services.iter().find(|(id, _)| Some(*id) == failure.member).map(|(_, name)| name.clone());
    }
}

/// Why the run is not complete. An early end explains other failures, but not a member that does not start.
pub(crate) fn interruptions(
    early_end: Option<Interruption>,
    failures: Vec<Interruption>,
) -> Vec<Interruption> {
    let (restarts, others): (Vec<_>, Vec<_>) =
        failures.into_iter().partition(|one| one.cause == Cause::NotStarted);
    [early_end.map_or(others, |end| vec![end]), restarts].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each quotes a log that reads like one of Veil's own messages.
    fn failures() -> Vec<Interruption> {
        let reason = "node n5 does not start: it exited unexpectedly".to_owned();
        let errors = [
            LocalError::Exited { node: 2, reason: reason.clone() },
            LocalError::Exited { node: 1, reason: reason.clone() },
            LocalError::Start { node: 3, reason: reason.clone().into() },
            LocalError::Signal { node: 4, reason: reason.clone() },
        ];
        let of_faults = errors.into_iter().map(|error| {
            let error = FaultError::Driver(error.into());
            let (cause, member) = classify(&error);
            Interruption { member, ..Interruption::new(cause, error) }
        });
        of_faults.chain([Interruption::new(Cause::GeneratorFailed, reason)]).collect()
    }

    #[test]
    fn each_crash_is_recorded_once_and_other_errors_are_not() {
        let report = Crash::new(Some(2), "n2: ", format!("lost n5 {}", "€".repeat(9000)));
        let crashes = crashes(&[report], &failures());
        assert_eq!(Vec::from_iter(crashes.iter().map(|crash| crash.node)), [Some(2), Some(1)]);
        let folder = tempfile::tempdir().unwrap();
        NodeProblem::write(folder.path(), &crashes).unwrap();
        assert_eq!(NodeProblem::read(folder.path()).unwrap(), crashes);
    }

    #[test]
    fn an_early_end_does_not_hide_a_failed_restart() {
        let all = interruptions(Some(Interruption::new(Cause::Stopped, "")), failures());
        let all = Vec::from_iter(all.iter().map(|one| (one.cause, one.member)));
        assert_eq!(all, [(Cause::Stopped, None), (Cause::NotStarted, Some(3))]);
    }
}
