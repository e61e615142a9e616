//! Keeps a connection to every other member. Vote requests use it without delay, and when it closes, this
//! node learns that the other one may have died.

use std::{
    collections::BTreeMap,
    io::ErrorKind,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use openraft::{EntryPayload, async_runtime::watch::WatchReceiver};
use parking_lot::Mutex;
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};
use veil_env::{executor, network::Network};
use veil_types::NodeId;
use veil_wire::{
    connection::{CallError, Connection},
    frame::{Link, WireError},
};

use super::message::{ClusterAnswer, ClusterRequest, RaftMessage};
use crate::raft::{
    tracking::{
        age::{Confirmations, Reports},
        clocks::Clocks,
        promise::Promises,
        quiescence::Quiescence,
        suspicion::Evidence,
    },
    types::{Entry, MemberRecord, ServerMetrics, Vote},
};

/// How often the other side is asked and how long it waits before it answers; and how much longer than two round trips the
/// answer may take. If it takes longer, the connection is replaced. That alone is no evidence that the node has died.
pub(crate) const HOLD: Duration = Duration::from_millis(50);
const GRACE: Duration = Duration::from_millis(300);
/// How often the other side is asked while this node is quiesced.
const QUIESCED_HOLD: Duration = Duration::from_secs(1);
/// Time limits for opening a connection, used in turn. Three round trips of the last connection are added. The short limit
/// retries soon after a network failure, and the long one reaches a distant node that was not measured yet.
const OPEN_TIMEOUTS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(2)];
/// The pause after a failed connection attempt. It doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(1);
/// The longest pause between attempts.
const PAUSE_MAX: Duration = Duration::from_millis(100);

pub(crate) type ClusterConnection = Connection<ClusterRequest, ClusterAnswer>;

/// The connections to the other members, and what is known about these. Clones share state.
#[derive(Clone)]
pub(crate) struct Contacts {
    network: Arc<dyn Network>,
    open: Arc<Mutex<BTreeMap<NodeId, (MemberRecord, ClusterConnection)>>>,
    evidence: Arc<Mutex<Evidence>>,
    /// What the leader reports about how far the log is acknowledged.
    reports: Arc<Mutex<Reports>>,
    /// What the other nodes' clocks show.
    clocks: Clocks,
    /// What the other members have promised.
    pub(crate) promises: Promises,
    pub(crate) confirmations: Confirmations,
    pub(crate) quiescence: Quiescence,
    /// How often another node refused this node's Pre-Vote.
    refusals: Arc<AtomicU64>,
    /// Wakes [`campaign`](crate::raft::election::campaign) when there is new evidence.
    news: watch::Sender<()>,
}

impl Contacts {
    pub(crate) fn new(
        network: Arc<dyn Network>,
        reports: Arc<Mutex<Reports>>,
        clocks: Clocks,
        promises: Promises,
    ) -> Self {
        let news = watch::Sender::new(());
        Self {
            reports,
            clocks,
            promises,
            network,
            confirmations: Confirmations::default(),
            quiescence: Quiescence::default(),
            open: Arc::default(),
            evidence: Arc::default(),
            refusals: Arc::default(),
            news,
        }
    }

    /// The open connection to a member, if there is one.
    pub(crate) fn get(&self, id: NodeId, record: &MemberRecord) -> Option<ClusterConnection> {
        let open = self.open.lock();
        let (_, connection) = open.get(&id).filter(|(known, _)| known == record)?;
        (!connection.is_closed()).then(|| connection.clone())
    }

    /// A [probe](RaftMessage::probe) for a member.
    pub(crate) fn probe(&self, record: &MemberRecord, vote: Vote) -> ClusterRequest {
        self.addressed(record, RaftMessage::probe(vote))
    }

    /// Addresses a message to the disk of a member, and adds what it is remembered to have promised.
    pub(crate) fn addressed(&self, record: &MemberRecord, message: RaftMessage) -> ClusterRequest {
        let told = self.promises.of(record.member.id, record.disk);
        ClusterRequest::Raft { to: record.disk, told, message }
    }

    /// All open connections.
    pub(crate) fn all(&self) -> Vec<(MemberRecord, ClusterConnection)> {
        self.open.lock().values().cloned().collect()
    }

    /// A node has answered a request of this one.
    pub(crate) fn answered(&self, id: NodeId) {
        self.evidence.lock().answer(id, Instant::now());
    }

