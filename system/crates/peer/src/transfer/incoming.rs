//! Pieces that arrive from a source, until they are written together.

use std::time::Duration;

use super::{PIECE_LEN, SourceError, piece_bytes, source::Connection};

/// Maximum number of pieces that are written together. This is enough to make the cost of another thread small, and few
/// enough to write the last ones soon after they have arrived.
const MAX_PIECES: usize = 8;
/// How long received pieces wait for the next one before they are written.
const PAUSE: Duration = Duration::from_millis(5);

/// Some pieces of a file, in memory that is used again for the next ones.
#[derive(Debug, Default)]
pub struct Incoming {
    pieces: Vec<u32>,
    /// Begins with the bytes of the pieces.
    memory: Vec<u8>,
    /// Length of these bytes.
    length: usize,
}

impl Incoming {
    /// Receives the first of `pieces`, which the source sends next, instead of those that are here. The file has `length`
    /// bytes.
    ///
    /// # Errors
    /// If the source does not send a piece as it should. Those that came before it are here.
    pub async fn receive(
        &mut self,
        connection: &mut Connection,
        pieces: &[u32],
        length: u64,
    ) -> Result<(), SourceError> {
        self.pieces.clear();
        self.length = 0;
        let room = pieces.len().min(MAX_PIECES) * PIECE_LEN;
        if self.memory.len() < room {
            self.memory = vec![0; room];
        }
        for &piece in pieces.iter().take(MAX_PIECES) {
            if !self.pieces.is_empty() && !connection.arrives_within(PAUSE).await? {
                break;
            }
            let at = piece_bytes(piece, length);
            let end = self.length + (at.end - at.start) as usize;
            connection.piece(piece, &mut self.memory[self.length..end]).await?;
            self.pieces.push(piece);
            self.length = end;
        }
        Ok(())
    }

    /// The numbers of the pieces.
    pub fn pieces(&self) -> &[u32] {
        &self.pieces
    }

    /// The bytes of all pieces, one after the other.
    pub fn bytes(&self) -> &[u8] {
        &self.memory[..self.length]
    }
}
