//! Sends several append requests without waiting for each answer, and splits them to fit the link.

use std::{future::ready, pin::Pin, time::Duration};

use futures_util::{
    FutureExt, Stream, StreamExt,
    future::{BoxFuture, OptionFuture},
    stream::{Fuse, FuturesOrdered},
};
use openraft::{
    errors::Unreachable,
    raft::{AppendEntriesRequest, AppendResult},
};
use tokio::time::{Instant, Sleep, sleep};
use veil_wire::connection::CallError;

use super::{
    MemberLink, RpcError, SILENCE_LIMIT, Slot,
    contacts::{ClusterConnection, size_of_entries},
    failed, keep_alive,
    message::{ClusterAnswer, RaftMessage},
    unexpected,
};
use crate::raft::types::AppendAnswer;
use crate::{
    WriteStage,
    raft::types::{LogId, TypeConfig},
};

/// Time limit for a follower to write a batch of entries, in addition to its transfer. Heartbeats have a shorter limit, set by Raft.
const APPEND_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of requests in flight, so that a follower receives the next batch while it writes one.
pub(super) const APPENDS: usize = 4;
/// To a distant follower, one request may be in flight for each such part of the round trip, up to a limit. A write
/// may take two: one with its entry, and one with the commit index.
const SPACING: Duration = Duration::from_millis(1);
const MAX_APPENDS: usize = 256;
/// Beyond this size of the entries in flight, distance allows no further request, bytes.
pub(super) const MAX_IN_FLIGHT: usize = 4 << 20;
/// After this many bytes, requests go one by one until the link has its own connection. More would delay the probes and
/// votes on the shared one.
pub(super) const MAX_SHARED: usize = 64 << 10;
/// How long a new commit index waits for entries that carry it. A request of its own costs almost as much as theirs.
pub(super) const COMMIT_DELAY: Duration = Duration::from_millis(1);

/// The result of an append request.
pub(super) type Appended = Result<AppendResult<TypeConfig>, RpcError>;

/// Append requests, some of them in flight.
pub(super) struct Appending<'a, S> {
    link: &'a mut MemberLink,
    requests: Fuse<S>,
    /// What is left of a request that was split.
    remainder: Option<AppendEntriesRequest<TypeConfig>>,
    /// The requests in flight, in the order in which the follower processes them.
    asked: FuturesOrdered<BoxFuture<'static, Answered>>,
    /// The size of their entries, bytes.
    in_flight: usize,
    /// The connection that they all use.
    connection: Option<ClusterConnection>,
    /// The size of all entries that were sent, bytes.
    bytes: usize,
    /// A request that only reports the commit index. Any later one replaces it.
    delayed: Option<AppendEntriesRequest<TypeConfig>>,
    /// When it is sent.
    due: Pin<Box<Sleep>>,
}

/// An append request that was answered or has timed out.
struct Answered {
    before: Option<LogId>,
    /// The last entry that the follower has in common with the leader if it succeeds.
    end: Option<LogId>,
    /// The term of the leader that sent it.
    term: u64,
    /// The size of the entries that were sent, bytes.
    bytes: usize,
    /// That size, with the entries that were in flight before them.
    queued: usize,
    /// How long it took, if it contained entries.
    took: Option<Duration>,
    /// When it was sent.
    sent: Instant,
    /// The answer; `None` if it timed out.
    answer: Option<Result<ClusterAnswer, CallError>>,
}

impl<'a, S> Appending<'a, S>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin,
{
    pub(super) fn new(link: &'a mut MemberLink, requests: S) -> Self {
        Self {
            link,
            requests: requests.fuse(),
            remainder: None,
            asked: FuturesOrdered::new(),
            in_flight: 0,
            connection: None,
            bytes: 0,
            delayed: None,
            due: Box::pin(sleep(COMMIT_DELAY)),
        }
    }

    /// The result of the next request.
    pub(super) async fn next(&mut self) -> Option<Appended> {
        loop {
            // Requests on different connections may arrive in the wrong order, which looks like a conflict to
            // the follower.
            let room = match &self.link.connection {
                Slot::Open(own) if !own.is_closed() => self.window(),
                Slot::Opening(own) if !own.is_finished() && self.bytes < MAX_SHARED => self.window(),
                _ => 1,
            };
            let byte_window = self.link.bandwidth.lock().window(self.latency());
            let has_room = self.asked.len() < room && self.in_flight < byte_window;
            let request = tokio::select! {
                biased;
                Some(answered) = self.asked.next() => {
                    self.in_flight -= answered.bytes;
                    return Some(self.settle(answered));
                }
                () = ready(()), if has_room && self.remainder.is_some() => self.remainder.take()?,
                Some(request) = self.requests.next(), if has_room && self.remainder.is_none() => {
                    // Heartbeats and the search for the end of the follower's log have streams without commands.
                    if request.entries.is_empty() && self.bytes > 0 {
                        if self.delayed.replace(request).is_none() {
                            self.due.as_mut().reset(Instant::now() + COMMIT_DELAY);
                        }
                        continue;
                    }
                    self.delayed = None;
                    request
                }
                () = &mut self.due, if self.delayed.is_some() && self.asked.len() < room => self.delayed.take()?,
                else => return None,
            };
            // A quarter, so that the link stays busy while the follower writes.
            if let Some(result) = self.send(request, byte_window / APPENDS).await {
                return Some(result);
            }
        }
    }

    /// How many requests may be in flight. With a distant follower, a batch must not wait long for a place.
    fn window(&self) -> usize {
        if self.in_flight >= MAX_IN_FLIGHT {
            return APPENDS;
        }
        let distance = self.connection.as_ref().map_or(Duration::ZERO, |connection| connection.round_trip());
        ((distance.as_micros() / SPACING.as_micros()) as usize).clamp(APPENDS, MAX_APPENDS)
    }

