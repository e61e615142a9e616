//! The node's configuration file.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod addresses;
mod certificates;
mod coordinator;
#[cfg(feature = "sql")]
pub mod database;
mod error;
mod legacy;
mod settings;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

pub use self::{
    certificates::{TlsFileError, TlsFiles},
    coordinator::CoordinatorConfig,
    error::ConfigError,
    settings::{ExperimentConfig, LimitsConfig, RaftConfig, SealingConfig, Timing},
};
use veil_crypto::identity::ClusterKeys;
use veil_directory::Quotas;
use veil_env::{
    files::{resolve, text},
    network::loopback::is_loopback,
};
pub use veil_types::settings::Route;
use veil_types::{Member, NodeId, StoredFormat};

/// The versions of `node.toml`, and of the keys that it names. A file without the key `version` has version 2, or 1 if it
/// says `peer` instead of `cluster`.
pub const CONFIG_FORMAT: StoredFormat = StoredFormat { name: "node.toml", oldest: 1, written: 2 };

/// The content of `node.toml`. Unknown keys are errors.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// The node ID, unique in the cluster and never reused.
    pub id: NodeId,
    /// The folder for log and snapshots. A relative path starts at the folder of this file.
    pub data: PathBuf,
    /// The file with the cluster's keys, which is the same for all nodes. A relative path starts at the
    /// folder of this file.
    pub cluster_key: PathBuf,
    /// Whether this node bootstraps the cluster, which it does only once. Set it on exactly one node.
    #[serde(default)]
    pub bootstrap: bool,
    /// Lets a supervisor hold the ports while the node is down (`SO_REUSEPORT`).
    #[serde(default)]
    pub shared_port: bool,
    /// Use plain TCP instead of TLS. Only allowed on loopback.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain: bool,
    /// The database that keeps the log: `mysql://USER:PASSWORD@HOST:PORT/NAME`. Without it, the nodes replicate the log among
    /// themselves. Set it to the same on all nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store: Option<String>,
    /// The addresses at which this node listens.
    pub listen: Listen,
    /// The files for TLS. Required unless `plain` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<TlsFiles>,
    /// The initial cluster members, including this node.
    #[serde(default, rename = "member")]
    pub members: Vec<Member>,
    /// Addresses of other nodes that are reached through another address, such as a proxy.
    #[serde(default, rename = "route", skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<Route>,
    /// Timing and limits of Raft.
    #[serde(default)]
    pub raft: RaftConfig,
    /// The sealing threads.
    #[serde(default)]
    pub sealing: SealingConfig,
    /// Who assigns sealing tasks.
    #[serde(default, skip_serializing_if = "CoordinatorConfig::is_default")]
    pub coordinator: CoordinatorConfig,
    /// Limits for clients.
    #[serde(default, skip_serializing_if = "LimitsConfig::is_default")]
    pub limits: LimitsConfig,
    /// The initial quotas, if this node bootstraps the cluster. Later, use `veil cluster limits --set`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quotas: Option<Quotas>,
    /// Artificial delays for experiments.
    #[serde(default, skip_serializing_if = "ExperimentConfig::is_nothing")]
    pub experiment: ExperimentConfig,
}

/// The addresses at which a node listens. With port 0, it takes a free port and reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Listen {
    /// The address for clients.
    pub client: String,
    /// The address for other nodes.
    pub cluster: String,
    /// The address for health checks and metrics. Without it, there is no HTTP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<String>,
    /// Further host names that HTTP requests may use, besides IP addresses, `localhost` and the hosts in this
    /// file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub http_hosts: Vec<String>,
}

/// Maximum size of the configuration and of a key file, bytes.
const FILE_LIMIT: u64 = 1 << 20;

impl NodeConfig {
    /// The configuration of a member, with the default for every key that has one. The node listens at the member's
    /// addresses.
    pub fn of(member: &Member) -> Self {
        Self {
            id: member.id,
            data: PathBuf::from("data"),
            cluster_key: PathBuf::from("cluster.key"),
            bootstrap: false,
            shared_port: false,
            plain: false,
            store: None,
            listen: Listen {
                client: member.client.clone(),
                cluster: member.cluster.clone(),
                http: None,
                http_hosts: Vec::new(),
            },
            tls: None,
            members: Vec::new(),
            routes: Vec::new(),
            raft: RaftConfig::default(),
            sealing: SealingConfig::default(),
            coordinator: CoordinatorConfig::default(),
            limits: LimitsConfig::default(),
            quotas: None,
            experiment: ExperimentConfig::default(),
        }
    }

