//! Images, and the notices and requests that wait for a user.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{KeyNumber, PublicKey, WrappedKey};
use veil_types::{GroupName, ImageId, Media, UserName};

use super::{PAGE_LIMIT, next_id};
use crate::{Ask, Directory, Grant, Image, Index, Posted, View};

/// An image in a list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Listing {
    pub image: ImageId,
    pub owner: UserName,
    /// The length of the original, in bytes.
    pub length: u64,
    /// The number of views that the user has left, directly and through groups; `None` for the owner.
    pub views_left: Option<u32>,
    /// The title; may be empty.
    pub title: String,
}

impl Listing {
    pub(crate) fn new(image: ImageId, record: &Image, views_left: Option<u32>) -> Self {
        let title = record.about.as_ref().map(|about| about.title.clone()).unwrap_or_default();
        Self { image, owner: record.owner.clone(), length: record.length, views_left, title }
    }
}

/// The details of an image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct ImageDetails {
    pub image: ImageId,
    pub owner: UserName,
    /// The title; may be empty.
    pub title: String,
    /// The description; may be empty.
    pub description: String,
    /// The file format of the original.
    pub media: Media,
    /// The length of the original, in bytes.
    pub length: u64,
    /// Increases with every view and every change of the grants.
    pub revision: u64,
    /// The grants of users: all for the owner, otherwise only the user's own.
    pub grants: Vec<(UserName, Grant)>,
    /// The grants of groups: all for the owner, otherwise only those of the user's groups.
    pub group_grants: Vec<(GroupName, Grant)>,
}

impl Directory {
    /// Lists the images that `user` owns, after `after`, sorted by id; at most [`PAGE_LIMIT`].
    pub fn owned(&self, user: &UserName, after: Option<ImageId>, limit: usize) -> Vec<Listing> {
        let Some(first) = next_id(after) else { return Vec::new() };
        let owned = Index::images_of(&self.index.owned, user, first);
        let lines = owned.filter_map(|id| Some(Listing::new(id, self.images.get(&id)?, None)));
        lines.take(limit.min(PAGE_LIMIT)).collect()
    }

    /// Returns what `user` may know about an image.
    pub fn details(&self, user: &UserName, id: ImageId) -> Option<ImageDetails> {
        let image = self.images.get(&id)?;
        let all = image.owner == *user;
        let about = self.about_for(user, id, image).cloned().unwrap_or_default();
        let grants = image.grants.iter().filter(|(viewer, _)| all || *viewer == user);
        let groups = image.group_grants.iter();
        let seen = |group| all && self.known_group(group).is_ok() || self.index.is_member(user, group);
        let groups = groups.filter(|(group, _)| seen(group));
        Some(ImageDetails {
            image: id,
            owner: image.owner.clone(),
            title: about.title,
            description: about.description,
            media: image.media,
            length: image.length,
            revision: image.revision,
            grants: grants.map(|(viewer, grant)| (viewer.clone(), *grant)).collect(),
            group_grants: groups.map(|(group, grant)| (group.clone(), *grant)).collect(),
        })
    }

    /// The title of an image, if it has one and `user` may know it.
    pub(crate) fn title_for(&self, user: &UserName, image: ImageId) -> Option<String> {
        self.involved(user, image).ok()?;
        let about = self.about_for(user, image, self.images.get(&image)?)?;
        (!about.title.is_empty()).then(|| about.title.clone())
    }

    /// Lists the users who may have the sealed file of an image, with their public keys: its owner, the owner's
    /// keepers, and everybody who was ever granted views. At most [`PAGE_LIMIT`].
    pub fn possible_holders(&self, image: ImageId) -> Vec<(UserName, PublicKey)> {
        let Some(record) = self.image(image) else { return Vec::new() };
        let groups = record.group_grants.iter().filter_map(|(group, _)| self.group(group));
        let viewers = record.grants.iter().map(|(viewer, _)| viewer);
        let keepers = self.keepers(&record.owner);
        let keeper_groups = self.keeper_groups(&record.owner);
        let keeper_groups = keeper_groups.iter().filter_map(|group| self.group(group));
        let users: BTreeSet<&UserName> = std::iter::once(&record.owner)
            .chain(&keepers)
            .chain(viewers)
            // Viewers come first, so that the members of large groups of keepers do not displace them.
            .chain(groups.chain(keeper_groups).flat_map(|group| group.members.keys()))
            .take(PAGE_LIMIT)
            .collect();
        users.into_iter().filter_map(|name| Some((name.clone(), self.user(name)?.key))).collect()
    }

