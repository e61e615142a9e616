//! Grants as earlier versions have written them to the log. They differ from today's grants in whom they notify, and in
//! what they record.

use serde::{Deserialize, Serialize};
use veil_types::RequestId;

use super::{Execute, set_grant::SetGrant};
use crate::{Applied, Directory, Permission, SetGroupGrant};

/// The viewer is always notified. Revoking creates a grant of 0 views if the user has none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetGrantEarlier(pub SetGrant);

impl Execute for SetGrantEarlier {
    fn permission(&self) -> Permission<'_> {
        self.0.permission()
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        directory.grant_and_tell(self.0)
    }
}

/// Revoking creates a grant of 0 views if the user has none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetGrantAlwaysRecorded(pub SetGrant);

impl Execute for SetGrantAlwaysRecorded {
    fn permission(&self) -> Permission<'_> {
        self.0.permission()
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        directory.grant_and_tell_change(self.0)
    }
}

/// Nobody is notified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetGroupGrantEarlier(pub SetGroupGrant);

impl Execute for SetGroupGrantEarlier {
    fn permission(&self) -> Permission<'_> {
        self.0.permission()
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        directory.give_group_views(&self.0).map(|(effect, _)| effect)
    }
}