    /// How long a small request takes. The handshake's round trip is used, because later ones include this link's queue.
    fn latency(&self) -> Duration {
        let distance = self.connection.as_ref().map_or(Duration::ZERO, |connection| connection.round_trip());
        distance + self.link.contacts.evidence(|evidence| evidence.pace(self.link.target))
    }

    /// Sends the part of a request that fits into `max_bytes`. Returns its result if that is known at once.
    async fn send(
        &mut self,
        mut request: AppendEntriesRequest<TypeConfig>,
        max_bytes: usize,
    ) -> Option<Appended> {
        let (before, brings) = (request.prev_log_id, !request.entries.is_empty());
        let first = before.map_or(0, |log_id| log_id.index + 1);
        if brings && first < self.link.first_kept.get() {
            let reason = format!("entry {first} is not kept any longer: the node gets a snapshot");
            return Some(Err(Unreachable::from_string(reason).into()));
        }
        let term = request.vote.leader_id.term;
        let MemberLink { voter_logs, target, record, .. } = &*self.link;
        if brings
            && let Some(known) = voter_logs.answer(*target, record.disk, term, before)
            && self.asked.is_empty()
        {
            return Some(Ok(known));
        }
        self.remainder = split_off(&mut request, max_bytes);
        let end = request.entries.last().map_or(before, |entry| Some(entry.log_id));
        let bytes = size_of_entries(&request.entries);
        if brings {
            self.link.contacts.quiescence.wake();
            self.link.announce(&request);
            self.bytes = self.bytes.saturating_add(bytes);
        }
        let connection = match self.asked.is_empty() {
            true => self.link.connect().await,
            // If the connection of the earlier requests has closed, Raft has to start again.
            false => self.connection.clone().filter(|used| !used.is_closed()).ok_or_else(|| self.link.lost()),
        };
        let connection = match connection {
            Ok(connection) => self.connection.insert(connection).clone(),
            Err(error) => return Some(Err(failed(error))),
        };
        // Heartbeats have their own stream. A request behind others only reports the commit index.
        let is_heartbeat = !brings && self.asked.is_empty();
        let probing = is_heartbeat.then(|| self.link.keep_probing(connection.clone(), request.vote));
        let request = self.link.addressed(RaftMessage::Append(request));
        // Requests ahead of this one may use up their own limits first.
        let timeout = APPEND_TIMEOUT * (self.asked.len() + 1).min(APPENDS) as u32;
        let queued = self.in_flight + bytes;
        let allowance = self.link.bandwidth.lock().allowance(queued);
        let timeout = timeout + allowance;
        let sent = Instant::now();
        let asked = async move {
            let answer = tokio::select! {
                biased;
                answer = tokio::time::timeout(timeout, connection.call(&request)) => answer.ok(),
                Some(never) = OptionFuture::from(probing) => match never {},
                never = keep_alive(&connection), if allowance > SILENCE_LIMIT => match never {},
            };
            Answered { before, end, term, bytes, queued, took: brings.then(|| sent.elapsed()), sent, answer }
        };
        self.in_flight += bytes;
        self.asked.push_back(asked.boxed());
        None
    }

    fn settle(
        &mut self,
        Answered { before, end, term, bytes, queued, took, sent, answer }: Answered,
    ) -> Appended {
        let latency = self.latency();
        match (&answer, took) {
            (Some(Ok(ClusterAnswer::Append(_))), Some(took)) => {
                self.link.bandwidth.lock().answered(queued, took, latency);
            }
            (None, Some(took)) => self.link.bandwidth.lock().timed_out(self.in_flight + bytes, took),
            _ => {}
        }
        // The follower may be gone, or may have been restored from a copy since it voted.
        if !matches!(answer, Some(Ok(ClusterAnswer::Append(AppendAnswer::Success)))) {
            self.link.voter_logs.forget(self.link.target);
        }
        let Some(answer) = answer else { return Err(failed(self.link.lost())) };
        self.link.silent_since = None;
        if answer.is_ok() {
            self.link.contacts.answered(self.link.target);
        }
        match self.link.understood(answer)? {
            // A follower accepts a request completely or not at all.
            ClusterAnswer::Append(answer @ AppendAnswer::PartialSuccess(_)) => {
                Err(unexpected(&ClusterAnswer::Append(answer)))
            }
            ClusterAnswer::Append(answer) if let Some(result) = answer.result(before, end) => {
                if matches!(answer, AppendAnswer::Success | AppendAnswer::Conflict) {
                    self.link.contacts.confirmations.note(self.link.target, term, sent);
                }
                if let Some(took) = took {
                    self.link.stages.record(WriteStage::Replicate, took);
                }
                if let (AppendAnswer::Success, Some(_), Some(entry)) = (&answer, took, end) {
                    let MemberLink { contacts, target, record, .. } = &*self.link;
                    contacts.promises.acknowledge(*target, record.disk, term, entry);
                }
                Ok(result)
            }
            answer => Err(unexpected(&answer)),
        }
    }
}

/// Leaves the entries that fit into `bytes` in a request, and at least one. Returns a request with the others.
fn split_off(
    request: &mut AppendEntriesRequest<TypeConfig>,
    bytes: usize,
) -> Option<AppendEntriesRequest<TypeConfig>> {
    let mut size = 0;
    let fitting = request.entries.chunks(1).take_while(|entry| {
        size += size_of_entries(entry);
        size <= bytes
    });
    let count = fitting.count().max(1);
    (count < request.entries.len()).then(|| AppendEntriesRequest {
        vote: request.vote,
        prev_log_id: Some(request.entries[count - 1].log_id),
        entries: request.entries.split_off(count),
        leader_commit: request.leader_commit,
    })
}
