//! Lets a crash wait for a file operation, and counts the operations at which one can be aimed.

use std::time::Duration;

use loadgen_cluster::{
    Cluster, DriverError,
    evidence::{Observation, finding},
    process_name,
};
use loadgen_record::{file, file_operations::FileOperationCount};
use loadgen_scenario::fault::CrashPoint;
use tokio::time::{Instant, sleep};
use veil_types::NodeId;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Waits until one of the members is held at the crash point, and returns it. `None` if the time or the load is over.
pub(super) async fn reach(
    cluster: &dyn Cluster,
    point: &CrashPoint,
    members: &[NodeId],
    is_loading: impl Fn() -> bool,
) -> Result<Option<NodeId>, DriverError> {
    let disks =
        cluster.faulty_disks().ok_or_else(|| DriverError::new("the key before needs a faulty disk"))?;
    for &member in members {
        disks.set_breakpoint(member, point.before.clone(), point.skip.unwrap_or(0)).await?;
    }
    let began = Instant::now();
    while began.elapsed() < point.longest_wait() && is_loading() {
        sleep(POLL_INTERVAL).await;
        for &member in members {
            if disks.hit(member).await?.is_some() {
                return Ok(Some(member));
            }
        }
    }
    Ok(None)
}

/// Removes the breakpoint of a member that is down, and says where it crashed. `first` is the result of [`reach`].
pub(super) async fn leave(
    cluster: &dyn Cluster,
    point: &CrashPoint,
    member: NodeId,
    first: Option<NodeId>,
) -> Result<Option<Observation>, DriverError> {
    let (Some(disks), Some(wanted)) = (cluster.faulty_disks(), &point.before) else { return Ok(None) };
    let hit = disks.hit(member).await?;
    disks.set_breakpoint(member, None, 0).await?;
    Ok(match hit {
        Some(operation) => Some(Observation::text("crash_point", operation.to_string())),
        None if first.is_some_and(|first| first != member) => None,
        None => {
            let why = format!(
                "`{wanted}` did not come in time; raise `within` and lengthen the load, or choose an operation from {}",
                file::FILE_OPERATIONS
            );
            Some(Observation::text(finding::MISSED, why))
        }
    })
}

/// The file operations of all members so far.
pub(crate) async fn count(cluster: &dyn Cluster) -> Vec<FileOperationCount> {
    let Some(disks) = cluster.faulty_disks() else { return Vec::new() };
    let mut members = Vec::from_iter(cluster.members().iter().map(|node| (node.id, process_name(node.id))));
    members.extend(cluster.services());
    let mut rows = Vec::new();
    for (id, name) in members {
        // It may have no disk.
        for (operation, count) in disks.operations(id).await.unwrap_or_default() {
            rows.push(FileOperationCount {
                member: name.clone(),
                operation: operation.kind,
                files: operation.path,
                count,
            });
        }
    }
    rows
}
