//! `cluster.hosts`: the hosts on which nodes are placed.

use std::{net::IpAddr, path::PathBuf};

use crate::{
    Host,
    document::{Invalid, Item},
    keys::{format::*, table},
};

/// The maximum number of hosts. Each one has a watchdog, and is listed in the description of the run.
const MAX_HOSTS: usize = 16;

const ENGINE: &str = "the address of a Docker engine, such as \"unix:///run/b.sock\", \
                      \"tcp://10.0.0.2:2376\" or \"ssh://root@10.0.0.2\"";
const ADDRESS: &str = "the IP address of the host, such as \"10.0.0.2\"";
const SOCKET: &str = "the path of the engine's socket on the host, such as \"/var/run/docker.sock\"";

table! {
    HostKeys "host" "`cluster.hosts[]`" write(host: &Host) {
        /// its Docker engine: `unix://`, `tcp://` or `ssh://`
        engine: String = parsed(ENGINE, |url| is_possible(url).then(|| url.to_owned())).required(ENGINE) => host.engine;
        /// for `tcp://`, a folder with `ca.pem`, `cert.pem` and `key.pem`
        certificates = text() => host.certificates;
        /// its IP address
        address: IpAddr = parsed(ADDRESS, |ip| ip.parse::<IpAddr>().ok()).required(ADDRESS) => host.address.to_string();
        /// the engine's socket on the host itself
        socket: PathBuf = parsed(SOCKET, |path| path.starts_with('/').then(|| PathBuf::from(path))).or(Host::SOCKET)
            => host.socket;
    }
}

/// The hosts on which nodes are placed, without duplicates.
pub(crate) fn hosts(item: &Item) -> Result<Vec<Host>, Invalid> {
    const EXPECTED: &str = "hosts such as [{ engine = \"ssh://root@10.0.0.2\", address = \"10.0.0.2\" }]";
    let mut hosts: Vec<Host> = Vec::new();
    for item in item.array(EXPECTED)? {
        let host = host(&item)?;
        if hosts.iter().any(|other| other.engine == host.engine) {
            return Err(item.invalid("has the same engine as another host", "each host once"));
        }
        hosts.push(host);
    }
    match hosts.len() {
        0 => Err(item.invalid("is empty", EXPECTED)),
        count if count > MAX_HOSTS => {
            Err(item.invalid(format_args!("has {count} hosts"), format_args!("at most {MAX_HOSTS}")))
        }
        _ => Ok(hosts),
    }
}

fn host(item: &Item) -> Result<Host, Invalid> {
    let keys = HostKeys::of(item)?;
    let engine = keys.engine()?;
    let certificates = keys.certificates().map(|item| certificates(&item, &engine)).transpose()?;
    Ok(Host { engine, certificates, address: keys.address()?, socket: keys.socket()? })
}

/// A string that `parse` accepts.
fn parsed<T: 'static>(expected: &'static str, parse: fn(&str) -> Option<T>) -> Format<T> {
    text().read(move |item| {
        let text = item.string(expected)?;
        parse(text).ok_or_else(|| item.invalid(format_args!("\"{text}\" is not possible"), expected))
    })
}

fn is_possible(engine: &str) -> bool {
    match engine.split_once("://") {
        Some(("unix", path)) => path.len() > 1 && path.starts_with('/'),
        Some(("tcp", host)) => !host.is_empty(),
        // `ssh` does not accept a path.
        Some(("ssh", host)) => !host.is_empty() && !host.contains('/'),
        _ => false,
    }
}

/// The folder with the certificates for an engine.
fn certificates(item: &Item, engine: &str) -> Result<PathBuf, Invalid> {
    const EXPECTED: &str = "a folder with ca.pem, cert.pem and key.pem";
    if !engine.starts_with("tcp://") {
        return Err(item.invalid(format_args!("is not for \"{engine}\""), "an engine at a tcp:// address"));
    }
    item.path(EXPECTED)
}
