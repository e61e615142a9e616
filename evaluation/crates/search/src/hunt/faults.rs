//! Which faults a correct system must survive.

use std::collections::BTreeMap;

use clap::Args;
use loadgen_scenario::{
    Cluster, Inventory, Obstacle,
    fault::{Capability, FaultKind},
};

use crate::hunt::error::{HuntError, Result};

const HEADING: &str = "Choose the faults";

/// The options that choose the faults.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct FaultArgs {
    /// Also inject these faults, which not every correct system survives: bit_rot, replace.
    #[arg(long, value_name = "FAULT,...", value_delimiter = ',', help_heading = HEADING)]
    include: Vec<String>,
    /// Leave out these faults, which the system does not claim to survive.
    #[arg(long, value_name = "FAULT,...", value_delimiter = ',', help_heading = HEADING)]
    exclude: Vec<String>,
    /// Inject no other faults than these.
    #[arg(long, value_name = "FAULT,...", value_delimiter = ',', conflicts_with = "include", help_heading = HEADING)]
    only: Vec<String>,
    /// Target one node at a time, for a system that needs an operator after it has lost its quorum.
    #[arg(long, help_heading = HEADING)]
    pub(crate) one_node: bool,
}

impl FaultArgs {
    /// Whether the options leave out this type of fault.
    pub(crate) fn excludes(&self, name: &String) -> bool {
        self.exclude.contains(name) || !(self.only.is_empty() || self.only.contains(name))
    }

    /// The faults to inject, and why each of the others is left out.
    pub(crate) fn choose(
        &self,
        inventory: &Inventory,
        knows_members: bool,
    ) -> Result<(Vec<FaultKind>, BTreeMap<String, String>)> {
        let cluster = inventory.cluster();
        for name in self.include.iter().chain(&self.exclude).chain(&self.only) {
            let known: Vec<_> = cluster.fault_types().iter().map(|kind| kind.name()).collect();
            if !known.contains(&name.as_str()) {
                return Err(HuntError::UnknownFault(name.clone(), known));
            }
        }
        let mut chosen = Vec::new();
        let mut skipped = BTreeMap::new();
        for kind in cluster.fault_types() {
            let name = kind.name().to_owned();
            let is_asked = self.include.contains(&name) || self.only.contains(&name);
            let obstacle = match knows_members {
                true => obstacle(&kind, inventory),
                false => inventory.common_obstacle(&kind).map(|obstacle| obstacle.to_string()),
            };
            let reason = match obstacle.as_deref() {
                _ if self.excludes(&name) => Some("excluded by an option"),
                Some(why) if is_asked => return Err(HuntError::CannotInject(name, why.to_owned())),
                Some(_) if cluster.nodes < kind.properties().least_nodes && !cluster.is_running() => {
                    Some("there are too few nodes")
                }
                Some(why) => Some(why),
                None if self.one_node
                    && kind.own_targets(cluster.nodes).is_some_and(|own| own.len() != 1) =>
                {
                    Some("excluded by an option")
                }
                None if is_asked || is_promised(&kind, cluster) => None,
                None => Some("not every correct system survives the loss of synced data; see --include"),
            };
            match reason {
                Some(reason) => _ = skipped.insert(name, reason.to_owned()),
                None => chosen.push(kind),
            }
        }
        if chosen.is_empty() { Err(HuntError::NoFault) } else { Ok((chosen, skipped)) }
    }
}

/// Why a fault can be drawn at no member.
fn obstacle(kind: &FaultKind, inventory: &Inventory) -> Option<String> {
    if let Some(obstacle) = inventory.common_obstacle(kind) {
        return Some(obstacle.to_string());
    }
    let targets = inventory.members().iter().filter(|info| inventory.is_target(info));
    let targets = targets.filter(|info| inventory.obstacle(kind, info) != Some(Obstacle::NoNode));
    let reasons = targets.map(|info| Some(format!("{}: {}", info.label, inventory.obstacle(kind, info)?)));
    let reasons = reasons.collect::<Option<Vec<_>>>()?;
    Some(if reasons.is_empty() { Obstacle::NoNode.to_string() } else { reasons.join(". ") })
}

fn is_promised(kind: &FaultKind, cluster: &Cluster) -> bool {
    let has_procedure = kind.capability() == Capability::Membership
        && cluster.node().is_some_and(|node| node.has_replacement());
    !kind.properties().destroys_data
        || (cluster.nodes >= 3 && (cluster.system.properties().restores_lost_data || has_procedure))
}
