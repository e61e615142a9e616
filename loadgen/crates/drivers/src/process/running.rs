//! One process: started, signalled, and watched.

use std::{
    fs::{self, File},
    path::Path,
    process::Stdio,
    time::Duration,
};

use loadgen_cluster::{
    DriverError,
    error::{LocalError, at_path},
    launch::{dismiss, pid_of},
};
use rustix::process::{Signal, kill_process};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, ChildStdin, Command},
};
use veil_types::NodeId;

use super::duty::{Duty, Group};
use crate::{node_log, procfs::Process};

/// How long a node may take from its start until it listens; it may have a long log to replay.
pub(super) const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The subcommand that runs the programs of another system.
pub(super) const SUPERVISOR: &str = "server";

/// A node's process. It ends by itself when its standard input closes.
#[derive(Debug)]
pub(super) struct Running {
    pub(super) child: Child,
    /// Held apart from the child, because waiting for a child closes the input that it holds.
    _lifeline: Option<ChildStdin>,
    /// Present while the process is throttled.
    pub(super) duty: Option<Duty>,
    /// Whether the node is not this process, but its descendants.
    pub(super) is_supervisor: bool,
}

impl Drop for Running {
    fn drop(&mut self) {
        if self.is_supervisor {
            dismiss(&self.child);
        }
    }
}

impl Running {
    /// Stops controlling whether the process runs or is stopped.
    pub(super) async fn release(&mut self) {
        if let Some(duty) = self.duty.take() {
            duty.end().await;
        }
    }

    /// Kills the node, and waits until it is gone.
    pub(super) async fn kill(&mut self) -> std::io::Result<()> {
        if !self.is_supervisor {
            return self.child.kill().await;
        }
        dismiss(&self.child);
        self.child.wait().await.map(drop)
    }
}

/// Starts a process in the role that `command` names, and waits until it listens.
pub(super) async fn start(
    program: &Path,
    command: &str,
    node: NodeId,
    config: &Path,
    log: &Path,
) -> Result<Running, DriverError> {
    let errors = File::options().create(true).append(true).open(log).map_err(at_path(log))?;
    let failed = |reason: String| DriverError::from(LocalError::Start { node, reason });
    let mut starting = Command::new(program);
    let is_supervisor = command == SUPERVISOR;
    starting
        .args([command, "--config"])
        .arg(config)
        .envs((!is_supervisor).then(|| (node_log::VARIABLE, node_log::filter())))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(errors)
        .kill_on_drop(!is_supervisor)
        // A Ctrl-C at the terminal is for the load generator, which then ends its nodes in order.
        .process_group(0);
    let mut child = starting.spawn().map_err(|e| failed(format!("{}: {e}", program.display())))?;
    let stdout = child.stdout.take().ok_or_else(|| failed("no standard output".to_owned()))?;
    let running = Running { _lifeline: child.stdin.take(), child, duty: None, is_supervisor };
    let mut lines = BufReader::new(stdout).lines();
    match tokio::time::timeout(START_TIMEOUT, lines.next_line()).await {
        Ok(Ok(Some(_addresses))) => Ok(running),
        Ok(_) => Err(failed(last_words(log))),
        Err(_) => Err(failed(format!("it does not listen after {START_TIMEOUT:?}"))),
    }
}

/// The last lines of a node's log.
pub(super) fn last_words(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<_> = text.lines().rev().take(5).collect();
    let message = lines.into_iter().rev().collect::<Vec<_>>().join("\n");
    let message = if message.is_empty() { "it exited without a message" } else { &message };
    format!("{message}\n(its log: {})", log.display())
}

/// Sends a signal to a node that is running.
pub(super) fn signal(node: NodeId, running: Option<&Running>, signal: Signal) -> Result<Group, DriverError> {
    let failed = |reason: String| LocalError::Signal { node, reason };
    let group = running.and_then(|running| {
        Some(Group { root: pid_of(&running.child)?, is_supervisor: running.is_supervisor })
    });
    let group = group.ok_or_else(|| failed("it is not running".to_owned()))?;
    // Some of several processes may have ended meanwhile.
    let sent = group.pids().into_iter().map(|pid| kill_process(pid, signal)).reduce(Result::or);
    sent.ok_or_else(|| failed("it exited unexpectedly".to_owned()))?.map_err(|e| failed(e.to_string()))?;
    Ok(group)
}

/// Stops the processes of a node, and waits until they stand still. Without `/proc`, the signal is assumed to have worked.
pub(super) async fn stand_still(
    node: NodeId,
    mut running: Option<&mut Running>,
) -> Result<Group, DriverError> {
    if let Some(running) = running.as_mut() {
        running.release().await;
    }
    let group = signal(node, running.as_deref(), Signal::STOP)?;
    // A parent that waits for its stopped child after vfork(2) never stops, and does nothing either.
    let deadline = tokio::time::Instant::now() + Duration::from_secs(1);
    while group.pids().into_iter().filter_map(Process::of).any(|process| process.is_active)
        && (!group.is_supervisor || tokio::time::Instant::now() < deadline)
    {
        tokio::time::sleep(Duration::from_millis(1)).await;
        // For children that were born meanwhile.
        signal(node, running.as_deref(), Signal::STOP)?;
    }
    Ok(group)
}
