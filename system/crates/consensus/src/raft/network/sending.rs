//! Sends a snapshot chunk by chunk. Each chunk is read from disk and checked first. The next one is sent when
//! the follower has stored it.

use std::sync::atomic::{AtomicU64, Ordering};

use openraft::{
    errors::{StreamingError, Unreachable},
    raft::SnapshotResponse,
};
use tokio::time::Instant;
use veil_env::executor;
use veil_wire::alarm::Alarm;

use super::{
    MemberLink, PIECE_TIMEOUT, RpcError,
    message::{ClusterAnswer, RaftMessage, SnapshotPiece},
    unexpected,
};
use crate::raft::{
    snapshot::{Chunks, SnapshotError, StoredSnapshot, header},
    types::{TypeConfig, Vote},
};

/// A snapshot that is being sent.
struct Outgoing {
    chunks: Chunks,
    /// Whether the header was sent.
    begun: bool,
}

/// One chunk; the first piece also contains the header.
struct Piece {
    offset: u64,
    bytes: Vec<u8>,
    last: bool,
}

impl Outgoing {
    fn piece(&mut self) -> Result<Piece, SnapshotError> {
        let offset = if self.begun { self.chunks.offset() } else { 0 };
        let mut chunk = Vec::new();
        self.chunks.next(&mut chunk)?;
        if !self.begun {
            self.begun = true;
            chunk.splice(..0, header());
        }
        let last = self.chunks.is_last();
        // Check that nothing follows the last chunk.
        if last {
            self.chunks.next(&mut Vec::new())?;
        }
        Ok(Piece { offset, bytes: chunk, last })
    }
}

impl MemberLink {
    pub(super) async fn send_snapshot(
        &mut self,
        vote: Vote,
        stored: StoredSnapshot,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        static TRANSFERS: AtomicU64 = AtomicU64::new(0);
        let transfer = TRANSFERS.fetch_add(1, Ordering::Relaxed);
        let file = stored.file.clone();
        let mut outgoing = read(move || Ok(Outgoing { chunks: Chunks::of(file)?, begun: false })).await;
        loop {
            let next = match outgoing {
                Ok(mut outgoing) => read(move || outgoing.piece().map(|piece| (outgoing, piece))).await,
                Err(error) => Err(error),
            };
            let (kept, Piece { offset, bytes, last }) = match next {
                Ok(next) => next,
                Err(error) => {
                    self.snapshots.report_damage(&stored);
                    let text = format!("the snapshot on disk cannot be read: {error}. Another one is made");
                    self.alarms.raise(Alarm::Snapshot, text);
                    return Err(RpcError::from(Unreachable::from_string(error)).into());
                }
            };
            outgoing = Ok(kept);
            let size = bytes.len();
            let timeout = PIECE_TIMEOUT + self.bandwidth.lock().allowance(size);
            let began = Instant::now();
            let piece = SnapshotPiece { vote, transfer, offset, bytes: bytes.into(), last };
            let answer = self.rpc(RaftMessage::Snapshot(piece), timeout).await;
            if answer.is_err() && began.elapsed() >= timeout {
                self.bandwidth.lock().timed_out(size, timeout);
            }
            match answer? {
                ClusterAnswer::MoreSnapshot if !last => {}
                ClusterAnswer::Snapshot(answer) => return Ok(answer),
                answer => return Err(unexpected(&answer).into()),
            }
        }
    }
}

/// Reads from disk on another thread, so that heartbeats are not delayed.
async fn read<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, SnapshotError> + Send + 'static,
) -> Result<T, SnapshotError> {
    match executor::spawn_blocking(read).await {
        Ok(read) => read,
        Err(panic) => Err(std::io::Error::other(panic).into()),
    }
}
