//! Records which files any process reads, with inotify. That also sees containers, and needs no privileges.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsStr,
    io,
    mem::MaybeUninit,
    os::{fd::OwnedFd, unix::ffi::OsStrExt as _},
    path::PathBuf,
    sync::mpsc::{self, Receiver, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

use rustix::{
    fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags},
    io::Errno,
};

/// How often the kernel's queue, of 16,384 events by default, is emptied.
const INTERVAL: Duration = Duration::from_millis(20);

/// Watches folders until it is finished or dropped.
pub(super) struct Watch {
    stop: Sender<()>,
    reader: JoinHandle<io::Result<BTreeSet<PathBuf>>>,
}

impl Watch {
    /// Watches those of the folders that exist, without their subfolders.
    pub(super) fn start(folders: impl IntoIterator<Item = PathBuf>) -> io::Result<Self> {
        let queue = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
        let mut watched = BTreeMap::new();
        for folder in folders {
            // This event leaves out logs and databases, which are opened for writing.
            match inotify::add_watch(&queue, &folder, WatchFlags::CLOSE_NOWRITE) {
                Ok(id) => {
                    watched.entry(id).or_insert(folder);
                }
                Err(Errno::NOENT | Errno::NOTDIR | Errno::ACCESS) => {}
                Err(Errno::NOSPC) => return Err(io::Error::other("fs.inotify.max_user_watches is too low")),
                Err(error) => return Err(error.into()),
            }
        }
        let (stop, stopped) = mpsc::channel();
        Ok(Self { stop, reader: thread::spawn(move || collect(&queue, &watched, &stopped)) })
    }

    /// The files that were read or executed, and closed.
    pub(super) fn finish(self) -> io::Result<BTreeSet<PathBuf>> {
        drop(self.stop);
        self.reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

fn collect(
    queue: &OwnedFd,
    folders: &BTreeMap<i32, PathBuf>,
    stopped: &Receiver<()>,
) -> io::Result<BTreeSet<PathBuf>> {
    let mut buffer = [MaybeUninit::uninit(); 1 << 14];
    let mut events = inotify::Reader::new(queue, &mut buffer);
    let mut files = BTreeSet::new();
    let mut is_stopped = false;
    loop {
        match events.next() {
            Ok(event) if event.events().contains(ReadFlags::QUEUE_OVERFLOW) => {
                return Err(io::Error::other("fs.inotify.max_queued_events is too low"));
            }
            Ok(event) if event.events().contains(ReadFlags::ISDIR) => {}
            Ok(event) => {
                let file = folders.get(&event.wd()).zip(event.file_name());
                files.extend(file.map(|(folder, name)| folder.join(OsStr::from_bytes(name.to_bytes()))));
            }
            Err(Errno::AGAIN) if is_stopped => return Ok(files),
            Err(Errno::AGAIN) => {
                is_stopped = stopped.recv_timeout(INTERVAL) != Err(RecvTimeoutError::Timeout);
            }
            Err(error) => return Err(error.into()),
        }
    }
}
