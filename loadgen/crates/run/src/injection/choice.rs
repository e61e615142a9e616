//! Chooses the targets of a fault.

use loadgen_cluster::{DriverError, process_name};
use loadgen_scenario::{Fault, Member, Target, fault::Topology};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use veil_types::NodeId;

use super::claims::{Active, Footprint};

/// The nodes that were last seen in a role.
#[derive(Clone, Copy)]
pub(super) struct Roles {
    pub(super) leader: Option<NodeId>,
    pub(super) coordinator: Option<NodeId>,
}

/// How a fault finds its targets, and among which processes.
pub(super) struct Choice {
    pub(super) target: Target,
    pub(super) topology: Topology,
    /// How many nodes, counted from the last one, are no targets.
    pub(super) spared: usize,
    /// The members that lack what the fault acts on.
    pub(super) unable: Vec<NodeId>,
    /// What is added to their numbers, so that no other process of the run has the same one.
    pub(super) offset: u64,
    /// The nodes of the previous fault, if this one has waited for it.
    pub(super) previous: Vec<NodeId>,
    pub(super) rng: ChaCha8Rng,
}

impl Choice {
    /// The targets that can take the fault now, with the offset; none if it has to wait.
    pub(super) fn choose(&mut self, fault: &Footprint, active: &Active, roles: Roles) -> Vec<NodeId> {
        let nodes = &self.topology.nodes;
        let voters = &nodes[..nodes.len().saturating_sub(self.spared)];
        let admits = |node: &NodeId| !self.unable.contains(node) && active.admits(*node, fault);
        let exactly = |nodes: Vec<NodeId>| if nodes.iter().all(admits) { nodes } else { Vec::new() };
        // A silent node is about to lose its role, if there is another node to take it.
        let in_role = |node: Option<NodeId>| {
            exactly(Vec::from_iter(node.filter(|node| voters.len() == 1 || !active.silences(*node))))
        };
        let candidates = voters.iter().copied().filter(admits);
        match &self.target {
            Target::Members(members) => {
                exactly(members.iter().flat_map(|member| self.processes(member)).collect())
            }
            Target::Same => exactly(self.previous.clone()),
            Target::Others => candidates.filter(|node| !self.previous.contains(node)).collect(),
            _ if active.overlaps_unplanned(fault) => Vec::new(),
            Target::Leader => in_role(roles.leader),
            Target::Coordinator => in_role(roles.coordinator),
            Target::All => candidates.collect(),
            target @ (Target::Random | Target::Minority | Target::Majority | Target::Peer) => {
                draw(candidates, target.count(voters.len()), active, &mut self.rng)
            }
            Target::Follower => {
                let followers = candidates.filter(|node| roles.leader.is_some_and(|leader| leader != *node));
                draw(followers, 1, active, &mut self.rng)
            }
        }
    }

    fn processes(&self, member: &Member) -> Vec<NodeId> {
        match member {
            Member::Node(id) | Member::Database(id) => vec![id + self.offset],
            Member::Service(name) => self.topology.named(name),
        }
    }

    /// Why a fault has found no target, and the remedy.
    pub(super) fn why_none(&self) -> String {
        match &self.target {
            role @ (Target::Follower | Target::Leader | Target::Coordinator) => {
                format!(
                    "no {role} was available before the load ended; lengthen load.stages, or target a node"
                )
            }
            Target::Others => {
                "the previous fault left no other node to target; give that one fewer targets".to_owned()
            }
            target => format!(
                "another fault blocked it (target: {target}) until the load ended; heal that one sooner"
            ),
        }
    }
}

/// Draws up to `count` candidates, the unaffected ones first.
fn draw(
    candidates: impl Iterator<Item = NodeId>,
    count: usize,
    active: &Active,
    rng: &mut ChaCha8Rng,
) -> Vec<NodeId> {
    let (affected, unaffected): (Vec<_>, Vec<_>) = candidates.partition(|node| active.affects(*node));
    let mut drawn = Vec::new();
    for mut left in [unaffected, affected] {
        while drawn.len() < count && !left.is_empty() {
            drawn.push(left.remove(rng.random_range(0..left.len())));
        }
    }
    drawn
}

/// Checks that every node and service that the faults name exists.
pub(crate) fn check_names(faults: &[Fault], topology: &Topology) -> Result<(), DriverError> {
    for (number, fault) in faults.iter().enumerate() {
        let mut names: Vec<_> = fault.kind.names_of_members().into_iter().map(str::to_owned).collect();
        names.extend(
            fault.target.members().iter().filter(|member| member.service().is_some()).map(Member::to_string),
        );
        if let Some(name) = names.iter().find(|name| topology.named(name).is_empty()) {
            let mut known: Vec<_> = topology.nodes.iter().copied().map(process_name).collect();
            known.extend(topology.services.iter().map(|(_, name)| name.clone()));
            known.dedup();
            let known = known.join(", ");
            return Err(DriverError::new(format!(
                "fault[{number}]: there is no node or service {name:?}; expected one of {known}"
            )));
        }
    }
    Ok(())
}
