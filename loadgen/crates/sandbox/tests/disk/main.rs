//! Real programs on a mounted disk.
#![allow(clippy::unwrap_used)]

mod databases;
#[cfg(target_arch = "x86_64")]
mod intercepted;

use std::{
    fs::{self, File},
    io::Write as _,
    os::unix::fs::FileExt as _,
    path::PathBuf,
    process::Command,
    time::{Duration, Instant},
};

use loadgen_sandbox::disk::{self, Disk, Fault, Operation, Rot};
use tempfile::TempDir;
use test_support::processes::{processes, wait_until};

const PYTHON: &str = "/usr/bin/python3";
/// A seed with which nothing unsynced survives.
const LOSE_ALL: u64 = 0;

/// A disk that starts with the file `old`.
struct Mounted {
    disk: Disk,
    folder: TempDir,
}

impl Mounted {
    fn new() -> Option<Self> {
        disk::check().map_err(test_support::announce_skip).ok()?;
        let folder = TempDir::new().unwrap();
        fs::write(folder.path().join("old"), "before").unwrap();
        let mut server = Command::new(env!("CARGO_BIN_EXE_test-disk-server"));
        server.arg(folder.path());
        Some(Self { disk: Disk::mount(server, folder.path()).unwrap(), folder })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn python(&self, code: &str) -> Command {
        let mut command = Command::new(PYTHON);
        command.args(["-c", code]).current_dir(&self.folder);
        command
    }

    fn run(&self, code: &str) {
        let code = format!("import ctypes, fcntl, mmap, socket\nfrom os import *\n{code}");
        assert!(self.python(&code).status().unwrap().success(), "{code}");
    }

    fn cut(&self) -> Vec<String> {
        self.disk.freeze().unwrap();
        self.disk.crash(LOSE_ALL).unwrap().iter().map(ToString::to_string).collect()
    }
}

fn names(folder: &TempDir) -> Vec<std::ffi::OsString> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.file_name()).collect()
}

#[test]
fn a_cut_undoes_what_was_not_synced() {
    let Some(on) = Mounted::new() else { return };
    for (code, losses) in [
        ("write(open('old', O_WRONLY | O_APPEND), b'12')", &["old lost 2 bytes"][..]),
        ("write(open('old', O_WRONLY | O_TRUNC), b'12')", &["old lost 6 bytes"]),
        ("mmap.mmap(open('old', O_RDWR), 0)[0] = 1", &["old lost 1 byte"]),
        (
            "mkdir('d'); rename('old', 'd/f'); unlink('d/f'); rmdir('d')",
            &["old lost 0 bytes and is the earlier file again"],
        ),
        (
            "f = open('.', O_RDWR | O_TMPFILE); write(f, b'12'); link(f'/proc/self/fd/{f}', 'new', src_dir_fd=f)",
            &["new lost 2 bytes and is gone"],
        ),
        (
            "link('old', 'new'); posix_fallocate(open('new', O_RDWR), 0, 8); unlink('new')",
            &["old lost 2 bytes"],
        ),
        (
            "mkdir('new'); assert ctypes.CDLL(None).renameat2(-100, b'old', -100, b'new', 2) == 0",
            &["new lost 0 bytes and is gone", "old lost 0 bytes and is the earlier file again"],
        ),
        ("write(open('new', O_WRONLY | O_CREAT), b'12')", &["new lost 2 bytes and is gone"]),
        (
            "f = open('new', O_WRONLY | O_CREAT); write(f, b'12'); rename('new', 'old')",
            &["old lost 2 bytes and is the earlier file again"],
        ),
    ] {
        on.run(code);
        assert_eq!(on.cut(), losses, "{code}");
        assert_eq!(on.read("old"), "before", "{code}");
        assert_eq!(names(&on.folder), ["old"]);
        assert!(!on.path("new").exists());
    }
}

