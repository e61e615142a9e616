//! The user's images that the directory lacks, and that keepers still hold.

use std::collections::BTreeMap;

use veil_client::ClientError;
use veil_directory::extension::recovery::Undelete;
use veil_types::{ImageId, UserName};
use veil_wire::client::inventory::Recoverable;

use crate::{LoggedIn, UserError};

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
                    });
                    // One keeper's proof of the deletion is enough.
                    copy.until_ms = copy.until_ms.or(until_ms);
                }
            }
        }
        Ok(found.into_values().collect())
    }

    /// Whether one of these images came back from a keeper, and so has lost the record of its revocations.
    pub(crate) async fn has_recovered(&self, images: &[ImageId]) -> Result<bool, ClientError> {
        Ok(self.sharing(images).await?.iter().any(|one| one.details.revision >= Undelete::MIN_REVISION))
    }

    /// Registers the image again, without viewers. The user's peer then fetches its file.
    #[doc(hidden)]
    pub async fn undelete(&self, copy: &KeptCopy) -> Result<(), UserError> {
        self.client.execute(copy.undelete.clone()).timeout(self.timeout).await?;
        Ok(self.journal().store_receipt(&copy.undelete.receipt)?)
    }
}
