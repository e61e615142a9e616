//! Determines whether a cluster is healthy. Then every node answers, all report the same leader and term, and each one
//! has applied everything that any of them had applied at the previous check. Some faults wait for this.

use std::time::Duration;

use futures_util::future::join_all;
use loadgen_cluster::{Cluster, NodeState};
use loadgen_scenario::fault::FaultError;
use tokio::time::{Instant, sleep, timeout};
use veil_client::Client;
use veil_types::NodeId;
use veil_wire::client::NodeStatus;

/// How long a node may take to answer at first. It doubles whenever one takes longer.
const FIRST_TIMEOUT: Duration = Duration::from_millis(500);
/// The pause between checks, without the distance.
const PAUSE: Duration = Duration::from_millis(25);

/// Connections to every node, opened when they are first needed.
#[derive(Default)]
pub(crate) struct Watch(Option<Client>);

impl Watch {
    /// Waits until the cluster is healthy.
    ///
    /// # Errors
    /// If no client can be created.
    pub(crate) async fn until_healthy(&mut self, cluster: &dyn Cluster) -> Result<(), FaultError> {
        if let Some(states) = cluster.states() {
            let states = &*states;
            poll(cluster, |limit| {
                let ask = |node| async move { timeout(limit, states.state(node)).await.ok().flatten() };
                join_all(cluster.members().iter().map(|member| ask(member.id)))
            })
            .await;
            return Ok(());
        }
        let client = match &self.0 {
            Some(client) => client,
            None => self.0.insert(connect(cluster)?),
        };
        poll(cluster, |limit| async move {
            let asking = client.nodes().iter().map(|address| client.node(address).status(limit));
            join_all(asking).await.into_iter().map(|status| status.ok().map(seen)).collect()
        })
        .await;
        Ok(())
    }
}

/// The pause between checks. A distant follower applies an entry up to a round trip after the leader.
fn pause(cluster: &dyn Cluster) -> Duration {
    let ids = || cluster.members().iter().map(|member| member.id);
    let links = ids().flat_map(|from| ids().filter(move |to| *to != from).map(move |to| (from, to)));
    PAUSE + 2 * links.map(|link| cluster.shape(link).distance).max().unwrap_or_default()
}

/// A client with its own connections.
pub(super) fn connect(cluster: &dyn Cluster) -> Result<Client, FaultError> {
    let addresses = cluster.members().iter().map(|member| member.client.clone()).collect();
    Client::new(cluster.network()?, addresses, 1).map_err(|error| {
        loadgen_cluster::DriverError::new(format!("cannot check the health of the nodes: {error}")).into()
    })
}

/// Asks all nodes for their states, with a time limit, until they are healthy.
async fn poll<F: Future<Output = Vec<Option<NodeState>>>>(
    cluster: &dyn Cluster,
    ask: impl Fn(Duration) -> F,
) {
    let mut looks = Looks::default();
    let mut limit = FIRST_TIMEOUT;
    loop {
        let began = Instant::now();
        if looks.is_healthy(ask(limit).await) {
            return;
        }
        if began.elapsed() >= limit {
            limit *= 2;
        }
        sleep(pause(cluster)).await;
    }
}

/// The relevant part of a node's status.
fn seen(status: NodeStatus) -> NodeState {
    let leader = status.leadership.leader.map(|leader| leader.id);
    NodeState { term: status.leadership.term, leader, applied: status.applied }
}

/// Compares the states of all nodes with those at the previous check.
#[derive(Debug, Default)]
struct Looks {
    /// Leader, term and highest applied index at the previous check; `None` if the nodes disagreed.
    before: Option<(NodeId, u64, u64)>,
}

impl Looks {
    /// Checks the states of all nodes once more. A state is `None` if the node did not answer.
    fn is_healthy(&mut self, statuses: impl IntoIterator<Item = Option<NodeState>>) -> bool {
        let before = self.before.take();
        let Some(statuses) = statuses.into_iter().collect::<Option<Vec<NodeState>>>() else { return false };
        let Some(NodeState { term, leader: Some(leader), .. }) = statuses.first().copied() else {
            return false;
        };
        if statuses.iter().any(|seen| (seen.term, seen.leader) != (term, Some(leader))) {
            return false;
        }
        let furthest = statuses.iter().map(|seen| seen.applied).max().unwrap_or_default();
        self.before = Some((leader, term, furthest));
        before.is_some_and(|(led, then, goal)| {
            (led, then) == (leader, term) && statuses.iter().all(|seen| seen.applied >= goal)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(term: u64, leader: impl Into<Option<NodeId>>, applied: u64) -> Option<NodeState> {
        Some(NodeState { term, leader: leader.into(), applied })
    }

    #[test]
    fn a_cluster_is_healthy_when_all_have_what_any_of_them_had() {
        let mut looks = Looks::default();
        assert!(
            !looks.is_healthy([seen(1, 2, 10), seen(1, 2, 12), seen(1, 2, 9)]),
            "nothing to compare with"
        );
        assert!(!looks.is_healthy([seen(1, 2, 13), seen(1, 2, 14), seen(1, 2, 11)]), "n3 lags behind");
        assert!(looks.is_healthy([seen(1, 2, 14), seen(1, 2, 16), seen(1, 2, 15)]));
    }

    #[test]
    fn it_is_not_while_one_is_silent_or_at_odds_with_the_others() {
        let good = || [seen(3, 1, 10), seen(3, 1, 10), seen(3, 1, 10)];
        for bad in [None, seen(3, None, 10), seen(3, 2, 10), seen(2, 1, 10)] {
            let mut looks = Looks::default();
            assert!(!looks.is_healthy(good()));
            assert!(!looks.is_healthy([seen(3, 1, 10), bad, seen(3, 1, 10)]), "{bad:?}");
            assert!(!looks.is_healthy(good()), "it begins anew after {bad:?}");
            assert!(looks.is_healthy(good()));
        }
        let mut looks = Looks::default();
        assert!(!looks.is_healthy(good()));
        assert!(!looks.is_healthy([seen(4, 2, 10); 3]), "another has come to lead meanwhile");
        assert!(looks.is_healthy([seen(4, 2, 10); 3]));
        assert!(!Looks::default().is_healthy([]));
    }
}
