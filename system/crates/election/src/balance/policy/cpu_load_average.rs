//! `cpu_load_average`: the node with the least processor time.

use veil_types::NodeId;

use super::{Candidate, Policy, lowest};

/// Chooses the lowest processor time in the last seconds for each sealing thread, and ignores everything else. By
/// default, a node has one thread for each processor that it may use, even in a container. So a small node is not
/// mistaken for an idle one.
///
/// This is how simple systems balance their load. All tasks go to the same node until its average has risen. This
/// policy exists for comparisons.
pub(super) struct CpuLoadAverage;

impl Policy for CpuLoadAverage {
    fn choose(&mut self, candidates: &[Candidate], _random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        lowest(candidates, |candidate| candidate.cpu_average / candidate.sample.workers.max(1) as f32)
    }
}
