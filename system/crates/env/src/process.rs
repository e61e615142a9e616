//! This process: its standard streams, its environment variables, and its end.

use std::{
    io::Read,
    sync::atomic::{AtomicBool, Ordering},
};

use sysinfo::{MemoryRefreshKind, Pid, ProcessRefreshKind, ProcessesToUpdate, System};

use crate::{container::Container, executor};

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
    /// Memory that is in use, in percent of the machine's memory, or of the limit of the container.
    pub machine_memory_percent: f32,
}

impl Process {
    /// If the system does not tell what the process uses, this counts as 0. The same holds for a node in a
    /// simulation, which shares its process with others.
    pub fn this() -> Self {
        if executor::is_simulated() {
            return Self(None);
        }
        let system = System::new().inspect_err(|error| crate::warn!(%error, "no process metrics")).ok();
        let measured = system.zip(sysinfo::get_current_pid().ok());
        Self(measured.map(|(system, pid)| (system, pid, Container::default())))
    }

    /// The current usage.
    pub fn usage(&mut self) -> Usage {
        let Some((system, pid, container)) = &mut self.0 else { return Usage::default() };
        let what = ProcessRefreshKind::nothing().with_cpu().with_memory();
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
    let limits = system.cgroup_limits().filter(|limits| (1..of_machine.1).contains(&limits.total_memory));
    let (used, total) = limits.map_or(of_machine, |limits| {
        (limits.total_memory.saturating_sub(limits.free_memory), limits.total_memory)
    });
    (used as f64 * 100.0 / total.max(1) as f64) as f32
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
#[expect(clippy::disallowed_methods, reason = "a simulated world has no processes")]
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

/// The beginning of all variables that set options.
const PREFIX: &[u8] = b"VEIL_";

/// Treats empty variables as unset, so that `export VEIL_NODES=` selects the default. Must be called while
/// there is only one thread.
#[expect(unsafe_code, reason = "nothing else reads or writes the environment while there is one thread")]
pub fn forget_empty_variables() {
    use std::os::unix::ffi::OsStrExt;
    let empty = std::env::vars_os()
        .filter(|(name, value)| value.is_empty() && name.as_bytes().starts_with(PREFIX))
        .map(|(name, _)| name);
    for name in empty.collect::<Vec<_>>() {
        // SAFETY: no other thread has been started yet.
        unsafe { std::env::remove_var(name) };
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
