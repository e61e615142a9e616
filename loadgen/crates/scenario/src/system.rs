//! The system that the nodes of a cluster run, and the database in which nodes of Veil may keep their log.

use std::{path::PathBuf, time::Duration};

use veil_types::settings::{Detection, ElectionTiming};

use crate::{NodePrograms, OperationKind, SlowDisk, UserSystem};

/// The system under test, with everything that only it has.
#[derive(Debug, Clone, PartialEq)]
pub enum System {
    /// The user's own, which the scenario describes.
    User(Box<UserSystem>),
    /// Veil.
    Veil(Box<VeilSettings>),
    /// Another store under the load of Veil's simulated users.
    BuiltIn(BuiltInServer),
}

impl System {
    /// The name used in scenarios and reports.
    pub fn name(&self) -> &'static str {
        match self {
            Self::User(_) => "custom",
            Self::Veil(_) => VeilSettings::NAME,
            Self::BuiltIn(server) => server.name(),
        }
    }

    /// The maximum number of nodes with a vote.
    pub fn most_nodes(&self) -> u32 {
        match self {
            Self::User(_) => 9,
            Self::Veil(_) => 5,
            Self::BuiltIn(server) => server.most_nodes(),
        }
    }

    /// The paths that are relative to the scenario file.
    pub(crate) fn paths_mut(&mut self) -> Vec<&mut PathBuf> {
        match self {
            Self::User(system) => vec![&mut system.folder],
            Self::Veil(veil) => {
                let NodePrograms { initial, upgraded } = &mut veil.programs;
                initial.iter_mut().chain(upgraded).collect()
            }
            Self::BuiltIn(_) => Vec::new(),
        }
    }
}

impl From<VeilSettings> for System {
    fn from(settings: VeilSettings) -> Self {
        Self::Veil(Box::new(settings))
    }
}

/// The settings of Veil's nodes.
#[derive(Debug, Clone, PartialEq)]
pub struct VeilSettings {
    /// The number of further nodes without a vote. They seal images, and are numbered after the others.
    pub workers: u32,
    /// Whether links use TLS. Plain TCP is only allowed for nodes on loopback.
    pub tls: bool,
    /// A node whose disk is slow, if one is.
    pub slow_disk: Option<SlowDisk>,
    /// How a node is chosen to seal an image.
    pub policy: Policy,
    /// How much longer each image occupies a sealing thread.
    pub simulated_work: Duration,
    /// Who assigns sealing tasks.
    pub coordinator: Coordinator,
    /// The database in which the nodes keep their log; `None` if they replicate it among themselves.
    pub store: Option<Database>,
    /// The executables of the nodes.
    pub programs: NodePrograms,
}

impl VeilSettings {
    pub(crate) const NAME: &str = "veil";
}

impl Default for VeilSettings {
    fn default() -> Self {
        Self {
            workers: 0,
            tls: true,
            slow_disk: None,
            policy: Policy("health"),
            simulated_work: Duration::ZERO,
            coordinator: Coordinator::default(),
            store: None,
            programs: NodePrograms::default(),
        }
    }
}

/// A server for which the platform has a client, with its settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BuiltInServer {
    /// Servers of etcd.
    Etcd(EtcdSettings),
    /// MariaDB, on one server.
    MariaDb(MariaDbSettings),
    /// Servers of MariaDB that replicate with Galera.
    Galera(GaleraSettings),
}

impl BuiltInServer {
    /// Each with its default settings, in the order in which messages list them.
    pub const ALL: [Self; 3] = [
        Self::Etcd(EtcdSettings::DEFAULT),
        Self::MariaDb(MariaDbSettings::DEFAULT),
        Self::Galera(GaleraSettings::DEFAULT),
    ];

    /// The operations that they support. These need a register and a counter for each grant.
    pub const OPERATIONS: [OperationKind; 7] = [
        OperationKind::Register,
        OperationKind::Seal,
        OperationKind::Discover,
        OperationKind::View,
        OperationKind::Grant,
        OperationKind::DiscoverStale,
        OperationKind::Revoke,
    ];

    /// The name used in scenarios and reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Etcd(_) => "etcd",
            Self::MariaDb(_) => "mariadb",
            Self::Galera(_) => "galera",
        }
    }

    /// The maximum number of nodes.
    pub fn most_nodes(self) -> u32 {
        match self {
            Self::Etcd(_) => 5,
            // A single server, without replication.
            Self::MariaDb(_) => 1,
            Self::Galera(_) => 3,
        }
    }
}

/// The settings of etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EtcdSettings {
    /// How often the leader sends a heartbeat.
    pub heartbeat: Duration,
    /// A follower that has heard nothing for this long starts an election.
    pub election: Duration,
    /// How etcd answers `discover`.
    pub read: EtcdRead,
}

impl EtcdSettings {
    /// etcd's own defaults.
    pub const DEFAULT: Self = Self {
        heartbeat: Duration::from_millis(100),
        election: Duration::from_secs(1),
        read: EtcdRead::Linearizable,
    };
}

