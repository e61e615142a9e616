//! Runs seeds, each in a process of its own.

use std::{
    cell::Cell,
    fs,
    path::{Path, PathBuf},
    process,
    time::Duration,
};

use anyhow::Context as _;
use evaluation_analysis::verdict::EXIT_UNUSABLE;
use loadgen_scenario::{Scenario, ScenarioError};
use serde::Deserialize;
use tempfile::TempDir;
use tokio::time::sleep;

use super::{SeedResult, SimulateArgs, backlog, vary};
use crate::child::{self, ChildError};

/// The variable in which `cargo run` passes the path of the source tree. Asking git for the commit takes longer than
/// running a seed.
const TREE: &str = "CARGO_MANIFEST_DIR";
/// A simulation that takes this much real time, and [`SLOWEST`] times its length, hangs. A task that never waits stops
/// its clock.
const HUNG_AFTER: Duration = Duration::from_secs(300);
const SLOWEST: u32 = 20;

/// Starts a process for each seed. Dropping one of its futures kills that process.
pub(super) struct Simulator {
    /// For what they record.
    folder: TempDir,
    /// How many were started.
    count: Cell<u64>,
    /// Whether each seed is run a second time, and compared.
    twice: bool,
    /// Whether liveness is checked.
    liveness: bool,
    /// Whether seeds vary the load.
    vary_load: bool,
    /// Whether seeds draw a backlog, and check that every node catches up.
    backlog: bool,
}

impl Simulator {
    pub(super) fn new(args: &SimulateArgs) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir().context("cannot create a temporary folder")?;
        let SimulateArgs { twice, liveness, vary_load, backlog, .. } = *args;
        Ok(Self { folder, count: Cell::new(0), twice, liveness, vary_load, backlog })
    }

    /// The scenario of a seed.
    pub(super) fn draw(&self, scenario: &Scenario, seed: u64) -> Result<Scenario, ScenarioError> {
        if self.backlog {
            backlog::draw(scenario, seed)
        } else if self.vary_load {
            vary::draw(scenario, seed)
        } else {
            Ok(Scenario { seed, ..scenario.clone() })
        }
    }

    /// Runs a scenario with this seed.
    pub(super) async fn run_seed(&self, scenario: &Scenario, seed: u64) -> anyhow::Result<SeedResult> {
        let mut result = self.run_once(scenario, seed).await?;
        if self.twice {
            result.compare(&self.run_once(scenario, seed).await?);
        }
        Ok(result)
    }

    async fn run_once(&self, scenario: &Scenario, seed: u64) -> anyhow::Result<SeedResult> {
        let file = self.write(scenario)?;
        let out = file.with_extension("");
        fs::create_dir(&out).with_context(|| out.display().to_string())?;
        let mut command = child::this_program();
        command.arg("seed").arg(&file).arg(seed.to_string()).arg(&out).env_remove(TREE);
        command.args(self.liveness.then_some("--liveness")).args(self.backlog.then_some("--catch-up"));
        command.arg("--parent").arg(process::id().to_string());
        // In a group of its own, it does not get Ctrl-C.
        command.process_group(0);
        let limit = hung_after(scenario);
        let exited = child::run(command, sleep(limit)).await?;
        fs::remove_file(&file).with_context(|| file.display().to_string())?;
        let Some(exited) = exited else { return Ok(SeedResult::hung(seed, limit)) };
        match exited.result() {
            // It has panicked or crashed.
            Err(ChildError::NoReply { status, stderr }) if status.code() != Some(EXIT_UNUSABLE.into()) => {
                Ok(SeedResult::nothing(seed, format!("{status}: {stderr}")))
            }
            result => Ok(result?),
        }
    }

    /// Runs a scenario with its own seed, and returns the run directory, with a report.
    pub(super) async fn report(&self, scenario: &Scenario, out: &Path) -> anyhow::Result<PathBuf> {
        #[derive(Deserialize)]
        struct Summary {
            run: String,
        }
        let file = self.folder.path().join(format!("seed-{}.toml", scenario.seed));
        fs::rename(self.write(scenario)?, &file)?;
        let mut command = child::this_program();
        command.arg("run").arg(&file).arg("--json").arg("--output").arg(out);
        let exited = child::run(command, sleep(hung_after(scenario))).await?;
        let exited = exited.context("there is no report: the simulation hangs")?;
        Ok(out.join(exited.result::<Summary>().context("there is no report")?.run))
    }

    /// Writes a scenario to a new file.
    fn write(&self, scenario: &Scenario) -> anyhow::Result<PathBuf> {
        let file = self.folder.path().join(format!("{}.toml", self.count.replace(self.count.get() + 1)));
        fs::write(&file, scenario.to_toml()).with_context(|| file.display().to_string())?;
        Ok(file)
    }
}

impl Drop for Simulator {
    /// A process that was just killed may still finish creating a file, so that the first attempt to remove the folder fails.
    /// The second is that of [`TempDir`].
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(self.folder.path());
    }
}

fn hung_after(scenario: &Scenario) -> Duration {
    HUNG_AFTER.saturating_add(scenario.load.length().saturating_mul(SLOWEST))
}
