//! The errors of drivers.

use std::{
    error::Error,
    io,
    net::IpAddr,
    path::{Path, PathBuf},
};

use futures_util::future::BoxFuture;
use veil_types::NodeId;
use veil_wire::tls::TlsError;

use crate::{FIRST_PEER, process_name};

/// An action of a driver. It completes when the effect has occurred.
pub type DriverFuture<'a, T = ()> = BoxFuture<'a, Result<T, DriverError>>;

/// The error of a driver. The reason is only meant to be read: no decision depends on it.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct DriverError(Box<dyn Error + Send + Sync>);

impl DriverError {
    /// An error with this reason.
    pub fn new(reason: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self(reason.into())
    }
}

/// Errors of nodes on this machine, in processes and in containers.
#[derive(Debug, thiserror::Error)]
pub enum LocalError {
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error("cannot generate certificates for the nodes: {reason}")]
    Certificates { reason: String },
    #[error("cannot set up TLS for the nodes: {0}")]
    Tls(#[source] TlsError),
    #[error("cannot reserve a port on {address}: {source}")]
    Port { address: IpAddr, source: io::Error },
    #[error("{} does not start: {reason}", who(*.node))]
    Start { node: NodeId, reason: String },
    #[error("node n{node}: its storage cannot be removed while it is running")]
    StillRunning { node: NodeId },
    #[error("{}: {reason}", who(*.node))]
    Signal { node: NodeId, reason: String },
    #[error("cannot inject a network fault from n{from} to n{to}: it does not go through the link proxy")]
    NotProxied { from: NodeId, to: NodeId },
    #[error("the database for the nodes: {reason}")]
    Database { reason: String },
    #[error("there is no node n{node}")]
    UnknownNode { node: NodeId },
}

impl From<LocalError> for DriverError {
    fn from(error: LocalError) -> Self {
        Self::new(error)
    }
}

fn who(process: NodeId) -> String {
    let kind = if process < FIRST_PEER { "node" } else { "peer" };
    format!("{kind} {}", process_name(process))
}

/// A file or folder that cannot be read or written, for `map_err`.
pub fn at_path(path: &Path) -> impl Fn(io::Error) -> DriverError + use<> {
    let path = path.to_owned();
    move |source| LocalError::Io { path: path.clone(), source }.into()
}