    /// Whether this key-encryption key is in use, or still wraps any content key.
    pub fn is_wrapped_under(&self, number: KeyNumber) -> bool {
        self.wrapping_key == number || self.images.values().any(|image| image.key.under == number)
    }

    /// One content key for each key-encryption key that wraps any.
    pub fn key_samples(&self) -> Vec<(ImageId, WrappedKey)> {
        let mut samples = BTreeMap::new();
        for (id, image) in &self.images {
            samples.entry(image.key.under).or_insert_with(|| (*id, image.key.clone()));
        }
        samples.into_values().collect()
    }

    /// The wrapped content key of an image.
    pub fn wrapped_key(&self, image: ImageId) -> Option<WrappedKey> {
        self.images.get(&image).map(|image| image.key.clone())
    }

    /// Some of the content keys that are wrapped with an older key-encryption key than this one.
    pub fn wrapped_under_older(&self, than: KeyNumber, limit: usize) -> Vec<(ImageId, WrappedKey)> {
        let older = self.images.iter().filter(|(_, image)| image.key.under < than);
        older.take(limit).map(|(id, image)| (*id, image.key.clone())).collect()
    }

    /// One image.
    pub fn image(&self, image: ImageId) -> Option<&Image> {
        self.images.get(&image).map(Arc::as_ref)
    }

    /// Lists images after `after`, sorted by id; at most [`PAGE_LIMIT`].
    pub fn images(&self, after: Option<ImageId>, limit: usize) -> Vec<(ImageId, &Image)> {
        use std::ops::Bound::{Excluded, Unbounded};
        let from = after.map_or(Unbounded, Excluded);
        self.images
            .range((from, Unbounded))
            .take(limit.min(PAGE_LIMIT))
            .map(|(id, image)| (*id, image.as_ref()))
            .collect()
    }

    /// Lists the latest views of an image before number `before`, with their numbers, newest first; at most
    /// [`PAGE_LIMIT`].
    pub fn views(&self, image: ImageId, before: Option<u64>, limit: usize) -> Vec<(u64, View)> {
        let older = self.views.range((image, 0)..(image, before.unwrap_or(u64::MAX)));
        let page = older.rev().take(limit.min(PAGE_LIMIT));
        page.map(|((_, number), view)| (*number, view.clone())).collect()
    }
}

/// A page of an inbox.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct InboxPage {
    /// The notices with their numbers, which increase.
    pub notices: Vec<(u64, Posted)>,
    /// Titles of the images in these notices, as far as the reader may know them.
    pub titles: BTreeMap<ImageId, String>,
    /// How many unacknowledged notices were dropped because the inbox was full.
    pub dropped: u64,
}

impl Directory {
    /// Returns the notices after number `after`, in order; at most [`PAGE_LIMIT`].
    pub fn inbox(&self, user: &UserName, after: Option<u64>, limit: usize) -> InboxPage {
        let first = after.map_or(0, |after| after.saturating_add(1)).max(self.first_unread(user));
        let wanted =
            |posted: &Posted| posted.notice.sender().is_none_or(|sender| !self.has_blocked(user, sender));
        let notices = self.notices_of(user, first).filter(|(_, posted)| wanted(posted));
        let notices = notices.take(limit.min(PAGE_LIMIT));
        let notices: Vec<_> = notices.map(|(number, posted)| (number, posted.clone())).collect();
        let images = notices.iter().filter_map(|(_, posted)| posted.notice.image());
        InboxPage {
            titles: images.filter_map(|image| Some((image, self.title_for(user, image)?))).collect(),
            notices,
            dropped: self.mailboxes.get(user).map_or(0, |mailbox| mailbox.dropped),
        }
    }

    /// Lists the open requests for an owner's images after `after`, sorted by image and user; at most [`PAGE_LIMIT`].
    pub fn requests(
        &self,
        owner: &UserName,
        after: Option<&(ImageId, UserName)>,
        limit: usize,
    ) -> Vec<(ImageId, UserName, Ask)> {
        use std::ops::Bound::{Excluded, Included};
        let (first, last) = UserName::bounds();
        let from = match after {
            Some((image, user)) => Excluded((owner.clone(), *image, user.clone())),
            None => Included((owner.clone(), ImageId(0), first)),
        };
        let to = Included((owner.clone(), ImageId(u128::MAX), last));
        // Requests for withdrawn images are already being deleted.
        let asks = self.asks.range((from, to)).filter(|((_, image, _), _)| self.images.contains_key(image));
        asks.take(limit.min(PAGE_LIMIT))
            .map(|((_, image, user), ask)| (*image, user.clone(), ask.clone()))
            .collect()
    }
}
