//! Puts the data folders of real nodes on the faulty file system, and reports what faults do there.

mod bypass;

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};

use loadgen_cluster::{
    DriverError, DriverFuture,
    disk::{Corruption, DiskFault, FaultyDisks, FileOperation, Observed},
    error::{LocalError, at_path},
    evidence::{Observation, finding},
    spec::DriverOptions,
};
use loadgen_sandbox::{
    disk::{self, Counters, Damage, Disk, Entry, Fault, Loss, Operation, Rot},
    intercept,
};
use parking_lot::Mutex;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use rustix::process::{Pid, geteuid};
use tokio::task::spawn_blocking;
use veil_types::NodeId;

use self::bypass::Outside;

const REMEDY: &str = "make it keep its data in `{{ data }}`, or with Compose in a volume";

/// Checks that this machine can mount the file system.
///
/// # Errors
/// If it cannot, with the remedy.
pub fn check(for_containers: bool) -> Result<(), DriverError> {
    if for_containers && loadgen_cluster::relocation::is_relocated() {
        return Err(DriverError::new(
            "disk faults on containers need a Docker engine that runs as root on this machine",
        ));
    }
    if for_containers && !geteuid().is_root() {
        return Err(DriverError::new(
            "disk faults on containers need root, to mount a file system over their volumes in the engine's folder; the group `docker` is not enough, so run with sudo",
        ));
    }
    disk::check().map_err(DriverError::new)
}

/// The disks of a cluster. Dropping this unmounts them.
#[derive(Debug, Default)]
pub struct Disks(BTreeMap<NodeId, Arc<NodeDisk>>);

#[derive(Debug)]
struct NodeDisk {
    mounts: Vec<(PathBuf, Disk)>,
    state: Mutex<State>,
    outside: Mutex<Outside>,
}

#[derive(Debug)]
struct State {
    rng: ChaCha8Rng,
    /// The writes that prepared the disk.
    initial_writes: u64,
    /// The syncs of the whole disk before the load or the last power cut.
    full_syncs: u64,
    /// Why the system calls of a process are not intercepted.
    unwatched: Option<std::io::Error>,
    /// The counters of faults at their injection, by the name of the observation.
    before: BTreeMap<&'static str, u64>,
    /// How many active faults would explain an exit.
    excuses: i32,
    /// Whether the node's current process has got an error, after which it may exit at any time.
    has_failed: bool,
}

impl Disks {
    /// Mounts these folders, if the run needs that. A node may have several.
    ///
    /// # Errors
    /// If this machine does not allow it, with the remedy.
    pub async fn mount(
        options: &DriverOptions,
        folders: Vec<(NodeId, PathBuf)>,
    ) -> Result<Self, DriverError> {
        let mut mounts: BTreeMap<NodeId, Vec<_>> = BTreeMap::new();
        let is_needed = options.faulty_disks || !options.faulty_services.is_empty();
        for (node, folder) in folders.into_iter().filter(|_| is_needed) {
            let mut server = Command::new(&options.program);
            server.args(["server", "--config", "@disk"]);
            let mounting = spawn_blocking(move || Disk::mount(server, &folder).map(|disk| (folder, disk)));
            let mount = mounting.await.map_err(DriverError::new)?.map_err(DriverError::new)?;
            mounts.entry(node).or_default().push(mount);
        }
        let disks = mounts.into_iter().map(|(node, mounts)| {
            let mut rng = ChaCha8Rng::seed_from_u64(options.seed);
            rng.set_stream(node);
            let state = State {
                rng,
                initial_writes: 0,
                full_syncs: 0,
                unwatched: None,
                before: BTreeMap::new(),
                excuses: 0,
                has_failed: false,
            }
            .into();
            (node, Arc::new(NodeDisk { mounts, state, outside: Mutex::default() }))
        });
        Ok(Self(disks.collect()))
    }

    /// What faults use; `None` if nothing is mounted.
    pub fn control(&self) -> Option<&dyn FaultyDisks> {
        (!self.0.is_empty()).then_some(self)
    }

