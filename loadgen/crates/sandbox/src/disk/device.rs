//! Decides which requests go through, wait or fail.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io, mem,
    ops::Range,
    os::unix::fs::MetadataExt as _,
    sync::{Arc, mpsc::Sender},
    time::{Duration, Instant},
};

use rustix::io::Errno;

use super::{
    model::{Inode, PAGE, WRITEBACK},
    protocol::{Counters, Fault, Loss},
    tree::{Name, SENTINEL},
    volume::Volume,
};

/// How often time advances in the model, and blocked callers are checked for `SIGKILL`.
const TICK: Duration = Duration::from_millis(50);
/// Mapped pages that follow the sentinel without a pause of this length belong to the same `syncfs`.
const WRITEBACK_PAUSE: Duration = Duration::from_millis(100);

/// Carries out and answers a request, or answers it with the error.
type Resume = Box<dyn FnOnce(io::Result<&mut Device>) + Send>;

struct Blocked {
    thread: u32,
    since: Instant,
    is_sync: bool,
    resume: Resume,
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
    power: Power,
    faults: Vec<Fault>,
    blocked: Vec<Blocked>,
    handles: BTreeMap<u64, Handle>,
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
            power: Power::On,
            faults: Vec::new(),
            blocked: Vec::new(),
            handles: BTreeMap::new(),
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
    pub(super) fn reserve_until(&mut self, inode: Inode, end: u64) -> io::Result<()> {
        if self.has(Fault::Full) && end > allocated(&self.volume.tree.metadata(inode)?) {
            self.reserve()
        } else {
            Ok(())
        }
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
fn allocated(file: &fs::Metadata) -> u64 {
    file.len().next_multiple_of(PAGE).max(file.blocks() * 512)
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
