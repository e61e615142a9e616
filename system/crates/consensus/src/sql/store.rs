//! Defines what the log needs from a database.

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::timeout;
use veil_types::NodeId;
use veil_wire::client::MemberRole;

use super::batch::{Batch, LogPosition};

/// An answer of the database.
pub(super) type Asked<'a, T> = BoxFuture<'a, Result<T, StoreError>>;

/// A database with the tables of one cluster. Each method is one transaction, except where it says otherwise.
pub(super) trait Store: Send + Sync {
    /// Creates the tables of a new cluster with these members. Changes nothing if there is a cluster. Not a single
    /// transaction.
    fn found<'a>(&'a self, members: &'a [MemberRole]) -> Asked<'a, ()>;

    /// The version of the tables. Whoever raises it must raise the epoch of the lease as well.
    fn version(&self) -> Asked<'_, u32>;

    /// The lease and the end of the log; `None` if there is no cluster in the database.
    fn head(&self) -> Asked<'_, Option<Head>>;

    /// Replaces the lease if it still has this epoch. Returns whether it had.
    fn grant<'a>(&'a self, epoch: u64, lease: &'a Lease) -> Asked<'a, bool>;

    /// Replaces the members if they are still the `known` ones, and the lease still has this epoch. Returns whether it has
    /// done so. A change that arrives late therefore undoes no later one.
    fn set_members<'a>(
        &'a self,
        epoch: u64,
        known: &'a [MemberRole],
        members: &'a [MemberRole],
    ) -> Asked<'a, bool>;

    /// Appends a batch if the lease still has this epoch, and the log has a batch at `previous`. Returns true if the batch is
    /// in the log and on the disk. If the log has it already, it is not added again, so an append can be repeated.
    fn append<'a>(&'a self, epoch: u64, previous: &'a LogPosition, batch: &'a Batch) -> Asked<'a, bool>;

    /// The next batches of the log, beginning with the one whose first index is `first`, or the next one if it is gone. The
    /// commands of the batch at `first` are left out: whoever asks has them.
    fn read(&self, first: u64) -> Asked<'_, Vec<Batch>>;

    /// The newest complete snapshot.
    fn snapshot(&self) -> Asked<'_, Option<Snapshot>>;

    /// A chunk of a snapshot; `None` if a newer snapshot has replaced it.
    fn chunk<'a>(&'a self, of: &'a Snapshot, number: u32) -> Asked<'a, Option<Vec<u8>>>;

    /// Stores a chunk of a snapshot that is not complete yet. Can be repeated.
    fn put_chunk<'a>(&'a self, of: &'a Snapshot, number: u32, bytes: &'a [u8]) -> Asked<'a, ()>;

    /// Completes a snapshot. Removes earlier ones, and the part of the log that the previous one covers. Not a single
    /// transaction. Does nothing and returns false if the log does not have the last batch that the snapshot covers.
    fn complete<'a>(&'a self, snapshot: &'a Snapshot) -> Asked<'a, bool>;
}

/// The errors of the database.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum StoreError {
    /// There was a conflict with another transaction. This one had no effect, and can be repeated.
    #[error("transaction conflict: {0}")]
    Conflict(String),
    /// The database has refused, or has not answered. In the second case, the transaction may have taken effect, or may
    /// still do so.
    #[error("{0}")]
    Failed(String),
}

/// The right to append to the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Lease {
    /// Grows whenever another process may append. Nothing of an earlier epoch is appended after that.
    pub epoch: u64,
    /// The node that may append; `None` if any may take the lease.
    pub holder: Option<NodeId>,
    /// The process of that node. Empty if the lease was left to the node, which has not taken it yet.
    pub process: String,
    /// How long the others have to wait before they may take it.
    pub left: Duration,
}

/// The state of the cluster, without the commands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Head {
    pub lease: Lease,
    /// The clock of the database, milliseconds since the Unix epoch.
    pub now_ms: u64,
    pub members: Vec<MemberRole>,
    /// The last batch.
    pub at: LogPosition,
    /// The first index that is still in the log.
    pub first: u64,
    /// The last index that the newest snapshot covers, 0 without a snapshot.
    pub snapshot: u64,
}

/// A snapshot, without its chunks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Snapshot {
    /// The epoch in which it was made. A process makes only one at a time, so epoch and last batch identify a snapshot.
    pub epoch: u64,
    /// The last batch that it covers.
    pub at: LogPosition,
    /// Number of chunks.
    pub chunks: u32,
    /// The hash of all chunks.
    pub checksum: [u8; 32],
}

/// Waits for an answer, but no longer than `limit`. A connection that was cut off does not report an error.
pub(super) async fn within<T>(limit: Duration, asked: Asked<'_, T>) -> Result<T, StoreError> {
    let late = || StoreError::Failed(format!("no answer within {} ms", limit.as_millis()));
    timeout(limit, asked).await.unwrap_or_else(|_| Err(late()))
}
