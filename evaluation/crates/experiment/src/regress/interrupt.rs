//! Turns Ctrl-C into an error, so that children are ended and checkouts removed on the way out.

use std::{cell::RefCell, io, process::ExitStatus, time::Duration};

use anyhow::Context as _;
use loadgen_console::signals::Stops;
use rustix::process::{Pid, Signal, kill_process};
use tokio::{process::Child, runtime::Runtime, time::timeout};

/// The interval between the signals that end a child. At the second one, a run removes its nodes and exits.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(200);
/// After this many signals, it is killed.
const MAX_SIGNALS: u32 = 150;

/// The user has ended the command.
#[derive(Debug, thiserror::Error)]
#[error("interrupted: nothing was compared")]
pub(super) struct Interrupted;

/// Once this exists, a signal only takes effect at the next child.
pub(super) struct Interrupts {
    stops: RefCell<Stops>,
    runtime: Runtime,
}

impl Interrupts {
    pub(super) fn listen() -> anyhow::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let stops = runtime.block_on(async { Stops::listen() }).context("cannot wait for signals")?;
        Ok(Self { stops: RefCell::new(stops), runtime })
    }

    /// Whether there was a signal that no child has been ended for.
    pub(super) fn is_pending(&self) -> bool {
        let mut stops = self.stops.borrow_mut();
        self.runtime.block_on(async { timeout(Duration::from_millis(1), stops.next()).await.is_ok() })
    }

    /// Starts something that has a child process, and waits for that. After a signal, it waits until the child has cleaned
    /// up, and fails with [`Interrupted`].
    pub(super) fn wait<T>(
        &self,
        spawn: impl FnOnce() -> io::Result<T>,
        child: impl FnOnce(&mut T) -> &mut Child,
    ) -> anyhow::Result<ExitStatus> {
        let mut stops = self.stops.borrow_mut();
        self.runtime.block_on(async {
            let mut spawned = spawn().context("cannot start a process")?;
            let child = child(&mut spawned);
            tokio::select! {
                biased;
                () = stops.next() => {}
                status = child.wait() => return Ok(status?),
            }
            for _ in 0..MAX_SIGNALS {
                let Some(pid) = child.id().and_then(|id| Pid::from_raw(id as i32)) else { break };
                if kill_process(pid, Signal::TERM).is_ok() {
                    let _ = timeout(SIGNAL_INTERVAL, child.wait()).await;
                }
            }
            // It has usually ended by now.
            let _ = child.kill().await;
            Err(Interrupted.into())
        })
    }
}
