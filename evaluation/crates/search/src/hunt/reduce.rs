//! Confirms a finding on a fresh copy with as few faults as possible, and counts how often those fail.

use std::{
    convert::Infallible,
    time::{Duration, Instant},
};

use crate::batch::{Progress, Runs, shrink::shrink};
use loadgen_record::{quantity::counted, read::escape};
use loadgen_scenario::{After, Fault, Implied, Scenario, Trigger};

use crate::hunt::{
    findings::Reproduction,
    jobs::Jobs,
    outcome::{Finding, Outcome},
    plan::{warmup, with_faults},
    planner::Run,
    pool::{Judged, Pool},
    strategy::{Knowledge, coverage::at_calls},
    trial::{is_aimed, is_survivable, split},
    watch::Watch,
};

/// How often the smallest scenario is repeated at most.
const REPETITIONS: u32 = 10;
/// One that has failed every time is only repeated for this long.
const CERTAIN_AFTER: Duration = Duration::from_secs(10);
/// How often a smaller schedule is tried, because real runs are not deterministic.
const TRIES: usize = 2;
/// How often a trial is repeated in one run if it does not fail at once. It may be a race, or use something up.
const IN_A_ROW: usize = 5;
/// The shortest load of a run without faults.
const MIN_LOAD: Duration = Duration::from_secs(3);

/// About how long a run takes until its first fault is healed.
const BEFORE_CRASH: Duration = Duration::from_secs(15);

/// How long a finding is shrunk by default, if a run with its trial `took` this long. It takes further runs to find a call.
fn usual_limit(took: Duration, has_calls: bool) -> Duration {
    let limit = (3 * took).max(Duration::from_mins(1));
    if has_calls { (4 * limit).min(Duration::from_mins(10)).max(limit) } else { limit }
}

/// A finding, and the smallest run that had it.
pub(crate) struct Failure {
    /// Without faults.
    scenario: Scenario,
    has_raised_rate: bool,
    pub(crate) finding: Finding,
    faults: Vec<Fault>,
    /// Those of the finding's trial.
    trial: Vec<Fault>,
    /// How long the load has lasted.
    load: Duration,
    /// How long the load has to last at least, if the finding came while a crash was watched.
    watched: Option<Duration>,
    /// How long a run with that trial alone would take.
    took: Duration,
}

impl Failure {
    pub(crate) fn new(run: &Run, finding: Finding, Judged { outcome, took, .. }: &Judged) -> Self {
        let scenario = run.plan.scenario.clone();
        let load = Duration::from_secs(outcome.load_s.ceil() as u64);
        let own_s = finding
            .trial
            .and_then(|index| outcome.trials.get(index))
            .map(|trial| trial.ended_s - trial.began_s);
        let own =
            own_s.map_or(load, |own_s| scenario.load.length() + Duration::from_secs_f64(own_s.max(0.0)));
        let trial = outcome.trial_of(&finding, &run.faults).unwrap_or_default().to_vec();
        // A run may go on after wrong data.
        let faults = if finding.harm.is_some() { outcome.until(&finding, &run.faults) } else { &run.faults };
        let (faults, has_raised_rate) = (faults.to_vec(), run.has_raised_rate);
        // The crash may have been the only fault, and followed the reference.
        let watched = run.watch.as_ref().and_then(Watch::so_far).map(|so_far| so_far + BEFORE_CRASH);
        Self {
            watched,
            scenario,
            has_raised_rate,
            finding,
            faults,
            trial,
            load,
            took: took.saturating_sub(load) + own,
        }
    }

    pub(crate) fn scenario(&self) -> Scenario {
        self.with(&self.faults)
    }

    fn with(&self, faults: &[Fault]) -> Scenario {
        let mut scenario = with_faults(&self.scenario, faults);
        let length = self.load.saturating_sub(warmup(&scenario.load)).max(MIN_LOAD);
        // Otherwise, the load lasts as long as the trials.
        if let Some(stage) =
            scenario.load.stages.last_mut().filter(|_| faults.is_empty() || self.finding.takes_time)
        {
            stage.length = stage.length.max(length);
        }
        if let Some((stage, watched)) = scenario.load.stages.last_mut().zip(self.watched) {
            stage.length = stage.length.max(if faults.len() > 1 { length } else { watched.min(length) });
        }
        if faults.is_empty() && self.finding.is_outage && !scenario.pass.implied.contains(&Implied::Recovered)
        {
            scenario.pass.implied.push(Implied::Recovered);
        }
        scenario
    }

    fn is_in(&self, outcome: &Outcome) -> bool {
        outcome
            .findings
            .iter()
            .chain(&outcome.consequences)
            .any(|one| self.finding.has_signature(&one.signature))
    }
}

