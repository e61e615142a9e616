//! `veil block`, `veil unblock` and `veil blocked`.

use clap::Args;
use serde_json::{Value, json};
use veil_directory::{Block, Unblock};
use veil_types::UserName;
use veil_user::{Focus, Revocation};

use crate::cli::{args::session::UserArgs, images::queue::or_queue, say, say_json};

/// Block a user.
///
/// They can no longer open your photos, not even through a group. They cannot ask you for views or grant you anything,
/// and are told so when they try. What they have
/// granted you is not in your list, and their notices are not in your inbox, until you unblock them.
#[derive(Debug, Args)]
pub(crate) struct BlockArgs {
    /// The user to block.
    blocked: UserName,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn block(BlockArgs { blocked, who }: BlockArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let block = Block { user: me.user.clone(), blocked: blocked.clone() };
    let done = me.client.block_user(block).deadline(who.cluster.deadline()).await;
    or_queue(done, &me, &who.cluster, Revocation::Block(blocked.clone()))?;
    let json = json!({ "user": blocked.as_str(), "blocked": true });
    let remaining = me.remaining_of_all(None, Focus::User(blocked.clone())).await;
    who.cluster.confirm(format_args!("{blocked} is blocked"), json, &remaining)
}

/// Unblock a user. The views that they had left work again.
#[derive(Debug, Args)]
pub(crate) struct UnblockArgs {
    /// The user to unblock.
    blocked: UserName,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn unblock(UnblockArgs { blocked, who }: UnblockArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let unblock = Unblock { user: me.user.clone(), blocked: blocked.clone() };
    me.client.unblock_user(unblock).deadline(who.cluster.deadline()).await?;
    let json = json!({ "user": blocked.as_str(), "blocked": false });
    let remaining = me.remaining_of_all(None, Focus::Member(blocked.clone())).await;
    who.cluster.confirm(format_args!("{blocked} is not blocked"), json, &remaining)
}

/// List the users that you have blocked.
#[derive(Debug, Args)]
pub(crate) struct BlockedArgs {
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn blocked(BlockedArgs { who }: BlockedArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let blocked = me.client.blocked(me.user).deadline(who.cluster.deadline()).await?;
    if who.cluster.json {
        say_json(&Value::from_iter(blocked.iter().map(UserName::as_str)))?;
        return Ok(());
    }
    if blocked.is_empty() {
        say("nobody is blocked")?;
    }
    Ok(blocked.iter().try_for_each(say)?)
}
