//! Finds the servers of external systems, and free ports for them.

use std::{
    collections::VecDeque,
    net::{Ipv4Addr, TcpListener},
    path::PathBuf,
    sync::LazyLock,
};

use parking_lot::Mutex;
use tokio::net::TcpSocket;
use veil_types::Member;

use crate::systems::SystemError;

/// The first port for servers. Systems do not use this range for outgoing connections, so the port of a server that is
/// down stays free.
const FIRST: u32 = 10_000;
const COUNT: u32 = 20_000;
/// A process claims this many ports at a time, by listening at the first. Otherwise, another run could take the port of a
/// server that has not started yet, or is down.
const BLOCK: u32 = 50;
/// Older claims are released, so that a long experiment leaves ports for others.
const MAX_CLAIMS: usize = 8;

static PORTS: LazyLock<Mutex<Allocator>> = LazyLock::new(|| Mutex::new(Allocator::new(std::process::id())));

/// This number of members, numbered from 1, on free ports of this machine.
pub fn members(count: usize) -> Result<Vec<Member>, SystemError> {
    let addresses = addresses(2 * count)?;
    let (clients, cluster) = addresses.split_at(count);
    let members = (1..).zip(clients.iter().zip(cluster)).map(|(id, (client, cluster))| Member {
        id,
        client: client.clone(),
        cluster: cluster.clone(),
    });
    Ok(members.collect())
}

/// This number of addresses with free ports of this machine.
pub(crate) fn addresses(count: usize) -> Result<Vec<String>, SystemError> {
    Ok(free(count)?.iter().map(|port| format!("{}:{port}", Ipv4Addr::LOCALHOST)).collect())
}

/// This number of free ports of this machine.
///
/// # Errors
/// If there are not as many.
pub fn free(count: usize) -> Result<Vec<u16>, SystemError> {
    let ports = PORTS.lock().take(count);
    if ports.len() < count { Err(SystemError::NoPorts { count }) } else { Ok(ports) }
}

/// The same port at another host.
pub(crate) fn at(host: &str, address: &str) -> String {
    format!("{host}:{}", address.rsplit(':').next().unwrap_or_default())
}

/// Hands out free ports of the blocks that it has claimed.
struct Allocator {
    /// The next port to try, counted from `FIRST`.
    offset: u32,
    owns_block: bool,
    claims: VecDeque<TcpListener>,
}

impl Allocator {
    fn new(seed: u32) -> Self {
        Self { offset: seed % (COUNT / BLOCK) * BLOCK, owns_block: false, claims: VecDeque::new() }
    }

    /// Up to this number of ports.
    fn take(&mut self, count: usize) -> Vec<u16> {
        (0..COUNT).filter_map(|_| self.try_next()).take(count).collect()
    }

    fn try_next(&mut self) -> Option<u16> {
        let (port, starts_block) = ((FIRST + self.offset) as u16, self.offset.is_multiple_of(BLOCK));
        self.offset = (self.offset + 1) % COUNT;
        let address = (Ipv4Addr::LOCALHOST, port).into();
        if !starts_block {
            // Without listening: a child process that is just starting would keep the port from its server.
            // Without SO_REUSEADDR, which a server may not set: closed connections then keep the port for a minute.
            let is_free = || TcpSocket::new_v4().and_then(|socket| socket.bind(address)).is_ok();
            return (self.owns_block && is_free()).then_some(port);
        }
        let claim = TcpListener::bind(address).ok();
        self.owns_block = claim.is_some();
        self.claims.push_front(claim?);
        self.claims.truncate(MAX_CLAIMS);
        None
    }
}

/// The folder of servers on Debian, which is not in every user's `PATH`.
const SERVERS: &str = "/usr/sbin";

/// The path of a program. `package` is the Debian package that contains it.
pub(crate) fn find(program: &'static str, package: &'static str) -> Result<PathBuf, SystemError> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut places = std::env::split_paths(&path).chain([PathBuf::from(SERVERS)]);
    let found = places.find_map(|folder| Some(folder.join(program)).filter(|file| file.is_file()));
    found.ok_or(SystemError::Missing { program, package })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_two_clusters_of_a_process_share_a_port() {
        let members = [members(3).unwrap(), members(5).unwrap()].concat();
        let addresses = members.iter().flat_map(|member| [&member.client, &member.cluster]);
        assert_eq!(addresses.collect::<BTreeSet<_>>().len(), 16);
    }

    #[test]
    fn runs_that_start_at_the_same_port_share_none() {
        let (mut one, mut other) = (Allocator::new(7), Allocator::new(7));
        let ports = [one.take(6), other.take(60), one.take(60)].concat();
        assert_eq!(ports.iter().collect::<BTreeSet<_>>().len(), 126);
    }

    #[test]
    fn a_port_that_closed_connections_still_hold_is_left_out() {
        let mut ports = Allocator::new(11);
        let used = ports.take(1)[0] + 1;
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, used)).unwrap();
        let client = std::net::TcpStream::connect(server.local_addr().unwrap()).unwrap();
        // The end that closes first stays in TIME_WAIT.
        drop((server.accept().unwrap(), client, server));
        assert_ne!(ports.take(1), [used]);
    }

    #[test]
    fn a_long_experiment_does_not_run_out_of_ports() {
        let mut ports = Allocator::new(u32::MAX);
        for _ in 0..COUNT / 10 {
            assert_eq!(ports.take(15).len(), 15);
        }
    }

    #[test]
    fn a_missing_server_is_told_with_its_package() {
        assert!(find("sh", "dash").unwrap().is_absolute());
        let missing = find("no-such-server", "some-package").unwrap_err().to_string();
        assert_eq!(missing, "no-such-server is not installed: on Debian, it is in the package some-package");
    }
}
