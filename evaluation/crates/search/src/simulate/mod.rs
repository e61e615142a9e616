//! Simulates a scenario once for each seed, and looks for broken invariants.
//!
//! Every seed has a process of its own: only a process that has done nothing before repeats a simulation exactly.

mod backlog;
mod liveness;
mod seed;
mod simulator;
mod summary;
mod vary;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::ExitCode,
    str::FromStr,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use clap::Args;
use loadgen_cli::ScenarioArgs;
use loadgen_console::{self as console, signals::Stops};
use loadgen_scenario::{Arrival, Driver, Scenario};

use self::{
    simulator::Simulator,
    summary::{Kept, Summary},
};
use crate::batch::{LEAST, Progress, Runs, cpus, parse_limit, shrink::shrink};

pub use self::seed::{Finding, SeedArgs, SeedResult, run_seed};

/// For each CPU, so many seeds are run ahead while an earlier one has not ended.
const AHEAD: usize = 16;

/// The command line of `evaluation simulate`.
#[derive(Debug, Args)]
pub struct SimulateArgs {
    /// Which scenario, and how options change it. The driver is always `simulated`.
    #[command(flatten)]
    scenario: ScenarioArgs,
    /// The first and the last seed. With --seed, only that one is run.
    #[arg(long, value_name = "A..B", default_value = "1..100", conflicts_with = "seed")]
    seeds: Seeds,
    /// Begin no further seed after this much real time, such as `3m`.
    #[arg(long, value_name = "DURATION", value_parser = parse_limit)]
    time_limit: Option<Duration>,
    /// Run all seeds, and count those that break an invariant. No run directory is kept.
    #[arg(long)]
    all: bool,
    /// Check determinism: run each seed twice, and fail if the histories differ.
    #[arg(long)]
    twice: bool,
    /// Also check that, while a majority is connected, each operation is answered within a number of round trips.
    #[arg(long)]
    liveness: bool,
    /// Vary the load by seed: some seeds only read, and some idle for up to three minutes before a stage.
    #[arg(long)]
    vary_load: bool,
    /// Replace load and faults: a node misses up to 10,000 writes, and must catch up over a link of 16 kB/s to 2 MB/s.
    #[arg(long, conflicts_with_all = ["vary_load", "liveness"])]
    backlog: bool,
    /// The folder in which the run directory is created.
    #[arg(short, long, default_value = "reports", value_name = "DIR")]
    output: PathBuf,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

impl SimulateArgs {
    /// The flag that makes the seed change the scenario, if one is set.
    fn drawing_flag(&self) -> Option<&'static str> {
        self.backlog.then_some("--backlog").or(self.vary_load.then_some("--vary-load"))
    }
}

/// Seeds, both ends included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Seeds {
    first: u64,
    last: u64,
}

impl FromStr for Seeds {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected the first and the last seed, such as 1..1000";
        let (first, last) = text.split_once("..").unwrap_or((text, text));
        let number = |text: &str| text.trim().parse().map_err(|_| EXPECTED);
        let seeds = Self { first: number(first)?, last: number(last)? };
        let is_possible = seeds.first <= seeds.last && seeds.last <= Scenario::MAX_SEED;
        if is_possible { Ok(seeds) } else { Err(EXPECTED) }
    }
}

