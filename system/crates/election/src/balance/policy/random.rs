//! `random`: any node.

use veil_types::NodeId;

use super::{Candidate, Policy, place};

/// Chooses each node with the same probability, however busy it is.
pub(super) struct Random;

impl Policy for Random {
    fn choose(&mut self, candidates: &[Candidate], random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        if candidates.is_empty() {
            return None;
        }
        Some(candidates[place(random(), candidates.len())].node)
    }
}
