//! Follows the log and, while this node leads, appends to it. Everything that changes the state of this node happens here,
//! one step after the other.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::mpsc,
    time::{Instant, sleep, sleep_until, timeout_at},
};
use veil_env::executor;
use veil_types::{
    NodeId, UnreadableVersion,
    mutant::{Mutant, is_planted},
};
use veil_wire::{
    alarm::Alarm,
    client::{Leadership, MemberRole},
};

use super::{
    SqlLog,
    batch::Batch,
    lease::{Duty, LEASE, Own, RENEW, duty, is_held},
    machine::Machine,
    proposing::{Proposal, answer_all},
    snapshot::{self, SnapshotError},
    store::{Head, Lease, StoreError, within},
    tail::{TailError, catch_up},
};
use crate::{Progress, ProposeError, SQL_FORMAT, WriteStage};

/// The interval at which a node that does not lead checks for new batches.
const LOOK: Duration = Duration::from_millis(25);
/// The pause after a failed attempt to append.
const RETRY: Duration = Duration::from_millis(10);
/// The pause after a snapshot that the database has not taken.
const SNAPSHOT_RETRY: Duration = Duration::from_secs(5);
/// A batch that has this many commands, or takes this many bytes, takes no further ones.
const BATCH_COMMANDS: usize = 1_024;
const BATCH_BYTES: usize = 1 << 20;

/// Does the work of a node.
pub(super) struct Worker {
    log: Arc<SqlLog>,
    proposals: mpsc::UnboundedReceiver<Proposal>,
    /// The members of the cluster that this node founds if there is none in the database.
    founding: Option<Vec<MemberRole>>,
    tenure: Option<LeaseTenure>,
    /// The epoch at the first look.
    first_epoch: Option<u64>,
    /// The epoch in which the version of the tables was last checked.
    checked_epoch: Option<u64>,
    was_member: bool,
    /// When the last successful look ended.
    looked: Instant,
    /// What the database has lost since this process was started.
    loss: Option<String>,
}

/// The time in which this node leads.
#[derive(Clone, Copy)]
struct LeaseTenure {
    epoch: u64,
    /// The lease lasts at least until then.
    until: Instant,
}

/// Why a look at the database has failed.
#[derive(Debug, thiserror::Error)]
enum Trouble {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Tail(#[from] TailError),
    #[error(
        "it contains no cluster. The node with `bootstrap = true` founds none while cluster.founded lies beside its \
         cluster.key or in its data folder. If the whole cluster is lost, restore a backup, or delete both files and \
         restart that node to found an empty one"
    )]
    NoCluster,
    #[error("table veil_format: {0}")]
    Version(UnreadableVersion),
}

impl Worker {
    pub(super) fn new(
        log: Arc<SqlLog>,
        proposals: mpsc::UnboundedReceiver<Proposal>,
        founding: Option<Vec<MemberRole>>,
    ) -> Self {
        Self {
            log,
            proposals,
            founding,
            tenure: None,
            first_epoch: None,
            checked_epoch: None,
            was_member: false,
            looked: Instant::now(),
            loss: None,
        }
    }

    /// Never returns.
    pub(super) async fn run(mut self) {
        let mut due = Instant::now();
        loop {
            if is_planted(Mutant::LateRenewal)
                && let Ok(first) = self.proposals.try_recv()
            {
                self.append(first).await;
                continue;
            }
            // A renewal that is due goes before waiting proposals, which could otherwise use up the lease.
            if Instant::now() < due {
                tokio::select! {
                    () = sleep_until(due) => {}
                    () = self.log.looks.wanted() => {}
                    Some(first) = self.proposals.recv() => {
                        self.append(first).await;
                        continue;
                    }
                }
            }
            self.look().await;
            let soonest = Instant::now() + LOOK;
            due = self.tenure.map_or(soonest, |tenure| soonest.max(tenure.until - (LEASE - RENEW)));
        }
    }

    /// Brings this node up to date, and does its duty.
    async fn look(&mut self) {
        let look = self.log.looks.begin();
        let outcome = self.look_around().await;
        if self.tenure.is_some_and(|tenure| Instant::now() >= tenure.until) {
            self.tenure = None;
            self.log.lose_leader();
        }
        match outcome {
            Ok(()) => {
                self.looked = Instant::now();
                self.log.alarms.set(Alarm::Database, self.loss.clone());
                self.log.looks.succeed(look);
            }
            Err(trouble) => {
                // A single failure is no reason to worry.
                if self.looked.elapsed() >= LEASE {
                    self.log.lose_leader();
                    let reason = format!(
                        "the database cannot be used: {trouble}. Until it can, this node changes nothing, and answers only \
                         reads that may be stale"
                    );
                    self.log.alarms.raise(Alarm::Database, reason);
                }
                self.log.looks.fail(look, trouble.to_string());
            }
        }
    }

