//! What the findings of limits say beyond their values.

use loadgen_record::read::RunDirectory;
use loadgen_scenario::{Limit, Metric};

use crate::{
    failover::{Failover, Recover},
    limit::{LimitReport, Windows},
};

/// The texts of the limits on requests for which none was due.
pub(super) fn unasked<'a>(
    run: &'a RunDirectory,
    failovers: &[Failover],
    reports: &[LimitReport],
) -> Vec<&'a str> {
    let is_unasked = |limit: &&Limit| {
        let has_no_samples = reports.iter().any(|report| report.text == limit.text && report.samples == 0);
        has_no_samples
            && matches!(limit.metric, Metric::SuccessRate | Metric::Count(_) | Metric::Latency { .. })
            && {
                let windows = Windows::of(run, failovers);
                let flows = run.flows.rows().iter().filter(|flow| windows.contains(flow, limit.window));
                let mut due = windows.select(run, limit.window).chain(flows);
                !due.any(|operation| limit.operation.is_none_or(|kind| kind == operation.kind))
            }
    };
    run.scenario.pass.limits.iter().filter(is_unasked).map(|limit| &*limit.text).collect()
}

/// The fault from which the service did not recover. If it was down for good before, the fault at which that began.
pub(super) fn unrecovered(failovers: &[Failover]) -> Option<&Failover> {
    let is_endless = |fault: &&Failover| fault.stretches().any(|one| one.stretch.is_endless());
    let is_unsettled = |fault: &&Failover| fault.settle == Recover::Never;
    failovers.iter().find(is_endless).or_else(|| failovers.iter().rfind(is_unsettled)).or(failovers.last())
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::SyntheticRun;

    use super::*;

    #[test]
    fn a_lasting_outage_belongs_to_the_fault_at_which_it_began() {
        let mut first = crate::failover::analyse(&SyntheticRun::leader_kill().run()).remove(0);
        first.settle = Recover::Undecided { seen_ms: 100.0 };
        let second = Failover { index: 1, settle: Recover::Never, ..first.clone() };
        let mut faults = [first, second];
        assert_eq!(unrecovered(&faults).unwrap().index, 1);
        let outage = &mut faults[0].unavailable.stretch;
        (outage.open_ended, outage.to_s, outage.next_answer_s) = (true, 45.0, 45.0);
        assert_eq!(unrecovered(&faults).unwrap().index, 0);
    }
}