/// How etcd reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EtcdRead {
    /// The answer reflects every acknowledged write.
    Linearizable,
    /// Any member answers from what it has applied, which may be outdated: a known bug that the checks must find.
    Serializable,
}

impl EtcdRead {
    /// Both.
    pub const ALL: [Self; 2] = [Self::Linearizable, Self::Serializable];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Serializable => "serializable",
        }
    }
}

/// The settings of MariaDB.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MariaDbSettings {
    /// How a view is taken.
    pub update: MariaDbUpdate,
    /// When the log is written.
    pub flush: MariaDbFlush,
}

impl MariaDbSettings {
    /// The settings with which MariaDB keeps its guarantees.
    pub const DEFAULT: Self = Self { update: MariaDbUpdate::Conditional, flush: MariaDbFlush::Commit };
}

/// How a view is taken from a grant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MariaDbUpdate {
    /// With an update that only applies if a view is left.
    Conditional,
    /// With an update after reading the number of views left: a known bug that the checks must find.
    ReadThenWrite,
}

impl MariaDbUpdate {
    /// Both.
    pub const ALL: [Self; 2] = [Self::Conditional, Self::ReadThenWrite];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Conditional => "conditional",
            Self::ReadThenWrite => "read_then_write",
        }
    }
}

/// When the log of transactions is written to disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MariaDbFlush {
    /// Before a commit is acknowledged.
    Commit,
    /// Once per second: a known bug that the checks must find when the server is killed.
    Second,
    /// Every 45 minutes, the longest interval of MariaDB. Unlike with `Second`, it does not matter when the server is killed.
    Rarely,
}

impl MariaDbFlush {
    /// Every choice, the safe one first.
    pub const ALL: [Self; 3] = [Self::Commit, Self::Second, Self::Rarely];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Commit => "commit",
            Self::Second => "second",
            Self::Rarely => "rarely",
        }
    }
}

/// The settings of Galera.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GaleraSettings {
    /// A node that has been silent for this long is excluded from the cluster.
    pub suspect_timeout: Duration,
    /// Whether a node applies everything that was committed before a question, and only then answers it. Otherwise, the
    /// answer may be outdated: a known bug that the checks must find.
    pub sync_wait: bool,
    /// When each node writes its log. If all nodes are killed together, this has the same effect as for a single
    /// server.
    pub flush: MariaDbFlush,
}

impl GaleraSettings {
    /// Galera's own timeout, and otherwise the settings with which it keeps its guarantees.
    pub const DEFAULT: Self =
        Self { suspect_timeout: Duration::from_secs(5), sync_wait: true, flush: MariaDbFlush::Commit };
}

/// Where the log is.
#[derive(Debug, Clone, PartialEq)]
pub enum Database {
    /// On servers of this system, which the run starts.
    Started(BuiltInServer),
    /// On a server that is running, at this address.
    Existing(String),
}

impl Database {
    /// The systems that a run can start for the log.
    const SYSTEMS: [BuiltInServer; 2] =
        [BuiltInServer::MariaDb(MariaDbSettings::DEFAULT), BuiltInServer::Galera(GaleraSettings::DEFAULT)];

    /// Reads the name of a system, or an address; `None` if it is neither.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let started = Self::SYSTEMS.into_iter().find(|system| system.name() == text).map(Self::Started);
        started.or_else(|| text.starts_with("mysql://").then(|| Self::Existing(text.to_owned())))
    }

    /// Whether its address contains a password.
    pub(crate) fn has_password(&self) -> bool {
        let user = self.text().split_once("://").and_then(|(_, rest)| rest.rsplit_once('@'));
        user.is_some_and(|(user, _)| user.contains(':'))
    }

    /// As it is written in a scenario.
    pub fn text(&self) -> &str {
        match self {
            Self::Started(system) => system.name(),
            Self::Existing(address) => address,
        }
    }

    /// The number of servers that the run starts.
    pub fn servers(&self) -> u32 {
        match self {
            Self::Started(system) => system.most_nodes(),
            Self::Existing(_) => 0,
        }
    }
}

/// The name of a policy by which Veil chooses the node that seals an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy(pub &'static str);

impl Policy {
    /// Those that nodes know.
    pub const ALL: [Self; 6] = [
        Self("health"),
        Self("least_loaded"),
        Self("two_choices"),
        Self("round_robin"),
        Self("random"),
        Self("cpu_load_average"),
    ];

    /// The name in scenarios and in `node.toml`.
    pub fn name(self) -> &'static str {
        self.0
    }
}

/// How Veil's nodes choose who assigns sealing tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Coordinator {
    /// One of [`Self::STRATEGIES`].
    pub strategy: &'static str,
    /// How they notice that the coordinator has failed.
    pub detect: Detection,
    /// The timeouts of an election.
    pub timing: ElectionTiming,
}

impl Coordinator {
    /// The strategies that nodes know.
    pub const STRATEGIES: [&str; 3] = ["raft", "load_bully", "next_in_line"];
}

impl Default for Coordinator {
    fn default() -> Self {
        Self { strategy: "raft", detect: Detection::default(), timing: ElectionTiming::default() }
    }
}
