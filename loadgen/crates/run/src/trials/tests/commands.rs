//! What `run` and `hunt` conclude from the runs of a scripted application, with their controls and retries.

use std::{sync::Arc, time::Duration};

use evaluation_analysis::{failover, findings, limit};
use loadgen_judge::{
    Finding, control,
    search::{Found, is_doubt},
    verdict::Verdict,
};
use loadgen_record::read::RunDirectory;
use loadgen_scenario::{Fault, Scenario};

use super::{
    application::Script,
    simulation::{Plan, run},
};
use crate::search::Terms;

/// The result of a command.
#[derive(Debug)]
pub(super) struct Conclusion {
    pub verdict: Verdict,
    /// The failures and doubts that are not accepted.
    pub reasons: Vec<String>,
}

impl Conclusion {
    fn of(findings: &[Finding]) -> Self {
        let verdict = Verdict::of(findings.iter().any(Finding::is_failure), !findings.is_empty());
        Self { verdict, reasons: findings.iter().map(Finding::reason).collect() }
    }
}

pub(super) fn judge(run: &RunDirectory, accepted: &[String]) -> Vec<Finding> {
    let failovers = failover::analyse(run);
    let mut all = findings::find(run, &failovers, &[], &limit::evaluate(run, &failovers));
    all.retain(|one| !accepted.contains(&one.signature()));
    all
}

/// Lets the time of a run pass on the machine, so that the next copy meets what comes after it.
fn pass_time(script: &mut Script, run: &RunDirectory) {
    let seconds = script.start + run.end_s();
    script.busy = script.busy.start - seconds..script.busy.end - seconds;
    script.stalls.clear();
}

/// Makes a run and, if it needs one, its control.
fn with_control(
    script: &mut Script,
    scenario: &Scenario,
    hunt: Option<Arc<Plan>>,
    accepted: &[String],
) -> (RunDirectory, Vec<Finding>) {
    let mut first = run(script, scenario, hunt);
    pass_time(script, &first);
    let found = judge(&first, accepted);
    let causes = Vec::from_iter(found.iter().filter(|one| !one.is_consequence(&found)));
    let Some(length_s) =
        control::length(&first, &causes, &found, control::length_for_exits(&first.excused, first.end_s()))
    else {
        return (first, found);
    };
    let second = run(script, &control::scenario(scenario.clone(), &first, length_s), None);
    pass_time(script, &second);
    first.control = Some(Ok(second.into()));
    let found = judge(&first, accepted);
    (first, found)
}

pub(super) fn plain(script: &Script, scenario: &Scenario) -> Conclusion {
    Conclusion::of(&with_control(&mut script.clone(), scenario, None, &[]).1)
}

/// A fresh copy goes on after a failure that its control has shown to be usual, and tries a lateness that is in doubt once more.
pub(super) fn hunt(script: &Script, scenario: &Scenario, accepted: &[String]) -> Conclusion {
    let (mut script, mut scenario) = (script.clone(), scenario.clone());
    scenario.pass.implied.clear();
    let mut trials = Vec::from_iter(Fault::trials(&scenario.faults).map(<[Fault]>::to_vec));
    let (mut terms, mut may_retry) = (Terms { warm_up: Duration::from_secs(8), ..Terms::default() }, true);
    loop {
        let plan = Plan {
            trials: parking_lot::Mutex::new(trials.clone().into()),
            tolerated: accepted.to_vec(),
            terms: terms.clone(),
        };
        let (run, found) = with_control(&mut script, &scenario, Some(plan.into()), accepted);
        let can_clear = |one: &Finding| {
            let Found { is_lateness, stays_in_doubt, .. } = Found::of(one, &found, &scenario);
            is_doubt(one, false) && is_lateness && !stays_in_doubt
        };
        let made = run.trials.len() - 1;
        if found.is_empty() && made > 0 && made < trials.len() && run.control.is_some() {
            trials.drain(..made);
            terms.controlled.extend(control::usual_answers(&run));
        } else if found.is_empty()
            || made == 0
            || !found.iter().all(can_clear)
            || !std::mem::take(&mut may_retry)
        {
            return Conclusion::of(&found);
        }
        scenario.seed += 1 << 20;
    }
}
