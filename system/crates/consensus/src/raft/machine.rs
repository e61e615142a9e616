//! The state machine: applies committed commands to the directory in memory. After a restart, it is rebuilt
//! from the last snapshot and the log.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{Stream, StreamExt};
use openraft::{
    Config, EntryPayload, OptionalSend, RaftSnapshotBuilder, SnapshotPolicy,
    errors::Fatal,
    storage::{ApplyResponder, EntryResponder, RaftStateMachine},
};
use parking_lot::{RwLock, RwLockReadGuard};
use tokio::sync::{oneshot, watch};
use veil_config::Timing;
use veil_directory::{
    Command,
    legacy::{FirstCommand, FirstDirectory},
};
use veil_env::{disk::Disk, executor, priority};
use veil_types::mutant::{Mutant, is_planted};
use veil_wire::alarm::{Alarm, Alarms};

use super::{
    error::StartError,
    invariants::check_applied,
    snapshot::{MachineState, Snapshot, SnapshotData, SnapshotError, SnapshotStore, StoredSnapshot},
    types::{
        HEARTBEAT_TIMEOUT, LONGEST_ELECTION, LogId, Membership, SnapshotMeta, StoredMembership, TypeConfig,
    },
};
use crate::{
    LocalDirectory, News,
    stages::{Moment, Stages},
};

/// Raft with this state machine.
pub(super) type Raft = openraft::Raft<TypeConfig, Machine>;

/// How many entries are applied under one lock.
const APPLY_BATCH: usize = 256;
/// Time between attempts to replace the snapshot on disk by a received one.
const INSTALL_RETRY: Duration = Duration::from_secs(1);

fn other(error: impl std::error::Error + Send + Sync + 'static) -> io::Error {
    io::Error::other(error)
}

/// The state machine. Clones share state.
#[derive(Clone)]
pub struct Machine {
    state: Arc<RwLock<MachineState>>,
    /// The index of the last applied entry.
    applied: watch::Sender<u64>,
    snapshots: Arc<SnapshotStore>,
    /// A snapshot was made and Raft is about to ask for it.
    announced: Arc<AtomicBool>,
    stages: Stages,
    alarms: Alarms,
    news: News,
}

impl Machine {
    /// A machine in the state of the snapshot on `disk`, or an empty one.
    ///
    /// # Errors
    /// If there is a snapshot that cannot be read.
    pub(super) fn open(disk: Arc<dyn Disk>, stages: Stages, alarms: Alarms) -> Result<Self, SnapshotError> {
        let (snapshots, state) = SnapshotStore::open(disk)?;
        let machine = Self {
            state: Arc::new(RwLock::new(state)),
            applied: watch::Sender::new(0),
            snapshots: Arc::new(snapshots),
            announced: Arc::default(),
            stages,
            alarms,
            news: News::default(),
        };
        machine.tell_applied();
        Ok(machine)
    }

    /// Waits until the entry at `index` is applied.
    pub(super) async fn wait_applied(&self, index: u64) {
        let mut applied = self.applied.subscribe();
        // Cannot fail: `self` owns the sender.
        let _ = applied.wait_for(|applied| *applied >= index).await;
    }

    /// The index of the last applied entry. The receiver is notified of changes.
    pub(super) fn watch_applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    fn tell_applied(&self) {
        let index = self.state.read().applied.map_or(0, |log_id| log_id.index);
        self.applied.send_replace(index);
    }

    /// The snapshots on this node's disk.
    pub(super) fn snapshots(&self) -> &Arc<SnapshotStore> {
        &self.snapshots
    }

    /// Tells Raft that a snapshot was made.
    pub(super) async fn announce_snapshot(&self, raft: &Raft) -> Result<(), Fatal<TypeConfig>> {
        self.announced.store(true, Ordering::SeqCst);
        raft.trigger().snapshot().await
    }

    /// Waits until `every` entries were applied since the last snapshot, or until a snapshot was requested.
    pub(super) async fn snapshot_due(&self, every: u64) {
        let mut applied = self.applied.subscribe();
        while !self.snapshots.is_wanted() && *applied.borrow_and_update() < self.snapshots.covers() + every {
            tokio::select! {
                // Cannot fail: `self` owns the sender.
                _ = applied.changed() => {}
                () = self.snapshots.wanted() => {}
            }
        }
    }

