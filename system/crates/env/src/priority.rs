//! Thread priorities.

use crate::executor;

/// The nice value of background threads.
#[cfg(target_os = "linux")]
const NICENESS: i32 = 10;

/// Permanently lowers the priority of the current thread. In a simulation, there is only one, which keeps its own.
pub fn step_back() {
    if executor::is_simulated() {
        return;
    }
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::setpriority_process(Some(rustix::thread::gettid()), NICENESS) {
        tracing::debug!(%error, "cannot lower the priority of a thread");
    }
}
