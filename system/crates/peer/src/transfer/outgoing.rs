//! Pieces that are read together, and then sent.

use std::io;

use tokio::io::AsyncWriteExt as _;
use veil_env::network::BoxedStream;
use veil_wire::frame::{HEAD, head_of};

use super::{Holding, PIECE_LEN};

/// Some pieces of a file as they are sent, in memory that is used again for the next ones.
#[derive(Debug, Default)]
pub struct Outgoing {
    /// Begins with a frame for each piece.
    memory: Vec<u8>,
    /// Length of these frames, bytes.
    length: usize,
}

impl Outgoing {
    /// Reads pieces, instead of those that are here. Returns `false` if the file cannot be read any more. Then the last
    /// frame is empty, which tells the other side.
    pub fn read(&mut self, holding: &Holding, pieces: &[u32]) -> bool {
        self.length = 0;
        let room = pieces.len() * (HEAD + PIECE_LEN);
        if self.memory.len() < room {
            self.memory = vec![0; room];
        }
        for &piece in pieces {
            let (head, content) = self.memory[self.length..].split_at_mut(HEAD);
            let length = holding.read(piece, content).unwrap_or(0);
            head.copy_from_slice(&head_of(length));
            self.length += HEAD + length;
            if length == 0 {
                return false;
            }
        }
        true
    }

    /// Length of all frames, bytes.
    pub fn length(&self) -> usize {
        self.length
    }

    /// Sends the frames. Everything before them must have been sent.
    ///
    /// # Errors
    /// If the connection breaks.
    pub async fn send(&self, stream: &mut BoxedStream) -> io::Result<()> {
        stream.write_all(&self.memory[..self.length]).await?;
        stream.flush().await
    }
}
