//! Founds a cluster, and adds and removes members.
//!
//! A member is a node with a disk (a [`MemberRecord`]), and every message between members names the disk that
//! it is meant for. A node that has lost its disk is no longer that member. It neither votes nor acknowledges
//! entries until the old record is removed and the node is added with its new disk.
//!
//! Each log entry adds or removes at most one voter. So any majority before a change shares a node with any
//! majority after it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering,
    time::Duration,
};

use futures_util::{
    FutureExt as _, StreamExt as _,
    future::{BoxFuture, join_all},
    stream::FuturesUnordered,
};
use openraft::{
    EntryPayload,
    async_runtime::watch::WatchReceiver,
    errors::{ChangeMembershipError, ClientWriteError, RaftError},
    raft::Precondition,
};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use veil_types::{Member, NodeId};
use veil_wire::client::{MemberError, MemberRole};

use super::identity::GREET_PAUSE;
use crate::{
    BarrierError, ChangeError,
    raft::{
        Consensus,
        network::message::NodeIdentity,
        types::{LogId, MemberRecord, Membership, TypeConfig},
    },
};

/// A new member becomes a voter when it lacks at most this many entries.
const CAUGHT_UP: u64 = 256;
/// Time limit for one step of a change to be committed.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait until a member knows that it has lost its vote.
const FAREWELL_TIMEOUT: Duration = Duration::from_millis(500);

/// The latest membership in the log of this node.
pub(crate) struct KnownMembership {
    at: Option<LogId>,
    voters: BTreeSet<NodeId>,
    pub(crate) records: BTreeMap<NodeId, MemberRecord>,
}

impl Consensus {
    /// All members that this node knows.
    pub fn members(&self) -> Vec<Member> {
        self.machine.look(|state| state.membership.nodes().map(|(_, record)| record.member.clone()).collect())
    }

    /// All members and whether they have a vote, as known to the leader.
    ///
    /// # Errors
    /// If this node does not lead, or no majority confirms that it does.
    pub async fn roles(&self) -> Result<Vec<MemberRole>, BarrierError> {
        self.leader_barrier().await?;
        let KnownMembership { voters, records, .. } = self.known_membership();
        let role = |(id, record): (NodeId, MemberRecord)| MemberRole {
            member: record.member,
            voter: voters.contains(&id),
        };
        Ok(records.into_iter().map(role).collect())
    }

