//! Intercepts the system calls that the faulty disk and a wrong clock would otherwise get wrong.
//!
//! A running process is made to install a seccomp filter, which its children inherit. The filter hands these calls to a
//! thread of this process, see seccomp_unotify(2):
//!
//! - `sync_file_range` that waits, which the kernel does not pass to FUSE;
//! - waits until a time of day, which the kernel would measure by the right clock.

mod calls;
mod listener;
mod tracee;

use std::{io, thread};

use rustix::{
    io::Errno,
    process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open},
};

use self::tracee::Tracee;
use crate::hold::{as_tracer, has_exited, is_child, status};

/// Intercepts the calls of a process until it exits. Children of this process are left alone, because their ptrace stops
/// would be taken for exits.
///
/// # Errors
/// `WouldBlock` if it makes no system calls at the moment. Others if the kernel does not allow it.
pub fn attach(pid: Pid) -> io::Result<()> {
    if !cfg!(target_arch = "x86_64") {
        return Err(io::ErrorKind::Unsupported.into());
    }
    if is_child(pid) {
        return Ok(());
    }
    as_tracer(|| install(pid)).or_else(|error| if has_exited(pid) { Ok(()) } else { Err(error) })
}

fn install(pid: Pid) -> io::Result<()> {
    const PAGE: u64 = 4096;
    let process = pidfd_open(pid, PidfdFlags::empty())?;
    let take = |descriptor| pidfd_getfd(&process, descriptor, PidfdGetfdFlags::empty());
    // Tried first, because a filter without a listener would break the process.
    if let Some(error) = take(-1).err().filter(|error| *error != Errno::BADF) {
        return Err(error.into());
    }
    let tracee = Tracee::stop(pid)?;
    let access = (libc::PROT_READ | libc::PROT_WRITE) as u64;
    let page =
        tracee.call(libc::SYS_mmap, &[0, PAGE, access, (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS) as u64])?;
    tracee.memory.write(page, &calls::filter(page))?;
    let installed = match load_filter(&tracee, page) {
        Ok(descriptor) => {
            let listener = take(descriptor as i32)?;
            thread::Builder::new().name("intercept".to_owned()).spawn(move || listener::serve(&listener))?;
            tracee.call(libc::SYS_close, &[descriptor]).map(drop)
        }
        // A process can have one listener. It is ours, unless we have inherited the same filters.
        Err(error) if error.kind() == io::ErrorKind::ResourceBusy && has_own_filter(pid) => Ok(()),
        Err(error) => Err(error),
    };
    tracee.call(libc::SYS_munmap, &[page, PAGE]).and(installed)
}

/// Returns the descriptor of the listener.
fn load_filter(tracee: &Tracee, address: u64) -> io::Result<u64> {
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER
        | libc::SECCOMP_FILTER_FLAG_TSYNC
        | libc::SECCOMP_FILTER_FLAG_TSYNC_ESRCH
        | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    let arguments = [libc::SECCOMP_SET_MODE_FILTER.into(), flags, address];
    match tracee.call(libc::SYS_seccomp, &arguments) {
        Err(error) if error.raw_os_error() == Some(libc::EACCES) => {
            tracee.call(libc::SYS_prctl, &[libc::PR_SET_NO_NEW_PRIVS as u64, 1])?;
            tracee.call(libc::SYS_seccomp, &arguments)
        }
        result => result,
    }
}

fn has_own_filter(pid: Pid) -> bool {
    status(pid, "Seccomp_filters:") != status(rustix::process::getpid(), "Seccomp_filters:")
}
