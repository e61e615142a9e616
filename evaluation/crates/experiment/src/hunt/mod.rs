//! Searches for a failure with many short runs, each with different faults and another load.

mod application;
mod attempt;
mod coverage;
mod episode;
mod faults;
mod isolation;
mod jobs;
mod pace;
mod plan;
mod pool;
mod properties;
mod reduce;
mod summary;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use clap::Args;
use evaluation_analysis::verdict::Verdict;
use evaluation_report::{
    Made, ci, summary_json,
    terminal::{self, Detail},
};
use evaluation_run::escape;
use humantime::format_duration;
use loadgen_console::{self as console, signals::Stops};
use loadgen_run::cli::RunArgs;
use loadgen_scenario::{
    After, Fault, Implied, Metric, Scenario,
    custom::{Driving, Route},
    fault::{FaultKind, Kill},
};
use serde_json::json;

pub use self::attempt::{AttemptArgs, attempt};
use self::{
    coverage::Coverage,
    faults::FaultArgs,
    isolation::Isolation,
    jobs::Jobs,
    plan::{Planner, Settings},
    pool::{Judged, Pool},
    reduce::Reducer,
    summary::{Smallest, Summary},
};
use crate::search::{LEAST, Progress, Runs, parse_limit};

/// The search gives up after this many runs in a row could not be made.
const MAX_ERRORS: u32 = 8;
const STOPPED: &str = "stopped by the user";

/// The command line of `evaluation hunt`.
#[derive(Debug, Args)]
pub struct HuntArgs {
    /// How long to search. Runs in progress then get time to end.
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = parse_limit)]
    time_limit: Duration,
    /// How long to shrink and repeat a failing run; 0s for not at all.
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = parse_limit)]
    shrink_limit: Duration,
    /// How many runs to make at once. By default, as many as the CPUs allow, or one if runs might share data.
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256))]
    jobs: Option<u16>,
    /// Print JSON: the verdict, the summary of the failing run, and what was tried.
    #[arg(long)]
    json: bool,
    /// Write the verdict as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Draw every fault at random, to measure what aiming is worth.
    #[arg(long, hide = true)]
    random: bool,
    #[command(flatten)]
    faults: FaultArgs,
    #[command(flatten)]
    run: RunArgs,
}

impl HuntArgs {
    /// The JUnit file that it is to write.
    pub fn junit(&self) -> Option<&Path> {
        self.junit.as_deref()
    }

    /// The scenario without what the hunt chooses itself, and whether limits were all that checked its answers.
    fn base(&self) -> anyhow::Result<(Scenario, bool)> {
        anyhow::ensure!(
            self.run.nodes.is_none(),
            "--nodes: a hunt only takes running nodes from node.address or --url"
        );
        if self.run.watch.clone().options().prometheus.is_some() {
            console::aside(
                "warning: --prometheus has no effect: the runs of a hunt are too short to be scraped",
            );
        }
        let mut scenario = self.run.scenario.scenario_for_search()?;
        if scenario.chaos.take().is_some() || !std::mem::take(&mut scenario.faults).is_empty() {
            console::remark(
                "note: the hunt draws its own faults instead of the scenario's; see --only and --exclude",
            );
        }
        let drops_limits = scenario.pass.limits.iter().any(|limit| limit.resource().is_none());
        let has_dropped_checks = drops_limits && !judges_answers(&scenario);
        if drops_limits {
            console::aside("warning: a hunt only judges limits on resources; `evaluation run` judges all");
        }
        scenario.pass.limits.retain(|limit| limit.resource().is_some());
        scenario.pass.implied = vec![Implied::WholeHistory];
        scenario.clone().settle()?;
        Ok((scenario, has_dropped_checks))
    }
}

/// Whether a wrong answer is a finding without the scenario's limits.
fn judges_answers(scenario: &Scenario) -> bool {
    let Some(custom) = scenario.cluster.custom.as_ref().filter(|_| !scenario.checks_history()) else {
        return true;
    };
    // A client program may report wrong answers as errors, and leave them to such a limit.
    let counts_errors =
        scenario.pass.limits.iter().any(|limit| matches!(limit.metric, Metric::Count(_) | Metric::OkRatio));
    !custom.judged_operations().is_empty()
        && (matches!(custom.client.driving, Driving::Http(_)) || !counts_errors)
}