    /// `leader` has announced that it no longer leads in this term.
    pub(crate) fn resign(&self, leader: NodeId, term: u64) {
        self.evidence.lock().resign(leader, term, Instant::now());
        self.end_quiescence();
    }

    /// The leader does not continue, so its quiescence no longer excuses its silence.
    pub(crate) fn end_quiescence(&self) {
        self.evidence.lock().end_quiescence(Instant::now());
        self.news.send_replace(());
    }

    /// `leader` has not answered in time, unless it was heard after `asked`.
    pub(crate) fn report_overdue(&self, leader: NodeId, term: u64, asked: Instant) {
        let mut evidence = self.evidence.lock();
        if evidence.last_heard(leader) <= Some(asked) {
            evidence.set_overdue(Some((leader, term)));
            self.news.send_replace(());
        }
    }

    /// A timer or an answer has come this much too late.
    pub(crate) fn note_stall(&self, late: Duration) {
        self.evidence.lock().stalls.note(late, Instant::now());
    }

    /// The leader has sent entries.
    pub(crate) fn expect_entries(&self, entries: &[Entry]) {
        self.quiescence.wake();
        self.evidence.lock().stalls.expect(size_of_entries(entries), Instant::now());
    }

    /// This node stands in `term`, in which `voter` has voted for `candidate`.
    pub(crate) fn note_vote(&self, term: u64, voter: NodeId, candidate: NodeId) {
        self.evidence.lock().note_vote(term, voter, candidate);
        self.news.send_replace(());
    }

    /// Adds evidence that nobody has to act on at once.
    pub(crate) fn record<T>(&self, change: impl FnOnce(&mut Evidence) -> T) -> T {
        change(&mut self.evidence.lock())
    }

    /// `leader` has withdrawn its resignation in this term.
    pub(crate) fn lead_on(&self, leader: NodeId, term: u64) {
        self.evidence.lock().lead_on(leader, term);
    }

    /// Reads the evidence about the other nodes.
    pub(crate) fn evidence<T>(&self, look: impl FnOnce(&Evidence) -> T) -> T {
        look(&self.evidence.lock())
    }

    /// Notifies of new evidence.
    pub(crate) fn news(&self) -> watch::Receiver<()> {
        self.news.subscribe()
    }

    /// Another node refused to vote for this one.
    pub(crate) fn count_refusal(&self) {
        self.refusals.fetch_add(1, Ordering::Relaxed);
        self.news.send_replace(());
    }

    /// How often another node refused to vote for this one.
    pub(crate) fn refusals(&self) -> u64 {
        self.refusals.load(Ordering::Relaxed)
    }

    /// A leader sent a message on this incoming connection.
    pub(crate) fn hear(&self, leader: NodeId, connection: u64) {
        self.evidence.lock().hear(leader, connection, Instant::now());
    }

    /// An incoming connection has closed.
    pub(crate) fn end(&self, connection: u64) {
        if self.evidence.lock().end(connection) {
            self.news.send_replace(());
        }
    }

