//! Reads the hosts on which nodes are placed.

use std::{net::IpAddr, path::PathBuf};

use crate::{
    Host,
    document::{Invalid, Item},
    keys::HOST,
};

/// The maximum number of hosts. Each one has a watchdog, and is listed in the description of the run.
const MAX_HOSTS: usize = 16;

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
    const ENGINE: &str = "the address of a Docker engine, such as \"unix:///run/b.sock\", \
                          \"tcp://10.0.0.2:2376\" or \"ssh://root@10.0.0.2\"";
    const ADDRESS: &str = "the IP address of the host, such as \"10.0.0.2\"";
    const SOCKET: &str = "the path of the engine's socket on the host, such as \"/var/run/docker.sock\"";
    let section = item.section(&HOST)?;
    let engine = section.need("engine", ENGINE)?;
    let url = engine.string(ENGINE)?;
    if !is_possible(url) {
        return Err(engine.invalid(format_args!("\"{url}\" is not possible"), ENGINE));
    }
    let certificates = section.get("certificates").map(|item| certificates(&item, url)).transpose()?;
    let address = section.need("address", ADDRESS)?;
    let text = address.string(ADDRESS)?;
    let ip = text
        .parse::<IpAddr>()
        .map_err(|_| address.invalid(format_args!("\"{text}\" is not possible"), ADDRESS))?;
    let socket = match section.get("socket") {
        None => Host::SOCKET,
        Some(item) => match item.string(SOCKET)? {
            path if path.starts_with('/') => path,
            path => return Err(item.invalid(format_args!("\"{path}\" is not possible"), SOCKET)),
        },
    };
    Ok(Host { engine: url.to_owned(), certificates, address: ip, socket: socket.into() })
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
    match item.string(EXPECTED)? {
        "" => Err(item.invalid("is empty", EXPECTED)),
        folder => Ok(folder.into()),
    }
}
