//! Starts the sandbox's [agent](loadgen_sandbox::network::agent) in the network of a container, and talks to it.
//!
//! Root starts it as a process. For other users, the engine starts it as a container that shares only that network.

use std::{
    collections::BTreeMap,
    io,
    net::IpAddr,
    path::{Path, PathBuf},
    pin::Pin,
    process::Stdio,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use bollard::{
    container::LogOutput,
    models::{ContainerCreateBody, HostConfig},
    query_parameters::AttachContainerOptionsBuilder,
};
use futures_util::TryStreamExt as _;
use loadgen_cluster::{DriverError, error::at_path};
use loadgen_sandbox::network::{
    Host,
    agent::{Place, Setup},
    is_privileged,
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader},
    process::Command,
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_util::io::StreamReader;
use veil_types::NodeId;

use crate::{
    Boxed,
    definition::{confined, create_container, no_health_check},
    engine::Engine,
    error::{EngineError, failed},
    image, owner,
};

const ARGUMENTS: [&str; 3] = ["server", "--config", "@links"];
/// The memory of an agent's container, bytes. It holds the packets in flight.
const MEMORY: u64 = 1 << 30;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);

/// An agent's standard input and output.
type Streams = (Pin<Box<dyn AsyncWrite + Send>>, Pin<Box<dyn AsyncRead + Send>>);
/// A message, and where its answer goes.
type Call = (Value, oneshot::Sender<Result<Value, String>>);

/// Checks that network faults work on containers, by starting an agent in an empty network. `program` is the executable
/// of the run.
///
/// # Errors
/// If they do not, with what is missing.
pub fn can_filter(program: &Path) -> Boxed<'_, ()> {
    Box::pin(async move {
        let run = format!("check-{}", std::process::id());
        Launcher::new(&Engine::connect().await?, program, &run, 0, false)
            .await?
            .launch(None, Host(1), &BTreeMap::new())
            .await
            .map(drop)
    })
}

/// A running container.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) name: &'a str,
    pub(super) pid: i64,
    pub(super) address: IpAddr,
}

/// Starts the agents of a run.
pub(crate) struct Launcher {
    engine: Engine,
    program: PathBuf,
    /// The image of that program, if agents are containers.
    image: Option<String>,
    run: String,
    seed: u64,
    pub(crate) observes_calls: bool,
}

impl Launcher {
    pub(crate) async fn new(
        engine: &Engine,
        program: &Path,
        run: &str,
        seed: u64,
        observes_calls: bool,
    ) -> Result<Self, DriverError> {
        let image = if is_privileged() { None } else { Some(image::ensure(engine, program).await?.id) };
        Ok(Self {
            engine: engine.clone(),
            program: program.to_owned(),
            image,
            run: run.to_owned(),
            seed,
            observes_calls,
        })
    }

    /// Starts an agent in the network of the target, or else in an empty one. Also returns the link-local addresses there.
    pub(super) async fn launch(
        &self,
        target: Option<Target<'_>>,
        host: Host,
        hosts: &BTreeMap<NodeId, Host>,
    ) -> Result<(Agent, Vec<IpAddr>), DriverError> {
        let (streams, place) = match &self.image {
            Some(image) => (self.start_container(image, target).await?, Place::Current),
            None => {
                let place = target.map_or(Place::New, |target| Place::Process(target.pid, target.address));
                (self.start_process().map_err(at_path(&self.program))?, place)
            }
        };
        let (calls, incoming) = mpsc::unbounded_channel();
        tokio::spawn(exchange(streams, incoming));
        let agent = Agent { container: target.map_or("containers", |target| target.name).to_owned(), calls };
        let observed = self.observes_calls.then(|| hosts.iter().map(|(id, host)| (*host, *id)).collect());
        let link_local = agent.call(Setup { place, host, seed: self.seed, observed }).await?;
        Ok((agent, link_local))
    }

