//! What faults need of a cluster, and which clusters offer it.

use loadgen_cluster::{
    Driver::{self, Docker, Hosts, Kubernetes, Process, Simulated},
    NodeLimits,
    compose::Part,
};

use self::NodeKind::{BuiltIn, Commands, Compose, Image, Manifests, Running, Veil};
use crate::Cluster;

/// What a fault needs to control.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Capability {
    /// Signals and restarts.
    Process,
    /// The CPU limit.
    Cpu,
    /// Links.
    Network,
    /// The free space of the disk.
    DiskSpace,
    /// Reads and writes of the disk.
    Disk,
    /// The power of the machine.
    Power,
    /// Clocks.
    Clock,
    /// The removal and addition of members.
    Membership,
    /// The executable.
    Programs,
    /// Nothing: it runs commands of the scenario.
    Command,
    /// The calls between members.
    Calls,
    /// The HTTP requests of the load.
    Requests,
    /// The controller that replaces the nodes.
    Rollout,
}

/// What a scenario needs for [`Capability::Requests`].
pub(super) const IDEMPOTENT: &str =
    "a request in [client.http] with PUT, DELETE, an Idempotency-Key or idempotent = true";

/// What the nodes of a cluster are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeKind {
    Veil,
    /// Another system that `cluster.system` names.
    BuiltIn,
    /// Programs of another system that are installed on this machine.
    Commands,
    Image,
    Compose,
    Manifests,
    /// Nodes that the run has not started.
    Running,
}

/// Capabilities that these drivers do not offer for these nodes.
struct Gap {
    capabilities: &'static [Capability],
    drivers: &'static [Driver],
    nodes: &'static [NodeKind],
    /// If no driver offers them, this follows the name of the fault.
    reason: &'static str,
}

/// The nodes that a run can start.
const ANY_NODES: &[NodeKind] = &[Veil, BuiltIn, Commands, Image, Compose, Manifests];

/// A cluster offers every capability that is not listed for it.
const GAPS: &[Gap] = &[
    Gap {
        capabilities: &[
            Capability::Process,
            Capability::Cpu,
            Capability::Network,
            Capability::DiskSpace,
            Capability::Disk,
            Capability::Power,
            Capability::Clock,
            Capability::Membership,
            Capability::Programs,
            Capability::Calls,
            Capability::Requests,
            Capability::Rollout,
        ],
        drivers: &Driver::ALL,
        nodes: &[Running],
        reason: "needs nodes that the run starts",
    },
    Gap {
        capabilities: &[Capability::Disk, Capability::Power, Capability::Clock, Capability::Calls],
        drivers: &[Hosts],
        nodes: ANY_NODES,
        reason: "it needs nodes on this machine; use --driver docker",
    },
    Gap {
        capabilities: &[
            Capability::Cpu,
            Capability::DiskSpace,
            Capability::Disk,
            Capability::Power,
            Capability::Clock,
            Capability::Membership,
            Capability::Programs,
            Capability::Calls,
        ],
        drivers: &[Kubernetes],
        nodes: ANY_NODES,
        reason: "pods can only be killed, stopped, paused, cut off, delayed and updated",
    },
    Gap {
        capabilities: &[Capability::Rollout],
        drivers: &[Process, Docker, Hosts, Simulated],
        nodes: ANY_NODES,
        reason: "it needs pods; use --driver kubernetes",
    },
    Gap {
        capabilities: &[Capability::Programs],
        drivers: &[Hosts],
        nodes: ANY_NODES,
        reason: "hosts get a single image",
    },
    Gap {
        capabilities: &[Capability::Programs],
        drivers: &[Simulated],
        nodes: ANY_NODES,
        reason: "simulated nodes are part of this program",
    },
    Gap {
        capabilities: &[Capability::Membership, Capability::Programs],
        drivers: &Driver::ALL,
        nodes: &[BuiltIn],
        reason: "needs nodes of Veil, or of your own system",
    },
    Gap {
        capabilities: &[Capability::Calls, Capability::Requests],
        drivers: &Driver::ALL,
        nodes: &[Veil, BuiltIn],
        reason: "needs nodes of your own system",
    },
    Gap {
        capabilities: &[Capability::Calls, Capability::Requests],
        drivers: &[Simulated],
        nodes: ANY_NODES,
        reason: "only nodes of Veil are simulated",
    },
];

