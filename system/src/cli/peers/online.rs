//! `veil online`: lists who is online.

use clap::Args;
use serde_json::{Value, json};
use veil_types::UserName;
use veil_wire::client::OnlinePeer;

use crate::cli::{args::session::UserArgs, say, say_json, terminal::escape::one_line};

/// Show who is online, their addresses, and which images you can fetch from them.
#[derive(Debug, Args)]
pub(crate) struct OnlineArgs {
    /// Only this user.
    name: Option<UserName>,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn online(args: OnlineArgs) -> anyhow::Result<()> {
    let OnlineArgs { name, who } = args;
    let me = who.logged_in().await?;
    let (found, settled) = match name {
        Some(name) => me.client.locate(name).timeout(me.timeout).await?,
        None => me.online().await?,
    };
    if who.cluster.json {
        let rows = found.iter().map(|peer| {
            let offers: Vec<_> = peer.offers.iter().map(ToString::to_string).collect();
            json!({ "user": peer.user.as_str(), "address": peer.address, "offers": offers })
        });
        say_json(&json!({ "settled": settled, "online": Value::from_iter(rows) }))?;
        return Ok(());
    }
    match found.is_empty() {
        true => say("nobody is online")?,
        false => say(format_args!("{:24}  {:24}  OFFERS", "USER", "ADDRESS"))?,
    }
    for OnlinePeer { user, address, offers, .. } in &found {
        let images = if offers.len() == 1 { "image" } else { "images" };
        let address = one_line(address);
        say(format_args!("{:24}  {address:24}  {} {images}", user.as_str(), offers.len()))?;
    }
    if !settled {
        say("(the leader has just been elected: others may be online who have not said so yet)")?;
    }
    Ok(())
}
