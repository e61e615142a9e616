//! The time of day of a node on this machine, whichever processes it has.

use std::{
    collections::HashSet,
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    sync::{Arc, Weak},
    thread::{self, Thread},
    time::{Duration, Instant},
};

use loadgen_cluster::{
    DriverError, WrongClock,
    evidence::{ABSOLUTE_WAITS, Observation, finding},
};
use loadgen_sandbox::{
    clock::{Error, Patcher, Skew},
    intercept,
};
use parking_lot::Mutex;
use rustix::process::{Pid, geteuid};
use tokio::task::spawn_blocking;

use crate::procfs;

/// How often new processes are looked for while the clock is wrong.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The same during the `STARTUP` of a node, and between attempts.
const SHORT_INTERVAL: Duration = Duration::from_millis(1);
const STARTUP: Duration = Duration::from_millis(500);
/// How long a change waits for a safe moment. After that, it is made in the background.
const PATIENCE: Duration = Duration::from_millis(500);

const NO_READS: &str = "the node did not read the time of day, or did so with system calls or in short-lived processes, which the fault does not reach";

/// Tests whether this machine can change the clocks of processes.
///
/// # Errors
/// If it cannot.
pub fn check(for_containers: bool) -> Result<(), DriverError> {
    if for_containers && loadgen_cluster::relocation::is_relocated() {
        return Err(DriverError::new(
            "changing the clocks of containers needs a Docker engine that runs as root on this machine",
        ));
    }
    if for_containers && !geteuid().is_root() {
        return Err(DriverError::new(
            "changing the clocks of containers needs root, to trace their processes with ptrace; the group `docker` is not enough, so run with sudo",
        ));
    }
    Patcher::new().map(drop).map_err(DriverError::new)
}

/// The clock of one node. A wrong one outlasts restarts.
#[derive(Debug, Default)]
pub struct NodeClock(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    tree: Mutex<Option<Arc<Tree>>>,
    /// Locked while processes are patched, so async code does not touch it.
    fault: Mutex<Option<Fault>>,
    watcher: Mutex<Option<Thread>>,
    effects: Mutex<Vec<Observation>>,
}

/// The processes of a node since its last start.
#[derive(Debug)]
struct Tree {
    root: Pid,
    /// Cannot be read once the root is gone, even if another process gets its ID.
    stat: File,
    is_supervisor: bool,
    since: Instant,
}

/// Exists until all processes have the right time again.
#[derive(Debug)]
struct Fault {
    patcher: Patcher,
    clock: WrongClock,
    skew: Option<Skew>,
    /// The first process that could not be patched.
    missed: Option<Error>,
    /// Whether all processes had the wrong time at some moment.
    was_complete: bool,
    /// The processes whose timed waits have been dealt with.
    attached: HashSet<Pid>,
    /// Those that did not stop for it.
    busy: HashSet<Pid>,
    /// Why some timers go by the right clock.
    unshifted: Option<String>,
}

impl Fault {
    /// Makes the timed waits of a process go by its own clock. Returns `false` if that has to be tried again.
    fn attach(&mut self, pid: Pid) -> bool {
        if self.skew.is_none() || self.attached.contains(&pid) {
            return true;
        }
        match intercept::attach(pid) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                self.busy.insert(pid);
                return false;
            }
            Err(error) => self.unshifted = Some(format!("its timed waits cannot be intercepted: {error}")),
            Ok(()) if has_absolute_timer(pid) => {
                self.unshifted = Some("it sets a timerfd to a time of day".to_owned());
            }
            Ok(()) => {}
        }
        self.attached.insert(pid);
        true
    }
}

impl NodeClock {
    /// Names the first process of the node, after each start. A supervisor keeps the right time.
    pub fn follow(&self, root: Pid, is_supervisor: bool) {
        let stat = File::open(format!("/proc/{root}/stat")).ok();
        *self.0.tree.lock() =
            stat.map(|stat| Arc::new(Tree { root, stat, is_supervisor, since: Instant::now() }));
        self.0.watcher.lock().iter().for_each(Thread::unpark);
    }

    /// Whether new processes are being looked for.
    pub fn is_wrong(&self) -> bool {
        self.0.watcher.lock().is_some()
    }

    /// Makes the time of day wrong, or right again.
    ///
    /// # Errors
    /// If this machine cannot do that, or the clock is to run at another speed.
    pub async fn set(&self, clock: WrongClock) -> Result<(), DriverError> {
        if (WrongClock { off_ms: 0, stopped: false, ..clock }) != WrongClock::RIGHT {
            return Err(DriverError::new("only the clocks of simulated nodes can change their speed"));
        }
        let shared = self.0.clone();
        spawn_blocking(move || shared.set(clock)).await.map_err(DriverError::new)?
    }

    /// The evidence since the last call.
    pub fn take_effects(&self) -> Vec<Observation> {
        self.0.effects.lock().split_off(0)
    }
}

