//! Runs children to their end, and turns Ctrl-C into an error, so that everything is cleaned up on the way out.

use std::{
    cell::RefCell,
    io,
    process::{ExitStatus, Stdio},
    time::Duration,
};

use anyhow::Context as _;
use futures_util::{FutureExt as _, future::join_all};
use loadgen_console::signals::Stops;
use tokio::{
    process::{Child, Command},
    runtime::Runtime,
    time::timeout,
};

use super::{ChildError, Exited};

/// The user has ended the command.
#[derive(Debug, thiserror::Error)]
#[error("interrupted")]
pub(crate) struct Interrupted;

/// Once this exists, a signal only takes effect at the next child.
pub(crate) struct Interrupts {
    stops: RefCell<Stops>,
    runtime: Runtime,
}

impl Interrupts {
    pub(crate) fn listen() -> anyhow::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let stops = runtime.block_on(async { Stops::listen() }).context("cannot wait for signals")?;
        Ok(Self { stops: RefCell::new(stops), runtime })
    }

    /// Whether there was a signal that no child has been ended for.
    pub(crate) fn is_pending(&self) -> bool {
        let mut stops = self.stops.borrow_mut();
        self.runtime.block_on(async { timeout(Duration::from_millis(1), stops.next()).await.is_ok() })
    }

    /// Runs a command to its end. After a signal, waits until the child has cleaned up, and fails with [`Interrupted`].
    #[cfg(feature = "mutants")]
    pub(crate) fn run(&self, command: Command) -> anyhow::Result<Exited> {
        Ok(self.run_all(vec![(command, Stdio::null())])?.remove(0))
    }

    /// Runs commands at the same time, each with its standard input, to their end. After a signal, waits until the children
    /// have cleaned up, and fails with [`Interrupted`].
    pub(crate) fn run_all(&self, commands: Vec<(Command, Stdio)>) -> anyhow::Result<Vec<Exited>> {
        self.block_on(async |stops| {
            let stop = stops.next().map(drop).shared();
            let children = commands
                .into_iter()
                .map(|(command, input)| super::run_with_input(command, input, stop.clone()));
            join_all(children).await.into_iter().collect()
        })
    }

    /// The same for something that starts its child process itself.
    pub(crate) fn wait<T>(
        &self,
        spawn: impl FnOnce() -> io::Result<T>,
        child: impl FnOnce(&mut T) -> &mut Child,
    ) -> anyhow::Result<ExitStatus> {
        self.block_on(async |stops| Ok(super::wait(child(&mut spawn()?), stops.next()).await?))
    }

    fn block_on<T>(
        &self,
        work: impl AsyncFnOnce(&mut Stops) -> Result<Option<T>, ChildError>,
    ) -> anyhow::Result<T> {
        let ended = self.runtime.block_on(work(&mut self.stops.borrow_mut()))?;
        // The same signal may have ended the child.
        Ok(ended.filter(|_| !self.is_pending()).ok_or(Interrupted)?)
    }
}
