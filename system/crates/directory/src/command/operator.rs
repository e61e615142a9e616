//! Maintenance: quotas, the directory's clock, rotating the cluster's key, and restoring a backup.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{KeyNumber, WrappedKey};
use veil_types::{ImageId, RequestId, codec::untrusted};

use super::Execute;
use crate::{Applied, Directory, Effect, MAX_RECORDS, Permission, Quota, Record, UserRequest, at_most};

/// Sets quotas. Only operators may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetQuotas {
    /// The quotas to set. All others stay as they are.
    pub set: Vec<(Quota, u64)>,
    /// Whether to do this only if no quotas were ever set. The node that founds a cluster does so.
    pub founding: bool,
}

impl UserRequest for SetQuotas {
    const NAME: &'static str = "set_quotas";
    type Reply = ();
}

impl Execute for SetQuotas {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let SetQuotas { set, founding } = self;
        at_most("number of quotas", set.len() as u64, Quota::ALL.len() as u64)?;
        if founding && directory.quotas.is_some() {
            return Ok(Effect::Done);
        }
        let mut quotas = directory.quotas();
        for (quota, limit) in set {
            *quotas.get_mut(quota) = limit;
        }
        quotas.check()?;
        directory.quotas = Some(quotas);
        Ok(Effect::Done)
    }
}

/// The request to set the directory's clock to the leader's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockCorrection;

impl UserRequest for ClockCorrection {
    const NAME: &'static str = "set_clock";
    /// What the clock showed before and what it shows now, in milliseconds since the Unix epoch.
    type Reply = (u64, u64);
}

/// Sets the directory's clock, forwards or backwards, after a leader has written a wrong time to the log.
/// Only operators may do this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetClock {
    /// The time according to the leader, in milliseconds since the Unix epoch.
    pub clock_ms: u64,
}

impl Execute for SetClock {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let SetClock { clock_ms } = self;
        let was_ms = std::mem::replace(&mut directory.clock_ms, clock_ms);
        // Commands will be applied in those times now, and must not look like the proof of a rollback.
        directory.gaps = directory.gaps.iter().copied().filter(|gap| gap.at_ms <= clock_ms).collect();
        Ok(Effect::ClockSet { was_ms, clock_ms })
    }
}

/// The maximum number of content keys in one [`Rewrap`].
pub const MAX_REWRAPPED: usize = 256;

/// Puts a key-encryption key into use, and replaces content keys that were wrapped with older ones. Only operators may
/// do this; the leader prepares it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewrap {
    /// The number of the key-encryption key.
    pub under: KeyNumber,
    /// Content keys, wrapped with it.
    pub keys: Vec<(ImageId, WrappedKey)>,
}

impl Execute for Rewrap {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let Rewrap { under, keys } = self;
        at_most("number of rewrapped keys", keys.len() as u64, MAX_REWRAPPED as u64)?;
        // The number never decreases, because retired keys may be deleted.
        directory.wrapping_key = directory.wrapping_key.max(under);
        let mut count = 0;
        directory.work.touch(keys.len());
        for (id, key) in keys {
            if let Ok(image) = directory.image_mut(id)
                && image.key.under < key.under
            {
                image.key = key;
                count += 1;
            }
        }
        Ok(Effect::Rewrapped { count })
    }
}

/// Inserts records that do not exist yet: all of them, or none. Only operators may do this. Existing records must be
/// identical, so the same records can be restored twice. The quotas of single users do not apply, those of the cluster
/// do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restore {
    /// Users come before records about them, and groups before images that are granted to them.
    #[serde(deserialize_with = "untrusted::list::<_, _, { 2 * MAX_RECORDS }>")]
    pub records: Vec<Record>,
}

impl UserRequest for Restore {
    const NAME: &'static str = "restore";
    /// The number of records that did not exist yet.
    type Reply = u64;
}

impl Execute for Restore {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let (after, count) = directory.with(self.records)?;
        let quotas = after.quotas();
        Quota::Users.check(None, after.users.len() as u64, quotas.users)?;
        Quota::Bytes.check(None, after.index.accounts.bytes(), quotas.bytes)?;
        *directory = after;
        Ok(Effect::Restored { count })
    }
}
