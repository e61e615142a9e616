//! Raises the cluster version when all members support a higher one, and keeps out nodes that do not support it.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU16, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use tokio::{
    sync::{RwLock, RwLockReadGuard},
    time::timeout,
};
use veil_consensus::ReplicatedLog;
use veil_directory::{Actor, CLUSTER_VERSIONS, RaiseClusterVersion, Refusal};
use veil_env::Entropy;
use veil_types::{Member, NodeId};
use veil_wire::{
    client::{Answer, Asked, NodeVersions, Reply, Request, ServiceError},
    connection::CallError,
    links::Links,
};

use crate::first_policy::FirstPolicy;

/// How long a node may take to tell its versions.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long a request waits for an attempt to raise the version, in addition to the round trips.
const ON_DEMAND: Duration = Duration::from_millis(500);
/// The pause between attempts to raise the version. It doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// This node's part in the cluster version.
pub(crate) struct ClusterVersion {
    id: NodeId,
    held_at: Option<u16>,
    consensus: Arc<dyn ReplicatedLog>,
    /// Connections to the client ports of all nodes.
    nodes: Arc<Links<Asked, Answer>>,
    /// Read while a member is added, and written while the version is raised, so that neither overlooks the other.
    members: RwLock<()>,
    /// The version that all members allowed when they were last asked.
    rising_to: AtomicU16,
    pub(crate) first_policy: FirstPolicy,
}

impl ClusterVersion {
    pub(crate) fn new(
        id: NodeId,
        held_at: Option<u16>,
        consensus: Arc<dyn ReplicatedLog>,
        nodes: Arc<Links<Asked, Answer>>,
        is_beyond_loopback: bool,
    ) -> Self {
        let first_policy = FirstPolicy { consensus: consensus.clone(), is_beyond_loopback };
        Self {
            id,
            held_at,
            consensus,
            nodes,
            members: RwLock::default(),
            rising_to: AtomicU16::new(0),
            first_policy,
        }
    }

    /// The versions of this node.
    pub(crate) fn own(&self) -> NodeVersions {
        let cluster = self.consensus.directory().cluster_version();
        NodeVersions { cluster, supported: CLUSTER_VERSIONS, held_at: self.held_at }
    }

    /// The versions of a node, if it answers.
    async fn of(&self, member: &Member) -> Option<NodeVersions> {
        if member.id == self.id {
            return Some(self.own());
        }
        let asking = async {
            let connection = self.nodes.get(&member.client, TIMEOUT).await?;
            connection.require(Request::Versions.protocol())?;
            connection.call(&Asked::unauthenticated(Request::Versions)).await
        };
        match timeout(TIMEOUT, asking).await.ok()? {
            Ok(Ok(Reply::Versions(versions))) => Some(versions),
            Err(CallError::Unsupported { .. }) => Some(NodeVersions::UNVERSIONED),
            _ => None,
        }
    }

    /// Checks that a node can join. The version does not rise as long as the result is kept.
    pub(crate) async fn admit(&self, member: &Member) -> Result<RwLockReadGuard<'_, ()>, ServiceError> {
        let steady = self.members.read().await;
        let cluster = self.own().cluster;
        if self.consensus.members().iter().any(|known| known.id == member.id) {
            return Ok(steady);
        }
        let silent = || ServiceError::Unconfirmed(format!("node {} does not report its version", member.id));
        let newest = self.of(member).await.ok_or_else(silent)?.supported.newest;
        if newest < cluster {
            let field =
                format!("the program of node {} is too old for this cluster: its cluster version", member.id);
            let refusal = Refusal::TooLittle { field, value: newest.into(), least: cluster.into() };
            return Err(ServiceError::Declined(refusal));
        }
        Ok(steady)
    }

    /// Raises the version whenever this node leads and can. Returns when it is as high as this node allows.
    pub(crate) async fn keep_raising(self: Arc<Self>, entropy: Arc<Entropy>) {
        let (mut leadership, mut pause) = (self.consensus.leadership(), PAUSE_MIN);
        while self.own().cluster < self.own().allowed() {
            if self.consensus.leads() {
                self.raise(&entropy).await;
            }
            pause = match timeout(pause, leadership.changed()).await {
                Ok(Ok(())) => PAUSE_MIN,
                Ok(Err(_)) => return,
                Err(_) => (2 * pause).min(PAUSE_MAX),
            };
        }
    }

    /// Refuses a request that needs a higher version. A new cluster begins with the first, so the leader tries to raise it
    /// before it refuses.
    pub(crate) async fn require(&self, version: u16, entropy: &Entropy) -> Result<(), ServiceError> {
        if self.own().cluster < version && version <= self.own().allowed() {
            // Clients would repeat a request that waits for a silent member.
            let _ = timeout(ON_DEMAND + 3 * self.consensus.round_trip(), self.raise(entropy)).await;
            if self.own().cluster < version && self.rising_to.load(Ordering::Relaxed) >= version {
                return Err(ServiceError::Unconfirmed("the cluster version is being raised".to_owned()));
            }
        }
        self.consensus.directory().require_version(version).map_err(ServiceError::Declined)
    }

    /// Makes one attempt. A member that does not answer may run an older program, so it prevents the change.
    async fn raise(&self, entropy: &Entropy) -> Option<()> {
        if self.first_policy.is_due() {
            self.consensus.leader_barrier().await.ok()?;
            self.first_policy.store(entropy).await.ok()?;
        }
        let members = self.consensus.members();
        let answers = join_all(members.iter().map(|member| self.of(member))).await;
        let to = answers.into_iter().map(|versions| Some(versions?.allowed())).min()?.unwrap_or(0);
        self.rising_to.store(to, Ordering::Relaxed);
        if to <= self.own().cluster {
            return None;
        }
        let _alone = self.members.try_write().ok()?;
        // The latest membership, which may not be committed yet.
        let roles = self.consensus.roles().await.ok()?;
        if roles.iter().any(|role| !members.contains(&role.member)) {
            return None;
        }
        let request = self.consensus.own_request(entropy.bits()).ok()?;
        self.consensus.propose(request, Actor::Node, RaiseClusterVersion { to }.into()).await.ok()?.ok()?;
        veil_env::info!(
            "the cluster version is {to} now: programs that do not support it cannot be members any more"
        );
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;
    use veil_env::network::{Network as _, Pipes};
    use veil_wire::frame::Link;

    use super::*;
    use crate::memory_log::SingleNode;

    #[tokio::test(start_paused = true)]
    async fn a_node_without_versions_can_join_until_the_version_has_risen() {
        let network = Pipes::default();
        let mut listener = network.listen("old").await.unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap().0.await.unwrap();
            stream.write_all(b"\0\0\0\x06VEIL\x0c\0").await.unwrap();
            std::future::pending::<()>().await;
        });
        let links = Arc::new(Links::new(Arc::new(network), Link::Client, 1));
        let version = ClusterVersion::new(1, None, Arc::new(SingleNode::new(1)), links, false);
        let (old, entropy) =
            (Member { id: 2, client: "old".to_owned(), cluster: String::new() }, Entropy::from_seed(1));

        let joining = version.admit(&old).await.unwrap();
        assert_eq!((version.raise(&entropy).await, version.own().cluster), (None, 1));
        drop(joining);
        assert_eq!(
            (version.raise(&entropy).await, version.own().cluster),
            (Some(()), CLUSTER_VERSIONS.newest)
        );
        let refused = version.admit(&old).await.unwrap_err().to_string();
        assert!(refused.starts_with("the program of node 2 is too old for this cluster"), "{refused}");
    }
}
