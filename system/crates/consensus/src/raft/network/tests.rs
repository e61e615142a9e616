//! Tests appends: several in flight, answered in order.

use openraft::{EntryPayload, entry::RaftEntry, vote::leader_id_std::CommittedLeaderId};
use tokio::{
    sync::{Semaphore, mpsc, oneshot},
    time::timeout,
};
use veil_env::{
    disk::Memory,
    network::{BoxedStream, Listener, Pipes},
};
use veil_wire::{
    alarm::Alarm,
    connections::Connections,
    server::{Caller, Service, serve},
};

use super::{
    appending::{APPENDS, COMMIT_DELAY, MAX_IN_FLIGHT, MAX_SHARED},
    *,
};
use crate::raft::types::AppendAnswer;
use crate::raft::{
    snapshot::MachineState,
    tracking::clocks::Clocks,
    types::{Entry, LogId, Proposal, SnapshotMeta},
};

/// An append request that the follower received: the index of its last entry, the sender for its response, and the index
/// before its entries with their number.
type Came = (u64, oneshot::Sender<AppendAnswer>, (u64, usize));

struct Follower(mpsc::UnboundedSender<Came>);

impl Service for Follower {
    type Request = ClusterRequest;
    type Answer = ClusterAnswer;

    async fn answer(self: Arc<Self>, _caller: Caller, request: ClusterRequest) -> ClusterAnswer {
        match request {
            ClusterRequest::Raft { message: RaftMessage::Append(append), .. } => {
                let (answer, answered) = oneshot::channel();
                let last = append.entries.last().map(|entry| entry.log_id).or(append.prev_log_id);
                let entries = (append.prev_log_id.map_or(0, |before| before.index), append.entries.len());
                self.0.send((last.unwrap().index, answer, entries)).unwrap();
                ClusterAnswer::Append(answered.await.unwrap())
            }
            _ => std::future::pending().await,
        }
    }
}

/// Opens one connection at once, and further ones when the test allows it.
struct Gated {
    pipes: Pipes,
    gate: Arc<Semaphore>,
    round_trip: Duration,
}

impl Network for Gated {
    fn dial(&self, address: &str) -> BoxFuture<'static, std::io::Result<BoxedStream>> {
        let (dialled, gate) = (self.pipes.dial(address), self.gate.clone());
        let round_trip = self.round_trip;
        Box::pin(async move {
            gate.acquire().await.unwrap().forget();
            match round_trip {
                Duration::ZERO => dialled.await,
                _ => Ok(test_support::distant(dialled.await?, round_trip)),
            }
        })
    }

    fn listen(&self, address: &str) -> BoxFuture<'static, std::io::Result<Box<dyn Listener>>> {
        self.pipes.listen(address)
    }
}

fn id(index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(1), index)
}

fn request(index: u64) -> AppendEntriesRequest<TypeConfig> {
    AppendEntriesRequest {
        vote: Vote::new_committed(1, 1),
        prev_log_id: Some(id(index - 1)),
        entries: vec![Entry::new(id(index), EntryPayload::Blank)],
        leader_commit: None,
    }
}

struct Both {
    leader: MemberLink,
    came: mpsc::UnboundedReceiver<Came>,
    /// Number of further connections that may open.
    gate: Arc<Semaphore>,
}

async fn leader_and_follower(connections: usize) -> Both {
    at_a_distance(connections, Duration::ZERO).await
}

async fn at_a_distance(connections: usize, round_trip: Duration) -> Both {
    let (pipes, gate) = (Pipes::default(), Arc::new(Semaphore::new(connections)));
    let listener = pipes.listen("follower").await.unwrap();
    let (sender, came) = mpsc::unbounded_channel();
    tokio::spawn(serve(listener, Link::Cluster, Arc::new(Follower(sender)), Connections::default()));
    let network: Arc<dyn Network> = Arc::new(Gated { pipes, gate: gate.clone(), round_trip });
    let contacts =
        Contacts::new(network.clone(), Arc::default(), Clocks::new(Arc::new(|| 0)), Default::default());
    let mut record = MemberRecord::default();
    "follower".clone_into(&mut record.member.cluster);
    let (snapshots, _) = SnapshotStore::open(Arc::new(Memory::default())).unwrap();
    let mut factory = MemberNetwork {
        heartbeat: Duration::from_secs(3_600),
        acting: watch::Sender::default().subscribe(),
        network,
        contacts,
        ballots: Ballots::new(Arc::new(())),
        voter_logs: VoterLogs::default(),
        stages: Stages::default(),
        snapshots: Arc::new(snapshots),
        alarms: Alarms::default(),
        ending: Ending::default(),
        first_kept: FirstKept::default(),
        transfers: Transfers::default(),
        lease: Duration::from_millis(150),
        bandwidths: BTreeMap::new(),
    };
    Both { leader: factory.new_client(2, &record).await, came, gate }
}

