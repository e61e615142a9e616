//! A log in a run directory to which other programs write. Their output is masked on its way there, so the log never has a
//! secret, even if the run is killed.

use std::{
    fmt,
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    thread,
    time::Duration,
};

use parking_lot::Mutex;
use rustix::fs::{FallocateFlags, MemfdFlags, OFlags, fallocate, fcntl_setfl, memfd_create};

use crate::mask::{CHUNK, Mask};

/// The name of the file beside a node's log that says how its programs have failed.
pub const EXITS: &str = "log.exits";
/// How often output is passed on.
const PERIOD: Duration = Duration::from_millis(100);

/// An open log. Dropping it passes on the rest.
pub struct Log {
    path: PathBuf,
    /// What programs write to: the log itself if there are no secrets.
    output: File,
    spool: Option<Arc<Mutex<Spool>>>,
}

/// A file without a name, which vanishes with the last process that has it. A pipe would block a node whenever the run is late.
struct Spool {
    file: File,
    /// How much of it has been read.
    offset: u64,
    held: Vec<u8>,
    mask: Mask,
    log: File,
}

impl Log {
    /// Opens a log for appending, or creates it.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn open(path: &Path, mask: Mask) -> io::Result<Self> {
        let log = File::options().create(true).append(true).open(path)?;
        if mask.is_empty() {
            return Ok(Self { path: path.to_owned(), output: log, spool: None });
        }
        Self::spooled(path, tempfile::tempfile_in(veil_env::files::folder_of(path))?, mask, log)
    }

    /// The same for a program that must work even if the disk is full. What the disk does not take is lost.
    ///
    /// # Errors
    /// If this process has too many open files.
    pub fn lossy(path: &Path, mask: Mask) -> io::Result<Self> {
        let log =
            File::options().create(true).append(true).open(path).or_else(|_| File::create("/dev/null"))?;
        Self::spooled(path, memfd_create("log", MemfdFlags::CLOEXEC)?.into(), mask, log)
    }

    fn spooled(path: &Path, output: File, mask: Mask, log: File) -> io::Result<Self> {
        fcntl_setfl(&output, OFlags::APPEND)?;
        let spool =
            Arc::new(Mutex::new(Spool { file: output.try_clone()?, offset: 0, held: Vec::new(), mask, log }));
        let followed = Arc::downgrade(&spool);
        thread::Builder::new().name("log".to_owned()).spawn(move || {
            while followed.upgrade().map(|spool| spool.lock().pass_on()).is_some() {
                thread::sleep(PERIOD);
            }
        })?;
        Ok(Self { path: path.to_owned(), output, spool: Some(spool) })
    }

    /// Where it is.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// A standard stream for a program.
    ///
    /// # Errors
    /// If this process has too many open files.
    pub fn stdio(&self) -> io::Result<Stdio> {
        self.output.try_clone().map(Stdio::from)
    }

    /// Passes on what has been written so far.
    pub fn flush(&self) {
        self.spool.iter().for_each(|spool| spool.lock().pass_on());
    }

    /// Its last lines.
    pub fn tail(&self, count: usize) -> String {
        self.flush();
        last_lines(&self.path, 0, count)
    }
}

/// The last lines that a log has after its first `start` bytes.
pub fn last_lines(log: &Path, start: usize, count: usize) -> String {
    let bytes = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(bytes.get(start..).unwrap_or_default());
    let lines = Vec::from_iter(text.lines());
    lines[lines.len().saturating_sub(count)..].join("\n")
}

impl Spool {
    fn pass_on(&mut self) {
        let length = self.file.metadata().map_or(self.offset, |file| file.len());
        // `echo > /dev/stderr` truncates it.
        self.offset = if length < self.offset { 0 } else { self.offset };
        while self.offset < length {
            let mut chunk = vec![0; CHUNK.min((length - self.offset) as usize)];
            let Ok(read @ 1..) = self.file.read_at(&mut chunk, self.offset) else { return };
            self.offset += read as u64;
            // A full disk loses lines, as it would if the program wrote them itself. Not every file system has holes.
            let _ = self.log.write_all(&self.mask.next(&mut self.held, &chunk[..read]));
            let _ =
                fallocate(&self.file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, 0, self.offset);
        }
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        if let Some(mut spool) = self.spool.as_ref().map(|spool| spool.lock()) {
            spool.pass_on();
            let rest = std::mem::take(&mut spool.held);
            let _ = spool.log.write_all(&rest);
        }
    }
}

impl fmt::Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn no_file_has_a_secret_that_a_program_prints_in_pieces() {
        let folder = tempfile::tempdir().unwrap();
        let (path, mut mask) = (folder.path().join("log.txt"), Mask::default());
        mask.add("hush");
        let log = Log::open(&path, mask).unwrap();
        for (piece, expected) in [("a hu", "a "), ("sh b h", "a [redacted] b ")] {
            assert!(
                Command::new("printf").arg(piece).stdout(log.stdio().unwrap()).status().unwrap().success()
            );
            assert_eq!(log.tail(1), expected);
            assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
        }
        drop(log);
        assert_eq!(fs::read_to_string(path).unwrap(), "a [redacted] b h");
    }
}
