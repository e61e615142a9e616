//! The capabilities of drivers: control of nodes, of the links between them, and of their disks and clocks. Also the
//! description that a driver gives of its cluster.

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
    future::ready,
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use loadgen_calls::control::{Command, Event};
use rustix::process::Pid;
use serde::{Deserialize, Serialize};
use veil_env::{
    disk::DiskTrouble,
    network::{Network, Tcp},
};
use veil_types::{Member, NodeId};

use crate::{
    DriverError, DriverFuture, NodeLimits, ProgramStage,
    access::NodeAccess,
    compose::MissingPart,
    disk::FaultyDisks,
    error::LocalError,
    evidence::Observation,
    link::{DirectedLink, Shape, Traffic},
    operator::Action,
    pool::Launcher,
    supervision::Supervision,
};

/// Administers a system.
pub trait Operator: Send + Sync {
    /// Performs an action. One that the system does not need succeeds.
    fn perform(&self, action: Action, node: NodeId) -> DriverFuture<'_>;

    /// Whether an empty node is known to get its data back from the others.
    fn can_replace(&self) -> bool;

    /// Starts a node whose data was deleted, and has the others take it in.
    fn rejoin<'a>(&'a self, cluster: &'a dyn Cluster, node: NodeId) -> DriverFuture<'a>;

    /// What the fault of this name, and membership changes, have done at a node since the last call.
    fn take_effects(&self, fault: &str, node: NodeId) -> Vec<Observation>;
}

/// Starts, ends and slows nodes.
pub trait NodeControl {
    /// Ends a node as abruptly as a power cut would. Fails if it is already down, or has ended by itself.
    fn kill(&self, node: NodeId) -> DriverFuture<'_>;

    /// Asks a node to end, and waits until it has. Fails if it is already down.
    fn stop(&self, node: NodeId) -> DriverFuture<'_>;

    /// Starts a stopped node with its existing storage, and waits until it listens.
    fn restart(&self, node: NodeId) -> DriverFuture<'_>;

    /// Pauses a node.
    fn pause(&self, node: NodeId) -> DriverFuture<'_>;

    /// Resumes a paused node.
    fn resume(&self, node: NodeId) -> DriverFuture<'_>;

    /// Removes all data of a node that is down. It will not found a cluster when it is started.
    fn wipe(&self, node: NodeId) -> DriverFuture<'_>;

    /// Limits a node to a share of one CPU. `None` restores its original limit.
    fn throttle(&self, node: NodeId, share: Option<f64>) -> DriverFuture<'_>;
}

/// Cuts, slows and tests links.
pub trait LinkControl {
    /// Changes the properties of these links.
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a>;

    /// The current properties of a link, as set by [`LinkControl::change_links`].
    fn shape(&self, link: DirectedLink) -> Shape;

    /// How long it currently takes to connect from one node to the cluster port of another, until that node says hello;
    /// `None` if it fails.
    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>>;

    /// Ends the connections between the ends of a link for good, whichever has opened them: with a reset, or so that
    /// nothing arrives. New ones work.
    fn drop_connections(&self, _: DirectedLink, _is_reset: bool) -> DriverFuture<'_> {
        Box::pin(ready(Err(DriverError::new("this driver cannot drop connections"))))
    }

    /// What has happened to the system's own traffic on a link so far; `None` if the driver cannot count it.
    fn traffic(&self, _: DirectedLink) -> BoxFuture<'_, Option<Traffic>> {
        Box::pin(ready(None))
    }

    /// How the ends of a link were seen to talk where faults have no effect, with the remedy.
    fn bypass(&self, _: DirectedLink) -> BoxFuture<'_, Option<String>> {
        Box::pin(ready(None))
    }
}

/// Observes the calls between members, and breaks them.
pub trait CallControl: Sync {
    /// Carries out a command, and returns what has happened since the last one.
    fn execute(&self, command: Command) -> DriverFuture<'_, Vec<Event>>;
}

/// Fills the disks of nodes.
pub trait DiskControl: Sync {
    /// Fills up a node's disk.
    fn fill(&self, node: NodeId) -> DriverFuture<'_>;

    /// Frees the space again. If the node has ended in the meantime, it is restarted.
    fn free(&self, node: NodeId) -> DriverFuture<'_>;
}

/// Exchanges the executables of nodes.
pub trait ProgramControl: Sync {
    /// Chooses the executable with which a node that is down will start. Its data stays.
    fn install(&self, node: NodeId, stage: ProgramStage) -> DriverFuture<'_>;
}

/// Replaces all nodes, as a deploy does.
pub trait Rollout: Sync {
    /// Begins that.
    fn begin(&self) -> DriverFuture<'_>;

    /// Waits until the old nodes have ended, and the new ones are ready.
    fn finish(&self) -> DriverFuture<'_>;
}

