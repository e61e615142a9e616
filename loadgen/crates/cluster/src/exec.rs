//! Commands inside the containers of a cluster.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use veil_types::NodeId;

use crate::DriverFuture;

/// A container in which commands can run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    /// The node or service.
    pub id: NodeId,
    /// The name of its folders in the run directory: `n1`, or that of a service.
    pub label: String,
    /// Its Compose service.
    pub service: Option<String>,
}

/// A file of a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundFile {
    /// Where the container sees it.
    pub path: String,
    /// Equal for the containers that share it.
    pub identity: PathBuf,
}

/// A command for a container.
#[derive(Debug, Clone, Copy)]
pub struct Invocation<'a> {
    /// Unique in its run.
    pub id: u64,
    /// The program and its arguments.
    pub words: &'a [String],
    /// Further environment variables.
    pub env: &'a BTreeMap<String, String>,
    /// Its standard input.
    pub input: &'a [u8],
}

/// An output of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stream {
    /// Standard output.
    Out,
    /// Standard error.
    Err,
}

/// Is given the output of a command as it arrives.
pub type Sink<'a> = &'a (dyn Fn(Stream, &[u8]) + Sync);

/// Runs commands inside containers.
pub trait Exec: Sync {
    /// The nodes, and then the other services.
    fn hosts(&self) -> Vec<Host>;

    /// Runs a command, and returns its exit code. Dropping the future does not end it.
    fn run<'a>(&'a self, host: NodeId, command: Invocation<'a>, sink: Sink<'a>) -> DriverFuture<'a, i32>;

    /// Kills the processes of an invocation. Where that fails, they end with their container.
    fn abort(&self, host: NodeId, invocation: u64) -> DriverFuture<'_>;

    /// The files below a folder of a running container, relative to that folder, with their modes.
    fn list_files<'a>(&'a self, host: NodeId, folder: &'a str) -> DriverFuture<'a, Vec<(PathBuf, u32)>>;

    /// The files that a container can write to, and that begin with these bytes.
    fn find_files<'a>(&'a self, host: NodeId, magic: &'a [u8]) -> DriverFuture<'a, Vec<FoundFile>>;

    /// Copies a file of a container to this machine. Returns whether it exists.
    fn copy_file<'a>(&'a self, host: NodeId, from: &'a str, to: &'a Path) -> DriverFuture<'a, bool>;

    /// Makes a service a client: it leaves [`Cluster::services`](crate::Cluster::services), so that no fault hits it,
    /// and no partition has it on one side.
    fn exempt(&self, host: NodeId);
}
