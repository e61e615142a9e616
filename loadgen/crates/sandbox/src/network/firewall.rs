//! The process that keeps the hosts behind some bridges from opening connections to this machine, or through it. This
//! machine can still connect to them. It needs `CAP_NET_ADMIN`, and no other program.
//!
//! It reads the names of the bridges as a line of JSON, and answers with a result. The kernel removes the rules when the
//! process ends. It ends after its input has, and the bridges are gone.

use std::{
    io::{self, Write as _},
    path::Path,
    process::ExitCode,
    thread,
    time::{Duration, Instant},
};

use rustix::net::{AddressFamily, SocketType, netdevice::name_to_index, socket};

use super::netfilter::Rules;

/// For how long the rules outlast a run that was killed, while its containers are being removed.
const GRACE_PERIOD: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The main function of that process.
pub fn main() -> ExitCode {
    serve().map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

fn serve() -> io::Result<()> {
    let mut lines = io::stdin().lines();
    let bridges: Vec<String> = serde_json::from_str(&lines.next().ok_or(io::ErrorKind::UnexpectedEof)??)?;
    let rules = close(&bridges);
    let answer = rules.as_ref().map(drop).map_err(ToString::to_string);
    writeln!(io::stdout(), "{}", serde_json::to_string(&answer)?)?;
    let _rules = rules?;
    lines.next();
    let ended = Instant::now();
    while bridges.iter().any(|bridge| has_device(bridge)) && ended.elapsed() < GRACE_PERIOD {
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

fn close(bridges: &[String]) -> io::Result<Vec<Rules>> {
    // Rules for a bridge in another network namespace would protect nothing.
    if let Some(bridge) = bridges.iter().find(|bridge| !has_device(bridge)) {
        return Err(io::Error::other(format!("there is no bridge {bridge}")));
    }
    let has_ipv6 = Path::new("/proc/net/if_inet6").exists();
    [false]
        .into_iter()
        .chain(has_ipv6.then_some(true))
        .map(|is_ipv6| Rules::firewall(is_ipv6, bridges))
        .collect()
}

/// Whether this network namespace has a device of this name.
pub fn has_device(device: &str) -> bool {
    socket(AddressFamily::UNIX, SocketType::DGRAM, None).and_then(|any| name_to_index(any, device)).is_ok()
}
