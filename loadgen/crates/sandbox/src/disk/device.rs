//! Decides which requests go through, wait or fail.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io, mem,
    ops::Range,
    os::unix::fs::MetadataExt as _,
    path::PathBuf,
    sync::{Arc, mpsc::Sender},
    time::{Duration, Instant},
};

use rustix::io::Errno;

use super::{
    model::{Inode, PAGE, WRITEBACK},
    operations::Operations,
    protocol::{Counters, Fault, Loss, Operation},
    tree::{Name, SENTINEL},
    volume::Volume,
};

/// How often time advances in the model, and blocked callers are checked for `SIGKILL`.
const TICK: Duration = Duration::from_millis(50);
/// Mapped pages that follow the sentinel without a pause of this length belong to the same `syncfs`.
const WRITEBACK_PAUSE: Duration = Duration::from_millis(100);
/// How long a breakpoint holds a caller that is not killed.
const MAX_HOLD: Duration = Duration::from_secs(10);

/// Carries out and answers a request, or answers it with the error.
type Resume = Box<dyn FnOnce(io::Result<&mut Device>) + Send>;

struct Blocked {
    thread: u32,
    since: Instant,
    is_sync: bool,
    resume: Resume,
}

/// A request that is counted, and can hit the breakpoint.
pub(super) struct Call {
    pub(super) thread: u32,
    pub(super) kind: &'static str,
    pub(super) path: Option<PathBuf>,
    /// An overwrite is in the page cache before it gets here. Others may have read it, so a kill must not undo it.
    pub(super) is_visible: bool,
}

pub(super) struct Handle {
    inode: Inode,
    _keep_open: Option<Arc<File>>,
    /// Like Linux, report a failed sync once through every handle that was open.
    has_error: bool,
    /// By thread, the synchronous write whose `fsync` is yet to come. The kernel does not name the range there.
    pub(super) syncing: BTreeMap<u32, Range<u64>>,
    /// The entries of a folder when reading began, so that removals do not shift them.
    pub(super) entries: Vec<(Inode, fs::FileType, std::ffi::OsString)>,
}

#[derive(PartialEq)]
enum Power {
    On,
    /// Requests block, so that no program sees an error before it is killed.
    Frozen,
    /// Requests fail, so that none keeps a page locked while the cache is dropped.
    Off,
}

pub(super) struct Device {
    pub(super) volume: Volume,
    pub(super) counters: Counters,
    pub(super) operations: Operations,
    /// The request at the breakpoint, and when it is released.
    held: Option<(Call, Instant, Resume)>,
    pub(super) hit: Option<Operation>,
    power: Power,
    faults: Vec<Fault>,
    blocked: Vec<Blocked>,
    handles: BTreeMap<u64, Handle>,
    /// Up to where programs have reserved space in each file.
    preallocated: BTreeMap<Inode, u64>,
    mounted: Instant,
    /// How often the sentinel has yet to be armed again. Meanwhile, a `syncfs` would go unseen.
    trips: usize,
    syncfs_until: Instant,
    tripped: Sender<()>,
    wake: Sender<()>,
}

impl Device {
    /// `tripped` asks for the sentinel to be armed, and `wake` for an early tick.
    pub(super) fn new(volume: Volume, tripped: Sender<()>, wake: Sender<()>) -> Self {
        Self {
            volume,
            counters: Counters::default(),
            operations: Operations::default(),
            held: None,
            hit: None,
            power: Power::On,
            faults: Vec::new(),
            blocked: Vec::new(),
            handles: BTreeMap::new(),
            preallocated: BTreeMap::new(),
            mounted: Instant::now(),
            trips: 0,
            syncfs_until: Instant::now(),
            tripped,
            wake,
        }
    }

    pub(super) fn set(&mut self, fault: Fault, active: bool) {
        self.faults.retain(|other| mem::discriminant(other) != mem::discriminant(&fault));
        self.faults.extend(active.then_some(fault));
        self.tick();
    }

    pub(super) fn has(&self, fault: Fault) -> bool {
        self.faults.contains(&fault)
    }

    /// How long a request has to wait under the present faults.
    fn delay(&self, is_sync: bool) -> Duration {
        let delays = self.faults.iter().filter_map(|fault| match fault {
            Fault::Hang(delay) => Some(*delay),
            Fault::SlowSync(delay) if is_sync => Some(*delay),
            _ => None,
        });
        if self.power == Power::On { delays.max().unwrap_or_default() } else { Duration::MAX }
    }

