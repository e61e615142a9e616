//! `veil reopen`: ends the hold that a restore has put on the user's shared photos.

use clap::Args;
use serde_json::json;
use veil_user::Focus;

use crate::cli::args::session::UserArgs;

/// Open your shared photos again after a restore, without waiting for your other devices.
///
/// After the cluster was restored, your photos stay closed to their viewers until you have logged in on each of your
/// devices. Use this if one is lost. Whatever you took back on it since the backup opens again, so the command
/// says who can open your photos.
#[derive(Debug, Args)]
pub(crate) struct ReopenArgs {
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(ReopenArgs { who }: ReopenArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    me.reopen().await?;
    let remaining = me.remaining_of_all(None, Focus::default()).await;
    who.cluster.confirm("no restore keeps your photos closed", json!({ "held": false }), &remaining)
}
