//! Reads the final state of every node.
//!
//! Requests of clients that have given up may still be carried out at any time, even between reading two nodes. So the
//! nodes are read repeatedly, until all results are from the same state or the time is up.

use std::{collections::BTreeMap, time::Duration};

use loadgen_record::{GrantState, ImageState, NodeReadback, Readback};
use loadgen_scenario::Load;
use loadgen_workload::systems::Store;
use tokio::time::Instant;
use veil_client::{AskError, Client};
use veil_directory::Refusal;
use veil_types::{Member, NodeId};
use veil_wire::client::{ImageSummary, ServiceError};

use crate::social::social_of;

/// The pause between checks.
const PAUSE: Duration = Duration::from_millis(50);

/// Waits until all nodes have applied the same log entries, or the time is up. Then reads the directory of each node,
/// and repeats this if the log grew in the meantime or a connection broke, and there is time left.
pub(crate) async fn read_back(client: &Client, ids: &BTreeMap<String, NodeId>, limit: Duration) -> Readback {
    let deadline = Instant::now() + Load::MIN_SETTLE_TIMEOUT;
    // A request on a half-open connection must leave time for others.
    let timeout = limit / 6;
    until_consistent(limit, async || {
        while Instant::now() < deadline && !is_converged(client, timeout).await {
            tokio::time::sleep(PAUSE).await;
        }
        read_all(client, ids, timeout).await
    })
    .await
}

/// The same for nodes of another system than Veil. Nodes with the same version number have applied the same writes.
pub(crate) async fn read_back_store(store: &dyn Store, members: &[Member], limit: Duration) -> Readback {
    until_consistent(limit, async || {
        let mut readback = Readback { nodes: Vec::new(), silent: Vec::new() };
        for node in members.iter().map(|member| member.id) {
            match tokio::time::timeout(limit, store.read_back(node)).await {
                Ok(Ok(held)) => readback.nodes.push(held.into_readback(node)),
                Ok(Err(error)) => readback.silent.push((node, error.to_string())),
                Err(_) => readback.silent.push((node, "no answer in time".to_owned())),
            }
        }
        let steady = readback.silent.is_empty();
        Reading { readback, steady }
    })
    .await
}

