//! `veil keepers`: shows and sets who keeps the user's sealed images.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use veil_env::{moment, os_error::with_causes};
use veil_peer::Erased;
use veil_types::UserName;
use veil_user::{Revocation, copies::Copies};

use crate::cli::{
    args::{UserOrGroup, session::UserArgs},
    complain,
    images::queue::or_queue,
    say, say_json,
    terminal::confirm::ConfirmArgs,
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
    /// As a keeper, erase the images that an owner has deleted, instead of holding them for 30 days, and say what remains.
    Erase {
        /// The user whose images you keep.
        owner: UserName,
        #[command(flatten)]
        confirm: ConfirmArgs,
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
        KeepersCommand::Erase { owner, confirm, who } => return erase(&owner, confirm, &who).await,
        KeepersCommand::Add(one) => (one, true),
        KeepersCommand::Remove(one) => (one, false),
    };
    let me = who.logged_in().await?;
    let later = (!keeps).then(|| Revocation::Keeper(keeper.clone()));
    print(&who, &or_queue(me.set_keeper(&keeper, keeps).await, &me, &who.cluster, later)?)
}

async fn erase(owner: &UserName, confirm: ConfirmArgs, who: &UserArgs) -> anyhow::Result<()> {
    let me = who.session().await?;
    let Erased { count, listed, in_doubt, unanswered } =
        confirm.run(async |is_forced| veil_peer::erase_deleted(&me, owner, is_forced).await).await?;
    if let Some(error) = unanswered {
        complain(format_args!(
            "warning: only the trash was emptied, because the cluster has not said which images are deleted ({}). Other images of \
             {owner} that remain here: {}. Repeat the command later",
            with_causes(&error),
            in_doubt.len()
        ));
    } else if !in_doubt.is_empty() {
        complain(format_args!(
            "warning: images of {owner} that remain here: {}; the cluster lacks them, but nothing proves that they were deleted, and \
             these may be the last copies. `veil delete ID` erases one, and --json lists them",
            in_doubt.len()
        ));
    }
    let stay = if listed.is_empty() {
        String::new()
    } else {
        format!("images of {owner} that are not deleted, and stay: {}\n", listed.len())
    };
    who.cluster.done(
        format_args!("{stay}deleted images of {owner} erased: {count}"),
        json!({ "erased": count, "not_deleted": listed, "in_doubt": in_doubt }),
    )
}

async fn status(who: &UserArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let (own, mut lines, mut rows) = (me.own_images().await?, Vec::new(), Vec::new());
    let Copies { keepers, in_backup, .. } = me.look_for_copies().await?;
    for (keeper, seen) in keepers {
        let lacks =
            Vec::from_iter(own.iter().map(|line| line.image).filter(|image| !seen.images.contains(image)));
        let (held, how) =
            (own.len() - lacks.len(), if seen.is_verified() { "verified" } else { "not verified" });
        lines.push(format!(
            "{keeper}: {held} of {} images, {how}, last seen {}",
            own.len(),
            moment(seen.at_ms)
        ));
        rows.push(json!({ "keeper": keeper, "held": held, "lacks": lacks, "verified": seen.is_verified(), "seen_ms": seen.at_ms, "in_backup": in_backup }));
    }
    if in_backup == Some(false) && !lines.is_empty() {
        lines.push("these copies are not recoverable if the cluster is lost too: it knows of no backup with your account and \
                    its present keys. Ask its operator to run `veil cluster backup`".to_owned());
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
