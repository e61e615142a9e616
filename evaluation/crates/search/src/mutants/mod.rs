//! Plants bugs one at a time, runs each in a scenario that should show it, and reports which check found it.
//!
//! A bug that survives means that a checker or a scenario is missing. The bugs are listed in [`veil_types::mutant`].

mod fate;
mod table;

use std::{fs, path::PathBuf, process::ExitCode, time::Instant};

use anyhow::Context as _;
use clap::Args;
use evaluation_analysis::verdict::Verdict;
use loadgen_console as console;
use serde::Serialize;
use veil_types::mutant::{Mutant, Needs};

use crate::child::{Interrupted, Interrupts};

/// The command line of `evaluation mutants`.
#[derive(Debug, Args)]
pub struct MutantsArgs {
    /// The bugs to plant; all of them by default.
    #[arg(value_name = "NAME", value_parser = named)]
    names: Vec<Mutant>,
    /// Plant each bug in N simulated runs, and count those that break. Without names, these are the bugs that show when nodes
    /// crash.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    simulations: Option<u64>,
    /// Where mutants.md, mutants.csv and a folder for the runs of each bug are written; made if missing.
    #[arg(short = 'o', long = "output", value_name = "DIR", default_value = "reports/mutants")]
    out: PathBuf,
    /// List the bugs, and run none.
    #[arg(long, conflicts_with = "simulations")]
    list: bool,
    /// Print the table as JSON.
    #[arg(long)]
    json: bool,
}

impl MutantsArgs {
    /// The bugs to plant.
    fn wanted(&self) -> Vec<Mutant> {
        let all = Mutant::ALL.iter().copied();
        match self.simulations {
            _ if !self.names.is_empty() => self.names.clone(),
            None => all.collect(),
            Some(_) => all.filter(|mutant| shows_in_a_crash(*mutant)).collect(),
        }
    }

    /// The scenario for a bug, if any can show it. In simulations, power fails, unless the bug only shows with bad
    /// links.
    fn scene(&self, mutant: Mutant) -> Option<Scene> {
        match Scene::of(mutant)? {
            Scene::Load | Scene::Crashes if self.simulations.is_some() => Some(Scene::PowerCuts),
            usual => Some(usual),
        }
    }
}

fn shows_in_a_crash(mutant: Mutant) -> bool {
    matches!(mutant.needs(), Needs::Crashes | Needs::PowerCut | Needs::DiskError | Needs::CatchingUp)
}

fn named(name: &str) -> Result<Mutant, &'static str> {
    Mutant::named(name.as_ref()).ok_or("there is no such mutant; --list names them")
}

/// The scenarios in which bugs are planted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scene {
    /// Load, and nothing else.
    Load,
    /// Nodes are killed, paused and cut off.
    Crashes,
    /// Links are slow or break, and nodes are cut off.
    BadLinks,
    /// Power fails, in many simulations.
    PowerCuts,
    /// Syncs fail, and then power does.
    DiskErrors,
    /// Power fails when nodes have just received a snapshot.
    CatchingUp,
    /// Two leaders reach the same follower, and not each other.
    Bridge,
    /// The remaining majority is far apart.
    Distance,
    /// The only remaining follower has a slow disk.
    SlowDisk,
    /// The leader is killed while another disk hangs.
    HangingDisk,
}

impl Scene {
    const ALL: [Self; 10] = [
        Self::Load,
        Self::Crashes,
        Self::BadLinks,
        Self::PowerCuts,
        Self::DiskErrors,
        Self::CatchingUp,
        Self::Bridge,
        Self::Distance,
        Self::SlowDisk,
        Self::HangingDisk,
    ];

    /// The scenario that should show a bug, if there is one.
    fn of(mutant: Mutant) -> Option<Self> {
        match mutant.needs() {
            _ if matches!(mutant, Mutant::DroppedLateAnswer | Mutant::FixedConnectTimeout) => {
                Some(Self::Distance)
            }
            _ if mutant == Mutant::ConfirmationAfterFlush => Some(Self::SlowDisk),
            _ if mutant == Mutant::WaitForSlowestDisk => Some(Self::HangingDisk),
            // They only show if a certain node wins an election, which a single run leaves to chance.
            _ if matches!(mutant, Mutant::ForgottenVote | Mutant::VoteForLaggard) => Some(Self::PowerCuts),
            Needs::Load => Some(Self::Load),
            Needs::Crashes => Some(Self::Crashes),
            Needs::BadLinks => Some(Self::BadLinks),
            Needs::PowerCut => Some(Self::PowerCuts),
            Needs::DiskError => Some(Self::DiskErrors),
            Needs::CatchingUp => Some(Self::CatchingUp),
            Needs::Bridge => Some(Self::Bridge),
            Needs::Search | Needs::Comparison | Needs::Test => None,
        }
    }

