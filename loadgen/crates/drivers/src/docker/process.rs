//! What `/proc` tells about the processes of a container, if they run on this machine.

use std::{fmt::Display, fs};

use rustix::process::{Pid, Signal};

/// Who can connect to a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Listening {
    Nowhere,
    /// Only on Unix sockets or loopback.
    Locally,
    Publicly,
}

fn read(pid: i64, file: &str) -> String {
    fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default()
}

/// Whether it exists, and is in the container with this ID.
pub(crate) fn is_inside(pid: i64, container: &str) -> bool {
    read(pid, "cgroup").contains(container)
}

/// The processes of this machine in the container with this ID.
pub(crate) async fn pids_of(id: String) -> Vec<Pid> {
    // The engine's process IDs may be those of another PID namespace.
    let is_inside = move |process: &String| {
        fs::read_to_string(format!("/proc/{process}/cgroup")).is_ok_and(|groups| groups.contains(&id))
    };
    let scan = move || {
        let names = fs::read_dir("/proc")
            .into_iter()
            .flatten()
            .filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        names.filter(is_inside).filter_map(|name| Pid::from_raw(name.parse().ok()?)).collect()
    };
    tokio::task::spawn_blocking(scan).await.unwrap_or_default()
}

/// Whether a process is the runtime, which is starting an exec.
pub(crate) fn is_runtime(pid: impl Display) -> bool {
    fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|words| words.ends_with(b"runc\0init\0"))
}

/// Whether SIGTERM certainly does nothing: the kernel drops it for a PID 1 that neither handles nor awaits it.
pub(crate) fn ignores_sigterm(pid: i64) -> bool {
    let status = read(pid, "status");
    let field = |name| status.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().last());
    let lacks = |name| {
        let mask = field(name).and_then(|mask| u64::from_str_radix(mask, 16).ok());
        mask.is_some_and(|mask| mask & (1 << (Signal::TERM.as_raw() - 1)) == 0)
    };
    // The masks do not show what `sigwait` waits for, so it has to be seen in another call.
    let call = read(pid, "wchan");
    let is_elsewhere = ["nanosleep", "do_wait", "poll", "select"].iter().any(|name| call.contains(name));
    field("NSpid:") == Some("1") && lacks("SigCgt:") && lacks("SigBlk:") && is_elsewhere
}

/// Where the processes in its network listen.
pub(crate) fn listening(pid: i64) -> Listening {
    parse_sockets(&(read(pid, "net/tcp") + &read(pid, "net/tcp6")), &read(pid, "net/unix"))
}

fn parse_sockets(tcp: &str, unix: &str) -> Listening {
    let has_state = |line: &str, state| line.split_whitespace().nth(3) == Some(state);
    let tcp = tcp.lines().filter(|line| has_state(line, "0A")).filter_map(|line| {
        match line.split_whitespace().nth(1)?.split_once(':')?.0 {
            // The engine's DNS server.
            "0B00007F" => None,
            "0100007F" | "00000000000000000000000001000000" | "0000000000000000FFFF00000100007F" => {
                Some(Listening::Locally)
            }
            _ => Some(Listening::Publicly),
        }
    });
    let unix = unix.lines().any(|line| has_state(line, "00010000")).then_some(Listening::Locally);
    tcp.chain(unix).max().unwrap_or(Listening::Nowhere)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_temporary_server_only_listens_locally() {
        let tcp = |address| format!("0: {address}:1538 00000000:0000 0A\n1: 020012AC:8000 030012AC:0050 01");
        let unix = "0: 00000002 00000000 00010000 0001 01 7 /run/postgresql/.s.PGSQL.5432";
        assert_eq!(parse_sockets(&tcp("0B00007F"), ""), Listening::Nowhere);
        assert_eq!(parse_sockets(&tcp("0B00007F"), unix), Listening::Locally);
        assert_eq!(parse_sockets(&tcp("0100007F"), ""), Listening::Locally);
        assert_eq!(parse_sockets(&tcp("00000000"), unix), Listening::Publicly);
    }
}
