//! A replicated log that uses Raft. This module adapts openraft, which nothing outside it uses.

mod election;
mod encoding;
mod error;
mod invariants;
mod legacy;
mod log;
mod machine;
mod members;
mod network;
mod opening;
mod requests;
mod snapshot;
mod tracking;
mod types;

#[cfg(test)]
mod tests;

use std::{
    sync::{Arc, Once, atomic::AtomicBool},
    time::Duration,
};

use futures_util::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tokio::{
    sync::{Semaphore, watch},
    time::Instant,
};

use self::{members::changes, requests::read_index};

#[cfg(feature = "sql")]
pub(crate) use self::members::identity::who_answers_nodes;
use self::{
    election::{leadership::watch_leadership, pings::LeaderChecks},
    error::Ending,
    log::{
        Closed,
        housekeeping::Housekeeping,
        pace::Pace,
        retention::{FirstKept, Retention, Transfers},
    },
    machine::{Machine, Raft},
    network::{MemberNetwork, arriving::ArrivingSnapshot, ballots::Ballots, contacts::Contacts},
    opening::{check_consistent, open},
    requests::read_index::IndexQueue,
    tracking::{age::Reports, clocks::Clocks, promise::Promises, suspicion::Evidence, voter_logs::VoterLogs},
    types::{Acting, Vote},
};
pub use self::{
    error::StartError,
    log::{Journal, LogRecord, SEGMENT},
    members::recover::{RecoverError, Survivor, SurvivorContents},
    network::{
        ballots::{BALLOT_NAMES, Tally},
        message::{ClusterAnswer, ClusterRequest, NodeIdentity},
    },
};
pub use veil_config::Timing;
use veil_env::{UnixClock, disk::Disk, executor, network::Network};
use veil_types::NodeId;
use veil_wire::{alarm::Alarms, client::Leadership, frame::Link, links::Links, round_trip::RoundTrip};

use crate::{DiskId, LocalDirectory, PROPOSAL_BYTES, PROPOSAL_LIMIT, Progress, Stages};

/// This node's part in the consensus. Clones share state.
#[derive(Clone)]
pub struct Consensus {
    raft: Raft,
    machine: Machine,
    network: Arc<dyn Network>,
    disk: DiskId,
    /// Distinguishes this process from others that run from a copy of the disk.
    run: DiskId,
    /// The numbers that the disk had before [recoveries](recover) of the cluster from it.
    former: Arc<[DiskId]>,
    /// Set when this node must stop.
    ending: Ending,
    contacts: Contacts,
    leader_checks: Arc<LeaderChecks>,
    promises: Promises,
    clocks: Clocks,
    ballots: Ballots,
    stages: Stages,
    alarms: Alarms,
    lease: Duration,
    heartbeat: Duration,
    /// Set once a member of some cluster has kept a connection to this node, which shows that it lists this address.
    is_listed: Arc<AtomicBool>,
    /// Makes sure that the warning about a wrong disk number is logged once.
    mistaken: Arc<Once>,
    /// Held while this node changes the membership.
    changing: Arc<tokio::sync::Mutex<()>>,
    places: Arc<Semaphore>,
    /// Bytes that further proposals may use.
    room: Arc<Semaphore>,
    housekeeping: Housekeeping,
    /// A snapshot is made after this many log entries.
    snapshot_every: u64,
    pace: Arc<Mutex<Pace>>,
    disk_timeout: Duration,
    acting: watch::Sender<Acting>,
    /// The last vote with which this node led and then told the others to elect a successor.
    leaving: Arc<Mutex<Option<Vote>>>,
    leadership: watch::Receiver<Leadership>,
    /// Requests for the commit index if this node leads.
    own_indices: IndexQueue,
    /// Requests for the commit index of the leader.
    leaders_indices: IndexQueue,
    /// Connections for proposals to the leader.
    forwarding: Arc<Links<ClusterRequest, ClusterAnswer>>,
    reports: Arc<Mutex<Reports>>,
    arriving: Arc<Mutex<Option<Box<ArrivingSnapshot>>>>,
    closed: Arc<Mutex<Option<Closed>>>,
}

