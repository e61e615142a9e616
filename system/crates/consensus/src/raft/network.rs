//! The connections over which Raft reaches other nodes. There are separate ones for log entries, heartbeats
//! and snapshots, so that a long transfer never delays a heartbeat.

pub(super) mod answering;
mod appending;
pub(super) mod arriving;
pub(crate) mod ballots;
mod bandwidth;
pub(super) mod contacts;
pub(super) mod message;
mod sending;

#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, convert::Infallible, future::Future, sync::Arc, time::Duration};

use futures_util::{
    Stream, StreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use openraft::{
    OptionalSend,
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::{RPCOption, RaftNetworkFactory, v2::RaftNetworkV2},
    raft::{
        AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
        VoteResponse,
    },
};
use parking_lot::Mutex;
use tokio::{sync::watch, task::JoinHandle, time::Instant};
use veil_env::{executor, network::Network};
use veil_types::NodeId;
use veil_wire::{
    alarm::Alarms,
    connection::{CallError, Connection},
    frame::Link,
};

use self::{
    appending::{Appended, Appending},
    ballots::Ballots,
    bandwidth::Bandwidth,
    contacts::{ClusterConnection, Contacts},
    message::{ClusterAnswer, ClusterRequest, RaftMessage},
};
use super::{
    error::Ending,
    log::retention::{FirstKept, Transfers},
    snapshot::{Snapshot, SnapshotData, SnapshotStore},
    tracking::{
        suspicion::{Evidence, election_timeout},
        voter_logs::VoterLogs,
    },
    types::{Acting, LONGEST_ELECTION, MemberRecord, TypeConfig, Vote},
};
use crate::Stages;

/// Time limit for a piece of a snapshot, in addition to its transfer. After the last one, the receiver also installs the snapshot.
const PIECE_TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit for opening a connection, in addition to its three round trips.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// A connection on which nothing was answered for this long is replaced.
const SILENCE_LIMIT: Duration = Duration::from_secs(1);

/// Creates connections for Raft.
pub(super) struct MemberNetwork {
    pub(super) network: Arc<dyn Network>,
    pub(super) contacts: Contacts,
    pub(super) ballots: Ballots,
    pub(super) voter_logs: VoterLogs,
    pub(super) stages: Stages,
    pub(super) snapshots: Arc<SnapshotStore>,
    pub(super) alarms: Alarms,
    pub(super) first_kept: FirstKept,
    pub(super) transfers: Transfers,
    pub(super) ending: Ending,
    pub(super) lease: Duration,
    pub(super) heartbeat: Duration,
    pub(super) acting: watch::Receiver<Acting>,
    /// They outlast the links, which Raft replaces in each term and after failures.
    pub(super) bandwidths: BTreeMap<NodeId, Arc<Mutex<Bandwidth>>>,
}

impl RaftNetworkFactory<TypeConfig> for MemberNetwork {
    type Network = MemberLink;

    async fn new_client(&mut self, target: NodeId, record: &MemberRecord) -> MemberLink {
        MemberLink {
            network: self.network.clone(),
            contacts: self.contacts.clone(),
            ballots: self.ballots.clone(),
            voter_logs: self.voter_logs.clone(),
            stages: self.stages.clone(),
            snapshots: self.snapshots.clone(),
            alarms: self.alarms.clone(),
            first_kept: self.first_kept.clone(),
            transfers: self.transfers.clone(),
            ending: self.ending.clone(),
            lease: self.lease,
            heartbeat: self.heartbeat,
            acting: self.acting.clone(),
            bandwidth: self.bandwidths.entry(target).or_default().clone(),
            target,
            record: record.clone(),
            connection: Slot::Empty,
            silent_since: None,
            announced: false,
        }
    }
}

/// A connection to one member, opened when it is first used and reopened when it breaks. Votes, and messages
/// sent before it is open, use the connection kept by [`Contacts`].
pub(super) struct MemberLink {
    network: Arc<dyn Network>,
    contacts: Contacts,
    ballots: Ballots,
    voter_logs: VoterLogs,
    stages: Stages,
    snapshots: Arc<SnapshotStore>,
    alarms: Alarms,
    first_kept: FirstKept,
    transfers: Transfers,
    ending: Ending,
    lease: Duration,
    heartbeat: Duration,
    acting: watch::Receiver<Acting>,
    bandwidth: Arc<Mutex<Bandwidth>>,
    target: NodeId,
    record: MemberRecord,
    connection: Slot,
    /// When the first request was sent that has not been answered since.
    silent_since: Option<Instant>,
    /// Whether log entries were sent. Each new leader has new links, and the first entries tell a member who leads.
    announced: bool,
}

enum Slot {
    Empty,
    /// Continues in the background even if the request that started it times out: a heartbeat has less time
    /// than a connection may need to open.
    Opening(JoinHandle<Result<ClusterConnection, CallError>>),
    Open(ClusterConnection),
}

type RpcError = RPCError<TypeConfig>;

impl MemberLink {
    /// Sends a request and waits for the answer, for at most `timeout`.
    async fn ask(&mut self, request: &ClusterRequest, timeout: Duration) -> Result<ClusterAnswer, CallError> {
        let asked = async {
            let connection = self.connect().await?;
            tokio::select! {
                biased;
                answer = connection.call(request) => answer,
                never = keep_alive(&connection), if timeout > SILENCE_LIMIT => match never {},
            }
        };
        match tokio::time::timeout(timeout, asked).await {
            Ok(answer) => {
                self.silent_since = None;
                if answer.is_ok() {
                    self.contacts.answered(self.target);
                }
                answer
            }
            Err(_) => Err(self.lost()),
        }
    }

    /// Time limit for a Pre-Vote. The other node may have to finish writing a vote first.
    fn vote_timeout(&self) -> Duration {
        let pace = self.contacts.evidence(|evidence| evidence.pace(self.target));
        (election_timeout(self.lease, pace) + self.round_trip()).min(LONGEST_ELECTION)
    }

    /// A time that a round trip to any connected member seldom exceeds.
    fn round_trip(&self) -> Duration {
        self.contacts.evidence(Evidence::round_trip).bound()
    }

    /// Stands in for further heartbeats while openraft waits for the answer to one, which takes a round trip and may take a
    /// write.
    fn keep_probing(
        &self,
        connection: ClusterConnection,
        vote: Vote,
    ) -> impl Future<Output = Infallible> + use<> {
        let (contacts, record) = (self.contacts.clone(), self.record.clone());
        let (interval, acting) = (self.heartbeat, self.acting.clone());
        async move {
            let mut due = Instant::now() + interval;
            loop {
                tokio::time::sleep_until(due).await;
                due = Instant::now() + interval;
                if *acting.borrow() == Acting::AsRaftSays {
                    // It only has to arrive.
                    let _ =
                        tokio::time::timeout_at(due, connection.call(&contacts.probe(&record, vote))).await;
                }
            }
        }
    }

    fn lost(&self) -> CallError {
        CallError::Lost { address: self.record.member.cluster.clone() }
    }

    /// The connection for the next request.
    async fn connect(&mut self) -> Result<ClusterConnection, CallError> {
        // After a network failure, TCP may take long to retransmit. A new connection works sooner.
        let silent_since = *self.silent_since.get_or_insert_with(Instant::now);
        if silent_since.elapsed() >= SILENCE_LIMIT {
            self.silent_since = None;
            self.connection = Slot::Empty;
        }
        loop {
            match &mut self.connection {
                Slot::Open(connection) if !connection.is_closed() => return Ok(connection.clone()),
                Slot::Opening(opening) => {
                    // Use the existing connection meanwhile, so that a new leader is heard at once.
                    if !opening.is_finished()
                        && let Some(contact) = self.contacts.get(self.target, &self.record)
                    {
                        return Ok(contact);
                    }
                    let opened = opening.await;
                    self.connection = Slot::Empty;
                    // A panic was reported when it happened.
                    let opened = opened.unwrap_or_else(|_| Err(self.lost()));
                    self.connection = Slot::Open(opened?);
                }
                Slot::Empty | Slot::Open(_) => {
                    let (network, address) = (self.network.clone(), self.record.member.cluster.clone());
                    let timeout = CONNECT_TIMEOUT + 3 * self.round_trip();
                    self.connection = Slot::Opening(executor::spawn(async move {
                        Connection::open(&*network, &address, Link::Cluster, timeout).await
                    }));
                }
            }
        }
    }

    /// Addresses a message to the disk of this member, and adds what it is remembered to have promised.
    fn addressed(&self, message: RaftMessage) -> ClusterRequest {
        let told = self.contacts.promises.of(self.target, self.record.disk);
        ClusterRequest::Raft { to: self.record.disk, told, message }
    }

    async fn rpc(&mut self, message: RaftMessage, timeout: Duration) -> Result<ClusterAnswer, RpcError> {
        let request = self.addressed(message);
        let answer = self.ask(&request, timeout).await;
        self.understood(answer)
    }

    /// Sends a message of an election over the connection that is already open, if there is one.
    async fn solicit(&mut self, message: RaftMessage, timeout: Duration) -> Result<ClusterAnswer, RpcError> {
        let request = self.addressed(message);
        self.ballots.request(&request);
        let Some(contact) = self.contacts.get(self.target, &self.record) else {
            let answer = self.ask(&request, timeout).await;
            return self.understood(answer);
        };
        let asked = tokio::time::timeout(timeout, contact.call(&request)).await;
        let answer = asked.unwrap_or_else(|_| Err(self.lost()));
        if answer.is_ok() {
            self.contacts.answered(self.target);
        }
        self.understood(answer)
    }

    /// Counts the first log entries that this link sends as a message of the election. The entries themselves do not count.
    fn announce(&mut self, append: &AppendEntriesRequest<TypeConfig>) {
        if std::mem::replace(&mut self.announced, true) {
            return;
        }
        let AppendEntriesRequest { vote, prev_log_id, leader_commit, .. } = *append;
        let without = AppendEntriesRequest { vote, prev_log_id, entries: Vec::new(), leader_commit };
        self.ballots.request(&self.addressed(RaftMessage::Append(without)));
    }

    fn understood(&self, answer: Result<ClusterAnswer, CallError>) -> Result<ClusterAnswer, RpcError> {
        match answer {
            Ok(ClusterAnswer::Outlived(reason)) => {
                self.ending.tell(&reason);
                Err(Unreachable::from_string(reason).into())
            }
            Ok(ClusterAnswer::Failed(reason)) => Err(Unreachable::from_string(reason).into()),
            Ok(answer) => Ok(answer),
            Err(error) => Err(failed(error)),
        }
    }
}

/// Sends something now and then. If the other machine has lost its power and is back, only that makes the connection break.
async fn keep_alive(connection: &ClusterConnection) -> Infallible {
    loop {
        tokio::time::sleep(SILENCE_LIMIT).await;
        // The answer does not matter: the request may be behind a large one on a slow link.
        let _ = tokio::time::timeout(SILENCE_LIMIT, connection.call(&ClusterRequest::Hold)).await;
    }
}

fn failed(error: CallError) -> RpcError {
    match error {
        // Raft pauses before it contacts an unreachable node again, but not after other errors.
        CallError::Connect { .. } => Unreachable::new(&error).into(),
        error => NetworkError::new(&error).into(),
    }
}

fn unexpected(answer: &ClusterAnswer) -> RpcError {
    Unreachable::from_string(format!("unexpected answer: {answer:?}")).into()
}

impl RaftNetworkV2<TypeConfig> for MemberLink {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Appended {
        let (before, end) = (request.prev_log_id, crate::raft::types::end_of(&request));
        match self.rpc(RaftMessage::Append(request), option.hard_ttl()).await? {
            ClusterAnswer::Append(answer) if let Some(result) = answer.result(before, end) => Ok(result),
            answer => Err(unexpected(&answer)),
        }
    }

    /// Sends log entries and heartbeats without waiting for the answers to earlier ones.
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Appended>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        let answers = stream::unfold(Appending::new(self, input), |mut appending| async move {
            let answer = appending.next().await?;
            Some((answer, appending))
        });
        Box::pin(std::future::ready(Ok(answers.boxed())))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let term = request.vote.leader_id.term;
        match self.solicit(RaftMessage::Vote(request), LONGEST_ELECTION).await? {
            ClusterAnswer::Vote(answer) => {
                if let Some(last) = answer.last_log_id.filter(|_| answer.vote_granted) {
                    self.voter_logs.note(self.target, self.record.disk, term, last);
                }
                if answer.vote.leader_id.term == term {
                    self.contacts.note_vote(term, self.target, answer.vote.leader_id.voted_for);
                }
                Ok(answer)
            }
            answer => Err(unexpected(&answer)),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        match self.solicit(RaftMessage::PreVote(request), self.vote_timeout()).await? {
            ClusterAnswer::Vote(answer) => {
                if !answer.vote_granted {
                    self.contacts.count_refusal();
                }
                Ok(answer)
            }
            answer => Err(unexpected(&answer)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        match self.solicit(RaftMessage::TransferLeader(request), self.vote_timeout()).await? {
            ClusterAnswer::TransferLeader(answer) => Ok(answer),
            answer => Err(unexpected(&answer)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let covered = snapshot.meta.last_log_id.map_or(0, |log_id| log_id.index);
        let transfer = self.transfers.begin(covered);
        let SnapshotData::Stored(stored) = snapshot.snapshot else {
            return Err(RpcError::from(Unreachable::from_string("only a stored snapshot can be sent")).into());
        };
        let send = self.send_snapshot(vote, stored);
        let sent = tokio::select! {
            sent = send => sent,
            closed = cancel => Err(closed.into()),
        };
        executor::spawn(transfer.end_later());
        sent
    }
}
