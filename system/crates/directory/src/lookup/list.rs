//! The images that a user owns or may view. Those of strangers come last.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
};

use serde::{Deserialize, Serialize};
use veil_types::{
    ImageId, UserName,
    mutant::{Mutant, is_planted},
};

use super::{PAGE_LIMIT, image::Listing, next_id};
use crate::{Directory, Image, Index};

/// The maximum number of entries that are examined for one page. A page can therefore be short, or empty, without being
/// the last one.
const LOOKED_AT: usize = 4 * PAGE_LIMIT;

/// The position after a page of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListCursor {
    /// Whether the position is among the images of strangers, which come last.
    pub strangers: bool,
    /// The last image that was examined.
    pub image: ImageId,
}

/// A page of a list.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ListPage {
    /// First the user's own images, those from users they know, and those that they may view through a group; then
    /// those of strangers. Both parts are sorted by id.
    pub lines: Vec<Listing>,
    /// The start of the next page, if there is one.
    pub next: Option<ListCursor>,
}

/// Merges several sorted lists of ids, without duplicates.
fn merged<'a>(mut lists: Vec<Box<dyn Iterator<Item = ImageId> + 'a>>) -> impl Iterator<Item = ImageId> + 'a {
    let mut heads: BinaryHeap<Reverse<(ImageId, usize)>> =
        lists.iter_mut().enumerate().filter_map(|(at, list)| Some(Reverse((list.next()?, at)))).collect();
    let mut last = None;
    std::iter::from_fn(move || {
        loop {
            let Reverse((id, at)) = heads.pop()?;
            heads.extend(lists[at].next().map(|next| Reverse((next, at))));
            if last.replace(id) != Some(id) {
                return Some(id);
            }
        }
    })
}

/// Why an image is in a user's list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    Familiar,
    Stranger,
    Blocked,
}

impl Directory {
    /// Lists the images that `user` owns, was granted, or may view through a group, after `after`; at most
    /// [`PAGE_LIMIT`]. Images of blocked users, and of those who have blocked `user`, are left out.
    pub fn list(&self, user: &UserName, after: Option<ListCursor>, limit: usize) -> ListPage {
        let limit = limit.min(PAGE_LIMIT);
        let mut page = ListPage::default();
        // Each owner is looked up only once.
        let mut owners: BTreeMap<&UserName, Source> = BTreeMap::new();
        let mut looked_at = 0;
        for strangers in [false, true] {
            let after = match after {
                Some(place) if place.strangers == strangers => Some(place.image),
                Some(place) if place.strangers => continue,
                _ => None,
            };
            let Some(first) = next_id(after) else { continue };
            let wanted = if strangers { Source::Stranger } else { Source::Familiar };
            for id in self.listed(user, strangers, first) {
                if looked_at == LOOKED_AT || page.lines.len() == limit {
                    return page;
                }
                looked_at += 1;
                page.next = Some(ListCursor { strangers, image: id });
                let Some(image) = self.images.get(&id) else { continue };
                if self.source(user, image, &mut owners) == wanted && !self.is_shut_out(&image.owner, user) {
                    let own = image.owner == *user;
                    let left = || self.views_left(id, image, user).unwrap_or_default();
                    let mut line = Listing::new(id, image, (!own).then(left));
                    if line.views_left == Some(0)
                        && let Some(known) = self.about_for(user, id, image)
                    {
                        line.title.clone_from(&known.title);
                    }
                    page.lines.push(line);
                }
            }
        }
        page.next = None;
        if is_planted(Mutant::ShortListing) {
            page.lines.pop();
        }
        page
    }

    /// The ids of all candidates for a list, in order.
    fn listed(&self, user: &UserName, strangers: bool, first: ImageId) -> impl Iterator<Item = ImageId> {
        let index = &self.index;
        let granted = Box::new(Index::images_of(&index.granted, user, first));
        let mut lists: Vec<Box<dyn Iterator<Item = ImageId>>> = vec![granted];
        if !strangers {
            lists.push(Box::new(Index::images_of(&index.owned, user, first)));
            for group in index.groups_of(user) {
                lists.push(Box::new(index.images_of_group(group, false, first)));
            }
        }
        merged(lists)
    }

    fn source<'a>(
        &'a self,
        user: &UserName,
        image: &'a Image,
        owners: &mut BTreeMap<&'a UserName, Source>,
    ) -> Source {
        let mut groups = image.group_grants.iter();
        let through_group = groups.any(|(group, grant)| grant.left > 0 && self.index.is_member(user, group));
        if image.owner == *user || through_group {
            return Source::Familiar;
        }
        *owners.entry(&image.owner).or_insert_with(|| match &image.owner {
            owner if self.has_blocked(user, owner) => Source::Blocked,
            owner if self.knows(user, owner) => Source::Familiar,
            _ => Source::Stranger,
        })
    }
}
