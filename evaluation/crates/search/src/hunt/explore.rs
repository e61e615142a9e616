//! The course of a hunt: it makes runs, saves each new finding at once, and shrinks them at the end.

use std::{
    cell::RefCell,
    io::IsTerminal,
    time::{Duration, Instant},
};

use crate::batch::{Progress, Runs};
use humantime::format_duration;
use loadgen_console as console;
use loadgen_record::{quantity::counted, read::escape};
use loadgen_run::search::{Status, Terms};
use loadgen_scenario::{Fault, Scenario};
use veil_env::os_error::with_causes;

use crate::hunt::{
    args::{HuntArgs, Request},
    error::{HuntError, Result},
    findings::Reproduction,
    jobs::Jobs,
    output, page, plan,
    planner::Run,
    pool::{self, Chooser, Judged, Pool, STOPPED},
    reduce::{Failure, Reducer},
    search::Search,
    summary::Summary,
    trial::describe_all,
};

/// The search gives up after this many runs in a row could not be made.
const MAX_ERRORS: u32 = 8;
/// Further findings are listed, but their runs are not kept.
const MAX_KEPT: usize = 20;
/// After the time limit, runs get this many times the convergence timeout to end. All their own waits are shorter.
const OVERTIME: u32 = 15;

/// A hunt in progress.
struct Hunt<'a> {
    args: &'a HuntArgs,
    pool: &'a Pool,
    search: Search,
    jobs: Jobs,
    progress: Progress,
    began: Instant,
    /// What it is doing, in words, and since when.
    activity: (String, Instant),
    /// The step of that activity which a run has last reported.
    step: Option<String>,
    /// When a run last began or reached a step. A watch has many steps, and one activity.
    last_step: Instant,
    /// How many runs in a row could not be made.
    errors: u32,
    /// What has kept it from choosing a trial.
    fatal: Option<HuntError>,
    /// The first run of each finding, with the index of that.
    failures: Vec<(usize, Failure)>,
    undecided: Option<Judged>,
}

/// Searches, and shrinks what was found. The result also has what was `probed` before.
pub(crate) async fn hunt(args: &HuntArgs, request: Request, probed: Summary, pool: &Pool) -> Result<Summary> {
    let (began, base) = (Instant::now(), &request.base);
    let (jobs, page) = (Jobs::new(args.common.jobs, base), page::path(&args.common.run, base.seed));
    let inventory = loadgen_run::on_this_machine(&base.cluster, &std::env::current_exe()?).await;
    let mut search = Search::new(request, args.faults.clone(), inventory)?;
    search.planner.known.probed.extend(probed.probes.iter().flat_map(|one| one.reset_calls.clone()));
    (search.summary.probes, search.summary.findings.all) = (probed.probes, probed.findings.all);
    search.summary.page = args.keep_going.then_some(page);
    pool.tolerated.replace(search.summary.findings.tolerated());
    pool.tolerated_after.replace(search.summary.findings.tolerated_after());
    console::remark("starting the system");
    let (progress, activity) = (pool.progress(), (String::new(), began));
    let hunt = RefCell::new(Hunt {
        args,
        pool,
        search,
        jobs,
        progress,
        began,
        activity,
        step: None,
        last_step: began,
        errors: 0,
        fatal: None,
        failures: Vec::new(),
        undecided: None,
    });
    let mut result = make_runs(&hunt, pool).await;
    let mut hunt = hunt.into_inner();
    if result.is_ok() {
        result = hunt.finish().await;
    }
    let mut summary = hunt.search.summary;
    summary.findings.all.sort_by_key(|entry| entry.harm);
    let smallest = summary.findings.failures().find_map(|entry| entry.smallest.clone());
    summary.smallest = smallest;
    match result.and(page::write(&summary, true)) {
        Err(error) if summary.smallest.is_none() => return Err(error),
        Err(error) => summary.interrupted = Some(with_causes(&error)),
        Ok(()) => {}
    }
    Ok(summary)
}

async fn make_runs(hunt: &RefCell<Hunt<'_>>, pool: &Pool) -> Result<()> {
    let make = async |(mut run, scenario): (Run, Scenario)| {
        let (began, has_raised_rate) = (Instant::now(), run.has_raised_rate);
        let mut trials = Trials { hunt, run: &mut run, began, planned: None };
        let result = pool.run(&scenario, has_raised_rate, Some(&mut trials)).await;
        (run, result)
    };
    let mut runs = Runs::default();
    let mut goes_on = Ok(true);
    while matches!(goes_on, Ok(true))
        && let Some((run, result)) = runs.next(|running| hunt.borrow_mut().next_run(running).map(&make)).await
    {
        goes_on = hunt.borrow_mut().end_run(run, result);
    }
    if pool.is_interrupted.get() {
        hunt.borrow_mut().search.summary.interrupted = Some(STOPPED.to_owned());
    }
    pool.drain(runs).await;
    hunt.borrow_mut().fatal.take().map_or(goes_on.map(drop), Err)
}

