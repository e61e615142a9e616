//! `veil inbox`: shows notices.

use std::collections::BTreeMap;

use clap::Args;
use serde_json::{Value, json};
use veil_directory::{Notice, Posted};
use veil_env::moment;
use veil_types::{ImageId, count_of};
use veil_user::{Inbox, NoticeGroup, group_notices, split_note, split_title};

use crate::cli::{args::session::UserArgs, say, say_json, terminal::escape::one_line};

/// Show your notices: requests, answers, grants, and news of groups.
///
/// Notices stay until you acknowledge them. A new notice replaces an earlier one about the same subject.
#[derive(Debug, Args)]
pub(crate) struct InboxArgs {
    /// Acknowledge the notices after showing them. They are not shown again.
    #[arg(long)]
    ack: bool,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: InboxArgs) -> anyhow::Result<()> {
    let InboxArgs { ack, who } = args;
    let me = who.logged_in().await?;
    let inbox = me.inbox().await?;
    let Inbox { notices, titles, dropped } = &inbox;
    if who.cluster.json {
        let rows = notices.iter().map(|(number, Posted { at_ms, notice, .. })| {
            let title = notice.image().and_then(|image| titles.get(&image));
            json!({ "number": number, "at_ms": at_ms, "notice": notice, "title": title })
        });
        say_json(&json!({ "notices": Value::from_iter(rows), "dropped": dropped }))?;
    } else {
        if notices.is_empty() {
            say("nothing new")?;
        }
        // Photos outside albums are named one by one, because commands need their ids.
        let is_in_album =
            |notice: &Notice| notice.image().and_then(|image| split_title(titles.get(&image)?).0).is_some();
        let (in_albums, single): (Vec<_>, Vec<_>) =
            notices.iter().cloned().partition(|(_, posted)| is_in_album(&posted.notice));
        let mut groups = group_notices(&in_albums, titles);
        groups.extend(single.iter().map(|(_, latest)| NoticeGroup { latest, photos: 1, album: None }));
        groups.sort_by_key(|group| group.latest.at_ms);
        for group in &groups {
            say(format_args!("{}  {}", moment(group.latest.at_ms), in_a_sentence(group, titles)))?;
        }
        if *dropped > 0 {
            say(format_args!("{dropped} notices are lost: there were too many"))?;
        }
    }
    // Acknowledge only what was shown.
    if ack {
        me.acknowledge(&inbox).await?;
    }
    Ok(())
}

fn in_a_sentence(group: &NoticeGroup<'_>, titles: &BTreeMap<ImageId, String>) -> String {
    let notice = &group.latest.notice;
    let called = |image: &ImageId| match (group.album, titles.get(image)) {
        (Some(album), _) if group.photos > 1 => format!("{} photos in \"{}\"", group.photos, one_line(album)),
        (_, Some(title)) => format!("{image} \"{}\"", one_line(title)),
        (_, None) => image.to_string(),
    };
    match notice {
        Notice::Requested { image, user, views, note } => {
            let (what, note) =
                match (titles.get(image).and_then(|title| split_title(title).0), split_note(note)) {
                    (Some(album), (true, note)) => (format!("each photo of \"{}\"", one_line(album)), note),
                    _ => (called(image), note.as_str()),
                };
            let note = if note.is_empty() { String::new() } else { format!(": {}", one_line(note)) };
            format!("{user} asks for {} of {what}{note}", count_of(*views, "view"))
        }
        Notice::Granted { image, owner, views_left: 0 } => format!("{owner} took {} back", called(image)),
        Notice::Granted { image, owner, views_left } => {
            format!("{owner} gave you {} of {}", count_of(*views_left, "view"), called(image))
        }
        Notice::GrantedToGroup { image, owner, group, views_left: 0 } => {
            format!("{owner} took {} back from group {group}", called(image))
        }
        Notice::GrantedToGroup { image, owner, group, views_left } => {
            format!("{owner} gave group {group} {} of {}", count_of(*views_left, "view"), called(image))
        }
        Notice::Refused { image, owner } => {
            format!("{owner} refused your request for views of {}", called(image))
        }
        Notice::Withdrawn { image, owner } => format!("{owner} withdrew {image}"),
        Notice::JoinRequested { group, user } => format!("{user} asks to join group {group}"),
        Notice::Joined { group } => format!("you are a member of group {group}"),
        Notice::JoinRefused { group } => format!("your request to join group {group} was refused"),
        Notice::Removed { group } => format!("you were removed from group {group}"),
        Notice::NowAdmin { group } => format!("you are an admin of group {group}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn alone(notice: Notice, titles: &BTreeMap<ImageId, String>) -> String {
        let latest = &Posted { at_ms: 0, notice, known: true };
        in_a_sentence(&NoticeGroup { latest, photos: 1, album: None }, titles)
    }

    #[test]
    fn a_notice_names_image_title_owner_group_and_views() {
        let (image, other) = (ImageId(1), ImageId(2));
        let titles = BTreeMap::from([(image, "The sea".to_owned())]);
        let owner = || "anna".parse().unwrap();
        let group = || "choir".parse().unwrap();
        for (notice, message) in [
            (
                Notice::Granted { image, owner: owner(), views_left: 2 },
                "anna gave you 2 views of {} \"The sea\"",
            ),
            (Notice::Granted { image, owner: owner(), views_left: 0 }, "anna took {} \"The sea\" back"),
            (
                Notice::GrantedToGroup { image, owner: owner(), group: group(), views_left: 1 },
                "anna gave group choir 1 view of {} \"The sea\"",
            ),
            (
                Notice::GrantedToGroup { image, owner: owner(), group: group(), views_left: 0 },
                "anna took {} \"The sea\" back from group choir",
            ),
        ] {
            assert_eq!(alone(notice, &titles), message.replace("{}", &image.to_string()));
        }
        let untitled = alone(Notice::Granted { image: other, owner: owner(), views_left: 3 }, &titles);
        assert_eq!(untitled, format!("anna gave you 3 views of {other}"));
    }
}