/// Sets the clocks of nodes.
pub trait ClockControl: Sync {
    /// Makes the clocks of a node wrong, or [right](WrongClock::RIGHT) again.
    fn set_clock(&self, node: NodeId, clock: WrongClock) -> DriverFuture<'_>;
}

/// Breaks machines in ways that go beyond ending a process.
pub trait MachineControl: Sync {
    /// Cuts the power of a node's machine. Unlike [`NodeControl::kill`], this closes no connections, so the other sides
    /// do not notice. [`NodeControl::restart`] restores the power.
    fn cut_power(&self, node: NodeId) -> DriverFuture<'_>;

    /// Makes writes to a node's disk hang or fail. `None` heals the disk.
    fn disturb_disk(&self, node: NodeId, trouble: Option<DiskTrouble>) -> DriverFuture<'_>;

    /// Flips a bit in a node's data.
    fn flip_bit(&self, node: NodeId) -> DriverFuture<'_>;

    /// Starts a node that is down, as [`NodeControl::restart`] does. Returns whether the node accepts its data. If not,
    /// it stays down.
    fn try_restart(&self, node: NodeId) -> DriverFuture<'_, bool>;
}

/// An error of a node's clocks.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct WrongClock {
    /// How far the time of day is ahead, milliseconds.
    pub off_ms: i64,
    /// How fast time passes; 1 is correct.
    pub rate: f64,
    /// Whether the time of day stands still, while timers go on.
    pub stopped: bool,
}

impl WrongClock {
    /// A correct clock: this heals a wrong one.
    pub const RIGHT: Self = Self { off_ms: 0, rate: 1.0, stopped: false };
}

/// The state that a node reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeState {
    /// The latest term that it knows.
    pub term: u64,
    /// The leader of that term, if it knows one.
    pub leader: Option<NodeId>,
    /// The index of the last log entry that it has applied.
    pub applied: u64,
}

/// The resources that a node uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Usage {
    /// Processor time since the node was started.
    pub cpu: Duration,
    /// Memory, bytes.
    pub memory_bytes: u64,
}

/// Asks nodes of another system than Veil for their state.
pub trait NodeStates: Send + Sync {
    /// The state of a node, or `None` if it does not answer. Callers set the time limit.
    fn state(&self, node: NodeId) -> BoxFuture<'_, Option<NodeState>>;

    /// Whether the terms are the system's own. Otherwise they only order the leaders, and are not recorded.
    fn has_terms(&self) -> bool {
        true
    }

    /// If states are remembered answers: the last time at which this node certainly did not lead, and when it was first
    /// named as the leader after that.
    fn elected(&self, _: NodeId) -> Option<(Option<tokio::time::Instant>, tokio::time::Instant)> {
        None
    }

    /// Says that the leader may change now.
    fn hurry(&self) {}
}

/// A cluster that a run has started.
///
/// Dropping it ends every node. Only configurations and logs remain, and the nodes' data and keys if these are kept.
pub trait Cluster: NodeControl + LinkControl + fmt::Debug + Send + Sync {
    /// All members with their addresses for other nodes, whether or not they are running.
    fn members(&self) -> &[Member];

    /// The containers that are not nodes, with their [numbers](crate::MemberKind::Service) and the names of their
    /// Compose services. They can be controlled like nodes, and have links.
    fn services(&self) -> Vec<(NodeId, String)> {
        Vec::new()
    }

    /// Whether a service has exited, and will not be restarted.
    fn has_exited(&self, _: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(ready(false))
    }

    /// What keeps faults from single nodes or services.
    fn missing_parts(&self) -> &[MissingPart] {
        &[]
    }