/// The trials of one run.
struct Trials<'a, 'b> {
    hunt: &'a RefCell<Hunt<'b>>,
    run: &'a mut Run,
    began: Instant,
    /// The next one in words, until it begins.
    planned: Option<String>,
}

impl Chooser for Trials<'_, '_> {
    fn next_trial(&mut self, status: Status) -> Option<Scenario> {
        let mut hunt = self.hunt.borrow_mut();
        let trial = hunt.next_trial(self.run, &status, self.began);
        let cluster = &hunt.search.planner.known.base.cluster;
        let faults = trial.as_deref().filter(|faults| !faults.is_empty());
        self.planned = faults.map(|faults| describe_all(faults, cluster));
        let activity = match &self.planned {
            Some(planned) => format!("next: {planned}"),
            None if self.run.watch.is_some() => "watching for a late effect of the crash".to_owned(),
            None if trial.is_some() => describe_all(&[], cluster),
            None => "checking the run".to_owned(),
        };
        hunt.show(Some(activity));
        Some(plan::with_faults(&self.run.plan.scenario, &trial?))
    }

    fn hear_injected(&mut self) {
        self.hunt.borrow_mut().show(self.planned.take());
    }

    fn hear_step(&mut self, step: Option<String>) {
        self.hunt.borrow_mut().step = step;
    }

    fn hear_control(&mut self, finding: Option<String>) {
        let mut hunt = self.hunt.borrow_mut();
        if let Some(text) = finding {
            hunt.progress
                .remark(&format!("{}; checking whether the load alone does that", escape::line(&text)));
        }
        hunt.show(Some("a control without faults".to_owned()));
    }

    fn terms(&self) -> Terms {
        let hunt = self.hunt.borrow();
        Terms { is_prepared: hunt.pool.is_prepared.get(), ..hunt.search.terms() }
    }

    fn exit_control(&self) -> Option<Duration> {
        self.hunt.borrow().search.exit_control()
    }
}

