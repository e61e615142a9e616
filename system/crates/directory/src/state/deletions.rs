//! Remembers when photos were last deleted under each key-encryption key, which undeleting them needs.

use veil_crypto::identity::{FIRST_KEY, KeyNumber};

use super::Directory;

/// Bounds the work for a key number from a dump. No cluster has had that many keys.
const MAX_KEYS: usize = 1_000;

impl Directory {
    /// Notes that a photo under this key was deleted, whose recovery records need the key.
    pub(crate) fn note_deletion(&mut self, under: KeyNumber) {
        if self.cluster_version >= 6 {
            self.last_deletions.insert(under, self.clock_ms);
        }
    }

    /// Cluster versions 4 and 5 could undelete, and kept no record. So a photo may just have been deleted under any key.
    pub(crate) fn assume_deletions(&mut self) {
        let numbers = (FIRST_KEY..=self.wrapping_key).rev().take(MAX_KEYS);
        self.last_deletions.extend(numbers.map(|number| (number, self.clock_ms)));
    }
}
