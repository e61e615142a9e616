//! `evaluation regress`: runs two versions on this machine until it is clear whether one is worse.

mod build;
mod calibration;
mod evidence;
mod git;
mod limits;
mod machine;
mod plan;
mod recorded;
mod results;
mod same;
mod schedule;
mod series;
mod session;
mod source;
mod stage;
mod trees;
mod watch;

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::{Args, Subcommand};
use evaluation_analysis::verdict::Verdict;
use evaluation_report::{ci, document::Format, terminal::coloured};
use loadgen_console as console;
use loadgen_scenario::Driver;

pub use self::recorded::compare;
pub(crate) use self::results::JSON as RESULT;
use self::{
    calibration::Calibration,
    git::Repository,
    plan::RepeatedScenario,
    schedule::Schedule,
    series::{Built, Series},
    session::Session,
    source::Source,
};
use crate::{
    child::Interrupted,
    gate::{Decision, Finding, Limits, Looks, Rule, decide, require, show},
    overlay,
    runs::facts::{Difference, in_words},
};

/// The names of the two versions, and of the folders of their runs.
pub(crate) const SIDES: [&str; 2] = ["base", "head"];
const IF_UNDECIDED: &str = "no regression was shown. To get a decision, run more pairs with --at-most, or let \
    `evaluation regress calibrate` find the limits that this machine can resolve";

/// The command line of `evaluation regress`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct RegressArgs {
    #[command(subcommand)]
    command: Option<RegressCommand>,
    #[command(flatten)]
    gate: GateArgs,
}

impl RegressArgs {
    /// Whether it uses the Docker driver.
    pub fn uses_docker(&self) -> bool {
        let (files, RunnerArgs { driver, set, .. }) = match &self.command {
            Some(RegressCommand::Calibrate(args)) => (&args.scenarios, &args.runner_args),
            _ => (&self.gate.scenarios, &self.gate.runner_args),
        };
        files.iter().any(|file| loadgen_cli::relocation::uses_docker(Some(file), *driver, set))
    }

    /// The JUnit file that is asked for.
    pub fn junit(&self) -> Option<&Path> {
        self.gate.judging.junit()
    }
}

#[derive(Debug, Subcommand)]
enum RegressCommand {
    /// Run one version against itself, to measure the smallest detectable change.
    ///
    /// `regress --calibration FILE` then refuses limits below it, and raises the default limits to it.
    Calibrate(CalibrateArgs),
    /// Build a commit of Veil into target/regress as a comparison does, and print the executable.
    ///
    /// CI does this on the main branch, to fill the cache from which pull requests start.
    Build {
        /// The commit.
        #[arg(value_name = "REF")]
        commit: String,
        /// Build the executable for the simulated driver.
        #[arg(long)]
        simulated: bool,
    },
    /// Record one run of a comparison, without `node.prepare`.
    #[command(hide = true)]
    PreparedRun {
        scenario: PathBuf,
        #[arg(long = "output")]
        out: PathBuf,
        /// Run at once with the run at the other end of standard input, and say whether after it.
        #[arg(long)]
        follows: Option<bool>,
    },
}

#[derive(Debug, Args)]
struct GateArgs {
    /// The version to compare with: a git commit, a folder, or a value such as vars.tag=1.4 or node.image=app:1.4. The
    /// folder has your sources, recorded runs, or Veil's executable `loadgen` or `evaluation`.
    #[arg(long, value_name = "REF|DIR|KEY=VALUE", required = true)]
    base: Option<String>,
    /// The version to test, given like --base. To test uncommitted changes, give `.`, the working tree.
    #[arg(long, value_name = "REF|DIR|KEY=VALUE", required = true)]
    head: Option<String>,
    /// The scenarios to run. Not needed for recorded runs.
    #[arg(value_name = "SCENARIO")]
    scenarios: Vec<PathBuf>,
    /// The tolerated differences, and where the results go.
    #[command(flatten)]
    judging: JudgingArgs,
    /// The smallest detectable changes on this machine, from `regress calibrate`. By default,
    /// reports/calibration.json is used if it is about this scenario and machine.
    #[arg(long, value_name = "FILE")]
    calibration: Option<PathBuf>,
    #[command(flatten)]
    runner_args: RunnerArgs,
}

