//! `veil keepers`: shows and sets who keeps the user's sealed images.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use veil_env::moment;
use veil_types::UserName;
use veil_user::Revocation;

use crate::cli::{
    args::{UserOrGroup, session::UserArgs},
    images::queue::or_queue,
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
    /// Show how many of your images each keeper has verified.
    Status(ListArgs),
    /// As a keeper, erase the images that an owner has deleted, instead of holding them for 30 days.
    Erase {
        /// The user whose images you keep.
        owner: UserName,
        #[command(flatten)]
        who: UserArgs,
    },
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
        KeepersCommand::Status(ListArgs { who }) => return status(&who).await,
        KeepersCommand::Erase { owner, who } => {
            let erased = veil_peer::erase_deleted(&who.session().await?, &owner)?;
            return who.cluster.done(
                format_args!("deleted images of {owner} erased: {erased}"),
                json!({ "erased": erased }),
            );
        }
        KeepersCommand::Add(one) => (one, true),
        KeepersCommand::Remove(one) => (one, false),
    };
    let me = who.logged_in().await?;
    let later = (!keeps).then(|| Revocation::Keeper(keeper.clone()));
    print(&who, &or_queue(me.set_keeper(&keeper, keeps).await, &me, &who.cluster, later)?)
}

async fn status(who: &UserArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let (own, mut lines, mut rows) = (me.own_images().await?, Vec::new(), Vec::new());
    for (keeper, seen) in me.look_for_copies().await?.keepers {
        let lacks =
            Vec::from_iter(own.iter().map(|line| line.image).filter(|image| !seen.images.contains(image)));
        let (held, how) =
            (own.len() - lacks.len(), if seen.is_verified() { "verified" } else { "not verified" });
        lines.push(format!(
            "{keeper}: {held} of {} images, {how}, last seen {}",
            own.len(),
            moment(seen.at_ms)
        ));
        rows.push(json!({ "keeper": keeper, "held": held, "lacks": lacks, "verified": seen.is_verified(), "seen_ms": seen.at_ms }));
    }
    let text = if lines.is_empty() {
        "this device has seen no keeper of yours online".to_owned()
    } else {
        lines.join("\n")
    };
    who.cluster.print(text, rows.into())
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
