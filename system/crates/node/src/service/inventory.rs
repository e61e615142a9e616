//! Takes the inventories of keepers and devices, and shows them to the owners of the images.

use std::ops::Bound::{Excluded, Unbounded};

use veil_crypto::identity::SessionId;
use veil_directory::{
    MAX_RECORDS, PAGE_LIMIT,
    extension::{receipt::Receipt, recovery::Undelete},
};
use veil_types::{ImageId, UserName};
use veil_wire::client::{
    Answer, ServiceError,
    extension::pack,
    inventory::{HeldCopy, InventoryRequest, Recoverable, Summary, Update, Updated},
};

use super::{ClientService, admission::Principal, presence::Asking};

impl ClientService {
    pub(super) async fn inventory(&self, principal: &Principal, request: InventoryRequest) -> Answer {
        let Asking { user, session, .. } = self.reading(principal).await?;
        let packed = match request {
            InventoryRequest::Update(update) => pack(&self.update_inventory(&user, session, update)),
            InventoryRequest::List => pack(&self.summaries(&user)),
            InventoryRequest::Intact(holder, after) => {
                let inventories = self.inventories.lock();
                let found = inventories.get(&user, holder, self.began.elapsed()).into_iter();
                let next =
                    found.flat_map(|one| one.intact.range((after.map_or(Unbounded, Excluded), Unbounded)));
                pack(&Vec::from_iter(next.take(PAGE_LIMIT)))
            }
            InventoryRequest::Recoverable(holder, after) => pack(&self.recoverable(&user, holder, after)),
        };
        packed.map_err(|error| ServiceError::Internal(error.to_string()))
    }

    fn update_inventory(&self, user: &UserName, session: SessionId, mut update: Update) -> Updated {
        let (directory, keys, owner) =
            (self.consensus.directory().clone(), self.keys.get(), update.owner.clone());
        let is_holder = *user == owner || directory.keeps(user, &owner);
        for (image, copy) in &mut update.changes {
            let listed = directory.image(*image);
            *copy = copy.take().filter(|copy| match copy {
                HeldCopy::Intact => is_holder && listed.is_some_and(|listed| listed.owner == owner),
                // A restore may have lost that the user is a keeper, but the record proves it.
                HeldCopy::Unlisted(record, _) => {
                    listed.is_none()
                        && record
                            .open(&directory, &keys, &owner)
                            .is_some_and(|receipt| receipt.image == *image)
                }
            });
        }
        let is_news = update.base != Some(update.version)
            && ((is_holder && update.is_complete) || update.changes.iter().any(|(_, copy)| copy.is_some()));
        let is_applied = self.inventories.lock().update(user, session, update, self.began.elapsed());
        if is_news {
            self.mailboxes.lock().notify(&owner, self.began.elapsed());
        }
        Updated { is_applied, listed: if is_holder { directory.usage(&owner).images } else { 0 } }
    }

    fn summaries(&self, owner: &UserName) -> Vec<Summary> {
        let directory = self.consensus.directory().clone();
        let lives = self.living();
        let (keeps, inventories) = (directory.keepers_of(owner), self.inventories.lock());
        let all = inventories.of(owner, self.began.elapsed()).map(|(session, one)| Summary {
            user: one.user.clone(),
            session,
            version: one.is_complete.then_some(one.version),
            is_keeper: keeps(&one.user),
            has_recoverable: !one.unlisted.is_empty(),
        });
        let matters = |one: &Summary| one.is_keeper || one.has_recoverable || one.user == *owner;
        all.filter(|one| matters(one) && lives(one.session)).take(PAGE_LIMIT).collect()
    }

    fn recoverable(&self, owner: &UserName, holder: SessionId, after: Option<ImageId>) -> Vec<Recoverable> {
        let (directory, keys) = (self.consensus.directory().clone(), self.keys.get());
        let inventories = self.inventories.lock();
        let Some(inventory) = inventories.get(owner, holder, self.began.elapsed()) else { return Vec::new() };
        // The operator may have dropped its key-encryption key.
        let is_usable = |receipt: &Receipt| keys.ring().unwrap(receipt.image, &receipt.key).is_ok();
        let next = inventory.unlisted.range((after.map_or(Unbounded, Excluded), Unbounded));
        let opened = next.filter(|(image, _)| directory.image(**image).is_none()).filter_map(
            |(_, (record, until_ms))| {
                let undelete = Undelete {
                    owner: owner.clone(),
                    record: record.clone(),
                    receipt: record.open(&directory, &keys, owner).filter(is_usable)?,
                    since_ms: None,
                };
                Some(Recoverable { undelete, until_ms: *until_ms })
            },
        );
        opened.take(MAX_RECORDS).collect()
    }
}
