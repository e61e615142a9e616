//! A machine on which nodes and load generators can run.

use std::{net::IpAddr, path::PathBuf};

/// A machine with a Docker engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    /// The address of the engine, as seen from this machine: `unix:///run/b.sock`, `tcp://10.0.0.2:2376` or
    /// `ssh://root@10.0.0.2`.
    pub engine: String,
    /// For an engine at a `tcp://` address that speaks TLS: the folder with `ca.pem`, `cert.pem` and `key.pem`.
    pub certificates: Option<PathBuf>,
    /// Its address in the network that connects all hosts and this machine.
    pub address: IpAddr,
    /// The engine's socket on the host itself.
    pub socket: PathBuf,
}

impl Host {
    /// The default path of an engine's socket.
    pub const SOCKET: &str = "/var/run/docker.sock";
}
