//! The cluster's keys in a running node. They can be replaced when the file changes.

use std::{sync::Arc, time::Duration};

use parking_lot::RwLock;
use tokio::time::{Instant, timeout_at};
use veil_consensus::ReplicatedLog;
use veil_crypto::identity::{ClusterKeys, KeyNumber};
use veil_directory::Directory;
use veil_wire::alarm::{Alarm, Alarms};

/// Time between two checks for a missing key.
const LOOK: Duration = Duration::from_secs(1);

/// How long a starting node may take to learn that a missing key is no longer needed, and the time between two checks.
const CATCHING_UP: Duration = Duration::from_secs(3);
const RECHECK: Duration = Duration::from_millis(250);

/// Why new keys were rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeysRefused {
    /// They belong to another cluster.
    #[error("they are the keys of another cluster")]
    OtherCluster,
    /// A number has another key than before.
    #[error("key-encryption key {number} has changed")]
    Differs {
        /// The number of the key.
        number: KeyNumber,
    },
    /// A key that still encrypts content keys is missing.
    #[error("key-encryption key {number} is in use, but missing")]
    InUse {
        /// The number of the missing key.
        number: KeyNumber,
    },
}

/// The cluster's keys, shared by all parts of a node.
#[derive(Debug, Clone)]
pub struct SharedKeys(Arc<RwLock<ClusterKeys>>);

impl SharedKeys {
    /// Starts with these keys.
    pub fn new(keys: ClusterKeys) -> Self {
        Self(Arc::new(RwLock::new(keys)))
    }

    /// The current keys.
    pub fn get(&self) -> ClusterKeys {
        self.0.read().clone()
    }

    /// Replaces the key-encryption keys, and returns whether that changed anything. Keys for which
    /// `is_in_use` returns true must not be missing.
    ///
    /// # Errors
    /// If the new keys are not acceptable. The old ones then stay.
    pub fn replace(
        &self,
        keys: ClusterKeys,
        is_in_use: impl Fn(KeyNumber) -> bool,
    ) -> Result<bool, KeysRefused> {
        let mut held = self.0.write();
        if keys.public() != held.public() {
            return Err(KeysRefused::OtherCluster);
        }
        if let Some(number) = held.ring().disagrees_with(keys.ring()) {
            return Err(KeysRefused::Differs { number });
        }
        let missing = |number: &KeyNumber| !keys.ring().numbers().any(|kept| kept == *number);
        if let Some(number) = held.ring().numbers().filter(missing).find(|number| is_in_use(*number)) {
            return Err(KeysRefused::InUse { number });
        }
        let changed = !keys.ring().numbers().eq(held.ring().numbers());
        *held = keys;
        Ok(changed)
    }
}

/// A key-encryption key that the directory needs, and that `keys` lacks or has another value of.
fn lacking(directory: &Directory, keys: &ClusterKeys) -> Option<KeyNumber> {
    let mut samples = directory.key_samples().into_iter();
    let unopened = samples.find(|(image, key)| keys.ring().unwrap(*image, key).is_err());
    // A directory without users may yet be filled from the leader or a dump, and name another key.
    let in_use = (directory.counts().0 > 0).then(|| directory.wrapping_key());
    let missing = in_use.filter(|in_use| !keys.ring().numbers().any(|held| held == *in_use));
    missing.or(unopened.map(|(_, key)| key.under))
}

/// The key for lack of which a node must not start. Its directory may be from before an old key was dropped, so it gets some
/// time to catch up.
pub(crate) async fn lacking_at_start(
    log: &dyn ReplicatedLog,
    keys: &ClusterKeys,
    reads_first: bool,
) -> Option<KeyNumber> {
    let until = Instant::now() + CATCHING_UP;
    if reads_first {
        // If the log cannot be read now, the alarm is left.
        let _ = timeout_at(until, log.read_barrier()).await;
    }
    loop {
        let directory = log.directory().clone();
        let number = lacking(&directory, keys)?;
        if Instant::now() >= until || keys.ring().numbers().all(|held| held <= number) {
            return Some(number);
        }
        tokio::time::sleep(RECHECK).await;
    }
}

/// Raises an alarm while this node lacks the key-encryption key in use, for instance after it has joined with an older
/// `cluster.key`. Such a node cannot release content keys, so it also transfers the leadership.
/// Never returns.
pub(crate) async fn watch(consensus: Arc<dyn ReplicatedLog>, alarms: Alarms, keys: SharedKeys) {
    loop {
        let number = consensus.directory().wrapping_key();
        let is_missing = !keys.get().ring().numbers().any(|held| held == number);
        let reason = format!(
            "key-encryption key {number} is in use, and cluster.key does not have it: copy the file from another node"
        );
        alarms.set(Alarm::Keys, is_missing.then_some(reason));
        if is_missing && consensus.leads() {
            // This may fail if no other node can take over. It is repeated as long as this node leads.
            let _ = consensus.transfer(None).await;
        }
        tokio::time::sleep(LOOK).await;
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn keys_are_added_and_taken_away_while_they_are_not_in_use() {
        let first = ClusterKeys::from_secret([1; 32]);
        let shared = SharedKeys::new(first.clone());
        let mut both = first.clone();
        both.add_key(&mut rand_chacha::ChaCha20Rng::seed_from_u64(1));
        let first_is_used = |number| number == 1;
        assert_eq!(shared.replace(both.clone(), first_is_used), Ok(true));
        assert_eq!(shared.replace(both, first_is_used), Ok(false));
        assert_eq!(shared.get().ring().numbers().collect::<Vec<_>>(), [1, 2]);
        let mut other = first.clone();
        other.add_key(&mut rand_chacha::ChaCha20Rng::seed_from_u64(2));
        assert_eq!(shared.replace(other, first_is_used), Err(KeysRefused::Differs { number: 2 }));
        let in_use = Err(KeysRefused::InUse { number: 2 });
        assert_eq!(shared.replace(first.clone(), |number| number == 2), in_use);
        assert_eq!(shared.replace(first, first_is_used), Ok(true));
        let stranger = ClusterKeys::from_secret([2; 32]);
        assert_eq!(shared.replace(stranger, first_is_used), Err(KeysRefused::OtherCluster));
    }
}
