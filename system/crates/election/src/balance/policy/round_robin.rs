//! `round_robin`: one node after the other.

use veil_types::NodeId;

use super::{Candidate, Policy};

/// Chooses the nodes in turn, in the order of their numbers, however busy they are.
#[derive(Default)]
pub(super) struct RoundRobin {
    last: NodeId,
}

impl Policy for RoundRobin {
    fn choose(&mut self, candidates: &[Candidate], _random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        let next = candidates.iter().find(|candidate| candidate.node > self.last).or(candidates.first())?;
        self.last = next.node;
        Some(next.node)
    }
}