    /// Keeps a connection to every member except `own` until Raft stops.
    pub(crate) async fn keep_up(self, own: NodeId, mut metrics: ServerMetrics) {
        let mut kept: BTreeMap<NodeId, (MemberRecord, Kept)> = BTreeMap::new();
        loop {
            let records: BTreeMap<NodeId, MemberRecord> = {
                let metrics = metrics.borrow_watched();
                let members = metrics.membership_config.nodes().filter(|(id, _)| **id != own);
                members.map(|(id, record)| (*id, record.clone())).collect()
            };
            let gone =
                kept.iter().filter(|(id, (record, _))| records.get(*id) != Some(record)).map(|(id, _)| *id);
            for id in gone.collect::<Vec<_>>() {
                if let Some((_, keeping)) = kept.remove(&id) {
                    // Wait for the task: it may be recording a promise, which has to be forgotten below.
                    keeping.end().await;
                }
                self.promises.forget(id);
            }
            for (id, record) in records {
                kept.entry(id).or_insert_with(|| {
                    let keeping = executor::spawn(self.clone().keep(id, record.clone()));
                    (record, Kept(keeping))
                });
            }
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }

    /// Sends a request every [`HOLD`] until the connection closes or an answer is late. Requests overlap, so
    /// that answers arrive just as often over a slow link.
    async fn hold(&self, id: NodeId, record: &MemberRecord, connection: &ClusterConnection) {
        let ask = async || {
            let before = self.promises.of(id, record.disk);
            let limit = HOLD + GRACE + 2 * connection.round_trip();
            (Instant::now(), before, timeout(limit, connection.call(&ClusterRequest::Hold)).await)
        };
        let (mut asked, mut last) = (FuturesUnordered::new(), Instant::now());
        let mut closed = pin!(connection.closed());
        asked.push(ask());
        loop {
            let (at, before, answer) = tokio::select! {
                () = self.quiescence.pause(last, HOLD, QUIESCED_HOLD) => {
                    last = Instant::now();
                    asked.push(ask());
                    continue;
                }
                () = &mut closed => return,
                Some(answered) = asked.next() => answered,
            };
            let Ok(Ok(answer)) = answer else { return };
            self.answered(id);
            if let ClusterAnswer::Held { acknowledged, pace, clock_ms, disk, stand } = answer {
                self.evidence.lock().set_pace(id, Some(pace));
                let took = at.elapsed().saturating_sub(HOLD);
                self.evidence.lock().measure(id, Some(took));
                self.note_stall(took.saturating_sub(connection.round_trip()));
                self.clocks.note(id, clock_ms);
                if disk == record.disk {
                    self.promises.note(id, disk, &stand, &before);
                }
                if let Some(report) = acknowledged {
                    self.reports.lock().note(at, report);
                }
            }
        }
    }

    /// Keeps a connection to one member. Never returns.
    pub(crate) async fn keep(self, id: NodeId, record: MemberRecord) {
        let (mut pause, mut failures, mut round_trip) = (PAUSE_MIN, 0, Duration::ZERO);
        loop {
            let address = &record.member.cluster;
            let limit = OPEN_TIMEOUTS[failures % 2] + 3 * round_trip;
            match Connection::open(&*self.network, address, Link::Cluster, limit).await {
                Ok(connection) => {
                    if self.evidence.lock().reach(id) {
                        tracing::info!(node = id, "reached again");
                    }
                    let _listed = Listed::enter(&self, id, &record, &connection);
                    (pause, failures) = (PAUSE_MIN, 0);
                    self.hold(id, &record, &connection).await;
                    round_trip = connection.round_trip();
                    self.quiescence.wake();
                    // Reconnect without a pause: the question is whether the node still accepts connections.
                }
                Err(error) => {
                    if is_refusal(&error) && self.evidence.lock().refuse(id) {
                        tracing::info!(node = id, %error, "not reached any more");
                        self.news.send_replace(());
                    }
                    failures += 1;
                    sleep(pause).await;
                    pause = (2 * pause).min(PAUSE_MAX);
                }
            }
        }
    }
}

/// The size of the commands in these entries, bytes.
pub(super) fn size_of_entries(entries: &[Entry]) -> usize {
    let sizes = entries.iter().map(|entry| match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.size(),
        _ => 0,
    });
    sizes.sum()
}

/// A task that ends when this is dropped.
struct Kept(JoinHandle<()>);

impl Kept {
    async fn end(mut self) {
        self.0.abort();
        // An error would be the abort itself, or a panic that leaves nothing to clean up.
        let _ = (&mut self.0).await;
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// An entry in the list of open connections, removed when dropped.
struct Listed<'a> {
    contacts: &'a Contacts,
    id: NodeId,
}

impl<'a> Listed<'a> {
    fn enter(
        contacts: &'a Contacts,
        id: NodeId,
        record: &MemberRecord,
        connection: &ClusterConnection,
    ) -> Self {
        contacts.open.lock().insert(id, (record.clone(), connection.clone()));
        Self { contacts, id }
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        self.contacts.open.lock().remove(&self.id);
        let mut evidence = self.contacts.evidence.lock();
        evidence.set_pace(self.id, None);
        evidence.measure(self.id, None);
    }
}

/// Whether nothing listens at the address, as opposed to a node that does not answer or is not a node.
fn is_refusal(error: &CallError) -> bool {
    let CallError::Connect { source: WireError::Dial(error), .. } = error else { return false };
    matches!(
        error.kind(),
        ErrorKind::ConnectionRefused | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable
    )
}
