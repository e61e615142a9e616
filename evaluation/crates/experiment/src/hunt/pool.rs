//! The runs of a hunt. Each has a scratch folder, and is cancelled when it is no longer needed.

use std::{
    cell::Cell,
    fs,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use loadgen_record::file;
use loadgen_scenario::Scenario;
use tempfile::TempDir;
use tokio::sync::watch;

use super::attempt::Outcome;
use crate::{child, search::Runs};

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
pub(super) struct Pool {
    out: PathBuf,
    name: String,
    keep_data: bool,
    /// Whether runs leave out `node.prepare`, which may replace a program that other runs use.
    pub(super) is_prepared: Cell<bool>,
    /// Whether the user has ended the hunt.
    pub(super) is_interrupted: Cell<bool>,
    cancelled: watch::Sender<bool>,
}

impl Pool {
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

    /// Waits until the runs in progress are to end.
    pub(super) async fn cancelled(&self) {
        // The sender is in `self`.
        let _ = self.cancelled.subscribe().wait_for(|cancelled| *cancelled).await;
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
        let mut command = child::this_program();
        command.args(["--quiet", "attempt"]).arg(&file).envs(scenario.secret_variables());
        command
            .args(self.is_prepared.get().then_some("--prepared"))
            .args(self.keep_data.then_some("--keep-data"));
        // In a group of its own, it does not get Ctrl-C.
        command.process_group(0);
        let Some(exited) = child::run(command, self.cancelled()).await? else {
            return Ok(None);
        };
        match exited.result() {
            Ok(outcome) => Ok(Some(Judged { outcome, scratch })),
            Err(error) => {
                // The message may point to a log.
                if error.to_string().contains(&*scratch.path().to_string_lossy()) {
                    let _ = scratch.keep();
                }
                Err(error.into())
            }
        }
    }
}
