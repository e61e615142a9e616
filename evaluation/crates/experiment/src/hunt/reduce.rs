//! Shrinks a failing run within a time limit, and counts how often the result fails.

use std::time::{Duration, Instant};

use loadgen_scenario::{Fault, Implied, Scenario, ScenarioError};

use super::{
    faults::is_survivable,
    jobs::Jobs,
    plan::Planner,
    pool::{Judged, Pool},
    summary::Reproduction,
};
use crate::search::{Progress, Runs, shrink::shrink};

/// How often the smallest scenario is repeated, if there is time.
const REPETITIONS: usize = 10;
/// How often a smaller schedule is tried, because real runs are not deterministic.
const TRIES: usize = 2;

/// The smallest failing run so far.
pub(super) struct Reducer<'a> {
    pub(super) pool: &'a Pool,
    pub(super) jobs: Jobs,
    pub(super) progress: Progress,
    pub(super) planner: &'a Planner,
    pub(super) scenario: Scenario,
    pub(super) run: Judged,
}

impl Reducer<'_> {
    pub(super) async fn reduce(&mut self, limit: Duration) -> anyhow::Result<Reproduction> {
        let began = Instant::now();
        shrink(self.scenario.faults.clone(), async |mut offered| {
            offered.retain(|faults| is_survivable(faults));
            let suspect = self
                .run
                .outcome
                .findings
                .first()
                .and_then(|finding| self.scenario.faults.get(finding.fault?));
            offered.sort_by_key(|faults| {
                !faults.is_empty() && suspect.is_some_and(|suspect| !faults.contains(suspect))
            });
            let scenarios =
                offered.into_iter().map(|faults| self.with(faults)).collect::<Result<Vec<_>, _>>()?;
            let tries = scenarios.iter().cycle().take(TRIES * scenarios.len());
            let counted = self.run_all(tries, began, limit / 5 * 3).await;
            Ok((counted.failed > 0).then(|| self.scenario.faults.clone()))
        })
        .await?;
        // The run that selected it does not count: that would overstate the rate.
        let smallest = self.scenario.clone();
        Ok(self.run_all(std::iter::repeat_n(&smallest, REPETITIONS), began, limit).await)
    }

    /// The scenario with fewer faults, and without the time that the others took.
    fn with(&self, faults: Vec<Fault>) -> Result<Scenario, ScenarioError> {
        let pace = &self.planner.pace;
        let mut scenario = self.scenario.clone();
        // A leak takes its time to show.
        if self.run.outcome.findings.first().is_none_or(|finding| !finding.takes_time) {
            let waits = scenario.pass.implied.contains(&Implied::Recovered);
            let margin = if waits { pace.patience_after(&faults) } else { pace.election() };
            scenario.load.stages[0].length = pace.end(&faults) + pace.tail(&faults) + margin;
        }
        // The finding is established, and there is no time to wait that long for each node that is stuck.
        let timeouts = self.planner.timeouts(pace.patience() / 2);
        Scenario::parse_changed(&Scenario { faults, ..scenario }.to_toml(), "the smaller scenario", &timeouts)
    }

    /// Runs scenarios until `limit` after `began`, or until a smaller one fails in the same way, and replaces the run.
    async fn run_all<'s>(
        &mut self,
        mut scenarios: impl Iterator<Item = &'s Scenario>,
        began: Instant,
        limit: Duration,
    ) -> Reproduction {
        let pool = self.pool;
        let run = |scenario: &'s Scenario| async move { (scenario, pool.run(scenario).await) };
        let mut counted = Reproduction::default();
        let mut runs = Runs::new();
        loop {
            let begin = |running| {
                let left = limit.saturating_sub(began.elapsed());
                if left.is_zero() || pool.is_interrupted.get() {
                    pool.cancel();
                    return None;
                }
                let faults = self.scenario.faults.len();
                self.progress
                    .show(format!("shrinking for {} s; faults left: {faults}", began.elapsed().as_secs()));
                self.jobs
                    .has_room(running)
                    .then(|| scenarios.find(|scenario| scenario.load.length() < left))?
                    .map(run)
            };
            let Some((scenario, result)) = runs.next(begin).await else { break };
            let Ok(Some(judged)) = result else { continue };
            let wanted = self.run.outcome.findings.first().map(|finding| &finding.signature);
            let fails = judged.outcome.findings.iter().any(|finding| Some(&finding.signature) == wanted);
            counted.runs += 1;
            counted.failed += u64::from(fails);
            if fails && scenario.faults.len() < self.scenario.faults.len() {
                self.scenario = scenario.clone();
                self.run = judged;
                break;
            }
        }
        pool.drain(runs).await;
        counted
    }
}