/// Hunts, and prints the result. It does so even if a signal ends the hunt early.
///
/// # Errors
/// If the scenario cannot be run on this machine, or the result cannot be written.
pub fn main(args: &HuntArgs, detail: Detail) -> anyhow::Result<ExitCode> {
    let (base, has_dropped_checks) = args.base()?;
    let pool = Pool::new(&args.run.output, args.run.name(), args.run.keep_data)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut summary = runtime.block_on(async {
        let mut stops = Stops::listen().context("cannot wait for signals")?;
        let interrupt = async {
            stops.next().await;
            pool.is_interrupted.set(true);
            pool.cancel();
            std::future::pending().await
        };
        tokio::select! {
            summary = hunt(args, base, &pool) => summary,
            never = interrupt => never,
        }
    })?;
    summary.has_dropped_checks = has_dropped_checks;
    report(args, &summary, detail)
}

async fn hunt(args: &HuntArgs, base: Scenario, pool: &Pool) -> anyhow::Result<Summary> {
    let program = std::env::current_exe()?;
    let inventory = tokio::select! {
        inventory = loadgen_run::survey(&base, &program) => inventory?,
        () = pool.cancelled() => {
            let mut summary = Summary::new(base.seed, BTreeMap::new());
            summary.interrupted = Some(STOPPED.to_owned());
            return Ok(summary);
        }
    };
    let (kinds, mut not_tried) = args.faults.choose(&inventory)?;
    console::remark(format_args!(
        "hunting for {} with {} types of faults",
        format_duration(args.time_limit),
        kinds.len()
    ));
    not_tried.extend(
        kinds.iter().map(|kind| (kind.name().to_owned(), "in no decided run; raise --time-limit".to_owned())),
    );
    // What keeps a member from being killed keeps every fault from it.
    let kill = FaultKind::from(Kill);
    for info in inventory.members().iter().filter(|info| info.member.service().is_some()) {
        not_tried.extend(
            inventory
                .obstacle(&kill, info)
                .map(|why| (format!("the service {}", info.label), why.to_string())),
        );
    }
    if !base.cluster.names_leader() && base.cluster.nodes > 1 {
        not_tried.insert("aiming at the leader".to_owned(), "the client has no `status`".to_owned());
    }
    if base.cluster.custom.as_ref().is_some_and(|custom| custom.client.route == Route::Leader) {
        let why = "client.route is \"leader\"; set it to \"any\" if every node must answer correctly";
        not_tried.insert("requests to followers".to_owned(), why.to_owned());
    }
    let measured = base.load.stages.iter().filter(|stage| !stage.warmup).map(|stage| stage.length).sum();
    let settings = Settings {
        length: args.run.scenario.has_duration().then_some(measured),
        one_node: args.faults.one_node,
        is_random: args.random,
    };
    let mut summary = Summary::new(base.seed, not_tried);
    summary.coverage = Coverage::new(&inventory, &kinds);
    let mut search = Search {
        summary,
        jobs: Jobs::new(args.jobs, &base),
        planner: Planner::new(base, inventory, kinds, settings),
        progress: Progress::begin(Duration::from_secs(10)),
    };
    let found = search.run(pool, args.time_limit).await?;
    let Search { mut summary, jobs, planner, progress } = search;
    let Some((scenario, run)) = found else { return Ok(summary) };
    let finding = escape::line(&run.outcome.findings[0].text);
    progress.remark(&format!("found after {:.0} s: {finding}", summary.seconds));
    progress
        .remark(&format!("shrinking for up to {}; Ctrl-C skips that", format_duration(args.shrink_limit)));
    let shrunk_from = scenario.faults.len();
    let mut reducer = Reducer { pool, jobs, progress, planner: &planner, scenario, run };
    let reproduction = reducer.reduce(args.shrink_limit).await?;
    let path = reducer.run.keep(&args.run.output)?.join(LEAST);
    let rate = match reproduction.runs {
        0 => "was not repeated".to_owned(),
        runs => format!("failed again in {} of {runs} runs", reproduction.failed),
    };
    let text = format!("# Found by `evaluation hunt`. It {rate}.\n{}", reducer.scenario.to_redacted_toml());
    fs::write(&path, text).with_context(|| path.display().to_string())?;
    let faults = reducer.scenario.faults.iter().map(describe).collect();
    summary.smallest = Some(Smallest { scenario: path, faults, shrunk_from, reproduction });
    Ok(summary)
}

