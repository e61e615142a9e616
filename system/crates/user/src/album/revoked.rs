//! Remembers revocations on this device, because the directory records only those from cluster version 3 on.

use std::{collections::BTreeSet, fs, path::PathBuf};

use veil_directory::{Grant, extension::album::Ending};
use veil_types::ImageId;

use crate::{Queue, QueuedChange, Revocation, UserOrGroup, device::hint::write_hint, removed};

impl Queue {
    fn revoked_hint(&self, image: ImageId, whom: &UserOrGroup) -> PathBuf {
        self.hints.join(format!("{image}.{whom}.revoked"))
    }

    /// Remembers a revocation that the cluster has made, or forgets the one that a grant has undone. Call it for changes
    /// that were not [submitted](crate::LoggedIn::submit). A failure is only reported.
    pub fn note_done(&self, change: &QueuedChange) {
        let Some((image, whom, views)) = change.views_set() else { return };
        match views {
            0 => write_hint(&self.revoked_hint(image, &whom), ""),
            _ => self.forget_revocation(image, &whom),
        }
    }

    fn forget_revocation(&self, image: ImageId, whom: &UserOrGroup) {
        if let Err(error) = removed(&self.revoked_hint(image, whom), |path| fs::remove_file(path)) {
            veil_env::warn!("{}", veil_env::os_error::with_causes(&error));
        }
    }

    /// Returns a function that tells why a grant has ended, if that is known. A revocation that waits in the queue counts.
    /// What the directory has recorded replaces the hint.
    pub(crate) fn endings(&self) -> impl Fn(ImageId, &UserOrGroup, Grant, Option<Ending>) -> Option<Ending> {
        let waiting = self.waiting().unwrap_or_default();
        let waiting: BTreeSet<_> = waiting.iter().filter_map(|one| one.change.views_set()).collect();
        let queued = self.revocations().unwrap_or_default();
        move |image, whom, grant, recorded| {
            let covers = |from: &Option<UserOrGroup>| from.as_ref().is_none_or(|from| from == whom);
            let is_queued = queued.iter().any(|one| match &one.change {
                Revocation::Views(images, from) => covers(from) && images.contains(&image),
                // Its photos are not known until it is carried out.
                Revocation::Album(_, from) => covers(from),
                _ => false,
            });
            if recorded.is_some() {
                self.forget_revocation(image, whom);
            }
            let is_revoked = is_queued
                || waiting.contains(&(image, whom.clone(), 0))
                || (grant.left == 0 && (grant.used == 0 || self.revoked_hint(image, whom).is_file()));
            is_revoked.then_some(Ending::Revoked).or(recorded)
        }
    }
}
