//! The errors of the container engine.

use std::{io, net::IpAddr, path::PathBuf, time::Duration};

use bollard::errors::Error;
use loadgen_cluster::DriverError;
use veil_env::os_error::with_causes;

#[derive(Debug, thiserror::Error)]
pub(crate) enum EngineError {
    #[error("no Docker engine answers ({reason}); start one, or run with --driver process")]
    NoEngine { reason: String },
    #[error("no Docker engine answers at {engine} ({reason})")]
    NoAnswer { engine: String, reason: String },
    #[error(
        "the Docker engine {reason}, so this machine cannot reach the addresses of its containers; use an engine that runs \
         as root on Linux, or the Docker driver with a scenario file"
    )]
    Isolated { reason: &'static str },
    #[error(
        "the Docker engine's containers cannot be reached from here, and Veil cannot run in one of them: {source}. That takes a \
         container with /dev/fuse, the capability SYS_ADMIN and the engine's socket; or run with --driver process"
    )]
    NotRelocated { source: DriverError },
    #[error(
        "the containers of {engine} cannot be reached from here. Veil can run in one of them, but whoever controls that engine can then use \
         your files and variables; to allow that, set VEIL_TRUST_ENGINE=1"
    )]
    Untrusted { engine: String },
    #[error(
        "Veil has to run in a container of the Docker engine, where it cannot read a pipe; save the scenario in a file"
    )]
    Pipe,
    #[error("ssh does not reach {engine}: {reason}")]
    NoTunnel { engine: String, reason: String },
    #[error("{path} cannot be used for TLS with a Docker engine: {reason}")]
    Certificate { path: PathBuf, reason: String },
    #[error("there are no hosts to place nodes on")]
    NoHosts,
    #[error("{host} cannot be reached: {source}")]
    NoRoute { host: IpAddr, source: io::Error },
    #[error("the watchdog at {engine} does not start: {reason}")]
    NoWatchdog { engine: String, reason: String },
    #[error("the engine behind this socket is not the one that has started this container")]
    OtherEngine,
    #[error("a command or health check in {container} is still starting after {limit:?}")]
    ExecStart { container: String, limit: Duration },
    #[error("a container is frozen, and the engine cannot resume it; as root, run: echo {value} > {file}")]
    Frozen { file: PathBuf, value: &'static str },
    #[error("cannot {what}: {}", with_causes(source))]
    Refused { what: String, source: Error },
    #[error(
        "{path} is linked dynamically, and its libraries cannot be listed: {reason}. Build it with -C target-feature=+crt-static, as .cargo/config.toml does unless RUSTFLAGS is set"
    )]
    Libraries { path: PathBuf, reason: String },
    /// The engine's API takes paths as text.
    #[error(
        "{path}: the name is not UTF-8, and no container can be given it; use another folder, or --driver process"
    )]
    Unnameable { path: PathBuf },
}

impl From<EngineError> for DriverError {
    fn from(error: EngineError) -> Self {
        Self::new(error)
    }
}

/// Adds to an error what could not be done, for `map_err`.
pub(crate) fn failed(what: impl Into<String>) -> impl FnOnce(Error) -> DriverError {
    let what = what.into();
    move |source| EngineError::Refused { what, source }.into()
}
