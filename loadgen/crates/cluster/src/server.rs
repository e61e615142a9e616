//! How a server of an external system is started.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use veil_types::Member;

/// A server to start.
#[derive(Debug, Clone)]
pub struct Server {
    /// Its number and addresses.
    pub member: Member,
    /// The path of the executable.
    pub program: PathBuf,
    /// Its arguments. In these, `@data` stands for the folder of its data, `@host` for the IP address at which it has
    /// to listen, and `@socks` for the address of a SOCKS proxy. If faults affect links, it has to connect to other
    /// servers either from `@host` or through this proxy.
    pub arguments: Vec<String>,
    /// A program with arguments that starts the server. The path and the arguments of the server follow its own
    /// arguments. Empty if the server is started directly.
    pub starter: Vec<String>,
    /// How it prepares its data before it is started for the first time.
    pub first_run: Option<FirstRun>,
}

/// A run in which a server only prepares its data, and then ends.
#[derive(Debug, Clone)]
pub struct FirstRun {
    /// Its arguments, as for [`Server::arguments`].
    pub arguments: Vec<String>,
    /// What it reads from standard input.
    pub input: String,
}

/// The server that `server` becomes.
#[derive(Debug, Serialize, Deserialize)]
pub struct Program {
    /// The process id of the parent.
    pub parent: u32,
    /// The path of the executable.
    pub program: PathBuf,
    /// The arguments of the executable.
    pub arguments: Vec<String>,
}
