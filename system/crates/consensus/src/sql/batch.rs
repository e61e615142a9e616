//! The rows of the log: commands that were appended together.

use veil_directory::Command;
use veil_types::codec::{self, CodecError};

/// The position of a batch in the log. The default is the row with which every log begins, and which has no commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct LogPosition {
    /// The index of its first command.
    pub first: u64,
    /// The index of its last command.
    pub last: u64,
    /// A hash of its commands and of everything before them. Two logs with the same chain here are equal up to here.
    pub chain: [u8; 32],
}

impl LogPosition {
    /// The position of the next batch, which has `count` commands.
    pub(super) fn next(&self, count: u64, commands: &[u8]) -> Self {
        let (first, last) = (self.last.wrapping_add(1), self.last.wrapping_add(count));
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.chain).update(&first.to_le_bytes()).update(&last.to_le_bytes()).update(commands);
        Self { first, last, chain: hasher.finalize().into() }
    }
}

/// A row of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Batch {
    pub at: LogPosition,
    /// The encoded commands, one after the other.
    pub commands: Vec<u8>,
}

impl Batch {
    /// Whether this is what was appended after the batch at `previous`.
    pub(super) fn follows(&self, previous: &LogPosition) -> bool {
        previous.next(self.at.last.wrapping_sub(previous.last), &self.commands) == self.at
    }

    /// Decodes the commands.
    pub(super) fn decode(&self) -> Result<Vec<Command>, CodecError> {
        let (mut commands, mut rest) = (Vec::new(), self.commands.as_slice());
        while !rest.is_empty() {
            commands.push(codec::decode_first(&mut rest)?);
        }
        Ok(commands)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_follows_only_what_it_was_appended_to() {
        let first = LogPosition::default().next(2, b"ab");
        let second = Batch { at: first.next(1, b"c"), commands: b"c".to_vec() };
        assert_eq!((first.first, first.last, second.at.first, second.at.last), (1, 2, 3, 3));
        assert!(second.follows(&first));
        assert!(!second.follows(&LogPosition::default()));
        assert!(!second.follows(&LogPosition::default().next(2, b"xx")));
        assert!(!Batch { commands: b"d".to_vec(), ..second }.follows(&first));
    }

    /// The chain is stored, and later versions have to read the logs of earlier ones.
    #[test]
    fn golden_chain() {
        let mut hashed = vec![0; 32];
        hashed.extend([1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, b'a', b'b']);
        assert_eq!(LogPosition::default().next(2, b"ab").chain, *blake3::hash(&hashed).as_bytes());
    }
}
