//! Images of which a group has views left. They are in every complete list of all certain members.

use std::{collections::BTreeMap, rc::Rc};

use loadgen_record::{
    quantity::thousands,
    read::{
        Call, Listing,
        escape::line,
        hash::{HashMap, HashSet},
    },
};
use veil_types::ImageId;

use crate::check::{
    Evidence,
    left::{Left, LeftBuilder, Taken},
    part::{self, Membership, MembershipBuilder, Part},
    spans::Span,
    wgl::{Examination, Principals},
};

/// Maximum number of images that are searched for in all lists together. If there are more, only a sample of the lists
/// is checked.
const MAX_LOOKS: usize = 1 << 24;

/// The images of groups, and their members.
struct Groups<'a> {
    views: BTreeMap<&'a str, Vec<(ImageId, Left)>>,
    members: HashMap<Part<'a>, Membership>,
    of_user: HashMap<&'a str, Vec<&'a str>>,
}

pub(super) fn examine<O: Principals>(evidence: &Evidence<'_>, examination: &mut Examination<'_, O>) {
    let listings = &evidence.history.listings;
    let groups = Groups::of(evidence);
    let of = |listing: &Listing| {
        let user = listings.users[listing.user as usize].as_str();
        groups.of_user.get(user).into_iter().flatten().map(move |group| (user, *group))
    };
    let whole: Vec<&Listing> = listings.all.iter().filter(|one| one.whole && !one.stale).collect();
    let images = |group: &str| groups.views.get(group).map_or(0, Vec::len);
    let looks: usize =
        whole.iter().map(|listing| of(listing).map(|(_, group)| images(group)).sum::<usize>()).sum();
    let one_in = looks.div_ceil(MAX_LOOKS).max(1);
    let mut accused: HashSet<(u32, ImageId)> = HashSet::default();
    for listing in whole.into_iter().step_by(one_in) {
        let asked = (listing.sent_ns, listing.done_ns);
        let mut named: Option<HashSet<ImageId>> = None;
        for (user, group) in of(listing) {
            if !groups.members[&(group, user)].is_member(asked.0, asked.1) {
                continue;
            }
            let named = named.get_or_insert_with(|| {
                listings.lines(listing).iter().map(|line| listings.images[line.image as usize]).collect()
            });
            for (image, left) in groups.views.get(group).into_iter().flatten() {
                let is_missing = !named.contains(image)
                    && left.at_least(asked.0, asked.1).is_some_and(|least| least > 0)
                    && accused.insert((listing.user, *image));
                if is_missing {
                    examination.accuse(|_| {
                        format!(
                            "{} is in group {}, which had views left of image {image}, but a complete list does not contain it \
                             (operation {})",
                            line(user),
                            line(group),
                            listing.op
                        )
                    });
                }
            }
        }
    }
    if one_in > 1 {
        examination.remark(format!(
            "images of groups were looked for in one list out of {}",
            thousands(one_in as u64)
        ));
    }
}

impl<'a> Groups<'a> {
    /// Only for groups that are certain to last: when the last member leaves, the group loses its grants.
    fn of(evidence: &Evidence<'a>) -> Self {
        let histories = evidence.histories();
        let mut views: BTreeMap<(&str, ImageId), LeftBuilder> = BTreeMap::new();
        let mut members: HashMap<Part<'_>, MembershipBuilder> = HashMap::default();
        for exchange in evidence.history.exchanges.iter() {
            let Some(span) = Span::of(&exchange) else { continue };
            if let Some((part, change)) = part::change(exchange.call) {
                members.entry(part).or_default().add(change, span);
            }
            if let Call::GrantToGroup { image, group, views: set, .. } = exchange.call
                && histories.is_steady(group)
            {
                views.entry((group, image)).or_default().set(set, span);
            }
        }
        let taken = taken(evidence, views.keys().map(|(_, image)| *image));
        let mut groups =
            Self { views: BTreeMap::new(), members: HashMap::default(), of_user: HashMap::default() };
        for ((group, image), changes) in views {
            groups.views.entry(group).or_default().push((image, changes.finish_with(&taken[&image])));
        }
        for ((group, user), changes) in members {
            if groups.views.contains_key(group) {
                groups.of_user.entry(user).or_default().push(group);
                groups.members.insert((group, user), changes.finish());
            }
        }
        groups
    }
}

/// The views that were used of some images, by image. Users without views of their own use those of a group, however
/// they ask.
fn taken(evidence: &Evidence<'_>, of: impl Iterator<Item = ImageId>) -> HashMap<ImageId, Rc<Taken>> {
    let mut taken: HashMap<ImageId, Vec<Span>> = of.map(|image| (image, Vec::new())).collect();
    for exchange in evidence.history.exchanges.iter() {
        if let Call::View { image, .. } | Call::ViewInGroup { image, .. } = exchange.call
            && let Some(of_image) = taken.get_mut(&image)
        {
            of_image.extend(Span::of(&exchange));
        }
    }
    taken.into_iter().map(|(image, spans)| (image, Rc::new(Taken::of(&spans)))).collect()
}