/// How two sets of runs are compared, and how the result is reported.
#[derive(Debug, Args)]
pub struct JudgingArgs {
    /// How much worse a metric may become, for instance view.p50=10%. The minimum is 5 %, or 0.5 % for
    /// `success_rate`. Can be given several times.
    #[arg(long = "limit", value_name = "METRIC=PERCENT")]
    limits: Vec<String>,
    /// A key of [vars] or [node] in which recorded runs may differ, for instance vars.tag. Can be given several times.
    #[arg(long = "vary", value_name = "KEY", value_parser = source::varied_key)]
    varied: Vec<String>,
    /// Write the results as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
    /// Allow the same version on both sides, for an A/A run, and sides that do not seem to run their own code.
    #[arg(long)]
    allow_same: bool,
}

impl JudgingArgs {
    /// The JUnit file that is asked for.
    pub fn junit(&self) -> Option<&Path> {
        self.junit.as_deref()
    }
}

#[derive(Debug, Args)]
struct RunnerArgs {
    /// Give up after 2N pairs of runs. The default is 12, or more if the scenario's faults need that. Calibration runs
    /// all pairs.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=100))]
    at_most: Option<u16>,
    /// Run base and head one after the other, even if they could run at once.
    #[arg(long)]
    alternate: bool,
    /// The seed of the order of the runs.
    #[arg(long, value_name = "N", default_value_t = 1)]
    order: u64,
    /// How nodes are started, instead of what the scenario says. With `simulated`, each pair of runs has another seed.
    #[arg(long, value_name = "DRIVER")]
    driver: Option<Driver>,
    /// Refuse to start if other programs' CPU use, or the CPU pressure, exceeds this percentage. If their use exceeds it
    /// during the runs, the result is inconclusive. The default is 20 for Veil, and no limit for your own system.
    #[arg(long, value_name = "PERCENT")]
    others: Option<f64>,
    /// Set a key of the scenario for both sides, for instance vars.token=abc. Can be given several times.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_set)]
    set: Vec<(String, String)>,
    /// The folder in which a folder with all runs and results is created.
    #[arg(short = 'o', long = "output", value_name = "DIR", default_value = "reports")]
    out: PathBuf,
}

fn parse_set(typed: &str) -> Result<(String, String), &'static str> {
    let (key, value) = typed.split_once('=').ok_or("expected KEY=VALUE, for instance load.timeout=1s")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

impl RunnerArgs {
    /// The most pairs that are run of a scenario.
    fn most_pairs(&self, plan: &RepeatedScenario) -> usize {
        plan.most_pairs(self.at_most.map(|half| 2 * usize::from(half)))
    }
}

#[derive(Debug, Args)]
struct CalibrateArgs {
    /// The version to run: a git commit or a folder, as for --base.
    #[arg(long, value_name = "REF|DIR")]
    program: String,
    /// The scenarios to run.
    #[arg(value_name = "SCENARIO", required = true)]
    scenarios: Vec<PathBuf>,
    /// The file to write. What it says about other scenarios is kept.
    #[arg(long, value_name = "FILE", default_value = calibration::USUAL)]
    calibration: PathBuf,
    #[command(flatten)]
    runner_args: RunnerArgs,
}

/// Carries out `evaluation regress`.
///
/// # Errors
/// When a version cannot be built or executed, runs may not be compared, or the machine is too busy.
pub fn main(args: RegressArgs) -> anyhow::Result<ExitCode> {
    let done = match args.command {
        Some(RegressCommand::Calibrate(args)) => calibrate(&args),
        Some(RegressCommand::Build { commit, simulated }) => {
            let repository = Repository::around(Path::new("."))?;
            let commit = repository.commit(&commit)?;
            let program = Source::Commit(repository, commit).program(simulated)?;
            console::print(&format!("{}\n", program.display()))?;
            Ok(ExitCode::SUCCESS)
        }
        Some(RegressCommand::PreparedRun { scenario, out, follows }) => {
            series::prepared_run(&scenario, out, follows)
        }
        None => gate(&args.gate),
    };
    match done {
        Err(error) if error.is::<Interrupted>() => {
            console::aside("interrupted: nothing was compared");
            Ok(Verdict::Inconclusive.into())
        }
        done => done,
    }
}