/// The indexes of the received appends.
fn indexes(came: &[Came]) -> Vec<u64> {
    came.iter().map(|(index, ..)| *index).collect()
}

fn drain(came: &mut mpsc::UnboundedReceiver<Came>) -> Vec<Came> {
    std::iter::from_fn(|| came.try_recv().ok()).collect()
}

const WHILE: Duration = Duration::from_millis(100);

#[tokio::test(start_paused = true)]
async fn appends_do_not_wait_for_one_another_and_are_answered_in_order() {
    let Both { mut leader, mut came, .. } = leader_and_follower(1).await;
    leader.connect().await.unwrap();
    let requests = stream::iter((1..=APPENDS as u64 + 1).map(request));
    let mut answers = leader.stream_append(requests, RPCOption::new(WHILE)).await.unwrap();
    assert!(timeout(WHILE, answers.next()).await.is_err(), "nothing is answered yet");
    let mut asked = drain(&mut came);
    assert_eq!(indexes(&asked), (1..=APPENDS as u64).collect::<Vec<_>>());

    // The response to the second one arrives first, and has to wait for the first one.
    let (_, second, _) = asked.remove(1);
    second.send(AppendAnswer::Success).unwrap();
    assert!(timeout(WHILE, answers.next()).await.is_err());
    let (_, first, _) = asked.remove(0);
    first.send(AppendAnswer::Success).unwrap();
    for index in [1, 2] {
        assert_eq!(answers.next().await.unwrap().unwrap(), Ok(Some(id(index))));
    }

    // There is room for another one.
    assert!(timeout(WHILE, answers.next()).await.is_err());
    assert_eq!(indexes(&drain(&mut came)), [APPENDS as u64 + 1]);
}

#[tokio::test(start_paused = true)]
async fn a_distant_follower_has_an_append_in_flight_for_each_millisecond_up_to_a_size() {
    for (bytes, expected) in [(10, 100), (MAX_IN_FLIGHT / 8, 8)] {
        let Both { mut leader, mut came, .. } = at_a_distance(1, WHILE).await;
        leader.connect().await.unwrap();
        leader.bandwidth.lock().answered(MAX_IN_FLIGHT, WHILE, Duration::ZERO);
        let proposal = Proposal::of_first_release(&vec![0; bytes]);
        let requests = (1..).map(move |index| AppendEntriesRequest {
            entries: vec![Entry::new(id(index), EntryPayload::Normal(proposal.clone()))],
            ..request(index)
        });
        let mut answers = leader.stream_append(stream::iter(requests), RPCOption::new(WHILE)).await.unwrap();
        // A later answer would look like a slow link.
        assert!(timeout(WHILE, answers.next()).await.is_err(), "nothing is answered yet");
        let mut asked = drain(&mut came);
        assert_eq!(asked.len(), expected);

        asked.remove(0).1.send(AppendAnswer::Success).unwrap();
        assert_eq!(answers.next().await.unwrap().unwrap(), Ok(Some(id(1))));
        assert!(timeout(2 * WHILE, answers.next()).await.is_err());
        assert_eq!(indexes(&drain(&mut came)), [expected as u64 + 1]);
    }
}

/// Sends 5 MB as Raft does, in requests of 1 MB and again after each failure, to a follower that receives `rate` bytes a
/// second. Returns the share of the link's time that was needed.
async fn catch_up(rate: f64, entry_bytes: usize) -> f64 {
    let Both { mut leader, mut came, .. } = leader_and_follower(1_000).await;
    let (sender, mut queue) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let mut free_at = Instant::now();
        while let Some((_, answer, (before, count))) = came.recv().await {
            free_at =
                free_at.max(Instant::now()) + Duration::from_secs_f64((count * entry_bytes) as f64 / rate);
            sender.send((free_at, before, count, answer)).unwrap();
        }
    });
    tokio::spawn(async move {
        let mut last = 0;
        while let Some((at, before, count, answer)) = queue.recv().await {
            tokio::time::sleep_until(at).await;
            assert!(before <= last, "entries after {last} were left out");
            last = last.max(before + count as u64);
            let _ = answer.send(AppendAnswer::Success);
        }
    });
    let proposal = Proposal::of_first_release(&vec![0; entry_bytes]);
    let batch = (1_000_000 / entry_bytes) as u64;
    let began = Instant::now();
    let mut matched = 0;
    while matched < 5 * batch {
        assert!(began.elapsed().as_secs_f64() < 10.0 * 5e6 / rate, "only {matched} entries have arrived");
        let proposal = proposal.clone();
        let requests = (matched + 1..=5 * batch).step_by(batch as usize).map(move |first| {
            let indexes = first..(first + batch).min(5 * batch + 1);
            let entries = indexes.map(|index| Entry::new(id(index), EntryPayload::Normal(proposal.clone())));
            AppendEntriesRequest { entries: entries.collect(), ..request(first) }
        });
        let mut answers = leader.stream_append(stream::iter(requests), RPCOption::new(WHILE)).await.unwrap();
        while let Some(Ok(Ok(Some(end)))) = answers.next().await {
            matched = end.index;
        }
    }
    5e6 / rate / began.elapsed().as_secs_f64()
}

