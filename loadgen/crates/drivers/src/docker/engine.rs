//! The functions of the container engine that a cluster needs.

mod context;
pub(crate) mod secure;
mod transport;
pub(crate) mod tunnel;

use std::{collections::HashMap, sync::Arc, time::Duration};

use bollard::{
    API_DEFAULT_VERSION, Docker,
    errors::Error,
    models::{ContainerState, ContainerStateStatusEnum, ImageInspect, SystemInfo},
    query_parameters::{
        InspectImageOptions, KillContainerOptionsBuilder, LogsOptions, LogsOptionsBuilder,
        RemoveContainerOptionsBuilder, RemoveVolumeOptionsBuilder, WaitContainerOptionsBuilder,
    },
};
use futures_util::StreamExt;
use loadgen_cluster::{DriverError, Host};
use tokio::process::Command;
use veil_env::os_error::with_causes;

pub(crate) use self::context::settings_folder;
use self::{context::Endpoint, secure::SecureEngine, transport::Transport, tunnel::Tunnel};
use crate::docker::error::{EngineError, failed};

/// The status if an object does not exist.
const NOT_FOUND: u16 = 404;
/// The status if another operation on the object is in progress.
const CONFLICT: u16 = 409;
/// The status if an object is already in the requested state.
const NOT_MODIFIED: u16 = 304;

/// How long a request to the engine of this machine may make no progress.
const LOCAL_TIMEOUT: Duration = Duration::from_secs(120);
/// The same for another host, which may be lost.
const REMOTE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long an engine may take to answer a ping.
const PING_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection to an engine that answers.
#[derive(Debug, Clone)]
pub(crate) struct Engine {
    pub(crate) docker: Docker,
    /// Its name, version and API version.
    pub(crate) description: String,
    /// Where it listens.
    pub(crate) endpoint: Endpoint,
    transport: Transport,
    /// Kept open for as long as the engine is in use.
    _tunnel: Option<Arc<Tunnel>>,
}

impl Engine {
    /// What the engine knows of an image.
    pub(crate) async fn image(&self, name: &str) -> Result<ImageInspect, Error> {
        self.docker.inspect_image(name, None::<InspectImageOptions>).await
    }

    /// Finds the engine that the `docker` command uses, and agrees on a version of the API with it.
    pub(crate) async fn connect() -> Result<Self, DriverError> {
        let endpoint = Endpoint::find(|name| std::env::var(name).ok())?;
        let host = endpoint.host.clone();
        if host.starts_with("ssh://") {
            return Err(EngineError::Isolated {
                reason: "that DOCKER_HOST or the context names is on another host",
            }
            .into());
        }
        let transport = match &endpoint.certificates {
            Some(folder) => Ok(Transport::Tls(SecureEngine::new(&host, folder)?)),
            None => Transport::plain(&host),
        };
        let none =
            |error: Error| EngineError::NoEngine { reason: format!("{host}: {}", with_causes(&error)) };
        Ok(Self::greet(transport, endpoint, LOCAL_TIMEOUT).await.map_err(none)?)
    }

    /// The engine of another host.
    pub(crate) async fn at(host: &Host) -> Result<Self, DriverError> {
        let Host { engine: address, certificates, .. } = host;
        let (transport, tunnel) = if address.starts_with("ssh://") {
            let tunnel = Tunnel::open(Command::new("ssh"), host).await?;
            (Transport::plain(&tunnel.address()), Some(Arc::new(tunnel)))
        } else if let Some(folder) = certificates {
            (Ok(Transport::Tls(SecureEngine::new(address, folder)?)), None)
        } else {
            (Transport::plain(address), None)
        };
        let none = |error: Error| {
            // `ssh` only learns that it may not forward when the socket is used.
            let of_ssh = tunnel.as_ref().and_then(|tunnel| tunnel.complaint());
            let reason = of_ssh.map_or_else(
                || with_causes(&error),
                |message| format!("{}; ssh: {message}", with_causes(&error)),
            );
            EngineError::NoAnswer { engine: address.clone(), reason }
        };
        let endpoint = Endpoint { host: address.clone(), certificates: certificates.clone() };
        let greeted = Self::greet(transport, endpoint, REMOTE_TIMEOUT).await.map_err(none)?;
        greeted.ensure_reachable().await?;
        Ok(Self { _tunnel: tunnel, ..greeted })
    }