    /// Its file in `loadgen/scenarios/mutants`, without the ending.
    fn name(self) -> &'static str {
        match self {
            Self::Load => "load",
            Self::Crashes => "crashes",
            Self::BadLinks => "bad-links",
            Self::PowerCuts => "power-cuts",
            Self::DiskErrors => "disk-errors",
            Self::CatchingUp => "catching-up",
            Self::Bridge => "bridge",
            Self::Distance => "distance",
            Self::SlowDisk => "slow-disk",
            Self::HangingDisk => "hanging-disk",
        }
    }

    /// Whether its simulations check liveness.
    fn checks_liveness(self) -> bool {
        matches!(self, Self::Distance | Self::SlowDisk | Self::HangingDisk)
    }

    /// Whether it is always run in simulations.
    fn is_simulated(self) -> bool {
        !matches!(self, Self::Load | Self::Crashes | Self::BadLinks)
    }
}

/// The result for a bug.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "fate", rename_all = "snake_case")]
enum Fate {
    /// A check has found it.
    Found {
        /// What found it, checks first.
        findings: Vec<Finding>,
    },
    /// No check has found it, but something else was wrong that a run would also notice without looking at answers.
    /// This shows that
    /// there is a bug, but not which.
    Noticed {
        /// By each of these.
        findings: Vec<Finding>,
    },
    /// The run passed, so the bug was not found.
    Survived,
    /// The run shows nothing.
    Inconclusive {
        /// What could not be observed.
        reason: String,
    },
    /// No run can show it yet.
    #[serde(rename = "not_played")]
    NotRun {
        /// What the bug needs to show, in words.
        needs: &'static str,
    },
}

impl Fate {
    /// The entry of a bug without a scenario.
    fn not_run(mutant: Mutant) -> Self {
        Self::NotRun {
            needs: match mutant.needs() {
                Needs::Comparison => "`evaluation regress`",
                Needs::Search | Needs::Test => "`cargo test --workspace --features veil/sql planted_bugs`",
                _ => "another scenario",
            },
        }
    }
}

/// What noticed a bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Witness {
    /// A check of the history.
    Check,
    /// A limit of the scenario, or an implied one.
    Limit,
    /// A node that has ended by itself.
    Node,
    /// Simulations: in how many of them something was found.
    Simulated,
}

impl Witness {
    fn name(self) -> &'static str {
        match self {
            Self::Check => "check",
            Self::Limit => "limit",
            Self::Node => "node",
            Self::Simulated => "simulated",
        }
    }
}

/// The message of the finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Finding {
    witness: Witness,
    /// Which check or limit.
    by: String,
    /// The number of violations; 0 if they are not counted. For simulations, the number in which a check found the
    /// bug.
    violations: u64,
    /// The first violation, in words.
    example: String,
}

/// A line of the table.
#[derive(Debug, Clone, Serialize)]
struct Row {
    mutant: &'static str,
    broken: &'static str,
    invariant: Option<u8>,
    scenario: Option<&'static str>,
    #[serde(flatten)]
    fate: Fate,
    seconds: u64,
}

impl Row {
    fn new(mutant: Mutant, scene: Option<Scene>, fate: Fate, seconds: u64) -> Self {
        Self {
            mutant: mutant.name(),
            broken: mutant.broken(),
            invariant: mutant.invariant(),
            scenario: scene.map(Scene::name),
            fate,
            seconds,
        }
    }
}

/// Plants the requested bugs. Before that, each scenario runs without a bug, and must not fail.
///
/// # Errors
/// If a scenario fails without a bug, a run cannot be started, or the table cannot be written.
pub fn main(args: &MutantsArgs) -> anyhow::Result<ExitCode> {
    match plant(args) {
        Err(error) if error.is::<Interrupted>() => {
            console::aside(Interrupted);
            Ok(Verdict::Inconclusive.into())
        }
        done => done,
    }
}