#[tokio::test(start_paused = true)]
async fn a_follower_catches_up_over_any_link() {
    for (rate, entry_bytes, share) in
        [(1e8, 1_000, 0.8), (1e6, 1_000, 0.9), (1e4, 1_000, 0.9), (5e4, 1_000_000, 0.5)]
    {
        let used = catch_up(rate, entry_bytes).await;
        assert!(used >= share, "{used} of {rate} bytes a second, with entries of {entry_bytes}");
    }
}

/// Appends on the shared connection could be overtaken by those on the leader's own connection.
#[tokio::test(start_paused = true)]
async fn appends_move_to_the_leaders_own_connection_only_when_none_is_in_flight() {
    let Both { mut leader, mut came, gate } = leader_and_follower(1).await;
    tokio::spawn(leader.contacts.clone().keep(2, leader.record.clone()));
    while leader.contacts.get(2, &leader.record.clone()).is_none() {
        tokio::task::yield_now().await;
    }
    let requests = stream::iter((1..=7).map(request));
    let mut answers = leader.stream_append(requests, RPCOption::new(WHILE)).await.unwrap();
    assert!(timeout(WHILE, answers.next()).await.is_err());
    let asked = drain(&mut came);
    assert_eq!(indexes(&asked), [1, 2, 3, 4]);
    gate.add_permits(1);
    for (index, answer, _) in asked {
        assert!(timeout(WHILE, answers.next()).await.is_err());
        assert_eq!(indexes(&drain(&mut came)), [0; 0], "{index} is not answered yet");
        answer.send(AppendAnswer::Success).unwrap();
        assert_eq!(answers.next().await.unwrap().unwrap(), Ok(Some(id(index))));
    }
    assert!(timeout(WHILE, answers.next()).await.is_err());
    assert_eq!(indexes(&drain(&mut came)), [5, 6, 7]);
}

#[tokio::test(start_paused = true)]
async fn large_appends_do_not_pile_up_on_the_shared_connection() {
    let Both { mut leader, mut came, .. } = leader_and_follower(1).await;
    tokio::spawn(leader.contacts.clone().keep(2, leader.record.clone()));
    while leader.contacts.get(2, &leader.record.clone()).is_none() {
        tokio::task::yield_now().await;
    }
    let half = Proposal::of_first_release(&vec![0; MAX_SHARED / 2]);
    let large = move |index| AppendEntriesRequest {
        entries: vec![Entry::new(id(index), EntryPayload::Normal(half.clone()))],
        ..request(index)
    };
    let mut answers =
        leader.stream_append(stream::iter((1..=4).map(large)), RPCOption::new(WHILE)).await.unwrap();
    assert!(timeout(WHILE, answers.next()).await.is_err());
    assert_eq!(indexes(&drain(&mut came)), [1, 2]);
}

/// Raft takes the response to the first request for one to the second, which only reports the commit index.
#[tokio::test(start_paused = true)]
async fn an_answer_commits_at_once_but_confirms_the_leader_only_for_its_own_request() {
    let Both { mut leader, mut came, .. } = leader_and_follower(1).await;
    leader.connect().await.unwrap();
    let empty = AppendEntriesRequest { prev_log_id: Some(id(1)), entries: Vec::new(), ..request(1) };
    let later = stream::once(tokio::time::sleep(WHILE)).map(move |()| empty.clone());
    let requests = Box::pin(stream::iter([request(1)]).chain(later));
    let confirmations = leader.contacts.confirmations.clone();
    let mut answers = leader.stream_append(requests, RPCOption::new(WHILE)).await.unwrap();
    assert!(timeout(3 * WHILE, answers.next()).await.is_err());
    assert_eq!(confirmations.age(1, 1, &[1, 2]), None);
    let asked = drain(&mut came);
    assert_eq!(indexes(&asked), [1, 1]);
    for ((_, answer, _), age) in asked.into_iter().zip([3 * WHILE, 2 * WHILE]) {
        answer.send(AppendAnswer::Success).unwrap();
        assert_eq!(answers.next().await.unwrap().unwrap(), Ok(Some(id(1))));
        assert_eq!(confirmations.age(1, 1, &[1, 2]), Some(age));
    }
}

