//! Raises the cluster version, and keeps out nodes that do not support it.
//!
//! The log of a new cluster, or of an earlier release, is below the version of the previous release. The leader raises that
//! before it takes a change. Only a member that answers can prevent that for long: a silent one supports that version too, or has to be
//! upgraded anyway. Any higher version takes the answers of all members.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU16, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use tokio::{
    sync::{Mutex, RwLock, RwLockReadGuard},
    time::{Instant, sleep, timeout},
};
use veil_consensus::ReplicatedLog;
use veil_directory::{Actor, CLUSTER_VERSIONS, PREVIOUS_CLUSTER_VERSION, RaiseClusterVersion, Refusal};
use veil_env::Entropy;
use veil_types::{Member, NodeId, RequestId};
use veil_wire::{
    client::{Answer, Asked, NodeVersions, Reply, Request, ServiceError},
    connection::CallError,
    frame::WireError,
    links::Links,
};

use crate::{
    failure::{not_taken, refused},
    first_policy::FirstPolicy,
};

/// How long a node may take to tell its versions.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long a request waits for an attempt to raise the version, in addition to the round trips.
const ON_DEMAND: Duration = Duration::from_millis(500);
/// How long the leader waits for silent members before it raises the version without them. A cluster that passes through the
/// version of the previous release has to assume that photos were deleted in it.
const PATIENCE: Duration = Duration::from_secs(3);
/// The pause between attempts to raise the version. It doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Why the cluster version does not rise.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error("node {id} cannot be a member beside this program: {error}")]
    TooOld { id: NodeId, error: WireError },
    #[error(
        "node {id} holds the cluster version at {at}, and this program needs {PREVIOUS_CLUSTER_VERSION}: restart it \
         without --max-cluster-version"
    )]
    Held { id: NodeId, at: u16 },
    #[error("the cluster version cannot be raised: {0}")]
    Failed(#[from] ServiceError),
}

/// This node's part in the cluster version.
pub(crate) struct ClusterVersion {
    id: NodeId,
    held_at: Option<u16>,
    consensus: Arc<dyn ReplicatedLog>,
    /// Connections to the client ports of all nodes.
    nodes: Arc<Links<Asked, Answer>>,
    /// Read while a member is added, and written while the version is raised, so that neither overlooks the other.
    members: RwLock<()>,
    /// Held by the one attempt that proposes a version.
    proposing: Mutex<()>,
    /// The version that all members allowed when they were last asked.
    rising_to: AtomicU16,
    first_attempt: OnceLock<Instant>,
    first_policy: FirstPolicy,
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
            proposing: Mutex::default(),
            rising_to: AtomicU16::new(0),
            first_attempt: OnceLock::new(),
            first_policy,
        }
    }

    /// The versions of this node.
    pub(crate) fn own(&self) -> NodeVersions {
        let cluster = self.consensus.directory().cluster_version();
        NodeVersions { cluster, supported: CLUSTER_VERSIONS, held_at: self.held_at }
    }

    /// The versions of a node, if it answers.
    async fn of(&self, member: &Member) -> Result<Option<NodeVersions>, Obstacle> {
        if member.id == self.id {
            return Ok(Some(self.own()));
        }
        let asking = async {
            let connection = self.nodes.get(&member.client, TIMEOUT).await?;
            connection.call(&Asked::unauthenticated(Request::Versions)).await
        };
        match timeout(TIMEOUT, asking).await {
            Ok(Ok(Ok(Reply::Versions(versions)))) => Ok(Some(versions)),
            Ok(Err(CallError::Connect { source: error @ WireError::TooOld { .. }, .. })) => {
                Err(Obstacle::TooOld { id: member.id, error })
            }
            _ => Ok(None),
        }
    }

    /// The version to which the cluster may rise without the answer of a member, which may run the previous release.
    fn allowed_unasked(&self) -> u16 {
        let has_waited = self.first_attempt.get().is_some_and(|began| began.elapsed() >= PATIENCE);
        if has_waited { PREVIOUS_CLUSTER_VERSION } else { 0 }
    }

    /// The highest version that these members allow.
    async fn allowed(&self, members: &[Member]) -> Result<u16, Obstacle> {
        let answers = join_all(members.iter().map(|member| self.of(member))).await;
        members.iter().zip(answers).try_fold(self.own().allowed(), |lowest, (member, answer)| {
            match answer?.map(|versions| versions.allowed()) {
                Some(at @ ..PREVIOUS_CLUSTER_VERSION) => Err(Obstacle::Held { id: member.id, at }),
                allowed => Ok(lowest.min(allowed.unwrap_or_else(|| self.allowed_unasked()))),
            }
        })
    }

    /// Checks that a node can join. The version does not rise as long as the result is kept.
    pub(crate) async fn admit(&self, member: &Member) -> Result<RwLockReadGuard<'_, ()>, ServiceError> {
        let steady = self.members.read().await;
        let cluster = self.own().cluster;
        if self.consensus.members().iter().any(|known| known.id == member.id) {
            return Ok(steady);
        }
        let silent = || ServiceError::Unconfirmed(format!("node {} does not report its version", member.id));
        let newest = self.of(member).await.map_err(unconfirmed)?.ok_or_else(silent)?.supported.newest;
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
        let mut has_warned = false;
        while self.own().cluster < self.own().allowed() {
            if self.consensus.leads() {
                drop(self.raise(&entropy).await);
            }
            // Followers too, because the leader may be the one that is too old.
            if !has_warned
                && pause == PAUSE_MAX
                && self.own().cluster < PREVIOUS_CLUSTER_VERSION
                && let Err(obstacle) = self.allowed(&self.consensus.members()).await
            {
                has_warned = true;
                tracing::warn!("{obstacle}");
            }
            pause = match timeout(pause, leadership.changed()).await {
                Ok(Ok(())) => PAUSE_MIN,
                Ok(Err(_)) => return,
                Err(_) => (2 * pause).min(PAUSE_MAX),
            };
        }
    }

    /// Tries to raise the version for a request that needs it. The client is told to retry if the version is rising, or
    /// below that of the previous release. Otherwise, the request is refused.
    pub(crate) async fn require(&self, version: u16, entropy: &Entropy) -> Result<(), ServiceError> {
        let is_rising = || self.own().cluster < version && self.rising_to.load(Ordering::Relaxed) >= version;
        let raising = async {
            if self.own().cluster < version && version <= self.own().allowed() {
                self.raise(entropy).await?;
            }
            // Another attempt may have proposed it.
            while is_rising() {
                sleep(PAUSE_MIN).await;
            }
            Ok(())
        };
        // Clients would repeat a request that waits for a silent member.
        let raised = timeout(ON_DEMAND + 3 * self.consensus.round_trip(), raising).await;
        if self.own().cluster < PREVIOUS_CLUSTER_VERSION || is_rising() {
            return Err(match raised {
                Ok(Err(obstacle)) => unconfirmed(obstacle),
                _ => ServiceError::Unconfirmed("the cluster version is being raised".to_owned()),
            });
        }
        self.consensus.directory().require_version(version).map_err(ServiceError::Declined)
    }

    /// Makes one attempt.
    async fn raise(&self, entropy: &Entropy) -> Result<(), Obstacle> {
        self.first_policy.store(entropy).await?;
        self.first_attempt.get_or_init(Instant::now);
        let members = self.consensus.members();
        let allowed = self.allowed(&members).await;
        self.rising_to.store(*allowed.as_ref().unwrap_or(&0), Ordering::Relaxed);
        let allowed = allowed?;
        if allowed <= self.own().cluster {
            return Ok(());
        }
        let Ok(_proposing) = self.proposing.try_lock() else { return Ok(()) };
        let alone = self.members.try_write();
        // The latest membership, which may not be committed yet.
        let roles =
            self.consensus.roles().await.map_err(|error| ServiceError::Unconfirmed(error.to_string()))?;
        if roles.iter().any(|role| !members.contains(&role.member)) {
            return Ok(());
        }
        let to = if alone.is_ok() { allowed } else { self.allowed_unasked() };
        if to > self.own().cluster {
            // The command ignores the time, so it need not wait until the clocks are compared.
            let request = RequestId::new(self.consensus.time().now_ms, entropy.bits());
            let proposed =
                self.consensus.propose(request, Actor::Node, RaiseClusterVersion { to }.into()).await;
            proposed.map_err(not_taken)?.map_err(refused)?;
            tracing::info!(
                "the cluster version is {to} now: programs that do not support it cannot be members any more"
            );
        }
        Ok(())
    }
}

