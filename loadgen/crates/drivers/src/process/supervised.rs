//! A process that can be started, ended, paused and slowed: a node or a peer process.

use std::{sync::Arc, time::Duration};

use loadgen_cluster::{Crash, DriverError, error::LocalError, log::Log, process_name};
use rustix::process::{Pid, Signal, kill_process};
use tokio::{process::Command, sync::Mutex};
use veil_types::NodeId;

use super::{
    duty::{Duty, Group},
    running::{self, Running, freeze, signal},
};
use crate::{clock::NodeClock, procfs};

/// A process with its files. It may be down.
#[derive(Debug)]
pub(super) struct Supervised {
    /// Its number in events and messages.
    pub(super) id: NodeId,
    pub(super) log: Arc<Log>,
    pub(super) clock: NodeClock,
    /// `None` while it is down.
    pub(super) child: Mutex<Option<Running>>,
}

impl Supervised {
    pub(super) fn new(id: NodeId, log: Arc<Log>) -> Self {
        Self { id, log, clock: NodeClock::default(), child: Mutex::default() }
    }

    fn failed(&self, reason: impl ToString) -> DriverError {
        LocalError::Signal { node: self.id, reason: reason.to_string() }.into()
    }

    /// Starts it, unless it is running, and waits for its first line of output.
    pub(super) async fn start(
        &self,
        command: Command,
        is_supervisor: bool,
        limit: Duration,
        on_spawn: impl FnOnce(Pid),
    ) -> Result<(), DriverError> {
        let mut slot = self.child.lock().await;
        if slot.is_none() {
            let on_spawn = |root| {
                on_spawn(root);
                self.clock.follow(root, is_supervisor);
            };
            *slot = Some(running::start(command, is_supervisor, limit, self.id, &self.log, on_spawn).await?);
        }
        Ok(())
    }

    /// Sends SIGKILL. Fails if the process is already down, or has ended by itself.
    pub(super) async fn kill(&self) -> Result<(), DriverError> {
        let mut slot = self.child.lock().await;
        let mut running = slot.take().ok_or_else(|| self.failed("it is not running"))?;
        // Before the process is reaped: afterwards, another process may get its id.
        running.release().await;
        match running.try_wait().map_err(|e| self.failed(e))? {
            Some(status) => {
                Err(LocalError::Exited { node: self.id, reason: format!("it exited unexpectedly: {status}") }
                    .into())
            }
            None => running.kill().await.map_err(|e| self.failed(e)),
        }
    }

    /// Asks the process to exit with the signal of this name, and waits until it has. It is killed if it takes too long.
    pub(super) async fn stop(&self, name: &str, limit: Duration) -> Result<(), DriverError> {
        let request = match name {
            "INT" => Signal::INT,
            "QUIT" => Signal::QUIT,
            _ => Signal::TERM,
        };
        let mut slot = self.child.lock().await;
        let mut running = slot.take().ok_or_else(|| self.failed("it is not running"))?;
        running.release().await;
        let group = signal(self.id, Some(&running), Signal::CONT)?;
        if !group.is_supervisor {
            signal(self.id, Some(&running), request)?;
        }
        let ending = async {
            tokio::select! {
                ended = running.child.wait() => ended,
                // A server ends its workers itself, so these do not get the signal.
                never = signal_children(group.root, request), if group.is_supervisor => never,
            }
        };
        if let Ok(ended) = tokio::time::timeout(limit, ending).await {
            return ended.map(drop).map_err(|e| self.failed(e));
        }
        running.kill().await.map_err(|e| self.failed(e))?;
        let remedy = if group.is_supervisor { "; if it needs longer, raise node.stop_timeout" } else { "" };
        Err(self
            .failed(format_args!("it was still running {limit:?} after SIG{name}, and was killed{remedy}")))
    }

    /// Pauses the process.
    pub(super) async fn pause(&self) -> Result<(), DriverError> {
        freeze(self.id, self.child.lock().await.as_mut()).await.map(drop)
    }

    /// Stops the process without waiting for that, since it may hang in its disk.
    pub(super) async fn halt(&self) -> Result<(), DriverError> {
        let mut slot = self.child.lock().await;
        if let Some(running) = slot.as_mut() {
            running.release().await;
        }
        signal(self.id, slot.as_ref(), Signal::STOP).map(drop)
    }

    /// Marks it as down if it has exited unasked, and returns the end of its log.
    pub(super) async fn reap(&self) -> Option<String> {
        self.child.lock().await.take_if(|running| matches!(running.try_wait(), Ok(Some(_))))?;
        Some(running::log_tail(&self.log).seen)
    }

    /// Resumes the paused process.
    pub(super) async fn resume(&self) -> Result<(), DriverError> {
        signal(self.id, self.child.lock().await.as_ref(), Signal::CONT).map(drop)
    }

    /// Lets the process run for this share of its time, on any number of processors. A process with one busy thread
    /// gets exactly this share of one processor.
    pub(super) async fn throttle(&self, share: Option<f64>) -> Result<(), DriverError> {
        let mut slot = self.child.lock().await;
        let group = freeze(self.id, slot.as_mut()).await?;
        match (slot.as_mut(), share) {
            (Some(running), Some(share)) => running.duty = Some(Duty::begin(group, share)),
            _ => drop(signal(self.id, slot.as_ref(), Signal::CONT)?),
        }
        Ok(())
    }

    /// Ends it if it is running, and waits until it has ended.
    pub(super) async fn end(&self) {
        let Some(mut running) = self.child.lock().await.take() else { return };
        if let Err(error) = running.kill().await {
            tracing::warn!(node = self.id, %error, "a process may be left");
        }
    }

    /// Its processes, if it is running.
    pub(super) async fn group(&self) -> Option<Group> {
        let mut slot = self.child.lock().await;
        let running = slot.as_mut()?;
        matches!(running.try_wait(), Ok(None)).then(|| running.group())?
    }

    /// How it has exited, if nobody asked for that.
    pub(super) fn crash(&self) -> Option<Crash> {
        self.child.try_lock().ok()?.as_mut()?.try_wait().ok()??;
        let prefix = format!("{} exited unexpectedly: ", process_name(self.id));
        Some(Crash::new(Some(self.id), &prefix, running::log_tail(&self.log).to_string()))
    }
}

/// Sends a signal to each child of a supervisor once, also to those that it adopts when a wrapper script ends.
async fn signal_children<T>(supervisor: Pid, signal: Signal) -> T {
    let mut told = Vec::new();
    loop {
        for process in procfs::descendants(supervisor) {
            if process.parent == supervisor.as_raw_nonzero().get() && !told.contains(&process.pid) {
                told.push(process.pid);
                // It may have ended meanwhile.
                let _ = kill_process(process.pid, signal);
            }
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
