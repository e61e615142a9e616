//! Runs load generators in the network of the nodes, each in a container with its own address.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use bollard::{
    container::{AttachContainerResults, LogOutput},
    models::{ContainerCreateBody, HostConfig},
    query_parameters::{AttachContainerOptionsBuilder, WaitContainerOptionsBuilder},
};
use futures_util::{StreamExt, future::BoxFuture};
use loadgen_cluster::{
    DriverError,
    pool::{Handle, Launched, Launcher, Part},
    relocation::is_relocated,
};
use tokio_util::io::StreamReader;

use crate::docker::{
    definition::{DATA, GENERATOR_MEMORY, HOST_NETWORK, at, confined, create_container, no_health_check},
    engine::{Engine, how_it_ended},
    error::{EngineError, failed},
    mount::{Access, bind},
    resources::{Generator, Resources},
};

/// The path of a generator's recordings in its container.
const RECORDS: &str = "/records";

/// Starts each generator as a container among the nodes.
pub(crate) struct Inside {
    pub(crate) resources: Arc<Resources>,
    /// The folders that they may read, under the same paths.
    pub(crate) folders: Vec<PathBuf>,
}

impl Launcher for Inside {
    fn launch<'a>(&'a self, part: Part, out: &'a Path) -> BoxFuture<'a, io::Result<Launched>> {
        Box::pin(async move { self.start(part, out).await.map_err(io::Error::other) })
    }
}

impl Inside {
    async fn start(&self, part: Part, out: &Path) -> Result<Launched, DriverError> {
        let Resources { engines, run, containers, generators, .. } = &*self.resources;
        // Hosts are assigned in turn, first to the nodes and then to the generators.
        let place = containers.len() + part.index() as usize;
        let engine = engines.iter().cycle().nth(place).ok_or(EngineError::NoHosts)?;
        let name = format!("veil-{run}-{part}");
        let is_elsewhere = self.resources.is_remote();
        let fetch_to = (is_elsewhere || is_relocated()).then(|| out.to_owned());
        // Registered before it is created, because an interrupted creation may still complete.
        generators.lock().insert(name.clone(), Generator { engine: engine.clone(), fetch_to });
        create_container(engine, &name, self.container(part, out).await?).await?;
        // Attached before it runs, so that nothing is missed.
        let streams = AttachContainerOptionsBuilder::default().stdin(true).stdout(true).stderr(true);
        let attached = engine.docker.attach_container(&name, Some(streams.stream(true).build())).await;
        let AttachContainerResults { output, input } =
            attached.map_err(failed(format!("attach to {name}")))?;
        let started = engine.docker.start_container(&name, None).await;
        started.map_err(failed(format!("start {name}")))?;
        let speaker = name.clone();
        let reports = output.filter_map(move |piece| {
            let report = match piece {
                Ok(LogOutput::StdErr { message }) => {
                    tracing::warn!(generator = speaker, said = %String::from_utf8_lossy(&message).trim_end());
                    None
                }
                Ok(piece) => Some(Ok(piece.into_bytes())),
                Err(error) => Some(Err(io::Error::other(error))),
            };
            std::future::ready(report)
        });
        Ok(Launched {
            orders: Box::new(input),
            reports: Box::new(StreamReader::new(reports)),
            handle: Box::new(Container { engine: engine.clone(), name, is_elsewhere }),
        })
    }

    async fn container(&self, part: Part, out: &Path) -> Result<ContainerCreateBody, DriverError> {
        let network = self.resources.network();
        let generator = ContainerCreateBody {
            image: Some(self.resources.own_image().await?.id),
            labels: Some(self.resources.labels()),
            open_stdin: Some(true),
            // When the run ends, standard input closes and the generator ends.
            stdin_once: Some(true),
            attach_stdin: Some(true),
            attach_stdout: Some(true),
            attach_stderr: Some(true),
            healthcheck: Some(no_health_check()),
            ..ContainerCreateBody::default()
        };
        let Some(subnet) = self.resources.subnet else {
            // It records in its anonymous volume, which the image declares.
            return Ok(ContainerCreateBody {
                cmd: Some(["generate", "--out", DATA].map(str::to_owned).to_vec()),
                host_config: Some(HostConfig {
                    network_mode: Some(HOST_NETWORK.to_owned()),
                    ..confined(GENERATOR_MEMORY)
                }),
                ..generator
            });
        };
        let readable = self.folders.iter().map(|folder| bind(folder, folder, Access::Read));
        let is_mounted = !is_relocated();
        let records = is_mounted.then(|| bind(out, RECORDS, Access::Write));
        let mounts = readable.chain(records).collect::<Result<_, _>>()?;
        // The recordings should belong to the user who started the run.
        let (user, group) = (rustix::process::getuid(), rustix::process::getgid());
        Ok(ContainerCreateBody {
            cmd: Some(
                ["generate", "--out", if is_mounted { RECORDS } else { DATA }].map(str::to_owned).to_vec(),
            ),
            user: is_mounted.then(|| format!("{}:{}", user.as_raw(), group.as_raw())),
            networking_config: Some(at(&network, subnet.generator(part.index()))),
            host_config: Some(HostConfig {
                mounts: Some(mounts),
                network_mode: Some(network),
                ..confined(GENERATOR_MEMORY)
            }),
            ..generator
        })
    }
}

/// The container of a generator. It ends with its streams, and is removed with the cluster.
struct Container {
    engine: Engine,
    name: String,
    /// Whether it is on another host.
    is_elsewhere: bool,
}

impl Handle for Container {
    fn ended(&mut self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            let until = WaitContainerOptionsBuilder::default().condition("not-running").build();
            // A nonzero exit code is reported as an error, and is part of the container's state.
            let _ = self.engine.docker.wait_container(&self.name, Some(until)).next().await;
            match self.engine.state(&self.name).await {
                Ok(Some(state)) => how_it_ended(&state),
                Ok(None) => "its container is gone".to_owned(),
                Err(error) => error.to_string(),
            }
        })
    }

    fn shares_clock(&self) -> bool {
        !self.is_elsewhere
    }
}