    /// Founds the cluster of the `founding` members if all their disks are empty. Then runs this node's
    /// background tasks: elections, leadership, housekeeping and snapshots.
    pub fn take_part(&self, founding: Option<BTreeMap<NodeId, Member>>) -> BoxFuture<'_, ()> {
        let tasks = [
            self.stand_once_member(founding).boxed(),
            self.look_after_leadership().boxed(),
            self.send_heartbeats().boxed(),
            self.quiesce_when_idle().boxed(),
            self.ping_on_demand().boxed(),
            self.run_housekeeping().boxed(),
            self.make_snapshots().boxed(),
        ];
        // Not `join!`, which polls all of them whenever an applied entry wakes one.
        FuturesUnordered::from_iter(tasks).collect().boxed()
    }

    /// Lets this node stand for election only once the membership contains it with its current disk. A node
    /// that reads an old log from its beginning passes through memberships in which another disk had a vote
    /// under its number.
    async fn stand_once_member(&self, founding: Option<BTreeMap<NodeId, Member>>) {
        if let Some(members) = founding
            && let Err(reason) = self.found(members).await
        {
            tracing::warn!("no cluster was founded: {reason}; this node waits until it is added to one");
        }
        let (id, mut metrics) = (*self.raft.node_id(), self.raft.server_metrics());
        let is_member = |record: Option<&MemberRecord>| record.is_some_and(|record| record.disk == self.disk);
        while !is_member(metrics.borrow_watched().membership_config.get_node(&id)) {
            if metrics.changed().await.is_err() {
                return;
            }
        }
        tokio::join!(self.campaign(), self.look_for_a_twin());
    }

    /// Adds a node: it receives the log, and, if it `votes`, gets a vote when it has caught up. Does nothing for
    /// a node that is a voter already. A node that does not catch up within `timeout` is removed again.
    ///
    /// If the future is dropped, the node may remain a member without a vote. Repeating the request continues
    /// from there.
    ///
    /// # Errors
    /// If this node does not lead, the node cannot be added or did not catch up, or the outcome is unknown.
    pub async fn add_member(
        &self,
        member: Member,
        votes: bool,
        timeout: Duration,
    ) -> Result<(), ChangeError> {
        let (began, id) = (Instant::now(), member.id);
        let not_caught_up = |reason: String| MemberError::NotCaughtUp { id, waited: began.elapsed(), reason };
        self.leader_barrier().await?;
        // If the address differs from the member's, it does not matter who answers there.
        self.known_membership().ensure_address(&member)?;
        let identity = loop {
            match self.greet(&member).await {
                Ok(identity) => break identity,
                // A voter that is down is still a voter.
                Err(_) if self.known_membership().has_voter(&member) => return Ok(()),
                Err(reason) if began.elapsed() >= timeout => return Err(not_caught_up(reason).into()),
                Err(_) => sleep(GREET_PAUSE).await,
            }
        };
        if identity.node != id {
            return Err(MemberError::OtherNode {
                cluster: member.cluster,
                expected: id,
                found: identity.node,
            }
            .into());
        }
        let _change = self.changing.try_lock().map_err(|_| MemberError::InProgress)?;
        self.leader_barrier().await?;
        if identity.held.is_some_and(|held| self.housekeeping.log.contradicts(held)) {
            return Err(MemberError::OtherHistory { id }.into());
        }
        let mut membership = self.known_membership();
        membership.ensure_address(&member)?;
        match membership.records.get(&id) {
            Some(known) if known.disk != identity.disk => return Err(MemberError::OtherDisk { id }.into()),
            Some(_) if membership.voters.contains(&id) => return self.settled(&membership),
            Some(_) => {}
            None => {
                membership.records.insert(id, MemberRecord { member, disk: identity.disk });
                self.install(&mut membership).await?;
            }
        }
        // From here on, the node is a member without a vote, even if a later step fails.
        let in_part = |error| done_in_part(error, "is a member without a vote", id);
        match timeout_at(began + timeout, self.caught_up(id)).await {
            Ok(Ok(())) if !votes => Ok(()),
            Ok(Ok(())) => {
                membership.voters.insert(id);
                self.install(&mut membership).await.map_err(in_part)
            }
            Ok(Err(error)) => Err(in_part(error)),
            Err(_) => {
                membership.records.remove(&id);
                self.install(&mut membership).await.map_err(in_part)?;
                Err(not_caught_up("its log is still behind".to_owned()).into())
            }
        }
    }

    /// Removes a member. A leader that is to be removed transfers the leadership and leaves the rest to its
    /// successor.
    ///
    /// If the future is dropped, the member may remain without a vote. Repeating the request continues from
    /// there.
    ///
    /// # Errors
    /// If this node does not lead, the member cannot be removed, or the outcome is unknown.
    pub async fn remove_member(&self, id: NodeId) -> Result<(), ChangeError> {
        let change = self.changing.try_lock().map_err(|_| MemberError::InProgress)?;
        self.leader_barrier().await?;
        let mut membership = self.known_membership();
        if !membership.records.contains_key(&id) {
            self.settled(&membership)?;
            return Err(MemberError::Unknown { id }.into());
        }
        if membership.voters.iter().all(|voter| *voter == id) {
            return Err(MemberError::Last { id }.into());
        }
        if id == *self.raft.node_id() {
            drop(change);
            self.hand_over().await;
            return Err(ChangeError::NotLeader);
        }
        // First take away the vote and tell the node, so that it never asks for votes after its removal.
        if !membership.voters.remove(&id) {
            membership.records.remove(&id);
            return self.install(&mut membership).await;
        }
        self.install(&mut membership).await?;
        let _ = timeout(FAREWELL_TIMEOUT, self.knows_commit(id, membership.at)).await;
        membership.records.remove(&id);
        let in_part = |error| done_in_part(error, "has no vote any more", id);
        self.install(&mut membership).await.map_err(in_part)
    }

    /// Checks that this membership is committed.
    fn settled(&self, membership: &KnownMembership) -> Result<(), ChangeError> {
        let committed = *self.raft.metrics().borrow_watched().committed_membership_config.log_id();
        match committed >= membership.at {
            true => Ok(()),
            false => Err(MemberError::InProgress.into()),
        }
    }

    pub(crate) fn known_membership(&self) -> KnownMembership {
        let metrics = self.raft.metrics();
        let stored = metrics.borrow_watched().membership_config.clone();
        KnownMembership {
            at: *stored.log_id(),
            voters: stored.voter_ids().collect(),
            records: stored.nodes().map(|(id, record)| (*id, record.clone())).collect(),
        }
    }

    /// Appends a changed membership to the log and waits for the commit. Fails if another change came first.
    async fn install(&self, membership: &mut KnownMembership) -> Result<(), ChangeError> {
        let members = Membership::new(vec![membership.voters.clone()], membership.records.clone());
        let members = members.map_err(|e| ChangeError::OutcomeUnknown(e.to_string()))?;
        let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: membership.at };
        let appended = self.raft.append_membership(members, EntryPayload::Blank, [unchanged]);
        let Ok(appended) = timeout(COMMIT_TIMEOUT, appended).await else {
            return Err(ChangeError::OutcomeUnknown(format!("not committed within {COMMIT_TIMEOUT:?}")));
        };
        match appended {
            Ok(written) => {
                membership.at = Some(written.log_id);
                Ok(())
            }
            Err(RaftError::APIError(error)) => Err(refusal(error)),
            Err(error) => Err(ChangeError::OutcomeUnknown(error.to_string())),
        }
    }

    /// Waits until a member lacks at most [`CAUGHT_UP`] entries.
    async fn caught_up(&self, id: NodeId) -> Result<(), ChangeError> {
        let mut metrics = self.raft.metrics();
        loop {
            {
                let now = metrics.borrow_watched();
                let Some(replication) = &now.replication else {
                    return Err(ChangeError::NotLeader);
                };
                let matched = replication.get(&id).copied().flatten();
                if matched.is_some_and(|matched| Some(matched.index + CAUGHT_UP) >= now.last_log_index) {
                    return Ok(());
                }
            }
            metrics
                .changed()
                .await
                .map_err(|_| ChangeError::OutcomeUnknown("raft has stopped".to_owned()))?;
        }
    }

    /// Waits until a member has the entry `at`, and has answered a heartbeat that told it about the commit.
    async fn knows_commit(&self, id: NodeId, at: Option<LogId>) {
        let (committed, mut metrics) = (Instant::now(), self.raft.metrics());
        loop {
            {
                let now = metrics.borrow_watched();
                let matched =
                    now.replication.as_ref().and_then(|matched| matched.get(&id).copied().flatten());
                if matched >= at && self.contacts.confirmations.latest(id) > Some(committed) {
                    return;
                }
            }
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }
}

