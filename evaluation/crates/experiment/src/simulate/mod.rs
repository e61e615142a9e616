//! Plays a scenario in many simulated worlds, one for each seed, and looks for broken invariants.
//!
//! Every seed has a process of its own: only a process that has done nothing before repeats a world exactly.

mod player;
mod progress;
mod seed;
mod shrink;
mod summary;

use std::{
    fs,
    path::{Path, PathBuf},
    pin::pin,
    process::ExitCode,
    str::FromStr,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use clap::Args;
use futures_util::TryStreamExt as _;
use loadgen_console::{self as say, signals::Stops};
use loadgen_run::cli::ScenarioArgs;
use loadgen_scenario::{Driver, Scenario};

pub use self::seed::{Finding, Played, SeedArgs, play};
use self::{
    player::Player,
    progress::Progress,
    summary::{Kept, Summary},
};

/// The scenario with the fewest faults, in the run directory.
const LEAST: &str = "least.toml";

/// The command line of `evaluation simulate`.
#[derive(Debug, Args)]
pub struct SimulateArgs {
    /// Which scenario, and how options change it. The driver is always `simulated`.
    #[command(flatten)]
    scenario: ScenarioArgs,
    /// The first and the last seed. With --seed, only that one is played.
    #[arg(long, value_name = "A..B", default_value = "1..100", conflicts_with = "seed")]
    seeds: Seeds,
    /// Begin no further seed after this much real time, such as `3m`.
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    time_limit: Option<Duration>,
    /// Play all seeds, and count those that break an invariant. No run directory is kept.
    #[arg(long)]
    all: bool,
    /// Play each seed twice. One that does not give the same history both times counts as broken.
    #[arg(long)]
    twice: bool,
    /// The folder in which the run directory is created.
    #[arg(short, long, alias = "out", default_value = "reports", value_name = "DIR")]
    output: PathBuf,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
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

/// Plays the requested seeds, and prints what they have shown. It does so even if a signal or an error ends them early.
///
/// # Errors
/// If the scenario cannot be simulated, or a seed cannot be played on this machine.
pub fn main(args: &SimulateArgs) -> anyhow::Result<ExitCode> {
    if let Some(driver) = args.scenario.driver.filter(|driver| *driver != Driver::Simulated) {
        anyhow::bail!("--driver {}: `simulate` only has the driver simulated; use `run`", driver.name());
    }
    let mut scenario = args.scenario.scenario()?;
    scenario.cluster.driver = Driver::Simulated;
    // Errors in the scenario are reported before anything is started.
    scenario.clone().settle()?;
    if !scenario.pass.limits.is_empty() {
        say::aside(
            "warning: `simulate` judges the checks, and no limits; `run --driver simulated` judges both",
        );
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(simulate(args, &scenario))
}

async fn simulate(args: &SimulateArgs, scenario: &Scenario) -> anyhow::Result<ExitCode> {
    let mut stops = Stops::listen().context("cannot wait for signals")?;
    let (player, began, mut summary) = (Player::new(args.twice)?, Instant::now(), Summary::default());
    let ended = tokio::select! {
        biased;
        () = stops.next() => None,
        ended = play_seeds(args, &player, scenario, &mut summary) => Some(ended),
    };
    summary.seconds = began.elapsed().as_secs_f64();
    summary.interrupted = !matches!(ended, Some(Ok(())));
    if let Some(first) = summary.first.as_mut().filter(|first| !args.all && !first.played.hangs()) {
        say::remark("making its report, and looking for the fewest faults that break it");
        // The findings are reported even if the run cannot be kept.
        first.kept = tokio::select! {
            biased;
            () = stops.next() => None,
            kept = keep(&player, scenario, &first.played, &args.output) => {
                kept.inspect_err(|error| say::error(say::sentence(error))).ok()
            }
        };
    }
    say::print(&match args.json {
        true => serde_json::to_string_pretty(&summary)? + "\n",
        false => summary.in_words(args.scenario.file.as_deref()),
    })?;
    ended.transpose()?;
    Ok(summary.verdict().into())
}

/// Plays seeds, and counts them in `summary`.
async fn play_seeds(
    args: &SimulateArgs,
    player: &Player,
    scenario: &Scenario,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let Seeds { first, last } =
        args.scenario.seed.map_or(args.seeds, |seed| Seeds { first: seed, last: seed });
    let late = args.time_limit.and_then(|limit| Instant::now().checked_add(limit));
    let mut progress = Progress::begin(last - first + 1);
    let mut all = pin!(player.play_all(scenario, first..=last, late));
    while (args.all || summary.broken == 0)
        && let Some(played) = all.try_next().await?
    {
        progress.show(&played, summary);
        summary.add(played);
    }
    Ok(())
}

/// Plays a seed once more, with a report, and finds the fewest faults that still break an invariant.
async fn keep(player: &Player, scenario: &Scenario, played: &Played, out: &Path) -> anyhow::Result<Kept> {
    let settled = Scenario { seed: played.seed, ..scenario.clone() }.settle()?;
    let run = player.report(&settled, out).await?;
    let breaks = async |fewer: &Scenario| Ok(player.play(fewer, fewer.seed).await?.is_broken_like(played));
    let least = shrink::shrink(settled, breaks).await?;
    let path = run.join(LEAST);
    fs::write(&path, least.to_toml()).with_context(|| path.display().to_string())?;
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
