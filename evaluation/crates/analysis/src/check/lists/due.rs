//! Images that users have sealed or were granted in person. Every complete list has them from then on.

use loadgen_record::read::{
    Call, Observed, Reply,
    escape::line,
    hash::{HashMap, HashSet},
};
use veil_types::ImageId;

use super::Lists;
use crate::check::{
    Evidence,
    spans::Span,
    wgl::{Examination, Principals},
};

/// Marks an image that the current list does not name.
const NEVER: u32 = u32::MAX;

/// An image that a user must find in their lists.
#[derive(Debug, Clone, Copy)]
struct Due {
    since_ns: i64,
    image: ImageId,
    /// The index among the images in lists; `None` if none names it.
    place: Option<u32>,
    /// Whether a group of the user may also have views of it. Then no other check looks for it.
    shared: bool,
}

pub(super) fn examine<O: Principals>(
    evidence: &Evidence<'_>,
    lists: &mut Lists,
    examination: &mut Examination<'_, O>,
) {
    let listings = &evidence.history.listings;
    let (due, sealed) = due(evidence);
    let mut named_in = vec![NEVER; listings.images.len()];
    // Each is told once.
    let mut accused: HashSet<(u32, ImageId)> = HashSet::default();
    for (at, listing) in (0..).zip(&listings.all) {
        let user = listings.users[listing.user as usize].as_str();
        let asked = (listing.sent_ns, listing.done_ns);
        for named in listings.lines(listing) {
            named_in[named.image as usize] = at;
            let image = listings.images[named.image as usize];
            if named.left().is_some() {
                continue;
            }
            let Some((owner, sealing)) = sealed.get(&image) else { continue };
            if *owner != user && accused.insert((listing.user, image)) {
                examination.accuse(|_| {
                    format!(
                        "{} is shown image {image} as their own (operation {}); {} has sealed it",
                        line(user),
                        listing.op,
                        line(owner)
                    )
                });
            } else if !listing.stale {
                lists.narrow(listing.op, asked, image, (sealing.sent_ns, i64::MAX));
            }
        }
        if listing.stale || !listing.whole {
            continue;
        }
        let due = due[listing.user as usize].iter().take_while(|due| due.since_ns <= listing.done_ns);
        for due in due.filter(|due| due.place.is_none_or(|place| named_in[place as usize] != at)) {
            if due.since_ns >= listing.sent_ns {
                lists.narrow(listing.op, asked, due.image, (i64::MIN, due.since_ns));
            } else if due.shared && accused.insert((listing.user, due.image)) {
                examination.accuse(|_| {
                    format!(
                        "{} had been given views of image {}, but a complete list does not contain it (operation {})",
                        line(user),
                        due.image,
                        listing.op
                    )
                });
            }
        }
    }
}

type Sealed<'a> = HashMap<ImageId, (&'a str, Span)>;

/// The images that each user must find, in order of time; and who has sealed what.
fn due<'a>(evidence: &Evidence<'a>) -> (Vec<Vec<Due>>, Sealed<'a>) {
    let listings = &evidence.history.listings;
    let users: HashMap<&str, usize> = listings.users.iter().map(String::as_str).zip(0..).collect();
    let places: HashMap<ImageId, u32> = listings.images.iter().copied().zip(0..).collect();
    let (mut sealed, mut since) = (Sealed::default(), HashMap::<(usize, ImageId), i64>::default());
    for exchange in evidence.history.exchanges.iter() {
        let Some(span) = Span::of(&exchange).filter(|span| span.is_certain()) else { continue };
        let mut give = |user: &str, image: ImageId| {
            if let Some(user) = users.get(user) {
                let first = since.entry((*user, image)).or_insert(span.done_ns);
                *first = span.done_ns.min(*first);
            }
        };
        match (exchange.call, exchange.shown) {
            (Call::Seal { owner, grants, .. }, Observed::Done(Reply::Sealed { image, .. })) => {
                sealed.entry(image).or_insert((owner, span));
                give(owner, image);
                grants.iter().for_each(|(viewer, _)| give(viewer, image));
            }
            (
                Call::Grant { image, viewer: user, .. }
                | Call::AnswerRequest { image, user, views: Some(_), .. },
                _,
            ) => give(user, image),
            _ => {}
        }
    }
    let mut due: Vec<Vec<Due>> = vec![Vec::new(); listings.users.len()];
    for ((user, image), since_ns) in since {
        let name = &listings.users[user];
        let is_own = sealed.get(&image).is_some_and(|(owner, _)| owner == name);
        let shared = !is_own && evidence.histories().may_share(image, name);
        due[user].push(Due { since_ns, image, place: places.get(&image).copied(), shared });
    }
    for due in &mut due {
        due.sort_unstable_by_key(|due| (due.since_ns, due.image));
    }
    (due, sealed)
}
