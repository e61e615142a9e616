//! Starts a process in a running container, and waits for its exit code.

use std::{io, time::Duration};

use bollard::{errors::Error, exec::StartExecResults, models::ExecConfig};
use futures_util::StreamExt as _;
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};

use crate::docker::{engine::Engine, order::Order};

/// The pause between requests for the state of an exec.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long the engine may take to start an exec.
pub(crate) const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Starts an exec in its turn. Returns its ID and its streams.
pub(crate) async fn start(
    engine: &Engine,
    name: &str,
    order: &Order,
    config: ExecConfig,
) -> Result<(String, StartExecResults), Error> {
    let turn = order.command().await;
    let (engine, name) = (engine.clone(), name.to_owned());
    let id = engine.docker.create_exec(&name, config).await?.id;
    let (sender, started) = oneshot::channel();
    // The engine responds before the process runs, and goes on if the caller gives up. So a task holds the turn.
    tokio::spawn(async move {
        let streams = engine.docker.start_exec(&id, None).await;
        let is_accepted = streams.is_ok();
        let _ = sender.send(streams.map(|streams| (id.clone(), streams)));
        if is_accepted {
            let _ = timeout(START_TIMEOUT, until_started(&engine, &name, &id)).await;
        }
        drop(turn);
    });
    started.await.map_err(io::Error::other)?
}

/// Waits until an exec has a process, or will get none.
async fn until_started(engine: &Engine, container: &str, id: &str) {
    while let Ok(exec) = engine.docker.inspect_exec(id).await
        && exec.pid <= Some(0)
        && exec.exit_code.is_none()
        && (exec.running == Some(true) || engine.is_up(container).await.unwrap_or(false))
    {
        sleep(POLL_INTERVAL).await;
    }
}

pub(crate) async fn exit_code(engine: &Engine, id: &str) -> Result<i64, Error> {
    loop {
        let state = engine.docker.inspect_exec(id).await?;
        if let (Some(false), Some(code)) = (state.running, state.exit_code) {
            return Ok(code);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Whether a command can be run in a container, and exits with 0.
pub(crate) async fn succeeds(engine: &Engine, name: &str, order: &Order, words: Vec<String>) -> bool {
    let config = ExecConfig {
        cmd: Some(words),
        attach_stdout: Some(true),
        attach_stderr: Some(true),
        ..ExecConfig::default()
    };
    let Ok((id, started)) = start(engine, name, order, config).await else { return false };
    if let StartExecResults::Attached { mut output, .. } = started {
        while let Some(Ok(_)) = output.next().await {}
    }
    matches!(exit_code(engine, &id).await, Ok(0))
}
