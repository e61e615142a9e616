//! Shrinks a failing run within a time limit, and counts how often the result fails.

use std::time::{Duration, Instant};

use evaluation_run::escape;
use loadgen_scenario::{Fault, Implied, Scenario};

use super::{
    attempt::Finding,
    faults::is_survivable,
    findings::Reproduction,
    jobs::Jobs,
    pace::warmup,
    plan::Planner,
    pool::{Judged, Pool},
};
use crate::search::{
    Progress, Runs,
    shrink::{episodes, shrink},
};

/// How often the smallest scenario is repeated, if there is time.
const REPETITIONS: usize = 10;
/// How often a smaller schedule is tried, because real runs are not deterministic.
const TRIES: usize = 2;
const MINUTE: Duration = Duration::from_secs(60);

/// A finding, and the run that had it.
#[derive(Clone)]
pub(super) struct Failure {
    pub(super) scenario: Scenario,
    finding: Finding,
    /// From the start of the run to its verdict.
    took: Duration,
    /// The faults from which smaller schedules are made.
    faults: Vec<Fault>,
}

impl Failure {
    /// With `keeps_times`, faults stay when they happened, because the age of the system may matter.
    pub(super) fn new(scenario: &Scenario, finding: &Finding, run: &Judged, keeps_times: bool) -> Self {
        let mut faults: Vec<Fault> = Vec::new();
        for episode in episodes(&scenario.faults) {
            let Some(at_s) = run.outcome.injected_s.get(&faults.len()) else { break };
            let at =
                if keeps_times { Duration::from_millis((at_s * 10.0) as u64 * 100) } else { episode[0].at };
            faults.extend(episode.iter().map(|fault| Fault { at, ..fault.clone() }));
        }
        let mut scenario = scenario.clone();
        // The later ones were never injected.
        scenario.faults.truncate(faults.len());
        Self { scenario, finding: finding.clone(), took: run.took, faults }
    }

    /// Puts the schedules with the fault that was nearest to the finding first, and its episode alone before all.
    fn rank(&self, offered: &mut Vec<Vec<Fault>>) {
        let Some(suspect) = self.finding.fault.and_then(|index| self.faults.get(index)) else { return };
        let alone = episodes(&self.faults).find(|episode| episode.contains(suspect)).unwrap_or_default();
        offered.retain(|faults| faults != alone);
        offered.sort_by_key(|faults| !faults.is_empty() && !faults.contains(suspect));
        if alone.len() < self.faults.len() {
            // A schedule without faults is offered only once.
            offered.insert(usize::from(offered.first().is_some_and(Vec::is_empty)), alone.to_vec());
        }
    }
}

/// The time for some runs.
#[derive(Clone, Copy)]
struct Budget {
    began: Instant,
    /// No run begins whose load would last beyond this.
    limit: Duration,
    /// How much longer runs in progress may take.
    grace: Duration,
}

/// Makes the runs that shrink and repeat a finding.
pub(super) struct Reducer<'a> {
    pub(super) pool: &'a Pool,
    pub(super) jobs: &'a mut Jobs,
    pub(super) progress: &'a mut Progress,
    pub(super) planner: &'a Planner,
}

