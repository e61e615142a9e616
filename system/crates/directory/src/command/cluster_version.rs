//! Raising the cluster version, and what it allows.

use serde::{Deserialize, Serialize};
use veil_types::RequestId;

use super::Execute;
use crate::{Applied, Directory, Effect, Permission, Refusal, at_least, refusal::VERSION_FIELD};

/// Raises the cluster version, for good. The leader gives this command when all members support the version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaiseClusterVersion {
    /// The new version. A lower one changes nothing.
    pub to: u16,
}

impl Execute for RaiseClusterVersion {
    fn permission(&self) -> Permission<'_> {
        Permission::Node
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        if (4..6).contains(&directory.cluster_version) && self.to >= 6 {
            directory.assume_deletions();
        }
        let begins_to_hold = directory.cluster_version < 6 && self.to >= 6;
        directory.cluster_version = directory.cluster_version.max(self.to);
        if begins_to_hold {
            directory.hold_unfinished_load();
        }
        Ok(Effect::Done)
    }
}

impl Directory {
    /// The version of the cluster. A command whose effect differs between versions asks for it.
    pub fn cluster_version(&self) -> u16 {
        self.cluster_version
    }

    /// Refuses a request that needs a higher cluster version.
    pub fn require_version(&self, version: u16) -> Result<(), Refusal> {
        at_least(VERSION_FIELD, self.cluster_version.into(), version.into())
    }
}

impl Refusal {
    /// Whether the request needs a higher cluster version.
    pub fn needs_upgrade(&self) -> bool {
        matches!(self, Self::TooLittle { field, .. } if field == VERSION_FIELD)
    }
}
