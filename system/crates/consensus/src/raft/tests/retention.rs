//! How much of the log is kept, and for whom.

use super::{
    cluster::{Cluster, steady, until, write},
    member_records::brisk,
    snapshots::{leader_with, propose},
    *,
};

/// The index of the last purged entry.
fn purged(consensus: &Consensus) -> u64 {
    consensus.progress().first_log.saturating_sub(1)
}

/// The last index that the snapshot covers which is being sent.
const SENT: u64 = 20;

#[test_support::simulated]
async fn what_comes_after_a_snapshot_that_is_being_sent_is_kept_until_it_has_come() {
    let consensus = leader_with(brisk(), &Memory::default()).await;
    let sending = consensus.housekeeping.transfers.begin(SENT);
    for number in 0..300 {
        propose(&consensus, number).await;
    }
    until(|| (consensus.progress().snapshot >= 256).then_some(())).await;
    until(|| (purged(&consensus) >= SENT).then_some(())).await;
    assert_eq!(purged(&consensus), SENT);
    drop(sending);
    until(|| (purged(&consensus) > 200).then_some(())).await;
}

#[test_support::simulated]
async fn a_snapshot_that_is_being_sent_holds_on_to_no_more_entries_than_the_bound() {
    let timing = Timing { keep_entries: 100, ..brisk() };
    let consensus = leader_with(timing, &Memory::default()).await;
    let _sending = consensus.housekeeping.transfers.begin(SENT);
    for number in 0..300 {
        propose(&consensus, number).await;
    }
    until(|| (purged(&consensus) > 150).then_some(())).await;
}

/// A segment of the log has 4 MiB.
#[test_support::simulated]
async fn nor_to_more_bytes_and_a_log_of_many_bytes_is_covered_before_a_snapshot_is_due() {
    let timing = Timing { snapshot_every: 1_000_000, keep_bytes: 12 << 20, ..brisk() };
    let consensus = leader_with(timing, &Memory::default()).await;
    let _sending = consensus.housekeeping.transfers.begin(1);
    for _ in 0..32 {
        large(&consensus).await;
    }
    until(|| (consensus.progress().snapshot > 20 && purged(&consensus) > 10).then_some(())).await;
}

/// Proposes a change of about 1 MiB.
async fn large(consensus: &Consensus) {
    let keys = vec![(veil_types::ImageId(7), durable::wrapped()); 15_000];
    let action = Action::Rewrap(veil_directory::Rewrap { under: 1, keys });
    static NUMBER: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
    let request = RequestId::new(7, (1 << 40 | NUMBER.fetch_add(1, Ordering::Relaxed)).into());
    let answer = consensus.propose(request, Actor::Operator, action).await;
    assert!(answer.is_ok(), "{answer:?}");
}

#[test_support::simulated]
async fn what_a_follower_lacks_is_kept_up_to_the_bound_and_beyond_it_a_snapshot_helps() {
    let timing = Timing { snapshot_every: 64, keep_entries: 400, ..steady() };
    let mut cluster = Cluster::start(timing, Duration::ZERO).await;
    let (_, leader) = cluster.leader_after(0).await;
    for _ in 0..100 {
        cluster.write(100).await;
    }
    cluster.converge().await;
    let away = leader % 3 + 1;
    let has = cluster.nodes[&away].consensus.progress().last_log;
    cluster.stop_node(away).await;
    let consensus = cluster.nodes[&leader].consensus.clone();
    let writers = cluster.proposers();
    let write_up_to = async |index: u64| {
        while consensus.progress().last_log < index {
            write(&writers, 100).await;
        }
    };
    // The other nodes have snapshots that cover all this, and could purge it. They do so a few entries at a
    // time.
    write_up_to(has + 300).await;
    until(|| (consensus.progress().snapshot > has + 200).then_some(())).await;
    until(|| (purged(&consensus) + 8 > has).then_some(())).await;
    assert!(purged(&consensus) <= has, "{} of {has}", purged(&consensus));
    write_up_to(has + 600).await;
    until(|| (purged(&consensus) > has).then_some(())).await;
    cluster.start_node(away).await;
    cluster.converge().await;
}
