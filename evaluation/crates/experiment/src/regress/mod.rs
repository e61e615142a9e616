//! `evaluation regress`: alternates runs of two versions on this machine until it is clear whether one is worse.

mod build;
mod calibration;
mod machine;
mod plan;
mod runner;
mod same;
mod source;

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::SystemTime,
};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use evaluation_analysis::verdict::Verdict;
use evaluation_report::ci;
use loadgen_console as console;
use loadgen_run::make_folder;
use loadgen_scenario::Driver;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use self::{
    calibration::Calibration, machine::Disturbance, plan::RepeatedScenario, runner::Runner, source::Source,
};
use crate::{
    gate::{
        Decision, Finding, Limits, Looks, Metric, Numbers, Sides, decide, read_run, read_set, require, show,
        unfinished,
    },
    overlay,
};

/// How often the results are examined: after as many pairs as were asked for, and after twice as many.
const LOOKS: usize = 2;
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
    /// Build a commit into target/regress as a comparison does, and print the executable.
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
}

#[derive(Debug, Args)]
struct GateArgs {
    /// The version to compare with: a git commit, a folder with the executable `loadgen` or `evaluation`, or a folder of
    /// recorded runs.
    #[arg(long, value_name = "REF|DIR", required = true)]
    base: Option<String>,
    /// The version to test, given like --base.
    #[arg(long, value_name = "REF|DIR", required = true)]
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
    /// How much worse a metric may become, for instance view.p50=10%. The minimum is 5 %, or 0.5 % for the success
    /// rate, `answered`. Can be given several times.
    #[arg(long = "limit", value_name = "METRIC=PERCENT", value_parser = Limits::parse)]
    limits: Vec<(Metric, f64)>,
    /// Write the results as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
    /// Allow the same recordings or the same executable on both sides, for an A/A run.
    #[arg(long)]
    allow_same: bool,
}

impl JudgingArgs {
    /// The JUnit file that is asked for.
    pub fn junit(&self) -> Option<&Path> {
        self.junit.as_deref()
    }

    /// The limits that were given. Each metric may have one.
    fn asked(&self) -> anyhow::Result<Vec<(Metric, f64)>> {
        for (place, (metric, limit)) in self.limits.iter().enumerate() {
            let differs = |(other, value): &(Metric, f64)| other == metric && value != limit;
            anyhow::ensure!(!self.limits[..place].iter().any(differs), "--limit: {metric} has two limits");
        }
        Ok(self.limits.clone())
    }

    /// The metrics for which a limit was given.
    fn limited(&self) -> impl Iterator<Item = &Metric> {
        self.limits.iter().map(|(metric, _)| metric)
    }
}

#[derive(Debug, Args)]
struct RunnerArgs {
    /// Pairs of runs per scenario and round. An unclear result gets a second round, so up to 2N pairs are run.
    /// Calibration runs both rounds.
    #[arg(long, value_name = "N", default_value_t = 12, value_parser = clap::value_parser!(u16).range(1..=100))]
    at_most: u16,
    /// The seed of the order of the runs.
    #[arg(long, value_name = "N", default_value_t = 1)]
    order: u64,
    /// How nodes are started, instead of what the scenario says. With `simulated`, each pair of runs has another seed.
    #[arg(long, value_name = "DRIVER")]
    driver: Option<Driver>,
    /// Refuse to start if other programs' CPU use, or the CPU pressure, exceeds this percentage. If their use exceeds it
    /// during the runs, the result is inconclusive.
    #[arg(long, value_name = "PERCENT", default_value_t = 20.0)]
    others: f64,
    /// The folder in which a folder with all runs and results is created.
    #[arg(short = 'o', long = "output", alias = "out", value_name = "DIR", default_value = "reports")]
    out: PathBuf,
}

impl RunnerArgs {
    /// After how many pairs the results are looked at.
    fn looks(&self) -> [usize; LOOKS] {
        let first = usize::from(self.at_most);
        [first, 2 * first]
    }
}

