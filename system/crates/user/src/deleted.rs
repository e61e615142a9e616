//! What this device keeps of the user's deleted images, so that they can be undeleted without a keeper.
//!
//! Each has a file `journal/NAME/deleted/ID` with its [`Undelete`] command as JSON. Only the cluster can open the key in it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
    time::UNIX_EPOCH,
};

use veil_client::ClientError;
use veil_directory::{
    MAX_RECORDS,
    extension::{
        receipt::Receipts,
        recovery::{RecoveryRecords, Undelete},
    },
};
use veil_env::{FileError, os_error::with_causes, system_clock};
use veil_types::ImageId;

use crate::{
    KeptCopy, LoggedIn,
    journal::{Noted, write},
    removed,
};

/// How long a deleted image can be undeleted, milliseconds.
pub const RETENTION_MS: u64 = veil_directory::extension::old_keys::TRASH_MS;

impl LoggedIn {
    fn deleted_file(&self, image: ImageId) -> PathBuf {
        self.journal().deleted().join(image.to_string())
    }

    /// Stores what undoes the deletion of these own images. Returns those for which that is not possible, because the
    /// cluster runs 0.1.6 or the disk is full.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn prepare_undelete(&self, images: &[ImageId]) -> Result<Vec<ImageId>, ClientError> {
        let (owner, journal, mut unprepared) = (|| self.user.clone(), self.journal(), Vec::new());
        for images in images.chunks(MAX_RECORDS) {
            let question = Receipts { owner: owner(), images: images.to_vec() };
            let receipts = self.client.query(question).timeout(self.timeout).await?;
            let question = RecoveryRecords { keeper: owner(), owner: owner(), images: images.to_vec() };
            let mut records = BTreeMap::from_iter(self.client.query(question).timeout(self.timeout).await?);
            for receipt in receipts {
                let image = receipt.image;
                journal.record(Noted::LastTitle(image, receipt.title.clone()));
                let is_stored = records.remove(&image).is_some_and(|record| {
                    write(
                        &self.deleted_file(image),
                        &Undelete { owner: owner(), record, receipt, since_ms: None },
                    )
                    .inspect_err(|error| tracing::debug!("{}", with_causes(error)))
                    .is_ok()
                });
                unprepared.extend((!is_stored).then_some(image));
            }
        }
        Ok(unprepared)
    }

    /// [Prepares](Self::prepare_undelete) the deletion of own images, and returns those that no keeper could bring back either.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn prepare_deletion(&self, own: &[ImageId]) -> Result<Vec<ImageId>, ClientError> {
        let mut unprepared = self.prepare_undelete(own).await?;
        if !unprepared.is_empty() {
            let keepers = self.look_for_copies().await?.keepers;
            unprepared.retain(|image| {
                !keepers.values().any(|seen| seen.is_verified() && seen.images.contains(image))
            });
        }
        Ok(unprepared)
    }

    /// The images that have such a file, and until when. Deletes the files whose time is over.
    pub fn undeletable(&self) -> BTreeMap<ImageId, u64> {
        let read = |entry: fs::DirEntry| {
            let image = entry.file_name().to_str()?.parse().ok()?;
            let written = entry.metadata().ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
            let until_ms = written.as_millis() as u64 + RETENTION_MS;
            // A file that cannot be deleted still works.
            (until_ms > system_clock()() || self.forget_deleted(image).is_err()).then_some((image, until_ms))
        };
        fs::read_dir(self.journal().deleted()).into_iter().flatten().flatten().filter_map(read).collect()
    }

    /// After this, only a keeper can bring the image back.
    ///
    /// # Errors
    /// If its file cannot be deleted.
    pub fn forget_deleted(&self, image: ImageId) -> Result<(), FileError> {
        removed(&self.deleted_file(image), |path| fs::remove_file(path))
    }

    /// The images that this device can undelete by itself.
    pub(crate) async fn deleted_here(&self) -> Result<Vec<KeptCopy>, ClientError> {
        let undeletable = self.undeletable();
        if undeletable.is_empty() {
            return Ok(Vec::new());
        }
        // A deletion may have failed, or another device may have undone it.
        let listed = BTreeSet::from_iter(self.own_images().await?.iter().map(|line| line.image));
        let read = |(image, until_ms): (ImageId, u64)| {
            Some(KeptCopy {
                undelete: serde_json::from_slice(&fs::read(self.deleted_file(image)).ok()?).ok()?,
                keeper: self.user.clone(),
                is_keeper: true,
                until_ms: Some(until_ms),
                has_last_title: false,
            })
        };
        Ok(undeletable.into_iter().filter(|(image, _)| !listed.contains(image)).filter_map(read).collect())
    }
}
