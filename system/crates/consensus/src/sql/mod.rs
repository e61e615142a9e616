//! A replicated log in the tables of an SQL database.
//!
//! The database keeps the log, its snapshots, the members, and a lease. The node that holds the lease leads: it appends to
//! the log. All nodes read the log from the database, and apply it to the same directory as with Raft. They keep nothing on
//! their own disks.
//!
//! `store` defines what the log needs from a database, `mysql` says it in SQL, and `servers` connects. `lease` decides
//! who leads, `tail` follows the log, and `worker` does the work of a node with both.

mod batch;
mod clock;
mod lease;
mod looks;
mod machine;
mod members;
mod mysql;
mod proposing;
mod replicated_log;
mod servers;
mod snapshot;
mod store;
mod tail;
mod worker;

#[cfg(test)]
mod tests;

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use parking_lot::Mutex;
use tokio::{
    sync::{Semaphore, mpsc, watch},
    time::Instant,
};

pub use self::mysql::Database;
use self::{clock::Clock, looks::Looks, machine::Machine, proposing::Proposal, store::Store, worker::Worker};
pub use veil_config::database::DatabaseError;
use veil_env::{UnixClock, network::Network};
use veil_types::{Member, NodeId};
use veil_wire::{
    alarm::Alarms,
    client::{Leadership, MemberRole},
    frame::Link,
    links::Links,
};

use crate::{
    DiskId, PROPOSAL_BYTES, PROPOSAL_LIMIT, Progress, Stages,
    raft::{ClusterAnswer, ClusterRequest},
};

/// This node's part in a log that a database keeps.
pub struct SqlLog {
    id: NodeId,
    /// Distinguishes this process from others that run as the same node.
    disk: DiskId,
    /// The same number as text, as stored in the database.
    process: String,
    store: Arc<dyn Store>,
    network: Arc<dyn Network>,
    /// Connections for proposals to the leader.
    forwarding: Links<ClusterRequest, ClusterAnswer>,
    machine: Machine,
    clock: Clock,
    looks: Looks,
    seen: Mutex<Seen>,
    leadership: watch::Sender<Leadership>,
    /// Set when this node stops.
    leaving: AtomicBool,
    /// Why this node cannot continue, once there is a reason.
    ending: watch::Sender<Option<String>>,
    /// Never notified: a node does not notice here when the process of another one ends.
    departures: watch::Sender<()>,
    proposals: mpsc::UnboundedSender<Proposal>,
    /// The receiver of the proposals, until the node takes part.
    proposed: Mutex<Option<mpsc::UnboundedReceiver<Proposal>>>,
    /// Room for further proposals: their number, and their bytes.
    places: Arc<Semaphore>,
    room: Arc<Semaphore>,
    /// Held while this node changes the members.
    changing: tokio::sync::Mutex<()>,
    /// Has a permit unless a snapshot is being made.
    snapshots: Arc<Semaphore>,
    /// A snapshot is made after this many log entries.
    snapshot_every: u64,
    alarms: Alarms,
    stages: Stages,
}

/// What this node knows from the database.
#[derive(Default)]
struct Seen {
    /// The directory reflects everything that was acknowledged until then.
    reflected: Option<Instant>,
    /// When there was last known to be a leader.
    led: Option<Instant>,
    members: Vec<MemberRole>,
    progress: Progress,
}

impl SqlLog {
    /// Prepares node `id`. The database is asked only once it [takes part](Self::take_part). `fresh` identifies the process.
    pub fn new(
        id: NodeId,
        database: Database,
        network: Arc<dyn Network>,
        fresh: DiskId,
        clock: UnixClock,
        snapshot_every: u64,
    ) -> Arc<Self> {
        Self::on(id, Arc::new(database), network, fresh, clock, snapshot_every)
    }

    fn on(
        id: NodeId,
        store: Arc<dyn Store>,
        network: Arc<dyn Network>,
        disk: DiskId,
        clock: UnixClock,
        snapshot_every: u64,
    ) -> Arc<Self> {
        let (proposals, proposed) = mpsc::unbounded_channel();
        Arc::new(Self {
            id,
            disk,
            process: disk.to_string(),
            store,
            forwarding: Links::new(network.clone(), Link::Cluster, 1),
            network,
            machine: Machine::default(),
            clock: Clock::new(clock),
            looks: Looks::default(),
            seen: Mutex::default(),
            leadership: watch::Sender::default(),
            leaving: AtomicBool::new(false),
            ending: watch::Sender::default(),
            departures: watch::Sender::default(),
            proposals,
            proposed: Mutex::new(Some(proposed)),
            places: Arc::new(Semaphore::new(PROPOSAL_LIMIT)),
            room: Arc::new(Semaphore::new(PROPOSAL_BYTES)),
            changing: tokio::sync::Mutex::default(),
            snapshots: Arc::new(Semaphore::new(1)),
            snapshot_every,
            alarms: Alarms::default(),
            stages: Stages::default(),
        })
    }

    /// Follows the log, and leads when it is this node's turn. Founds a cluster of the `founding` members if the database has
    /// none. Never returns. Call it once.
    pub async fn take_part(self: Arc<Self>, founding: Option<Vec<Member>>) {
        let Some(proposed) = self.proposed.lock().take() else { return };
        let voter = |member| MemberRole { member, voter: true };
        let founding = founding.map(|members| members.into_iter().map(voter).collect());
        Worker::new(self, proposed, founding).run().await;
    }

    /// The number of this process. There is no disk.
    pub fn disk(&self) -> DiskId {
        self.disk
    }

    /// The alarms of this node.
    pub fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    /// The measured stages of writes: the commit and what follows.
    pub fn stages(&self) -> &Stages {
        &self.stages
    }

    /// The epoch in which this node leads, as far as it knows.
    fn leads_in(&self) -> Option<u64> {
        let now = self.leadership.borrow();
        now.leader.as_ref().is_some_and(|leader| leader.id == self.id).then_some(now.term)
    }

    fn is_leaving(&self) -> bool {
        self.leaving.load(Ordering::SeqCst)
    }

    /// Makes this node stop. The first reason is kept.
    fn end(&self, reason: String) {
        self.ending.send_if_modified(|known| known.is_none() && known.replace(reason).is_none());
    }

    /// The directory reflects everything that was acknowledged until `asked`.
    fn see(&self, asked: Instant, members: &[MemberRole], progress: Progress) {
        let mut seen = self.seen.lock();
        (seen.reflected, seen.progress) = (Some(asked), progress);
        if seen.members != members {
            seen.members = members.to_vec();
        }
    }

    /// The same, after this leader has appended the last entry itself.
    fn see_appended(&self, asked: Instant, last: u64) {
        let mut seen = self.seen.lock();
        seen.reflected = Some(asked);
        (seen.progress.last_log, seen.progress.applied) = (last, last);
    }

    /// Publishes on this node who leads.
    fn tell_leadership(&self, now: Leadership) {
        if now.leader.is_some() {
            self.seen.lock().led = Some(Instant::now());
        }
        self.leadership.send_if_modified(|known| {
            let is_news = *known != now;
            *known = now;
            is_news
        });
    }

    /// Notes that no leader is known any more.
    fn lose_leader(&self) {
        self.leadership.send_if_modified(|known| known.leader.take().is_some());
    }
}
