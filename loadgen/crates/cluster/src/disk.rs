//! The faulty file system under the data folders of real nodes.

use std::{fmt, time::Duration};

use rustix::process::Pid;
use veil_types::NodeId;

use crate::{DriverFuture, evidence::Observation};

/// How a disk misbehaves until it is healed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskFault {
    /// Writes and syncs wait this long.
    Hang(Duration),
    /// Syncs wait this long.
    SlowSync(Duration),
    /// `EIO`.
    Error,
    /// `ENOSPC`.
    Full,
}

/// What happens to a stored file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Corruption {
    /// This many bits flip.
    Flip(u32),
    /// It loses this many bytes at its end, or as many as the seed decides.
    Truncate(Option<u64>),
}

/// An operation that changes or syncs a file or folder.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileOperation {
    /// One of [`Self::KINDS`].
    pub kind: String,
    /// A path relative to the data folder, or a glob for several. A rename has the new one.
    pub path: String,
}

impl FileOperation {
    /// The operations that the disk tells apart.
    pub const KINDS: [&'static str; 6] = ["create", "write", "truncate", "sync", "rename", "unlink"];
}

impl fmt::Display for FileOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.path)
    }
}

/// An action on a disk, which returns what it has done.
pub type Observed<'a> = DriverFuture<'a, Vec<Observation>>;

/// Breaks the disks of nodes. It does nothing to their processes.
pub trait FaultyDisks: Sync {
    /// Makes durable all that a member has written, if it has a disk, and watches the syncs of its processes from now on.
    fn begin_load(&self, node: NodeId, pids: Vec<Pid>) -> DriverFuture<'_>;

    /// Begins a fault.
    fn inject(&self, node: NodeId, fault: DiskFault) -> DriverFuture<'_>;

    /// Ends a fault.
    fn heal(&self, node: NodeId, fault: DiskFault) -> Observed<'_>;

    /// Lets no further write or sync complete, until the [`crash`](Self::crash).
    fn freeze(&self, node: NodeId) -> DriverFuture<'_>;

    /// Loses what a node that is down had not synced.
    fn crash(&self, node: NodeId) -> Observed<'_>;

    /// Damages the files of a node that is down, if they match the glob pattern.
    fn corrupt(&self, node: NodeId, pattern: String, how: Corruption) -> Observed<'_>;

    /// Undoes that.
    fn repair(&self, node: NodeId) -> Observed<'_>;

    /// Looks for data that these processes of a node write where no fault reaches it.
    fn find_bypass(&self, node: NodeId, pids: Vec<Pid>) -> Observed<'_>;

    /// Stops or resumes counting the operations of a member, if it has a disk. Counting begins with the load.
    fn set_counting(&self, node: NodeId, is_on: bool) -> DriverFuture<'_>;

    /// How often it has requested each operation.
    fn operations(&self, node: NodeId) -> DriverFuture<'_, Vec<(FileOperation, u64)>>;

    /// Holds the caller of the next such operation, or of the one `skip` operations later. `None` releases it.
    fn set_breakpoint(&self, node: NodeId, at: Option<FileOperation>, skip: u32) -> DriverFuture<'_>;

    /// The operation in which the breakpoint holds its caller, or has held it until it was killed.
    fn hit(&self, node: NodeId) -> DriverFuture<'_, Option<FileOperation>>;

    /// Says that a fault begins, or ceases, to explain an exit of the node.
    fn excuse(&self, node: NodeId, is_excused: bool);
}
