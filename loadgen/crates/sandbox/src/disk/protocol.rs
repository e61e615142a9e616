//! What a disk's owner and its server tell each other.

use std::{fmt, io, time::Duration};

use serde::{Deserialize, Serialize};

/// Why a disk cannot be mounted or controlled.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The machine has refused something. The text includes the remedy, if one is known.
    #[error("{0}")]
    Refused(String),
    /// The server cannot be started, or has exited.
    #[error("the process that serves the faulty disk is not available: {0}")]
    Server(#[from] io::Error),
}

/// A fault that lasts until it is switched off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    /// Each write and sync blocks this long, or until the fault ends.
    Hang(Duration),
    /// Each sync takes this long.
    SlowSync(Duration),
    /// Direct writes, and syncs that have something to write, fail with `EIO`.
    Error,
    /// Whatever needs more space fails with `ENOSPC`.
    Full,
}

/// How to corrupt a file. Preallocated zeros are passed over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rot {
    /// Flips bits.
    Flip {
        /// How many, each in another byte.
        bits: u32,
    },
    /// Cuts off the end.
    Truncate {
        /// How much. By default, the seed decides.
        bytes: Option<u64>,
    },
}

/// What a power cut did to a directory entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Entry {
    /// It names the same file as before.
    Kept,
    /// It no longer exists.
    Vanished,
    /// It names a file that had been removed, renamed or replaced.
    Restored,
}

/// What a file lost in a power cut.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// Relative to the folder.
    pub path: String,
    /// The bytes that are gone, or have an earlier value.
    pub bytes: u64,
    /// What became of the name.
    pub entry: Entry,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entry = match self.entry {
            Entry::Kept => "",
            Entry::Vanished => " and is gone",
            Entry::Restored => " and is the earlier file again",
        };
        write!(f, "{} lost {}{entry}", self.path, bytes(self.bytes))
    }
}

/// What [`Rot`] did to a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Damage {
    /// Relative to the folder.
    pub path: String,
    /// The bytes that were changed or cut off.
    pub bytes: u64,
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", bytes(self.bytes), self.path)
    }
}

fn bytes(count: u64) -> String {
    format!("{count} byte{}", if count == 1 { "" } else { "s" })
}

/// What a disk has done since it was mounted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// Successful writes.
    pub writes: u64,
    /// Their total length.
    pub bytes_written: u64,
    /// Successful syncs of files and folders.
    pub syncs: u64,
    /// How often `sync`, `syncfs` or the kernel's writeback has made everything durable.
    pub full_syncs: u64,
    /// Requests that [`Fault::Hang`] blocked.
    pub hung: u64,
    /// Syncs that [`Fault::SlowSync`] delayed.
    pub slowed: u64,
    /// Requests that [`Fault::Error`] failed.
    pub failed: u64,
    /// Requests that [`Fault::Full`] refused.
    pub refused: u64,
}

/// An operation that changes or syncs a file or folder.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Operation {
    /// `create`, `write`, `truncate`, `sync`, `rename` or `unlink`.
    pub kind: String,
    /// A path relative to the folder, or a glob for several. A rename has the new one.
    pub path: String,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    Freeze,
    Crash { seed: u64 },
    Set { fault: Fault, active: bool },
    Rot { glob: String, rot: Rot, seed: u64 },
    Repair,
    Sync,
    Counters,
    SetCounting(bool),
    Operations,
    SetBreakpoint { at: Option<Operation>, skip: u32 },
    Hit,
}