fn plant(args: &MutantsArgs) -> anyhow::Result<ExitCode> {
    let wanted = args.wanted();
    if args.list {
        console::print(&table::list(&wanted))?;
        return Ok(ExitCode::SUCCESS);
    }
    fs::create_dir_all(&args.out).with_context(|| args.out.display().to_string())?;
    let interrupts = Interrupts::listen()?;
    for scene in Scene::ALL.into_iter().filter(|scene| wanted.iter().any(|m| args.scene(*m) == Some(*scene)))
    {
        let (fate, name) = (fate::of(scene, None, args, &interrupts)?, scene.name());
        let told = table::fate(&fate);
        // A finding in a scenario without a bug would occur with every bug. On a busy machine, such a run may also be
        // inconclusive, which does not devalue other findings.
        let is_wrong = matches!(fate, Fate::Found { .. } | Fate::Noticed { .. });
        anyhow::ensure!(!is_wrong, "{name} does not pass without a bug: {told}");
        console::aside(format_args!(
            "{name} without a bug: {}",
            if fate == Fate::Survived { "pass" } else { &told }
        ));
    }
    let mut rows = Vec::new();
    for mutant in wanted {
        let (began, scene) = (Instant::now(), args.scene(mutant));
        let fate = match scene {
            Some(scene) => fate::of(scene, Some(mutant), args, &interrupts)?,
            None => Fate::not_run(mutant),
        };
        let row = Row::new(mutant, scene, fate, began.elapsed().as_secs());
        console::aside(format_args!("{}: {}, {} s", row.mutant, table::fate(&row.fate), row.seconds));
        rows.push(row);
        // Written after each bug, so that an interrupted run leaves its results.
        let seeds = args.simulations.map(|count| ("simulations.md", table::seeds(&rows, count)));
        let tables = [("mutants.md", table::markdown(&rows)), ("mutants.csv", table::csv(&rows))];
        for (name, text) in tables.into_iter().chain(seeds) {
            let path = args.out.join(name);
            fs::write(&path, text).with_context(|| path.display().to_string())?;
        }
    }
    let text = if args.json { serde_json::to_string_pretty(&rows)? + "\n" } else { table::terminal(&rows) };
    console::print(&text)?;
    Ok(verdict(&rows).into())
}

/// Passes if a check found every bug that can be shown. If only something else noticed a bug, it counts as a survivor.
fn verdict(rows: &[Row]) -> Verdict {
    let any = |is: fn(&Fate) -> bool| rows.iter().any(|row| is(&row.fate));
    Verdict::of(
        any(|fate| matches!(fate, Fate::Survived | Fate::Noticed { .. })),
        any(|fate| matches!(fate, Fate::Inconclusive { .. })),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_that_survives_counts_more_than_one_that_was_not_seen() {
        let found = || Fate::Found { findings: Vec::new() };
        let unseen = || Fate::Inconclusive { reason: String::new() };
        let verdict = |fates: &[Fate]| {
            let rows: Vec<_> =
                fates.iter().map(|fate| Row::new(Mutant::StaleRead, None, fate.clone(), 1)).collect();
            verdict(&rows)
        };
        let noticed = || Fate::Noticed { findings: Vec::new() };
        assert_eq!(verdict(&[found(), Fate::not_run(Mutant::SlowSeal)]), Verdict::Pass);
        assert_eq!(verdict(&[found(), noticed()]), Verdict::Fail);
        assert_eq!(verdict(&[found(), unseen()]), Verdict::Inconclusive);
        assert_eq!(verdict(&[unseen(), Fate::Survived, found()]), Verdict::Fail);
    }

    #[test]
    fn in_simulations_whatever_shows_in_a_crash_is_run_under_power_cuts() {
        let args = |names: &[Mutant], simulations| MutantsArgs {
            names: names.to_vec(),
            simulations,
            out: PathBuf::new(),
            list: false,
            json: false,
        };
        let all = args(&[], Some(100));
        let wanted = all.wanted();
        for mutant in
            [Mutant::UnsyncedLog, Mutant::TornTail, Mutant::EarlyAck, Mutant::SnapshotForgetsRequests]
        {
            assert!(wanted.contains(&mutant), "{mutant:?}");
        }
        assert!(
            wanted.iter().all(|mutant| all.scene(*mutant).is_some_and(Scene::is_simulated)),
            "{wanted:?}"
        );
        assert!(!wanted.contains(&Mutant::FreeView));

        let named = args(&[Mutant::FreeView, Mutant::HedgeForgets, Mutant::SlowSeal], Some(100));
        assert_eq!(
            named.wanted().iter().map(|m| named.scene(*m)).collect::<Vec<_>>(),
            [Some(Scene::PowerCuts), Some(Scene::BadLinks), None]
        );
        assert_eq!(args(&[], None).wanted(), Mutant::ALL);
    }

    #[test]
    fn every_scene_has_a_scenario() {
        for scene in Scene::ALL {
            loadgen_scenario::Scenario::load(&fate::file(scene)).unwrap();
        }
    }
}