    pub(super) fn freeze(&mut self) {
        self.power = Power::Frozen;
    }

    pub(super) fn power_off(&mut self) {
        self.power = Power::Off;
        self.tick();
    }

    pub(super) fn crash(&mut self, seed: u64) -> io::Result<(Vec<Loss>, Vec<Name>)> {
        self.tick();
        if self.trips > 0 {
            self.volume.model.sync_all();
        }
        self.power = Power::On;
        self.volume.crash(seed)
    }

    pub(super) fn set_breakpoint(&mut self, at: Option<Operation>, skip: u32) {
        self.release(true);
        self.hit = None;
        self.operations.set_breakpoint(at, skip);
    }

    /// Counts a request, and runs it unless it hits the breakpoint. Only its thread is held, as if that were preempted.
    pub(super) fn admit(&mut self, call: Call, resume: Resume) {
        // Removed files are not under `.`. The death of a thread in a foreign PID namespace, which is 0, cannot be seen.
        if let Some(path) = call.path.as_ref().filter(|path| path.starts_with(".") && call.thread != 0) {
            let path = path.to_string_lossy().trim_start_matches("./").to_owned();
            if self.operations.note(call.kind, &path) {
                self.hit = Some(Operation { kind: call.kind.to_owned(), path });
                self.held = Some((call, Instant::now() + MAX_HOLD, resume));
                return;
            }
        }
        resume(Ok(self));
    }

    /// Answers the request at the breakpoint, if it is time. Only a thread that never returns from its call gets an error.
    fn release(&mut self, is_forced: bool) {
        let Some((call, until, resume)) = self.held.take() else { return };
        if is_killed(call.thread) {
            resume(if call.is_visible { Ok(self) } else { Err(Errno::IO.into()) });
        } else if is_forced || Instant::now() >= until {
            self.hit = None;
            resume(Ok(self));
        } else {
            self.held = Some((call, until, resume));
        }
    }

    /// Runs a request of `thread` as soon as the faults allow it.
    pub(super) fn submit(&mut self, thread: u32, is_sync: bool, resume: Resume) {
        if self.delay(is_sync).is_zero() {
            return resume(Ok(self));
        }
        for fault in &self.faults {
            self.counters.hung += u64::from(matches!(fault, Fault::Hang(_)));
            self.counters.slowed += u64::from(is_sync && matches!(fault, Fault::SlowSync(_)));
        }
        self.blocked.push(Blocked { thread, since: Instant::now(), is_sync, resume });
        let _ = self.wake.send(());
    }

    /// Returns the time until the next tick.
    pub(super) fn tick(&mut self) -> Duration {
        self.release(self.power == Power::Off);
        let can_write = self.delay(false) < WRITEBACK && !self.has(Fault::Error);
        if can_write {
            self.volume.model.advance(self.mounted.elapsed());
        }
        self.volume.collect_garbage();
        let mut pause = TICK;
        for request in mem::take(&mut self.blocked) {
            let left = self.delay(request.is_sync).saturating_sub(request.since.elapsed());
            if left.is_zero() {
                (request.resume)(Ok(self));
            } else if self.power == Power::Off || is_killed(request.thread) {
                (request.resume)(Err(Errno::IO.into()));
            } else {
                pause = pause.min(left);
                self.blocked.push(request);
            }
        }
        pause
    }

    pub(super) fn open(&mut self, inode: Inode) -> io::Result<u64> {
        let tree = &mut self.volume.tree;
        let file = tree.node(inode)?.kind.is_file().then(|| tree.file(inode)).transpose()?;
        let number = self.handles.last_key_value().map_or(1, |(last, _)| last + 1);
        self.handles.insert(
            number,
            Handle {
                inode,
                _keep_open: file,
                has_error: false,
                syncing: BTreeMap::new(),
                entries: Vec::new(),
            },
        );
        Ok(number)
    }

    pub(super) fn handle(&mut self, number: u64) -> io::Result<&mut Handle> {
        Ok(self.handles.get_mut(&number).ok_or(Errno::BADF)?)
    }

    pub(super) fn close(&mut self, number: u64) {
        if let Some(handle) = self.handles.remove(&number) {
            self.volume.close(handle.inode);
        }
    }

    /// Fails if the disk is full.
    pub(super) fn reserve(&mut self) -> io::Result<()> {
        if self.has(Fault::Full) {
            self.counters.refused += 1;
            return Err(Errno::NOSPC.into());
        }
        Ok(())
    }

