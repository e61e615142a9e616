//! Decides how the nodes of a simulation store their log. The limits are so small that nodes fill many segments in
//! a run of a few seconds, make snapshots, delete the entries that these cover, and send snapshots to nodes that lack
//! the entries.

use std::ops::RangeInclusive;

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use veil_config::RaftConfig;
use veil_env::disk::ShortSegments;

/// A snapshot is made after this many entries. Real nodes accept all of these values, and those of the next limit.
const SNAPSHOT_EVERY: RangeInclusive<u64> = 17..=127;
/// A run that has several times this many operations makes snapshots that many times less often. Each snapshot contains the
/// whole directory, so their cost would otherwise grow with the square of the operations.
const SHORT_RUN: u64 = 1_500;
/// The log keeps the entries of up to this many snapshots, for nodes that lack them.
const KEPT: RangeInclusive<u64> = 1..=3;
/// How long segments are, KiB.
const SEGMENT_KIB: RangeInclusive<u64> = 4..=32;

/// Draws limits for all nodes of a simulation whose load has about this many `operations`.
pub(super) fn draw(raft: RaftConfig, seed: u64, operations: u64) -> (RaftConfig, ShortSegments) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let spaced = rng.random_range(SNAPSHOT_EVERY).saturating_mul((operations / SHORT_RUN).max(1));
    // With an odd number, snapshots do not always coincide with other limits.
    let snapshot_every = spaced.min(raft.snapshot_every) | 1;
    let keep_entries = snapshot_every * rng.random_range(KEPT);
    let segments = ShortSegments::of(rng.random_range(SEGMENT_KIB) << 10);
    (RaftConfig { snapshot_every, keep_entries, ..raft }, segments)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use veil_config::NodeConfig;
    use veil_types::Member;

    use super::*;

    #[test]
    fn each_seed_has_limits_of_its_own_that_a_node_accepts() {
        let member = Member { id: 1, client: "127.0.0.1:1".to_owned(), cluster: "127.0.0.1:2".to_owned() };
        let mut drawn = BTreeSet::new();
        for seed in 0..100 {
            let (raft, segments) = draw(RaftConfig::default(), seed, 900);
            drawn.insert((raft.snapshot_every, raft.keep_entries, segments.bytes()));
            assert!(SNAPSHOT_EVERY.contains(&raft.snapshot_every), "{raft:?}");
            assert!(!raft.snapshot_every.is_multiple_of(2), "{raft:?}");
            NodeConfig { raft, ..NodeConfig::of(&member) }.check().unwrap();
        }
        assert!(drawn.len() > 90, "{drawn:?}");
    }

    #[test]
    fn a_long_run_makes_about_as_many_snapshots_as_a_short_one() {
        let usual = RaftConfig { snapshot_every: 20_000, ..RaftConfig::default() };
        let every = |operations| draw(usual.clone(), 7, operations).0.snapshot_every;
        assert_eq!(every(0), every(SHORT_RUN));
        assert!(every(10 * SHORT_RUN) > 9 * every(SHORT_RUN));
        assert_eq!(every(u64::MAX), 20_001, "it is much rarer than in a real node");
    }
}
