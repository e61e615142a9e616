//! Changes the time of day of running processes, and never that of the machine.
//!
//! Programs read the time through the vDSO, also static ones. In a process's private copy of it, `clock_gettime`,
//! `gettimeofday` and `time` get a jump to a stub that asks the kernel, changes the answer and counts the call. A fork
//! inherits that; an exec does not.

mod image;
mod stub;
#[cfg(test)]
#[cfg(target_arch = "x86_64")]
mod tests;

use std::{
    collections::HashMap,
    io::{self, Read as _, Write as _},
    sync::OnceLock,
    time::{Duration, UNIX_EPOCH},
};

use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, waitpid};

use self::image::Image;
pub use crate::hold::untraced;
use crate::{
    hold::{has_exited, hold, status},
    memory::Memory,
    sys::fork_clock_reader,
};

static IMAGE: OnceLock<Result<Image, Error>> = OnceLock::new();

/// Why a clock cannot be changed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The stub is machine code.
    #[error("changing the clocks of real nodes needs x86-64, and this is {}", std::env::consts::ARCH)]
    Architecture,
    /// The self-test has failed.
    #[error(
        "this machine cannot change the clock of a process ({0}); it has to allow ptrace and writes to /proc/PID/mem (see kernel.yama.ptrace_scope and proc_mem.force_override)"
    )]
    Kernel(String),
    /// One process cannot be patched.
    #[error(
        "cannot change the clock of `{name}`: {reason}; it has to be a 64-bit program without a debugger, and one that is setuid or not dumpable needs a run as root"
    )]
    Process {
        /// The name of its command.
        name: String,
        /// What has failed.
        reason: String,
    },
}

/// A wrong time of day. It has to stay between the years 1970 and 2262.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Skew(i64);

impl Skew {
    /// Ahead by this many milliseconds, or behind if they are negative.
    pub fn offset(ms: i64) -> Self {
        Self(ms.saturating_mul(1_000_000) & !1)
    }

    /// Standing still at the present time plus this many milliseconds.
    pub fn stopped(ms: i64) -> Self {
        let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as i64;
        Self(now.saturating_add(Self::offset(ms).0) | 1)
    }

    /// How far it is ahead at this right time, both in nanoseconds.
    pub(crate) fn offset_at(self, now: i64) -> i64 {
        if self.0 & 1 == 0 { self.0 } else { self.0.saturating_sub(now) }
    }
}

/// The wrong time that a process has, if any.
pub(crate) fn skew_of(memory: &Memory) -> Option<Skew> {
    let image = IMAGE.get()?.as_ref().ok()?;
    let setting = memory.read(memory.vdso + image.stub as u64).ok()?;
    let is_patched = !image.original[image.stub..].starts_with(&setting);
    Some(Skew(i64::from_le_bytes(setting))).filter(|skew| is_patched && skew.0 != 0)
}

/// Changes the clocks of a group of processes, and counts their reads.
#[derive(Debug)]
pub struct Patcher {
    image: &'static Image,
    /// The last value of each counter, by process and address.
    counts: HashMap<(Pid, u64), u64>,
    reads: u64,
}

impl Patcher {
    /// The first call tests the mechanism on a child process.
    ///
    /// # Errors
    /// If it does not work on this machine.
    pub fn new() -> Result<Self, Error> {
        if !cfg!(target_arch = "x86_64") {
            return Err(Error::Architecture);
        }
        let image = IMAGE.get_or_init(|| tested_image().map_err(|error| Error::Kernel(error.to_string())));
        Ok(Self { image: image.as_ref().map_err(Error::clone)?, counts: HashMap::new(), reads: 0 })
    }

    /// Gives a process this time of day, or the right one, and collects its reads. It is only interrupted if that is a
    /// change. Returns `false` if this is not safe at the moment, and has to be tried again.
    ///
    /// # Errors
    /// If the process is alive and cannot be patched.
    pub fn apply(&mut self, pid: Pid, skew: Option<Skew>) -> Result<bool, Error> {
        // An exec can get between the steps of one attempt.
        match self.attempt(pid, skew).or_else(|_| self.attempt(pid, skew)) {
            Ok(()) => Ok(true),
            Err(_) if has_exited(pid) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(false),
            Err(error) => Err(Error::Process {
                name: status(pid, "Name:").unwrap_or_default(),
                reason: error.to_string(),
            }),
        }
    }

    /// How many reads of a wrong time were collected since the last call.
    pub fn take_reads(&mut self) -> u64 {
        std::mem::take(&mut self.reads)
    }

    fn attempt(&mut self, pid: Pid, skew: Option<Skew>) -> io::Result<()> {
        let memory = Memory::open(pid)?;
        let count = u64::from_ne_bytes(memory.read(memory.counter)?);
        // A fork starts with the count of its parent.
        let before = self.counts.insert((pid, memory.counter), count).unwrap_or(count);
        self.reads += count.saturating_sub(before);
        let found = memory.read_vdso(self.image.original.len())?;
        let is_done = skew.is_none() && found == self.image.original
            || found == self.image.patched(skew.map(|skew| skew.0), memory.counter);
        if is_done { Ok(()) } else { patch(self.image, pid, skew) }
    }
}

fn patch(image: &Image, pid: Pid, skew: Option<Skew>) -> io::Result<()> {
    const ELF_HEADER: usize = 64;
    hold(pid, |threads| {
        let memory = Memory::open(pid)?;
        if memory.read_vdso(ELF_HEADER)? != image.original[..ELF_HEADER] {
            return Err(io::Error::other("its vDSO is not the kernel's"));
        }
        if threads.iter().any(|address| image.splits_jump(address.wrapping_sub(memory.vdso))) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        memory.write(memory.vdso, &image.patched(skew.map(|skew| skew.0), memory.counter))
    })
}

/// The vDSO, once a child has read a wrong time through it.
fn tested_image() -> io::Result<Image> {
    const ATTEMPTS: usize = 20;
    const STOPPED_AT: Duration = Duration::new(1_000_000_000, 1);
    let bytes = Memory::open(getpid())?.read_vdso(64 << 10)?;
    let image = Image::parse(bytes).ok_or_else(|| io::Error::other("its vDSO has an unknown layout"))?;
    let (child, mut socket) = fork_clock_reader()?;
    let attempt = || patch(&image, child, Some(Skew(STOPPED_AT.as_nanos() as i64)));
    let mut nanos = [0; 16];
    let asked = (1..ATTEMPTS)
        .fold(attempt(), |result, _| result.or_else(|_| attempt()))
        .and_then(|()| socket.write_all(&[0]))
        .and_then(|()| socket.read_exact(&mut nanos));
    kill_process(child, Signal::KILL)?;
    waitpid(Some(child), WaitOptions::empty())?;
    asked?;
    if u128::from_ne_bytes(nanos) != STOPPED_AT.as_nanos() {
        return Err(io::Error::other("patching the vDSO has no effect"));
    }
    Ok(image)
}
