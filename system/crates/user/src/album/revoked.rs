//! Tells revoked grants from those that were used up. The directory has no views left for both.

use std::{fs, path::PathBuf};

use veil_directory::Grant;
use veil_types::ImageId;

use crate::{Queue, QueuedChange, UserOrGroup, device::hint::write_hint, removed};

impl Queue {
    fn revoked_hint(&self, image: ImageId, whom: &UserOrGroup) -> PathBuf {
        self.hints.join(format!("{image}.{whom}.revoked"))
    }

    /// Remembers a revocation that the cluster has made, or forgets the one that a grant has undone. Call it for changes
    /// that were not [submitted](crate::LoggedIn::submit). A failure is only reported.
    pub fn note_done(&self, change: &QueuedChange) {
        let Some((image, whom, views)) = change.views_set() else { return };
        let hint = self.revoked_hint(image, &whom);
        if views == 0 {
            write_hint(&hint, "");
        } else if let Err(error) = removed(&hint, |path| fs::remove_file(path)) {
            veil_env::warn!("{}", veil_env::os_error::with_causes(&error));
        }
    }

    /// Whether a grant is known to be revoked: it was never used, or its revocation was made or waits on this device.
    pub(crate) fn is_revoked(&self, image: ImageId, whom: &UserOrGroup, grant: Grant) -> bool {
        let revocation = Some((image, whom.clone(), 0));
        let waits =
            || self.waiting().is_ok_and(|all| all.iter().any(|one| one.change.views_set() == revocation));
        grant.left == 0 && (grant.used == 0 || self.revoked_hint(image, whom).is_file() || waits())
    }
}
