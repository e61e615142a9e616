//! Receives a snapshot from the leader in pieces of one chunk each; the first piece also contains the header.
//! Each piece is written to disk before the next one is requested.

use veil_env::executor;
use veil_wire::alarm::Alarm;

use super::message::{ClusterAnswer, SnapshotPiece};
use crate::raft::{
    Consensus,
    snapshot::{HEADER, Received, Receiving, Snapshot, SnapshotData, SnapshotError, SnapshotStore},
};

pub(crate) struct ArrivingSnapshot {
    transfer: u64,
    receiving: Receiving,
}

/// Why a piece was refused.
#[derive(Debug, thiserror::Error)]
enum PieceError {
    #[error("snapshot transfer {0} is not in progress")]
    UnknownTransfer(u64),
    #[error("snapshot piece at byte {offset}, expected byte {expected}")]
    OutOfOrder { offset: u64, expected: u64 },
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

/// The state of the transfer after a piece.
enum Arrived {
    Part(Box<ArrivingSnapshot>),
    Whole(Box<Received>),
}

impl Consensus {
    pub(crate) async fn take_snapshot_piece(&self, piece: SnapshotPiece) -> ClusterAnswer {
        let vote = piece.vote;
        let arriving = self.arriving.lock().take();
        let snapshots = self.machine.snapshots().clone();
        // Checking, decoding and writing are slow, and this thread answers heartbeats.
        let taking = executor::spawn_blocking(move || take(&snapshots, arriving, &piece));
        let arrived = match taking.await {
            Ok(Ok(arrived)) => arrived,
            // The snapshot or this node's disk has a problem.
            Ok(Err(PieceError::Snapshot(error))) => {
                let text =
                    format!("a snapshot from the leader was rejected: {error}. The leader sends it again");
                self.alarms.raise(Alarm::Snapshot, text);
                return ClusterAnswer::Failed(error.to_string());
            }
            Ok(Err(error)) => return ClusterAnswer::Failed(error.to_string()),
            Err(panic) => return ClusterAnswer::Failed(panic.to_string()),
        };
        let received = match arrived {
            Arrived::Part(part) => {
                // Another transfer may have begun meanwhile. Deleting its file waits for the disk.
                let replaced = self.arriving.lock().replace(part);
                if replaced.is_some() {
                    drop(executor::spawn_blocking(move || drop(replaced)));
                }
                return ClusterAnswer::MoreSnapshot;
            }
            Arrived::Whole(received) => received,
        };
        let whole = Snapshot { meta: received.meta(), snapshot: SnapshotData::Received(received) };
        match self.raft.install_full_snapshot(vote, whole).await {
            Ok(answer) => {
                self.alarms.clear(Alarm::Snapshot);
                ClusterAnswer::Snapshot(answer)
            }
            Err(error) => ClusterAnswer::Failed(error.to_string()),
        }
    }
}

/// Adds a piece to the snapshot in `arriving`, which is discarded if that fails.
fn take(
    snapshots: &SnapshotStore,
    arriving: Option<Box<ArrivingSnapshot>>,
    piece: &SnapshotPiece,
) -> Result<Arrived, PieceError> {
    let SnapshotPiece { transfer, offset, last, .. } = *piece;
    let mut bytes = &piece.bytes[..];
    let mut snapshot = match arriving {
        _ if offset == 0 => {
            // Drop the previous transfer, and with it its file, before the new file is created.
            drop(arriving);
            let (header, rest) = bytes.split_at(bytes.len().min(HEADER));
            bytes = rest;
            Box::new(ArrivingSnapshot { transfer, receiving: Receiving::begin(snapshots, header)? })
        }
        Some(snapshot) if snapshot.transfer == transfer => snapshot,
        _ => return Err(PieceError::UnknownTransfer(transfer)),
    };
    let expected = if offset == 0 { 0 } else { snapshot.receiving.bytes() };
    if offset != expected {
        return Err(PieceError::OutOfOrder { offset, expected });
    }
    snapshot.receiving.take(bytes)?;
    match last {
        true => Ok(Arrived::Whole(Box::new(snapshot.receiving.finish()?))),
        false => Ok(Arrived::Part(snapshot)),
    }
}
