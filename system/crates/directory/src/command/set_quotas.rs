use serde::{Deserialize, Serialize};
use veil_types::RequestId;

use super::Execute;
use crate::{Applied, Directory, Effect, Permission, Quota, UserRequest, at_most};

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
