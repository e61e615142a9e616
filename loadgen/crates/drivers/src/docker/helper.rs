//! Starts this executable as a helper of the run, which reads its standard input and answers on its standard output.

use std::{
    io,
    path::Path,
    process::Stdio,
    sync::atomic::{AtomicU64, Ordering},
};

use bollard::{
    container::LogOutput,
    models::{ContainerCreateBody, HostConfig},
    query_parameters::AttachContainerOptionsBuilder,
};
use futures_util::TryStreamExt as _;
use loadgen_cluster::{DriverError, error::at_path};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    process::Command,
};
use tokio_util::io::StreamReader;

use crate::{
    agent::Helper,
    docker::{
        definition::{create_container, no_health_check},
        engine::Engine,
        error::failed,
        owner,
    },
};

pub(crate) fn arguments(role: &str) -> Vec<String> {
    vec!["server".to_owned(), "--config".to_owned(), format!("@{role}")]
}

/// A new name for the container of a helper.
pub(crate) fn container_name(run: &str, role: &str) -> String {
    static STARTED: AtomicU64 = AtomicU64::new(1);
    format!("veil-{run}-{role}{}", STARTED.fetch_add(1, Ordering::Relaxed))
}

impl Helper {
    pub(crate) fn process(program: &Path, role: &str) -> Result<Self, DriverError> {
        let mut command = Command::new(program);
        // After a Ctrl-C at the terminal, the run still needs it.
        command.args(arguments(role)).stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
        Ok(Self::of(&mut command.spawn().map_err(at_path(program))?))
    }

    /// Takes the piped streams of a process.
    pub(crate) fn of(child: &mut tokio::process::Child) -> Self {
        let (input, output) = child.stdin.take().zip(child.stdout.take()).expect("both are piped");
        Self { input: Box::pin(input), output: Box::pin(output) }
    }

    /// Starts the helper as root in a container of this name, since other users do not get its capabilities.
    pub(crate) async fn container(
        engine: &Engine,
        image: &str,
        run: &str,
        (role, name): (&str, &str),
        host_config: HostConfig,
    ) -> Result<Self, DriverError> {
        let body = ContainerCreateBody {
            image: Some(image.to_owned()),
            cmd: Some(arguments(role)),
            user: Some("0".to_owned()),
            labels: Some(owner::labels(run)),
            open_stdin: Some(true),
            stdin_once: Some(true),
            healthcheck: Some(no_health_check()),
            host_config: Some(host_config),
            ..ContainerCreateBody::default()
        };
        create_container(engine, name, body).await?;
        let streams = AttachContainerOptionsBuilder::default().stdin(true).stdout(true).stream(true).build();
        let attached = engine.docker.attach_container(name, Some(streams)).await;
        let attached = attached.map_err(failed(format!("attach to {name}")))?;
        engine
            .docker
            .start_container(name, None)
            .await
            .map_err(failed(format!("start the helper {name}")))?;
        let output = attached.output.map_ok(LogOutput::into_bytes).map_err(io::Error::other);
        Ok(Self { input: attached.input, output: Box::pin(StreamReader::new(output)) })
    }

    /// Sends one line of JSON, and reads the helper's only answer.
    pub(crate) async fn ask<T: DeserializeOwned>(&mut self, request: impl Serialize) -> io::Result<T> {
        self.input.write_all(format!("{}\n", serde_json::json!(request)).as_bytes()).await?;
        let answer = BufReader::new(&mut self.output).lines().next_line().await?;
        let answer = answer.ok_or_else(|| io::Error::other("the helper process has exited"))?;
        serde_json::from_str::<Result<T, String>>(&answer)?.map_err(io::Error::other)
    }
}