impl Reducer<'_> {
    /// Returns the smallest scenario, its run unless that is the original one, and how often it fails.
    pub(super) async fn reduce(
        mut self,
        original: Failure,
        asked: Option<Duration>,
    ) -> anyhow::Result<(Scenario, Option<Judged>, Reproduction)> {
        let signature = &original.finding.signature;
        let limit = asked.unwrap_or((3 * original.took).max(MINUTE));
        let grace = 2 * original.took;
        let budget = Budget { began: Instant::now(), limit, grace };
        self.progress.remark(&format!(
            "shrinking {} for about {} s; Ctrl-C skips that",
            escape::line(signature),
            limit.as_secs()
        ));
        // The finding is established, and there is no time to wait that long for each node that is stuck.
        let wait = self.planner.pace.patience() / 2;
        let timeouts = self.planner.timeouts(wait, true);
        let (mut smallest, mut smallest_run) = (original.clone(), None);
        self.pool.known.borrow_mut().remove(signature);
        shrink(original.faults.clone(), async |mut offered| {
            smallest.rank(&mut offered);
            offered.retain(|faults| is_survivable(faults));
            let texts = offered.into_iter().map(|faults| self.with(&original, faults).to_toml());
            let scenarios =
                texts.map(|text| Scenario::parse_changed(&text, "the smaller scenario", &timeouts));
            let scenarios = scenarios.collect::<Result<Vec<_>, _>>()?;
            let tries = scenarios.iter().cycle().take(TRIES * scenarios.len());
            let mut fewer = None;
            self.run_all(tries, Budget { limit: limit / 5 * 3, ..budget }, |scenario, run| {
                let Some(finding) = run.outcome.find(signature) else {
                    return true;
                };
                smallest = Failure {
                    faults: scenario.faults.clone(),
                    ..Failure::new(scenario, finding, &run, false)
                };
                (fewer, smallest_run) = (Some(scenario.faults.clone()), Some(run));
                false
            })
            .await;
            Ok(fewer)
        })
        .await?;
        self.pool.known.borrow_mut().insert(signature.clone());

        // It gets the whole timeouts back, so that it does not fail a system that is fixed, but slow.
        let scenario = match smallest_run {
            Some(_) => self.with(&original, smallest.faults),
            None => original.scenario.clone(),
        };
        // The run that selected it does not count: that would overstate the rate.
        let mut counted = Reproduction::default();
        let once = budget.began.elapsed() + scenario.load.length() + Duration::from_secs(1);
        let waited = original.took.saturating_sub(original.scenario.load.length());
        let limit = limit.saturating_sub(waited).max(once).min(asked.unwrap_or(Duration::MAX));
        self.run_all(std::iter::repeat_n(&scenario, REPETITIONS), Budget { limit, ..budget }, |_, run| {
            counted.runs += 1;
            counted.failed += u32::from(run.outcome.find(signature).is_some());
            true
        })
        .await;
        let may_have_timed_out =
            smallest.took >= smallest.scenario.load.length() + wait && waited >= 2 * wait;
        if smallest_run.is_some() && may_have_timed_out && counted.runs > 0 && counted.failed == 0 {
            return Ok((original.scenario, None, Reproduction::default()));
        }
        Ok((scenario, smallest_run, counted))
    }

    /// The scenario with fewer faults, and without the time that the others took.
    fn with(&self, failure: &Failure, faults: Vec<Fault>) -> Scenario {
        let pace = &self.planner.pace;
        let mut scenario = failure.scenario.clone();
        let waits = scenario.pass.implied.contains(&Implied::Recovered);
        let margin = if waits { pace.patience_after(&faults) } else { pace.election() };
        let length = pace.end(&faults).saturating_sub(warmup(&scenario.load)) + pace.tail(&faults) + margin;
        if let Some(stage) = scenario.load.stages.last_mut() {
            // A leak takes its time to show.
            stage.length = if failure.finding.takes_time { stage.length.max(length) } else { length };
        }
        Scenario { faults, ..scenario }
    }

    /// Runs scenarios until the time is up, or `goes_on` returns false.
    async fn run_all<'s>(
        &mut self,
        mut scenarios: impl Iterator<Item = &'s Scenario>,
        Budget { began, limit, grace }: Budget,
        mut goes_on: impl FnMut(&Scenario, Judged) -> bool,
    ) {
        let pool = self.pool;
        let run = |scenario: &'s Scenario| async move { (scenario, pool.run(scenario).await) };
        let mut runs = Runs::new();
        loop {
            let begin = |running| {
                if began.elapsed().saturating_sub(grace) >= limit || pool.is_interrupted.get() {
                    pool.cancel();
                    return None;
                }
                let left = limit.saturating_sub(began.elapsed());
                self.progress
                    .show(format!("shrinking for {} s; {running} running", began.elapsed().as_secs()));
                self.jobs
                    .has_room(running)
                    .then(|| scenarios.find(|scenario| scenario.load.length() < left))?
                    .map(run)
            };
            let Some((scenario, result)) = runs.next(begin).await else { break };
            if result.ok().flatten().is_some_and(|judged| !goes_on(scenario, judged)) {
                break;
            }
        }
        pool.drain(runs).await;
    }
}