#[derive(Debug, Args)]
struct CalibrateArgs {
    /// The version to run: a git commit, or a folder with the executable `loadgen` or `evaluation`.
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
    match args.command {
        Some(RegressCommand::Calibrate(args)) => calibrate(&args),
        Some(RegressCommand::Build { commit, simulated }) => {
            let program = Source::Commit(build::commit(&commit)?).program(simulated)?;
            console::print(&format!("{}\n", program.display()))?;
            Ok(ExitCode::SUCCESS)
        }
        None => gate(&args.gate),
    }
}

/// Carries out `evaluation compare`: judges recorded runs.
///
/// # Errors
/// When runs cannot be read, or may not be compared.
pub fn compare([base, head]: [&Path; 2], judging: &JudgingArgs) -> anyhow::Result<ExitCode> {
    let limits = Limits::new(judging.asked()?, Default::default())?;
    let ((base, unfinished_base), (head, unfinished_head)) = (read_side(base)?, read_side(head)?);
    let shared = if judging.allow_same { Vec::new() } else { same::recordings(&base, &head) };
    anyhow::ensure!(
        shared.len() < base.len().min(head.len()),
        "base and head are the same recordings, or copies of them; {}",
        same::ADVICE
    );
    let shared = shared.first().map(|first| {
        let (count, first) = (shared.len(), first.run.display());
        format!("{count} of the head's recordings are also the base's, such as {first}; {}", same::ADVICE)
    });
    let unpaired = base.iter().skip(head.len()).chain(head.iter().skip(base.len()));
    let unpaired: Vec<String> = unpaired.map(|run| run.run.display().to_string()).collect();
    let sides = Sides::of(base, head);
    let mut decision = judge(&sides.pairs, &limits, Looks { each: 1, scenarios: 1 }, None)?;
    decision.add_unpaired(&sides.unpaired_heads);
    if let Some(shared) = shared {
        decision.doubt(shared);
    }
    // The change may be why they did not finish.
    if unfinished_head.len() > unfinished_base.len() {
        let (head, base) = (unfinished_head.len(), unfinished_base.len());
        decision.doubt(format!("{head} runs of the head did not finish, and {base} of the base"));
    }
    let unfinished = unfinished_base.iter().chain(&unfinished_head);
    decision
        .notes
        .extend(unfinished.map(|run| format!("{} did not finish, and is not compared", run.display())));
    if !unpaired.is_empty() {
        let (count, names) = (unpaired.len(), unpaired.join(", "));
        decision.notes.push(format!(
            "{count} runs of the larger set have no counterpart, and are not compared: {names}"
        ));
    }
    if let Some(pair) = decision.worst.and_then(|worst| sides.pairs.get(worst)) {
        let [base, head] = pair.each_ref().map(|run| run.run.display());
        decision.notes.push(format!("the pair to look at: `evaluation overlay {base} {head}`"));
    }
    let name = sides.pairs.first().map_or_else(String::new, |pair| pair[0].scenario.clone());
    let mut decisions = [(name, decision)];
    require(judging.limited(), &mut decisions);
    tell(&decisions, judging, None)
}

/// The runs of one side in the order in which they began, and the folders of those that left nothing to read. A run that was
/// killed keeps its place, so that the others keep their counterparts.
fn read_side(path: &Path) -> anyhow::Result<(Vec<Numbers>, Vec<PathBuf>)> {
    let (mut runs, mut unread) = (read_set(path)?, Vec::new());
    for folder in unfinished(path) {
        match read_run(&folder) {
            Ok(run) => runs.push(run),
            Err(_) => unread.push(folder),
        }
    }
    runs.sort_by(|a, b| (&a.started, &a.run).cmp(&(&b.started, &b.run)));
    Ok((runs, unread))
}

