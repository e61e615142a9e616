//! The [inventories](veil_wire::client::inventory) that peers have sent to this leader. It does no I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use veil_crypto::identity::SessionId;
use veil_directory::extension::recovery::RecoveryRecord;
use veil_types::{ImageId, UserName};
use veil_wire::client::inventory::{HeldCopy, INVENTORY_LIFETIME, Update};

/// The memory for all inventories, and for those that one user has sent, bytes. Further copies are not counted.
const MAX_BYTES: usize = 256 << 20;
const MAX_BYTES_OF_USER: usize = 32 << 20;
/// About how much an id takes, and a record or an empty inventory, bytes.
const ID_BYTES: usize = 40;
const RECORD_BYTES: usize = 800;
/// How often expired inventories are removed.
const SWEEP: Duration = Duration::from_secs(10);

/// What one peer holds of one owner's images.
pub(crate) struct Inventory {
    pub(crate) user: UserName,
    pub(crate) version: u128,
    pub(crate) is_complete: bool,
    pub(crate) intact: BTreeSet<ImageId>,
    pub(crate) unlisted: BTreeMap<ImageId, (RecoveryRecord, Option<u64>)>,
    expires: Duration,
}

impl Inventory {
    fn bytes(&self) -> usize {
        ID_BYTES * self.intact.len() + RECORD_BYTES * (1 + self.unlisted.len())
    }
}

#[derive(Default)]
pub(crate) struct Inventories {
    /// By owner and holder.
    all: BTreeMap<(UserName, SessionId), Inventory>,
    bytes: usize,
    bytes_of: BTreeMap<UserName, usize>,
    swept: Duration,
}

impl Inventories {
    /// Returns `false` if the peer has to start again.
    pub(crate) fn update(
        &mut self,
        user: &UserName,
        session: SessionId,
        update: Update,
        now: Duration,
    ) -> bool {
        self.sweep(now);
        let Update { owner, base, version, changes, is_complete } = update;
        let key = (owner, session);
        let (intact, unlisted) = match (self.remove(&key), base) {
            (_, None) => Default::default(),
            // A retry finds its own version.
            (Some(old), Some(base)) if [base, version].contains(&old.version) => (old.intact, old.unlisted),
            _ => return false,
        };
        // A peer begins with its own. After a restart, it may not even know whom it has kept for.
        if base.is_none() && key.0 == *user && self.bytes_of.get(user).is_some_and(|bytes| *bytes > 0) {
            for earlier in Vec::from_iter(self.all.keys().filter(|(_, holder)| *holder == session).cloned()) {
                self.remove(&earlier);
            }
        }
        let own = self.bytes_of.get(user).copied().unwrap_or(0);
        let room = MAX_BYTES.saturating_sub(self.bytes).min(MAX_BYTES_OF_USER.saturating_sub(own));
        let expires = now + INVENTORY_LIFETIME;
        let mut new = Inventory { user: user.clone(), version, is_complete, intact, unlisted, expires };
        for (image, copy) in changes {
            new.intact.remove(&image);
            new.unlisted.remove(&image);
            match copy.filter(|_| new.bytes() + RECORD_BYTES <= room) {
                Some(HeldCopy::Intact) => _ = new.intact.insert(image),
                Some(HeldCopy::Unlisted(record, until_ms)) => {
                    _ = new.unlisted.insert(image, (record, until_ms));
                }
                None => {}
            }
        }
        if new.bytes() > room {
            return false;
        }
        self.bytes += new.bytes();
        self.bytes_of.insert(user.clone(), own + new.bytes());
        self.all.insert(key, new);
        true
    }

    /// The inventories of an owner's images.
    pub(crate) fn of(
        &self,
        owner: &UserName,
        now: Duration,
    ) -> impl Iterator<Item = (SessionId, &Inventory)> {
        let (first, last) = SessionId::BOUNDS;
        let all = self.all.range((owner.clone(), first)..=(owner.clone(), last));
        all.filter(move |(_, one)| now < one.expires).map(|((_, session), one)| (*session, one))
    }

    pub(crate) fn get(&self, owner: &UserName, holder: SessionId, now: Duration) -> Option<&Inventory> {
        self.all.get(&(owner.clone(), holder)).filter(|one| now < one.expires)
    }

    fn remove(&mut self, key: &(UserName, SessionId)) -> Option<Inventory> {
        let old = self.all.remove(key)?;
        self.bytes -= old.bytes();
        self.bytes_of.entry(old.user.clone()).and_modify(|bytes| *bytes -= old.bytes());
        Some(old)
    }

    fn sweep(&mut self, now: Duration) {
        if now >= self.swept + SWEEP {
            self.swept = now;
            let expired = self.all.iter().filter(|(_, one)| one.expires <= now);
            for key in Vec::from_iter(expired.map(|(key, _)| key.clone())) {
                self.remove(&key);
            }
            self.bytes_of.retain(|_, bytes| *bytes > 0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_apply_to_their_base_until_the_inventory_expires() {
        let (mut all, anna, session) =
            (Inventories::default(), "anna".parse::<UserName>().unwrap(), SessionId::BOUNDS.0);
        for (base, version, now, expected) in [
            (None, 1, Duration::ZERO, Some(1)),
            (Some(1), 2, Duration::ZERO, Some(2)),
            (Some(1), 2, Duration::ZERO, Some(2)),
            (Some(7), 8, Duration::ZERO, None),
            (None, 9, Duration::ZERO, Some(1)),
            (Some(9), 10, INVENTORY_LIFETIME, None),
        ] {
            let changes = vec![(ImageId(version), Some(HeldCopy::Intact))];
            let update = Update { owner: anna.clone(), base, version, changes, is_complete: true };
            assert_eq!(all.update(&anna, session, update, now), expected.is_some());
            assert_eq!(all.get(&anna, session, now).map(|one| one.intact.len()), expected);
        }
        assert_eq!(all.bytes, 0);
    }
}
