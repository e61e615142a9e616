//! Who answers at an address: nodes identify themselves by their number, disk and process.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use veil_env::network::Network;
use veil_types::Member;
use veil_wire::{
    client::{AddressOf, MemberError},
    connection::{CallError, Connection},
    frame::Link,
};

use crate::{
    DiskId,
    raft::{
        Consensus,
        network::message::{ClusterAnswer, ClusterRequest, NodeIdentity},
        types::MemberRecord,
    },
};

/// How long a node may take to identify itself, and the pause before it is asked again.
const GREET_TIMEOUT: Duration = Duration::from_secs(2);
pub(crate) const GREET_PAUSE: Duration = Duration::from_millis(50);

impl Consensus {
    /// Detects another process that runs from a copy of this node's folder, or another node at this node's
    /// address. It cannot detect what it cannot reach.
    pub(crate) async fn look_for_a_twin(&self) {
        let id = *self.raft.node_id();
        let own = self.known_membership().records.remove(&id);
        let Some(MemberRecord { member, .. }) = own else { return };
        match greet(&*self.network, &member.cluster).await {
            Ok(ClusterAnswer::Identity(found)) if found.node != id => tracing::warn!(
                "the members reach node {id} at {}, and node {} answers there: no message reaches this node",
                member.cluster,
                found.node
            ),
            Ok(ClusterAnswer::Identity(found)) if found.disk == self.disk && found.run != self.run => {
                self.ending.tell(&format!(
                    "another process runs as node {id}, from a copy of this folder, and is the one that the members reach, \
                     at {}. Two of them would vote twice: keep one folder, and one process",
                    member.cluster
                ));
            }
            _ => {}
        }
    }

    /// The identity of this node.
    pub(crate) async fn identity(&self) -> Result<NodeIdentity, String> {
        let initialized = self.raft.is_initialized().await.map_err(|e| e.to_string())?;
        let held = self.machine.look(|state| state.applied);
        Ok(NodeIdentity {
            node: *self.raft.node_id(),
            disk: self.disk,
            run: self.run,
            empty: !initialized,
            held,
        })
    }

    /// Answers a message that is meant for another disk.
    pub(crate) fn refuse(&self, meant: DiskId) -> ClusterAnswer {
        let id = self.raft.node_id();
        if self.former.contains(&meant) {
            return ClusterAnswer::Outlived(format!(
                "the cluster was recovered from node {id} alone, because most of the others were considered lost, and \
                 this node's folder no longer belongs to it. Its content may contradict the cluster: rename the \
                 folder, start the node with an empty one, and add it again: `veil member add`"
            ));
        }
        let reason = format!(
            "the others know node {id} with disk {meant}, and this is disk {}: if the other one is lost, \
             remove node {id} and add it again",
            self.disk
        );
        self.mistaken.call_once(|| tracing::warn!("{reason}"));
        ClusterAnswer::Failed(reason)
    }

    /// Asks a node to identify itself.
    pub(crate) async fn greet(&self, member: &Member) -> Result<NodeIdentity, String> {
        match greet(&*self.network, &member.cluster).await {
            Ok(ClusterAnswer::Identity(identity)) => Ok(identity),
            Ok(answer) => Err(format!("unexpected answer {answer:?}")),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Asks whatever listens at the cluster address of a new node to identify itself, repeatedly until
    /// `until`. `timeout` is only reported in the error.
    ///
    /// # Errors
    /// If another node, another program, or nothing answers there.
    pub async fn who_answers_nodes(
        &self,
        member: &Member,
        until: Instant,
        timeout: Duration,
    ) -> Result<NodeIdentity, MemberError> {
        who_answers_nodes(&*self.network, member, until, timeout).await
    }
}

/// See [`Consensus::who_answers_nodes`].
pub(crate) async fn who_answers_nodes(
    network: &dyn Network,
    member: &Member,
    until: Instant,
    timeout: Duration,
) -> Result<NodeIdentity, MemberError> {
    let other = |found: String| MemberError::OtherAnswers {
        side: AddressOf::Nodes,
        value: member.cluster.clone(),
        expected: member.id,
        found,
    };
    loop {
        let silent = match greet(network, &member.cluster).await {
            Ok(ClusterAnswer::Identity(identity)) if identity.node == member.id => return Ok(identity),
            Ok(ClusterAnswer::Identity(identity)) => {
                return Err(other(format!("node {} answers there", identity.node)));
            }
            Ok(_) => return Err(other("no node answers there".to_owned())),
            Err(error) => match error.somebody_else() {
                Some(found) => return Err(other(found)),
                None => error,
            },
        };
        if Instant::now() >= until {
            let reason = format!("nothing answers at that cluster address: {silent}");
            return Err(MemberError::NotCaughtUp { id: member.id, waited: timeout, reason });
        }
        sleep(GREET_PAUSE).await;
    }
}

/// Asks whatever listens at this address to identify itself.
pub(crate) async fn greet(network: &dyn Network, address: &str) -> Result<ClusterAnswer, CallError> {
    let asking = async {
        let connection = Connection::open(network, address, Link::Cluster, GREET_TIMEOUT).await?;
        connection.call(&ClusterRequest::Greet).await
    };
    let lost = || Err(CallError::Lost { address: address.to_owned() });
    timeout(GREET_TIMEOUT, asking).await.unwrap_or_else(|_| lost())
}
