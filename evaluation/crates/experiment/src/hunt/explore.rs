//! The course of a hunt: it makes runs, saves each new finding at once, and shrinks them at the end.

use std::time::{Duration, Instant};

use evaluation_run::escape;
use loadgen_console as console;
use loadgen_scenario::Scenario;

use super::{
    args::HuntArgs,
    findings::Reproduction,
    isolation::Isolation,
    jobs::Jobs,
    output, page,
    plan::Planner,
    pool::{self, Judged, Pool, STOPPED},
    reduce::{Failure, Reducer},
    summary::Summary,
};
use crate::search::{Progress, Runs};

/// The search gives up after this many runs in a row could not be made.
const MAX_ERRORS: u32 = 8;
/// Further findings are listed, but their runs are not kept.
const MAX_KEPT: usize = 20;

/// A hunt in progress.
pub(super) struct Hunt<'a> {
    pub(super) args: &'a HuntArgs,
    pub(super) pool: &'a Pool,
    pub(super) summary: Summary,
    pub(super) jobs: Jobs,
    pub(super) planner: Planner,
    pub(super) progress: Progress,
}

/// The runs that outlast the search.
#[derive(Default)]
struct Kept {
    /// The first run of each finding, with the index of that.
    failures: Vec<(usize, Failure)>,
    undecided: Option<Judged>,
}