    /// Makes a snapshot of the current state.
    pub(super) async fn make_snapshot(&self) -> Result<(), SnapshotError> {
        // The clone shares its structure with the original, so it is cheap, and does not change while further
        // entries are applied.
        let frozen = self.state.read().clone();
        let snapshots = self.snapshots.clone();
        // Use a separate thread: the work keeps a processor busy, and a node that stops does not wait for it.
        // The thread also drops the frozen state, which takes a while.
        let (sender, made) = oneshot::channel();
        executor::spawn_thread("veil-snapshot", async move {
            priority::step_back();
            let made = snapshots.write(&frozen);
            drop(frozen);
            executor::catch_up().await;
            // Raft may have stopped in the meantime.
            let _ = sender.send(made);
        })?;
        made.await.map_err(other)?.inspect(|()| tracing::info!("a snapshot was made"))
    }

    /// The directory in its current state.
    pub(super) fn directory(&self) -> LocalDirectory<'_> {
        let state = self.state.read();
        let applied = state.applied.map_or(0, |log_id| log_id.index);
        LocalDirectory::new(RwLockReadGuard::map(state, |state| &state.directory), applied)
    }

    /// The requests that wait for an inbox on this node.
    pub(super) fn news(&self) -> &News {
        &self.news
    }

    /// Reads the state. No entry is applied meanwhile, so keep it short.
    pub(super) fn look<T>(&self, look: impl FnOnce(&MachineState) -> T) -> T {
        look(&self.state.read())
    }
}

/// An entry that is about to be applied.
struct Step {
    log_id: LogId,
    payload: Payload,
    responder: Option<ApplyResponder<TypeConfig>>,
}

enum Payload {
    Nothing,
    Directory(Box<Command>),
    Membership(Membership),
}

impl Step {
    /// Decodes an entry. This happens outside the lock, so that readers of the directory do not wait for it.
    /// A command of the first release goes to `late`.
    fn read(
        (entry, responder): EntryResponder<TypeConfig>,
        late: &mut Vec<FirstCommand>,
    ) -> io::Result<Self> {
        let payload = match entry.payload {
            EntryPayload::Blank => Payload::Nothing,
            EntryPayload::Normal(proposal) if let Some(command) = proposal.first_release_command() => {
                late.push(command.map_err(other)?);
                Payload::Nothing
            }
            EntryPayload::Normal(proposal) => {
                let command = proposal.command().map_err(other)?;
                command.action.check_supported().map_err(other)?;
                Payload::Directory(Box::new(command))
            }
            EntryPayload::Membership(membership) => Payload::Membership(membership),
        };
        Ok(Self { log_id: entry.log_id, payload, responder })
    }
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let state = self.state.read();
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut batches = entries.ready_chunks(APPLY_BATCH);
        while let Some(batch) = batches.next().await {
            let mut late = Vec::new();
            let batch = batch.into_iter().map(|item| Step::read(item?, &mut late));
            let batch = batch.collect::<io::Result<Vec<_>>>()?;
            let mut answers = Vec::with_capacity(batch.len());
            let indexes = batch.first().zip(batch.last());
            let indexes = indexes.map(|(first, last)| first.log_id.index..=last.log_id.index);
            let mark = |moment| indexes.clone().into_iter().for_each(|range| self.stages.mark(moment, range));
            mark(Moment::Applying);
            let mut told = Vec::new();
            {
                let mut state = self.state.write();
                // They precede all other commands. The snapshot keeps them from being needed again.
                if !late.is_empty() {
                    state.directory = FirstDirectory::apply_late(&state.directory, late).map_err(other)?;
                    self.snapshots.ask_for_another();
                }
                // Checked under the lock, so that requests that begin to wait later read what is applied here.
                let awaited = self.news.is_awaited();
                for Step { log_id, payload, responder } in batch {
                    check_applied(state.applied, log_id)?;
                    let answer = match payload {
                        Payload::Nothing => None,
                        Payload::Directory(_)
                            if is_planted(Mutant::SkippedEntry)
                                && responder.is_none()
                                && log_id.index.is_multiple_of(100) =>
                        {
                            None
                        }
                        Payload::Directory(command) => {
                            let answer = state.directory.apply(*command);
                            if awaited {
                                told.extend_from_slice(state.directory.told());
                            }
                            Some(answer)
                        }
                        Payload::Membership(membership) => {
                            state.membership = StoredMembership::new(Some(log_id), membership);
                            None
                        }
                    };
                    state.applied = Some(log_id);
                    if let Some(responder) = responder {
                        answers.push((responder, answer));
                    }
                }
            }
            self.tell_applied();
            mark(Moment::Applied);
            if !told.is_empty() {
                self.news.tell(&told);
            }
            for (responder, answer) in answers {
                responder.send(answer);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    /// An error here stops Raft, so everything that can be wrong with a snapshot is checked before.
    async fn install_snapshot(&mut self, meta: &SnapshotMeta, data: SnapshotData) -> io::Result<()> {
        let mut received = match data {
            SnapshotData::Received(received) => received,
            SnapshotData::Stored(stored) => {
                let snapshots = self.snapshots.clone();
                let copying = executor::spawn_blocking(move || snapshots.copy(stored));
                Box::new(copying.await.map_err(other)??)
            }
        };
        let (state, mut file) =
            received.take().ok_or_else(|| io::Error::other("the snapshot was installed before"))?;
        loop {
            let (snapshots, meta) = (self.snapshots.clone(), meta.clone());
            let keeping = move || {
                let kept = snapshots.keep(meta, &mut *file);
                (file, kept)
            };
            let kept;
            (file, kept) = executor::spawn_blocking(keeping).await.map_err(other)?;
            let Err(error) = kept else { break };
            self.alarms
                .raise(Alarm::Snapshot, format!("a snapshot from the leader cannot be stored: {error}"));
            tokio::time::sleep(INSTALL_RETRY).await;
        }
        self.alarms.clear(Alarm::Snapshot);
        tracing::info!(
            index = meta.last_log_id.map_or(0, |log_id| log_id.index),
            "a snapshot from the leader was installed"
        );
        let replaced = std::mem::replace(&mut *self.state.write(), state);
        // Dropping a large directory, or a file that was not kept, takes a while. Raft must not wait for it.
        drop(executor::spawn_blocking(move || drop((replaced, file))));
        self.tell_applied();
        self.news.tell_all();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.snapshots.newest().map(for_openraft))
    }
}

fn for_openraft(stored: StoredSnapshot) -> Snapshot {
    Snapshot { meta: stored.meta.clone(), snapshot: SnapshotData::Stored(stored) }
}

impl RaftSnapshotBuilder<TypeConfig> for Machine {
    type SnapshotData = SnapshotData;

