//! This process: its standard streams, its environment variables, and its end.

use std::{
    io::Read,
    sync::atomic::{AtomicBool, Ordering},
};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use sysinfo::{MemoryRefreshKind, Pid, ProcessRefreshKind, ProcessesToUpdate, System};

use crate::{
    container::{self, Container},
    executor,
};

/// Measures this process.
pub struct Process(Option<(System, Pid, Container)>);

/// The resources that the process uses, and that all processes use together.
#[derive(Debug, Clone, Copy, Default)]
pub struct Usage {
    /// Processor time since the last measurement, in percent of one core.
    pub cpu_percent: f32,
    /// Resident memory, bytes.
    pub memory_bytes: u64,
    /// Processor time of all processes since the last measurement, in percent of all processors of the machine, or of the limit
    /// of the container.
    pub machine_cpu_percent: f32,
    /// Memory in use without the page cache, in percent of the machine's memory, or of the limit of the container.
    pub machine_memory_percent: f32,
}

impl Process {
    /// If the system does not tell what the process uses, this counts as 0. The same holds for a node in a
    /// simulation, which shares its process with others.
    pub fn this() -> Self {
        if executor::is_simulated() {
            return Self(None);
        }
        let system = System::new().inspect_err(|error| tracing::warn!(%error, "no process metrics")).ok();
        let measured = system.zip(sysinfo::get_current_pid().ok());
        Self(measured.map(|(system, pid)| (system, pid, Container::default())))
    }

    /// The current usage.
    pub fn usage(&mut self) -> Usage {
        let Some((system, pid, container)) = &mut self.0 else { return Usage::default() };
        let what = ProcessRefreshKind::nothing().with_cpu().with_memory().without_tasks();
        system.refresh_processes_specifics(ProcessesToUpdate::Some(&[*pid]), false, what);
        system.refresh_cpu_usage();
        system.refresh_memory_specifics(MemoryRefreshKind::nothing().with_ram());
        let of_container = container.cpu_percent(system.cpus().len());
        let machine_cpu_percent = of_container.unwrap_or_else(|| system.global_cpu_usage());
        let machine_memory_percent = used_memory(system);
        let process = system.process(*pid);
        process.map_or_else(Usage::default, |process| Usage {
            cpu_percent: process.cpu_usage(),
            memory_bytes: process.memory(),
            machine_cpu_percent,
            machine_memory_percent,
        })
    }
}

fn used_memory(system: &System) -> f32 {
    let of_machine = (system.used_memory(), system.total_memory());
    let of_container = container::memory().filter(|(_, limit)| (1..of_machine.1).contains(limit));
    let (used, total) = of_container.unwrap_or(of_machine);
    (used as f64 * 100.0 / total.max(1) as f64) as f32
}

/// Turns off transparent huge pages for this process. With them, each thread's first allocations occupy several megabytes.
pub fn use_small_pages() {
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::debug!(%error, "cannot turn off huge pages");
    }
}

/// Returns free memory to the system: `all` of it, or what has been free for a second. Does nothing in a simulation.
#[expect(unsafe_code, reason = "`mimalloc` does not wrap this function")]
pub fn release_free_memory(all: bool) {
    if !executor::is_simulated() {
        // SAFETY: it has no preconditions, and touches only memory that is free.
        unsafe { libmimalloc_sys::mi_collect(all) };
    }
}

/// Whether standard output was closed when the program started.
///
/// Before `main`, Rust's runtime opens /dev/null in place of closed standard streams, so it is too late to
/// check then. This check runs earlier, as an initialization function of the executable.
static CLOSED: AtomicBool = AtomicBool::new(false);

#[expect(unsafe_code, reason = "an entry in the list of what is called before `main`")]
#[used]
#[cfg_attr(target_os = "macos", unsafe(link_section = "__DATA,__mod_init_func"))]
#[cfg_attr(not(target_os = "macos"), unsafe(link_section = ".init_array"))]
static LOOK: extern "C" fn() = look;

extern "C" fn look() {
    let closed = rustix::io::fcntl_getfd(rustix::stdio::stdout()) == Err(rustix::io::Errno::BADF);
    CLOSED.store(closed, Ordering::Relaxed);
}

