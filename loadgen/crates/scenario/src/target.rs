//! When faults are injected, and into which nodes.

use std::{fmt, time::Duration};

use loadgen_cluster::process_name;
use veil_types::{NodeId, text::folded};

use crate::{
    Cluster, System,
    custom::Source,
    fault::{FaultKind, NodeKind, SERVICE_PREFIX},
};

/// The nodes at which a fault is injected. They are selected when it is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The node that leads at that moment.
    Leader,
    /// The node that assigns sealing tasks at that moment.
    Coordinator,
    /// Any node, drawn from the seed.
    Random,
    /// Node `n1`, `n2`, … Numbers from 2^62 on stand for targets and faults that have no variant, such as `follower`.
    Node(u64),
    /// As many nodes as the cluster can lose, drawn from the seed.
    Minority,
    /// One node more than the cluster can lose.
    Majority,
    /// Every node at once.
    All,
    /// A peer process, drawn from the seed.
    Peer,
    /// Server `d1`, `d2`, … of the database with the log.
    Database(u64),
}

impl Target {
    /// The number of targets in a cluster of `nodes`.
    pub fn count(self, nodes: usize) -> usize {
        match self {
            Self::Leader | Self::Coordinator | Self::Random | Self::Peer | Self::Database(_) => 1,
            Self::Node(_) => self.extended_count(nodes).unwrap_or(1),
            Self::Minority => nodes.saturating_sub(1) / 2,
            Self::Majority => nodes / 2 + 1,
            Self::All => nodes,
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leader => f.write_str("leader"),
            Self::Coordinator => f.write_str("coordinator"),
            Self::Random => f.write_str("random"),
            Self::Node(number) => match self.extended() {
                Some(selector) => write!(f, "{selector}"),
                None => write!(f, "n{number}"),
            },
            Self::Minority => f.write_str("minority"),
            Self::Majority => f.write_str("majority"),
            Self::All => f.write_str("all"),
            Self::Peer => f.write_str("peer"),
            Self::Database(number) => write!(f, "d{number}"),
        }
    }
}

/// One entry of the fault schedule.
#[derive(Debug, Clone, PartialEq)]
pub struct Fault {
    /// When the fault is due, from the start of the first stage.
    pub at: Duration,
    /// The maximum random delay, which has not been drawn yet; see [`Scenario::settle`](crate::Scenario::settle).
    pub spread: Duration,
    /// Whether it waits for something when it is due.
    pub when: When,
    /// The type of the fault, with its settings.
    pub kind: FaultKind,
    /// The nodes into which it is injected.
    pub target: Target,
    /// How long after its injection was requested it is healed; `None` at the end of the load.
    pub heal: Option<Duration>,
}

/// What a fault waits for when it is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum When {
    /// Nothing: it is injected as soon as it is due.
    #[default]
    Due,
    /// The cluster is healthy: no other fault is active, every node answers and knows the same leader, and none lags
    /// behind.
    Healthy,
}

impl When {
    /// The names that scenarios may use, in the order in which messages list them. `whole` is the former name of
    /// `healthy`: recorded runs contain it.
    pub const NAMES: [(&'static str, Self); 3] =
        [("due", Self::Due), ("healthy", Self::Healthy), ("whole", Self::Healthy)];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Due => "due",
            Self::Healthy => "healthy",
        }
    }
}

/// The maximum number of faults. More are probably due to a wrong unit in `every`.
pub(crate) const MAX_FAULTS: usize = 1000;

impl Cluster {
    fn source(&self) -> Option<&Source> {
        self.custom.as_ref().map(|custom| &custom.node.source)
    }

    pub(crate) fn node_kind(&self) -> NodeKind {
        match self.source() {
            _ if self.is_running() => NodeKind::Running,
            None if self.system == System::Veil => NodeKind::Veil,
            None => NodeKind::BuiltIn,
            Some(Source::Commands) => NodeKind::Commands,
            Some(Source::Image(_)) => NodeKind::Image,
            Some(Source::Compose { .. }) => NodeKind::Compose,
        }
    }

    /// The node that is called `n2`, or those that are replicas of a Compose service.
    pub(crate) fn nodes_named(&self, name: &str) -> Vec<NodeId> {
        let ids = 1..=u64::from(self.nodes);
        if let Some(node) = ids.clone().find(|node| process_name(*node) == folded(name)) {
            return vec![node];
        }
        let Some(Source::Compose { services, .. }) = self.source() else { return Vec::new() };
        let name = name.strip_prefix(SERVICE_PREFIX).unwrap_or(name);
        ids.zip(services).filter(|(_, service)| *service == name).map(|(node, _)| node).collect()
    }

    /// Whether this may be the name of a service. Only a run reads the Compose files.
    pub(crate) fn may_have_service(&self, name: &str) -> bool {
        let name = name.strip_prefix(SERVICE_PREFIX).unwrap_or(name);
        let is_valid =
            !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        is_valid && self.node_kind() == NodeKind::Compose
    }
}