/// The search for a first finding.
struct Search {
    summary: Summary,
    jobs: Jobs,
    planner: Planner,
    progress: Progress,
}

impl Search {
    async fn run(&mut self, pool: &Pool, limit: Duration) -> anyhow::Result<Option<(Scenario, Judged)>> {
        let Self { summary, jobs, planner, progress } = self;
        let began = Instant::now();
        let mut runs = Runs::new();
        let mut errors = 0;
        let run = |drawn: anyhow::Result<Scenario>| async move {
            let scenario = drawn?;
            anyhow::Ok((pool.run(&scenario).await, scenario))
        };
        let found = loop {
            let begin = |running| {
                let elapsed = began.elapsed();
                // A node that never recovers keeps its run waiting, and must not be missed for that.
                if pool.is_interrupted.get() || elapsed.saturating_sub(limit) > 2 * planner.pace.deadline() {
                    pool.cancel();
                    return None;
                }
                progress.show(format!(
                    "{} of {} s: {}; {running} running",
                    elapsed.as_secs(),
                    limit.as_secs(),
                    summary.counts()
                ));
                let left = limit.saturating_sub(elapsed);
                let may_begin = match summary.runs {
                    0 => running == 0 && !left.is_zero(),
                    _ if planner.isolation == Isolation::Testing => false,
                    _ => left > 8 * planner.pace.election() && jobs.has_room(running),
                };
                may_begin.then(|| run(planner.next(left).map_err(Into::into)))
            };
            match runs.next(begin).await {
                None => break Ok(None),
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
                    summary.add(&judged.outcome);
                    pool.is_prepared.set(!jobs.is_serial());
                    if !judged.outcome.findings.is_empty() {
                        planner.pace.restarts.extend(&judged.outcome.pace.restarts);
                        planner.pace.add_overheads(&judged.outcome.pace);
                        break Ok(Some((scenario, judged)));
                    }
                    planner.learn(&scenario, Some(&judged.outcome));
                }
                Some(Ok((Err(error), _))) if summary.runs == 0 || errors == MAX_ERRORS => break Err(error),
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
        summary.seconds = began.elapsed().as_secs_f64();
        if pool.is_interrupted.get() {
            summary.interrupted = Some(STOPPED.to_owned());
        }
        pool.drain(runs).await;
        found
    }
}

/// `kill of leader for 200ms, 50ms after the election`.
fn describe(fault: &Fault) -> String {
    let length = fault.heal.map(|heal| format!(" for {}", format_duration(heal)));
    let trigger = fault.trigger.filter(|trigger| trigger.after != After::AllHealed);
    let moment = trigger
        .map(|trigger| format!(", {} after the {}", format_duration(trigger.wait), trigger.after.name()));
    format!(
        "{} of {}{}{}",
        fault.kind.name(),
        fault.target,
        length.unwrap_or_default(),
        moment.unwrap_or_default()
    )
}

/// Makes the report of the failing run, if there is one, and prints the result.
fn report(args: &HuntArgs, summary: &Summary, detail: Detail) -> anyhow::Result<ExitCode> {
    let (verdict, suite, text, mut json) =
        match summary.smallest.as_ref().and_then(|smallest| smallest.scenario.parent()) {
            Some(folder) => {
                let Made { run, assessment, html } = evaluation_report::make_lean(folder)?;
                let text = terminal::render_run(&run, &assessment, &html, detail);
                let json = serde_json::from_str(&summary_json(&run, &assessment))?;
                (Verdict::Fail, ci::of_run(&run, &assessment), text, json)
            }
            None => {
                let (verdict, doubt) = summary.verdict();
                let text =
                    format!("{}: {}\n", verdict.name(), doubt.as_deref().unwrap_or("nothing was found"));
                let suite = ci::Suite {
                    name: args.run.name(),
                    verdict: ci::Outcome::of(verdict, doubt.as_slice()),
                    cases: Vec::new(),
                };
                (verdict, suite, text, json!({ "verdict": verdict.name(), "reasons": doubt.as_slice() }))
            }
        };
    ci::tell(&[suite], args.junit(), args.run.file())?;
    if args.json {
        json["hunt"] = serde_json::to_value(summary)?;
        console::print(&format!("{json:#}\n"))?;
    } else {
        console::print(&format!("{text}\n{summary}"))?;
    }
    Ok(verdict.into())
}