/// The time for some runs.
#[derive(Clone, Copy)]
struct Budget {
    began: Instant,
    /// No run begins after this.
    limit: Duration,
    /// Runs in progress are ended after this.
    cutoff: Duration,
}

/// Makes the runs that shrink and repeat a finding.
pub(crate) struct Reducer<'a> {
    pub(crate) pool: &'a Pool,
    pub(crate) jobs: &'a mut Jobs,
    pub(crate) progress: &'a mut Progress,
    pub(crate) known: &'a Knowledge,
}

impl Reducer<'_> {
    /// Returns the smallest scenario, its run unless that is the original one, and how often it fails.
    pub(crate) async fn reduce(
        mut self,
        mut failure: Failure,
        asked: Option<Duration>,
    ) -> (Scenario, Option<Judged>, Reproduction) {
        let signature = failure.finding.signature.clone();
        let limit = asked.unwrap_or(usual_limit(failure.took, !self.known.calls.0.is_empty()));
        let cutoff = limit + 2 * failure.took + asked.map_or(failure.load, |_| Duration::ZERO);
        let budget = Budget { began: Instant::now(), limit: limit.saturating_sub(failure.took / 2), cutoff };
        self.progress.remark(&format!(
            "shrinking {} for up to about {} s; Ctrl-C skips that",
            escape::line(&signature),
            limit.as_secs()
        ));
        // Another rule for data is not to end a run before this one shows.
        self.pool.keeps_going.set(failure.finding.harm.is_some());
        self.pool.known.borrow_mut().remove(&signature);
        let (smallest, mut counted) =
            self.shrink(&mut failure, Budget { limit: budget.limit / 3 * 2, ..budget }).await;
        self.pool.known.borrow_mut().insert(signature);

        let is_certain = |counted: Reproduction| {
            asked.is_none()
                && counted.runs > 0
                && counted.failed == counted.runs
                && budget.began.elapsed() > CERTAIN_AFTER
        };
        let once = asked.map_or(budget.began.elapsed() + Duration::from_secs(1), |_| Duration::ZERO);
        let budget = Budget { limit: budget.limit.max(once), ..budget };
        loop {
            // A fault at a call that only fails now and then makes a poor regression test, unless it is repeated.
            let repeated = [&failure.faults[..]; IN_A_ROW].concat();
            let may_repeat = matches!(&failure.faults[..], [only] if is_aimed(only))
                && is_survivable(&repeated, &self.known.inventory);
            let is_unreliable = |counted: Reproduction| may_repeat && counted.failed < counted.runs;
            let more = if is_certain(counted) { 0 } else { REPETITIONS - counted.runs };
            self.run_all(&failure, vec![failure.faults.clone(); more as usize], budget, |_, run| {
                counted.runs += 1;
                counted.failed += u32::from(failure.is_in(&run.outcome));
                !is_certain(counted) && !is_unreliable(counted)
            })
            .await;
            if !is_unreliable(counted) || budget.began.elapsed() >= budget.limit {
                break;
            }
            (failure.faults, counted) = (repeated, Reproduction { failed: 0, runs: 0 });
        }
        (failure.scenario(), smallest, counted)
    }

    /// Tries the finding's trial alone, then repeatedly, and then falls back on the whole sequence.
    async fn shrink(&mut self, failure: &mut Failure, budget: Budget) -> (Option<Judged>, Reproduction) {
        let mut smallest = None;
        let fails_at_once = !failure.trial.is_empty() && self.isolate(failure, &mut smallest, budget).await;
        let trial = failure.trial.clone();
        // Fewer repetitions would only make it fail less often.
        let mut needs_repeats = false;
        if !trial.is_empty() && !fails_at_once {
            let repeated = [&trial[..]; IN_A_ROW].concat();
            needs_repeats = self.fails(failure, repeated.clone(), &mut smallest, budget).await;
            // It may need more of them next time.
            if needs_repeats && trial.len() == 1 {
                failure.faults = repeated;
            }
        }
        // The system has worked until the trial, twice.
        let needs_fault = smallest.is_some() && failure.finding.is_lateness;
        let Ok(_) = shrink(failure.faults.clone(), async |mut offered| {
            offered.retain(
                |faults| if faults.is_empty() { !needs_fault } else { !needs_repeats || trial.len() > 1 },
            );
            offered.sort_by_key(|faults| match trial.first() {
                Some(first) if faults.contains(first) => 1,
                _ if faults.is_empty() && failure.load <= failure.took.max(budget.limit / 3) => 0,
                _ => 2,
            });
            let again = offered.iter().filter(|faults| !faults.is_empty()).cloned();
            offered.extend(Vec::from_iter(std::iter::repeat_n(again, TRIES - 1).flatten()));
            let run = self.first_failing(failure, offered, budget).await;
            Ok::<_, Infallible>(run.map(|run| smallest = Some(run)).map(|()| failure.faults.clone()))
        })
        .await;
        // A run that was selected from several would overstate the rate.
        let runs = u32::from(fails_at_once && failure.faults == trial);
        (smallest, Reproduction { failed: runs, runs })
    }

    /// Looks for a trial that fails on its own, if possible with one fault at one call. Returns whether there is one.
    async fn isolate(
        &mut self,
        failure: &mut Failure,
        smallest: &mut Option<Judged>,
        budget: Budget,
    ) -> bool {
        if let Some(apart) = split(&failure.trial, &self.known.calls) {
            self.fails(failure, apart, smallest, budget).await;
        }
        let (trial, suspects) = (failure.trial.clone(), at_calls::suspects(self.known, &failure.trial));
        let mut fails = self.fails(failure, trial.clone(), smallest, budget).await;
        let is_precise = trial.iter().all(|fault| fault.kind.capability().is_of_messages());
        if suspects.is_empty() || (fails && (is_precise || failure.finding.is_outage)) {
            return fails;
        }
        // A fault that hits a whole member may have met the decisive call by chance, even if it was aimed at another.
        if fails && trial.iter().all(is_aimed) && budget.began.elapsed() < budget.limit {
            fails = self.fails(failure, trial, smallest, budget).await;
            if fails {
                return true;
            }
        }
        if self.fails(failure, suspects, smallest, budget).await {
            fails = self.fails(failure, failure.trial.clone(), smallest, budget).await;
        }
        fails
    }

    /// Takes over this schedule if it fails in the same way, with its run and the trial of the finding.
    async fn fails(
        &mut self,
        failure: &mut Failure,
        faults: Vec<Fault>,
        smallest: &mut Option<Judged>,
        budget: Budget,
    ) -> bool {
        let Some(run) = self.first_failing(failure, vec![faults], budget).await else { return false };
        let outcome = &smallest.insert(run).outcome;
        let trial = outcome
            .find(&failure.finding.signature)
            .and_then(|found| outcome.trial_of(found, &failure.faults));
        if let Some(trial @ [_, ..]) = trial {
            failure.trial = trial.to_vec();
        }
        true
    }

    /// Takes over the first of these schedules that fails in the same way, as far as it was injected, and returns its run.
    async fn first_failing(
        &mut self,
        failure: &mut Failure,
        mut schedules: Vec<Vec<Fault>>,
        budget: Budget,
    ) -> Option<Judged> {
        // Its first fault may have been the second of a trial.
        for first in schedules.iter_mut().filter_map(|faults| faults.first_mut()) {
            first.trigger.get_or_insert(Trigger { after: After::Steady, wait: Duration::ZERO });
        }
        schedules.retain(|faults| is_survivable(faults, &self.known.inventory));
        let mut found = None;
        self.run_all(failure, schedules, budget, |faults, run| {
            found = failure.is_in(&run.outcome).then_some((faults, run));
            found.is_none()
        })
        .await;
        let (faults, run) = found?;
        (failure.faults, failure.load) = (faults, Duration::from_secs(run.outcome.load_s.ceil() as u64));
        failure.faults.truncate(run.outcome.trials.last().map_or(0, |last| last.fault_numbers().end));
        Some(run)
    }

    /// Runs schedules until the time is up, or `goes_on` returns false.
    async fn run_all(
        &mut self,
        failure: &Failure,
        schedules: Vec<Vec<Fault>>,
        Budget { began, limit, cutoff }: Budget,
        mut goes_on: impl FnMut(Vec<Fault>, Judged) -> bool,
    ) {
        let pool = self.pool;
        let run = |faults: Vec<Fault>| async move {
            (pool.run(&failure.with(&faults), failure.has_raised_rate, None).await, faults)
        };
        let mut trying = schedules.first().map_or(0, Vec::len);
        let (mut runs, mut schedules) = (Runs::default(), schedules.into_iter());
        loop {
            let begin = |running| {
                if began.elapsed() >= cutoff || pool.is_interrupted.get() {
                    pool.cancel();
                    return None;
                }
                let (seconds, faults) = (began.elapsed().as_secs(), counted(trying as u64, "fault"));
                self.progress.show(format!("shrinking for {seconds} s; trying {faults}, {running} running"));
                let faults =
                    (began.elapsed() < limit && self.jobs.has_room(running)).then(|| schedules.next())??;
                trying = faults.len();
                Some(run(faults))
            };
            let Some((result, faults)) = runs.next(begin).await else { break };
            if result.ok().flatten().is_some_and(|judged| !goes_on(faults, judged)) {
                break;
            }
        }
        pool.drain(runs).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_search_for_a_call_extends_shrinking_to_ten_minutes_at_most() {
        let limits =
            [10, 40, 158, 300].map(|took_s| usual_limit(Duration::from_secs(took_s), true).as_secs());
        assert_eq!(limits, [240, 480, 600, 900]);
    }
}