    /// Reads and checks a configuration file.
    ///
    /// # Errors
    /// If the file cannot be read, or its content is invalid.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let io = |source| ConfigError::Io { path: path.to_owned(), source };
        let text = text::read_toml(path, FILE_LIMIT).map_err(io)?;
        let mut config = Self::parse(&text, path)?;
        let in_file = |problem| ConfigError::In { path: path.to_owned(), problem: Box::new(problem) };
        let checked =
            config.check().and_then(|()| config.check_addresses()).and_then(|()| config.check_links());
        checked.map_err(in_file)?;
        // This way, a folder with configuration, keys and data works from any current directory.
        let folder = path.parent().unwrap_or(Path::new(""));
        let tls =
            config.tls.iter_mut().flat_map(|tls| [&mut tls.certificate, &mut tls.key, &mut tls.authority]);
        for file in tls.chain([&mut config.data, &mut config.cluster_key]) {
            *file = resolve(folder, file).map_err(io)?;
        }
        Ok(config)
    }

    fn parse(text: &str, path: &Path) -> Result<Self, ConfigError> {
        #[derive(Deserialize)]
        struct Head {
            version: Option<u32>,
        }
        let syntax = |mut reason: toml::de::Error| {
            reason.set_input(Some(text));
            ConfigError::Syntax { path: path.to_owned(), reason: Box::new(reason) }
        };
        // The rest of a newer file may have unknown keys.
        let Head { version } = toml::from_str(text).map_err(syntax)?;
        let checked = version.map_or(Ok(()), |version| CONFIG_FORMAT.check(version));
        checked.map_err(|other| ConfigError::Io { path: path.to_owned(), source: other.into() })?;
        let mut file = toml::de::DeTable::parse(text).map_err(syntax)?;
        file.get_mut().remove("version");
        let is_first = legacy::rename_peer(file.get_mut());
        let mut config = Self::deserialize(toml::de::Deserializer::from(file)).map_err(syntax)?;
        if is_first {
            // That version had no such limit.
            config.raft.keep_entries = config.raft.keep_entries.max(config.raft.snapshot_every);
        }
        Ok(config)
    }

    /// Reads the cluster's keys.
    ///
    /// # Errors
    /// If the file cannot be read, or contains something else.
    pub fn cluster_keys(&self) -> Result<ClusterKeys, ConfigError> {
        let path = &self.cluster_key;
        let text = text::read_lines(path, FILE_LIMIT)
            .map_err(|source| ConfigError::NoClusterKey { path: path.clone(), source })?;
        ClusterKeys::from_text(&text)
            .map_err(|source| ConfigError::BadClusterKey { path: path.clone(), source })
    }

    /// Checks values, except for addresses.
    ///
    /// # Errors
    /// If a value is invalid. The error names it.
    pub fn check(&self) -> Result<(), ConfigError> {
        let own = self.members.iter().filter(|member| member.id == self.id).count();
        if !self.members.is_empty() && own != 1 {
            return Err(ConfigError::value(
                "member",
                format!("a list with {own} entries of id {}", self.id),
                "exactly one entry for this node",
            ));
        }
        let distinct: BTreeSet<_> = self.members.iter().map(|member| member.id).collect();
        if distinct.len() != self.members.len() {
            return Err(ConfigError::value("member", "a list with an id twice", "each id once"));
        }
        if self.bootstrap && self.members.is_empty() {
            return Err(ConfigError::value("bootstrap", "true without [[member]]", "the founding members"));
        }
        self.check_store()?;
        self.raft.check()?;
        self.sealing.check()?;
        self.coordinator.check()?;
        if let Some(quotas) = &self.quotas {
            quotas.check().map_err(ConfigError::Quota)?;
        }
        self.experiment.check()?;
        self.limits.check()
    }

    /// Checks the address of the database, if there is one.
    fn check_store(&self) -> Result<(), ConfigError> {
        match &self.store {
            None => Ok(()),
            #[cfg(feature = "sql")]
            Some(url) => {
                database::servers(url).map(drop).map_err(|error| ConfigError::Store(error.to_string()))
            }
            #[cfg(not(feature = "sql"))]
            Some(_) => Err(ConfigError::Store("this program was built without the feature `sql`".to_owned())),
        }
    }

    /// The host names that HTTP requests may use. Others are refused, because a malicious web page may have
    /// made its own name point to this node.
    pub fn http_hosts(&self) -> BTreeSet<String> {
        let Listen { client, cluster, http, http_hosts } = &self.listen;
        let addresses = [client, cluster].into_iter().chain(http);
        let addresses =
            addresses.chain(self.members.iter().flat_map(|member| [&member.client, &member.cluster]));
        let hosts = addresses.filter_map(|address| address.rsplit_once(':')).map(|(host, _)| host);
        hosts.chain(http_hosts.iter().map(String::as_str)).map(str::to_ascii_lowercase).collect()
    }

    /// Whether other hosts can reach this cluster, as far as the addresses tell.
    pub fn is_beyond_loopback(&self) -> bool {
        let mut addresses = self.members.iter().map(|member| &member.client).chain([&self.listen.client]);
        !self.plain && !addresses.all(|address| is_loopback(address))
    }

    /// The founding members, if this node founds the cluster. If it listens on a free port, its entry
    /// contains the real address.
    pub fn founding_members(&self, own: &Member) -> Option<BTreeMap<NodeId, Member>> {
        let entry = |member: &Member| {
            let mut member = member.clone();
            if member.id == self.id && any_port(&self.listen.client) {
                member.client.clone_from(&own.client);
            }
            if member.id == self.id && any_port(&self.listen.cluster) {
                member.cluster.clone_from(&own.cluster);
            }
            (member.id, member)
        };
        self.bootstrap.then(|| self.members.iter().map(entry).collect())
    }
}

fn any_port(address: &str) -> bool {
    address.ends_with(":0")
}

#[cfg(test)]
mod tests;
