//! One process: started, signalled, and watched.

use std::{io, process::Stdio, time::Duration};

use loadgen_cluster::{
    DriverError,
    error::{Explanation, LocalError, at_path},
    launch::{dismiss, pid_of},
    log::Log,
};
use rustix::process::{Pid, PidfdFlags, Signal, kill_process, pidfd_open};
use tokio::{
    io::{AsyncBufReadExt, BufReader, unix::AsyncFd},
    process::{Child, ChildStdin, Command},
};
use veil_types::NodeId;

use super::duty::{Duty, Group};
use crate::procfs::Process;

/// Completes when this child exits, and does not reap it.
pub(super) fn exit_of(child: Pid) -> impl Future<Output = io::Result<()>> {
    let pidfd = pidfd_open(child, PidfdFlags::empty());
    #[expect(deprecated, reason = "its successor is unsafe; an OwnedFd keeps its number as long as it lives")]
    async move {
        AsyncFd::new(pidfd?)?.readable().await.map(drop)
    }
}

/// A node's process. It ends by itself when its standard input closes.
#[derive(Debug)]
pub(super) struct Running {
    pub(super) child: Child,
    /// Held apart from the child, because waiting for a child closes the input that it holds.
    _lifeline: Option<ChildStdin>,
    /// Present while the process is throttled.
    pub(super) duty: Option<Duty>,
    /// Whether the node is not this process, but its descendants.
    is_supervisor: bool,
    /// The supervisor inside the node's PID namespace, if it has one.
    inner: Option<Pid>,
}

impl Drop for Running {
    fn drop(&mut self) {
        if self.is_supervisor {
            dismiss(&self.child);
        }
    }
}

impl Running {
    /// How it has exited, if it has.
    pub(super) fn try_wait(&mut self) -> io::Result<Option<std::process::ExitStatus>> {
        loadgen_sandbox::clock::untraced(|| self.child.try_wait())
    }

    /// The processes of the node; `None` once it has been reaped.
    pub(super) fn group(&self) -> Option<Group> {
        Some(Group { root: self.inner.unwrap_or(pid_of(&self.child)?), is_supervisor: self.is_supervisor })
    }

    /// Stops controlling whether the process runs or is stopped.
    pub(super) async fn release(&mut self) {
        if let Some(duty) = self.duty.take() {
            duty.end().await;
        }
    }

    /// Kills the node, and waits until it is gone.
    pub(super) async fn kill(&mut self) -> io::Result<()> {
        if !self.is_supervisor {
            return self.child.kill().await;
        }
        dismiss(&self.child);
        self.child.wait().await.map(drop)
    }
}

/// Starts a process, and waits for its first line of output.
pub(super) async fn start(
    mut command: Command,
    is_supervisor: bool,
    limit: Duration,
    node: NodeId,
    log: &Log,
    on_spawn: impl FnOnce(Pid),
) -> Result<Running, DriverError> {
    let errors = log.stdio().map_err(at_path(log.path()))?;
    let failed = |reason: String| DriverError::from(LocalError::Start { node, reason: reason.into() });
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(errors)
        .kill_on_drop(!is_supervisor)
        // A Ctrl-C at the terminal is for the load generator, which then ends its nodes in order.
        .process_group(0);
    let mut child =
        command.spawn().map_err(|e| failed(format!("{}: {e}", command.as_std().get_program().display())))?;
    if let Some(pid) = pid_of(&child) {
        on_spawn(pid);
    }
    let stdout = child.stdout.take().ok_or_else(|| failed("no standard output".to_owned()))?;
    let mut running =
        Running { _lifeline: child.stdin.take(), child, duty: None, is_supervisor, inner: None };
    let mut lines = BufReader::new(stdout).lines();
    match tokio::time::timeout(limit, lines.next_line()).await {
        Ok(Ok(Some(line))) => {
            running.inner = line.strip_prefix("starting ").and_then(|pid| Pid::from_raw(pid.parse().ok()?));
            Ok(running)
        }
        Ok(_) => Err(LocalError::Start { node, reason: log_tail(log) }.into()),
        Err(_) => Err(failed(format!("it does not listen after {limit:?}"))),
    }
}

/// The last lines of a node's log.
pub(super) fn log_tail(log: &Log) -> Explanation {
    let message = log.tail(5);
    let message = if message.is_empty() { "it exited without a message" } else { &message };
    Explanation::with_log(message.to_owned(), log.path())
}

/// Sends a signal to a node that is running.
pub(super) fn signal(node: NodeId, running: Option<&Running>, signal: Signal) -> Result<Group, DriverError> {
    let failed = |reason: String| LocalError::Signal { node, reason };
    let group = running.and_then(Running::group).ok_or_else(|| failed("it is not running".to_owned()))?;
    // Some of several processes may have ended meanwhile.
    let sent = group.pids().into_iter().map(|pid| kill_process(pid, signal)).reduce(Result::or);
    sent.ok_or_else(|| LocalError::Exited { node, reason: "it exited unexpectedly".to_owned() })?
        .map_err(|e| failed(e.to_string()))?;
    Ok(group)
}

/// Stops the processes of a node, and waits until they stand still. Without `/proc`, the signal is assumed to have worked.
pub(super) async fn freeze(node: NodeId, mut running: Option<&mut Running>) -> Result<Group, DriverError> {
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