fn gate(args: &GateArgs) -> anyhow::Result<ExitCode> {
    let GateArgs { judging, runner_args, .. } = args;
    let (Some(base), Some(head)) = (&args.base, &args.head) else { anyhow::bail!("give --base and --head") };
    match [base, head].map(|named| source::is_recorded(named)) {
        [true, true] => {
            let has_options =
                args.calibration.is_some() || runner_args.driver.is_some() || !runner_args.set.is_empty();
            anyhow::ensure!(
                args.scenarios.is_empty() && !has_options,
                "recorded runs are compared as they are: leave out scenarios, --calibration, --driver and --set"
            );
            return compare([Path::new(base), Path::new(head)], judging);
        }
        [false, false] => {}
        _ => anyhow::bail!(
            "one of --base and --head has recorded runs, and the other does not: they cannot be run alternately"
        ),
    }
    anyhow::ensure!(!args.scenarios.is_empty(), "name a scenario to run");
    let mut plans = RepeatedScenario::all(&args.scenarios, runner_args.driver, &runner_args.set)?;
    // Reject invalid input now, and not after an hour of runs.
    let limited = judging.limited(&plans.iter().map(RepeatedScenario::names).collect::<Vec<_>>())?;
    plans.iter_mut().for_each(|plan| plan.limited.clone_from(&limited));
    let limits = plans.iter().map(|plan| {
        let usual = Path::new(calibration::USUAL);
        let pairs = runner_args.most_pairs(plan);
        let asked = args.calibration.as_deref();
        let smallest = calibration::smallest(asked, usual, &plan.name, &plan.facts(), pairs, plan.names())?;
        judging.limits(plan.names(), smallest)
    });
    let limits = limits.collect::<anyhow::Result<Vec<_>>>()?;
    ci::ensure_writable(judging.junit.as_deref())?;
    for plan in &plans {
        if let Some(why) = plan.cannot_pass(runner_args.most_pairs(plan)) {
            console::aside(format_args!("warning: {} cannot pass: {why}", plan.name));
        }
    }
    let session = Session::begin([base, head], judging.allow_same, &plans, runner_args)?;
    let (mut decisions, mut checkouts) = (Vec::new(), Vec::new());
    for (index, (plan, limits)) in plans.iter().zip(&limits).enumerate() {
        let varied = [session.versions[index].varied(), judging.varied.clone()].concat();
        let most = runner_args.most_pairs(plan);
        let rule = Rule { limits, looks: Looks::after(most, most, plans.len()), varied: &varied };
        let series = session.series(index)?;
        if let Built::Custom(stage) = &series.built {
            checkouts.push(stage.folder());
        }
        decisions.push(run_until_clear(series, rule, most, session.others(index))?);
    }
    require(&limited, &mut decisions);
    results::write(&session.out, &decisions, checkouts)?;
    console::aside(format_args!("all runs and results: {}", session.out.display()));
    // With several scenarios, one file would be named for all of them.
    let about = if let [only] = &args.scenarios[..] { Some(only.as_path()) } else { None };
    tell(&decisions, judging, about)
}

