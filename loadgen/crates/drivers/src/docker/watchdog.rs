//! Cleans up other hosts if the run's machine is gone.
//!
//! Faults never change a host, only the labelled containers of the run, so removing these undoes the faults. On each
//! host, another container is the watchdog. The run sends it a sign of life several times during a lease. If none
//! arrives, or the connection closes, the watchdog removes everything that the run has created there, in whatever state
//! it is.

use std::{collections::HashMap, time::Duration};

use bollard::{
    container::AttachContainerResults,
    models::{ContainerCreateBody, HostConfig},
    query_parameters::AttachContainerOptionsBuilder,
};
use futures_util::StreamExt as _;
use loadgen_cluster::{DriverError, Host};
use loadgen_console as console;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, Stdin},
    task::{AbortHandle, JoinSet},
    time::{interval, timeout},
};

use crate::docker::{
    Boxed,
    definition::{HOLDER_MEMORY, confined, create_container, no_health_check},
    engine::Engine,
    error::{EngineError, failed},
    image::NodeImage,
    mount::{Access, bind},
    owner,
};

/// A run without a sign of life for this long is considered gone.
const LEASE: Duration = Duration::from_secs(30);
/// How often the run sends a sign of life.
const BEAT: Duration = Duration::from_secs(2);
/// How long a watchdog may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// What the watchdog prints when it is ready.
const WATCHING: &str = "watching\n";

/// The watchdog on one host. Dropping it tells the watchdog that the run is gone.
#[derive(Debug)]
pub(crate) struct Watchdog {
    engine: Engine,
    run: String,
    beat: AbortHandle,
    _beating: JoinSet<()>,
}

impl Watchdog {
    /// Starts the watchdog of a run, and waits until it is ready. If that fails, it is removed.
    pub(crate) async fn start(
        engine: &Engine,
        host: &Host,
        image: &NodeImage,
        run: &str,
        labels: HashMap<String, String>,
    ) -> Result<Self, DriverError> {
        let started = Self::try_start(engine, host, image, run, labels).await;
        // A container that has never run does not end by itself.
        if started.is_err()
            && let Err(error) = engine.remove_container(&name(run)).await
        {
            tracing::warn!(%error, "a watchdog is left");
        }
        started
    }

    async fn try_start(
        engine: &Engine,
        host: &Host,
        image: &NodeImage,
        run: &str,
        mut labels: HashMap<String, String>,
    ) -> Result<Self, DriverError> {
        let name = name(run);
        labels.insert(owner::WATCHDOG.to_owned(), String::new());
        let container = ContainerCreateBody {
            image: Some(image.id.clone()),
            labels: Some(labels),
            cmd: Some(["watch", "--run", run].map(str::to_owned).to_vec()),
            // The socket belongs to root.
            user: Some("0:0".to_owned()),
            open_stdin: Some(true),
            // When the run is gone, standard input closes.
            stdin_once: Some(true),
            attach_stdin: Some(true),
            attach_stdout: Some(true),
            attach_stderr: Some(true),
            healthcheck: Some(no_health_check()),
            host_config: Some(HostConfig {
                mounts: Some(vec![bind(&host.socket, Host::SOCKET, Access::Read)?]),
                network_mode: Some("none".to_owned()),
                auto_remove: Some(true),
                ..confined(HOLDER_MEMORY)
            }),
            ..ContainerCreateBody::default()
        };
        create_container(engine, &name, container).await?;
        let streams = AttachContainerOptionsBuilder::default().stdin(true).stdout(true).stderr(true);
        let attached = engine.docker.attach_container(&name, Some(streams.stream(true).build())).await;
        let AttachContainerResults { mut output, mut input } =
            attached.map_err(failed(format!("attach to {name}")))?;
        let started = engine.docker.start_container(&name, None).await;
        started.map_err(failed(format!("start {name}")))?;

        let mut printed = String::new();
        let listening = async {
            while let Some(Ok(piece)) = output.next().await {
                printed.push_str(&String::from_utf8_lossy(&piece.into_bytes()));
                if printed.contains(WATCHING) {
                    return true;
                }
            }
            false
        };
        let watches = timeout(START_TIMEOUT, listening).await.unwrap_or(false);
        if !watches {
            let reason = match printed.trim() {
                "" => "it says nothing".to_owned(),
                printed => printed.to_owned(),
            };
            return Err(EngineError::NoWatchdog { engine: host.engine.clone(), reason }.into());
        }
        let mut beating = JoinSet::new();
        let beat = beating.spawn(async move {
            // The connection closes when both of its halves are dropped.
            let _output = output;
            let mut beats = interval(BEAT);
            loop {
                beats.tick().await;
                let beat = async {
                    input.write_all(b"\n").await?;
                    input.flush().await
                };
                if let Err(error) = beat.await {
                    tracing::warn!(watchdog = name, %error, "a watchdog is gone");
                    return;
                }
            }
        });
        Ok(Self { engine: engine.clone(), run: run.to_owned(), beat, _beating: beating })
    }

    /// Removes what could not be removed before, for instance because the host was unreachable, and then the watchdog.
    /// On a lost host, the watchdog cleans up by itself.
    pub(crate) async fn end(&self) -> Result<(), DriverError> {
        if !self.engine.is_there().await {
            return Ok(());
        }
        owner::remove_run(&self.engine, &self.run).await?;
        // Otherwise, it would warn that the watchdog is gone.
        self.beat.abort();
        self.engine.remove_container(&name(&self.run)).await
    }
}

/// The name of a watchdog's container.
fn name(run: &str) -> String {
    format!("veil-{run}-watchdog")
}

/// Waits as long as there are signs of life from a run, and then removes everything that it has created on this host.
///
/// # Errors
/// If no engine answers, or it is not the engine of this host.
pub fn watch(run: &str, heard: Stdin) -> Boxed<'_, ()> {
    Box::pin(async move {
        let engine = Engine::connect().await?;
        if !owner::watched(&engine).await?.contains(run) {
            return Err(EngineError::OtherEngine.into());
        }
        console::print(WATCHING).map_err(DriverError::new)?;
        until_silence(heard).await;
        // Repeated, because the engine may still have been creating something, or a volume may have been in use.
        while owner::remove_run(&engine, run).await? > 0 {}
        Ok(())
    })
}

/// Waits until nothing has been heard for the length of a lease, or the other side has hung up.
async fn until_silence(mut heard: impl AsyncRead + Unpin) {
    let mut beats = [0; 64];
    while let Ok(Ok(1..)) = timeout(LEASE, heard.read(&mut beats)).await {}
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_run_is_gone_when_it_hangs_up_or_is_silent() {
        let began = Instant::now();
        let (mut run, heard) = tokio::io::duplex(64);
        let speaking = async {
            for _ in 0..100 {
                run.write_all(b"\n").await.unwrap();
                sleep(BEAT).await;
            }
            drop(run);
        };
        tokio::join!(until_silence(heard), speaking);
        assert_eq!(began.elapsed(), 100 * BEAT);

        let (_silent, heard) = tokio::io::duplex(64);
        until_silence(heard).await;
        assert_eq!(began.elapsed(), 100 * BEAT + LEASE);
    }
}
