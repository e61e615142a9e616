//! `least_loaded`: the node with the fewest tasks.

use veil_types::NodeId;

use super::{Candidate, Policy, place};

/// Chooses the fewest tasks for each sealing thread. If several are equal, one of them is chosen at random.
pub(super) struct LeastLoaded;

impl Policy for LeastLoaded {
    fn choose(&mut self, candidates: &[Candidate], random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        let fewest = candidates.iter().map(Candidate::tasks).min_by(f32::total_cmp)?;
        let equals: Vec<NodeId> = candidates
            .iter()
            .filter(|candidate| candidate.tasks() <= fewest)
            .map(|candidate| candidate.node)
            .collect();
        match equals.as_slice() {
            [] => None,
            [only] => Some(*only),
            equals => Some(equals[place(random(), equals.len())]),
        }
    }
}