#[test]
fn a_program_dies_at_a_breakpoint_or_goes_on_without_an_error() {
    let code = "from os import *; f = open('new1', O_RDWR | O_CREAT); write(f, b'12'); ftruncate(f, 1); \
                pwrite(f, b'3', 0); fsync(open('.', 0)); unlink('old'); rename('new1', 'old')";
    for (kind, path, skip, is_killed, expected) in [
        ("create", "new*", 0, true, [None, Some("before")]),
        ("write", "new*", 0, true, [Some(""), Some("before")]),
        ("truncate", "new*", 0, true, [Some("12"), Some("before")]),
        // Others may have read the overwrite.
        ("truncate", "new*", 1, true, [Some("3"), Some("before")]),
        ("sync", ".", 0, true, [Some("3"), Some("before")]),
        ("rename", "old", 0, true, [Some("3"), None]),
        ("unlink", "old", 0, false, [None, Some("3")]),
    ] {
        let Some(on) = Mounted::new() else { return };
        let operation = Operation { kind: kind.into(), path: path.into() };
        on.disk.set_counting(true).unwrap();
        on.disk.set_breakpoint(Some(operation.clone()), skip).unwrap();
        let mut program = on.python(code).spawn().unwrap();
        wait_until("the breakpoint is hit", || on.disk.hit().unwrap().is_some());
        if is_killed {
            program.kill().unwrap();
        } else {
            on.disk.set_breakpoint(None, 0).unwrap();
        }
        assert_eq!(program.wait().unwrap().code(), (!is_killed).then_some(0), "{kind}");
        let files = ["new1", "old"].map(|name| fs::read_to_string(on.path(name)).ok());
        assert_eq!(files.each_ref().map(Option::as_deref), expected, "{kind}");
        assert!(on.disk.operations().unwrap().contains(&(operation, 1)), "{kind}");
    }
}

#[test]
fn every_kind_of_sync_is_honoured() {
    let Some(on) = Mounted::new() else { return };
    let ways = [
        "write(f, data); fsync(f)",
        "write(f, data); fdatasync(f)",
        "write(open('old', O_RDWR | O_SYNC), data)",
        "write(open('old', O_RDWR | O_DSYNC), data)",
        "pwritev(f, [data], 0, RWF_SYNC)",
        "pwritev(f, [data], 0, RWF_DSYNC)",
        "m = mmap.mmap(f, 0); m.write(data); m.flush()",
        "m = mmap.mmap(-1, 4096); m.write(data); write(open('old', O_RDWR | O_DIRECT | O_DSYNC), m)",
        "write(f, data); ctypes.CDLL(None).syncfs(f)",
        "m = mmap.mmap(f, 0); m.write(data); ctypes.CDLL(None).syncfs(f)",
        "g = open('.', O_RDWR | O_TMPFILE); write(g, data); fsync(g); unlink('old'); link(f'/proc/self/fd/{g}', 'old', src_dir_fd=g); fsync(g)",
        "write(open('old', O_RDWR | O_DSYNC), data * (3 << 20))",
        "write(open('new', O_RDWR | O_CREAT), data); rename('new', 'old'); fsync(open('.', 0))",
        "g = open('old', O_RDWR | O_TRUNC); write(g, data); close(g); fsync(open('.', 0))",
    ];
    for (way, letter) in ways.into_iter().zip('A'..) {
        on.run(&format!("f = open('old', O_RDWR); data = b'{letter}'; {way}"));
        assert_eq!(on.cut(), [""; 0], "{way}");
        assert!(on.read("old").starts_with(letter), "{way}");
    }
}

#[test]
fn a_synchronous_write_saves_only_its_own_pages() {
    let Some(on) = Mounted::new() else { return };
    let code = "write(open('old', O_RDWR), b'12'); f = open('old', O_RDWR | O_DSYNC); pwrite(f, b'!', 5000)";
    on.run(code);
    assert_eq!(on.cut(), ["old lost 2 bytes"]);
    assert!(on.read("old").starts_with("before") && on.read("old").ends_with('!'));
    on.run(&format!("{code}; fsync(f)"));
    assert_eq!(on.cut(), [""; 0]);
}

#[test]
fn it_behaves_like_a_folder_and_leaves_plain_files() {
    let Some(on) = Mounted::new() else { return };
    on.run(
        "link('old', 'hard'); symlink('hard', 'soft'); assert stat('soft').st_nlink == 2
unlink('hard'); unlink('soft'); assert stat('old').st_nlink == 1
f = open('gone', O_RDWR | O_CREAT, 0o400); unlink('gone'); fsync(f); posix_fallocate(f, 0, 9)
write(f, b'x'); assert (fstat(f).st_nlink, fstat(f).st_size, pread(f, 1, 0)) == (0, 9, b'x')
fcntl.lockf(f, fcntl.LOCK_EX); fcntl.flock(f, fcntl.LOCK_EX)
s = socket.socket(socket.AF_UNIX); s.bind('s'); s.listen(); socket.socket(socket.AF_UNIX).connect('s'); unlink('s')
setxattr('old', 'user.a', b'1' * 999); assert 'user.a' in listxattr('old') and getxattr('old', 'user.a') == b'1' * 999
removexattr('old', 'user.a'); assert 'user.a' not in listxattr('old')
assert fstat(open('.', O_RDWR | O_TMPFILE)).st_nlink == 0
utime('old', (1, 2)); assert stat('old').st_mtime == 2
if getuid() == 0: chown('.', 7, 7); setuid(7)
mkdir('d'); assert stat('d').st_uid == getuid()
for n in range(500): mkfifo(f'd/{n:0200}')
for entry in scandir('d'): unlink(entry)
rmdir('d'); rename('old', 'new')",
    );
    drop(on.disk);
    assert_eq!(names(&on.folder), ["new"]);
    assert_eq!(fs::read(on.folder.path().join("new")).unwrap(), b"before");
}