impl Capability {
    fn gaps(self, nodes: NodeKind) -> impl Iterator<Item = &'static Gap> {
        GAPS.iter().filter(move |gap| gap.capabilities.contains(&self) && gap.nodes.contains(&nodes))
    }

    /// Why this driver does not offer it for such nodes.
    pub(crate) fn missing_with(self, driver: Driver, nodes: NodeKind) -> Option<&'static str> {
        self.gaps(nodes).find(|gap| gap.drivers.contains(&driver)).map(|gap| gap.reason)
    }

    /// Why no driver offers it for such nodes.
    pub(crate) fn missing_for(self, nodes: NodeKind) -> Option<&'static str> {
        self.gaps(nodes).find(|gap| gap.drivers == Driver::ALL).map(|gap| gap.reason)
    }

    /// Whether it acts on single calls or requests, and not on a member.
    pub fn is_of_messages(self) -> bool {
        matches!(self, Self::Calls | Self::Requests)
    }

    /// The nodes for which tables list its drivers.
    pub(crate) fn typical_nodes(self) -> NodeKind {
        if self.missing_for(Veil).is_some() { Image } else { Veil }
    }

    /// Which nodes it needs, unless all kinds will do.
    pub fn restriction(self) -> Option<&'static str> {
        ANY_NODES.iter().find_map(|nodes| self.missing_for(*nodes))
    }

    /// Whether a member must have this part for it.
    pub fn needs(self, part: Part) -> bool {
        let uses_disk = matches!(self, Self::DiskSpace | Self::Disk | Self::Power);
        match part {
            Part::Process => true,
            Part::Network => matches!(self, Self::Network | Self::Calls),
            Part::Volume => uses_disk,
            Part::PrivateData => uses_disk || self == Self::Membership,
        }
    }

    /// The limit that has to be set for it: what is wrong, and what is expected.
    pub fn missing_limit(self, limits: &NodeLimits) -> Option<(&'static str, &'static str)> {
        (self == Self::DiskSpace && limits.disk_bytes.is_none()).then_some((
            "fills a disk of limited size, and there is no limit",
            "disk = \"64MiB\" or another size in [cluster]",
        ))
    }

    /// The same for other keys.
    pub(crate) fn missing_key(self, cluster: &Cluster) -> Option<(&'static str, &'static str)> {
        if let (Self::Programs, Some(node)) = (self, cluster.node()) {
            let missing = ("needs a second version", "[node.upgrade] with command, image, env or vars");
            return (!node.has_upgrade()).then_some(missing);
        }
        let is_isolated = cluster.is_isolated();
        if self == Self::Calls && cluster.node_kind() == Commands && !is_isolated {
            return Some(("needs to see the calls between nodes", "node.network = \"isolated\""));
        }
        if self == Self::Requests && cluster.idempotent_requests().is_empty() {
            return Some(("needs an idempotent write", IDEMPOTENT));
        }
        if self == Self::Programs
            && cluster.veil().is_none_or(|veil| veil.programs.initial == veil.programs.upgraded)
        {
            return Some((
                "needs two executables",
                "cluster.program or cluster.upgrade_to to name another one",
            ));
        }
        None
    }

    /// Whether it uses the faulty file system in this cluster.
    pub fn needs_mount(self, cluster: &Cluster) -> bool {
        let has_volume = cluster.driver == Docker
            && cluster.limits.disk_bytes.is_some()
            && matches!(cluster.node_kind(), Veil | Image);
        matches!(cluster.driver, Process | Docker)
            && (matches!(self, Self::Disk | Self::Power) || (self == Self::DiskSpace && !has_volume))
    }

    /// Whether chaos uses it unasked. These work on any machine, and seeds keep their schedules.
    pub(crate) fn is_drawn_by_default(self, cluster: &Cluster) -> bool {
        match self {
            Self::Clock => cluster.driver == Simulated,
            Self::Membership => cluster.node().is_none_or(|node| node.has_replacement()),
            _ => !self.needs_mount(cluster),
        }
    }
}
