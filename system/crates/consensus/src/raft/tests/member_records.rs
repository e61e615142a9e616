//! Members and their disks.

use openraft::{
    EntryPayload,
    async_runtime::watch::WatchReceiver,
    entry::RaftEntry,
    raft::{AppendEntriesRequest, VoteResponse},
    vote::leader_id_std::CommittedLeaderId,
};
use veil_env::network::Pipes;
use veil_types::{Member, codec};
use veil_wire::{
    connections::Connections,
    frame::Link,
    server::{Caller, Service, serve},
};

use super::*;
use crate::raft::types::AppendAnswer;
use crate::raft::types::{Entry, LogId, MemberRecord, Membership, Vote};

pub(super) fn record(disk: DiskId) -> MemberRecord {
    MemberRecord { member: Member { id: 1, client: "c".to_owned(), cluster: "p".to_owned() }, disk }
}

/// Node 1, on an empty disk with this number.
async fn node(disk: DiskId) -> Consensus {
    node_on(disk, &Memory::default()).await
}

/// Node 1, on this disk, with this number if it is empty.
pub(super) async fn node_on(disk: DiskId, memory: &Memory) -> Consensus {
    start(brisk(), disk, memory).await
}

/// Timing with frequent snapshots.
pub(super) fn brisk() -> Timing {
    Timing {
        heartbeat: Duration::from_millis(10),
        lease: Duration::from_millis(40),
        snapshot_every: 16,
        ..Timing::default()
    }
}

pub(super) async fn start(timing: Timing, disk: DiskId, memory: &Memory) -> Consensus {
    let (memory, network) = (Arc::new(memory.clone()), Arc::new(Pipes::default()));
    let consensus = Consensus::start(1, timing, memory, network, disk, clock(), Arc::new(())).await.unwrap();
    let part = consensus.clone();
    tokio::spawn(async move { part.take_part(None).await });
    consensus
}

/// A message from node 2, the leader of term 1: since entry `index`, node 1 with `record` is the only
/// member.
pub(super) fn only_member(index: u64, record: MemberRecord) -> RaftMessage {
    let id = |index| LogId::new(CommittedLeaderId::new(1), index);
    let membership = Membership::new(vec![[1].into()], std::collections::BTreeMap::from([(1, record)]));
    RaftMessage::Append(AppendEntriesRequest {
        vote: Vote::new_committed(1, 2),
        prev_log_id: index.checked_sub(1).map(id),
        entries: vec![Entry::new(id(index), EntryPayload::Membership(membership.unwrap()))],
        leader_commit: None,
    })
}

#[test_support::simulated]
async fn what_is_meant_for_another_disk_is_refused() {
    let (lost, disk) = (DiskId::new(1, 1), DiskId::new(2, 2));
    let consensus = node(disk).await;
    let meant_for =
        |to| ClusterRequest::Raft { to, told: Default::default(), message: only_member(0, record(to)) };
    let refused = consensus.answer(meant_for(lost), 0).await;
    assert!(
        matches!(&refused, ClusterAnswer::Failed(reason) if reason.contains("remove node 1")),
        "{refused:?}"
    );
    assert!(consensus.identity().await.unwrap().empty);
    let taken = consensus.answer(meant_for(disk), 0).await;
    assert!(matches!(taken, ClusterAnswer::Append(_)), "{taken:?}");
}

/// The cluster may have continued elsewhere, without node 1 or with more members.
#[test_support::simulated]
async fn a_vote_that_another_disk_once_had_elects_nobody() {
    let (lost, disk) = (DiskId::new(1, 1), DiskId::new(2, 2));
    let consensus = node(disk).await;
    let old_log =
        ClusterRequest::Raft { to: disk, told: Default::default(), message: only_member(0, record(lost)) };
    let taken = consensus.answer(old_log, 0).await;
    assert!(matches!(taken, ClusterAnswer::Append(_)), "{taken:?}");
    // Enough time for about ten elections.
    let mut metrics = consensus.raft.server_metrics();
    let elected = async {
        while metrics.borrow_watched().current_leader != Some(1) {
            metrics.changed().await.unwrap();
        }
    };
    let early = tokio::time::timeout(Duration::from_millis(500), elected).await;
    assert!(early.is_err(), "elected by the vote of a disk that is gone");

    let end_of_log =
        ClusterRequest::Raft { to: disk, told: Default::default(), message: only_member(1, record(disk)) };
    consensus.answer(end_of_log, 0).await;
    consensus
        .leadership()
        .wait_for(|now| now.leader.as_ref().is_some_and(|leader| leader.id == 1))
        .await
        .unwrap();
}

/// Otherwise, followers whose disks stall for longer than the lease would elect another leader.
#[test_support::simulated]
async fn a_leader_is_heard_before_a_slow_disk_has_written_what_it_says() {
    let disk = DiskId::new(1, 1);
    let slow = SlowDisk::new(Arc::new(Memory::default()), Duration::from_millis(400));
    let network = Arc::new(Pipes::default());
    let consensus =
        Consensus::start(1, Timing::default(), Arc::new(slow), network, disk, clock(), Arc::new(()))
            .await
            .unwrap();
    let node = consensus.clone();
    let answering = tokio::spawn(async move {
        let append = ClusterRequest::Raft {
            to: disk,
            told: Default::default(),
            message: only_member(0, record(disk)),
        };
        node.answer(append, 0).await
    });
    while consensus.contacts.evidence(|evidence| evidence.last_heard(2)).is_none() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(!answering.is_finished());
    assert!(matches!(answering.await.unwrap(), ClusterAnswer::Append(_)));
}

