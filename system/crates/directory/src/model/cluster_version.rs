//! The cluster version, which says what the log and snapshots may contain, so that every member can read them.

use veil_types::VersionRange;

/// The cluster versions that this program supports. Every log begins with the first.
///
/// 1. All commands and sections before the next.
/// 2. [`RaiseClusterVersion`](crate::RaiseClusterVersion), and the section that holds the version.
/// 3. The first commands and questions of `extension`, and their sections.
/// 4. Recovery records, undeleting, and the detection of rollbacks.
/// 5. Keepers that leave, and the record of the last backup.
/// 6. Revocations and blocks that also end views through groups, views that a restore holds, and the record of deletions.
pub const CLUSTER_VERSIONS: VersionRange = VersionRange { oldest: 1, newest: 6 };

/// The cluster version of the previous release. Clients' commands wait until a cluster has risen to it.
pub const PREVIOUS_CLUSTER_VERSION: u16 = 5;

/// The cluster has a version that this program does not support.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the cluster has version {0}, and this program supports {CLUSTER_VERSIONS}: upgrade the program")]
pub struct NewerCluster(pub u16);

impl NewerCluster {
    pub(crate) fn check(version: u16) -> Result<(), Self> {
        if version <= CLUSTER_VERSIONS.newest { Ok(()) } else { Err(Self(version)) }
    }
}