impl KnownMembership {
    /// Checks that the member is not known under other addresses.
    fn ensure_address(&self, member: &Member) -> Result<(), MemberError> {
        match self.records.get(&member.id) {
            Some(MemberRecord { member: known, .. }) if known != member => {
                Err(MemberError::OtherAddress { known: known.clone() })
            }
            _ => Ok(()),
        }
    }

    fn has_voter(&self, member: &Member) -> bool {
        self.voters.contains(&member.id) && self.records.get(&member.id).is_some_and(|s| s.member == *member)
    }
}

/// An error after the first step of a change: something was done, so the outcome is unknown.
fn done_in_part(error: ChangeError, done: &str, id: NodeId) -> ChangeError {
    ChangeError::OutcomeUnknown(format!("node {id} {done}, and the rest is not done: {error}"))
}

fn refusal(error: ClientWriteError<TypeConfig>) -> ChangeError {
    match error {
        ClientWriteError::ForwardToLeader(_) => ChangeError::NotLeader,
        ClientWriteError::PreconditionFailed(_)
        | ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_),
        ) => MemberError::InProgress.into(),
        other => ChangeError::OutcomeUnknown(other.to_string()),
    }
}

/// A founder that has waited this long for another one logs it.
const FOUNDING_TIMEOUT: Duration = Duration::from_secs(5);

impl Consensus {
    /// Whether this node's disk has never been part of a cluster.
    pub async fn is_empty(&self) -> bool {
        self.identity().await.is_ok_and(|own| own.empty)
    }

    /// Founds the cluster of these members if all their disks are empty, and no other cluster has called this node.
    pub(crate) async fn found(&self, members: BTreeMap<NodeId, Member>) -> Result<(), String> {
        let own = self.identity().await?;
        if !own.empty {
            return Ok(());
        }
        let records = join_all(members.into_iter().map(async |(id, member)| {
            let identity = match id == own.node {
                true => own,
                false => self.greet_founder(&member).await,
            };
            if identity.node != id {
                return Err(format!(
                    "the node at {} is node {}, not node {id}",
                    member.cluster, identity.node
                ));
            }
            if !identity.empty {
                return Err(format!("node {id} at {} already belongs to a cluster", member.cluster));
            }
            Ok((id, MemberRecord { member, disk: identity.disk }))
        }));
        let records: BTreeMap<_, _> = records.await.into_iter().collect::<Result<_, _>>()?;
        // The founders may all have lost their disks after the cluster has grown.
        if self.is_listed.load(Ordering::Relaxed) {
            return Err("a running cluster knows this node with another disk".to_owned());
        }
        self.raft.initialize(records).await.map_err(|e| e.to_string())
    }

    /// Asks a founding member to identify itself until it answers.
    async fn greet_founder(&self, member: &Member) -> NodeIdentity {
        let began = Instant::now();
        let mut is_logged = false;
        loop {
            match self.greet(member).await {
                Ok(identity) => return identity,
                Err(reason) if !is_logged && began.elapsed() > FOUNDING_TIMEOUT => {
                    is_logged = true;
                    tracing::warn!("waiting for node {} before the cluster is founded: {reason}", member.id);
                }
                Err(_) => {}
            }
            sleep(GREET_PAUSE).await;
        }
    }
}