impl Shared {
    fn set(self: &Arc<Self>, clock: WrongClock) -> Result<(), DriverError> {
        let mut slot = self.fault.lock();
        let fault = match &mut *slot {
            Some(fault) => fault,
            None if clock == WrongClock::RIGHT => return Ok(()),
            None => {
                let patcher = Patcher::new().map_err(DriverError::new)?;
                let shared = Arc::downgrade(self);
                let watcher = thread::Builder::new().name("clock".to_owned()).spawn(move || watch(&shared));
                *self.watcher.lock() = Some(watcher.map_err(DriverError::new)?.thread().clone());
                slot.insert(Fault {
                    patcher,
                    clock: WrongClock::RIGHT,
                    skew: None,
                    missed: None,
                    was_complete: false,
                    attached: HashSet::new(),
                    busy: HashSet::new(),
                    unshifted: None,
                })
            }
        };
        let before = std::mem::replace(&mut fault.clock, clock);
        if before.off_ms > 0 {
            // Before they are interrupted, which hides their system call.
            let tree = self.tree.lock().clone();
            let waits: usize = tree.iter().flat_map(|tree| tree.pids()).map(absolute_waits).sum();
            self.effects.lock().extend((waits > 0).then(|| Observation::new(ABSOLUTE_WAITS, waits as f64)));
        }
        let skew = if clock.stopped { Skew::stopped } else { Skew::offset };
        fault.skew = (clock != WrongClock::RIGHT).then(|| skew(clock.off_ms));
        let began = Instant::now();
        while !self.apply(fault) && began.elapsed() < PATIENCE {
            thread::sleep(SHORT_INTERVAL);
        }
        if before != WrongClock::RIGHT && clock == WrongClock::RIGHT {
            self.effects.lock().extend(evidence(before, fault.patcher.take_reads(), fault.missed.take()));
            let unshifted = fault.unshifted.take();
            self.effects
                .lock()
                .extend(unshifted.map(|why| Observation::text(finding::UNSHIFTED_TIMERS, why)));
            if !std::mem::take(&mut fault.was_complete) {
                let why = "a process could not be interrupted to change its clock; lengthen the fault";
                self.effects.lock().push(Observation::text(finding::UNVERIFIED, why));
            }
        }
        Ok(())
    }

    /// Returns whether no process has to be tried again.
    fn apply(&self, fault: &mut Fault) -> bool {
        let tree = self.tree.lock().clone();
        let mut is_done = true;
        let mut pids = tree.map(|tree| tree.pids()).unwrap_or_default();
        pids.sort_by_key(|pid| fault.busy.contains(pid));
        // Before any clock changes. A round waits for one process at most, since all of a container may be frozen.
        let _ = pids.iter().all(|pid| fault.attach(*pid));
        for pid in pids {
            // Its timed waits would go by the right clock.
            if fault.skew.is_some() && !fault.attached.contains(&pid) {
                is_done = false;
                continue;
            }
            match fault.patcher.apply(pid, fault.skew) {
                Ok(is_applied) => is_done &= is_applied,
                Err(error) => fault.missed = fault.missed.take().or(Some(error)),
            }
        }
        fault.was_complete |= is_done && fault.skew.is_some();
        is_done
    }
}

/// Patches new processes, until the fault is healed or the node is dropped.
fn watch(shared: &Weak<Shared>) {
    while let Some(shared) = shared.upgrade() {
        let is_starting = shared.tree.lock().as_ref().is_some_and(|tree| tree.since.elapsed() < STARTUP);
        thread::park_timeout(if is_starting { SHORT_INTERVAL } else { POLL_INTERVAL });
        let mut slot = shared.fault.lock();
        // The round after a heal finds the children that were forked during it.
        if slot.take_if(|fault| shared.apply(fault) && fault.skew.is_none()).is_some() {
            *shared.watcher.lock() = None;
            return;
        }
    }
}

impl Tree {
    fn pids(&self) -> Vec<Pid> {
        let mut pids = vec![self.root];
        pids.extend(procfs::descendants(self.root).iter().map(|process| process.pid));
        if self.is_supervisor {
            // Its forks have its command line until they exec.
            let command = |pid: Pid| fs::read(format!("/proc/{pid}/cmdline")).ok();
            let supervisor = command(self.root);
            pids.retain(|pid| *pid != self.root && command(*pid) != supervisor);
        }
        if self.stat.read_at(&mut [0], 0).is_ok() { pids } else { Vec::new() }
    }
}

/// Whether it has a timerfd of `CLOCK_REALTIME` that was last set with `TFD_TIMER_ABSTIME`.
fn has_absolute_timer(pid: Pid) -> bool {
    let descriptors = fs::read_dir(format!("/proc/{pid}/fdinfo")).into_iter().flatten().flatten();
    let mut details = descriptors.filter_map(|entry| fs::read_to_string(entry.path()).ok());
    details.any(|text| {
        text.contains("clockid: 0\n")
            && ["01", "03"].iter().any(|flags| text.contains(&format!("settime flags: {flags}\n")))
    })
}

/// How many threads sleep until a time of day. They will wake late if the clock jumps back.
fn absolute_waits(pid: Pid) -> usize {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let calls = threads.filter_map(|thread| fs::read_to_string(thread.path().join("syscall")).ok());
    // On x86-64: futex(_, FUTEX_WAIT_BITSET | FUTEX_CLOCK_REALTIME, _, deadline), private or not.
    let is_absolute = |call: &String| matches!(Vec::from_iter(call.split(' '))[..], ["202", _, "0x109" | "0x189", _, deadline, ..] if deadline != "0x0");
    calls.filter(is_absolute).count()
}

fn evidence(clock: WrongClock, reads: u64, missed: Option<Error>) -> Vec<Observation> {
    let mut found = Vec::new();
    if reads > 0 {
        found.extend((clock.off_ms != 0).then(|| Observation::new("clock_offset_ms", clock.off_ms as f64)));
        found.extend(clock.stopped.then(|| Observation::new("stopped_clocks", 1.0)));
        found.push(Observation::new("skewed_reads", reads as f64));
    }
    found.extend(missed.map(|error| Observation::text(finding::UNVERIFIED, error.to_string())));
    if found.is_empty() {
        found.push(Observation::text(finding::IDLE, NO_READS));
    }
    found
}
