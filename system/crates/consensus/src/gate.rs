//! Keeps commands out of the log that some member could not apply.

use veil_directory::Action;

use crate::{ProposeError, ReplicatedLog};

/// Checks that the cluster version allows a command.
pub(crate) async fn check(log: &dyn ReplicatedLog, action: &Action) -> Result<(), ProposeError> {
    let allowed = || log.directory().check_cluster_version(action);
    if allowed().is_ok() {
        return Ok(());
    }
    // The version may have risen in entries that this node has not applied yet.
    log.read_barrier().await.map_err(|_| ProposeError::NotLeader)?;
    allowed().map_err(ProposeError::Declined)
}
