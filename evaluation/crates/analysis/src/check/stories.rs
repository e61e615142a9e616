//! Invariants 2, 7 and 8, of whole stories: two users join, one seals an image and sends it to the other, who fetches and
//! views it until no view is left, gets more, and loses them again.
//!
//! At the end of each story, the owner looks up what the viewer did. Nobody else has anything to do with the image, so what
//! had to hold is simple.

use loadgen_record::read::{Call, Exchange, Observed, Reply, hash::HashMap};
use veil_types::ImageId;

use crate::check::{Checker, Evidence, Examined, Violations};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[2, 7, 8],
    symptom: "an end-to-end user story went wrong",
    promise: "in every story, the viewer got the file, used the views that were sent, and none after they were revoked",
    examine,
};

/// The events for the image of a story.
#[derive(Debug, Default)]
struct Story {
    /// Whether the viewer has the file.
    fetched: bool,
    /// Acknowledged views, and further ones that may have been used.
    viewed: u64,
    unknown: u64,
    /// Whether a request to grant views was not answered. It may take effect at any time, even after the views were
    /// revoked.
    given_late: bool,
    /// When the views were revoked for the last time, if that was acknowledged.
    revoked_ns: Option<i64>,
    /// The operation that opened the image after that.
    seen_after: Option<u64>,
    /// Whether a view was refused after that.
    refused_after: bool,
}

impl Story {
    /// Adds an exchange. They come in order of sending, and those of a story do not overlap.
    fn add(&mut self, exchange: Exchange<'_>) {
        let is_after = self.revoked_ns.is_some_and(|revoked_ns| revoked_ns < exchange.sent_ns);
        match (exchange.call, exchange.shown) {
            (Call::Fetch { .. }, Observed::Done(_)) => self.fetched = true,
            (Call::Grant { views: 0, .. }, Observed::Done(_)) => self.revoked_ns = exchange.done_ns,
            (Call::Grant { views: 1.., .. }, Observed::Done(_)) => self.revoked_ns = None,
            (Call::Grant { views: 1.., .. }, Observed::Unknown) => self.given_late = true,
            (Call::View { .. }, Observed::Done(_)) => {
                self.viewed += 1;
                if is_after {
                    self.seen_after = Some(exchange.op);
                }
            }
            (Call::View { .. }, Observed::UsedUp) => self.refused_after |= is_after,
            (Call::View { .. }, Observed::Unknown) => self.unknown += 1,
            _ => {}
        }
    }

    /// What is wrong if the directory has reported this many views as `left` and `used`.
    fn wrong(&self, left: u32, used: u64, whole: bool) -> Option<String> {
        let Self { viewed, unknown, given_late, .. } = *self;
        if let Some(op) = self.seen_after.filter(|_| !given_late) {
            return Some(format!("the image was opened after all views had been revoked (operation {op})"));
        }
        if left > 0 && !given_late {
            return Some(format!("{left} views are left after all had been revoked"));
        }
        if used < viewed {
            return Some(format!("the directory counts {used} views, and {viewed} were acknowledged"));
        }
        if !whole {
            // Missing parts of the history may explain the rest.
            return None;
        }
        if used > viewed + unknown {
            return Some(format!(
                "the directory counts {used} views; {viewed} were acknowledged and {unknown} may have happened"
            ));
        }
        if !self.fetched {
            return Some("the viewer never got the file".to_owned());
        }
        (!self.refused_after && !given_late)
            .then(|| "no view was refused after all had been revoked".to_owned())
    }
}

fn examine(evidence: &Evidence<'_>) -> Examined {
    let exchanges = &evidence.history.exchanges;
    let ends = || {
        exchanges.iter().filter_map(|exchange| match (exchange.call, exchange.shown) {
            (Call::EndStory { owner, image, viewer }, Observed::Done(Reply::Told { left, used })) => {
                Some((image, owner, viewer, left, used))
            }
            _ => None,
        })
    };
    let mut stories: HashMap<ImageId, Story> = ends().map(|(image, ..)| (image, Story::default())).collect();
    if stories.is_empty() {
        return match evidence.cut_off() {
            _ if evidence.stories => Examined::nothing_seen("no story was completed".to_owned()),
            Some(reason) => Examined::nothing_seen(reason),
            None => Examined::nothing_to_examine("there were no stories"),
        };
    }
    for exchange in exchanges.iter() {
        if let Call::Fetch { image, .. } | Call::Grant { image, .. } | Call::View { image, .. } =
            exchange.call
            && let Some(story) = stories.get_mut(&image)
        {
            story.add(exchange);
        }
    }
    let mut violations = Violations::default();
    for (image, owner, viewer, left, used) in ends() {
        if let Some(wrong) = stories[&image].wrong(left, used, evidence.whole) {
            violations.add(|| format!("the story of {owner}, {viewer} and image {image}: {wrong}"));
        }
    }
    let operations = stories.len() as u64;
    Examined { result: violations.conclude(evidence.cut_off()), operations, effort: None }
}
