//! Keeps all threads of a process from running for a moment.
//!
//! It uses ptrace(2) and no signals, so a process that is paused or throttled stays so, and its parent notices nothing.

use std::{
    collections::BTreeMap,
    fs, io,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use parking_lot::RwLock;
use rustix::{process::Pid, thread::gettid};

use crate::sys::{Trace, trace};

/// How long threads may take to stop. Those of a throttled container wait for their next period.
pub(crate) const LIMIT: Duration = Duration::from_millis(250);
pub(crate) const POLL_INTERVAL: Duration = Duration::from_micros(100);

/// Locked for writing while a child of this process is traced.
static CHILDREN: RwLock<()> = RwLock::new(());

/// Runs `wait` while no child is traced. The `try_wait` of a child whose clock may be changed has to go through this,
/// or it would take a ptrace stop for an exit.
pub fn untraced<T>(wait: impl FnOnce() -> T) -> T {
    let _guard = CHILDREN.read();
    wait()
}

/// Runs `action` with the address at which each thread will continue. Fails with `WouldBlock` if one does not stop.
pub(crate) fn hold(pid: Pid, action: impl FnOnce(Vec<u64>) -> io::Result<()> + Send) -> io::Result<()> {
    let _guard = is_child(pid).then(|| CHILDREN.write());
    as_tracer(|| stop_threads(pid).and_then(action))
}

pub(crate) fn is_child(pid: Pid) -> bool {
    status(pid, "PPid:") == Some(std::process::id().to_string())
}

/// Traces a thread, and asks it to stop. Fails with `WouldBlock` while another thread of this process traces it.
pub(crate) fn seize(thread: Pid) -> io::Result<()> {
    if trace(thread, Trace::Seize).is_err() {
        if status(thread, "TracerPid:")
            .is_some_and(|tracer| Path::new("/proc/self/task").join(tracer).exists())
        {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        // That tracer may just have exited.
        trace(thread, Trace::Seize)?;
    }
    trace(thread, Trace::Interrupt)
}

/// Runs `action`, and then releases all threads that it has seized.
pub(crate) fn as_tracer(action: impl FnOnce() -> io::Result<()> + Send) -> io::Result<()> {
    // The exit of a tracer releases all threads. PTRACE_DETACH fails for those that are frozen or wait for a disk.
    let (tracer, result) = thread::scope(|scope| {
        let tracer = thread::Builder::new().spawn_scoped(scope, || (gettid(), action()))?;
        tracer.join().map_err(|_| io::Error::other("the tracer panicked"))
    })?;
    while Path::new(&format!("/proc/self/task/{tracer}")).exists() {
        thread::sleep(POLL_INTERVAL);
    }
    result
}

fn stop_threads(pid: Pid) -> io::Result<Vec<u64>> {
    let began = Instant::now();
    let mut threads = BTreeMap::new();
    loop {
        let mut is_settled = true;
        for entry in fs::read_dir(format!("/proc/{pid}/task"))? {
            let Some(id) = entry?.file_name().to_str().and_then(|id| Pid::from_raw(id.parse().ok()?)) else {
                continue;
            };
            match threads.get(&id.as_raw_nonzero()) {
                Some(Some(_)) => continue,
                Some(None) => {}
                None => match seize(id) {
                    Err(_) if has_exited(id) => continue,
                    other => other?,
                },
            }
            // Until it was seen to stand, it may have started another.
            is_settled = false;
            threads.insert(id.as_raw_nonzero(), instruction_pointer(id));
        }
        if is_settled {
            return Ok(threads.into_values().flatten().collect());
        }
        if threads.values().any(Option::is_none) {
            if began.elapsed() > LIMIT {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            thread::sleep(POLL_INTERVAL);
        }
    }
}

/// `None` while it runs. An interrupted thread that sleeps in the kernel will stop before it leaves it.
fn instruction_pointer(thread: Pid) -> Option<u64> {
    let Ok(state) = fs::read_to_string(format!("/proc/{thread}/syscall")) else {
        return has_exited(thread).then_some(0);
    };
    u64::from_str_radix(state.trim_end().rsplit_once(" 0x")?.1, 16).ok()
}

/// Whether it is gone, or has given up its memory.
pub(crate) fn has_exited(thread: Pid) -> bool {
    status(thread, "VmSize:").is_none()
}

/// A field of `/proc/PID/status`.
pub(crate) fn status(pid: Pid, field: &str) -> Option<String> {
    let text = fs::read(format!("/proc/{pid}/status")).ok()?;
    String::from_utf8_lossy(&text).lines().find_map(|line| Some(line.strip_prefix(field)?.trim().to_owned()))
}
