//! Remembers the piece hashes of files that are served often.

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;

use super::PieceHashes;

/// Maximum number of pieces whose hashes are kept. They take 32 bytes each: 16 MiB for files of 8 GiB in all.
const MAX_PIECES: usize = 512 << 10;

/// Piece hashes in memory, of a limited number of files. Those that were used longest ago are forgotten first.
///
/// The key is the root, which determines all other hashes. So the hashes stay correct, whatever happens to the file.
#[derive(Debug)]
pub struct HashCache {
    max_pieces: usize,
    files: Mutex<Files>,
}

#[derive(Debug, Default)]
struct Files {
    by_root: HashMap<[u8; 32], (Arc<PieceHashes>, u64)>,
    pieces: usize,
    /// Counts the uses.
    clock: u64,
}

impl Default for HashCache {
    fn default() -> Self {
        Self::up_to(MAX_PIECES)
    }
}

impl HashCache {
    /// Keeps the hashes of at most so many pieces.
    pub fn up_to(max_pieces: usize) -> Self {
        Self { max_pieces, files: Mutex::default() }
    }

    /// The hashes of the file with this root, if they are known.
    pub fn get(&self, root: &[u8; 32]) -> Option<Arc<PieceHashes>> {
        let mut files = self.files.lock();
        files.clock += 1;
        let now = files.clock;
        let (hashes, used) = files.by_root.get_mut(root)?;
        *used = now;
        Some(hashes.clone())
    }

    /// Remembers the hashes of a file.
    pub fn put(&self, hashes: Arc<PieceHashes>) {
        let mut files = self.files.lock();
        files.clock += 1;
        let (root, used, pieces) = (hashes.root(), files.clock, hashes.count());
        if let Some((before, _)) = files.by_root.insert(root, (hashes, used)) {
            files.pieces -= before.count();
        }
        files.pieces += pieces;
        while files.pieces > self.max_pieces {
            // There are few files, and this happens only when one of them was just hashed.
            let oldest = files.by_root.iter().min_by_key(|(_, (_, used))| *used).map(|(root, _)| *root);
            let Some((forgotten, _)) = oldest.and_then(|root| files.by_root.remove(&root)) else { break };
            files.pieces -= forgotten.count();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hashes(of: u8) -> Arc<PieceHashes> {
        let read = |_, buffer: &mut [u8]| {
            buffer.fill(of);
            Ok(())
        };
        Arc::new(PieceHashes::compute(3 * 16_384, read).unwrap())
    }

    #[test]
    fn what_was_used_longest_ago_is_forgotten_first() {
        let cache = HashCache::up_to(6);
        let files = [1, 2, 3].map(hashes);
        cache.put(files[0].clone());
        cache.put(files[1].clone());
        assert_eq!(cache.get(&files[0].root()), Some(files[0].clone()));
        cache.put(files[2].clone());
        cache.put(files[2].clone());
        let known = files.each_ref().map(|file| cache.get(&file.root()).is_some());
        assert_eq!(known, [true, false, true]);
    }
}