    /// Whether an active fault, or an error from an earlier one, would explain an exit of the node.
    pub fn excuses(&self, node: NodeId) -> bool {
        self.0
            .get(&node)
            .map(|disk| disk.state.lock())
            .is_some_and(|state| state.excuses > 0 || state.has_failed)
    }

    /// Says that the process which got the errors so far is gone.
    pub fn forget_errors(&self, node: NodeId) {
        if let Some(disk) = self.0.get(&node) {
            disk.state.lock().has_failed = false;
        }
    }

    /// Makes durable what was prepared for a node, if it has a disk.
    ///
    /// # Errors
    /// If the file system has failed.
    pub async fn sync(&self, node: NodeId) -> Result<(), DriverError> {
        if self.0.contains_key(&node) { self.with(node, NodeDisk::sync).await } else { Ok(()) }
    }

    /// Lets a node's disk see the `sync_file_range` of these processes, and of those that they start.
    pub async fn watch(&self, node: NodeId, pids: Vec<Pid>) {
        let watching = self.with(node, |disk| {
            let errors = Vec::from_iter(pids.into_iter().filter_map(|pid| attach(pid).err()));
            disk.state.lock().unwatched = errors.into_iter().next();
            Ok(())
        });
        // It may have no disk.
        let _ = watching.await;
    }

    /// Empties the disk of a node that is down.
    ///
    /// # Errors
    /// If it has none, or a file cannot be removed.
    pub async fn wipe(&self, node: NodeId) -> Result<(), DriverError> {
        let wipe = |disk: &NodeDisk| {
            disk.mounts.iter().try_for_each(|(folder, _)| empty(folder).map_err(at_path(folder)))?;
            disk.sync()
        };
        self.with(node, wipe).await
    }

    fn with<T: Send + 'static>(
        &self,
        node: NodeId,
        action: impl FnOnce(&NodeDisk) -> Result<T, DriverError> + Send + 'static,
    ) -> DriverFuture<'_, T> {
        Box::pin(async move {
            let missing = || LocalError::Signal { node, reason: format!("it has no data folder; {REMEDY}") };
            let disk = self.0.get(&node).ok_or_else(missing)?.clone();
            spawn_blocking(move || action(&disk)).await.map_err(DriverError::new)?
        })
    }
}

/// Removes everything in a folder.
///
/// # Errors
/// If something cannot be removed.
pub fn empty(folder: &Path) -> std::io::Result<()> {
    fs::read_dir(folder)?.try_for_each(|entry| {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())
        } else {
            fs::remove_file(entry.path())
        }
    })
}

type Counter = fn(&Counters) -> u64;

impl NodeDisk {
    fn each<T>(&self, action: impl Fn(&Disk) -> Result<T, disk::Error>) -> Result<Vec<T>, DriverError> {
        self.mounts.iter().map(|(_, disk)| action(disk).map_err(DriverError::new)).collect()
    }

    fn count(&self, counter: Counter) -> Result<u64, DriverError> {
        Ok(self.each(Disk::counters)?.iter().map(counter).sum())
    }

    fn seed(&self) -> u64 {
        self.state.lock().rng.random()
    }

    fn sync(&self) -> Result<(), DriverError> {
        self.each(Disk::sync)?;
        let writes = self.count(|counters| counters.writes)?;
        self.state.lock().initial_writes = writes;
        Ok(())
    }

    /// How often the whole disk was synced since the last call.
    fn take_full_syncs(&self) -> Result<u64, DriverError> {
        let count = self.count(|counters| counters.full_syncs)?;
        Ok(count.saturating_sub(std::mem::replace(&mut self.state.lock().full_syncs, count)))
    }

    /// What may have made a power cut milder or harsher than a real one.
    fn caveats(&self) -> Result<Vec<Observation>, DriverError> {
        let mut caveats = Vec::new();
        if let count @ 1.. = self.take_full_syncs()? {
            let why = "of the whole disk before the cut, by sync, syncfs or the kernel";
            caveats.push(Observation::new("completed_writebacks", count as f64).of(why));
        }
        if let Some(error) = &self.state.lock().unwatched {
            let why = format!("sync_file_range was ignored, because a process could not be traced: {error}");
            caveats.push(Observation::text(finding::UNWATCHED, why));
        }
        Ok(caveats)
    }