fn gate(args: &GateArgs) -> anyhow::Result<ExitCode> {
    let (Some(base), Some(head)) = (&args.base, &args.head) else { anyhow::bail!("give --base and --head") };
    let sources = [Source::find(base)?, Source::find(head)?];
    match &sources {
        [Source::Runs(base), Source::Runs(head)] => {
            if !args.scenarios.is_empty() || args.calibration.is_some() || args.runner_args.driver.is_some() {
                console::aside(
                    "warning: recorded runs are compared as they are: scenarios, --calibration and --driver have no effect",
                );
            }
            return compare([base, head], &args.judging);
        }
        [Source::Commit(base), Source::Commit(head)] if base == head && !args.judging.allow_same => {
            anyhow::bail!("--base and --head are the same commit, {base}; {}", same::ADVICE)
        }
        [Source::Runs(_), _] | [_, Source::Runs(_)] => anyhow::bail!(
            "one of --base and --head has recorded runs, and the other does not: they cannot be run alternately"
        ),
        _ => {}
    }
    anyhow::ensure!(!args.scenarios.is_empty(), "name a scenario to run");
    let plans = RepeatedScenario::all(&args.scenarios, args.runner_args.driver)?;
    // Reject invalid input now, and not after an hour of runs.
    let limits = plans.iter().map(|plan| {
        let usual = Path::new(calibration::USUAL);
        let ([_, pairs], asked) = (args.runner_args.looks(), args.calibration.as_deref());
        let smallest = calibration::smallest(asked, usual, &plan.name, &plan.facts(), pairs)?;
        Ok(Limits::new(args.judging.asked()?, smallest)?)
    });
    let limits = limits.collect::<anyhow::Result<Vec<_>>>()?;
    ci::ensure_writable(args.judging.junit.as_deref())?;
    let runner = runner(sources.each_ref(), args.judging.allow_same, &plans, &args.runner_args)?;
    let looks = Looks { each: LOOKS, scenarios: plans.len() };
    let mut decisions = Vec::new();
    for (plan, limits) in plans.iter().zip(&limits) {
        decisions.push((plan.name.clone(), run_once(&runner, plan, limits, looks, &args.runner_args)?));
    }
    require(args.judging.limited(), &mut decisions);
    let markdown: String =
        decisions.iter().map(|(name, decision)| show::as_markdown(name, decision)).collect();
    for (file, text) in [("regression.md", markdown), ("regression.json", show::json(&decisions))] {
        let path = runner.out.join(file);
        std::fs::write(&path, text).with_context(|| path.display().to_string())?;
    }
    console::aside(format_args!("all runs and results: {}", runner.out.display()));
    // With several scenarios, one file would be named for all of them.
    let about = if let [only] = &args.scenarios[..] { Some(only.as_path()) } else { None };
    tell(&decisions, &args.judging, about)
}

/// Executes pairs of runs until the results are clear, or were examined for the last time.
fn run_once(
    runner: &Runner,
    plan: &RepeatedScenario,
    limits: &Limits,
    looks: Looks,
    runner_args: &RunnerArgs,
) -> anyhow::Result<Decision> {
    let [first, last] = runner_args.looks();
    let mut pairs: Vec<[Numbers; 2]> = Vec::new();
    let mut disturbance = Disturbance::of(plan.driver());
    let mut decision = loop {
        let pair = runner.pair(plan, pairs.len(), &mut disturbance)?;
        let is_wrong = !pair[1].violations.is_empty();
        pairs.push(pair);
        if is_wrong || pairs.len() == first || pairs.len() == last {
            let disturbed = disturbance.beyond(runner_args.others);
            let decision = judge(&pairs, limits, looks, disturbed.as_deref())?;
            if decision.verdict != Verdict::Inconclusive || pairs.len() == last {
                break decision;
            }
            console::remark(format_args!("{}: not clear after {} pairs", plan.name, pairs.len()));
        }
    };
    decision.notes.extend(disturbance.in_words());
    let is_undecided = decision.rows.iter().any(|row| row.finding == Finding::Undecided);
    if decision.verdict == Verdict::Inconclusive && is_undecided {
        decision.notes.push(IF_UNDECIDED.to_owned());
    }
    if let Some([base, head]) = decision.worst.and_then(|worst| pairs.get(worst)) {
        let runs = [base.run.clone(), head.run.clone()];
        let made = overlay::make(&runs, Some(&runner.folder(&plan.name).join("worst-pair")))?;
        decision.notes.push(format!("the pair to look at: {}", made.html.display()));
    }
    Ok(decision)
}

