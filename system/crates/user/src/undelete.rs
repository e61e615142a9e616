//! The user's images that the directory lacks, and that keepers still hold.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use veil_client::ClientError;
use veil_directory::{
    PAGE_LIMIT,
    extension::{album::MovePhotos, receipt::Receipts, recovery::Undelete},
};
use veil_types::{ImageId, UserName};
use veil_wire::client::{inventory::Recoverable, rendezvous::CopyState};

use crate::{LoggedIn, UserError, lists::all, split_title};

/// How long a deletion waits for the title of its image.
const TITLE_TIMEOUT: Duration = Duration::from_secs(2);

/// A keeper's copy of an image that was deleted, or lost in a restore.
#[derive(Debug, Clone)]
pub struct KeptCopy {
    /// The command that brings it back. Its receipt has the id and the title.
    pub undelete: Undelete,
    /// Who has it.
    pub keeper: UserName,
    /// Whether that user is still a keeper. Otherwise the file cannot be fetched until they are added again.
    pub is_keeper: bool,
    /// When it is erased, if it is known to be deleted. Milliseconds since the Unix epoch.
    pub until_ms: Option<u64>,
    /// Whether its title is the one that it had last. A keeper's record may be from before a move to another album.
    pub has_last_title: bool,
}

impl LoggedIn {
    /// One copy of each such image, of those whose keepers are online.
    #[doc(hidden)]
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
        // Another device may have undeleted, moved and deleted it again.
        if !found.is_empty() && self.devices().await?.others().next().is_none() {
            for (image, title) in self.journal().last_titles().unwrap_or_default() {
                if let Some(copy) = found.get_mut(&image) {
                    (copy.undelete.receipt.title, copy.has_last_title) = (title, true);
                }
            }
        }
        Ok(found.into_values().collect())
    }

    /// A deletion must not wait for this, or fail for it.
    pub(crate) async fn title_before_deletion(&self, image: ImageId) -> Option<String> {
        let question = Receipts { owner: self.user.clone(), images: vec![image] };
        Some(self.client.query(question).timeout(self.timeout.min(TITLE_TIMEOUT)).await.ok()?.pop()?.title)
    }

    /// Whether one of these images came back from a keeper, and so has lost the record of its revocations.
    pub(crate) async fn has_recovered(&self, images: &[ImageId]) -> Result<bool, ClientError> {
        Ok(self.sharing(images).await?.iter().any(|one| one.details.revision >= Undelete::MIN_REVISION))
    }

    /// Registers the image again, without viewers. It is in the album that it had when it was deleted, or else in none.
    #[doc(hidden)]
    pub async fn undelete(&self, copy: &KeptCopy) -> Result<(), UserError> {
        let mut undelete = copy.undelete.clone();
        if !copy.has_last_title {
            undelete.receipt.title = split_title(&copy.undelete.receipt.title).1.to_owned();
        }
        let receipt = undelete.receipt.clone();
        self.client.execute(undelete).timeout(self.timeout).await?;
        self.journal().store_receipt(&receipt)?;
        // A leader of 0.1.5 takes the title from the record.
        let (image, album) = (receipt.image, split_title(&receipt.title).0);
        let listed = self.client.image(self.user.clone(), image).timeout(self.timeout).await?;
        if split_title(&listed.title).0 != album {
            let moved =
                MovePhotos { owner: self.user.clone(), images: vec![image], album: album.map(str::to_owned) };
            self.client.execute(moved).timeout(self.timeout).await?;
        }
        Ok(())
    }

    /// Those of these images that a peer offers now, or has verified.
    #[doc(hidden)]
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
