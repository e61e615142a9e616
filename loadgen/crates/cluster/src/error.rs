//! The errors of drivers.

use std::{
    error::Error,
    fmt, io,
    net::IpAddr,
    path::{Path, PathBuf},
};

use futures_util::future::BoxFuture;
use veil_env::network::tls::TlsError;
use veil_types::NodeId;

use crate::{MemberKind, process_name};

/// An action of a driver. It completes when the effect has occurred.
pub type DriverFuture<'a, T = ()> = BoxFuture<'a, Result<T, DriverError>>;

/// The error of a driver. Its text is only meant to be read: no decision depends on it.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct DriverError(Box<dyn Error + Send + Sync>);

impl DriverError {
    /// An error with this reason.
    pub fn new(reason: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self(reason.into())
    }
}

/// An exit of a member that nobody asked for.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Crash {
    /// The member, if the driver knows which one it was.
    pub member: Option<NodeId>,
    /// How it ended, or the end of its log.
    pub evidence: String,
    /// The same with the member's name.
    pub message: String,
}

impl Crash {
    /// A crash whose message is `prefix`, which names the member, followed by the evidence.
    pub fn new(member: Option<NodeId>, prefix: &str, evidence: String) -> Self {
        Self { member, message: format!("{prefix}{evidence}"), evidence }
    }
}

/// What was seen of a member that failed, and advice for the user.
#[derive(Debug)]
pub struct Explanation {
    /// What was seen, such as the end of its log.
    pub seen: String,
    /// Each is shown on a line of its own.
    pub hints: Vec<String>,
}

impl Explanation {
    /// Points to the member's whole log.
    pub fn with_log(seen: String, log: &Path) -> Self {
        Self { seen, hints: vec![format!("(its log: {})", log.display())] }
    }

    /// Puts a line in front.
    #[must_use]
    pub fn after(self, line: &str) -> Self {
        Self { seen: format!("{line}\n{}", self.seen), ..self }
    }
}

impl From<String> for Explanation {
    fn from(seen: String) -> Self {
        Self { seen, hints: Vec::new() }
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.seen)?;
        self.hints.iter().try_for_each(|hint| write!(f, "\n{hint}"))
    }
}

/// Errors of nodes on this machine, in processes and in containers.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages explain the variants")]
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
    Start { node: NodeId, reason: Explanation },
    #[error("the service {name} does not start: {reason}")]
    ServiceStart { node: NodeId, name: String, reason: Explanation },
    /// An action found that the member had crashed.
    #[error("{}: {reason}", who(*.node))]
    Exited { node: NodeId, reason: String },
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

impl LocalError {
    /// The cause of a driver's error, if it is one of these.
    pub fn of(error: &DriverError) -> Option<&Self> {
        error.0.downcast_ref()
    }
}

/// The text of an error without advice, to be kept as evidence.
pub fn without_hints(mut error: DriverError) -> String {
    if let Some(LocalError::Start { reason, .. } | LocalError::ServiceStart { reason, .. }) =
        error.0.downcast_mut()
    {
        reason.hints.clear();
    }
    error.to_string()
}

impl From<LocalError> for DriverError {
    fn from(error: LocalError) -> Self {
        Self::new(error)
    }
}

fn who(process: NodeId) -> String {
    let kind = if MemberKind::of(process) == MemberKind::Node { "node" } else { "peer" };
    format!("{kind} {}", process_name(process))
}

/// A file or folder that cannot be read or written, for `map_err`.
pub fn at_path(path: &Path) -> impl Fn(io::Error) -> DriverError + use<> {
    let path = path.to_owned();
    move |source| LocalError::Io { path: path.clone(), source }.into()
}
