//! Images that are shared with groups. Members first use their own views, and then those of a group. If both are
//! possible, an
//! answer shows nothing about either.

use std::collections::BTreeMap;

use loadgen_record::read::{
    Call,
    hash::{HashMap, HashSet},
};
use veil_directory::{MAX_ASKS, MAX_GROUP_GRANTS};
use veil_types::ImageId;

use super::{GrantKey, Histories};

/// Images with the groups that they are shared with.
#[derive(Default)]
pub(super) struct Shared<'a> {
    /// The groups with which an image is shared, or may have been.
    groups: HashMap<ImageId, Vec<&'a str>>,
    /// All users who may have been members, by group and user.
    members: HashSet<(&'a str, &'a str)>,
    /// Grants to groups whose views may have been used by operations that are not assigned to them.
    unclear: HashSet<GrantKey<'a>>,
    /// Owners with so many requests for views that some may have been dropped.
    crowded: HashSet<&'a str>,
}

impl<'a> Shared<'a> {
    pub(super) fn of(histories: &Histories<'a>) -> Self {
        let mut shared =
            Self { members: histories.parts.possible_members(histories.exchanges), ..Self::default() };
        for (image, group) in histories.group_grants.keys() {
            shared.groups.entry(*image).or_default().push(group);
        }
        // A member with views of their own.
        for (image, viewer) in histories.grants.keys() {
            if let Some(group) = shared.group_of(*image, viewer) {
                shared.unclear.insert((*image, group));
            }
        }
        // The groups of an image often have common members.
        let several = shared.groups.iter().filter(|(_, groups)| groups.len() > 1);
        let several = several.flat_map(|(image, groups)| groups.iter().map(|group| (*image, *group)));
        shared.unclear.extend(several);
        shared.crowded = crowded(histories);
        shared
    }

    /// All users who may have been members at some time: group and user.
    pub(super) fn possible_members(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.members.iter().copied()
    }

    /// The only group with which an image is or may be shared, if the user may be a member of it.
    fn group_of(&self, image: ImageId, user: &str) -> Option<&'a str> {
        let [group] = self.groups.get(&image)?.as_slice() else { return None };
        self.members.contains(&(*group, user)).then_some(*group)
    }

    /// Whether a user may have used a group's views of an image. Images that were shared with more groups than are
    /// allowed at a time are assumed to be such a case.
    pub(super) fn is_mixed(&self, image: ImageId, user: &str) -> bool {
        self.groups.get(&image).is_some_and(|groups| {
            groups.len() > MAX_GROUP_GRANTS
                || groups.iter().any(|group| self.members.contains(&(*group, user)))
        })
    }

    /// Whether all operations that used views of a grant to a group are assigned to it.
    pub(super) fn is_clear(&self, grant: GrantKey<'a>) -> bool {
        !self.unclear.contains(&grant)
    }

    /// The only group through which a user can have views of an image.
    pub(super) fn only_group(&self, image: ImageId, user: &str) -> Option<&'a str> {
        self.group_of(image, user).filter(|group| self.is_clear((image, group)))
    }

    /// Whether some requests to an owner may have been dropped.
    pub(super) fn is_crowded(&self, owner: &str) -> bool {
        self.crowded.contains(owner)
    }

    /// The number of owners with so many requests that some may have been dropped.
    pub(super) fn crowded_owners(&self) -> u64 {
        self.crowded.len() as u64
    }
}

/// Owners whose requests would exceed the limit if none of them had been answered.
fn crowded<'a>(histories: &Histories<'a>) -> HashSet<&'a str> {
    let mut asks: BTreeMap<&'a str, HashSet<(ImageId, &'a str)>> = BTreeMap::new();
    for exchange in histories.exchanges.iter() {
        if let Call::AskForViews { user, image, .. } = exchange.call
            && let Some(owner) = histories.owner(image)
        {
            asks.entry(owner).or_default().insert((image, user));
        }
    }
    asks.into_iter().filter(|(_, asks)| asks.len() > MAX_ASKS).map(|(owner, _)| owner).collect()
}