/// How long to wait for the log to be closed.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

impl Consensus {
    /// Starts Raft on the current runtime, which should be its own. An empty disk gets the number `fresh`.
    /// The node does not stand for election before [`take_part`](Self::take_part) is called. `tally` counts what
    /// elections cost.
    ///
    /// # Errors
    /// If log or snapshot cannot be used, or Raft rejects the timing or stops at once.
    pub fn start(
        id: NodeId,
        timing: Timing,
        disk: Arc<dyn Disk>,
        network: Arc<dyn Network>,
        fresh: DiskId,
        clock: UnixClock,
        tally: Arc<dyn Tally>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        // Boxed, so that openraft is compiled in this crate alone.
        Box::pin(Self::start_raft(id, timing, disk, network, fresh, clock, tally))
    }

    async fn start_raft(
        id: NodeId,
        timing: Timing,
        disk: Arc<dyn Disk>,
        network: Arc<dyn Network>,
        fresh: DiskId,
        clock: UnixClock,
        tally: Arc<dyn Tally>,
    ) -> Result<Self, StartError> {
        let config = machine::config(&timing)?;
        let ballots = Ballots::new(tally);
        let stages = Stages::default();
        let alarms = Alarms::default();
        let (measuring, warning) = (stages.clone(), alarms.clone());
        let opened = executor::spawn_blocking(move || open(disk, fresh, measuring, warning)).await;
        let opened = opened.map_err(|panic| StartError::Stopped(panic.to_string()))?;
        let (log, closed, machine) = opened.map_err(|error| error.of_node(id))?;
        if let Err(error) = check_consistent(&log, &machine) {
            drop(log);
            // Wait until the log is closed, so that it can be opened again.
            let _ = closed.await;
            return Err(error.of_node(id));
        }
        let (disk, pace, former) = (log.disk(), log.pace(), log.former());
        let ending = Ending::default();
        let retention = Retention {
            spare: timing.snapshot_every / 4,
            entries: timing.keep_entries,
            bytes: timing.keep_bytes,
        };
        let (first_kept, transfers) = (FirstKept::default(), Transfers::default());
        let housekeeping = Housekeeping { log: log.extent(), retention, first_kept, transfers };
        let reports = Arc::new(Mutex::new(Reports::default()));
        let clocks = Clocks::new(clock);
        let promises = Promises::new(alarms.clone());
        let contacts = Contacts::new(network.clone(), reports.clone(), clocks.clone(), promises.clone());
        let acting = watch::Sender::default();
        let members = MemberNetwork {
            network: network.clone(),
            contacts: contacts.clone(),
            ballots: ballots.clone(),
            voter_logs: VoterLogs::default(),
            stages: stages.clone(),
            snapshots: machine.snapshots().clone(),
            alarms: alarms.clone(),
            first_kept: housekeeping.first_kept.clone(),
            transfers: housekeeping.transfers.clone(),
            ending: ending.clone(),
            lease: timing.lease,
            heartbeat: timing.heartbeat,
            acting: acting.subscribe(),
            bandwidths: Default::default(),
        };
        let raft = Raft::new(id, config, members, log, machine.clone())
            .await
            .map_err(|e| StartError::Stopped(e.to_string()))?;
        executor::spawn(contacts.clone().keep_up(id, raft.server_metrics()));
        executor::spawn(changes::log_changes(id, raft.server_metrics()));
        let leadership = watch_leadership(&raft);
        Ok(Self {
            own_indices: read_index::ask_majority(&raft, &contacts, &leadership, timing.lease),
            leaders_indices: read_index::ask_leader(network.clone(), &contacts, leadership.clone()),
            forwarding: Arc::new(Links::new(network.clone(), Link::Cluster, 1)),
            leadership,
            reports,
            raft,
            machine,
            network,
            disk,
            run: fresh,
            former,
            ending,
            contacts,
            leader_checks: Arc::default(),
            promises,
            clocks,
            ballots,
            stages,
            lease: timing.lease,
            heartbeat: timing.heartbeat,
            is_listed: Arc::default(),
            mistaken: Arc::new(Once::new()),
            changing: Arc::default(),
            places: Arc::new(Semaphore::new(PROPOSAL_LIMIT)),
            room: Arc::new(Semaphore::new(PROPOSAL_BYTES)),
            housekeeping,
            snapshot_every: timing.snapshot_every,
            pace,
            disk_timeout: timing.disk_timeout,
            acting,
            leaving: Arc::default(),
            arriving: Arc::default(),
            alarms,
            closed: Arc::new(Mutex::new(Some(closed))),
        })
    }

