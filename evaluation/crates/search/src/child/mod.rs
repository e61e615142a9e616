//! Runs in child processes, for `hunt`, `simulate`, `regress` and `mutants`.
//!
//! The parent calls [`run`]. The child prints its result as JSON: a hidden subcommand with [`reply`], and a public one
//! with `--json`. Its standard error is only ever quoted.

mod interrupt;
mod reply;
#[cfg(test)]
mod tests;

use std::{
    fs::{self, File},
    io::{self, Read as _, Seek as _},
    os::{fd::AsRawFd as _, unix::process::ExitStatusExt as _},
    process::{ExitStatus, Stdio},
    time::Duration,
};

use loadgen_console::reminders;
use rustix::{
    fs::{MemfdFlags, memfd_create},
    process::{Pid, Signal, kill_process},
};
use serde::de::DeserializeOwned;
use tokio::{
    process::{Child, Command},
    time::timeout,
};

pub(crate) use self::interrupt::{Interrupted, Interrupts};
use self::reply::ErrorReply;
pub(crate) use self::reply::stop_with_parent;
pub use self::reply::{options, record, reply};

/// The interval between the signals that end a child. At the second one, a run removes its nodes and mounts, and exits.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(200);
/// After this many signals, it is killed.
const MAX_SIGNALS: u32 = 150;
/// The signals with which a user or the kernel ends a process.
const FROM_OUTSIDE: [i32; 4] = [libc::SIGHUP, libc::SIGINT, libc::SIGKILL, libc::SIGTERM];
/// How many lines of standard error a message quotes.
const QUOTED_LINES: usize = 30;

/// Why a child has no result.
#[derive(Debug, thiserror::Error)]
pub enum ChildError {
    /// It did not start.
    #[error("cannot start a process")]
    Io(#[from] io::Error),
    /// It has replied that the run cannot be made.
    #[error("{0}")]
    Unusable(String),
    /// This says nothing about the run.
    #[error("its process was ended from outside, with {0}")]
    Killed(ExitStatus),
    /// It has crashed, or is a command or release that does not reply with its errors.
    #[error("its process ended with {status}{}", quote(stderr))]
    NoReply {
        /// How it has ended.
        status: ExitStatus,
        /// What it has printed there.
        stderr: String,
    },
}

fn quote(stderr: &str) -> String {
    let skipped = stderr.lines().count().saturating_sub(QUOTED_LINES);
    stderr.lines().skip(skipped).flat_map(|line| ["\n  ", line]).collect()
}

/// A child that has exited.
#[derive(Debug)]
pub struct Exited {
    status: ExitStatus,
    stdout: Vec<u8>,
    stderr: Vec<u8>,
}

impl Exited {
    /// What it has replied. The exit code may be a verdict, so it does not count.
    pub fn result<T: DeserializeOwned>(self) -> Result<T, ChildError> {
        serde_json::from_slice(&self.stdout).map_err(|_| self.error())
    }

    /// Why there is no result.
    pub fn error(self) -> ChildError {
        let Self { status, stdout, stderr } = self;
        if let Ok(ErrorReply { error }) = serde_json::from_slice(&stdout) {
            ChildError::Unusable(error)
        } else if status.signal().is_some_and(|signal| FROM_OUTSIDE.contains(&signal)) {
            ChildError::Killed(status)
        } else {
            ChildError::NoReply { status, stderr: String::from_utf8_lossy(&stderr).trim().to_owned() }
        }
    }
}

/// The program that runs now, even if a new build has replaced its file.
pub fn this_program() -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0("evaluation");
    command
}

/// Runs a command to its end. If `cancel` completes first, ends the child, and returns `None` once that has cleaned up.
/// Dropping the future kills the child.
pub async fn run(command: Command, cancel: impl Future) -> Result<Option<Exited>, ChildError> {
    run_with_input(command, Stdio::null(), cancel).await
}

/// The same with this standard input.
pub async fn run_with_input(
    mut command: Command,
    input: Stdio,
    cancel: impl Future,
) -> Result<Option<Exited>, ChildError> {
    let (stdout, stderr, reminded) = (buffer()?, buffer()?, buffer()?);
    command.env(
        reminders::FOR_PARENT,
        fs::canonicalize("/proc/self/fd")?.join(reminded.as_raw_fd().to_string()),
    );
    command.stdin(input).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);

    let mut child = command.kill_on_drop(true).spawn()?;
    let status = wait(&mut child, cancel).await?;
    reminders::adopt(&String::from_utf8_lossy(&contents(reminded)?));
    let Some(status) = status else { return Ok(None) };
    Ok(Some(Exited { status, stdout: contents(stdout)?, stderr: contents(stderr)? }))
}

async fn wait(child: &mut Child, cancel: impl Future) -> io::Result<Option<ExitStatus>> {
    tokio::select! {
        biased;
        status = child.wait() => return status.map(Some),
        _ = cancel => {}
    }
    for _ in 0..MAX_SIGNALS {
        let Some(pid) = child.id().and_then(|id| Pid::from_raw(id as i32)) else { break };
        if kill_process(pid, Signal::TERM).is_ok() {
            let _ = timeout(SIGNAL_INTERVAL, child.wait()).await;
        }
    }
    // It has usually exited by now.
    let _ = child.kill().await;
    Ok(None)
}

/// A file in memory. The disk may be full, and a pipe may be held open by a process that the child has left behind.
fn buffer() -> io::Result<File> {
    Ok(memfd_create("output", MemfdFlags::CLOEXEC)?.into())
}

fn contents(mut buffer: File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    buffer.rewind()?;
    buffer.read_to_end(&mut bytes)?;
    Ok(bytes)
}
