//! Raising the cluster version, and what it allows.

use serde::{Deserialize, Serialize};
use veil_types::RequestId;

use super::{Action, Execute};
use crate::{
    Applied, Directory, Effect, NewerCluster, Permission, Refusal, at_least, refusal::VERSION_FIELD,
};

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

impl Action {
    /// The cluster version that has introduced this command.
    pub fn cluster_version(&self) -> u16 {
        match self {
            Self::RaiseClusterVersion(_) => 2,
            Self::RecordEarlier(record) if !record.media.is_png_or_jpeg() => 2,
            Self::RecordImage(record) if !record.media.is_png_or_jpeg() => 2,
            Self::Restore(restore) if restore.records.iter().any(crate::Record::has_later_media) => 2,
            _ => 1,
        }
    }

    /// The version that the cluster must have before this is appended to the log.
    pub fn required_version(&self) -> u16 {
        match self {
            // The leader has asked every member instead.
            Self::RaiseClusterVersion(_) => 1,
            _ => self.cluster_version(),
        }
    }

    /// Checks that this program can go on after this command of the log.
    ///
    /// # Errors
    /// If it raises the cluster version too far. Later commands may be unknown, or mean something else.
    pub fn check_supported(&self) -> Result<(), NewerCluster> {
        match self {
            Self::RaiseClusterVersion(raise) => NewerCluster::check(raise.to),
            _ => Ok(()),
        }
    }
}

impl Directory {
    /// The version of the cluster. A command whose effect differs between versions asks for it.
    pub fn cluster_version(&self) -> u16 {
        self.cluster_version
    }

    /// Checks that all members can apply a command, before it is appended to the log.
    ///
    /// # Errors
    /// If the cluster version is too low.
    pub fn check_cluster_version(&self, action: &Action) -> Result<(), Refusal> {
        self.require_version(action.required_version())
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
