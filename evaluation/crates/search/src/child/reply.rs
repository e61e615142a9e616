//! The child's side: it makes a run, and replies.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

use loadgen_cli::{Failure, Reseed, execute};
use loadgen_console as console;
use loadgen_record::read::escape;
use loadgen_run::RunOptions;
use loadgen_scenario::Scenario;
use rustix::process::{Signal, getpid, getppid, kill_process};
use serde::{Deserialize, Serialize};

/// The reply of a child that has no result.
#[derive(Serialize, Deserialize)]
pub(super) struct ErrorReply {
    pub(super) error: String,
}

/// Prints a result or an error as a line of JSON. The error is also returned.
pub fn reply(result: anyhow::Result<impl Serialize>) -> anyhow::Result<ExitCode> {
    let json = match &result {
        Ok(value) => serde_json::to_string(value),
        Err(error) => serde_json::to_string(&ErrorReply { error: escape::lines(&console::sentence(error)) }),
    };
    console::print(&(json? + "\n"))?;
    result.map(|_| ExitCode::SUCCESS)
}

/// The options for a run of a scenario file, which names it. With `is_prepared`, it leaves out `node.prepare`.
pub fn options(file: &Path, out: PathBuf, is_prepared: bool) -> anyhow::Result<RunOptions> {
    let mut scenario = Scenario::load(file)?;
    if is_prepared {
        scenario.cluster.skip_prepare();
    }
    let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    Ok(RunOptions::new(scenario, name, out, std::env::current_exe()?))
}

/// Sends this process a `SIGTERM` once its parent has died.
pub(crate) fn stop_with_parent() {
    // The kernel's death signal may come once for each thread of the parent, and a second signal skips the clean-up.
    let parent = getppid();
    std::thread::spawn(move || {
        while getppid() == parent {
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
        kill_process(getpid(), Signal::TERM)
    });
}

/// Makes a run, which stops if the parent dies. Returns the run directory.
pub fn record(options: RunOptions, reseed: Option<Reseed>) -> anyhow::Result<PathBuf> {
    stop_with_parent();
    match execute(options, reseed) {
        Ok(recorded) if !recorded.stopped => Ok(recorded.folder),
        Ok(_) | Err(Failure::Interrupted) => anyhow::bail!("the run was stopped by a signal"),
        Err(Failure::Unusable(error)) => Err(error),
    }
}
