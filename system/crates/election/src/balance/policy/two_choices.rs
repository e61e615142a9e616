//! `two_choices`: the less loaded of two random nodes.

use veil_types::NodeId;

use super::{Candidate, Policy, place};

/// Draws two different nodes, and chooses the one with fewer tasks for each sealing thread.
///
/// Even with old measurements, no node gets most of the tasks, because it is only drawn now and then.
pub(super) struct TwoChoices;

impl Policy for TwoChoices {
    fn choose(&mut self, candidates: &[Candidate], random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        let count = candidates.len();
        if count < 2 {
            return candidates.first().map(|candidate| candidate.node);
        }
        let first = place(random(), count);
        let second = (first + 1 + place(random(), count - 1)) % count;
        let (first, second) = (&candidates[first], &candidates[second]);
        Some(if second.tasks() < first.tasks() { second.node } else { first.node })
    }
}