impl Hunt<'_> {
    fn show(&mut self, activity: Option<String>) {
        if let Some(activity) = activity {
            self.last_step = Instant::now();
            if activity != self.activity.0 {
                self.activity = (activity, self.last_step);
            }
        }
        let summary = &mut self.search.summary;
        summary.seconds = self.began.elapsed().as_secs_f64();
        let (trials, found) =
            (counted(summary.trials, "trial"), counted(summary.findings.all.len() as u64, "finding"));
        let (limit, (activity, since)) = (self.args.time_limit, &self.activity);
        // A spinner has one line, and a log has room for the whole call.
        let width = if std::io::stderr().is_terminal() { 60 } else { 400 };
        let step = self.step.iter().find(|step| !activity.contains(&**step));
        let step = step.map(|step| format!("; {}", escape::line(step))).unwrap_or_default();
        self.progress.show(format!(
            "{} of {} s: {trials}, {found}; {} ({} s){step}",
            (limit - self.search.left()).as_secs(),
            limit.as_secs(),
            escape::short_line(activity, width),
            since.elapsed().as_secs()
        ));
    }

    /// Plans another run beside those that are `running`, if one is due.
    fn next_run(&mut self, running: usize) -> Option<(Run, Scenario)> {
        self.show(None);
        let (left, known) = (self.search.left(), &self.search.planner.known);
        let convergence = known.base.cluster.convergence();
        let overtime = OVERTIME * convergence.unwrap_or_default().max(Duration::from_secs(60))
            + plan::warmup(&known.base.load);
        if self.pool.is_interrupted.get()
            || self.fatal.is_some()
            || (left.is_zero() && self.last_step.elapsed() > overtime)
        {
            self.pool.cancel();
            return None;
        }
        let may_begin = match self.search.ready_s {
            None => running == 0 && !left.is_zero(),
            // A doubt is worth more time.
            Some(_) if self.search.planner.queue.iter().any(|(purpose, _)| purpose.is_follow_up()) => {
                self.jobs.has_room(running) && (running == 0 || known.is_store())
            }
            Some(_) if left <= known.last_start() => false,
            // An application is started once, and kept.
            Some(_) if !known.is_store() && self.args.common.jobs.is_none() => running == 0,
            Some(_) => self.jobs.has_room(running),
        };
        let run = may_begin
            .then(|| self.search.planner.next_run())?
            .map_err(|error| self.fatal = Some(error.into()))
            .ok()?;
        self.show(Some("starting the system, and waiting until it works".to_owned()));
        let scenario = self.search.planner.provisions(&run);
        Some((run, scenario))
    }

    /// Answers a run that `began` then, and whose system is steady.
    fn next_trial(&mut self, run: &mut Run, status: &Status, began: Instant) -> Option<Vec<Fault>> {
        let is_first = self.search.ready_s.is_none();
        if run.start.is_zero() {
            run.start = began.elapsed();
        }
        let trial = self.search.next_trial(run, status).map_err(|error| self.fatal = Some(error)).ok()?;
        if is_first {
            self.pool.is_prepared.set(!self.jobs.is_serial());
            let known = &self.search.planner.known;
            let kinds = counted((known.kinds.len() + known.message_kinds.len()) as u64, "type");
            self.progress.remark(&format!(
                "hunting for {} with {kinds} of faults",
                format_duration(self.args.time_limit)
            ));
        }
        trial
    }

    /// Takes note of a run. Returns whether the search goes on.
    fn end_run(&mut self, mut run: Run, result: Result<Option<Judged>>) -> Result<bool> {
        self.show(None);
        let left = self.search.left();
        let Search { planner, summary, ready_s, .. } = &mut self.search;
        // An error in the first run is usually the scenario's, but a night is not to be lost to a race at the start.
        let allowed_errors = if ready_s.is_some() { MAX_ERRORS } else { u32::from(self.args.keep_going) };
        match result {
            Ok(None) => {
                summary.interrupted = Some("a run did not end in time, so a node may hang".to_owned());
                self.search.add_unjudged(&run);
            }
            Ok(Some(judged)) => {
                self.errors = 0;
                let tolerated = self.pool.tolerated.borrow().len();
                self.add(run, judged)?;
                // Another start would end in the same way.
                let never_works =
                    self.search.ready_s.is_none() && self.pool.tolerated.borrow().len() == tolerated;
                return Ok(!never_works && self.goes_on());
            }
            Err(_) if run.purpose.is_isolation() => planner.queue_watch(left),
            Err(error) if self.errors == allowed_errors => return Err(error),
            Err(error) => {
                self.errors += 1;
                // Runs may be competing for a port or a file.
                if self.errors == MAX_ERRORS / 2 {
                    self.jobs.make_serial();
                }
                summary.add_undecided(with_causes(&error));
                planner.learn(&mut run, None);
                planner.queue_watch(left);
            }
        }
        Ok(true)
    }

    fn goes_on(&self) -> bool {
        !self.is_stuck() && (self.args.keep_going || self.failures.is_empty())
    }

    fn add(&mut self, mut run: Run, mut judged: Judged) -> Result<()> {
        let (is_decided, mut new) = self.search.add(&mut run, &mut judged.outcome);
        let summary = &mut self.search.summary;
        self.pool.known.replace(summary.findings.all.iter().map(|entry| entry.signature.clone()).collect());
        self.pool.tolerated.replace(summary.findings.tolerated());
        new.truncate(if self.args.keep_going { MAX_KEPT - self.failures.len() } else { 1 });
        let mut first = None;
        for (index, finding) in new {
            self.progress.remark(&format!(
                "found after {:.0} s: {}",
                summary.seconds,
                escape::line(&finding.text)
            ));
            let folder = match &first {
                None => first.insert(judged.keep(&self.args.common.run.output, "")?).clone(),
                Some(first) => pool::copy_run(first)?,
            };
            let failure = Failure::new(&run, finding, &judged);
            output::save(
                &mut summary.findings,
                index,
                folder,
                &failure.scenario(),
                run.faults.len(),
                Reproduction::default(),
            )?;
            if self.args.keep_going {
                output::report(&summary.findings.all[index])?;
            }
            self.failures.push((index, failure));
        }
        if !is_decided {
            self.undecided = Some(judged);
        }
        page::write(summary, false)
    }

    /// Whether nodes that were already running have stopped working. There is no fresh copy of those.
    fn is_stuck(&self) -> bool {
        self.search.planner.known.base.cluster.is_running()
            && self.failures.iter().any(|(_, one)| one.finding.is_lateness)
    }

    async fn finish(&mut self) -> Result<()> {
        let is_stuck = self.is_stuck();
        if let Some(run) = self.undecided.take().filter(|_| self.args.keep_going || self.failures.is_empty())
        {
            self.search.summary.undecided_run = Some(run.keep(&self.args.common.run.output, "-undecided")?);
        }
        for (index, failure) in std::mem::take(&mut self.failures) {
            if !is_stuck && !self.pool.is_interrupted.get() && self.args.shrink_limit != Some(Duration::ZERO)
            {
                self.shrink(index, failure).await?;
            }
        }
        Ok(())
    }

    async fn shrink(&mut self, index: usize, failure: Failure) -> Result<()> {
        let Self { args, pool, search: Search { summary, planner, .. }, jobs, progress, .. } = self;
        let shrunk_from = summary.findings.all[index].smallest.as_ref().map_or(0, |first| first.shrunk_from);
        let reducer = Reducer { pool, jobs, progress, known: &planner.known };
        let (scenario, run, reproduction) = reducer.reduce(failure, args.shrink_limit).await;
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
