//! Compares the end of a run without trials with the time before its first fault.

use std::{collections::BTreeMap, time::Duration};

use loadgen_judge::{
    excuses::DECIDING_S,
    steady::{Answers, Baseline, Confidence, Tolerance},
};
use loadgen_record::{
    EventKind,
    read::RunDirectory,
    trials::{State, Unsteady},
};
use loadgen_scenario::{Implied, OperationId, OutcomeKind};

/// How much of the load is compared at most on each side, s.
const COMPARED_S: f64 = 30.0;

/// The requests that were not seen to end within the tolerances that the scenario sets, and the user's own that have ended with
/// more errors than the default tolerates.
pub(crate) fn unsteady(run: &RunDirectory) -> Vec<Unsteady> {
    let pass = &run.scenario.pass;
    let tolerance =
        Tolerance { errors: pass.error_tolerance.unwrap_or(1.0), latency: pass.latency_tolerance };
    let is_set = pass.error_tolerance.or(pass.latency_tolerance).is_some();
    let mut found = compare(run, |_| is_set.then_some(tolerance));
    if pass.error_tolerance.is_none() && pass.implied.contains(&Implied::Recovered) && is_comparable(run) {
        // The limit `recovered` judges a request that never succeeds.
        let failing = beyond_defaults(run).into_iter().filter(|one| {
            matches!(one.state, State::Failing | State::Unanswered) && one.failed < one.requests
        });
        for one in failing {
            found.retain(|other| other.subject != one.subject);
            found.push(one);
        }
    }
    found
}

/// Whether the end of the load comes long enough after the last heal, and has no higher rate than the time before the first fault.
/// A rate limit or a quota may run out with or without a fault.
fn is_comparable(run: &RunDirectory) -> bool {
    let rate = |at_s: f64| run.scenario.load.rate_at(Duration::from_secs_f64(at_s.max(0.0)));
    faults_s(run).is_some_and(|(first_s, healed_s)| {
        let before = rate(first_s).min(rate(baseline_from_s(run, first_s)));
        let (from_s, end_s) = (healed_s.midpoint(run.end_s()), run.end_s());
        end_s - from_s >= DECIDING_S && rate(from_s).max(rate(end_s - 1e-3)) <= before
    }) && run.statuses.iter().all(|row| row.status != 429)
}

/// When the baseline begins, s: after the warm-up, if that leaves enough time before the first fault.
fn baseline_from_s(run: &RunDirectory, first_s: f64) -> f64 {
    let warm_s = run
        .phases()
        .warmups()
        .iter()
        .map(|(_, to_s)| *to_s)
        .filter(|to_s| first_s - to_s >= DECIDING_S)
        .fold(0.0, f64::max);
    warm_s.max(first_s - COMPARED_S)
}

fn beyond_defaults(run: &RunDirectory) -> Vec<Unsteady> {
    compare(run, |kind| kind.built_in().is_none().then_some(Tolerance::DEFAULT))
}

/// Names the user's own requests that have ended beyond a default tolerance, without failing the run.
pub fn warnings(run: &RunDirectory) -> Vec<String> {
    let (pass, judged) = (&run.scenario.pass, unsteady(run));
    let others = beyond_defaults(run).into_iter().filter(|one| !judged.contains(one));
    let warnings = others.filter_map(|Unsteady { state, subject, detail, .. }| {
        let (what, key) = match state {
            State::Failing | State::Unanswered if pass.error_tolerance.is_none() => {
                ("fails more often", "error_tolerance")
            }
            State::Slow if pass.latency_tolerance.is_none() => ("is slower", "latency_tolerance"),
            _ => return None,
        };
        Some(format!("{subject} {what} after the last heal: {detail}; pass.{key} makes that a failure"))
    });
    warnings.collect()
}

/// When the first fault was requested, and when the last heal was complete, s.
fn faults_s(run: &RunDirectory) -> Option<(f64, f64)> {
    let of = |kind| run.events.iter().filter(move |event| event.event == kind);
    let first_s = of(EventKind::Fault).map(|fault| fault.invoked_s).reduce(f64::min);
    first_s.zip(of(EventKind::Heal).map(|heal| heal.completed_s).reduce(f64::max))
}

/// The second half of the time after the last heal is compared, so that the system has the first half to recover.
fn compare(run: &RunDirectory, tolerance: impl Fn(OperationId) -> Option<Tolerance>) -> Vec<Unsteady> {
    let mut kinds = run.scenario.load.main_operations();
    kinds.retain(|kind| tolerance(*kind).is_some());

    let Some((first_s, healed_s)) = faults_s(run).filter(|_| run.trials.is_empty() && !kinds.is_empty())
    else {
        return Vec::new();
    };
    let sent = run.totals().kinds;
    kinds.retain(|kind| sent.contains(kind));
    let (end_s, timeout) = (run.end_s(), run.scenario.load.timeout);
    // What was still in flight at the first fault says nothing about the time before it.
    let before = answers(run, baseline_from_s(run, first_s), first_s, first_s);
    let after =
        answers(run, healed_s.midpoint(end_s).max(end_s - COMPARED_S).min(end_s), end_s, f64::INFINITY);
    let found = kinds.into_iter().filter_map(|kind| {
        let baseline = before.get(&kind).map(Baseline::of).unwrap_or_default();
        let now = after.get(&kind).cloned().unwrap_or_default();
        let comparison = baseline.compare(&now, tolerance(kind)?, Confidence::High, 0);
        baseline.describe(run.scenario.operation_name(kind), &now, comparison, timeout)
    });
    found.collect()
}

/// Those to the requests that were due in some time, and had ended by `until_s`.
fn answers(run: &RunDirectory, from_s: f64, to_s: f64, until_s: f64) -> BTreeMap<OperationId, Answers> {
    let (mut all, stalls) = (BTreeMap::<OperationId, Answers>::new(), run.stalls());
    for request in run.rows().due_between(from_s, to_s) {
        if request.outcome != OutcomeKind::Ok && stalls.discount(&request).is_none() {
            continue;
        }
        let Some(done_s) = request.done_s().filter(|done_s| *done_s <= until_s) else { continue };
        let result = if request.outcome == OutcomeKind::Ok { Ok(()) } else { Err("") };
        let latency = Duration::try_from_secs_f64(done_s - request.due_s()).unwrap_or_default();
        all.entry(request.kind).or_default().add(result, latency);
    }
    for (kind, answers) in &mut all {
        let errors =
            run.history.errors.iter().filter(|error| error.operation == *kind && error.last_s >= from_s);
        answers.error = errors
            .max_by(|a, b| a.last_s.total_cmp(&b.last_s))
            .map(|error| error.example.clone())
            .unwrap_or_default();
    }
    all
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::SyntheticRun;

    use super::*;
    use crate::{assessment::assess, verdict::Verdict};

    #[test]
    fn lasting_errors_of_a_built_in_system_fail_a_run_without_trials_only_beyond_a_tolerance_that_is_set() {
        for (tolerance, expected) in
            [(None, Verdict::Pass), (Some(0.3), Verdict::Pass), (Some(0.05), Verdict::Fail)]
        {
            let mut run = SyntheticRun::leader_kill().run();
            (run.scenario.pass.limits, run.scenario.pass.implied) = Default::default();
            run.scenario.pass.error_tolerance = tolerance;
            for request in run.history.operations.iter_mut().filter(|one| one.due_s() > 16.0).step_by(5) {
                request.outcome = OutcomeKind::Failed;
            }
            let assessment = assess(&run);
            assert_eq!(assessment.judgement.verdict, expected, "{:?}", assessment.judgement);
        }
    }
}
