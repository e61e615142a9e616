//! `veil keepers`: shows and sets who keeps the user's sealed images.

use clap::{Args, Subcommand};
use serde_json::Value;

use crate::cli::{
    args::{UserOrGroup, session::UserArgs},
    say, say_json,
};

/// Choose users whose peers serve your images while you are offline.
///
/// Viewers get your images from them while you are offline. Keepers cannot open your images. They have to agree on their
/// page, or run their peers with --keep-for and your name, or a group that you share.
#[derive(Debug, Args)]
pub(crate) struct KeepersArgs {
    #[command(subcommand)]
    command: KeepersCommand,
}

#[derive(Debug, Subcommand)]
enum KeepersCommand {
    /// List your keepers.
    List(ListArgs),
    /// Add a keeper.
    Add(OneKeeper),
    /// Remove a keeper. They keep the files that they have, but no longer serve them.
    Remove(OneKeeper),
}

#[derive(Debug, Args)]
struct ListArgs {
    #[command(flatten)]
    who: UserArgs,
}

#[derive(Debug, Args)]
struct OneKeeper {
    /// A user, or @GROUP for a group that you are in. For a group, the keepers are its current members, except you.
    #[arg(value_name = "USER|@GROUP")]
    keeper: UserOrGroup,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: KeepersArgs) -> anyhow::Result<()> {
    let (OneKeeper { keeper, who }, keeps) = match args.command {
        KeepersCommand::List(ListArgs { who }) => {
            return print(&who, &who.logged_in().await?.keepers().await?);
        }
        KeepersCommand::Add(one) => (one, true),
        KeepersCommand::Remove(one) => (one, false),
    };
    print(&who, &who.logged_in().await?.set_keeper(&keeper, keeps).await?)
}

fn print(who: &UserArgs, keepers: &[UserOrGroup]) -> anyhow::Result<()> {
    if who.cluster.json {
        return Ok(say_json(&Value::from_iter(keepers.iter().map(UserOrGroup::to_string)))?);
    }
    if keepers.is_empty() {
        say("nobody keeps your images")?;
    }
    Ok(keepers.iter().try_for_each(say)?)
}
