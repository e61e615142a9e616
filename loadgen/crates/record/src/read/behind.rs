//! How far each node is behind.

use crate::NodeSample;

/// For each sample, how many log entries its node lacked compared with the furthest node up to then. Nodes are asked
/// one after the
/// other, so a node that keeps up may seem to lack what was written in between.
pub(crate) fn entries_behind(samples: &[NodeSample]) -> Vec<u64> {
    let mut order: Vec<usize> = (0..samples.len()).collect();
    order.sort_by(|a, b| samples[*a].at_s.total_cmp(&samples[*b].at_s));
    let (mut furthest, mut behind) = (0, vec![0; samples.len()]);
    for place in order {
        let applied = samples[place].applied;
        furthest = furthest.max(applied);
        behind[place] = furthest - applied;
    }
    behind
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_was_down_has_to_catch_up() {
        let sample = |at_s, applied| NodeSample { at_s, applied, ..NodeSample::default() };
        // Not in order of time.
        let samples = [sample(1.0, 100), sample(2.0, 150), sample(1.1, 40), sample(2.1, 150)];
        assert_eq!(entries_behind(&samples), [0, 0, 60, 0]);
    }
}