/// Executes pairs of runs until the result is clear, but at `most` this many. `others` is the percentage of the
/// CPU that other programs may use.
fn run_until_clear(
    mut series: Series<'_>,
    rule: Rule<'_>,
    most: usize,
    others: Option<f64>,
) -> anyhow::Result<Decision> {
    let name = &series.plan.name;
    let mut decision = loop {
        series.add_pair()?;
        let disturbed = others.and_then(|limit| series.disturbance.beyond(limit));
        let rule = Rule { looks: Looks::after(series.pairs(), most, rule.looks.scenarios), ..rule };
        let decision =
            decide(name, &series.runs, rule, disturbed.as_deref()).map_err(|found| incomparable(&found))?;
        // The p99 of downtimes needs more faults than their median, and is worth waiting for if it can get them.
        let awaits_tail = decision.verdict == Verdict::Pass
            && (series.pairs() + 1..=most).contains(&decision.pairs_for_tails());
        if (decision.is_clear && !awaits_tail) || series.pairs() >= most {
            break decision;
        }
    };
    decision.at_once = Some(matches!(series.schedule, Schedule::AtOnce(_)));
    decision.notes.insert(0, series.schedule.in_words());
    decision.versions = Some(series.labels.clone());
    series.doubt().into_iter().for_each(|doubt| decision.block(doubt));
    if let Built::Custom(stage) = &mut series.built {
        decision.notes.append(&mut stage.notes);
        if let Some(doubt) = stage.doubt.take() {
            decision.block(doubt);
        }
    }
    decision.notes.extend(series.disturbance.in_words());
    let is_undecided = decision.rows.iter().any(|row| row.finding == Finding::Undecided);
    if decision.verdict == Verdict::Inconclusive && is_undecided {
        decision.notes.push(IF_UNDECIDED.to_owned());
    }
    if let Some(worst) = decision.worst {
        let runs = series.runs.each_ref().map(|runs| runs[worst].path.clone());
        let made = overlay::make(&runs, Some(&series.out.join("worst-pair")))?;
        decision.notes.push(format!("the pair to look at: {}", made.html.display()));
    }
    Ok(decision)
}

fn calibrate(args: &CalibrateArgs) -> anyhow::Result<ExitCode> {
    let runner_args = &args.runner_args;
    let plans = RepeatedScenario::all(&args.scenarios, runner_args.driver, &runner_args.set)?;
    let mut calibration = Calibration::read_or_new(&args.calibration)?;
    let session = Session::begin([&args.program, &args.program], true, &plans, runner_args)?;
    let limits = Limits::default();
    for (index, plan) in plans.iter().enumerate() {
        let mut series = session.series(index)?;
        let most = runner_args.most_pairs(plan);
        let rule = Rule { limits: &limits, looks: Looks::after(most, most, plans.len()), varied: &[] };
        while series.pairs() < most {
            series.add_pair()?;
        }
        if let Some(why) = session.others(index).and_then(|limit| series.disturbance.beyond(limit)) {
            anyhow::bail!("{} cannot be calibrated now: {why}", plan.name);
        }
        let decision = decide(&plan.name, &series.runs, rule, None).map_err(|found| incomparable(&found))?;
        let facts = series.runs[0].first().map(|run| run.facts.clone()).unwrap_or_default();
        console::print(&format!("{}\n", calibration.add(&plan.name, facts, &decision)?))?;
        series.disturbance.in_words().iter().for_each(console::remark);
    }
    calibration.write(&args.calibration)?;
    console::aside(format_args!("calibration: {}", args.calibration.display()));
    Ok(ExitCode::SUCCESS)
}

/// The error for runs with these differences.
fn incomparable(differences: &[Difference]) -> anyhow::Error {
    let keys: Option<Vec<String>> =
        differences.iter().map(|found| source::varied_key(&found.name).ok()).collect();
    let advice =
        keys.map(|keys| format!("; if that is the change to judge, add --vary {}", keys.join(" --vary ")));
    anyhow::anyhow!("these runs cannot be compared: {}{}", in_words(differences), advice.unwrap_or_default())
}

fn tell(decisions: &[Decision], judging: &JudgingArgs, about: Option<&Path>) -> anyhow::Result<ExitCode> {
    let suites: Vec<_> = decisions.iter().map(Decision::suite).collect();
    ci::tell(&suites, judging.junit.as_deref(), about)?;
    let text = match judging.json {
        true => show::json(decisions),
        false => decisions
            .iter()
            .map(|one| coloured(show::render(std::slice::from_ref(one), Format::Terminal), one.verdict))
            .collect(),
    };
    console::print(&text)?;
    let any = |verdict| decisions.iter().any(|decision| decision.verdict == verdict);
    Ok(Verdict::of(any(Verdict::Fail), any(Verdict::Inconclusive)).into())
}