#[tokio::test(start_paused = true)]
async fn the_commit_index_is_sent_alone_only_if_no_entries_follow() {
    let Both { mut leader, mut came, .. } = leader_and_follower(1).await;
    leader.connect().await.unwrap();
    let requests = [1, 2].into_iter().flat_map(|index| {
        let entries = vec![Entry::new(id(index), EntryPayload::Normal(Proposal::of_first_release(b"x")))];
        [
            AppendEntriesRequest { entries, ..request(index) },
            AppendEntriesRequest {
                entries: Vec::new(),
                leader_commit: Some(id(index)),
                ..request(index + 1)
            },
        ]
    });
    let requests = stream::iter(requests).chain(stream::pending());
    let mut answers = leader.stream_append(requests, RPCOption::new(WHILE)).await.unwrap();
    assert!(timeout(2 * COMMIT_DELAY, answers.next()).await.is_err());
    assert_eq!(indexes(&drain(&mut came)), [1, 2, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_conflict_names_what_came_before() {
    let Both { mut leader, mut came, .. } = leader_and_follower(1).await;
    let requests = stream::iter([request(7)]);
    let mut answers = leader.stream_append(requests, RPCOption::new(WHILE)).await.unwrap();
    assert!(timeout(WHILE, answers.next()).await.is_err());
    drain(&mut came).remove(0).1.send(AppendAnswer::Conflict).unwrap();
    let answer = answers.next().await.unwrap().unwrap();
    assert!(matches!(&answer, Err(openraft::raft::AppendError::Conflict { log_id, .. }) if *log_id == id(6)));
}

#[tokio::test(start_paused = true)]
async fn what_is_about_to_be_let_go_of_is_sent_no_more_and_what_follows_is() {
    let Both { mut leader, mut came, .. } = leader_and_follower(1).await;
    leader.first_kept.set(5);
    let mut answers = leader.stream_append(stream::iter([request(4)]), RPCOption::new(WHILE)).await.unwrap();
    let refused = answers.next().await.unwrap();
    assert!(matches!(refused, Err(RPCError::Unreachable(_))), "{refused:?}");
    drop(answers);
    let mut answers = leader.stream_append(stream::iter([request(5)]), RPCOption::new(WHILE)).await.unwrap();
    assert!(timeout(WHILE, answers.next()).await.is_err());
    assert_eq!(indexes(&drain(&mut came)), [5]);
}

/// By then, Raft knows which entry the follower needs next.
#[tokio::test(start_paused = true)]
async fn a_snapshot_that_was_sent_holds_on_to_the_log_for_a_little_longer() {
    let Both { mut leader, .. } = leader_and_follower(1).await;
    let state = MachineState { applied: Some(id(9)), ..MachineState::default() };
    leader.snapshots.write(&state).unwrap();
    let stored = leader.snapshots.newest().unwrap();
    let snapshot = Snapshot { meta: stored.meta.clone(), snapshot: SnapshotData::Stored(stored) };
    let ended = async { ReplicationClosed::new("the term has ended") };
    let vote = Vote::new_committed(1, 1);
    leader.full_snapshot(vote, snapshot, ended, RPCOption::new(WHILE)).await.unwrap_err();
    assert_eq!(leader.transfers.oldest(), Some(9));
    let let_go = async {
        while leader.transfers.oldest().is_some() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_secs(60), let_go).await.expect("it lets go of the log");
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_that_cannot_be_read_is_made_again_and_said() {
    let Both { mut leader, .. } = leader_and_follower(1).await;
    let state = MachineState { applied: Some(id(9)), ..MachineState::default() };
    leader.snapshots.write(&state).unwrap();
    let meta = SnapshotMeta { last_log_id: Some(id(10)), ..leader.snapshots.newest().unwrap().meta };
    let mut damaged = leader.snapshots.begin().unwrap();
    damaged.append(b"what it was is gone").unwrap();
    damaged.sync().unwrap();
    leader.snapshots.keep(meta.clone(), &mut *damaged).unwrap();
    let stored = leader.snapshots.newest().unwrap();
    assert!(!leader.snapshots.is_wanted());
    let snapshot = Snapshot { meta, snapshot: SnapshotData::Stored(stored) };
    let (vote, never) = (Vote::new_committed(1, 1), std::future::pending());
    leader.full_snapshot(vote, snapshot, never, RPCOption::new(WHILE)).await.unwrap_err();
    assert!(leader.snapshots.is_wanted() && leader.alarms.is_active(Alarm::Snapshot));
}
