//! `veil keepers`: shows and sets who keeps the user's sealed images.

use clap::{Args, Subcommand};
use serde_json::Value;
use veil_client::ClientError;
use veil_directory::{SetKeeperGroups, SetKeepers};
use veil_user::LoggedIn;

use crate::cli::{
    args::{UserOrGroup, apart, session::UserArgs},
    say, say_json,
};

/// Choose users whose peers serve your images while you are offline.
///
/// Viewers get your images from them while you are offline. Keepers cannot open your images. Their peers have to run with
/// --keep-for and your name, or a group that you share.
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
    match args.command {
        KeepersCommand::List(ListArgs { who }) => {
            let me = who.logged_in().await?;
            print(&who, &keepers(&me).await?)
        }
        KeepersCommand::Add(OneKeeper { keeper, who }) => {
            let me = who.logged_in().await?;
            let mut keepers = keepers(&me).await?;
            if !keepers.contains(&keeper) {
                keepers.push(keeper.clone());
                set(&me, &keeper, &keepers).await?;
            }
            print(&who, &keepers)
        }
        KeepersCommand::Remove(OneKeeper { keeper, who }) => {
            let me = who.logged_in().await?;
            let mut keepers = keepers(&me).await?;
            if keepers.contains(&keeper) {
                keepers.retain(|other| *other != keeper);
                set(&me, &keeper, &keepers).await?;
            }
            print(&who, &keepers)
        }
    }
}

/// The user's keepers: first users, then groups.
async fn keepers(me: &LoggedIn) -> Result<Vec<UserOrGroup>, ClientError> {
    let users = me.client.keepers(me.user.clone()).timeout(me.timeout).await?;
    let groups = me.client.keeper_groups(me.user.clone()).timeout(me.timeout).await?;
    let users = users.into_iter().map(UserOrGroup::User);
    Ok(users.chain(groups.into_iter().map(UserOrGroup::Group)).collect())
}

/// Sets the keepers of the kind that has changed.
async fn set(me: &LoggedIn, changed: &UserOrGroup, keepers: &[UserOrGroup]) -> Result<(), ClientError> {
    let (user, (users, groups)) = (me.user.clone(), apart(keepers.iter().cloned()));
    match changed {
        UserOrGroup::User(_) => {
            let set = SetKeepers { user, keepers: users.into_iter().collect() };
            me.client.set_keepers(set).timeout(me.timeout).await
        }
        UserOrGroup::Group(_) => {
            let set = SetKeeperGroups { user, groups: groups.into_iter().collect() };
            me.client.set_keeper_groups(set).timeout(me.timeout).await
        }
    }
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
