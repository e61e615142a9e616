//! A process that can be started, ended, paused and slowed: a node or a peer process.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use loadgen_cluster::{DriverError, error::LocalError, launch::pid_of};
use rustix::process::{Pid, Signal, kill_process};
use tokio::sync::Mutex;
use veil_types::NodeId;

use super::{
    duty::Duty,
    running::{self, Running, signal, stand_still},
};
use crate::procfs;

/// How long a process may take to end when it is asked to.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// A process with its files. It may be down.
#[derive(Debug)]
pub(super) struct Supervised {
    /// Its number in events and messages.
    pub(super) id: NodeId,
    /// The path of the executable.
    pub(super) program: PathBuf,
    /// The role of the process: a subcommand of the executable.
    pub(super) command: &'static str,
    pub(super) config: PathBuf,
    pub(super) log: PathBuf,
    /// `None` while it is down.
    pub(super) child: Mutex<Option<Running>>,
}

impl Supervised {
    fn failed(&self, reason: impl ToString) -> DriverError {
        LocalError::Signal { node: self.id, reason: reason.to_string() }.into()
    }

    /// Starts it, unless it is running, and waits until it listens.
    pub(super) async fn start(&self) -> Result<(), DriverError> {
        self.start_with(&self.program).await
    }

    /// The same with any executable.
    pub(super) async fn start_with(&self, program: &Path) -> Result<(), DriverError> {
        let mut slot = self.child.lock().await;
        if slot.is_none() {
            let Self { id, command, config, log, .. } = self;
            *slot = Some(running::start(program, command, *id, config, log).await?);
        }
        Ok(())
    }

    /// Sends SIGKILL. Fails if the process is already down, or has ended by itself.
    pub(super) async fn kill(&self) -> Result<(), DriverError> {
        let mut slot = self.child.lock().await;
        let mut running = slot.take().ok_or_else(|| self.failed("it is not running"))?;
        // Before the process is reaped: afterwards, another process may get its id.
        running.release().await;
        match running.child.try_wait().map_err(|e| self.failed(e))? {
            Some(status) => Err(self.failed(format_args!("it exited unexpectedly: {status}"))),
            None => running.kill().await.map_err(|e| self.failed(e)),
        }
    }

    /// Asks the process to end, and waits until it has.
    pub(super) async fn stop(&self) -> Result<(), DriverError> {
        self.stop_with(Signal::TERM).await
    }

    /// The same with any signal.
    pub(super) async fn stop_with(&self, request: Signal) -> Result<(), DriverError> {
        let mut slot = self.child.lock().await;
        if let Some(running) = slot.as_mut().filter(|running| running.duty.is_some()) {
            running.release().await;
            signal(self.id, slot.as_ref(), Signal::CONT)?;
        }
        let supervisor =
            slot.as_ref().filter(|running| running.is_supervisor).and_then(|running| pid_of(&running.child));
        // A server ends its workers itself, so these do not get the signal.
        signal(self.id, slot.as_ref(), if supervisor.is_some() { Signal::CONT } else { request })?;
        let running = slot.as_mut().ok_or_else(|| self.failed("it is not running"))?;
        let ending = async {
            tokio::select! {
                ended = running.child.wait() => ended,
                never = signal_children(supervisor, request) => never,
            }
        };
        match tokio::time::timeout(STOP_TIMEOUT, ending).await {
            Ok(ended) => ended.map_err(|e| self.failed(e))?,
            Err(_) => {
                let name = if request == Signal::TERM { "SIGTERM" } else { "its stop signal" };
                return Err(self.failed(format_args!("it is still running {STOP_TIMEOUT:?} after {name}")));
            }
        };
        *slot = None;
        Ok(())
    }

    /// Pauses the process.
    pub(super) async fn pause(&self) -> Result<(), DriverError> {
        stand_still(self.id, self.child.lock().await.as_mut()).await.map(drop)
    }

    /// Resumes the paused process.
    pub(super) async fn resume(&self) -> Result<(), DriverError> {
        signal(self.id, self.child.lock().await.as_ref(), Signal::CONT).map(drop)
    }

    /// Lets the process run for this share of its time, on any number of processors. A process with one busy thread
    /// gets exactly this share of one processor.
    pub(super) async fn throttle(&self, share: Option<f64>) -> Result<(), DriverError> {
        let mut slot = self.child.lock().await;
        let group = stand_still(self.id, slot.as_mut()).await?;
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
            veil_env::warn!(node = self.id, %error, "a process may be left");
        }
    }

    /// Kills the process if it is running, without waiting.
    pub(super) fn abandon(&mut self) {
        drop(self.child.get_mut().take());
    }

    /// Its id, if it is running.
    pub(super) async fn pid(&self) -> Option<Pid> {
        let mut slot = self.child.lock().await;
        let child = &mut slot.as_mut()?.child;
        matches!(child.try_wait(), Ok(None)).then(|| pid_of(child))?
    }

    /// Whether it has ended although nobody asked for that.
    pub(super) async fn has_crashed(&self) -> bool {
        self.pid().await.is_none() && self.child.lock().await.is_some()
    }
}

/// Sends a signal to each child of a supervisor once, also to those that it adopts when a wrapper script ends.
async fn signal_children<T>(supervisor: Option<Pid>, signal: Signal) -> T {
    let Some(supervisor) = supervisor else { return std::future::pending().await };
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