    /// Raft calls this after [`announce_snapshot`](Self::announce_snapshot). An error stops Raft.
    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        if !self.announced.swap(false, Ordering::SeqCst) {
            self.make_snapshot().await?;
        }
        let gone = || io::Error::new(io::ErrorKind::NotFound, "there is no snapshot");
        // Raft purges what the snapshot covers.
        self.snapshots.newest_on_disk().await.map(for_openraft).ok_or_else(gone)
    }
}

/// The configuration of openraft.
pub(super) fn config(timing: &Timing) -> Result<Arc<Config>, StartError> {
    let millis = |duration: Duration| duration.as_millis() as u64;
    let config = Config {
        cluster_name: "veil".to_owned(),
        // openraft also takes this for the timeout of a heartbeat. See `Consensus::send_heartbeats`.
        heartbeat_interval: millis(HEARTBEAT_TIMEOUT),
        enable_heartbeat: false,
        election_timeout_min: millis(timing.lease.max(LONGEST_ELECTION)).saturating_sub(1),
        election_timeout_max: millis(timing.lease.max(LONGEST_ELECTION)),
        enable_pre_vote: Some(true),
        // See `campaign`.
        enable_elect: false,
        // A member that was restored from a copy has to receive again what it lacks. See `promise`.
        allow_log_reversion: Some(true),
        // A leader that was restarted has to be elected again, so that each tenure has its own term.
        enable_leader_restore: Some(false),
        // See `Consensus::make_snapshots`.
        snapshot_policy: SnapshotPolicy::Never,
        // See `housekeeping`.
        max_in_snapshot_log_to_keep: u64::MAX,
        max_payload_entries: 512,
        backoff: Some("20ms 40ms 80ms ...160ms".to_owned()),
        ..Config::default()
    };
    let config = config.validate().map_err(|error| StartError::Config(error.to_string()))?;
    Ok(Arc::new(config))
}
