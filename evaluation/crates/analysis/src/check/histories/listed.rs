//! What listings show about grants and images: those that they name, and those that they do not.

use std::collections::BTreeMap;

use loadgen_record::read::{Listing, Listings, hash::HashMap};
use veil_types::ImageId;

use super::{Histories, grants::Line};

/// Marks an image that the current listing does not name.
const NEVER: u32 = u32::MAX;

/// An image that a user should find in their listings.
#[derive(Clone, Copy)]
struct Expected {
    /// The index among the images in listings; `None` if none names it.
    place: Option<u32>,
    image: ImageId,
    /// Whether the user owns the image.
    own: bool,
}

/// What the listings of one user show about an image.
struct Named {
    /// The index among the images in listings.
    image: u32,
    lines: Vec<Line>,
    /// The first exact listing, by the time of its answer, that names it as the user's own.
    own: Option<u32>,
}

impl Named {
    /// What some listings of one user show. `places` has an entry for each image, and contains only [`NEVER`] before
    /// and after.
    fn by(listings: &Listings, of_user: &[u32], places: &mut [u32]) -> Vec<Self> {
        let mut named: Vec<Self> = Vec::new();
        let done_ns = |at: u32| listings.all[at as usize].done_ns;
        for &at in of_user {
            let listing = &listings.all[at as usize];
            for line in listings.lines(listing) {
                let place = &mut places[line.image as usize];
                if *place == NEVER {
                    *place = named.len() as u32;
                    named.push(Self { image: line.image, lines: Vec::new(), own: None });
                }
                let one = &mut named[*place as usize];
                match line.left() {
                    Some(left) => one.lines.push(Line { listing: at, left }),
                    None if !listing.stale && one.own.is_none_or(|first| done_ns(at) < done_ns(first)) => {
                        one.own = Some(at);
                    }
                    None => {}
                }
            }
        }
        named.iter().for_each(|one| places[one.image as usize] = NEVER);
        named
    }
}

impl<'a> Histories<'a> {
    /// Assigns what listings show to grants and images.
    pub(super) fn add_listings(&mut self) {
        let listings = self.listings;
        self.operations += listings.all.len() as u64;
        let places: HashMap<_, u32> = listings.images.iter().copied().zip(0..).collect();
        let mut of_user: Vec<Vec<u32>> = vec![Vec::new(); listings.users.len()];
        for (at, listing) in (0..).zip(&listings.all) {
            of_user[listing.user as usize].push(at);
        }
        let mut seen = vec![NEVER; listings.images.len()];
        for (user, of_user) in listings.users.iter().zip(&of_user) {
            for named in Named::by(listings, of_user, &mut seen) {
                self.add_named(user, named);
            }
            // They are in the order of their answers.
            if let Some(first) = of_user.first().map(|at| &listings.all[*at as usize]) {
                let traces = self.users.entry(user).or_default();
                traces.list(first.op, first.sent_ns, first.done_ns, true);
            }
        }
        for touches in self.group_grants.values_mut() {
            touches.lines.sort_unstable_by_key(|line| line.listing);
        }
        // Users are in the order of their first listing, and so are their indexes.
        let names: HashMap<&str, usize> = listings.users.iter().map(String::as_str).zip(0..).collect();
        let mut expected: Vec<Vec<Expected>> = vec![Vec::new(); listings.users.len()];
        let place = |image| places.get(&image).copied();
        for (image, viewer) in self.grants.keys() {
            let Some(user) = names.get(viewer) else { continue };
            if self.owner(*image) != Some(*viewer) && !self.shared.is_mixed(*image, viewer) {
                expected[*user].push(Expected { place: place(*image), image: *image, own: false });
            }
        }
        for image in self.images.keys() {
            if let Some(user) = self.owner(*image).and_then(|owner| names.get(owner)) {
                expected[*user].push(Expected { place: place(*image), image: *image, own: true });
            }
        }
        for ((name, of_user), expected) in listings.users.iter().zip(of_user).zip(expected) {
            self.look_for(name, of_user, expected, &mut seen);
        }
    }

    fn add_named(&mut self, user: &'a str, Named { image, mut lines, own }: Named) {
        let listings = self.listings;
        let image = listings.images[image as usize];
        if let Some(at) = own
            && self.owner(image) == Some(user)
        {
            let listing = &listings.all[at as usize];
            let traces = self.images.entry(image).or_default();
            traces.list(listing.op, listing.sent_ns, listing.done_ns, true);
        }
        if lines.is_empty() {
            return;
        }
        if !self.shared.is_mixed(image, user) {
            lines.shrink_to_fit();
            self.grants.entry((image, user)).or_default().lines = lines;
        } else if let Some(group) = self.shared.only_group(image, user) {
            // They only have views through the group.
            lines.retain(|line| !listings.all[line.listing as usize].stale);
            self.group_grants.entry((image, group)).or_default().lines.extend(lines);
        }
    }

