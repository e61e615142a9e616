//! What the processes of a run hold that those of another run could hold too: files that they write, and addresses.
//!
//! Their file descriptors are sampled, which needs no privileges and changes nothing for them. A descriptor that is open for
//! less than a millisecond in the whole run may be missed.

use std::{
    collections::{BTreeSet, HashSet},
    fmt, fs, io,
    net::SocketAddr,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use rustix::{
    io::Errno,
    process::{Pid, PidfdFlags, PidfdGetfdFlags, getpid, pidfd_getfd, pidfd_open},
};
use socket2::{Socket, Type};

use crate::procfs::{descendants, numbered_entries};

/// The least time between two samples.
const PAUSE: Duration = Duration::from_micros(500);
/// Any program uses these, and keeps no state there: devices, logging, and the lookup of names.
const SYSTEM_PATHS: [&str; 7] =
    ["/dev", "/proc", "/sys", "/run/systemd", "/run/dbus", "/run/nscd", "/var/run/nscd"];
const DNS_PORT: u16 = 53;

/// Something that two runs can share.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    /// A file that is open for writing, or a Unix socket.
    Path(PathBuf),
    /// A TCP address at which a process listens, or to which it is connected.
    Address(SocketAddr),
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Path(path) => path.display().fmt(f),
            Self::Address(address) => address.fmt(f),
        }
    }
}

/// The resources that some processes have held.
#[derive(Debug, Default)]
pub struct Footprint {
    resources: BTreeSet<Resource>,
    /// The sockets whose address is known, as their links name them.
    sockets: HashSet<PathBuf>,
    /// Whether the kernel has refused to show a process or a socket.
    pub is_partial: bool,
}

impl Footprint {
    /// Calls `run`, and meanwhile adds what the descendants of this process's children hold. Each child is taken to be a run.
    pub fn during<T>(&mut self, run: impl FnOnce() -> T) -> T {
        let is_over = AtomicBool::new(false);
        thread::scope(|scope| {
            let sampler = scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    let (began, own) = (Instant::now(), getpid());
                    for process in
                        descendants(own).iter().filter(|one| one.parent != own.as_raw_nonzero().get())
                    {
                        // Any other error means that the process has exited. So has a zombie, which shows nothing.
                        let is_refused = self
                            .sample(process.pid)
                            .is_err_and(|e| e.kind() == io::ErrorKind::PermissionDenied);
                        self.is_partial |= is_refused && is_alive(process.pid);
                    }
                    thread::sleep(PAUSE.max(began.elapsed()));
                }
            });
            let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(run));
            is_over.store(true, Ordering::Relaxed);
            drop(sampler);
            result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// A resource that both have held.
    pub fn shared_with(&self, other: &Self) -> Option<Resource> {
        self.resources.intersection(&other.resources).next().cloned()
    }

    fn sample(&mut self, pid: Pid) -> io::Result<()> {
        let process = Path::new("/proc").join(pid.as_raw_nonzero().to_string());
        // The same address in another network namespace is another address.
        let is_in_our_network = fs::read_link(process.join("ns/net"))? == fs::read_link("/proc/self/ns/net")?;
        for fd in numbered_entries(&format!("{}/fd", process.display())) {
            let link = process.join(format!("fd/{fd}"));
            let Ok(target) = fs::read_link(&link) else { continue };
            let resource = if target.is_absolute() {
                // The link's own mode says how the file was opened.
                let is_written =
                    link.symlink_metadata().is_ok_and(|link| link.permissions().mode() & 0o200 != 0);
                let is_named = !target.to_string_lossy().ends_with(" (deleted)");
                (is_written && is_named && fs::read_link(&link).is_ok_and(|now| now == target))
                    .then_some(Resource::Path(target))
            } else if target.to_string_lossy().starts_with("socket:") && !self.sockets.contains(&target) {
                let resource = address(pid, fd)?;
                self.sockets.extend(resource.is_some().then_some(target));
                resource
            } else {
                None
            };
            self.resources.extend(resource.filter(|resource| match resource {
                Resource::Path(path) => {
                    path.starts_with("/dev/shm")
                        || !SYSTEM_PATHS.iter().any(|system| path.starts_with(system))
                }
                Resource::Address(address) => is_in_our_network && address.port() != DNS_PORT,
            }));
        }
        Ok(())
    }
}

/// Whether a process still has its memory, which it gives up first when it exits.
fn is_alive(pid: Pid) -> bool {
    fs::read(format!("/proc/{}/cmdline", pid.as_raw_nonzero())).is_ok_and(|line| !line.is_empty())
}

/// Where a stream socket of another process leads or listens; `None` if it does neither yet.
fn address(pid: Pid, fd: i32) -> io::Result<Option<Resource>> {
    let socket = match pidfd_getfd(pidfd_open(pid, PidfdFlags::empty())?, fd, PidfdGetfdFlags::empty()) {
        Ok(socket) => Socket::from(socket),
        Err(Errno::BADF) => return Ok(None),
        Err(Errno::NOSYS) => return Err(io::ErrorKind::PermissionDenied.into()),
        Err(error) => return Err(error.into()),
    };
    let address = match (socket.r#type(), socket.is_listener()) {
        (Ok(Type::STREAM), Ok(true)) => socket.local_addr().ok(),
        (Ok(Type::STREAM), _) => socket.peer_addr().ok(),
        _ => None,
    };
    Ok(address.and_then(|address| {
        let path = address.as_pathname().map(|path| Resource::Path(path.to_owned()));
        path.or_else(|| address.as_socket().map(Resource::Address))
    }))
}
