//! Why Raft does not start, or must stop.

use std::{io, sync::Arc};

use tokio::sync::watch;
use veil_directory::ImportError;
use veil_types::NodeId;

use super::{
    log::{Damage, LogError},
    snapshot::SnapshotError,
};

/// Why Raft does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The log cannot be opened: another process uses it, or the system refuses. It may be intact.
    #[error("cannot open the log: {0}")]
    Log(io::Error),
    /// The snapshot cannot be read because the system refuses. It may be intact.
    #[error("cannot read the snapshot: {0}")]
    Snapshot(io::Error),
    /// Another version of the program wrote the log or the snapshot. Both may be intact.
    #[error(
        "the data folder is of another version: {reason}. Nothing in it was changed. If no other version has used it, a file header is corrupt: replace the node"
    )]
    OtherVersion {
        /// What shows that it is another version.
        reason: String,
    },
    /// Log or snapshot differ from what was written. A node that continued from there could deny what it has
    /// acknowledged.
    #[error(
        "the data folder is damaged: {reason}. The node must not start from it. Rename the folder, and keep it until \
         the cluster is healthy again. When a majority of the members run without this node, replace it: start it \
         with an empty folder, `veil member remove {node}`, `veil member add {node}`"
    )]
    Damaged {
        /// The node that owns the folder.
        node: NodeId,
        /// What is wrong, and where.
        reason: String,
    },
    /// Raft rejects the configured timing.
    #[error("invalid Raft timing: {0}")]
    Config(String),
    /// Raft stopped while it was starting.
    #[error("raft stopped: {0}")]
    Stopped(String),
}

/// Why log or snapshot cannot be opened.
pub(super) enum OpenError {
    Log(io::Error),
    Snapshot(io::Error),
    OtherVersion(String),
    Damaged(String),
}

impl From<SnapshotError> for OpenError {
    fn from(error: SnapshotError) -> Self {
        match error {
            SnapshotError::Io(error) => Self::Snapshot(error),
            error @ SnapshotError::Version(_) => Self::OtherVersion(error.to_string()),
            SnapshotError::Content { source: ImportError::Newer(newer), .. } => {
                Self::OtherVersion(newer.to_string())
            }
            // Its checksum is right, so a later release has added the section.
            SnapshotError::Content { source: ImportError::UnknownSection(section), .. } => {
                Self::OtherVersion(format!(
                    "snapshot: it has section {section}, which this program does not read: upgrade the program"
                ))
            }
            error => Self::Damaged(error.to_string()),
        }
    }
}

impl From<LogError> for OpenError {
    fn from(error: LogError) -> Self {
        match error {
            LogError::Io(error) => Self::Log(error),
            LogError::Damaged(format @ Damage::Format { .. }) => Self::OtherVersion(format.to_string()),
            LogError::Damaged(damage) => Self::Damaged(damage.to_string()),
        }
    }
}

impl OpenError {
    pub(super) fn of_node(self, node: NodeId) -> StartError {
        match self {
            Self::Log(error) => StartError::Log(error),
            Self::Snapshot(error) => StartError::Snapshot(error),
            Self::OtherVersion(reason) => StartError::OtherVersion { reason },
            Self::Damaged(reason) => StartError::Damaged { node, reason },
        }
    }
}

/// The reason why this node must stop, once there is one. Clones share state.
#[derive(Clone, Default)]
pub(super) struct Ending(Arc<watch::Sender<Option<String>>>);

impl Ending {
    /// Records that the node must stop. The first reason is kept.
    pub(super) fn tell(&self, reason: &str) {
        self.0.send_if_modified(|known| known.is_none() && known.replace(reason.to_owned()).is_none());
    }

    pub(super) async fn reason(&self) -> String {
        let mut known = self.0.subscribe();
        let reason = known.wait_for(Option::is_some).await;
        // Cannot fail: `self` owns the sender.
        reason.ok().and_then(|reason| reason.clone()).unwrap_or_default()
    }
}
