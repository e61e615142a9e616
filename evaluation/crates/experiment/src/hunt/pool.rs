//! The runs of a hunt. Each has a scratch folder, and is cancelled when it is no longer needed.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::Context as _;
use loadgen_console::signals::Stops;
use loadgen_record::file;
use loadgen_run::cli::RunArgs;
use loadgen_scenario::Scenario;
use tempfile::TempDir;
use tokio::sync::watch;

use super::attempt::Outcome;
use crate::{child, search::Runs};

pub(super) const STOPPED: &str = "stopped by the user";
/// How many folders of runs that could not be made stay, beside the latest.
const MAX_UNUSABLE: usize = 3;

/// A run that was judged. Dropping it removes its directory.
pub(super) struct Judged {
    pub(super) outcome: Outcome,
    /// From its start to its verdict.
    pub(super) took: Duration,
    scratch: TempDir,
}

impl Judged {
    /// Moves the run directory into `out`, and appends `suffix` to its name.
    pub(super) fn keep(&self, out: &Path, suffix: &str) -> anyhow::Result<PathBuf> {
        let name = &self.outcome.folder;
        let kept = unused(&out.join(format!("{}{suffix}", name.display())));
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

/// This path, or the same with a number.
fn unused(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().display();
    let numbered = (2..u32::MAX).map(|number| path.with_file_name(format!("{name}-{number}")));
    std::iter::once(path.to_owned()).chain(numbered).find(|path| !path.exists()).unwrap_or_default()
}

/// Copies a run directory without the data of its nodes, for a further finding of that run.
pub(super) fn copy_run(folder: &Path) -> anyhow::Result<PathBuf> {
    fn copy(from: &Path, to: &Path, depth: u32) -> io::Result<()> {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            let (kind, to) = (entry.file_type()?, to.join(entry.file_name()));
            if kind.is_file() {
                fs::copy(entry.path(), to)?;
            } else if kind.is_dir() && depth > 0 {
                copy(&entry.path(), &to, depth - 1)?;
            }
        }
        Ok(())
    }
    let to = unused(folder);
    copy(folder, &to, 2).with_context(|| to.display().to_string())?;
    Ok(to)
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
    /// The signatures for which a run need not keep the data of its nodes.
    pub(super) known: RefCell<BTreeSet<String>>,
    /// The folders to which errors point.
    unusable: RefCell<Vec<PathBuf>>,
    cancelled: watch::Sender<bool>,
}

impl Pool {
    pub(super) fn new(args: &RunArgs) -> anyhow::Result<Self> {
        let out = &args.output;
        fs::create_dir_all(out).with_context(|| out.display().to_string())?;
        Ok(Self {
            out: out.to_owned(),
            name: args.name(),
            keep_data: args.keep_data,
            known: RefCell::default(),
            unusable: RefCell::default(),
            is_prepared: Cell::new(false),
            is_interrupted: Cell::new(false),
            cancelled: watch::Sender::new(false),
        })
    }

    /// Completes `work`. A signal interrupts the runs, but not `work` itself.
    pub(super) fn block_on<T>(&self, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let mut stops = Stops::listen().context("cannot wait for signals")?;
            let interrupt = async {
                stops.next().await;
                self.is_interrupted.set(true);
                self.cancel();
                std::future::pending().await
            };
            tokio::select! {
                result = work => result,
                never = interrupt => never,
            }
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
        command.args(self.known.borrow().iter().map(|signature| format!("--known={signature}")));
        let began = Instant::now();
        // In a group of its own, it does not get Ctrl-C.
        command.process_group(0);
        let Some(exited) = child::run(command, self.cancelled()).await? else {
            return Ok(None);
        };
        match exited.result() {
            Ok(outcome) => Ok(Some(Judged { outcome, took: began.elapsed(), scratch })),
            Err(error) => {
                // The message may point to a log.
                if error.to_string().contains(&*scratch.path().to_string_lossy()) {
                    let mut unusable = self.unusable.borrow_mut();
                    if unusable.len() > MAX_UNUSABLE {
                        // This only saves space.
                        let _ = unusable.pop().map(fs::remove_dir_all);
                    }
                    unusable.push(scratch.keep());
                }
                Err(error.into())
            }
        }
    }
}
