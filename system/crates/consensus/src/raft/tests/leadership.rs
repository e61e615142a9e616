//! Tests what a node publishes about the leadership.

use futures_util::FutureExt as _;
use veil_types::Member;

use super::{
    cluster::{Cluster, steady, until},
    member_records::{node_on, only_member, record},
    *,
};
use crate::BarrierError;

/// Node 1, which leads alone.
async fn sole_leader() -> Consensus {
    let disk = DiskId::new(1, 1);
    let consensus = node_on(disk, &Memory::default()).await;
    let mut acting = consensus.acting.subscribe();
    let founding =
        ClusterRequest::Raft { to: disk, told: Default::default(), message: only_member(0, record(disk)) };
    consensus.answer(founding, 0).await;
    consensus.leadership().wait_for(|now| now.leader.is_some()).await.unwrap();
    // Its tenure has begun.
    acting.changed().await.unwrap();
    consensus
}

/// Otherwise, requests that wait for the next leader would be woken continuously.
#[test_support::simulated]
async fn when_raft_has_stopped_no_leader_is_known_and_nobody_is_told_of_another() {
    let consensus = sole_leader().await;
    let mut leadership = consensus.leadership();
    consensus.stop().await;
    leadership.wait_for(|now| now.leader.is_none()).await.unwrap();
    assert!(!consensus.leads());
    assert!(leadership.changed().now_or_never().is_none());
}

#[test_support::simulated]
async fn a_leader_that_has_resigned_says_at_once_that_it_does_not_lead() {
    let consensus = sole_leader().await;
    consensus.leader_caught_up().await.unwrap();
    consensus.fall_silent(Acting::Resigned);
    assert_eq!(consensus.leader_caught_up().await, Err(BarrierError::NotLeader));
    consensus.speak();
    consensus.leader_caught_up().await.unwrap();
}

/// Otherwise, it would count as unhealthy.
#[test_support::simulated]
async fn a_node_without_a_vote_hears_the_leader() {
    let mut cluster = Cluster::start(steady(), Duration::ZERO).await;
    cluster.write(100).await;
    cluster.start_node(4).await;
    let learner = Member { id: 4, client: "c4".to_owned(), cluster: "p4".to_owned() };
    loop {
        let (_, leader) = cluster.leader_after(0).await;
        let leader = &cluster.nodes[&leader].consensus;
        match leader.add_member(learner.clone(), false, Duration::from_secs(20)).await {
            Ok(()) => break,
            // The leader may change all the same.
            Err(_) => tokio::time::sleep(Duration::from_millis(5)).await,
        }
    }
    until(|| cluster.nodes[&4].consensus.leader_silence()).await;
}

#[test_support::simulated]
async fn a_split_vote_does_not_wait_for_the_lease() {
    let timing = steady();
    let mut cluster = Cluster::start(timing, Duration::from_millis(5)).await;
    let (term, leader) = cluster.leader_after(0).await;
    cluster.write(100).await;
    cluster.converge().await;
    // Both followers vote for themselves before either hears of the other.
    (1..=3).for_each(|id| cluster.ways.deafen(id));
    cluster.stop_node(leader).await;
    tokio::time::sleep(2 * timing.lease).await;
    for node in cluster.nodes.values() {
        node.consensus.raft.trigger().elect(false).await.unwrap();
    }
    let began = Instant::now();
    cluster.ways.heal();
    assert_eq!(cluster.leader_after(term).await.0, term + 2);
    assert!(began.elapsed() < timing.lease / 2, "{:?}", began.elapsed());
}

#[test]
#[cfg(debug_assertions)]
fn planted_bugs_are_found() {
    use veil_types::mutant::{Mutant, assert_found_by};
    assert_found_by(Mutant::SplitVoteWaits, a_split_vote_does_not_wait_for_the_lease);
}
