//! Tells revoked grants from those that were used up. The directory has no views left for both.

use std::{fs, path::PathBuf};

use veil_directory::Grant;
use veil_types::ImageId;

use crate::{LoggedIn, QueuedChange, UserOrGroup, removed};

impl LoggedIn {
    fn revoked_hint(&self, image: ImageId, whom: &UserOrGroup) -> PathBuf {
        self.hints().join(format!("{image}.{whom}.revoked"))
    }

    /// Remembers a change if it is a revocation. It counts from when it is wanted, because it may be queued.
    pub(crate) fn note_revocation(&self, change: &QueuedChange) {
        if let Some((image, whom, 0)) = change.views_set() {
            self.write_hint(&self.revoked_hint(image, &whom), "");
        }
    }

    /// Forgets the revocation that a change has undone.
    pub(crate) fn forget_revocation(&self, done: &QueuedChange) {
        if let Some((image, whom, 1..)) = done.views_set()
            && let Err(error) = removed(&self.revoked_hint(image, &whom), |path| fs::remove_file(path))
        {
            veil_env::warn!("{}", veil_env::os_error::with_causes(&error));
        }
    }

    /// Whether a grant is known to be revoked: it was never used, or was revoked on this device.
    pub(super) fn is_revoked(&self, image: ImageId, whom: &UserOrGroup, grant: Grant) -> bool {
        grant.left == 0 && (grant.used == 0 || self.revoked_hint(image, whom).is_file())
    }
}