#[test]
fn a_hung_request_ends_with_its_process_or_the_fault() {
    let Some(on) = Mounted::new() else { return };
    let hang = Fault::Hang(Duration::MAX);
    on.disk.set(hang, true).unwrap();
    let start = |count| {
        let child = on.python("open('old', 'ab', 0).write(b'!')").spawn().unwrap();
        wait_until("the write hangs", || on.disk.counters().unwrap().hung == count);
        child
    };
    let mut killed = start(1);
    killed.kill().unwrap();
    wait_until("it dies", || killed.try_wait().unwrap().is_some());
    let mut patient = start(2);
    on.disk.set(hang, false).unwrap();
    assert!(patient.wait().unwrap().success());
    assert_eq!(on.read("old"), "before!");
}

#[test]
fn a_slow_sync_takes_its_time() {
    let Some(on) = Mounted::new() else { return };
    let delay = Duration::from_millis(120);
    on.disk.set(Fault::SlowSync(delay), true).unwrap();
    let began = Instant::now();
    File::open(on.path("old")).unwrap().sync_all().unwrap();
    assert!(began.elapsed() >= delay);
    assert_eq!(on.disk.counters().unwrap().slowed, 1);
}

#[test]
fn a_failed_sync_is_reported_once_and_never_written() {
    let Some(on) = Mounted::new() else { return };
    let mut file = File::options().write(true).open(on.path("old")).unwrap();
    on.disk.set(Fault::Error, true).unwrap();
    file.write_all(b"BE").unwrap();
    assert_eq!(file.sync_all().unwrap_err().raw_os_error(), Some(libc::EIO));
    file.sync_all().unwrap();
    on.disk.set(Fault::Error, false).unwrap();
    file.sync_all().unwrap();
    assert_eq!(on.read("old"), "BEfore");
    assert_eq!(on.cut(), ["old lost 2 bytes"]);
    assert_eq!(on.read("old"), "before");
}

#[test]
fn a_full_disk_refuses_only_growth() {
    let Some(on) = Mounted::new() else { return };
    on.disk.set(Fault::Full, true).unwrap();
    let file = File::options().write(true).open(on.path("old")).unwrap();
    file.write_all_at(b"into the rest of its last block", 0).unwrap();
    for result in [file.write_all_at(b"!", 4096), fs::write(on.path("new"), "")] {
        assert_eq!(result.unwrap_err().raw_os_error(), Some(libc::ENOSPC));
    }
    assert_eq!(on.disk.counters().unwrap().refused, 2);
}

#[test]
fn rot_hits_written_bytes_and_can_be_repaired() {
    let Some(on) = Mounted::new() else { return };
    let log = [vec![7; 10], vec![0; 50_000]].concat();
    let read = || fs::read(on.path("a.log")).unwrap();
    fs::write(on.path("a.log"), &log).unwrap();
    assert_eq!(on.disk.rot("*.log", Rot::Flip { bits: 3 }, 1).unwrap().len(), 1);
    assert_eq!(read()[..10].iter().filter(|byte| **byte != 7).count(), 3);
    on.disk.rot("*.log", Rot::Truncate { bytes: Some(4) }, 1).unwrap();
    assert_eq!(read().len(), 6);
    assert_eq!(on.disk.repair().unwrap(), 7);
    assert_eq!(read(), log);
    on.disk.rot("old", Rot::Flip { bits: 1 }, 1).unwrap();
    fs::write(on.path("old"), "-------").unwrap();
    assert_eq!(on.disk.repair().unwrap(), 0);
}

#[test]
fn a_killed_server_leaves_no_mount() {
    let Some(on) = Mounted::new() else { return };
    let _busy = File::open(on.path("old")).unwrap();
    let servers = || processes(on.folder.path(), |command| command.contains("test-disk-server"));
    let group = rustix::process::getpgid(rustix::process::Pid::from_raw(servers()[0])).unwrap();
    rustix::process::kill_process_group(group, rustix::process::Signal::KILL).unwrap();
    let folder = on.folder.path().to_str().unwrap();
    wait_until("it is unmounted", || !fs::read_to_string("/proc/mounts").unwrap().contains(folder));
    wait_until("only the files are left", || names(&on.folder) == ["old"] && servers().is_empty());
}