/// Waiting proposals take memory, so their number is limited.
#[test_support::simulated]
async fn a_proposal_beyond_the_limit_is_answered_busy_and_not_taken() {
    let consensus = node(DiskId::new(1, 1)).await;
    let places = consensus.places.clone();
    let waiting = places.try_acquire_many_owned(PROPOSAL_LIMIT as u32).unwrap();
    let propose = || consensus.propose(RequestId(1), Actor::Operator, register());
    assert_eq!(propose().await, Err(ProposeError::Busy { limit: PROPOSAL_LIMIT as u64 }));
    drop(waiting);
    let waiting = consensus.room.clone().try_acquire_many_owned(PROPOSAL_BYTES as u32).unwrap();
    assert_eq!(propose().await, Err(ProposeError::Full { limit: PROPOSAL_BYTES as u64 }));
    drop(waiting);
    // There is room now, but no leader.
    assert_eq!(propose().await, Err(ProposeError::NotLeader));
}

/// Node 2. It votes for node 1, and accepts its entries once the test allows it.
struct Follower {
    taking: Arc<Semaphore>,
}

impl Service for Follower {
    type Request = ClusterRequest;
    type Answer = ClusterAnswer;

    async fn answer(self: Arc<Self>, _caller: Caller, request: ClusterRequest) -> ClusterAnswer {
        let ClusterRequest::Raft { message, .. } = request else { return std::future::pending().await };
        match message {
            RaftMessage::PreVote(ask) | RaftMessage::Vote(ask) => {
                ClusterAnswer::Vote(VoteResponse::new(ask.vote, ask.last_log_id, true))
            }
            RaftMessage::Append(_) => {
                drop(self.taking.acquire().await.unwrap());
                ClusterAnswer::Append(AppendAnswer::Success)
            }
            message => panic!("{message:?}"),
        }
    }
}

/// Raft refuses proposals until a majority has answered the new leader, but clients send them as soon as
/// they learn of it.
#[tokio::test]
async fn a_leader_takes_proposals_from_the_moment_it_is_known_to_lead() {
    let disk = DiskId::new(1, 1);
    let (network, taking) = (Pipes::default(), Arc::new(Semaphore::new(0)));
    let follower = Arc::new(Follower { taking: taking.clone() });
    let listener = network.listen("p2").await.unwrap();
    tokio::spawn(serve(listener, Link::Cluster, follower, Connections::default()));
    let timing = Timing { lease: Duration::from_millis(500), ..Timing::default() };
    let memory = Arc::new(Memory::default());
    let consensus =
        Consensus::start(1, timing, memory, Arc::new(network), disk, clock(), Arc::new(())).await.unwrap();
    let part = consensus.clone();
    tokio::spawn(async move { part.take_part(None).await });
    // An entry that node 2 sent when it was the leader.
    let second = Member { id: 2, client: "c2".to_owned(), cluster: "p2".to_owned() };
    let records = [(1, record(disk)), (2, MemberRecord { member: second, disk: DiskId::new(2, 2) })];
    let membership = Membership::new(vec![[1, 2].into()], std::collections::BTreeMap::from(records));
    let first = LogId::new(CommittedLeaderId::new(1), 0);
    let append = RaftMessage::Append(AppendEntriesRequest {
        vote: Vote::new_committed(1, 2),
        prev_log_id: None,
        entries: vec![Entry::new(first, EntryPayload::Membership(membership.unwrap()))],
        leader_commit: None,
    });
    consensus.answer(ClusterRequest::Raft { to: disk, told: Default::default(), message: append }, 0).await;
    consensus.lose(0);

    while !consensus.leads() {
        consensus.leadership().changed().await.unwrap();
    }
    let proposing = consensus.propose(RequestId(1), Actor::Operator, register());
    let mut proposing = std::pin::pin!(proposing);
    let early = tokio::time::timeout(Duration::from_millis(20), &mut proposing).await;
    assert!(early.is_err(), "{early:?} before anybody has answered");
    taking.add_permits(1);
    assert_eq!(proposing.await, Ok(Ok(veil_directory::Effect::Registered)));
}

fn clock() -> UnixClock {
    Arc::new(|| 7)
}

fn register() -> Action {
    Action::Register(veil_directory::Register {
        user: "anna".parse().unwrap(),
        key: veil_crypto::identity::PublicKey::from_bytes([1; 32]),
        password: None,
    })
}

#[test]
fn golden_bytes_of_a_member_record() {
    let bytes = codec::encode(&record(DiskId::new(1, 2))).unwrap();
    let disk = ((1u128 << 80) | 2).to_le_bytes();
    assert_eq!(bytes, [&[1, 1, b'c', 1, b'p', 254][..], &disk].concat());
}