    /// Finds the last listing of a user that lacks an image that it should name. It goes back from the last listing,
    /// and stops looking
    /// for an image once it is missing. So this takes time in proportion to the length of all lists.
    fn look_for(&mut self, user: &'a str, of_user: Vec<u32>, expected: Vec<Expected>, seen: &mut [u32]) {
        let listings = self.listings;
        let (mut stale, mut exact): (Vec<u32>, Vec<u32>) =
            of_user.into_iter().partition(|at| listings.all[*at as usize].stale);
        exact.sort_unstable_by_key(|at| std::cmp::Reverse(listings.all[*at as usize].sent_ns));
        // A listing of unknown age may be older than anything.
        stale.retain(|at| listings.all[*at as usize].age_ns.is_some());
        let reflects_ns = |at: &u32| {
            let listing = &listings.all[*at as usize];
            self.reflects_ns(listing.sent_ns, listing.age_ns.unwrap_or(0))
        };
        stale.sort_by_cached_key(|at| std::cmp::Reverse(reflects_ns(at)));
        let (own, granted): (Vec<Expected>, Vec<Expected>) = expected.into_iter().partition(|one| one.own);
        let by_image = |all: Vec<Expected>| -> BTreeMap<ImageId, Expected> {
            all.into_iter().map(|one| (one.image, one)).collect()
        };
        let expected = [by_image(own), by_image(granted)];
        for (listed, is_stale) in [(exact, false), (stale, true)] {
            let mut expected = expected.clone();
            for at in listed {
                if expected.iter().all(BTreeMap::is_empty) {
                    break;
                }
                let listing = &listings.all[at as usize];
                for line in listings.lines(listing) {
                    seen[line.image as usize] = at;
                }
                for (expected, upto) in expected.iter_mut().zip(self.reaches(listing)) {
                    let Some(upto) = upto else { continue };
                    let is_missing =
                        |one: &&Expected| one.place.is_none_or(|place| seen[place as usize] != at);
                    let missing: Vec<Expected> =
                        expected.range(..=upto).map(|(_, one)| one).filter(is_missing).copied().collect();
                    for one in missing {
                        expected.remove(&one.image);
                        self.miss(user, at, &one, is_stale);
                    }
                }
            }
        }
    }

    /// Up to which images a list is complete, for the user's own images and for those that were granted to them. `None`
    /// if any may be
    /// missing.
    ///
    /// A list has two parts, each sorted by image: first the user's own images and those of people they know, then
    /// those of strangers.
    /// In a list that was cut off, nothing marks the end of the first part. But where the order starts again, the
    /// second part begins.
    fn reaches(&self, listing: &Listing) -> [Option<ImageId>; 2] {
        const ALL: Option<ImageId> = Some(ImageId(u128::MAX));
        if listing.whole {
            return [ALL, ALL];
        }
        let images =
            || self.listings.lines(listing).iter().map(|line| self.listings.images[line.image as usize]);
        match images().zip(images().skip(1)).any(|(one, next)| next < one) {
            // The first part is complete, and the second one up to here.
            true => [ALL, images().next_back()],
            false => [images().next_back(), None],
        }
    }

    fn miss(&mut self, user: &'a str, at: u32, missed: &Expected, is_stale: bool) {
        let listing = &self.listings.all[at as usize];
        match (missed.own, is_stale) {
            (true, false) => {
                let traces = self.images.entry(missed.image).or_default();
                traces.list(listing.op, listing.sent_ns, listing.done_ns, false);
            }
            (true, true) => {}
            (false, _) => {
                let touches = self.grants.entry((missed.image, user)).or_default();
                match is_stale {
                    true => touches.not_listed_stale = Some(at),
                    false => touches.not_listed = Some(at),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use loadgen_record::{Call, HistoryRecord, Outcome, Reply, read::History};
    use proptest::{collection::vec, prelude::*};

    use super::*;

    /// A list: who asked, whether an old one would do, how long it took, and the images with their views left.
    type Drawn = (u8, bool, i64, Vec<(u128, Option<u32>)>);

    fn listings(drawn: Vec<Drawn>) -> Listings {
        let records = (0_u64..).zip(drawn).flat_map(|(op, (user, stale, length_ns, lines))| {
            let user = format!("u{user}");
            let call = if stale { Call::DiscoverStale { user } } else { Call::Discover { user } };
            let lines = lines.into_iter().map(|(image, left)| (ImageId(image), left)).collect();
            let outcome =
                Outcome::Ok(Reply::Images(loadgen_record::Listing { lines, whole: true, age_ns: Some(0) }));
            let sent_ns = op as i64;
            [
                HistoryRecord::Invoke { op, due_ns: sent_ns, at_ns: sent_ns, call },
                HistoryRecord::Complete { op, at_ns: sent_ns + length_ns, outcome },
            ]
        });
        History::join(records).unwrap().listings
    }

    proptest! {
        #[test]
        fn lists_say_of_an_image_what_each_of_their_lines_says(
            drawn in vec(
                (0..3_u8, any::<bool>(), 0..20_i64, vec((0..6_u128, proptest::option::of(0..3_u32)), 0..8)),
                0..12,
            ),
        ) {
            let listings = listings(drawn);
            let mut places = vec![NEVER; listings.images.len()];
            for user in 0..listings.users.len() as u32 {
                let of_user = (0_u32..).zip(&listings.all).filter(|(_, listing)| listing.user == user);
                let of_user: Vec<u32> = of_user.map(|(at, _)| at).collect();
                let named = Named::by(&listings, &of_user, &mut places);
                prop_assert!(places.iter().all(|place| *place == NEVER));
                for image in 0..listings.images.len() as u32 {
                    let (mut left, mut own) = (Vec::new(), Vec::new());
                    for at in &of_user {
                        let listing = &listings.all[*at as usize];
                        for line in listings.lines(listing).iter().filter(|line| line.image == image) {
                            match line.left() {
                                Some(views) => left.push((*at, views)),
                                None if listing.stale => {}
                                None => own.push((listing.done_ns, *at)),
                            }
                        }
                    }
                    let first = own.iter().min_by_key(|(done_ns, _)| *done_ns).map(|(_, at)| *at);
                    let found = named.iter().find(|one| one.image == image).map(|one| {
                        let lines: Vec<_> = one.lines.iter().map(|line| (line.listing, line.left)).collect();
                        (lines, one.own)
                    });
                    prop_assert_eq!(found.unwrap_or_default(), (left, first));
                }
            }
        }
    }
}
