//! Finds the servers of external systems, and free ports for them.

use std::{
    net::{Ipv4Addr, TcpListener},
    path::PathBuf,
    sync::atomic::{AtomicU32, Ordering},
};

use veil_types::Member;

use crate::SystemError;

/// The first port for servers. Systems do not use this range for outgoing connections, so the port of a server that is
/// down stays free.
const FIRST: u32 = 10_000;
const COUNT: u32 = 20_000;

/// How many ports this process has tried.
static TRIED: AtomicU32 = AtomicU32::new(0);

/// This number of members, numbered from 1, on free ports of this machine.
#[doc(hidden)]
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
    let ports: Vec<_> = (0..COUNT).map(|_| next()).filter(|port| is_free(*port)).take(count).collect();
    if ports.len() < count { Err(SystemError::NoPorts { count }) } else { Ok(ports) }
}

/// The same port at another host.
pub(crate) fn at(host: &str, address: &str) -> String {
    format!("{host}:{}", address.rsplit(':').next().unwrap_or_default())
}

/// The next port to try. Each process starts at a different one.
fn next() -> u16 {
    let place = std::process::id().wrapping_mul(97).wrapping_add(TRIED.fetch_add(1, Ordering::Relaxed));
    (FIRST + place % COUNT) as u16
}

fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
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
    fn a_missing_server_is_told_with_its_package() {
        assert!(find("sh", "dash").unwrap().is_absolute());
        let missing = find("no-such-server", "some-package").unwrap_err().to_string();
        assert_eq!(missing, "no-such-server is not installed: on Debian, it is in the package some-package");
    }
}
