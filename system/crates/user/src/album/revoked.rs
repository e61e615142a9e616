//! Remembers revocations on this device, because the directory records only those from cluster version 3 on, and
//! none of a grant that a restore has lost.

use std::{collections::BTreeSet, fs, path::PathBuf};

use veil_client::ClientError;
use veil_directory::{Change, Grant, extension::album::Ending};
use veil_env::system_clock;
use veil_types::ImageId;

use super::access::PhotoGrant;
use crate::{
    LoggedIn, Queue, QueuedChange, Revocation, UserOrGroup, device::hint::write_hint, journal::Noted, removed,
};

/// How long after a restore the operator may still replace it by one from a newer backup, milliseconds.
const RECENT_MS: u64 = 30 * 24 * 3_600_000;

impl QueuedChange {
    /// The change of the directory, if this one revokes a grant.
    pub(crate) fn as_revocation(&self) -> Option<Change> {
        match self {
            Self::Grant(set) | Self::End(set) if set.views == 0 => Some(set.clone().into()),
            Self::GroupGrant(set) if set.views == 0 => Some(set.clone().into()),
            _ => None,
        }
    }
}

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
            tracing::warn!("{}", veil_env::os_error::with_causes(&error));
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

impl LoggedIn {
    /// A folder with an empty file for each viewer.
    fn unrecorded_hints(&self, image: ImageId) -> PathBuf {
        self.hints().join(format!("{image}.unrecorded"))
    }

    fn unrecorded(&self, image: ImageId) -> Vec<UserOrGroup> {
        let files = fs::read_dir(self.unrecorded_hints(image)).into_iter().flatten().flatten();
        files.filter_map(|file| file.file_name().to_str()?.parse().ok()).collect()
    }

    /// Remembers a revocation that counts for as long as the directory has no such grant.
    pub(crate) fn note_unrecorded(&self, image: ImageId, whom: &UserOrGroup) {
        write_hint(&self.unrecorded_hints(image).join(whom.to_string()), "");
    }

    /// Remembers the revocations among these changes. Their grants may be lost by the time the cluster gets them.
    pub(crate) fn note_wanted(&self, changes: &[QueuedChange]) {
        let revoked = Vec::from_iter(
            changes.iter().filter_map(QueuedChange::views_set).filter(|(.., views)| *views == 0),
        );
        if revoked.is_empty() {
            return;
        }
        let made = self.journalled_grants(&Vec::from_iter(revoked.iter().map(|(image, ..)| *image)));
        // After a restore, another device may have made the grant.
        let was_restored = self.was_restored_since(0);
        for (image, whom, _) in revoked {
            if was_restored || made.contains(&(image, whom.clone())) {
                self.note_unrecorded(image, &whom);
            }
        }
    }

    /// Whether this device knows of a restore at this time or later.
    pub(crate) fn was_restored_since(&self, since_ms: u64) -> bool {
        self.journal().state().is_ok_and(|state| state.restores.iter().any(|one| one.at_ms >= since_ms))
    }

    /// Journals revocations that found nothing to revoke in a restored directory. The operator may yet restore a newer backup,
    /// which has what they were meant for.
    pub(crate) fn note_ineffective(&self, changes: impl IntoIterator<Item = Change>) {
        if self.was_restored_since(system_clock()().saturating_sub(RECENT_MS)) {
            let journal = self.journal();
            changes.into_iter().for_each(|change| journal.record(Noted::Ineffective(Box::new(change))));
        }
    }

    /// Whether an image may have been taken back from somebody whom its grants do not name.
    pub async fn has_lost_revocations(&self, image: ImageId) -> Result<bool, ClientError> {
        self.ensure_revocations_hold().await?;
        let grants = self.photo_grants(&[image]).await?;
        let is_lost = |whom: &UserOrGroup| grants.iter().all(|grant| grant.whom != *whom);
        Ok(self.unrecorded(image).iter().any(is_lost)
            || self.has_recovered(&[image]).await?
            || self.is_held().await?)
    }

    /// The grants of these images, and the revoked ones that only this device knows.
    pub(crate) async fn remembered_grants(&self, images: &[ImageId]) -> Result<Vec<PhotoGrant>, ClientError> {
        let mut grants = self.photo_grants(images).await?;
        for &image in images {
            for whom in self.unrecorded(image) {
                if !grants.iter().any(|grant| grant.image == image && grant.whom == whom) {
                    grants.push(PhotoGrant { image, whom, left: 0, ending: Some(Ending::Revoked) });
                }
            }
        }
        Ok(grants)
    }
}