/// The client's own request has had no effect, and may succeed later.
fn unconfirmed(obstacle: Obstacle) -> ServiceError {
    ServiceError::Unconfirmed(obstacle.to_string())
}

#[cfg(test)]
mod tests {
    use veil_env::network::{Network as _, Pipes};
    use veil_types::VersionRange;
    use veil_wire::{
        connections::Connections,
        frame::Link,
        server::{Caller, Service, serve},
    };

    use super::*;
    use crate::memory_log::SingleNode;

    struct PreviousRelease;

    impl Service for PreviousRelease {
        type Request = Asked;
        type Answer = Answer;

        async fn answer(self: Arc<Self>, _: Caller, _: Asked) -> Answer {
            let supported = VersionRange { oldest: 1, newest: PREVIOUS_CLUSTER_VERSION };
            Ok(Reply::Versions(NodeVersions { cluster: 1, supported, held_at: None }))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_of_the_previous_release_can_join_until_the_version_has_risen() {
        let network = Pipes::default();
        let listener = network.listen("old").await.unwrap();
        tokio::spawn(serve(listener, Link::Client, Arc::new(PreviousRelease), Connections::default()));
        let links = Arc::new(Links::new(Arc::new(network), Link::Client, 1));
        let version = ClusterVersion::new(1, None, Arc::new(SingleNode::new(1)), links, false);
        let (old, entropy) =
            (Member { id: 2, client: "old".to_owned(), cluster: String::new() }, Entropy::from_seed(1));
        assert_eq!(version.allowed(std::slice::from_ref(&old)).await.unwrap(), PREVIOUS_CLUSTER_VERSION);

        let joining = version.admit(&old).await.unwrap();
        for expected in [1, PREVIOUS_CLUSTER_VERSION] {
            version.raise(&entropy).await.unwrap();
            assert_eq!(version.own().cluster, expected);
            sleep(PATIENCE).await;
        }
        drop(joining);
        version.raise(&entropy).await.unwrap();
        assert_eq!(version.own().cluster, CLUSTER_VERSIONS.newest);
        let refused = version.admit(&old).await.unwrap_err().to_string();
        assert!(refused.starts_with("the program of node 2 is too old for this cluster"), "{refused}");
    }
}