    /// How many processes a node has; `None` if the driver cannot tell.
    fn processes(&self, _: NodeId) -> BoxFuture<'_, Option<usize>> {
        Box::pin(ready(None))
    }

    /// What faults have done to a node since the last call, apart from traffic, processes and CPU time. The run calls it
    /// after each injection and each heal, and attributes the result to that fault.
    fn take_effects(&self, _: NodeId) -> BoxFuture<'_, Vec<Observation>> {
        Box::pin(ready(Vec::new()))
    }

    /// The file systems under the nodes' data folders, if they are mounted.
    fn faulty_disks(&self) -> Option<&dyn FaultyDisks> {
        None
    }

    /// The calls between members, if they are observed.
    fn calls(&self) -> Option<&dyn CallControl> {
        None
    }

    /// Whether a [stop](NodeControl::stop) in progress has sent its signal. A container engine can take seconds for that.
    fn has_signalled(&self, _: NodeId) -> bool {
        true
    }

    /// The first step of a power cut: stops a node without waiting for its disk. Where the driver can, its links are
    /// silent until its restart.
    fn halt(&self, node: NodeId) -> DriverFuture<'_> {
        self.pause(node)
    }

    /// If a node has exited unasked, marks it as down, and returns the end of its log.
    fn reap(&self, _: NodeId) -> BoxFuture<'_, Option<String>> {
        Box::pin(ready(None))
    }

    /// How members that exit are started again, if the driver can do that.
    fn supervision(&self) -> Option<&dyn Supervision> {
        None
    }

    /// How commands run inside members, if these are containers.
    fn exec(&self) -> Option<&dyn crate::exec::Exec> {
        None
    }

    /// The processes of a node on this machine.
    fn pids(&self, _: NodeId) -> BoxFuture<'_, Vec<Pid>> {
        Box::pin(ready(Vec::new()))
    }

    /// The folders of this machine that hold a node's data.
    fn data_folders(&self, _: NodeId) -> BoxFuture<'_, Vec<PathBuf>> {
        Box::pin(ready(Vec::new()))
    }

    /// The nodes' disks, if each has one of its own.
    fn disks(&self) -> Option<&dyn DiskControl> {
        None
    }

    /// The nodes' executables, if they can be exchanged.
    fn programs(&self) -> Option<&dyn ProgramControl> {
        None
    }

    /// The rolling updates of the nodes, if they are pods.
    fn rollout(&self) -> Option<&dyn Rollout> {
        None
    }

    /// The nodes' clocks, if each has its own.
    fn clocks(&self) -> Option<&dyn ClockControl> {
        None
    }

    /// The nodes' machines, if each has one that can be broken.
    fn machines(&self) -> Option<&dyn MachineControl> {
        None
    }

    /// How load generators reach the nodes from outside.
    fn access(&self) -> NodeAccess;

    /// The routes of load generators, if they always run [inside](Self::inside) and have others than the run.
    fn routes_inside(&self) -> Option<HashMap<String, String>> {
        None
    }

    /// Fetches the wrong answers that such load generators have seen so far.
    fn catch_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }

    /// The network that carries bytes to the nodes from outside, below TLS and routes.
    fn transport(&self) -> Arc<dyn Network> {
        Arc::new(Tcp::default())
    }

    /// The network over which the run itself reaches the nodes.
    ///
    /// # Errors
    /// When the certificates of the cluster cannot be used.
    fn network(&self) -> Result<Arc<dyn Network>, DriverError> {
        Ok(self.access().over(self.transport()).map_err(LocalError::Tls)?)
    }

    /// A way of starting load generators inside the nodes' network, if there is a separate one. They can read these
    /// folders under the same paths.
    fn inside(&self, _folders: Vec<PathBuf>) -> Option<Box<dyn Launcher>> {
        None
    }

    /// How nodes of another system than Veil are asked for their state.
    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        None
    }

    /// How the system is administered, if it can be.
    fn operator(&self) -> Option<Arc<dyn Operator>> {
        None
    }

    /// What a node uses, if it is up, and does not report that itself.
    fn usage(&self, _node: NodeId) -> BoxFuture<'_, Option<Usage>> {
        Box::pin(ready(None))
    }

    /// Nodes that were killed because they ran out of memory, and are still down.
    fn out_of_memory(&self) -> BoxFuture<'_, Vec<NodeId>> {
        Box::pin(ready(Vec::new()))
    }

    /// The first member that has exited by itself; or the first panic of a task, if the nodes run in this process.
    fn crash(&self) -> Option<crate::Crash> {
        None
    }

    /// A description of the cluster for the run directory.
    fn describe(&self) -> Description;

    /// Stops all nodes, and collects their logs.
    fn end(&self) -> BoxFuture<'_, ()>;
}

/// [`Description::links`] if nothing is between the nodes. Runs store it.
pub const DIRECT: &str = "direct";
/// The same if the link proxy is.
pub const PROXIED: &str = "every link through the link proxy";
/// The same for nodes on other hosts.
pub const PROXIED_TO_HOSTS: &str = "every link through the link proxy on the machine of the run";
/// The same for containers whose packets cannot be filtered.
pub const PROXIED_UNFILTERED: &str =
    "every link through the link proxy: no packet filter can be set from here";

/// The description of a cluster.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Description {
    /// Engine, image and network, if nodes are containers.
    pub containers: Option<Containers>,
    /// The resource limits of each node, if there are any.
    pub limits: Option<NodeLimits>,
    /// How links are routed, cut and shaped, in words.
    pub links: &'static str,
    /// How many bytes the nodes have sent each other so far, if the driver counts them.
    pub cluster_bytes: Option<u64>,
    /// The names of the nodes' containers.
    pub container_names: BTreeMap<NodeId, String>,
    /// The version that the servers of another system report.
    pub server_version: Option<String>,
}

/// How the nodes' containers were created.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Containers {
    /// The engine and its versions: `Docker 20.10.24, API 1.41`.
    pub engine: String,
    /// The image's id: `sha256:…`.
    pub image: String,
    /// The image's size, bytes.
    pub image_bytes: u64,
    /// The network between the nodes.
    pub network: String,
    /// The subnet of this network, such as `172.30.0.0/24`.
    pub subnet: String,
    /// The containers of the load generators, if these ran inside this network.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub generators: Vec<String>,
}
