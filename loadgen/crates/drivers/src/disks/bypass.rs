//! Finds files that a node writes where disk faults do not reach them, and tells data from logs by how they are used.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::Read as _,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::SystemTime,
};

use rustix::{
    fs::{Mode, OFlags},
    process::Pid,
};

/// How much of a file is read to tell text from binary data.
const SAMPLE_BYTES: u64 = 512;

/// The files that a node was seen to write outside its disks.
#[derive(Debug, Default)]
pub(super) struct Outside {
    /// When each was last read, as of its discovery.
    seen: BTreeMap<PathBuf, SystemTime>,
}

/// One of these files.
pub(super) struct Found {
    pub(super) path: PathBuf,
    /// It is binary, mapped, written synchronously or read back. Otherwise, it is taken for a log.
    pub(super) is_data: bool,
    /// No earlier search has found it.
    pub(super) is_new: bool,
}

impl Outside {
    /// The files that these processes write on none of these devices, and those that were found earlier.
    pub(super) fn search(&mut self, pids: &[Pid], devices: &[u64]) -> Vec<Found> {
        let mut files: BTreeMap<_, _> = self.seen.keys().map(|path| (path.clone(), false)).collect();
        for (path, is_data) in pids.iter().flat_map(|pid| open_files(*pid).chain(mapped_files(*pid))) {
            *files.entry(path).or_default() |= is_data;
        }
        let found = files.into_iter().filter(|(path, _)| !is_volatile(path)).filter_map(|(path, is_data)| {
            let (start, read_at) = pids.iter().find_map(|pid| sample(*pid, &path, devices))?;
            // Lock files are empty, or hold a process ID.
            if start.len() < 16 && start.trim_ascii().iter().all(u8::is_ascii_digit) {
                return None;
            }
            let is_new = !self.seen.contains_key(&path);
            let was_read = *self.seen.entry(path.clone()).or_insert(read_at) < read_at;
            Some(Found { path, is_data: is_data || was_read || start.contains(&0), is_new })
        });
        found.collect()
    }
}

/// What a process has open for writing, and whether its writes are synchronous.
fn open_files(pid: Pid) -> impl Iterator<Item = (PathBuf, bool)> {
    let descriptors = PathBuf::from(format!("/proc/{pid}/fd"));
    // Its output, and whatever it has inherited from the run.
    let ours = fs::read_dir("/proc/self/fd").into_iter().flatten().flatten().map(|entry| entry.path());
    let known = ours.chain(["1", "2"].map(|stream| descriptors.join(stream)));
    let known = Vec::from_iter(known.filter_map(|link| fs::read_link(link).ok()));
    fs::read_dir(descriptors).into_iter().flatten().flatten().filter_map(move |entry| {
        let path =
            fs::read_link(entry.path()).ok().filter(|path| path.is_absolute() && !known.contains(path))?;
        let info = fs::read_to_string(format!("/proc/{pid}/fdinfo/{}", entry.file_name().display())).ok()?;
        let flags = info.lines().find_map(|line| line.strip_prefix("flags:"))?;
        let flags = OFlags::from_bits_retain(u32::from_str_radix(flags.trim(), 8).ok()?);
        // `O_SYNC` includes the bit of `O_DSYNC`.
        flags.intersects(OFlags::WRONLY | OFlags::RDWR).then_some((path, flags.intersects(OFlags::SYNC)))
    })
}

fn mapped_files(pid: Pid) -> Vec<(PathBuf, bool)> {
    let maps = fs::read_to_string(format!("/proc/{pid}/maps")).unwrap_or_default();
    let shared = maps.lines().filter(|line| line.contains(" rw-s "));
    shared.filter_map(|line| Some((line[line.find('/')?..].into(), true))).collect()
}

/// The start of a regular file that is on none of these devices, and when it was last read.
fn sample(pid: Pid, path: &Path, devices: &[u64]) -> Option<(Vec<u8>, SystemTime)> {
    let path = Path::new(&format!("/proc/{pid}/root")).join(path.strip_prefix("/").ok()?);
    let found = path.metadata().ok().filter(|file| file.is_file() && !devices.contains(&file.dev()))?;
    let unnoticed = rustix::fs::open(&path, OFlags::NOATIME | OFlags::CLOEXEC, Mode::empty());
    let file = unnoticed.map(File::from).or_else(|_| File::open(&path)).ok()?;
    let mut start = Vec::new();
    file.take(SAMPLE_BYTES).read_to_end(&mut start).ok()?;
    // A log that was rotated has a new access time too.
    let read_at = found.accessed().ok().filter(|at| found.created().ok() != Some(*at));
    Some((start, read_at.unwrap_or(SystemTime::UNIX_EPOCH)))
}

/// Whether no reboot would keep it, or it holds the counters of a JVM.
fn is_volatile(path: &Path) -> bool {
    ["/dev", "/proc", "/sys", "/run"].iter().any(|folder| path.starts_with(folder))
        || path.to_string_lossy().contains("/hsperfdata_")
}

#[cfg(test)]
mod tests {
    use std::{
        fs::FileTimes,
        process::{Command, Stdio},
        time::Duration,
    };

    use super::*;

    #[test]
    fn files_are_judged_by_their_use_and_not_their_name() {
        let folder = tempfile::TempDir::new_in("/tmp").unwrap();
        let script = r"exec 3>access.txt 4>binary.log 5>owner 6>replayed.log
            echo GET >&3; printf 'a\0' >&4; echo $$ >&5; echo put >&6; echo; read -r _";
        let mut shell = Command::new("sh");
        shell.args(["-c", script]).current_dir(&folder).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut shell = shell.spawn().unwrap();
        shell.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        let mut outside = Outside::default();
        let mut search = || {
            Vec::from_iter(outside.search(&[Pid::from_child(&shell)], &[]).iter().map(|file| file.is_data))
        };
        assert_eq!(search(), [false, true, false]);
        let read = FileTimes::new().set_accessed(SystemTime::now() + Duration::from_secs(1));
        File::open(folder.path().join("replayed.log")).unwrap().set_times(read).unwrap();
        assert_eq!(search(), [false, true, true]);
        shell.wait().unwrap();
    }
}