/// Repeats reading until all results are from the same state, or the time is up. Returns the last results.
async fn until_consistent(limit: Duration, mut read: impl AsyncFnMut() -> Reading) -> Readback {
    let began = Instant::now();
    loop {
        let Reading { readback, steady } = read().await;
        if steady && has_same_index(&readback) {
            return readback;
        }
        let limit = if readback.silent.is_empty() { limit } else { Load::MIN_SETTLE_TIMEOUT };
        if began.elapsed() >= limit {
            if !veil_env::executor::is_simulated() {
                loadgen_console::remark(format_args!(
                    "the nodes have not converged after {limit:?}; if they are only slow, raise load.timeout above that"
                ));
            }
            return readback;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// The answers of the nodes.
struct Reading {
    readback: Readback,
    /// Whether every node has answered, and none has applied anything while it was read.
    steady: bool,
}

/// Whether all nodes that answered had applied the same log index. The checks compare their contents.
fn has_same_index(readback: &Readback) -> bool {
    readback.nodes.windows(2).all(|pair| pair[0].applied == pair[1].applied)
}

async fn read_all(client: &Client, ids: &BTreeMap<String, NodeId>, timeout: Duration) -> Reading {
    let mut reading = Reading { readback: Readback { nodes: Vec::new(), silent: Vec::new() }, steady: true };
    for address in client.nodes() {
        let node = ids.get(address).copied().unwrap_or_default();
        match read_node(client, address, node, timeout).await {
            Ok((read, steady)) => {
                reading.readback.nodes.push(read);
                reading.steady &= steady;
            }
            Err(error) => {
                // After a loss of power, a connection can stay half-open until it is used. A new one may work.
                reading.steady &= matches!(error, AskError::Service(_));
                reading.readback.silent.push((node, reason(&error)));
            }
        }
    }
    reading
}

/// Why a node was not read.
fn reason(error: &AskError) -> String {
    match error {
        AskError::Service(ServiceError::Declined(Refusal::OperatorsOnly)) => {
            Readback::OPERATORS_ONLY.to_owned()
        }
        other => other.to_string(),
    }
}

/// Whether all nodes answer, there is a leader, and all nodes have applied all log entries.
async fn is_converged(client: &Client, timeout: Duration) -> bool {
    let asking = client.nodes().iter().map(|address| client.node(address).status(timeout));
    let statuses = futures_util::future::join_all(asking).await;
    let Ok(statuses) = statuses.into_iter().collect::<Result<Vec<_>, _>>() else { return false };
    let end = statuses.iter().map(|status| status.last_log).max();
    let led = statuses.iter().all(|status| status.leadership.leader.is_some());
    led && statuses.iter().all(|status| Some(status.applied) == end)
}

/// Reads the directory of a node. Also returns whether it stayed unchanged in the meantime.
async fn read_node(
    client: &Client,
    address: &str,
    node: NodeId,
    timeout: Duration,
) -> Result<(NodeReadback, bool), AskError> {
    let (before, _) = client.node(address).hash(timeout).await?;
    let users = client.node(address).users(timeout).await?;
    let images = client.node(address).images(timeout).await?;
    let social = social_of(client, address, timeout).await?;
    let (applied, hash) = client.node(address).hash(timeout).await?;
    let mut users: Vec<String> = users.into_iter().map(String::from).collect();
    users.sort_unstable();
    let mut images: Vec<ImageState> = images.into_iter().map(image_state).collect();
    images.sort_unstable_by_key(|image| image.image);
    Ok((NodeReadback { node, applied, hash, users, images, social }, before == applied))
}

fn image_state(summary: ImageSummary) -> ImageState {
    let ImageSummary { image, owner, digest, grants } = summary;
    let grants =
        grants.into_iter().map(|(viewer, left, used)| GrantState { viewer: viewer.into(), left, used });
    let mut grants: Vec<GrantState> = grants.collect();
    grants.sort_unstable_by(|a, b| a.viewer.cmp(&b.viewer));
    ImageState { image, owner: owner.into(), digest, grants }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(90);

    /// Results with these applied indices. `steady` says whether the nodes stayed unchanged.
    fn reading(applied: [u64; 3], steady: bool) -> Reading {
        let node = |(node, applied)| NodeReadback {
            node,
            applied,
            hash: [0; 32],
            users: Vec::new(),
            images: Vec::new(),
            social: None,
        };
        let nodes = (1..).zip(applied).map(node).collect();
        Reading { readback: Readback { nodes, silent: Vec::new() }, steady }
    }

    /// Passes these readings to [`until_consistent`], where the last one is repeated. Returns the result and the
    /// time that it took.
    async fn taken(readings: Vec<([u64; 3], bool)>) -> (Vec<u64>, Duration) {
        let began = Instant::now();
        let mut next = 0;
        let read = async || {
            let (applied, steady) = readings[next.min(readings.len() - 1)];
            next += 1;
            reading(applied, steady)
        };
        let readback = until_consistent(CONVERGENCE_TIMEOUT, read).await;
        (readback.nodes.iter().map(|node| node.applied).collect(), began.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_request_that_is_carried_out_between_two_nodes_is_waited_for() {
        let late = vec![([7, 8, 8], true), ([8, 8, 8], true)];
        let (applied, took) = taken(late).await;
        assert_eq!(applied, [8, 8, 8]);
        assert!(took < Duration::from_secs(1), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_request_that_is_carried_out_while_a_node_is_read_is_waited_for() {
        let late = vec![([8, 8, 8], false), ([9, 9, 9], true)];
        assert_eq!(taken(late).await.0, [9, 9, 9]);
    }

    #[tokio::test(start_paused = true)]
    async fn nodes_that_never_agree_are_taken_as_they_are_when_time_is_up() {
        let (applied, took) = taken(vec![([7, 8, 8], true)]).await;
        assert_eq!(applied, [7, 8, 8]);
        let timeout = CONVERGENCE_TIMEOUT..CONVERGENCE_TIMEOUT + Duration::from_secs(1);
        assert!(timeout.contains(&took), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn nodes_that_hold_different_things_at_one_index_are_not_read_again() {
        let (_, took) = taken(vec![([8, 8, 8], true)]).await;
        assert_eq!(took, Duration::ZERO);
    }
}