    /// The finding for a node that has never written here.
    fn unused(&self) -> Result<Option<Observation>, DriverError> {
        let is_unused = self.count(|counters| counters.writes)? == self.state.lock().initial_writes;
        let why = format!("the node has written nothing to its data folder; {REMEDY}");
        Ok(is_unused.then(|| Observation::text(finding::NO_EFFECT, why)))
    }
}

/// Intercepts the system calls of a process. On a busy machine, it may not stop at the first attempt.
fn attach(pid: Pid) -> std::io::Result<()> {
    let is_busy = |error: &std::io::Error| error.kind() == std::io::ErrorKind::WouldBlock;
    (0..5)
        .map(|_| intercept::attach(pid))
        .find(|result| !result.as_ref().is_err_and(is_busy))
        .unwrap_or_else(|| intercept::attach(pid))
}

/// The fault of the file system, and the name and counter of its effect.
fn translate(fault: DiskFault) -> (Fault, &'static str, Counter) {
    match fault {
        DiskFault::Hang(stall) => (Fault::Hang(stall), "hung_operations", |counters| counters.hung),
        DiskFault::SlowSync(stall) => (Fault::SlowSync(stall), "slowed_syncs", |counters| counters.slowed),
        DiskFault::Error => (Fault::Error, "failed_operations", |counters| counters.failed),
        DiskFault::Full => (Fault::Full, "refused_writes", |counters| counters.refused),
    }
}

fn observe_loss(Loss { path, bytes, entry }: Loss) -> impl Iterator<Item = Observation> {
    let name = match entry {
        Entry::Kept => None,
        Entry::Vanished => Some(Observation::new("lost_files", 1.0)),
        Entry::Restored => Some(Observation::new("restored_files", 1.0)),
    };
    let data = (bytes > 0 || name.is_none()).then(|| Observation::new("lost_bytes", bytes as f64));
    data.into_iter().chain(name).map(move |observation| observation.of(&path))
}

