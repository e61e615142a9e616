//! Programs whose system calls are intercepted.

use std::{
    io::{self, BufRead as _, BufReader},
    path::Path,
    process::{Command, Stdio},
};

use loadgen_sandbox::{
    clock::{Patcher, Skew},
    intercept,
};
use rustix::process::{Pid, Signal, kill_process};
use test_support::processes::wait_until;

use super::{Mounted, PYTHON};

/// Forks, because children of the test are not intercepted, and waits for the end of its input.
const PRELUDE: &str = "
import ctypes, multiprocessing, os, threading, time
from ctypes import c_long
libc = ctypes.CDLL(None)
if os.fork(): os._exit(os.wait()[1] != 0)
print(os.getpid(), flush=True)
assert libc.read(0, ctypes.create_string_buffer(1), 1) == 0
";

fn attach(pid: Pid) {
    wait_until("it is attached", || match intercept::attach(pid) {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => false,
        result => result.map(|()| true).unwrap(),
    });
}

fn run(folder: &Path, code: &str, prepare: impl FnOnce(Pid)) {
    let mut python = Command::new(PYTHON);
    python.args(["-c", &format!("{PRELUDE}{code}")]).current_dir(folder);
    let mut child = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let line = BufReader::new(child.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
    let pid = Pid::from_raw(line.parse().unwrap()).unwrap();
    attach(pid);
    prepare(pid);
    assert!(child.wait().unwrap().success(), "{code}");
}

#[test]
fn sync_file_range_counts_if_it_waits_and_a_sync_follows() {
    let Some(on) = Mounted::new() else { return };
    let sync = "os.fsync(os.open('.', 0))";
    for (offset, flags, then, left) in
        [(0, 2, sync, "before"), (0, 7, "", "before"), (4096, 7, sync, "before"), (0, 7, sync, "BEfore")]
    {
        let code = format!(
            "f = os.open('old', os.O_RDWR); os.write(f, b'BE')
assert libc.sync_file_range(f, c_long({offset}), c_long(0), {flags}) == 0; {then}"
        );
        run(on.folder.path(), &code, drop);
        on.cut();
        assert_eq!(on.read("old"), left, "{code}");
    }
}

#[test]
fn timed_waits_go_by_the_wrong_clock() {
    let code = "
libc.alarm(60)
semaphore, began = multiprocessing.Semaphore(0), time.monotonic()
assert not semaphore.acquire(timeout=0.1) and time.monotonic() - began > 0.09
assert libc.clock_nanosleep(0, 1, (c_long * 2)(*divmod(time.time_ns() + 10**8, 10**9)), None) == 0
assert time.monotonic() - began > 0.19
threading.Timer(0.05, semaphore.release).start()
assert semaphore.acquire(timeout=600)";
    let mut patcher = Patcher::new().unwrap();
    for skew in [Skew::offset(-3_600_000), Skew::offset(3_600_000), Skew::stopped(-3_600_000)] {
        run("/".as_ref(), code, |pid| {
            wait_until("it is patched", || patcher.apply(pid, Some(skew)).unwrap());
        });
    }
}

#[test]
fn a_paused_process_stays_paused_and_then_resumes_its_call() {
    run("/".as_ref(), "", |pid| {
        let is_paused = || std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap().contains(") T ");
        for _ in 0..10 {
            kill_process(pid, Signal::STOP).unwrap();
            attach(pid);
            wait_until("it is paused", is_paused);
            kill_process(pid, Signal::CONT).unwrap();
        }
    });
}
