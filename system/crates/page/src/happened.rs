//! What the peer has done, and the changes that wait for the cluster, in the words of the page.

use std::fmt::Display;

use veil_directory::{AnswerRequest, AskForViews, SetGrant, SetGroupGrant};
use veil_peer::{Event, Subject};
use veil_types::{ImageId, shown};
use veil_user::{QueuedChange, Settled, SettledAs};

use crate::words::{filled, text, title, views};

/// An event as text. The texts of the command line differ, because they name commands.
pub fn sentence(event: &Event) -> String {
    match event {
        Event::Online { address, library, images, .. } => {
            let address = address.replace(',', ", ");
            filled(
                "happened.online",
                &[("address", &address), ("library", &shown(library)), ("images", images)],
            )
        }
        Event::NotHere { images, library } => {
            filled("happened.not_here", &[("images", images), ("library", &shown(library))])
        }
        Event::NotAllAnnounced { images, limit } => {
            filled("happened.not_all_announced", &[("images", images), ("limit", limit)])
        }
        Event::Progress { subject, verified, total } => progress(&subject.title, *verified, *total),
        Event::Arrived { subject, from, .. } => {
            let users: Vec<&str> = from.iter().map(|(user, _)| user.as_str()).collect();
            filled("happened.arrived", &[("image", &named(subject)), ("users", &users.join(", "))])
        }
        Event::Waiting { subject } => filled("happened.waiting", &[("image", &named(subject))]),
        Event::Failing { subject, reason } => {
            filled("happened.failing", &[("image", &named(subject)), ("reason", reason)])
        }
        Event::Banned { user, reason, lasts, .. } => {
            let minutes = lasts.as_secs() / 60;
            filled("happened.banned", &[("user", user), ("minutes", &minutes), ("reason", reason)])
        }
        Event::NotAccepted { subject } => filled("happened.not_accepted", &[("image", &named(subject))]),
        Event::TooMuch { subject, limit } => {
            let megabytes = limit / 1_000_000;
            filled("happened.too_much", &[("image", &named(subject)), ("megabytes", &megabytes)])
        }
        Event::Abandoned { subject, reason } => {
            filled("happened.abandoned", &[("image", &named(subject)), ("reason", reason)])
        }
        Event::ClusterAway { reason } => filled("happened.cluster_away", &[("reason", reason)]),
        Event::ClusterBack => text("happened.cluster_back").to_owned(),
        Event::Answered { subject, user, views: count } => {
            let image = title(&subject.title);
            filled("happened.answered", &[("user", user), ("image", &image), ("views", &views(*count))])
        }
        Event::Settled(Settled { waiting, end }) => {
            let change = wanted(&waiting.change);
            match end {
                SettledAs::Done => filled("happened.done", &[("change", &change)]),
                SettledAs::Refused(refusal) => {
                    filled("happened.refused", &[("change", &change), ("reason", refusal)])
                }
                SettledAs::Overruled => filled("happened.overruled", &[("change", &change)]),
                SettledAs::Unknown => filled("happened.unknown", &[("change", &change)]),
            }
        }
        Event::Watching { folder, .. } => filled("happened.watching", &[("folder", &shown(folder))]),
        Event::Sealed { path, .. } => filled("happened.sealed", &[("file", &shown(path))]),
        Event::LeftOut { path, reason } => {
            filled("happened.left_out", &[("file", &shown(path)), ("reason", reason)])
        }
        Event::SealingFails { folder, reason } => {
            filled("happened.sealing_fails", &[("folder", &shown(folder)), ("reason", reason)])
        }
    }
}

/// How much of a file is here.
pub fn progress(of: &str, verified: u64, total: u64) -> String {
    let percent = 100 * verified / total.max(1);
    filled("happened.progress", &[("title", &title(of)), ("percent", &percent)])
}

/// A queued change as text.
pub fn wanted(change: &QueuedChange) -> String {
    match change {
        QueuedChange::Grant(SetGrant { image, viewer, views, .. })
        | QueuedChange::End(SetGrant { image, viewer, views, .. }) => gets(viewer, *image, *views),
        QueuedChange::GroupGrant(SetGroupGrant { image, group, views, .. }) => {
            gets(&format!("@{group}"), *image, *views)
        }
        QueuedChange::Ask(AskForViews { image, views: count, .. }) => {
            filled("happened.your_request", &[("views", &views(*count)), ("image", image)])
        }
        QueuedChange::Answer(AnswerRequest { image, user, views: Some(views), .. }) => {
            gets(user, *image, *views)
        }
        QueuedChange::Answer(AnswerRequest { image, user, views: None, .. }) => {
            filled("happened.denied", &[("user", user), ("image", image)])
        }
    }
}

fn gets(whom: &dyn Display, image: ImageId, count: u32) -> String {
    match count {
        0 => filled("happened.loses", &[("whom", whom), ("image", &image)]),
        _ => filled("happened.gets", &[("whom", whom), ("views", &views(count)), ("image", &image)]),
    }
}

fn named(subject: &Subject) -> String {
    filled("happened.image", &[("title", &title(&subject.title)), ("owner", &subject.owner)])
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    #[test]
    fn events_are_told_for_people_who_look_at_a_page() {
        let (anna, ben) = ("anna".parse().unwrap(), "ben".parse().unwrap());
        let subject = Subject { image: ImageId(1), title: "Lake".to_owned(), owner: anna };
        let online = Event::Online {
            user: ben,
            address: "192.0.2.7:7,10.0.0.1:7".to_owned(),
            listening: "10.0.0.1:7".to_owned(),
            library: PathBuf::from("/home/ben/photos"),
            images: 1,
        };
        for (event, expected) in [
            (
                online,
                "Your peer is online at 192.0.2.7:7, 10.0.0.1:7. Number of images in /home/ben/photos: 1",
            ),
            (
                Event::NotAccepted { subject: subject.clone() },
                "\"Lake\" of anna is not fetched automatically. You can fetch it under For me.",
            ),
            (Event::Progress { subject, verified: 1, total: 4 }, "Lake: 25 %"),
        ] {
            assert_eq!(sentence(&event), expected);
        }
    }

    #[test]
    fn a_change_that_waits_says_who_gets_what() {
        let (image, owner) = (ImageId(1), "anna".parse().unwrap());
        let group = "family".parse().unwrap();
        let grant = QueuedChange::GroupGrant(SetGroupGrant { owner, image, group, views: 2 });
        assert_eq!(wanted(&grant), format!("@family gets 2 views of image {image}"));
        let (owner, user) = ("anna".parse().unwrap(), "ben".parse().unwrap());
        let refusal = QueuedChange::Answer(AnswerRequest { owner, image, user, views: None });
        assert_eq!(wanted(&refusal), format!("ben is refused views of image {image}"));
    }
}