    /// Fails if the engine keeps its containers in a network that nobody outside can reach.
    pub(crate) async fn ensure_reachable(&self) -> Result<(), DriverError> {
        let info = self.docker.info().await.map_err(failed("ask the engine about itself"))?;
        isolation(&info).map_or(Ok(()), |reason| Err(EngineError::Isolated { reason }.into()))
    }

    async fn greet(
        transport: Result<Transport, Error>,
        endpoint: Endpoint,
        idle: Duration,
    ) -> Result<Self, Error> {
        let transport = transport?;
        let docker = transport.client(idle, API_DEFAULT_VERSION)?.negotiate_version().await?;
        let version = docker.version().await?;
        let description = format!(
            "Docker {}, API {}",
            version.version.unwrap_or_else(|| "of unknown version".to_owned()),
            docker.client_version()
        );
        Ok(Self { docker, description, endpoint, transport, _tunnel: None })
    }

    /// The same engine, for requests that may make no progress for this long.
    pub(crate) fn with_idle_timeout(&self, idle: Duration) -> Result<Self, DriverError> {
        let docker = self.transport.client(idle, &self.docker.client_version()).map_err(DriverError::new)?;
        Ok(Self { docker, ..self.clone() })
    }

    /// Whether the engine still answers. If not, its host is lost.
    pub(crate) async fn is_there(&self) -> bool {
        matches!(tokio::time::timeout(PING_TIMEOUT, self.docker.ping()).await, Ok(Ok(_)))
    }

    /// The state of a container; `None` if it does not exist.
    pub(crate) async fn state(&self, container: &str) -> Result<Option<ContainerState>, DriverError> {
        match self.docker.inspect_container(container, None).await {
            Ok(found) => Ok(found.state),
            Err(error) if is(&error, NOT_FOUND) => Ok(None),
            Err(error) => Err(failed(format!("inspect {container}"))(error)),
        }
    }

    /// Whether a container runs. This includes paused ones.
    pub(crate) async fn is_up(&self, container: &str) -> Result<bool, DriverError> {
        let state = self.state(container).await?;
        Ok(state.is_some_and(|state| state.running == Some(true)))
    }

    /// Sends a signal to the first process of a container.
    pub(crate) async fn signal(&self, container: &str, signal: &str) -> Result<(), DriverError> {
        let kill = KillContainerOptionsBuilder::default().signal(signal).build();
        let killed = self.docker.kill_container(container, Some(kill)).await;
        killed.map_err(failed(format!("send {signal} to {container}")))
    }

    /// Waits until the engine knows that a container has ended, which may take its grace period.
    pub(crate) async fn until_ended(&self, container: &str, grace: Duration) -> Result<(), DriverError> {
        let engine = self.with_idle_timeout(grace.saturating_add(LOCAL_TIMEOUT))?;
        let until = WaitContainerOptionsBuilder::default().condition("not-running").build();
        let mut ended = engine.docker.wait_container(container, Some(until));
        match ended.next().await {
            // A nonzero exit code is reported as an error.
            None | Some(Ok(_) | Err(Error::DockerContainerWaitError { .. })) => Ok(()),
            Some(Err(error)) => Err(failed(format!("wait for the end of {container}"))(error)),
        }
    }

    /// The last lines that a container has written to standard output and standard error.
    pub(crate) async fn log_tail(&self, container: &str, lines: usize) -> Result<Vec<u8>, DriverError> {
        let last = LogsOptionsBuilder::default().stdout(true).stderr(true).tail(&lines.to_string());
        self.logs_of(container, last.build()).await
    }

    /// The standard error of a container.
    pub(crate) async fn complaints(&self, container: &str) -> Result<Vec<u8>, DriverError> {
        self.logs_of(container, LogsOptionsBuilder::default().stderr(true).build()).await
    }