fn calibrate(args: &CalibrateArgs) -> anyhow::Result<ExitCode> {
    let source = Source::find(&args.program)?;
    let plans = RepeatedScenario::all(&args.scenarios, args.runner_args.driver)?;
    let mut calibration = Calibration::read_or_new(&args.calibration)?;
    let runner = runner([&source, &source], true, &plans, &args.runner_args)?;
    let looks = Looks { each: LOOKS, scenarios: plans.len() };
    for plan in &plans {
        let mut disturbance = Disturbance::of(plan.driver());
        let [_, last] = args.runner_args.looks();
        let pairs = (0..last)
            .map(|place| runner.pair(plan, place, &mut disturbance))
            .collect::<anyhow::Result<Vec<_>>>()?;
        if let Some(why) = disturbance.beyond(args.runner_args.others) {
            anyhow::bail!("{} cannot be calibrated now: {why}", plan.name);
        }
        let decision = judge(&pairs, &Limits::default(), looks, None)?;
        let facts = pairs.first().map(|pair| pair[0].facts.clone()).unwrap_or_default();
        console::print(&format!("{}\n", calibration.add(&plan.name, facts, &decision)?))?;
        disturbance.in_words().iter().for_each(console::remark);
    }
    calibration.write(&args.calibration)?;
    console::aside(format_args!("calibration: {}", args.calibration.display()));
    Ok(ExitCode::SUCCESS)
}

/// Prepares the programs of both sides and a folder, and checks that the machine is idle.
fn runner(
    sources: [&Source; 2],
    allow_same: bool,
    plans: &[RepeatedScenario],
    runner_args: &RunnerArgs,
) -> anyhow::Result<Runner> {
    let is_simulated = |plan: &RepeatedScenario| plan.driver() == Driver::Simulated;
    let simulated = plans.iter().any(is_simulated);
    let is_timed = !plans.iter().all(is_simulated);
    // A build takes minutes, in which the user can end what disturbs.
    if is_timed
        && sources.iter().any(|source| matches!(source, Source::Commit(_)))
        && let Err(busy) = machine::ensure_calm(runner_args.others)
    {
        console::aside(format_args!(
            "warning: the runs will not begin if this still holds after the builds: {busy}"
        ));
    }
    let [base, head] = sources;
    let programs = [base.program(simulated)?, head.program(simulated)?];
    anyhow::ensure!(
        allow_same || !same::programs([&programs[0], &programs[1]])?,
        "--base and --head are the same executable, or copies of it; {}",
        same::ADVICE
    );
    if is_timed {
        machine::ensure_calm(runner_args.others)?;
    }
    let out = make_folder(&runner_args.out, "regress", SystemTime::now())?;
    Ok(Runner { programs, out, order: runner_args.order })
}

/// Decides with the same resamples each time.
fn judge(
    pairs: &[[Numbers; 2]],
    limits: &Limits,
    looks: Looks,
    disturbed: Option<&str>,
) -> anyhow::Result<Decision> {
    decide(pairs, limits, looks, disturbed, &mut ChaCha8Rng::seed_from_u64(1))
        .map_err(|differences| anyhow::anyhow!("these runs cannot be compared: {}", differences.join("; ")))
}

fn tell(
    decisions: &[(String, Decision)],
    judging: &JudgingArgs,
    about: Option<&Path>,
) -> anyhow::Result<ExitCode> {
    let suites: Vec<_> = decisions.iter().map(|(name, decision)| show::suite(name, decision)).collect();
    ci::tell(&suites, judging.junit.as_deref(), about)?;
    let text = match judging.json {
        true => show::json(decisions),
        false => decisions.iter().map(|(name, decision)| show::text(name, decision)).collect(),
    };
    console::print(&text)?;
    let any = |verdict| decisions.iter().any(|(_, decision)| decision.verdict == verdict);
    let verdict = [Verdict::Fail, Verdict::Inconclusive].into_iter().find(|verdict| any(*verdict));
    Ok(verdict.unwrap_or(Verdict::Pass).into())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        runner_args: RunnerArgs,
    }

    #[test]
    fn twelve_pairs_are_looked_at_and_once_more_twenty_four() {
        let looks = |arguments: &[&str]| Line::parse_from(["x"].iter().chain(arguments)).runner_args.looks();
        assert_eq!(looks(&[]), [12, 24]);
        assert_eq!(looks(&["--at-most", "20"]), [20, 40]);
    }
}
