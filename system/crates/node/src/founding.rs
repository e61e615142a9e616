//! Keeps a node that has lost its data from founding a second cluster.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use veil_config::NodeConfig;
use veil_consensus::ReplicatedLog;
use veil_env::{FileError, files::secret, os_error::with_causes};

/// How long a founder with an empty disk waits for a call from a cluster that exists already. Its members try to connect ten
/// times a second.
pub const LISTENING: Duration = Duration::from_secs(1);

const TEXT: &str =
    "This node's cluster has been founded. While this file exists, the node founds no other one.";

/// Whether a node with `bootstrap = true` may found a cluster.
#[derive(Debug, Clone)]
pub(crate) enum Founding {
    /// Yes, unless another cluster calls it within this time.
    After(Duration),
    /// No: this file records that it has done so before.
    Done(PathBuf),
}

impl Founding {
    pub(crate) fn of(config: &NodeConfig, listening: Duration) -> Self {
        records(config).find(|path| path.exists()).map_or(Self::After(listening), Self::Done)
    }
}

/// The files that record the founding. Each outlives the log: one beside the keys, and with a database one in the data folder.
fn records(config: &NodeConfig) -> impl Iterator<Item = PathBuf> {
    let in_data = config.store.as_ref().map(|_| config.data.join("cluster.founded"));
    [config.cluster_key.with_extension("founded")].into_iter().chain(in_data)
}

/// Records that the cluster of a node with `bootstrap = true` has been founded.
///
/// # Errors
/// If no record can be written.
pub fn record_founding(config: &NodeConfig) -> Result<(), FileError> {
    let written = records(config).filter(|_| config.bootstrap).map(|path| write(&path));
    written.reduce(Result::or).unwrap_or(Ok(()))
}

/// Records the founding beside a copy of the founder's key file.
///
/// # Errors
/// If the record cannot be written.
pub fn record_founding_beside(cluster_key: &Path) -> Result<(), FileError> {
    write(&cluster_key.with_extension("founded"))
}

fn write(path: &Path) -> Result<(), FileError> {
    match path.exists() {
        true => Ok(()),
        false => secret::replace(path, TEXT, secret::PUBLIC),
    }
}

/// Records the founding as soon as the cluster has a leader.
pub(crate) async fn record_once_led(config: NodeConfig, log: Arc<dyn ReplicatedLog>) {
    let is_led = log.leadership().wait_for(|now| now.leader.is_some()).await.is_ok();
    if is_led && let Err(error) = record_founding(&config) {
        tracing::warn!(
            "cannot record that the cluster is founded: {}. Make that folder writable, or set `bootstrap = false`",
            with_causes(&error)
        );
    }
}