    /// Whether this node must not act as the leader even if Raft says that it leads: it hears no majority, or
    /// has been replaced while its disk hangs.
    fn is_silent(&self) -> bool {
        *self.acting.borrow() != Acting::AsRaftSays
    }

    /// Stops acting as the leader. The others elect a new one when they notice.
    fn fall_silent(&self, acting: Acting) {
        self.acting.send_replace(acting);
    }

    fn speak(&self) {
        self.acting.send_replace(Acting::AsRaftSays);
    }

    /// How long the current write to the disk has been running.
    fn disk_waits(&self, now: Instant) -> Duration {
        self.pace.lock().waited(now)
    }

    /// Whether the disk is so slow that nobody should depend on this node.
    fn disk_hangs(&self, now: Instant) -> bool {
        self.disk_waits(now) > self.disk_timeout
    }

    /// How long a write to this node's log usually takes.
    pub fn disk_pace(&self) -> Duration {
        self.pace.lock().usual(Instant::now())
    }

    /// The round trip to the most distant member that is connected.
    fn round_trip(&self) -> RoundTrip {
        self.contacts.evidence(Evidence::round_trip)
    }

    /// The measured stages of writes.
    pub fn stages(&self) -> &Stages {
        &self.stages
    }

    /// The number of this node's disk.
    pub fn disk(&self) -> DiskId {
        self.disk
    }

    /// The alarms of this node.
    pub fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    /// The directory as it is on this node.
    pub fn directory(&self) -> LocalDirectory<'_> {
        self.machine.directory()
    }

    /// The state of log and state machine.
    pub fn progress(&self) -> Progress {
        let metrics = self.raft.metrics();
        // Do not await while this borrow is held: it blocks Raft.
        let metrics = metrics.borrow_watched();
        Progress {
            first_log: metrics.purged.map_or(0, |log_id| log_id.index + 1),
            last_log: metrics.last_log_index.unwrap_or(0),
            applied: metrics.last_applied.map_or(0, |log_id| log_id.index),
            snapshot: metrics.snapshot.map_or(0, |log_id| log_id.index),
        }
    }

    /// Waits until this node must stop, and returns the reason: Raft has failed, for instance because of a
    /// disk error, or this node is no longer a member.
    pub async fn failed(&self) -> String {
        // These metrics seldom change, and the channel closes when Raft ends.
        let mut metrics = self.raft.server_metrics();
        tokio::select! {
            () = async { while metrics.changed().await.is_ok() {} } => {}
            reason = self.ending.reason() => return reason,
        }
        match &self.raft.metrics().borrow_watched().running_state {
            Err(fatal) => fatal.to_string(),
            Ok(()) => "raft has ended".to_owned(),
        }
    }

    /// Stops Raft and closes its log. Everything that was acknowledged is already on disk.
    pub async fn stop(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "raft did not stop cleanly");
        }
        let closed = self.closed.lock().take();
        if let Some(closed) = closed
            && tokio::time::timeout(CLOSE_TIMEOUT, closed).await.is_err()
        {
            tracing::warn!("the log is still in use");
        }
    }
}
