//! Gets the capabilities to build a network, or explains why this machine denies them.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
};

use rustix::{
    process::{getegid, geteuid},
    thread::{CapabilitySet, UnshareFlags, capabilities},
};

use crate::sys;

/// Settings that forbid namespaces: the name, the value that forbids them, and one that allows them.
const SWITCHES: [(&str, &str, &str); 4] = [
    ("user.max_user_namespaces", "0", "15000"),
    ("user.max_net_namespaces", "0", "15000"),
    ("kernel.unprivileged_userns_clone", "0", "1"),
    ("kernel.apparmor_restrict_unprivileged_userns", "1", "0"),
];

/// Whether this process is root, and may enter and configure network namespaces.
pub fn is_privileged() -> bool {
    let needed = CapabilitySet::SYS_ADMIN | CapabilitySet::NET_ADMIN | CapabilitySet::NET_RAW;
    geteuid().is_root() && capabilities(None).is_ok_and(|sets| sets.effective.contains(needed))
}

/// Enters and returns a new user namespace, unless this is root with all that it needs. The process must have one thread.
pub(super) fn acquire() -> io::Result<Option<File>> {
    let user = geteuid().as_raw();
    let group = getegid().as_raw();
    if is_privileged() {
        return Ok(None);
    }
    sys::unshare(UnshareFlags::NEWUSER)
        .map_err(|error| io::Error::new(error.kind(), format!("cannot create a user namespace: {error}")))?;
    // The IDs map to themselves, since some servers refuse to run as root.
    write_setting("/proc/self/setgroups", "deny")?;
    write_setting("/proc/self/uid_map", &format!("{user} {user} 1"))?;
    write_setting("/proc/self/gid_map", &format!("{group} {group} 1"))?;
    File::open("/proc/self/ns/user").map(Some)
}

pub(super) fn write_setting(path: &str, value: &str) -> io::Result<()> {
    fs::write(path, value)
        .map_err(|error| io::Error::new(error.kind(), format!("cannot write {path}: {error}")))
}

/// The command that lifts a restriction of namespaces, if one is set. A new user namespace hides some of them.
pub(super) fn restriction(read: impl Fn(String) -> Option<String>) -> Option<String> {
    SWITCHES.iter().find_map(|(name, forbidding, allowing)| {
        let value = read(format!("/proc/sys/{}", name.replace('.', "/")))?;
        (value.trim() == *forbidding).then(|| format!("sudo sysctl -w {name}={allowing}"))
    })
}

/// Adds the remedy to the error with which building a network has failed.
pub(super) fn explain(error: &io::Error, restriction: Option<&str>) -> String {
    match (error.kind(), restriction) {
        (ErrorKind::PermissionDenied | ErrorKind::StorageFull, Some(command)) => {
            format!("{error}. This machine restricts user namespaces: allow them with `{command}`")
        }
        (ErrorKind::StorageFull, None) => format!(
            "{error}. The limit of namespaces is reached: raise user.max_user_namespaces and \
             user.max_net_namespaces with `sudo sysctl -w`"
        ),
        (ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem, _) => format!(
            "{error}. A container, seccomp filter or security module restricts user namespaces: allow them there, \
             for example with `docker run --privileged`"
        ),
        _ => format!(
            "{error}. The kernel needs user and network namespaces, policy routing, packet sockets and veth \
             (`sudo modprobe veth`)"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remedy_fits_the_restriction() {
        for (code, file, value, remedy) in [
            (libc::ENOSPC, "user/max_user_namespaces", "0\n", "user.max_user_namespaces=15000"),
            (libc::ENOSPC, "user/max_user_namespaces", "5\n", "raise user.max_user_namespaces"),
            (libc::EPERM, "kernel/unprivileged_userns_clone", "0\n", "userns_clone=1"),
            (libc::EACCES, "kernel/apparmor_restrict_unprivileged_userns", "1\n", "unprivileged_userns=0"),
            (libc::EPERM, "kernel/apparmor_restrict_unprivileged_userns", "0\n", "seccomp"),
            (libc::EOPNOTSUPP, "kernel/unprivileged_userns_clone", "0\n", "modprobe veth"),
        ] {
            let command = restriction(|path| path.ends_with(file).then(|| value.to_owned()));
            let text = explain(&io::Error::from_raw_os_error(code), command.as_deref());
            assert!(text.contains(remedy), "{text}");
        }
    }
}
