//! Lets a process end together with the one that started it.

use std::io::Read;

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
