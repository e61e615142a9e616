//! Follows up doubtful findings. Each is tried again without the reason for its doubt, or keeps the hunt from passing.

use std::time::Duration;

use loadgen_scenario::{Fault, Stage};
use serde::Serialize;

use crate::hunt::{
    outcome::{Finding, Outcome},
    plan::{Plan, peak_rate, stage},
    planner::Run,
    strategy::Knowledge,
    trial::is_survivable,
};

/// How many trials up to that of the finding are repeated, and how often that one is.
const TRIALS: usize = 3;

/// What has become of a doubtful finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Resolution {
    Open,
    /// It has occurred again beyond doubt, and is among the findings.
    Confirmed,
    /// The system was only late, and was in time when it was tried again.
    Cleared,
    /// Further runs have shown that it comes from the age of the system, or from isolating its nodes.
    Expected,
}

/// A finding that may not be the system's.
#[derive(Debug, Serialize)]
pub(crate) struct Doubt {
    signature: String,
    pub(crate) text: String,
    pub(crate) resolution: Resolution,
    /// Something wrong that has happened may be a rare race, so no later run clears it.
    #[serde(skip)]
    can_be_cleared: bool,
    #[serde(skip)]
    pub(crate) is_of_isolation: bool,
}

/// In the order in which they came.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Doubts(pub(crate) Vec<Doubt>);

impl Doubts {
    /// Adds one, and returns its index. `None` if the same is open already, which no retry then clears.
    pub(crate) fn add(&mut self, Finding { signature, text, is_lateness, .. }: &Finding) -> Option<usize> {
        if let Some(open) =
            self.0.iter_mut().find(|one| one.signature == *signature && one.resolution == Resolution::Open)
        {
            open.can_be_cleared = false;
            return None;
        }
        self.0.push(Doubt {
            signature: signature.clone(),
            text: text.clone(),
            resolution: Resolution::Open,
            can_be_cleared: *is_lateness,
            is_of_isolation: false,
        });
        Some(self.0.len() - 1)
    }

    /// Takes note of the run that has tried the one with this index again.
    pub(crate) fn resolve(&mut self, index: usize, run: &Run, outcome: &Outcome) {
        let doubt = &mut self.0[index];
        if outcome.find(&doubt.signature).is_some() {
            doubt.resolution = Resolution::Confirmed;
        } else if doubt.can_be_cleared && outcome.is_clean() && run.plan.trials.is_empty() {
            doubt.resolution = Resolution::Cleared;
        }
    }

    /// Lists something that is no failure, once.
    pub(crate) fn add_expected(&mut self, Finding { signature, text, .. }: &Finding) {
        let resolution = Resolution::Expected;
        if self.0.iter().all(|one| (&one.signature, one.resolution) != (signature, resolution)) {
            self.0.push(Doubt {
                signature: signature.clone(),
                text: text.clone(),
                resolution,
                can_be_cleared: false,
                is_of_isolation: false,
            });
        }
    }

    /// Takes note that isolation, and not the system, has caused the one with this signature.
    pub(crate) fn blame_isolation(&mut self, signature: &str) {
        let mut open = self.0.iter_mut().filter(|one| one.resolution == Resolution::Open);
        if let Some(doubt) = open.find(|one| one.signature == signature && one.is_of_isolation) {
            doubt.resolution = Resolution::Expected;
        }
    }

    /// Adds a wrong answer or a crash of the run that tries isolation.
    pub(crate) fn add_of_isolation(&mut self, Finding { signature, text, .. }: &Finding) {
        if self.0.iter().any(|one| one.is_of_isolation && one.signature == *signature) {
            return;
        }
        let text = format!(
            "{text}, in a run that tried isolated nodes; set node.network to hunt with or without them"
        );
        self.0.push(Doubt {
            signature: signature.clone(),
            text,
            resolution: Resolution::Open,
            can_be_cleared: false,
            is_of_isolation: true,
        });
    }

    pub(crate) fn first_open(&self) -> Option<&Doubt> {
        self.0.iter().find(|doubt| doubt.resolution == Resolution::Open)
    }
}

/// The run that tries a finding again: at the rate of the user's scenario, and without an earlier fault that is doubted.
pub(crate) fn retry(finding: &Finding, run: &Run, outcome: &Outcome, known: &Knowledge) -> Plan {
    let base = &known.base;
    let until = finding.trial.map_or(outcome.trials.len(), |trial| trial + 1);
    let mut trials = Vec::from_iter(
        outcome.trials[until.saturating_sub(TRIALS)..until].iter().map(|trial| trial.fault_numbers()),
    );
    let own = trials.pop().unwrap_or_default();
    trials.retain(|faults| finding.doubted_fault.is_none_or(|doubted| !faults.contains(&doubted)));
    // One recovery would not rule out a race.
    let can_repeat =
        run.faults.get(own.clone()).is_some_and(|own| is_survivable(&[own, own].concat(), &known.inventory));
    let trials = trials.into_iter().chain(std::iter::repeat_n(own, if can_repeat { TRIALS } else { 1 }));
    let faults: Vec<Fault> = trials.filter_map(|faults| run.faults.get(faults)).flatten().cloned().collect();
    let mut plan = Plan::only(base, &faults);
    let stages = std::mem::replace(&mut plan.scenario, run.plan.scenario.clone()).load.stages;
    if run.has_raised_rate {
        plan.scenario.load.stages = stages;
        // Timeouts are what a high rate causes.
        if !finding.is_outage {
            // It may take as many operations.
            let rate = peak_rate(&base.load);
            let aging = stage(Duration::from_secs((outcome.operations as f64 / rate) as u64 + 1), rate);
            plan.set_stages(&[Stage { warmup: true, ..aging }, stage(Duration::from_secs(1), rate)]);
        }
    }
    plan
}