/// Whether standard output was closed.
pub fn stdout_was_closed() -> bool {
    CLOSED.load(Ordering::Relaxed)
}

/// Ends this process when its parent process ends. For this, it watches its standard input, which the parent
/// holds open. On Linux, the kernel also kills it, even if it is stopped.
///
/// # Errors
/// If the system does not support this.
#[expect(clippy::disallowed_methods, reason = "a simulation has no processes")]
pub fn end_with_parent() -> std::io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    std::thread::Builder::new().name("parent-watch".to_owned()).spawn(|| {
        // Nothing is ever sent, so this returns when the parent ends, or at once if it has.
        let _ = std::io::stdin().read_to_end(&mut Vec::new());
        std::process::exit(0);
    })?;
    Ok(())
}

/// The number of open files that every program asks for. The usual soft limit of 1,024 is too low for a peer or a load
/// generator, and the hard one makes some child processes slow.
const OPEN_FILES: usize = 1 << 16;

/// What every program does first, while there is only one thread: cleans its variables, raises its limit of open files, and
/// keeps a static executable from loading code of the machine.
pub fn prepare_process() {
    forget_empty_variables();
    allow_open_files(OPEN_FILES);
    #[cfg(all(target_os = "linux", target_env = "gnu", target_feature = "crt-static"))]
    use_built_in_name_services();
}

/// Raises the limit of open files to `wanted`, as far as the system allows, and returns the limit. A simulation has none.
pub fn allow_open_files(wanted: usize) -> usize {
    if executor::is_simulated() {
        return usize::MAX;
    }
    // Otherwise, one thread could lower what another has just raised.
    static RAISING: parking_lot::Mutex<()> = parking_lot::Mutex::new(());
    let _alone = RAISING.lock();
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let (current, raised) = (current.unwrap_or(u64::MAX), maximum.unwrap_or(u64::MAX).min(wanted as u64));
    let is_raised =
        raised > current && setrlimit(Resource::Nofile, Rlimit { current: Some(raised), maximum }).is_ok();
    usize::try_from(if is_raised { raised } else { current }).unwrap_or(usize::MAX)
}

/// A static glibc would load the modules that the machine's `nsswitch.conf` names, and crash if they belong to another
/// version. `files` and `dns` are part of it since 2.34.
#[cfg(all(target_os = "linux", target_env = "gnu", target_feature = "crt-static"))]
#[expect(unsafe_code, reason = "a function of glibc that no crate wraps")]
fn use_built_in_name_services() {
    use std::ffi::{c_char, c_int};

    unsafe extern "C" {
        fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
    }
    // Accounts are looked up for the home folder, if `HOME` is not set.
    for (database, services) in [(c"hosts", c"files dns"), (c"passwd", c"files"), (c"group", c"files")] {
        // SAFETY: as declared in <nss.h>. Both strings are static, and no other thread is looking up a name.
        unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
    }
}

/// The beginning of all variables that set options.
const PREFIX: &[u8] = b"VEIL_";

/// Treats empty variables as unset, so that `export VEIL_NODES=` selects the default, and removes the carriage return that
/// a file from Windows leaves at the end of a value. Must be called while there is only one thread.
#[expect(unsafe_code, reason = "nothing else reads or writes the environment while there is one thread")]
pub fn forget_empty_variables() {
    use std::os::unix::ffi::OsStrExt;
    let own = std::env::vars_os().filter(|(name, _)| name.as_bytes().starts_with(PREFIX));
    for (name, value) in own.collect::<Vec<_>>() {
        // Secrets have to be tried as they are, too.
        let is_secret = name.as_bytes().starts_with(b"VEIL_PASS");
        match value.as_bytes() {
            // SAFETY: no other thread has been started yet.
            [] | [b'\r'] => unsafe { std::env::remove_var(name) },
            // SAFETY: as above.
            [value @ .., b'\r'] if !is_secret => unsafe {
                std::env::set_var(name, std::ffi::OsStr::from_bytes(value));
            },
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_uses_memory_and_so_does_the_machine() {
        let Usage { memory_bytes, machine_memory_percent, .. } = Process::this().usage();
        assert!(memory_bytes > 0 && machine_memory_percent > 0.0, "{machine_memory_percent}");
    }
}
