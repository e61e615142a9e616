//! Notices and requests that wait for a user.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use veil_types::{ImageId, UserName};

use super::PAGE_LIMIT;
use crate::{Ask, Directory, Posted};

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
