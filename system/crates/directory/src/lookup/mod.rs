//! Reads the directory, one page at a time. Users, their sessions and groups are in this file.

mod delivery;
mod image;
mod list;

pub use self::{
    image::{ImageDetails, InboxPage, Listing},
    list::{ListCursor, ListPage},
};
use std::ops::Bound::{Excluded, Unbounded};

use veil_crypto::identity::SessionId;
use veil_types::{GroupName, ImageId, UserName};

use crate::{Directory, Group, Membership, Role, Session, Usage, User};

/// The maximum number of items in a page.
pub const PAGE_LIMIT: usize = 1_000;

/// The first id after `after`, if there is one.
pub(crate) fn next_id(after: Option<ImageId>) -> Option<ImageId> {
    match after {
        Some(ImageId(id)) => id.checked_add(1).map(ImageId),
        None => Some(ImageId(0)),
    }
}

impl Directory {
    /// The number of users and of images.
    pub fn counts(&self) -> (usize, usize) {
        (self.users.len(), self.images.len())
    }
}

impl Directory {
    /// One group.
    pub fn group(&self, group: &GroupName) -> Option<&Group> {
        self.known_group(group).ok()
    }

    /// Lists the names of groups after `after`, in order; at most [`PAGE_LIMIT`].
    pub fn groups(&self, after: Option<&GroupName>, limit: usize) -> Vec<GroupName> {
        let from = after.map_or(Unbounded, |name| Excluded(name.clone()));
        let groups = self.groups.range((from, Unbounded)).filter(|(_, group)| !group.has_ended());
        let names = groups.map(|(name, _)| name.clone());
        names.take(limit.min(PAGE_LIMIT)).collect()
    }

    /// Lists the groups of a user with the user's role in each, sorted by name.
    pub fn groups_of(&self, user: &UserName) -> Vec<(GroupName, Role)> {
        let role = |group: &GroupName| Some(self.groups.get(group)?.members.get(user)?.role);
        self.index.groups_of(user).filter_map(|group| Some((group.clone(), role(group)?))).collect()
    }

    /// Lists the members of a group after `after`, sorted by name; at most [`PAGE_LIMIT`].
    pub fn members(
        &self,
        group: &GroupName,
        after: Option<&UserName>,
        limit: usize,
    ) -> Vec<(UserName, Membership)> {
        let Some(group) = self.group(group) else { return Vec::new() };
        let from = after.map_or(Unbounded, |name| Excluded(name.clone()));
        let members = group.members.range((from, Unbounded));
        members.take(limit.min(PAGE_LIMIT)).map(|(name, member)| (name.clone(), *member)).collect()
    }

    /// All members of a group, sorted.
    pub(crate) fn member_names(&self, group: &GroupName) -> Vec<UserName> {
        self.group(group).into_iter().flat_map(|group| group.members.keys().cloned()).collect()
    }

    /// Lists the requests to join a group after `after`, sorted by user; at most [`PAGE_LIMIT`].
    pub fn join_requests(
        &self,
        group: &GroupName,
        after: Option<&UserName>,
        limit: usize,
    ) -> Vec<(UserName, u64)> {
        let Some(group) = self.group(group) else { return Vec::new() };
        let from = after.map_or(Unbounded, |name| Excluded(name.clone()));
        let requests = group.requests.range((from, Unbounded));
        requests.take(limit.min(PAGE_LIMIT)).map(|(name, request)| (name.clone(), request.asked_ms)).collect()
    }

    /// Lists the images of which a group has views left, after `after`, sorted by id; at most [`PAGE_LIMIT`]. Includes
    /// the number of views left. Those that `member` is barred from are left out.
    pub fn group_images(
        &self,
        member: &UserName,
        group: &GroupName,
        after: Option<ImageId>,
        limit: usize,
    ) -> Vec<Listing> {
        let Some(first) = next_id(after) else { return Vec::new() };
        let images = self.index.images_of_group(group, false, first).filter_map(|id| {
            let image = self.images.get(&id).filter(|image| !self.is_barred(id, &image.owner, member))?;
            Some(Listing::new(id, image, Some(image.group_grants.get(group)?.left)))
        });
        images.take(limit.min(PAGE_LIMIT)).collect()
    }

    /// The sessions of a user that have not expired at `now_ms`, in milliseconds since the Unix epoch.
    pub fn sessions(&self, user: &UserName, now_ms: u64) -> Vec<(SessionId, Session)> {
        self.sessions_of(user)
            .filter(|(_, session)| session.lives_at(now_ms))
            .map(|(id, session)| (*id, session.clone()))
            .collect()
    }

    /// One user.
    pub fn user(&self, user: &UserName) -> Option<&User> {
        self.users.get(user)
    }

    /// Lists user names after `after`, in order; at most [`PAGE_LIMIT`].
    pub fn users(&self, after: Option<&UserName>, limit: usize) -> Vec<UserName> {
        use std::ops::Bound::{Excluded, Unbounded};
        let from = after.map_or(Unbounded, |name| Excluded(name.clone()));
        self.users
            .range((from, Unbounded))
            .take(limit.min(PAGE_LIMIT))
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// How much the records of a user take.
    pub fn usage(&self, user: &UserName) -> Usage {
        self.index.accounts.of(user)
    }

    /// The users whom a user has blocked, sorted by name; at most [`MAX_BLOCKED`](crate::MAX_BLOCKED).
    pub fn blocked(&self, user: &UserName) -> Vec<UserName> {
        let (first, last) = UserName::bounds();
        let range = self.blocked.range((user.clone(), first)..=(user.clone(), last));
        range.map(|(_, blocked)| blocked.clone()).collect()
    }
}
