//! When faults are injected, and into which nodes.

use std::{fmt, time::Duration};

use crate::{Cluster, System, custom::Source, fault::FaultKind};

/// The nodes at which a fault is injected. They are selected when it is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The node that leads at that moment.
    Leader,
    /// The node that assigns sealing tasks at that moment.
    Coordinator,
    /// Any node, drawn from the seed.
    Random,
    /// Node `n1`, `n2`, …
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
            Self::Leader
            | Self::Coordinator
            | Self::Random
            | Self::Node(_)
            | Self::Peer
            | Self::Database(_) => 1,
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
            Self::Node(number) => write!(f, "n{number}"),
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

/// The minimum number of nodes for faults that split the cluster or replace a node.
const LEAST_NODES: u32 = 3;

/// What the cluster lacks for a fault, and what was expected; `None` if it lacks nothing.
pub(crate) fn lacks(kind: FaultKind, cluster: &Cluster) -> Option<(&'static str, String)> {
    if kind.has_one_target() && cluster.nodes < LEAST_NODES {
        return Some(("needs other nodes", format!("cluster.nodes to be at least {LEAST_NODES}")));
    }
    if kind.has_one_target() && cluster.workers > 0 {
        return Some(("cannot be combined with workers", "cluster.workers to be 0".to_owned()));
    }
    let has_volume =
        cluster.custom.as_ref().is_some_and(|custom| matches!(custom.node.source, Source::Image(_)));
    if cluster.system != System::Veil
        && !kind.suits_any_system()
        && !(has_volume && matches!(kind, FaultKind::DiskFull(_)))
    {
        let suited = FaultKind::each().into_iter().filter(|kind| kind.suits_any_system());
        let suited: Vec<_> = suited.map(|kind| kind.name()).collect();
        return Some(("needs nodes of Veil", format!("one of {}", suited.join(", "))));
    }
    if matches!(kind, FaultKind::Upgrade(_)) && cluster.programs.initial == cluster.programs.upgraded {
        return Some((
            "needs two executables",
            "cluster.program or cluster.upgrade_to to name another one".to_owned(),
        ));
    }
    kind.lacks(&cluster.limits).map(|(wrong, expected)| (wrong, expected.to_owned()))
}