    /// Fails if the disk is full, and the file needs another block.
    fn reserve_until(&mut self, inode: Inode, end: u64) -> io::Result<()> {
        let preallocated = self.preallocated.get(&inode).copied().unwrap_or(0);
        if self.has(Fault::Full) && end > allocated(&self.volume.tree.metadata(inode)?, preallocated) {
            self.reserve()
        } else {
            Ok(())
        }
    }

    /// The same for `fallocate`, whose space stays available when the disk is full.
    pub(super) fn preallocate(&mut self, inode: Inode, end: u64) -> io::Result<()> {
        self.reserve_until(inode, end)?;
        let known = self.preallocated.entry(inode).or_default();
        *known = end.max(*known);
        Ok(())
    }

    fn fail(&mut self) -> io::Result<()> {
        self.counters.failed += 1;
        Err(Errno::IO.into())
    }

    pub(super) fn write(
        &mut self,
        inode: Inode,
        offset: u64,
        data: &[u8],
        is_direct: bool,
    ) -> io::Result<()> {
        if is_direct && self.has(Fault::Error) {
            return self.fail();
        }
        self.reserve_until(inode, offset + data.len() as u64)?;
        self.volume.write(inode, offset, data)?;
        if is_direct {
            // It is in the drive's cache, which the sync of any file empties.
            self.volume.model.flush(inode);
        }
        self.counters.writes += 1;
        self.counters.bytes_written += data.len() as u64;
        Ok(())
    }

    /// Takes mapped pages from the kernel. It never blocks, because a dying process waits for it.
    pub(super) fn write_back(&mut self, inode: Inode, offset: u64, data: &[u8]) -> io::Result<()> {
        if inode == SENTINEL {
            self.volume.model.sync_all();
            self.counters.full_syncs += 1;
            self.trips += 1;
            let _ = self.tripped.send(());
        } else {
            self.write(inode, offset, data, false)?;
            if Instant::now() >= self.syncfs_until {
                return Ok(());
            }
            self.volume.model.sync(inode);
        }
        self.syncfs_until = Instant::now() + WRITEBACK_PAUSE;
        Ok(())
    }

    pub(super) fn sentinel_armed(&mut self) {
        self.volume.model.sync_all();
        self.trips -= 1;
    }

    /// Syncs a range of a file, or all of it.
    pub(super) fn sync(&mut self, number: u64, range: Option<Range<u64>>) -> io::Result<()> {
        let inode = self.handle(number)?.inode;
        if !self.has(Fault::Error) {
            match range {
                Some(range) => self.volume.write_out(inode, range).map(|()| self.volume.model.commit())?,
                None => self.volume.model.sync(inode),
            }
        } else if self.volume.model.fail_sync(inode) {
            self.handles.values_mut().for_each(|handle| handle.has_error |= handle.inode == inode);
        }
        if mem::take(&mut self.handle(number)?.has_error) {
            return self.fail();
        }
        self.counters.syncs += 1;
        Ok(())
    }
}

/// The end of a file's last block, or of the space that was reserved beyond it.
fn allocated(file: &fs::Metadata, preallocated: u64) -> u64 {
    // Truncation frees a reservation. The blocks alone say too much: they include those of ext4's extent tree.
    file.len().max(preallocated.min(file.blocks() * 512)).next_multiple_of(PAGE)
}

/// The kernel interrupts a request only once, often for a harmless signal, and then waits even after `SIGKILL`.
/// Every fatal signal shows as a pending `SIGKILL`.
fn is_killed(thread: u32) -> bool {
    let status = fs::read_to_string(format!("/proc/{thread}/status")).unwrap_or_default();
    status
        .lines()
        .filter_map(|line| line.strip_prefix("SigPnd:").or_else(|| line.strip_prefix("ShdPnd:")))
        .filter_map(|mask| u128::from_str_radix(mask.trim(), 16).ok())
        .any(|mask| mask & (1 << (libc::SIGKILL - 1)) != 0)
}

#[cfg(test)]
mod tests {
    use rustix::fs::{FallocateFlags, fallocate};

    use super::*;

    #[test]
    fn blocks_that_the_program_has_not_reserved_are_no_room_to_grow() {
        let file = tempfile::tempfile().unwrap();
        file.set_len(10).unwrap();
        fallocate(&file, FallocateFlags::KEEP_SIZE, 0, 4 * PAGE).unwrap();
        let file = file.metadata().unwrap();
        assert_eq!([allocated(&file, 0), allocated(&file, 3 * PAGE)], [PAGE, 3 * PAGE]);
    }
}
