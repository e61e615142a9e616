//! `veil describe`, `veil withdraw` and `veil views`: what owners do with their images.

use std::ffi::OsString;

use clap::Args;
use serde_json::{Value, json};
use veil_client::ClientError;
use veil_directory::{Describe, Grant, ImageDetails, Refusal};
use veil_env::{moment, os_error::with_causes};
use veil_peer::{DeleteError, Library, withdraw_image};
use veil_types::count_of;
use veil_user::{Focus, UserError, split_title};

use crate::cli::{
    args::{
        image::{exact_image_of, image_of},
        session::UserArgs,
    },
    complain,
    images::queue::or_queue,
    say, say_json,
    terminal::{confirm::ConfirmArgs, escape::one_line},
};

/// Show an image's details, or set its title and description.
///
/// Everybody who was granted views of the image can read title and description; they are not in the sealed
/// file. Without --title and --description, nothing is changed, and the command shows what you may know about
/// the image: for your own image, all grants with the views left and used. An empty text ("") removes a title
/// or description.
#[derive(Debug, Args)]
pub(crate) struct DescribeArgs {
    /// The image: its id or title, or the sealed file.
    image: OsString,
    /// The title: at most 100 characters, on one line.
    #[arg(long, value_name = "TEXT")]
    title: Option<String>,
    /// The description: at most 1000 characters, on one line.
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn describe(args: DescribeArgs) -> anyhow::Result<()> {
    let DescribeArgs { image, title, description, who } = args;
    let me = who.logged_in().await?;
    let image = image_of(&me, &image, &me.user).await?;
    let changes = title.is_some() || description.is_some();
    let mut known = me.client.image(me.user.clone(), image).deadline(who.cluster.deadline()).await?;
    if changes {
        let is_moved = title.as_ref().is_some_and(|new| split_title(new).0 != split_title(&known.title).0);
        known.title = title.unwrap_or(known.title);
        known.description = description.unwrap_or(known.description);
        let (title, description) = (known.title.clone(), known.description.clone());
        let describe = Describe { owner: me.user.clone(), image, title, description };
        me.client.describe(describe).deadline(who.cluster.deadline()).await?;
        if is_moved {
            let text = format!("{}\nthe new title changes the photo's album", text(&known));
            return who.cluster.confirm(
                text,
                details(&known),
                &me.remaining(&[image], Focus::default()).await,
            );
        }
    }
    match changes {
        true => who.cluster.done(text(&known), details(&known)),
        false => who.cluster.print(text(&known), details(&known)),
    }
}

fn grants<Name: std::fmt::Display>(list: &[(Name, Grant)]) -> Value {
    Value::from_iter(list.iter().map(
        |(name, grant)| json!({ "to": name.to_string(), "views_left": grant.left, "views_used": grant.used }),
    ))
}

fn details(known: &ImageDetails) -> Value {
    json!({
        "image": known.image.to_string(),
        "owner": known.owner.as_str(),
        "title": known.title,
        "description": known.description,
        "media": known.media.to_string(),
        "bytes": known.length,
        "revision": known.revision,
        "grants": grants(&known.grants),
        "group_grants": grants(&known.group_grants),
    })
}

fn text(known: &ImageDetails) -> String {
    let mut lines = vec![
        format!("image        {}", known.image),
        format!("owner        {}", known.owner),
        format!("title        {}", one_line(&known.title)),
        format!("description  {}", one_line(&known.description)),
        format!("original     {}, {} bytes", known.media, known.length),
    ];
    let line = |whose: String, grant: &Grant| {
        format!("grant        {whose}: {} left, {} used", count_of(grant.left, "view"), grant.used)
    };
    lines.extend(known.grants.iter().map(|(viewer, grant)| line(viewer.to_string(), grant)));
    lines.extend(known.group_grants.iter().map(|(group, grant)| line(format!("group {group}"), grant)));
    lines.iter().map(|line| line.trim_end()).collect::<Vec<_>>().join("\n")
}

/// Withdraw your image.
///
/// The cluster deletes the key, so nobody can open a sealed file of this image again, including you. Users
/// who had views left, or have asked for some, are notified. To take back the views of one user only, use
/// `veil revoke`. `veil undelete` gets the image back for 30 days.
#[derive(Debug, Args)]
pub(crate) struct WithdrawArgs {
    /// The image: its id or title, or the sealed file.
    image: OsString,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn withdraw(args: WithdrawArgs) -> anyhow::Result<()> {
    let WithdrawArgs { image, confirm, who } = args;
    let me = who.logged_in().await?;
    let image = exact_image_of(&me, &image).await?;
    let withdrawn = confirm.run(async |is_forced| withdraw_image(&me, image, is_forced).await).await;
    // An earlier attempt may already have withdrawn it.
    let is_unknown = |error: &anyhow::Error| {
        matches!(
            error.downcast_ref(),
            Some(DeleteError::User(UserError::Client(ClientError::Refused(Refusal::UnknownImage { .. }))))
        )
    };
    let is_gone = withdrawn.as_ref().err().is_none_or(is_unknown);
    if is_gone && let Err(error) = Library::location(&me.home, &me.user)?.forget_thumbnail(image) {
        complain(format_args!("the thumbnail is still there: {}", with_causes(&error)));
    }
    or_queue(withdrawn, &me, &who.cluster, confirm.queued(vec![image]))?;
    super::delete::tell_what_stays(&me).await;
    who.cluster.done(
        format_args!("image {image} is withdrawn: nobody can open it any more"),
        json!({ "image": image.to_string(), "withdrawn": true }),
    )?;
    Ok(())
}

/// Show who has viewed your image, and when.
///
/// The last 100 views are listed individually, newest first. `veil describe IMAGE` shows how many views each
/// user has used in total.
#[derive(Debug, Args)]
pub(crate) struct ViewsArgs {
    /// The image: its id or title, or the sealed file.
    image: OsString,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn views(args: ViewsArgs) -> anyhow::Result<()> {
    let ViewsArgs { image, who } = args;
    let me = who.logged_in().await?;
    let image = image_of(&me, &image, &me.user).await?;
    // The directory keeps fewer views than fit on a page.
    let views = me.client.views(me.user, image, None).deadline(who.cluster.deadline()).await?;
    if who.cluster.json {
        say_json(&Value::from_iter(views.iter().map(
            |(number, view)| json!({ "number": number, "viewer": view.viewer.as_str(), "at_ms": view.at_ms }),
        )))?;
        return Ok(());
    }
    if views.is_empty() {
        say("nobody has viewed it")?;
    }
    for (_, view) in views {
        say(format_args!("{}  {}", moment(view.at_ms), view.viewer))?;
    }
    Ok(())
}
