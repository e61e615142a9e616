//! `veil list`: lists images.

use clap::Args;
use serde_json::{Value, json};
use veil_types::GroupName;
use veil_user::LoggedIn;

use crate::cli::{args::session::UserArgs, say, say_json, terminal::escape::one_line};

/// List the images that you own or may view, also through groups.
///
/// Images of strangers come last. A stranger is anyone who is not a contact. Contacts are users you have granted
/// views to, whose images you have opened, or who share a group with you.
#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    /// Only images that you own.
    #[arg(long, conflicts_with = "group")]
    owned: bool,
    /// Only images of which this group has views left. Shows the views of the group.
    #[arg(long, value_name = "GROUP")]
    group: Option<GroupName>,
    /// Allow a stale read from any node, even one that is partitioned from the leader, and show how old the list
    /// may be.
    #[arg(long)]
    stale: bool,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: ListArgs) -> anyhow::Result<()> {
    let ListArgs { owned, group, stale, who } = args;
    let me = who.logged_in().await?;
    let (me, staleness) = match stale {
        true => {
            let (client, staleness) = me.client.reading_stale();
            (LoggedIn { client, ..me }, Some(staleness))
        }
        false => (me, None),
    };
    let lines = match group {
        Some(group) => me.group_images(&group).await?,
        None if owned => me.own_images().await?,
        None => me.client.whole_list(me.user.clone()).timeout(me.timeout).await?,
    };
    if who.cluster.json {
        let rows = lines.iter().map(|line| {
            json!({
                "image": line.image.to_string(),
                "owner": line.owner.as_str(),
                "bytes": line.length,
                "views_left": line.views_left,
                "title": line.title,
            })
        });
        let rows = Value::from_iter(rows);
        let answer = match &staleness {
            Some(staleness) => {
                let age_ms = staleness.at_most().map(|age| age.as_millis() as u64);
                json!({ "age_ms": age_ms, "images": rows })
            }
            None => rows,
        };
        return Ok(say_json(&answer)?);
    }
    if let Some(staleness) = &staleness {
        say(match staleness.at_most() {
            Some(age) => format!("as it was at most {age:?} ago"),
            None => "of unknown age: the node has not heard of a leader yet".to_owned(),
        })?;
    }
    if lines.is_empty() {
        say(format_args!("nothing to see for {}", me.user))?;
        return Ok(());
    }
    // Without titles, leave out the column.
    let titled = lines.iter().any(|line| !line.title.is_empty());
    let (title, width) = if titled { ("TITLE", 16) } else { ("", 0) };
    let row = |image: &str, bytes: &str, left: &str, owner: &str, title: &str| {
        say(format!("{image:32}  {bytes:>10}  {left:>10}  {owner:width$}  {title}").trim_end())
    };
    row("IMAGE", "BYTES", "VIEWS LEFT", "OWNER", title)?;
    for line in lines {
        let left = line.views_left.map_or("own".to_owned(), |views| views.to_string());
        let (image, bytes) = (line.image.to_string(), line.length.to_string());
        row(&image, &bytes, &left, line.owner.as_str(), &one_line(&line.title))?;
    }
    Ok(())
}
