//! Makes each run in a child process, and ends those that are no longer needed.

use std::{
    cell::Cell,
    fs,
    path::{Path, PathBuf},
    pin::pin,
    process::Stdio,
    time::Duration,
};

use anyhow::Context as _;
use loadgen_record::file;
use loadgen_scenario::Scenario;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::{sync::watch, time::timeout};

use super::attempt::Outcome;
use crate::search::{Runs, this_program};

/// The interval between the signals that end a run. At the second one, it removes its nodes and mounts, and exits.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(200);
/// After this many signals, it is killed.
const MAX_SIGNALS: u32 = 150;

/// A run that was judged. Dropping it removes its directory.
pub(super) struct Judged {
    pub(super) outcome: Outcome,
    scratch: TempDir,
}

impl Judged {
    /// Moves the run directory into `out`.
    pub(super) fn keep(self, out: &Path) -> anyhow::Result<PathBuf> {
        let name = &self.outcome.folder;
        let mut kept = out.join(name);
        for number in 2.. {
            if !kept.exists() {
                break;
            }
            kept = out.join(format!("{}-{number}", name.display()));
        }
        fs::rename(self.scratch.path().join(name), &kept).with_context(|| kept.display().to_string())?;
        // Messages about nodes name their logs.
        let old = Path::new(self.scratch.path().file_name().unwrap_or_default()).join(name);
        let new = kept.file_name().unwrap_or_default().to_string_lossy();
        for path in [file::MANIFEST, "problems.csv"].map(|name| kept.join(name)) {
            if let Ok(text) = fs::read_to_string(&path) {
                fs::write(&path, text.replace(&*old.to_string_lossy(), &new))
                    .with_context(|| path.display().to_string())?;
            }
        }
        Ok(kept)
    }
}

/// Starts the runs of a hunt.
pub(super) struct Runner {
    out: PathBuf,
    name: String,
    keep_data: bool,
    /// Whether runs leave out `node.prepare`, which may replace a program that other runs use.
    pub(super) is_prepared: Cell<bool>,
    /// Whether the user has ended the hunt.
    pub(super) is_interrupted: Cell<bool>,
    cancelled: watch::Sender<bool>,
}

impl Runner {
    pub(super) fn new(out: &Path, name: String, keep_data: bool) -> anyhow::Result<Self> {
        fs::create_dir_all(out).with_context(|| out.display().to_string())?;
        Ok(Self {
            out: out.to_owned(),
            name,
            keep_data,
            is_prepared: Cell::new(false),
            is_interrupted: Cell::new(false),
            cancelled: watch::Sender::new(false),
        })
    }

    /// Ends the runs in progress.
    pub(super) fn cancel(&self) {
        self.cancelled.send_replace(true);
    }

    /// Ends the runs in progress, and waits until they have cleaned up.
    pub(super) async fn drain(&self, mut runs: Runs<impl Future>) {
        self.cancel();
        while runs.next(|_| None).await.is_some() {}
        self.cancelled.send_replace(false);
    }

    /// Makes a run; `None` if it was cancelled.
    pub(super) async fn run(&self, scenario: &Scenario) -> anyhow::Result<Option<Judged>> {
        let scratch =
            TempDir::with_prefix_in(".hunt", &self.out).with_context(|| self.out.display().to_string())?;
        let file = scratch.path().join(format!("{}.toml", self.name));
        fs::write(&file, scenario.to_redacted_toml()).with_context(|| file.display().to_string())?;
        let mut command = this_program()?;
        command.args(["--quiet", "attempt"]).arg(&file).envs(scenario.secret_variables());
        command
            .args(self.is_prepared.get().then_some("--prepared"))
            .args(self.keep_data.then_some("--keep-data"));
        // In a group of its own, it does not get Ctrl-C.
        command.process_group(0).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        let child = command.spawn().context("cannot start a process")?;
        let pid = child.id().and_then(|id| Pid::from_raw(id as i32)).context("the process has no ID")?;
        let mut ending = pin!(child.wait_with_output());
        let cancelled = async { _ = self.cancelled.subscribe().wait_for(|cancelled| *cancelled).await };
        let output = tokio::select! {
            biased;
            output = &mut ending => output?,
            () = cancelled => {
                for _ in 0..MAX_SIGNALS {
                    if kill_process(pid, Signal::TERM).is_err() || timeout(SIGNAL_INTERVAL, &mut ending).await.is_ok() {
                        break;
                    }
                }
                return Ok(None);
            }
        };
        if let Ok(outcome) = serde_json::from_slice(&output.stdout) {
            return Ok(Some(Judged { outcome, scratch }));
        }
        let printed = String::from_utf8_lossy(&output.stderr);
        let why = printed.split_once("error: ").map(|(_, why)| why.trim().to_owned());
        let why = why.unwrap_or_else(|| format!("the run ended with {}: {}", output.status, printed.trim()));
        // The message may point to a log.
        if why.contains(&*scratch.path().to_string_lossy()) {
            let _ = scratch.keep();
        }
        Err(anyhow::Error::msg(why))
    }
}
