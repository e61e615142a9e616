//! `veil undelivered`: lists who lacks images of the user.

use std::collections::BTreeMap;

use clap::Args;
use serde_json::{Value, json};
use veil_peer::undelivered::{Undelivered, check};

use crate::cli::{args::session::UserArgs, say, say_json, terminal::escape::one_line};

/// Show which of your images have not reached their viewers and keepers, and why.
///
/// An image counts as delivered once the viewer has opened it, or this device has seen it at their peer.
#[derive(Debug, Args)]
pub(crate) struct UndeliveredArgs {
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(UndeliveredArgs { who }: UndeliveredArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let lines = me.own_images().await?;
    let titles: BTreeMap<_, _> = lines.into_iter().map(|line| (line.image, line.title)).collect();
    let images: Vec<_> = titles.keys().copied().collect();
    let (all, settled) = check(&me, Some(&images)).await?;
    if who.cluster.json {
        let rows = Value::from_iter(all.iter().map(as_json));
        return Ok(say_json(&json!({ "settled": settled, "undelivered": rows }))?);
    }
    if all.is_empty() {
        return Ok(say("nothing is waiting for delivery")?);
    }
    for undelivered in &all {
        say(undelivered)?;
        for image in &undelivered.images {
            say(format!("  {image}  {}", one_line(&titles[image])).trim_end())?;
        }
    }
    if !settled {
        say("(the leader has just been elected: others may be online who have not said so yet)")?;
    }
    Ok(())
}

pub(super) fn as_json(Undelivered { user, reason, images }: &Undelivered) -> Value {
    let (reason, message) = reason.words();
    let images = Value::from_iter(images.iter().map(ToString::to_string));
    json!({ "user": user.as_str(), "reason": reason, "message": message, "images": images })
}
