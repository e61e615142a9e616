//! The user's images that the directory lacks, and that keepers or this device still hold.

use std::collections::{BTreeMap, BTreeSet};

use veil_client::ClientError;
use veil_directory::{PAGE_LIMIT, extension::recovery::Undelete};
use veil_types::{ImageId, UserName};
use veil_wire::client::{inventory::Recoverable, rendezvous::CopyState};

use crate::{LoggedIn, UserError, lists::all, split_title};

/// A copy of an image that was deleted, or lost in a restore.
#[derive(Debug, Clone)]
pub struct KeptCopy {
    /// The command that brings it back. Its receipt has the id and the title.
    pub undelete: Undelete,
    /// Who has it: a keeper, or the owner on this device.
    pub keeper: UserName,
    /// Whether that user is still a keeper. Otherwise the file cannot be fetched until they are added again.
    pub is_keeper: bool,
    /// When it is erased, if it is known to be deleted. Milliseconds since the Unix epoch.
    pub until_ms: Option<u64>,
    /// Whether its title is the one that it had last. A keeper's record may be from before a move to another album.
    pub has_last_title: bool,
}

impl LoggedIn {
    /// One copy of each such image, of those that this device has deleted or whose keepers are online.
    pub async fn kept_copies(&self) -> Result<Vec<KeptCopy>, ClientError> {
        let mut holders = self.inventories().await?;
        holders.sort_by_key(|holder| !holder.is_keeper);
        let mut found = BTreeMap::new();
        for holder in holders.into_iter().filter(|holder| holder.has_recoverable) {
            let mut after = None;
            loop {
                let page = self.client.recoverable(holder.session, after).timeout(self.timeout).await?;
                let Some(last) = page.last() else { break };
                after = Some(last.undelete.receipt.image);
                for Recoverable { undelete, until_ms } in page {
                    let (keeper, is_keeper) = (holder.user.clone(), holder.is_keeper);
                    let copy = found.entry(undelete.receipt.image).or_insert(KeptCopy {
                        undelete,
                        keeper,
                        is_keeper,
                        until_ms,
                        has_last_title: false,
                    });
                    // One keeper's proof of the deletion is enough.
                    copy.until_ms = copy.until_ms.or(until_ms);
                }
            }
        }
        for copy in self.deleted_here().await? {
            let image = copy.undelete.receipt.image;
            // A keeper also has the file.
            if !found.get(&image).is_some_and(|kept| kept.is_keeper) {
                found.insert(image, copy);
            }
        }
        // Another device may have undeleted, moved and deleted it again.
        if !found.is_empty() && self.is_only_device().await? {
            for (image, title) in self.journal().last_titles().unwrap_or_default() {
                if let Some(copy) = found.get_mut(&image) {
                    (copy.undelete.receipt.title, copy.has_last_title) = (title, true);
                }
            }
        }
        Ok(found.into_values().collect())
    }

    /// Whether one of these images was undeleted, and so has lost the record of its revocations.
    pub(crate) async fn has_recovered(&self, images: &[ImageId]) -> Result<bool, ClientError> {
        Ok(self.sharing(images).await?.iter().any(|one| one.details.revision >= Undelete::MIN_REVISION))
    }

    /// Registers the image again, without viewers. It is in the album that it had when it was deleted, or else in none.
    pub async fn undelete(&self, copy: &KeptCopy) -> Result<(), UserError> {
        let mut undelete = copy.undelete.clone();
        if !copy.has_last_title {
            undelete.receipt.title = split_title(&copy.undelete.receipt.title).1.to_owned();
        }
        let receipt = undelete.receipt.clone();
        self.client.execute(undelete).timeout(self.timeout).await?;
        self.journal().store_receipt(&receipt)?;
        self.forget_deleted(receipt.image)?;
        Ok(())
    }

    /// Those of these images that a peer offers now, or has verified.
    pub async fn offered_now(&self, images: &BTreeSet<ImageId>) -> Result<BTreeSet<ImageId>, ClientError> {
        let (mut offered, mut is_partial) = (BTreeSet::new(), false);
        for page in Vec::from_iter(images.iter().copied()).chunks(PAGE_LIMIT) {
            let (recipients, _) = self.client.recipients(page.to_vec()).timeout(self.timeout).await?;
            for (image, recipients) in page.iter().zip(recipients) {
                offered.extend(recipients.iter().any(|one| one.state == CopyState::Held).then_some(image));
                is_partial |= recipients.iter().any(|one| one.state == CopyState::Unknown);
            }
        }
        // A peer announces only its newest images.
        for holder in if is_partial { self.inventories().await? } else { Vec::new() } {
            let page = async |after: Option<&ImageId>| {
                self.client.intact_copies(holder.session, after.copied()).timeout(self.timeout).await
            };
            offered.extend(all(page).await?.into_iter().filter(|image| images.contains(image)));
        }
        Ok(offered)
    }
}
