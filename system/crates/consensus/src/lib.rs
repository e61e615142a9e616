//! The replicated log, through which every change of the directory goes.
//!
//! Nodes only use it through [`ReplicatedLog`]. [`raft`] implements this trait for a cluster, and so does `sql`, which
//! leaves the log to a database. The tests of `node` use a log of a single node in memory instead.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod error;
mod formats;
mod news;
pub mod raft;
mod replicated_log;
#[cfg(feature = "sql")]
pub mod sql;
mod stages;

pub use self::{
    error::{BarrierError, ChangeError, ProposeError, TransferFailure},
    formats::{LOG_FORMAT, SNAPSHOT_FORMAT, SQL_FORMAT},
    news::{Awaited, News},
    replicated_log::{DiskId, Judgement, LocalDirectory, Progress, ReplicatedLog, Time},
    stages::{StageHistogram, Stages, WriteStage},
};

/// Maximum number of proposals that wait for their commit. Further ones are answered *busy*.
pub const PROPOSAL_LIMIT: usize = 16_384;

/// Maximum size of these proposals in total, bytes. The same amount may wait for this node's own disk.
pub const PROPOSAL_BYTES: usize = 64 << 20;

/// Maximum size of an encoded command, bytes: half of what a frame between nodes may contain.
pub const COMMAND_LIMIT: u64 = 8 << 20;