/// Runs the requested seeds, and prints what they have shown. It does so even if a signal or an error ends them early.
///
/// # Errors
/// If the scenario cannot be simulated, or a seed cannot be run on this machine.
pub fn main(args: &SimulateArgs) -> anyhow::Result<ExitCode> {
    if let Some(driver) = args.scenario.driver.filter(|driver| *driver != Driver::Simulated) {
        anyhow::bail!("--driver {}: `simulate` only has the driver simulated; use `run`", driver.name());
    }
    let mut scenario = args.scenario.scenario()?;
    scenario.cluster.driver = Driver::Simulated;
    // Errors in the scenario are reported before anything is started.
    scenario.clone().settle()?;
    anyhow::ensure!(
        !args.vary_load || scenario.load.arrival != Arrival::Closed,
        "--vary-load: a closed loop has no idle periods; expected load.arrival = \"poisson\" or \"constant\""
    );
    anyhow::ensure!(
        !args.backlog || (scenario.load.arrival != Arrival::Closed && scenario.cluster.nodes > 1),
        "--backlog: expected three or five nodes, and load.arrival = \"poisson\" or \"constant\""
    );
    if !scenario.pass.limits.is_empty() {
        console::aside(
            "warning: `simulate` judges the checks, and no limits; `run --driver simulated` judges both",
        );
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(simulate(args, &scenario))
}

async fn simulate(args: &SimulateArgs, scenario: &Scenario) -> anyhow::Result<ExitCode> {
    let mut stops = Stops::listen().context("cannot wait for signals")?;
    let (simulator, began, mut summary) = (Simulator::new(args)?, Instant::now(), Summary::default());
    let ended = tokio::select! {
        biased;
        () = stops.next() => None,
        ended = run_seeds(args, &simulator, scenario, &mut summary) => Some(ended),
    };
    summary.seconds = began.elapsed().as_secs_f64();
    summary.interrupted = !matches!(ended, Some(Ok(())));
    if let Some(first) = summary.first.as_mut().filter(|first| !args.all && !first.result.hangs()) {
        console::remark("making its report, and looking for the fewest faults that break it");
        // The findings are reported even if the run cannot be kept.
        first.kept = tokio::select! {
            biased;
            () = stops.next() => None,
            kept = keep(&simulator, scenario, &first.result, &args.output) => {
                kept.inspect_err(|error| console::error(console::sentence(error))).ok()
            }
        };
    }
    console::print(&match args.json {
        true => serde_json::to_string_pretty(&summary)? + "\n",
        false => summary.in_words(args.scenario.file.as_deref(), args.liveness, args.drawing_flag()),
    })?;
    ended.transpose()?;
    Ok(summary.verdict().into())
}

/// Runs seeds, and counts them in `summary`.
async fn run_seeds(
    args: &SimulateArgs,
    simulator: &Simulator,
    scenario: &Scenario,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let Seeds { first, last } =
        args.scenario.seed.map_or(args.seeds, |seed| Seeds { first: seed, last: seed });
    let late = args.time_limit.and_then(|limit| Instant::now().checked_add(limit));
    let mut progress = Progress::begin(Duration::from_secs(60));
    let mut seeds = (first..=last).take_while(|_| late.is_none_or(|late| Instant::now() < late));
    let run = |seed| async move {
        let result = async { simulator.run_seed(&simulator.draw(scenario, seed)?, seed).await }.await;
        (seed, result.with_context(|| format!("seed {seed} cannot be run")))
    };
    let jobs = cpus();
    let mut runs = Runs::default();
    // Seeds are counted in order, so that the result does not depend on which ends first.
    let mut ended = BTreeMap::new();
    while let Some((seed, result)) = runs
        .next(|running| (running < jobs && ended.len() < AHEAD * jobs).then(|| seeds.next())?.map(run))
        .await
    {
        ended.insert(seed, result);
        while let Some(result) = ended.remove(&(first + summary.seeds)).transpose()? {
            result.in_words().lines().take(1).for_each(|line| progress.remark(line));
            summary.add(result);
            progress.show(format!(
                "{} of {} seeds: {} broken",
                summary.seeds,
                last - first + 1,
                summary.broken
            ));
            if !args.all && summary.broken > 0 {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Runs a seed once more, with a report, and finds the fewest faults that still break an invariant.
async fn keep(
    simulator: &Simulator,
    scenario: &Scenario,
    result: &SeedResult,
    out: &Path,
) -> anyhow::Result<Kept> {
    let settled = simulator.draw(scenario, result.seed)?.settle()?;
    let run = simulator.report(&settled, out).await?;
    let mut least = settled;
    // Limits may refer to a fault that is removed, and are not needed here.
    least.pass.limits.retain(|limit| !limit.metric.is_about_faults());
    least.faults = shrink(least.faults.clone(), async |offered| {
        for faults in offered {
            let fewer = Scenario { faults, ..least.clone() };
            if simulator.run_seed(&fewer, fewer.seed).await?.is_broken_like(result) {
                return anyhow::Ok(Some(fewer.faults));
            }
        }
        Ok(None)
    })
    .await?;
    let path = run.join(LEAST);
    loadgen_run::note_results(&run);
    evaluation_report::Folder::open(&run)?.put(LEAST, least.to_toml().as_bytes())?;
    Ok(Kept { run, faults: least.faults.len(), least: path })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_given_by_the_first_and_the_last() {
        let seeds = |text: &str| text.parse::<Seeds>().ok().map(|seeds| (seeds.first, seeds.last));
        assert_eq!(seeds("1..1000"), Some((1, 1_000)));
        assert_eq!(seeds("7"), Some((7, 7)));
        for bad in ["", "..", "2..1", "a..b", "1..-1", "0..18446744073709551615"] {
            assert_eq!(seeds(bad), None, "{bad}");
        }
    }
}
