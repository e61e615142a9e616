//! Notices, and open requests for views.

use veil_types::{
    GroupName, ImageId, UserName,
    mutant::{Mutant, is_planted},
};

use super::{Directory, usage::Usage};
use crate::{Ask, MAX_NOTICES, MAX_NOTICES_OF_ONE, Notice, Posted, Topic};

impl Directory {
    /// Adds a notice to an inbox, unless the reader has blocked its sender.
    pub(crate) fn notify(&mut self, user: &UserName, notice: Notice) {
        let known = notice.sender().is_none_or(|sender| self.knows(user, sender));
        self.post(user, notice, known);
    }

    fn post(&mut self, user: &UserName, notice: Notice, known: bool) {
        let sender = notice.sender().cloned();
        if let Some(sender) = &sender
            && self.has_blocked(user, sender)
        {
            return;
        }
        self.work.touch(1);
        self.forget_notice(user, notice.topic());
        let mut mailbox = self.mailboxes.get(user).copied().unwrap_or_default();
        mailbox.last += 1;
        let number = mailbox.last;
        self.mailboxes.insert(user.clone(), mailbox);
        if is_planted(Mutant::LostNotice) && number.is_multiple_of(10) {
            return;
        }
        // The event has happened in any case, even if there is no space for the notice.
        if self.room_for(sender.as_ref().unwrap_or(user), Usage::of_notice(&notice)).is_err() {
            self.count_dropped(user, number);
            return;
        }
        let posted = Posted { at_ms: self.clock_ms, notice, known };
        self.index.add_notice(user, number, &posted);
        self.notices.insert((user.clone(), number), posted);
        self.told.add(user);
        let of_one = sender.filter(|sender| self.index.inbox.count(user, sender) > MAX_NOTICES_OF_ONE);
        if let Some(oldest) = of_one.and_then(|sender| self.index.inbox.oldest(user, &sender)) {
            self.drop_notice(user, oldest.at);
        }
        if self.index.inbox.len(user) > MAX_NOTICES {
            match self.first_read(user) {
                Some(number) => self.take_notice(user, number),
                None => {
                    if let Some(loudest) = self.index.inbox.loudest(user) {
                        self.drop_notice(user, loudest.at);
                    }
                }
            }
        }
    }

    /// Notifies the members of a group, except the owner of the image, of how many views they have left.
    pub(crate) fn notify_group(
        &mut self,
        group: &GroupName,
        owner: &UserName,
        image: ImageId,
        views_left: u32,
    ) {
        let Some(members) = self.groups.get(group).map(|group| group.members.clone()) else { return };
        for member in members.keys().filter(|member| *member != owner) {
            if self.is_barred(image, owner, member) {
                continue;
            }
            let (owner, group) = (owner.clone(), group.clone());
            // This avoids a search for each member: they know the owner because they share a group. An owner who has
            // left the group can only revoke, and is treated as before.
            self.post(member, Notice::GrantedToGroup { image, owner, group, views_left }, true);
        }
    }

    /// Counts notices as dropped without posting them. The reader then looks at the lists.
    pub(crate) fn skip_notices(&mut self, user: &UserName, sender: &UserName, count: u64) {
        if count > 0 && !self.has_blocked(user, sender) {
            let mailbox = self.mailboxes.entry(user.clone()).or_default();
            mailbox.last += count;
            mailbox.dropped += count;
            mailbox.last_dropped = mailbox.last;
        }
    }

    /// Deletes a notice that the reader may not have seen.
    fn drop_notice(&mut self, user: &UserName, number: u64) {
        self.take_notice(user, number);
        self.count_dropped(user, number);
    }

    fn count_dropped(&mut self, user: &UserName, number: u64) {
        if let Some(mailbox) = self.mailboxes.get_mut(user)
            && number > mailbox.read
        {
            mailbox.dropped += 1;
            mailbox.last_dropped = mailbox.last_dropped.max(number);
        }
    }

    /// Deletes the notice about a topic, if it still exists.
    pub(crate) fn forget_notice(&mut self, user: &UserName, topic: Topic) {
        if let Some(number) = self.index.topics.get(&(user.clone(), topic)).copied() {
            self.take_notice(user, number);
        }
    }

    pub(crate) fn take_notice(&mut self, user: &UserName, number: u64) {
        if let Some(posted) = self.notices.remove(&(user.clone(), number)) {
            self.work.touch(1);
            self.index.remove_notice(user, number, &posted);
            // What remains to be deleted follows from the state, so this must be exact. Otherwise nodes would do
            // different work.
            if self.index.read.contains(user) && self.first_read(user).is_none() {
                self.index.read.remove(user);
            }
        }
    }

    /// The first notice that still exists although it was acknowledged.
    pub(crate) fn first_read(&self, user: &UserName) -> Option<u64> {
        let read = self.mailboxes.get(user)?.read;
        let (number, _) = self.notices_of(user, 0).next()?;
        (number <= read).then_some(number)
    }

    /// The first number in an inbox that was not acknowledged.
    pub(crate) fn first_unread(&self, user: &UserName) -> u64 {
        self.mailboxes.get(user).map_or(0, |mailbox| mailbox.read.saturating_add(1))
    }

    /// The notices in an inbox from a number on, in order.
    pub(crate) fn notices_of<'a>(
        &'a self,
        user: &UserName,
        first: u64,
    ) -> impl Iterator<Item = (u64, &'a Posted)> + use<'a> {
        let range = self.notices.range((user.clone(), first)..=(user.clone(), u64::MAX));
        range.map(|((_, number), posted)| (*number, posted))
    }
}

/// The users whom the last command has notified, so that clients that wait for news can be answered. It is not part of
/// the state, because nothing depends on it.
#[derive(Debug, Clone, Default)]
pub struct Notified(Vec<UserName>);

impl Notified {
    pub fn add(&mut self, user: &UserName) {
        self.0.push(user.clone());
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }

    pub fn users(&self) -> &[UserName] {
        &self.0
    }
}

impl PartialEq for Notified {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Directory {
    pub(crate) fn insert_ask(&mut self, key: (UserName, ImageId, UserName), ask: Ask) {
        self.work.touch(1);
        // Remove the old request first: two requests within one millisecond have the same place in the index.
        if let Some(replaced) = self.asks.remove(&key) {
            self.index.remove_ask(&key, &replaced);
        }
        self.index.add_ask(&key, &ask);
        self.asks.insert(key, ask);
    }

    /// Deletes a request for views and the notice about it. Returns whether it existed.
    pub(crate) fn settle_ask(&mut self, owner: &UserName, image: ImageId, user: &UserName) -> bool {
        let key = (owner.clone(), image, user.clone());
        let Some(settled) = self.asks.remove(&key) else { return false };
        self.work.touch(1);
        self.index.remove_ask(&key, &settled);
        // What remains to be deleted follows from the state, so this must be exact. Otherwise nodes would do different
        // work.
        if self.index.withdrawn.contains_key(&image) && self.asks_for(owner, image).next().is_none() {
            self.index.withdrawn.remove(&image);
        }
        self.forget_notice(owner, Topic::Ask(image, user.clone()));
        true
    }

    pub(crate) fn asks_for<'a>(
        &'a self,
        owner: &UserName,
        image: ImageId,
    ) -> impl Iterator<Item = (&'a UserName, &'a Ask)> + use<'a> {
        let (first, last) = UserName::bounds();
        let asks = self.asks.range((owner.clone(), image, first)..=(owner.clone(), image, last));
        asks.map(|((_, _, user), ask)| (user, ask))
    }
}
