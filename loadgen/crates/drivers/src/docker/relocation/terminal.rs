//! Gives a container a terminal like the user's. No command reads keys, and Ctrl-C is passed on as a signal.

use std::io::{self, IsTerminal as _};

use bollard::query_parameters::ResizeContainerTTYOptionsBuilder;
use rustix::termios::tcgetwinsize;
use tokio::signal::unix::{SignalKind, signal};

use crate::docker::engine::Engine;

/// A container's terminal merges both outputs, so neither may be redirected.
pub(super) fn is_wanted() -> bool {
    io::stdout().is_terminal() && io::stderr().is_terminal()
}

/// Keeps the sizes equal.
pub(super) async fn follow(engine: &Engine, container: &str) -> io::Result<()> {
    let mut resized = signal(SignalKind::window_change())?;
    loop {
        let size = tcgetwinsize(io::stdout())?;
        let size = ResizeContainerTTYOptionsBuilder::default().w(size.ws_col.into()).h(size.ws_row.into());
        engine.docker.resize_container_tty(container, size.build()).await.map_err(io::Error::other)?;
        resized.recv().await;
    }
}
