//! The settings of a Veil cluster, and how those of a scenario become those of its nodes.

use std::{path::PathBuf, time::Duration};

use loadgen_cluster::{LinkNeeds, NodeLimits, SlowDisk, retention::Retention, spec::DriverOptions};
use loadgen_scenario::{Coordinator, Policy};
use veil_config::{CoordinatorConfig, ExperimentConfig, LimitsConfig, RaftConfig, SealingConfig};
use veil_election::{ElectionTiming, Strategy, balance::PolicyName};
use veil_types::{Member, NodeId};

/// The cluster to start.
#[derive(Debug, Clone)]
pub struct StartOptions {
    /// The number of nodes.
    pub nodes: u32,
    /// How many of them found the cluster, starting with the first. The others start empty, and wait until they are
    /// added.
    pub founders: u32,
    /// The folder in which the folders of the nodes are created.
    pub folder: PathBuf,
    /// The executable; it must understand `node --config FILE` as this one does.
    pub program: PathBuf,
    /// The timing and storage settings of Raft.
    pub raft: RaftConfig,
    /// The sealing threads of each node.
    pub sealing: SealingConfig,
    /// What faults will do to links.
    pub links: LinkNeeds,
    /// Whether links use TLS instead of plain TCP. Containers need TLS, because they are not on loopback.
    pub tls: bool,
    /// Decides jitter, loss and resets of the link proxy.
    pub seed: u64,
    /// About how many operations the load will have; 0 if that is unknown. Simulated nodes space their snapshots by it.
    pub operations: u64,
    /// The resource limits of each node. They do not apply to processes.
    pub limits: NodeLimits,
    /// A node whose disk is slow, if one is.
    pub slow_disk: Option<SlowDisk>,
    /// Who assigns sealing tasks.
    pub coordinator: CoordinatorConfig,
    /// The database server on which the nodes keep their log: see [`NodeConfig::store`](veil_config::NodeConfig::store). Only
    /// nodes that are processes can use one.
    pub store: Option<String>,
    /// Keep the nodes' data folders, which may be large, and the cluster's keys. Configurations and logs are always kept.
    pub keep_data: bool,
}

/// The part of the settings that concerns the driver.
pub fn driver_options(options: &StartOptions) -> DriverOptions {
    let StartOptions { folder, program, links, seed, limits, keep_data, .. } = options.clone();
    DriverOptions {
        limits,
        ..DriverOptions::new(folder, program, links, seed, Retention::keep_if(keep_data))
    }
}

/// The policy that a scenario names.
pub fn policy(named: Policy) -> PolicyName {
    PolicyName::ALL.into_iter().find(|policy| policy.name() == named.name()).unwrap_or_default()
}

/// The section `[coordinator]` for that of a scenario.
pub fn coordinator(Coordinator { strategy, detect, timing }: Coordinator) -> CoordinatorConfig {
    let strategy = Strategy::ALL.into_iter().find(|known| known.name() == strategy).unwrap_or_default();
    let ElectionTiming { heartbeat, failure_timeout, answer_timeout } = timing;
    CoordinatorConfig { strategy, detect, heartbeat, failure_timeout, answer_timeout }
}

/// The members in a node's configuration: a founder gets all founders, a node that joins later gets none.
pub(crate) fn founding(members: &[Member], founders: u32, node: NodeId) -> Vec<Member> {
    let is_founder = |id: NodeId| id <= NodeId::from(founders);
    members.iter().filter(|member| is_founder(node) && is_founder(member.id)).cloned().collect()
}

/// The settings that make a node worse than the others.
pub(crate) fn experiment(slow_disk: Option<SlowDisk>, node: NodeId) -> ExperimentConfig {
    let slow = slow_disk.filter(|slow| NodeId::from(slow.node) == node);
    ExperimentConfig { sync_delay: slow.map_or(Duration::ZERO, |slow| slow.sync) }
}

/// Removes the limits on registrations, because all simulated users come from a few addresses.
pub(crate) fn everybody_may_register() -> LimitsConfig {
    LimitsConfig {
        registrations_per_minute: 0,
        registrations_per_minute_per_address: 0,
        ..LimitsConfig::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_have_the_names_and_defaults_of_nodes() {
        assert_eq!(Policy::ALL.map(policy), PolicyName::ALL);
        assert_eq!(Policy::ALL.map(Policy::name), PolicyName::ALL.map(PolicyName::name));
        assert_eq!(Coordinator::STRATEGIES, Strategy::ALL.map(Strategy::name));
        assert_eq!(coordinator(Coordinator::default()), CoordinatorConfig::default());
    }
}
