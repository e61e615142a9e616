//! The settings with which a driver starts a cluster, and the numbers and names of a run's processes.

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use serde::{Deserialize, Serialize};

/// How nodes are started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum Driver {
    /// Each node is a process of this machine.
    Process,
    /// Each node is a container with an address of its own.
    Docker,
    /// Each node is a container on one of several machines.
    Hosts,
    /// Each node is a pod, in a new namespace of kubectl's current context.
    Kubernetes,
    /// All nodes run in one deterministic simulation.
    Simulated,
}

impl Driver {
    /// Every driver, in the order in which messages list them.
    pub const ALL: [Self; 5] = [Self::Process, Self::Docker, Self::Hosts, Self::Kubernetes, Self::Simulated];

    /// The name used in scenarios and reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Process => "process",
            Self::Docker => "docker",
            Self::Hosts => "hosts",
            Self::Kubernetes => "kubernetes",
            Self::Simulated => "simulated",
        }
    }
}

/// A node whose disk is slow during the whole run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlowDisk {
    /// The id of the node whose disk is slow.
    pub node: u32,
    /// How much longer each sync takes.
    pub sync: Duration,
}

/// What faults will do to the links of a cluster, so that the driver can prepare for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LinkNeeds {
    /// Nothing: connections are direct.
    None,
    /// Links are cut.
    Cuts,
    /// Links are slow or lose packets, and may also be cut.
    Shapes,
    /// Connections are broken, and links may also be slow or cut.
    Breaks,
}

/// The executables of nodes: `veil`, `loadgen` or `evaluation` of any release. `None` stands for that of the run.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodePrograms {
    /// The one with which nodes start.
    pub initial: Option<PathBuf>,
    /// The one to which they are upgraded.
    pub upgraded: Option<PathBuf>,
}

/// One of the [`NodePrograms`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ProgramStage {
    /// The one with which nodes start.
    Initial,
    /// The one to which they are upgraded.
    #[default]
    Upgraded,
}

impl NodePrograms {
    /// The executable of a stage, if the run's own is `own`.
    pub fn of<'a>(&'a self, stage: ProgramStage, own: &'a Path) -> &'a Path {
        let named = match stage {
            ProgramStage::Initial => &self.initial,
            ProgramStage::Upgraded => &self.upgraded,
        };
        named.as_deref().unwrap_or(own)
    }

    /// Those that are set, with their keys in a scenario.
    pub fn named(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        let both = [("program", &self.initial), ("upgrade_to", &self.upgraded)];
        both.into_iter().filter_map(|(key, program)| Some((key, program.as_deref()?)))
    }
}

/// A machine with a Docker engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    /// The address of the engine, as seen from this machine: `unix:///run/b.sock`, `tcp://10.0.0.2:2376` or
    /// `ssh://root@10.0.0.2`.
    pub engine: String,
    /// For an engine at a `tcp://` address that speaks TLS: the folder with `ca.pem`, `cert.pem` and `key.pem`.
    pub certificates: Option<PathBuf>,
    /// Its address in the network that connects all hosts and this machine.
    pub address: IpAddr,
    /// The engine's socket on the host itself.
    pub socket: PathBuf,
}

impl Host {
    /// The default path of an engine's socket.
    pub const SOCKET: &str = "/var/run/docker.sock";
}

/// What each node may use, according to the scenario. An absent value means that there is no limit.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize)]
pub struct NodeLimits {
    /// CPU time, in cores. Can be a fraction.
    pub cpus: Option<f64>,
    /// Memory in bytes, without swap.
    pub memory_bytes: Option<u64>,
    /// The size of the data volume, in bytes.
    pub disk_bytes: Option<u64>,
}

/// The number of the first peer process. Nodes have lower ones.
pub const FIRST_PEER: u64 = 1001;

/// The number of the first server of the database with the log. Peer processes have lower ones.
pub const FIRST_DATABASE: u64 = 2001;

/// The number of the first Compose container that is not a node.
const FIRST_SERVICE: u64 = 3001;

/// What a number stands for in recordings, and in the traits of drivers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberKind {
    /// A node of the system.
    Node,
    /// A process with the peers of simulated users.
    Peer,
    /// A server of the database with the log.
    Database,
    /// A Compose container that is not a node.
    Service,
}

impl MemberKind {
    /// That of the member with this number.
    pub fn of(number: u64) -> Self {
        match number {
            FIRST_SERVICE.. => Self::Service,
            FIRST_DATABASE.. => Self::Database,
            FIRST_PEER.. => Self::Peer,
            _ => Self::Node,
        }
    }

    /// The number of the member of this kind with this index, from 0.
    pub const fn number(self, index: u64) -> u64 {
        index
            + match self {
                Self::Node => 1,
                Self::Peer => FIRST_PEER,
                Self::Database => FIRST_DATABASE,
                Self::Service => FIRST_SERVICE,
            }
    }

    /// The numbers of the members of this kind, in order.
    pub fn numbers(self) -> impl Iterator<Item = u64> {
        self.number(0)..
    }
}

/// The name of a process, by its number: `n1` is a node, `p1` a peer process, `d1` a server of the database.
pub fn process_name(number: u64) -> String {
    match MemberKind::of(number) {
        MemberKind::Node => format!("n{number}"),
        MemberKind::Peer => format!("p{}", number - FIRST_PEER + 1),
        MemberKind::Database => format!("d{}", number - FIRST_DATABASE + 1),
        MemberKind::Service => format!("s{}", number - FIRST_SERVICE + 1),
    }
}
