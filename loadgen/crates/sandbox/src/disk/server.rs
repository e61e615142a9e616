//! The process that serves a disk. It reads a folder and then [`Request`]s as JSON lines, and answers each with a
//! `Result`. It ends with its input, and so with its parent, however that ends.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    fs,
    io::{self, Write as _},
    path::Path,
    process::ExitCode,
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};

use fuser::INodeNo;
use parking_lot::Mutex;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::Serialize;

use super::{
    device::Device,
    fuse::Adapter,
    model::Inode,
    mount::Mount,
    protocol::{Damage, Loss, Request, Rot},
    rot::Corruption,
    sentinel::Sentinel,
    tree::{HIDDEN, ROOT},
    volume::Volume,
};

/// `syncfs` may return before the kernel has written the sentinel back. A crash waits this long for it.
const SENTINEL_GRACE: Duration = Duration::from_millis(100);
/// How long bit rot waits for the cache to be dropped. A hung write keeps its page locked.
const EVICTION: Duration = Duration::from_secs(1);

/// The main function of the process that `Disk::mount` starts. No other thread may exist yet.
pub fn server_main() -> ExitCode {
    serve().map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

fn serve() -> io::Result<()> {
    let mut lines = io::stdin().lines();
    let folder: OsString = serde_json::from_str(&lines.next().ok_or(io::ErrorKind::UnexpectedEof)??)?;
    let started = Server::start(folder.as_ref());
    let explain = |error| format!("cannot mount a FUSE file system on {}: {error}", folder.display());
    answer(started.as_ref().map(|_| ()).map_err(explain))?;
    let mut server = started?;
    lines.try_for_each(|line| server.handle(serde_json::from_str(&line?)?))
}

fn answer(result: Result<impl Serialize, impl ToString>) -> io::Result<()> {
    writeln!(io::stdout(), "{}", serde_json::to_string(&result.map_err(|error| error.to_string()))?)
}

struct Server {
    device: Arc<Mutex<Device>>,
    mount: Mount,
    corruption: Corruption,
}

impl Server {
    fn start(folder: &Path) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let folder = folder.canonicalize()?;
        let mut sentinel = Sentinel::fork(&folder.join(HIDDEN))?;
        // Relative paths keep leading to the covered folder.
        std::env::set_current_dir(&folder)?;
        let limit = getrlimit(Resource::Nofile);
        setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit })?;
        let (tripped, trips) = mpsc::channel();
        let (wake, wakes) = mpsc::channel();
        let device = Arc::new(Mutex::new(Device::new(Volume::scan()?, tripped, wake)));
        let mount = Mount::new(Adapter(device.clone()), &folder)?;
        sentinel.arm()?;
        let shared = device.clone();
        thread::Builder::new().spawn(move || {
            while trips.recv().is_ok() && sentinel.arm().is_ok() {
                shared.lock().sentinel_armed();
            }
        })?;
        let shared = device.clone();
        thread::Builder::new().spawn(move || {
            loop {
                let pause = shared.lock().tick();
                let _ = wakes.recv_timeout(pause);
            }
        })?;
        Ok(Self { device, mount, corruption: Corruption::default() })
    }

    fn handle(&mut self, request: Request) -> io::Result<()> {
        match request {
            Request::Crash { seed } => return answer(self.crash(seed)),
            Request::Rot { glob, rot, seed } => return answer(self.rot(&glob, rot, seed)),
            Request::Repair => return answer(self.repair()),
            Request::Counters => return answer(io::Result::Ok(self.device.lock().counters)),
            Request::Operations => {
                let counts = Vec::from_iter(self.device.lock().operations.counts.clone());
                return answer(io::Result::Ok(counts));
            }
            Request::Hit => return answer(io::Result::Ok(self.device.lock().hit.clone())),
            Request::SetCounting(is_on) => self.device.lock().operations.is_counting = is_on,
            Request::SetBreakpoint { at, skip } => self.device.lock().set_breakpoint(at, skip),
            Request::Freeze => self.device.lock().freeze(),
            Request::Set { fault, active } => self.device.lock().set(fault, active),
            Request::Sync => {
                // This fetches the dirty pages of mapped files.
                self.evict_all();
                self.device.lock().volume.model.sync_all();
            }
        }
        answer(io::Result::Ok(()))
    }

    fn crash(&self, seed: u64) -> io::Result<Vec<Loss>> {
        self.device.lock().power_off();
        thread::sleep(SENTINEL_GRACE);
        // Pages that are still dirty must arrive before the crash.
        self.evict_all();
        let (losses, names) = self.device.lock().crash(seed)?;
        for (folder, name) in names {
            let _ = self.mount.kernel.inval_entry(INodeNo(folder), &name);
        }
        self.evict_all();
        Ok(losses)
    }

    fn rot(&mut self, glob: &str, rot: Rot, seed: u64) -> io::Result<Vec<Damage>> {
        let damage = self.corruption.add(&mut self.device.lock().volume, glob, rot, seed);
        self.evict_in_use(self.corruption.inodes()).and(damage)
    }

    fn repair(&mut self) -> io::Result<u64> {
        let inodes = self.corruption.inodes();
        let repaired = self.corruption.repair(&mut self.device.lock().volume);
        self.evict_in_use(inodes).and(repaired)
    }

    fn evict_in_use(&self, inodes: BTreeSet<Inode>) -> io::Result<()> {
        let kernel = self.mount.kernel.clone();
        let (done, evicted) = mpsc::channel();
        thread::Builder::new().spawn(move || {
            evict(&kernel, inodes);
            done.send(())
        })?;
        let _ = evicted.recv_timeout(EVICTION);
        Ok(())
    }

    fn evict_all(&self) {
        let listing = self.device.lock().volume.tree.listing();
        evict(&self.mount.kernel, listing.into_values().chain([ROOT]));
    }
}

/// Drops cached pages and attributes. The kernel may send requests meanwhile, so the device must not be locked.
fn evict(kernel: &fuser::Notifier, inodes: impl IntoIterator<Item = Inode>) {
    for inode in inodes {
        // It fails for those that are not cached.
        let _ = kernel.inval_inode(INodeNo(inode), 0, 0);
    }
}
