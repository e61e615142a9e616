//! A process that can be started, ended, paused and slowed: a node or a peer process.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use loadgen_cluster::{DriverError, error::LocalError};
use rustix::process::Signal;
use tokio::sync::Mutex;
use veil_types::NodeId;

use super::{
    duty::Duty,
    running::{self, Running, signal, stand_still},
};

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
            Some(status) => Err(self.failed(format_args!("it has ended by itself: {status}"))),
            None => running.child.kill().await.map_err(|e| self.failed(e)),
        }
    }

    /// Asks the process to end, and waits until it has.
    pub(super) async fn stop(&self) -> Result<(), DriverError> {
        let mut slot = self.child.lock().await;
        if let Some(running) = slot.as_mut().filter(|running| running.duty.is_some()) {
            running.release().await;
            signal(self.id, slot.as_ref(), Signal::CONT)?;
        }
        signal(self.id, slot.as_ref(), Signal::TERM)?;
        let running = slot.as_mut().ok_or_else(|| self.failed("it is not running"))?;
        match tokio::time::timeout(STOP_TIMEOUT, running.child.wait()).await {
            Ok(ended) => ended.map_err(|e| self.failed(e))?,
            Err(_) => {
                return Err(self.failed(format_args!("it has not ended {STOP_TIMEOUT:?} after SIGTERM")));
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
        let pid = stand_still(self.id, slot.as_mut()).await?;
        match (slot.as_mut(), share) {
            (Some(running), Some(share)) => running.duty = Some(Duty::begin(pid, share)),
            _ => drop(signal(self.id, slot.as_ref(), Signal::CONT)?),
        }
        Ok(())
    }

    /// Ends it if it is running, and waits until it has ended.
    pub(super) async fn end(&self) {
        let Some(mut running) = self.child.lock().await.take() else { return };
        if let Err(error) = running.child.kill().await {
            veil_env::warn!(node = self.id, %error, "a process may be left");
        }
    }

    /// Kills the process if it is running, without waiting.
    pub(super) fn abandon(&mut self) {
        // A process that cannot be killed has already ended.
        if let Some(mut running) = self.child.get_mut().take() {
            let _ = running.child.start_kill();
        }
    }
}
