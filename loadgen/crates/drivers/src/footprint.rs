//! What the processes of a run hold that those of another run could hold too: files that they write or lock, and addresses.
//!
//! Their file descriptors are sampled, which needs no privileges. A descriptor that is open for less than a few milliseconds
//! in the whole run may be missed.

use std::{
    collections::{BTreeSet, HashSet},
    env, fmt, fs, io,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use rustix::{
    fs::OFlags,
    io::Errno,
    process::{Pid, PidfdFlags, PidfdGetfdFlags, getpid, pidfd_getfd, pidfd_open},
};
use socket2::{SockAddr, Socket, Type};

use crate::procfs::{descendants, numbered_entries};

/// The least time between two samples.
const PAUSE: Duration = Duration::from_micros(500);
/// Any program uses these, and keeps no state there: devices, logging, and the lookup of names.
const SYSTEM_PATHS: [&str; 7] =
    ["/dev", "/proc", "/sys", "/run/systemd", "/run/dbus", "/run/nscd", "/var/run/nscd"];
/// Python and Java write to folders whose names begin like this, whatever the program.
const RUNTIME_FOLDERS: [&str; 2] = ["__pycache__", "hsperfdata_"];
const DNS_PORT: u16 = 53;

/// Something that two runs can share.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    /// A file that is open for writing or locked, or a Unix socket.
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
    /// The folders that no other run uses.
    private: Vec<PathBuf>,
    paths: BTreeSet<PathBuf>,
    listeners: BTreeSet<SocketAddr>,
    /// The local port and the peer of each connection.
    connections: BTreeSet<(u16, SocketAddr)>,
    /// The sockets whose address is known, as their links name them.
    sockets: HashSet<PathBuf>,
    /// Whether the kernel has refused to show a process or a socket.
    pub is_partial: bool,
}

impl Footprint {
    /// For a run that has these folders for itself.
    pub fn outside(private: Vec<PathBuf>) -> Self {
        Self { private, ..Self::default() }
    }