    async fn look_around(&mut self) -> Result<(), Trouble> {
        let Some(mut head) = self.read_log().await? else {
            // If the database had a cluster and has none any more, do not replace it with an empty one.
            if let Some(members) = &self.founding
                && self.first_epoch.is_none()
            {
                within(LEASE, self.log.store.found(members)).await?;
            }
            return Err(Trouble::NoCluster);
        };
        let id = self.log.id;
        let is_member = head.members.iter().any(|role| role.member.id == id);
        if self.was_member && !is_member {
            self.log.end(format!("node {id} was removed from the cluster"));
        }
        self.was_member = is_member;
        let own = Own {
            id,
            process: &self.log.process,
            leads_in: self.tenure.map(|tenure| tenure.epoch),
            first_epoch: self.first_epoch,
            is_leaving: self.log.is_leaving(),
        };
        let duty = duty(&head, own);
        self.first_epoch.get_or_insert(head.lease.epoch);
        match duty {
            Duty::Lead => {
                self.renew().await?;
                self.make_snapshot_if_due(&head);
            }
            Duty::Take => head = self.take(head).await?,
            Duty::Follow => {
                self.tenure = None;
                // Only the leader makes snapshots.
                self.log.alarms.clear(Alarm::Snapshot);
            }
            Duty::GiveWay => {
                self.tenure = None;
                self.log.end(format!(
                    "another process was started as node {id}: each node needs its own node ID"
                ));
            }
        }
        self.publish(&head);
        Ok(())
    }

    /// Reads the lease, and then applies what is in the log. Returns `None` if there is no cluster.
    async fn read_log(&mut self) -> Result<Option<Head>, Trouble> {
        // Later tables may not even have a lease.
        if self.checked_epoch.is_none() {
            self.check_version().await?;
        }
        let (log, asked) = (self.log.clone(), Instant::now());
        let Some(head) = within(LEASE, log.store.head()).await? else { return Ok(None) };
        log.clock.note(head.now_ms, asked);
        if self.checked_epoch != Some(head.lease.epoch) {
            self.check_version().await?;
            self.checked_epoch = Some(head.lease.epoch);
        }
        let caught_up = catch_up(&*log.store, &log.machine, &head.at).await;
        match caught_up {
            Err(forgotten @ TailError::Forgotten { .. }) => {
                // The other nodes follow the database, so this one has to do the same.
                tracing::error!("{forgotten}: this node reads everything again");
                let rebuilt = Machine::default();
                catch_up(&*log.store, &rebuilt, &head.at).await?;
                log.machine.replace(rebuilt.into_state());
                self.loss = Some(format!(
                    "{forgotten}: changes that were confirmed may be lost. Find out why before you restart this node, \
                     which ends this alarm"
                ));
            }
            other => other?,
        }
        let applied = log.machine.at().last;
        let last_log = applied.max(head.at.last);
        let progress = Progress { first_log: head.first, last_log, applied, snapshot: head.snapshot };
        log.see(asked, &head.members, progress);
        Ok(Some(head))
    }

    /// Stops this node if it does not read the tables.
    async fn check_version(&self) -> Result<(), Trouble> {
        let checked =
            SQL_FORMAT.check(within(LEASE, self.log.store.version()).await?).map_err(Trouble::Version);
        checked.inspect_err(|other| self.log.end(format!("the database is of another version: {other}")))
    }

    fn lease(&self, epoch: u64) -> Lease {
        let (holder, process) = (Some(self.log.id), self.log.process.clone());
        Lease { epoch, holder, process, left: LEASE }
    }

    /// Takes the lease, and returns what this node knows after that.
    async fn take(&mut self, head: Head) -> Result<Head, Trouble> {
        self.tenure = None;
        let lease = self.lease(head.lease.epoch + 1);
        let until = Instant::now() + LEASE;
        if !within(LEASE, self.log.store.grant(head.lease.epoch, &lease)).await? {
            return Ok(head);
        }
        // Another process may have appended until then, but not since.
        let Some(newest) = self.read_log().await? else { return Err(Trouble::NoCluster) };
        if newest.lease.epoch == lease.epoch {
            tracing::info!(epoch = lease.epoch, "this node leads");
            self.tenure = Some(LeaseTenure { epoch: lease.epoch, until });
        }
        Ok(newest)
    }