impl FaultyDisks for Disks {
    fn begin_load(&self, node: NodeId, pids: Vec<Pid>) -> DriverFuture<'_> {
        Box::pin(async move {
            if self.0.contains_key(&node) {
                self.watch(node, pids).await;
                self.with(node, |disk| disk.each(Disk::sync).and_then(|_| disk.take_full_syncs())).await?;
            }
            self.set_counting(node, true).await
        })
    }

    fn inject(&self, node: NodeId, fault: DiskFault) -> DriverFuture<'_> {
        self.with(node, move |disk| {
            let (fault, what, counter) = translate(fault);
            let before = disk.count(counter)?;
            disk.state.lock().before.insert(what, before);
            disk.each(|mount| mount.set(fault, true)).map(drop)
        })
    }

    fn heal(&self, node: NodeId, fault: DiskFault) -> Observed<'_> {
        let idle = match fault {
            DiskFault::SlowSync(_) => "the node did not sync",
            DiskFault::Full => "the node needed no new disk space",
            DiskFault::Hang(_) | DiskFault::Error => "the node did not write to its disk",
        };
        let returns_errors = matches!(fault, DiskFault::Error | DiskFault::Full);
        self.with(node, move |disk| {
            let (fault, what, counter) = translate(fault);
            disk.each(|mount| mount.set(fault, false))?;
            let before = disk.state.lock().before.remove(what).unwrap_or_default();
            let count = disk.count(counter)?.saturating_sub(before);
            disk.state.lock().has_failed |= returns_errors && count > 0;
            Ok(vec![match count {
                0 => disk.unused()?.unwrap_or_else(|| Observation::text(finding::IDLE, idle)),
                count => Observation::new(what, count as f64),
            }])
        })
    }

    fn freeze(&self, node: NodeId) -> DriverFuture<'_> {
        self.with(node, |disk| disk.each(Disk::freeze).map(drop))
    }

    fn crash(&self, node: NodeId) -> Observed<'_> {
        self.with(node, |disk| {
            let losses = disk.each(|mount| mount.crash(disk.seed()))?;
            let mut observed = Vec::from_iter(losses.into_iter().flatten().flat_map(observe_loss));
            if observed.is_empty() {
                observed.push(disk.unused()?.unwrap_or_else(|| Observation::new("lost_bytes", 0.0)));
            }
            observed.extend(disk.caveats()?);
            Ok(observed)
        })
    }

    fn corrupt(&self, node: NodeId, pattern: String, how: Corruption) -> Observed<'_> {
        let (rot, what) = match how {
            Corruption::Flip(bits) => (Rot::Flip { bits }, "flipped_bytes"),
            Corruption::Truncate(bytes) => (Rot::Truncate { bytes }, "truncated_bytes"),
        };
        self.with(node, move |disk| {
            let damage = disk.each(|mount| mount.rot(&pattern, rot, disk.seed()))?;
            let observe = |Damage { path, bytes }| Observation::new(what, bytes as f64).of(path);
            let mut observed = Vec::from_iter(damage.into_iter().flatten().map(observe));
            if observed.is_empty() {
                let why = format!(
                    "no file with data matches {pattern:?}; correct `files` (--keep-data keeps the folder)"
                );
                observed.push(disk.unused()?.unwrap_or_else(|| Observation::text(finding::NO_EFFECT, why)));
            }
            Ok(observed)
        })
    }

    fn repair(&self, node: NodeId) -> Observed<'_> {
        self.with(node, |disk| {
            let bytes: u64 = disk.each(Disk::repair)?.iter().sum();
            Ok(vec![Observation::new("repaired_bytes", bytes as f64)])
        })
    }

    fn find_bypass(&self, node: NodeId, pids: Vec<Pid>) -> Observed<'_> {
        self.with(node, move |disk| {
            let folders = disk.mounts.iter().filter_map(|(folder, _)| folder.metadata().ok());
            let devices = Vec::from_iter(folders.map(|folder| folder.dev()));
            let is_unused = disk.unused()?.is_some();
            let files = disk.outside.lock().search(&pids, &devices);
            if let Some(file) = files.iter().find(|file| file.is_data).or(files.first().filter(|_| is_unused))
            {
                let why =
                    format!("the node writes to {}, outside its data folder; {REMEDY}", file.path.display());
                return Ok(vec![Observation::text(finding::BYPASSED, why)]);
            }
            let logs = files.iter().filter(|file| file.is_new);
            Ok(logs.map(|file| Observation::text("unaffected_file", file.path.to_string_lossy())).collect())
        })
    }

    fn set_counting(&self, node: NodeId, is_on: bool) -> DriverFuture<'_> {
        if !self.0.contains_key(&node) {
            return Box::pin(async { Ok(()) });
        }
        self.with(node, move |disk| disk.each(|mount| mount.set_counting(is_on)).map(drop))
    }

    fn operations(&self, node: NodeId) -> DriverFuture<'_, Vec<(FileOperation, u64)>> {
        self.with(node, |disk| {
            let counts = disk.each(Disk::operations)?.into_iter().flatten();
            Ok(counts
                .map(|(Operation { kind, path }, count)| (FileOperation { kind, path }, count))
                .collect())
        })
    }

    fn set_breakpoint(&self, node: NodeId, at: Option<FileOperation>, skip: u32) -> DriverFuture<'_> {
        let at = at.map(|FileOperation { kind, path }| Operation { kind, path });
        self.with(node, move |disk| disk.each(|mount| mount.set_breakpoint(at.clone(), skip)).map(drop))
    }

    fn hit(&self, node: NodeId) -> DriverFuture<'_, Option<FileOperation>> {
        self.with(node, |disk| {
            let hit = disk.each(Disk::hit)?.into_iter().flatten().next();
            Ok(hit.map(|Operation { kind, path }| FileOperation { kind, path }))
        })
    }

    fn excuse(&self, node: NodeId, is_excused: bool) {
        if let Some(disk) = self.0.get(&node) {
            disk.state.lock().excuses += if is_excused { 1 } else { -1 };
        }
    }
}