impl Hunt<'_> {
    pub(super) async fn run(mut self) -> anyhow::Result<Summary> {
        let mut kept = Kept::default();
        let mut result = self.search(&mut kept).await;
        if result.is_ok() {
            result = self.finish(kept).await;
        }
        let smallest = self.summary.findings.failures().find_map(|entry| entry.smallest.clone());
        self.summary.smallest = smallest;
        match result.and(page::write(&self.summary, true)) {
            Err(error) if self.summary.smallest.is_none() => return Err(error),
            Err(error) => self.summary.interrupted = Some(console::sentence(&error)),
            Ok(()) => {}
        }
        Ok(self.summary)
    }

    async fn finish(&mut self, kept: Kept) -> anyhow::Result<()> {
        if let Some(run) = kept.undecided.filter(|_| self.args.keep_going || kept.failures.is_empty()) {
            self.summary.undecided_run = Some(run.keep(&self.args.common.run.output, "-undecided")?);
        }
        for (index, failure) in kept.failures {
            if !self.pool.is_interrupted.get() && self.args.shrink_limit != Some(Duration::ZERO) {
                self.shrink(index, failure).await?;
            }
        }
        Ok(())
    }

    async fn search(&mut self, kept: &mut Kept) -> anyhow::Result<()> {
        let (pool, limit) = (self.pool, self.args.time_limit);
        let began = Instant::now();
        let mut runs = Runs::new();
        let mut errors = 0;
        // When the last load is due to end.
        let mut end = limit;
        let run = |drawn: anyhow::Result<Scenario>| async move {
            let scenario = drawn?;
            anyhow::Ok((pool.run(&scenario).await, scenario))
        };
        let result = loop {
            let Self { summary, jobs, planner, progress, .. } = self;
            let begin = |running| {
                let elapsed = began.elapsed();
                // A node that never recovers keeps its run waiting, and must not be missed for that.
                if pool.is_interrupted.get() || elapsed.saturating_sub(end) > 2 * planner.pace.deadline() {
                    pool.cancel();
                    return None;
                }
                let (seconds, counts) = (elapsed.as_secs(), summary.counts());
                progress.show(format!("{seconds} of {} s: {counts}; {running} running", limit.as_secs()));
                let left = limit.saturating_sub(elapsed);
                let may_begin = match summary.runs {
                    runs if runs == u64::from(errors) => running == 0 && !left.is_zero(),
                    _ if planner.isolation == Isolation::Testing => false,
                    _ => left > 8 * planner.pace.election() && jobs.has_room(running),
                };
                may_begin.then(|| {
                    planner.steer(&summary.findings);
                    let drawn =
                        planner.next(left).inspect(|next| end = end.max(elapsed + next.load.length()));
                    run(drawn.map_err(Into::into))
                })
            };
            let next = runs.next(begin).await;
            summary.seconds = began.elapsed().as_secs_f64();
            // An error in the first run is usually the scenario's, but a night is not to be lost to a race at the start.
            let allowed_errors =
                if summary.runs > u64::from(errors) { MAX_ERRORS } else { u32::from(self.args.keep_going) };
            match next {
                None => break Ok(()),
                Some(Err(error)) => break Err(error),
                Some(Ok((result, scenario))) if planner.isolation.is_control(&scenario) => {
                    let outcome = result.ok().flatten().map(|judged| judged.outcome);
                    planner.isolation = planner.isolation.after(&scenario, outcome.as_ref());
                }
                Some(Ok((Ok(None), _))) => {
                    let why = "a run did not end in time, so a node may hang; raise --time-limit";
                    summary.interrupted = Some(why.to_owned());
                }
                Some(Ok((Ok(Some(judged)), scenario))) => {
                    errors = 0;
                    pool.is_prepared.set(!jobs.is_serial());
                    let added = self.add(&scenario, judged, kept);
                    if added.is_err() || (!self.args.keep_going && !kept.failures.is_empty()) {
                        break added;
                    }
                }
                Some(Ok((Err(error), _))) if errors == allowed_errors => break Err(error),
                Some(Ok((Err(error), scenario))) => {
                    errors += 1;
                    // Runs may be competing for a port or a file.
                    if errors == MAX_ERRORS / 2 {
                        jobs.make_serial();
                    }
                    summary.add_undecided(console::sentence(&error));
                    planner.learn(&scenario, None);
                }
            }
        };
        if pool.is_interrupted.get() {
            self.summary.interrupted = Some(STOPPED.to_owned());
        }
        pool.drain(runs).await;
        result
    }

    fn add(&mut self, scenario: &Scenario, mut run: Judged, kept: &mut Kept) -> anyhow::Result<()> {
        let Self { summary, planner, .. } = self;
        let is_aged = planner.aging.has_drawn(scenario);
        summary.findings.uncover(&mut run.outcome);
        planner.excuse(scenario, &mut run.outcome);
        let outcome = &run.outcome;
        planner.learn(scenario, Some(outcome));
        summary.growth = planner.leak.suspicion.clone();
        summary.aged_operations = summary.aged_operations.max(if is_aged { outcome.operations } else { 0 });
        let is_decided = summary.add(outcome);
        let mut new = summary.findings.add(outcome, &scenario.faults, summary.seconds);
        self.pool.known.replace(summary.findings.all.iter().map(|entry| entry.signature.clone()).collect());
        new.truncate(if self.args.keep_going { MAX_KEPT - kept.failures.len() } else { 1 });
        let out = &self.args.common.run.output;
        let mut first = None;
        for (index, finding) in new {
            self.progress.remark(&format!(
                "found after {:.0} s: {}",
                summary.seconds,
                escape::line(&finding.text)
            ));
            let folder = match &first {
                None => first.insert(run.keep(out, "")?).clone(),
                Some(first) => pool::copy_run(first)?,
            };
            let faults = scenario.faults.len();
            output::save(&mut summary.findings, index, folder, scenario, faults, Reproduction::default())?;
            if self.args.keep_going {
                output::report(&summary.findings.all[index])?;
            }
            kept.failures.push((index, Failure::new(scenario, finding, &run, is_aged)));
        }
        if !is_decided {
            kept.undecided = Some(run);
        }
        page::write(summary, false)
    }

    async fn shrink(&mut self, index: usize, failure: Failure) -> anyhow::Result<()> {
        let Self { args, pool, summary, jobs, planner, progress } = self;
        let shrunk_from = summary.findings.all[index].smallest.as_ref().map_or(0, |first| first.shrunk_from);
        let reducer = Reducer { pool, jobs, progress, planner };
        let (scenario, run, reproduction) = reducer.reduce(failure, args.shrink_limit).await?;
        let Some(before) = summary.findings.all[index].folder.clone() else { return Ok(()) };
        let folder = run.as_ref().map_or(Ok(before.clone()), |run| run.keep(&args.common.run.output, ""))?;
        output::save(&mut summary.findings, index, folder, &scenario, shrunk_from, reproduction)?;
        if args.keep_going {
            output::report(&summary.findings.all[index])?;
        }
        page::write(summary, false)?;
        if run.is_some()
            && let Err(error) = std::fs::remove_dir_all(&before)
        {
            progress.remark(&format!("warning: cannot remove {}: {error}", before.display()));
        }
        Ok(())
    }
}
