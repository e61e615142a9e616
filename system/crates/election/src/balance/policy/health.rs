//! `health`: the node that is expected to be done first.

use veil_types::NodeId;

use super::{Candidate, Policy, lowest};

/// Chooses by the [health score](crate::balance::HealthSample::score), and by the tasks that were assigned since it was
/// measured.
///
/// Two rules keep a burst of tasks from all going to the node that looked best before. Old measurements count less:
/// with age, the average of all nodes gradually replaces them. And every task since the measurement worsens the score
/// of its node by the average duration of a seal on all nodes. The duration on the node itself includes the time in the
/// queue, so with it, the other nodes would get too many tasks.
pub(super) struct Health;

impl Policy for Health {
    fn choose(&mut self, candidates: &[Candidate], _random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        let average = |value: fn(&Candidate) -> f32| {
            candidates.iter().map(value).sum::<f32>() / candidates.len().max(1) as f32
        };
        let (score, latency) =
            (average(|candidate| candidate.sample.score()), average(|candidate| candidate.sample.latency()));
        lowest(candidates, |candidate| {
            let Candidate { sample, trust, assigned, .. } = *candidate;
            sample.score() * trust + score * (1.0 - trust) + latency * sample.each_thread(assigned)
        })
    }
}
