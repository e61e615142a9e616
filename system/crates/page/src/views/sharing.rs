//! Describes the sharing of the user's images in the gallery: who may view each, how often they have, and who has the
//! file.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};
use veil_directory::ImageDetails;
use veil_peer::Delivery;
use veil_types::{ImageId, UserName};
use veil_user::LoggedIn;

use super::image::{chart, state};
use crate::{
    remembered::Sharing,
    words::{filled, spoken, text, title},
};

/// How many viewers of an image the gallery names.
const NAMED: usize = 4;

/// The other users who are online.
#[derive(Default)]
pub struct Present {
    /// Each with those of the user's images whose files they have.
    files: BTreeMap<UserName, BTreeSet<ImageId>>,
    /// Whether all others are certainly offline. Just after an election, this is not known.
    is_complete: bool,
}

impl Present {
    /// Asks the cluster. While it does not answer, nothing is known about any user.
    pub async fn of(me: &LoggedIn) -> Self {
        let Ok((peers, is_complete)) = me.online().await else { return Self::default() };
        let mut files = BTreeMap::<UserName, BTreeSet<ImageId>>::new();
        for peer in peers.into_iter().filter(|peer| peer.user != me.user) {
            files.entry(peer.user).or_default().extend(peer.offers);
        }
        Self { files, is_complete }
    }

    /// Their names.
    pub fn users(&self) -> impl Iterator<Item = &UserName> {
        self.files.keys()
    }

    /// Whether a user is online.
    pub fn has(&self, user: &UserName) -> bool {
        self.files.contains_key(user)
    }

    /// The progress of an image's delivery to a viewer, if it is worth mentioning.
    fn delivery(&self, user: &UserName, image: ImageId) -> Option<Delivery> {
        match self.files.get(user) {
            Some(files) => files.contains(&image).then_some(Delivery::Arrived),
            None => self.is_complete.then_some(Delivery::Offline),
        }
    }
}

/// What the gallery says below the title.
pub fn summary(sharing: &Sharing, present: &Present) -> Markup {
    let Sharing { details: ImageDetails { image, title: name, grants, group_grants, .. }, views } = sharing;
    let users = grants.iter().map(|(user, grant)| {
        let delivery = present.delivery(user, *image);
        // A viewer without views left does not wait for the file.
        (user.to_string(), grant, delivery.filter(|delivery| grant.left > 0 || delivery.is_done()))
    });
    let groups = group_grants.iter().map(|(group, grant)| (format!("@{group}"), grant, None));
    let viewers: Vec<_> = users.chain(groups).collect();
    let more = viewers.len().saturating_sub(NAMED);
    let mut holders = Vec::new();
    for (user, files) in &present.files {
        if files.contains(image) && !grants.iter().any(|(viewer, _)| viewer == user) {
            holders.push(user.as_str());
        }
    }
    html! {
        @if viewers.is_empty() { span.state { (text("mine.only_you")) } }
        @for (whom, grant, delivery) in viewers.iter().take(NAMED) {
            span {
                b { (whom) } " " (filled("mine.grant", &[("used", &grant.used), ("left", &grant.left)]))
                (state(delivery.as_ref()))
            }
        }
        @if more > 0 { span.state { (filled("mine.more_viewers", &[("count", &more)])) } }
        @if !holders.is_empty() { span.state { (filled("mine.holders", &[("users", &holders.join(", "))])) } }
        @if !views.is_empty() { (chart(views, &spoken(text("mine.chart"), &title(name)))) }
    }
}

#[cfg(test)]
mod tests {
    use veil_directory::{Grant, View};
    use veil_types::Media;

    use super::*;

    #[test]
    fn the_gallery_says_who_may_view_an_image_how_often_they_did_and_who_has_it() {
        let (image, name) = (ImageId(1), |user: &str| user.parse::<UserName>().unwrap());
        let grant = |left, used| Grant { left, used };
        let details = ImageDetails {
            image,
            owner: name("anna"),
            title: String::new(),
            description: String::new(),
            media: Media::Png,
            length: 1,
            revision: 1,
            grants: vec![
                (name("ben"), grant(1, 2)),
                (name("carl"), grant(3, 0)),
                (name("dora"), grant(0, 1)),
            ],
            group_grants: vec![
                ("family".parse().unwrap(), grant(5, 0)),
                ("club".parse().unwrap(), grant(5, 0)),
            ],
        };
        let present = Present {
            files: [(name("ben"), [image].into()), (name("keeper"), [image].into())].into(),
            is_complete: true,
        };
        let views = vec![View { viewer: name("ben"), at_ms: 5 }];
        let sentence = summary(&Sharing { details, views }, &present).into_string();
        for expected in [
            "<b>ben</b> 2 used, 1 left <span class=\"state\">has the file</span>",
            "<b>carl</b> 0 used, 3 left <span class=\"state\">is offline</span>",
            // Nothing is on its way to dora.
            "<b>dora</b> 1 used, 0 left</span>",
            "<b>@family</b> 0 used, 5 left</span>",
            "and 1 more",
            "also held by keeper",
            "<svg class=\"chart\"",
        ] {
            assert!(sentence.contains(expected), "{expected:?} is not in {sentence}");
        }
        assert!(!sentence.contains("@club"), "{sentence}");
    }
}