    /// Calls `run`, and meanwhile adds what the descendants of this process's children hold. Each child is taken to be a run.
    pub fn during<T>(&mut self, run: impl FnOnce() -> T) -> T {
        let is_over = AtomicBool::new(false);
        thread::scope(|scope| {
            scope.spawn(|| {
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
            result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// A resource that two runs of one scenario share, once both are over.
    pub fn shared_with(&self, other: &Self) -> Option<Resource> {
        // Sampling may see a file in only one run. If that file or its folder outlives the run, the other run has it too.
        let temporary = [env::temp_dir(), "/tmp".into(), "/var/tmp".into(), "/dev/shm".into()];
        let lasting = self.paths.union(&other.paths).find_map(|path| {
            let folder =
                path.parent().filter(|folder| !temporary.iter().any(|temporary| temporary == folder));
            [Some(path.as_path()), folder].into_iter().flatten().find(|path| path.exists())
        });
        let path = lasting.or_else(|| self.paths.intersection(&other.paths).next().map(PathBuf::as_path));
        let address = || (&self.addresses() & &other.addresses()).pop_first().map(Resource::Address);
        path.map(|path| Resource::Path(path.to_owned())).or_else(address)
    }

    /// Where its processes listen, and what they call. The peers of accepted connections have arbitrary ports.
    fn addresses(&self) -> BTreeSet<SocketAddr> {
        let is_accepted = |port: u16| self.listeners.iter().any(|listener| listener.port() == port);
        let called =
            self.connections.iter().filter(|(port, peer)| !is_accepted(*port) && peer.port() != DNS_PORT);
        called.map(|(_, peer)| *peer).chain(self.listeners.iter().copied()).collect()
    }

    fn sample(&mut self, pid: Pid) -> io::Result<()> {
        let process = Path::new("/proc").join(pid.as_raw_nonzero().to_string());
        // The same address in another network namespace is another address.
        let is_in_our_network = fs::read_link(process.join("ns/net"))? == fs::read_link("/proc/self/ns/net")?;
        for fd in numbered_entries(&format!("{}/fd", process.display())) {
            let link = process.join(format!("fd/{fd}"));
            let Ok(target) = fs::read_link(&link) else { continue };
            if target.is_absolute() {
                let is_held = || {
                    fs::read_to_string(process.join(format!("fdinfo/{fd}")))
                        .is_ok_and(|info| is_written_or_locked(&info))
                };
                // The descriptor may have been reused meanwhile.
                if self.is_new(&target) && is_held() && fs::read_link(&link).is_ok_and(|now| now == target) {
                    self.paths.insert(target);
                }
            } else if target.to_string_lossy().starts_with("socket:") && !self.sockets.contains(&target) {
                let Some((local, peer)) = ends(pid, fd)? else { continue };
                self.sockets.insert(target);
                let path = peer
                    .as_ref()
                    .unwrap_or(&local)
                    .as_pathname()
                    .filter(|path| path.is_absolute() && self.is_new(path));
                self.paths.extend(path.map(Path::to_owned));
                match (
                    local.as_socket().filter(|_| is_in_our_network),
                    peer.and_then(|peer| peer.as_socket()),
                ) {
                    (Some(local), Some(peer)) => drop(self.connections.insert((local.port(), peer))),
                    (Some(local), None) => drop(self.listeners.insert(local)),
                    (None, _) => {}
                }
            }
        }
        Ok(())
    }

    /// Whether a path is not known yet, and may hold state that another run has too.
    fn is_new(&self, path: &Path) -> bool {
        let is_system =
            !path.starts_with("/dev/shm") && SYSTEM_PATHS.iter().any(|system| path.starts_with(system));
        let text = path.to_string_lossy();
        let is_ignored = is_system
            || text.ends_with(" (deleted)")
            || RUNTIME_FOLDERS.iter().any(|folder| text.contains(folder));
        !is_ignored
            && !self.paths.contains(path)
            && !self.private.iter().any(|folder| path.starts_with(folder))
    }
}

/// Reads a descriptor's `fdinfo`, see proc_pid_fdinfo(5).
fn is_written_or_locked(info: &str) -> bool {
    let flags =
        info.lines().find_map(|line| u32::from_str_radix(line.strip_prefix("flags:")?.trim(), 8).ok());
    flags.is_some_and(|flags| flags & OFlags::ACCMODE.bits() != 0) || info.contains("\nlock:")
}

/// Whether a process still has its memory, which it gives up first when it exits.
fn is_alive(pid: Pid) -> bool {
    fs::read(format!("/proc/{}/cmdline", pid.as_raw_nonzero())).is_ok_and(|line| !line.is_empty())
}

/// The address of a stream socket of another process, and its peer unless it listens; `None` if it has neither yet.
fn ends(pid: Pid, fd: i32) -> io::Result<Option<(SockAddr, Option<SockAddr>)>> {
    let socket = match pidfd_getfd(pidfd_open(pid, PidfdFlags::empty())?, fd, PidfdGetfdFlags::empty()) {
        Ok(socket) => Socket::from(socket),
        Err(Errno::BADF) => return Ok(None),
        Err(Errno::NOSYS) => return Err(io::ErrorKind::PermissionDenied.into()),
        Err(error) => return Err(error.into()),
    };
    let peer = socket.peer_addr().ok();
    let is_in_use =
        socket.r#type().is_ok_and(|kind| kind == Type::STREAM) && (peer.is_some() || socket.is_listener()?);
    Ok(socket.local_addr().ok().filter(|_| is_in_use).map(|local| (local, peer)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_outlives_one_run_is_shared_and_a_temporary_file_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let shared = |path: PathBuf| {
            Footprint { paths: [path].into(), ..Footprint::default() }.shared_with(&Footprint::default())
        };
        fs::write(folder.path().join("log"), "").unwrap();
        assert_eq!(shared(folder.path().join("log")), Some(Resource::Path(folder.path().join("log"))));
        assert_eq!(shared(folder.path().join("renamed")), Some(Resource::Path(folder.path().to_owned())));
        assert_eq!(shared(folder.path().with_extension("gone")), None);
    }

    #[test]
    fn a_client_that_happens_to_use_one_port_twice_is_not_shared() {
        let at = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let run = |port, from| Footprint {
            listeners: [at(port)].into(),
            connections: [(from, at(40_000))].into(),
            ..Footprint::default()
        };
        assert_eq!(run(1, 1).shared_with(&run(2, 2)), None);
        assert_eq!(run(1, 8).shared_with(&run(2, 9)), Some(Resource::Address(at(40_000))));
        assert_eq!(run(1, 1).shared_with(&run(1, 1)), Some(Resource::Address(at(1))));
    }

    #[test]
    fn a_file_that_is_only_read_counts_if_it_is_locked() {
        let infos = ["flags:\t02100000\n", "flags:\t02102001\n", "flags:\t02100000\nlock:\t1: FLOCK\n"];
        assert_eq!(infos.map(is_written_or_locked), [false, true, true]);
    }
}