    async fn logs_of(&self, container: &str, which: LogsOptions) -> Result<Vec<u8>, DriverError> {
        let mut output = self.docker.logs(container, Some(which));
        let mut log = Vec::new();
        while let Some(piece) = output.next().await {
            log.extend_from_slice(
                &piece.map_err(failed(format!("read the log of {container}")))?.into_bytes(),
            );
        }
        Ok(log)
    }

    /// Removes a container, running or not, with its anonymous volume. Does nothing if it does not exist.
    pub(crate) async fn remove_container(&self, container: &str) -> Result<(), DriverError> {
        let force = RemoveContainerOptionsBuilder::default().force(true).v(true).build();
        match self.docker.remove_container(container, Some(force)).await {
            // An earlier removal was interrupted, and the engine continues with it.
            Err(error) if is(&error, CONFLICT) => {
                let until = WaitContainerOptionsBuilder::default().condition("removed").build();
                // Any result is fine, because the container is gone then.
                let _ = self.docker.wait_container(container, Some(until)).next().await;
                match self.state(container).await? {
                    None => Ok(()),
                    Some(_) => Err(failed(format!("remove {container}"))(error)),
                }
            }
            removed => gone(removed).map_err(failed(format!("remove {container}"))),
        }
    }

    /// Removes an unused volume. Does nothing if it does not exist.
    pub(crate) async fn remove_volume(&self, volume: &str) -> Result<(), DriverError> {
        let force = RemoveVolumeOptionsBuilder::default().force(true).build();
        let removed = self.docker.remove_volume(volume, Some(force)).await;
        gone(removed).map_err(failed(format!("remove the volume {volume}")))
    }

    /// Removes an unused network. Does nothing if it does not exist.
    pub(crate) async fn remove_network(&self, network: &str) -> Result<(), DriverError> {
        gone(self.docker.remove_network(network).await)
            .map_err(failed(format!("remove the network {network}")))
    }
}

/// Why the containers of an engine cannot be reached from its host, if they cannot.
fn isolation(info: &SystemInfo) -> Option<&'static str> {
    if info.security_options.iter().flatten().any(|option| option == "name=rootless") {
        return Some("is rootless");
    }
    let is_desktop =
        info.operating_system.as_deref().is_some_and(|system| system.starts_with("Docker Desktop"));
    is_desktop.then_some("runs in the virtual machine of Docker Desktop")
}

/// Whether a container that is down has run before.
pub(crate) fn has_exited(state: &ContainerState) -> bool {
    state.status != Some(ContainerStateStatusEnum::CREATED) && state.exit_code.is_some()
}

/// Why a container is down, in words.
pub(crate) fn how_it_ended(state: &ContainerState) -> String {
    match (state.status, state.exit_code) {
        (Some(ContainerStateStatusEnum::CREATED), _) => "it was never started".to_owned(),
        (_, Some(code)) if state.oom_killed == Some(true) => {
            format!("it crashed: out of memory, exit code {code}")
        }
        (_, Some(code)) => format!("it exited unexpectedly: exit code {code}"),
        (_, None) => "it is not running".to_owned(),
    }
}

/// A filter for a label, in the form that the engine expects.
pub(crate) fn filter(label: &str) -> HashMap<&'static str, Vec<String>> {
    HashMap::from([("label", vec![label.to_owned()])])
}

fn is(error: &Error, status: u16) -> bool {
    matches!(error, Error::DockerResponseServerError { status_code, .. } if *status_code == status)
}

/// Removing something that does not exist counts as a success.
fn gone(removed: Result<(), Error>) -> Result<(), Error> {
    match removed {
        Err(error) if is(&error, NOT_FOUND) || is(&error, NOT_MODIFIED) => Ok(()),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_engine_whose_containers_cannot_be_reached_is_recognised() {
        let engine = |option: &str, system: &str| SystemInfo {
            security_options: Some(vec!["name=seccomp,profile=builtin".to_owned(), option.to_owned()]),
            operating_system: Some(system.to_owned()),
            ..SystemInfo::default()
        };
        assert_eq!(isolation(&engine("name=cgroupns", "Debian GNU/Linux 13")), None);
        assert_eq!(isolation(&engine("name=rootless", "Debian GNU/Linux 13")), Some("is rootless"));
        assert!(isolation(&engine("name=cgroupns", "Docker Desktop")).is_some());
    }
}
