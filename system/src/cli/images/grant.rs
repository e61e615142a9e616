//! `veil grant`: sets the views that a user or a group has left.

use std::ffi::OsString;

use clap::Args;
use serde_json::json;
use veil_directory::{SetGrant, SetGroupGrant};
use veil_types::{GroupName, UserName, count_of};
use veil_user::QueuedChange;

use super::queue::submit;
use crate::cli::args::{image::image_of, session::UserArgs};

/// Set how many more times a user or group may view your image.
///
/// With --group, the members of the group share the views. You have to be a member of the group. Users who
/// also have views of their own use these first.
#[derive(Debug, Args)]
pub(crate) struct GrantArgs {
    /// The image: its id or title, or the sealed file.
    image: OsString,
    /// The name of the user, or of the group with --group.
    viewer: String,
    /// The new number of remaining views.
    views: u32,
    /// VIEWER is a group.
    #[arg(long)]
    group: bool,
    #[command(flatten)]
    who: UserArgs,
}

/// Revoke a user's or group's remaining views of your image.
///
/// A user can then no longer open it through a group either, until you grant them views again.
#[derive(Debug, Args)]
pub(crate) struct RevokeArgs {
    /// The image: its id or title, or the sealed file.
    image: OsString,
    /// The name of the user, or of the group with --group.
    viewer: String,
    /// VIEWER is a group.
    #[arg(long)]
    group: bool,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn revoke(args: RevokeArgs) -> anyhow::Result<()> {
    let RevokeArgs { image, viewer, group, who } = args;
    run(GrantArgs { image, viewer, views: 0, group, who }).await
}

pub(crate) async fn run(args: GrantArgs) -> anyhow::Result<()> {
    let GrantArgs { image, viewer, views, group, who } = args;
    let me = who.session().await?;
    let (image, owner) = (image_of(&me, &image, &me.user).await?, me.user.clone());
    let left = format!("{} of {image} left", count_of(views, "view"));
    if group {
        let group = GroupName::typed(&viewer)?;
        let text = format!("group {group} has {left}");
        let json = json!({ "image": image.to_string(), "group": group.as_str(), "views_left": views });
        let grant = QueuedChange::GroupGrant(SetGroupGrant { owner, image, group, views });
        return submit(&me, &who.cluster, grant, text, json).await;
    }
    let viewer = UserName::typed(&viewer)?;
    let text = format!("{viewer} has {left}");
    let json = json!({ "image": image.to_string(), "viewer": viewer.as_str(), "views_left": views });
    let grant = QueuedChange::Grant(SetGrant { owner, image, viewer, views });
    submit(&me, &who.cluster, grant, text, json).await
}
