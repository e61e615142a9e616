//! Before a fault is blamed for a failure to recover, a fresh copy gets as many requests without it. No I/O.

use std::{collections::VecDeque, time::Duration};

use loadgen_judge::search::{Blame, blame};

use crate::hunt::{
    outcome::{Finding, Outcome},
    plan::Plan,
    planner::{Purpose, Run},
    search::Search,
};

impl Search {
    /// Queues the control of a run, if it needs one. `is_first_enough` says that the hunt ends at its first finding.
    pub(crate) fn queue_control(&mut self, run: &Run, outcome: &mut Outcome, is_first_enough: bool) -> bool {
        self.summary.findings.uncover(outcome, &run.faults);
        let failures = Vec::from_iter(outcome.findings.iter().filter(|one| self.is_new(one, outcome, run)));
        let is_decided = is_first_enough && failures.first().is_some_and(|first| !first.needs_control);
        // There is no fresh copy of nodes that were already running.
        if is_decided
            || self.planner.known.base.cluster.is_running()
            || !failures.iter().any(|one| one.needs_control)
        {
            return false;
        }
        // A run may go on after wrong data, which its trial has caused by the time of the heal.
        let healed_s =
            |one: &&Finding| Some(outcome.trials.get(one.trial.filter(|_| one.harm.is_some())?)?.healed_s);
        let purpose =
            match failures.iter().filter(|one| one.needs_control).map(healed_s).collect::<Option<Vec<_>>>() {
                Some(ends_s) => Purpose::DataControl(Duration::from_secs(
                    ends_s.into_iter().fold(0.0, f64::max).ceil() as u64,
                )),
                None => Purpose::Control(outcome.requests(), Duration::from_secs_f64(outcome.load_s)),
            };
        let plan = Plan { trials: VecDeque::new(), length: Some(Duration::ZERO), ..run.plan.clone() };
        self.planner.queue.push_front((purpose, plan));
        true
    }

    /// Whether a finding is neither accepted nor known.
    fn is_new(&self, finding: &Finding, outcome: &Outcome, run: &Run) -> bool {
        let findings = &self.summary.findings;
        findings.reason(finding, outcome, &run.faults).is_none()
            && findings.failures().all(|known| known.signature != finding.signature)
    }

    /// Leaves those findings of a run that its control blames on a fault. The control keeps what needs no fault and no age.
    pub(crate) fn apply_control(
        &mut self,
        run: &Run,
        outcome: &mut Outcome,
        mut control: Option<&mut Outcome>,
    ) {
        for finding in std::mem::take(&mut outcome.findings) {
            let is_open = finding.needs_control && self.is_new(&finding, outcome, run);
            let seen = control.as_deref().map(Outcome::as_control);
            match if is_open { blame(&finding, seen.as_ref()) } else { Blame::Fault } {
                Blame::Fault => outcome.findings.push(finding),
                Blame::Age => self.summary.doubts.add_expected(&finding),
                Blame::Unknown(text) => {
                    outcome.undecided.get_or_insert_with(|| text.clone());
                    outcome.doubts.push(Finding { text, stays_in_doubt: true, ..finding });
                }
            }
        }
        if let Some(control) = &mut control {
            control.forget_lateness();
            let is_own = |one: &Finding| outcome.doubts.iter().all(|doubt| doubt.signature != one.signature);
            control.findings.retain(is_own);
            control.doubts.retain(is_own);
        }
    }
}