    fn start_process(&self) -> io::Result<Streams> {
        let mut command = Command::new(&self.program);
        // After a Ctrl-C at the terminal, the run still needs it to heal.
        command.args(ARGUMENTS).stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
        let mut child = command.spawn()?;
        let (input, output) = child.stdin.take().zip(child.stdout.take()).ok_or(io::ErrorKind::BrokenPipe)?;
        Ok((Box::pin(input), Box::pin(output)))
    }

    async fn start_container(&self, image: &str, target: Option<Target<'_>>) -> Result<Streams, DriverError> {
        static STARTED: AtomicU64 = AtomicU64::new(1);
        let name = format!("veil-{}-links{}", self.run, STARTED.fetch_add(1, Ordering::Relaxed));
        let body = ContainerCreateBody {
            image: Some(image.to_owned()),
            cmd: Some(ARGUMENTS.map(str::to_owned).to_vec()),
            // Other users do not get the capabilities.
            user: Some("0".to_owned()),
            labels: Some(owner::labels(&self.run)),
            open_stdin: Some(true),
            // However the run ends, standard input closes, the agent exits, and the engine removes it.
            stdin_once: Some(true),
            healthcheck: Some(no_health_check()),
            host_config: Some(HostConfig {
                auto_remove: Some(true),
                cap_add: Some(["NET_ADMIN", "NET_RAW"].map(str::to_owned).to_vec()),
                network_mode: Some(
                    target.map_or_else(|| "none".to_owned(), |target| format!("container:{}", target.name)),
                ),
                ..confined(MEMORY)
            }),
            ..ContainerCreateBody::default()
        };
        create_container(&self.engine, &name, body).await?;
        let docker = &self.engine.docker;
        let streams = AttachContainerOptionsBuilder::default().stdin(true).stdout(true).stream(true).build();
        let attached = docker
            .attach_container(&name, Some(streams))
            .await
            .map_err(failed(format!("attach to {name}")))?;
        docker
            .start_container(&name, None)
            .await
            .map_err(failed(format!("start {name}, which injects network faults")))?;
        let output = attached.output.map_ok(LogOutput::into_bytes).map_err(io::Error::other);
        Ok((attached.input, Box::pin(StreamReader::new(output))))
    }
}

/// A running agent. It exits when the last clone is dropped.
#[derive(Clone)]
pub(super) struct Agent {
    container: String,
    calls: mpsc::UnboundedSender<Call>,
}

impl Agent {
    pub(super) async fn call<T: DeserializeOwned>(&self, message: impl Serialize) -> Result<T, DriverError> {
        let (sender, answer) = oneshot::channel();
        // If the agent has exited, this drops the sender.
        let _ = self.calls.send((json!(message), sender));
        let reason = match timeout(ANSWER_TIMEOUT, answer).await {
            Ok(Ok(Ok(value))) => return serde_json::from_value(value).map_err(DriverError::new),
            Ok(Ok(Err(reason))) => reason,
            Ok(Err(_)) => "the helper process has exited".to_owned(),
            Err(_) => "the helper process does not answer".to_owned(),
        };
        Err(EngineError::Agent { container: self.container.clone(), reason }.into())
    }
}

/// Sends calls and returns their answers, until either side ends.
async fn exchange((mut input, output): Streams, mut calls: mpsc::UnboundedReceiver<Call>) -> Option<()> {
    let pending = parking_lot::Mutex::new(BTreeMap::<u64, oneshot::Sender<Result<Value, String>>>::new());
    let writing = async {
        let mut number = 0;
        while let Some((message, caller)) = calls.recv().await {
            number += 1;
            pending.lock().insert(number, caller);
            let line = format!("[{number},{message}]\n");
            input.write_all(line.as_bytes()).await.ok()?;
        }
        Some(())
    };
    let reading = async {
        let mut lines = BufReader::new(output).lines();
        while let Ok(Some(line)) = lines.next_line().await {
            let (number, result): (u64, _) = serde_json::from_str(&line).ok()?;
            // The caller may have given up.
            let _ = pending.lock().remove(&number)?.send(result);
        }
        Some(())
    };
    tokio::select! {
        ended = writing => ended,
        ended = reading => ended,
    }
}