    /// Renews the lease if it is time.
    async fn renew(&mut self) -> Result<(), Trouble> {
        let now = Instant::now();
        let Some(LeaseTenure { epoch, until }) = self.tenure else { return Ok(()) };
        if until.saturating_duration_since(now) > LEASE - RENEW {
            return Ok(());
        }
        let renewed = within(LEASE, self.log.store.grant(epoch, &self.lease(epoch))).await?;
        self.tenure = renewed.then_some(LeaseTenure { epoch, until: now + LEASE });
        Ok(())
    }

    /// Publishes on this node who leads.
    fn publish(&self, head: &Head) {
        let own = self.log.id;
        let of_others = |holder: &NodeId| *holder != own && is_held(head) && !head.lease.process.is_empty();
        let leader = match self.tenure {
            Some(_) => Some(own),
            None => head.lease.holder.filter(of_others),
        };
        let leader = head.members.iter().map(|role| &role.member).find(|member| Some(member.id) == leader);
        self.log.tell_leadership(Leadership { term: head.lease.epoch, leader: leader.cloned() });
    }

    /// Appends this proposal, and others that are waiting.
    async fn append(&mut self, first: Proposal) {
        let Some(LeaseTenure { epoch, until }) = self.tenure else {
            first.waiting.tell(Err(ProposeError::NotLeader));
            return;
        };
        let (mut commands, mut encoded, mut waiting) = (Vec::new(), Vec::new(), Vec::new());
        let mut next = Some(first);
        while let Some(proposal) = next {
            commands.push(proposal.command);
            encoded.extend_from_slice(&proposal.encoded);
            waiting.push(proposal.waiting);
            let is_full = commands.len() >= BATCH_COMMANDS || encoded.len() >= BATCH_BYTES;
            next = if is_full { None } else { self.proposals.try_recv().ok() };
        }
        let log = self.log.clone();
        let previous = log.machine.at();
        let batch = Batch { at: previous.next(commands.len() as u64, &encoded), commands: encoded };
        let began = Instant::now();
        let mut may_be_done = false;
        while Instant::now() < until {
            let (look, asked) = (log.looks.begin(), Instant::now());
            match timeout_at(until, log.store.append(epoch, &previous, &batch)).await {
                Ok(Ok(true)) => {
                    let committed = Instant::now();
                    log.stages.record(WriteStage::Commit, committed - began);
                    let applied = log.machine.apply(batch.at, commands);
                    log.stages.record(WriteStage::Apply, committed.elapsed());
                    log.see_appended(asked, batch.at.last);
                    // No other process can have appended anything before this batch.
                    log.looks.succeed(look);
                    answer_all(waiting, applied);
                    return;
                }
                // The whole attempt is repeated at once.
                Ok(Err(StoreError::Conflict(_))) => {}
                // The next attempt finds out from the database whether the batch was appended.
                Ok(Err(StoreError::Failed(reason))) => {
                    tracing::debug!(%reason, "a batch was not appended, or its answer was lost");
                    may_be_done = true;
                    sleep(RETRY).await;
                }
                // Another node leads.
                Ok(Ok(false)) => break,
                // There is no time left.
                Err(_) => may_be_done = true,
            }
        }
        self.tenure = None;
        log.lose_leader();
        log.looks.want();
        // Even if the batch is in the log, it may not be on disk yet. A retry gets the first answer, which is confirmed
        // by then.
        let unsure =
            || ProposeError::OutcomeUnknown("the database has not confirmed the change in time".to_owned());
        for waiting in waiting {
            waiting.tell(Err(if may_be_done { unsure() } else { ProposeError::NotLeader }));
        }
    }

    /// Makes a snapshot if there are enough entries since the last one, and none is being made.
    fn make_snapshot_if_due(&self, head: &Head) {
        let log = self.log.clone();
        if head.at.last < head.snapshot + log.snapshot_every {
            return;
        }
        let Ok(one_at_a_time) = log.snapshots.clone().try_acquire_owned() else { return };
        let (state, epoch) = (log.machine.copy(), head.lease.epoch);
        executor::spawn(async move {
            // The same one is tried again: each new one would leave further chunks in the database.
            loop {
                let made = snapshot::write(&*log.store, state.clone(), epoch).await;
                let may_pass = matches!(made, Err(SnapshotError::Store(_)));
                let reason = made.err().map(|error| format!("no snapshot was made: {error}"));
                log.alarms.set(Alarm::Snapshot, reason);
                if !may_pass {
                    break;
                }
                sleep(SNAPSHOT_RETRY).await;
                if log.leads_in() != Some(epoch) {
                    break;
                }
            }
            drop(one_at_a_time);
        });
    }
}
