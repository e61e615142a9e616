use serde::{Deserialize, Serialize};
use veil_types::{RequestId, codec::untrusted};

use super::Execute;
use crate::{Applied, Directory, Effect, MAX_RECORDS, Permission, Quota, Record, UserRequest};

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
