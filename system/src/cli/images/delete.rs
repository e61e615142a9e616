//! `veil delete` and `veil undelete`.

use std::ffi::OsString;

use clap::Args;
use serde_json::{Value, json};
use veil_env::moment;
use veil_peer::{UndeleteError, delete_images, empty_trash};
use veil_types::{UserName, one_line, text::best_matches};
use veil_user::{KeptCopy, LoggedIn, split_title};

use super::{album::photos, queue::or_queue};
use crate::cli::{
    args::{image::exact_image_of, session::UserArgs},
    complain, say, say_json,
    terminal::confirm::ConfirmArgs,
};

/// Delete images from your library, and withdraw those that are yours.
///
/// Nobody can open an image of yours again, unless you get it back with `veil undelete`. For that, this device and your
/// keepers hold it in a trash for 30 days, here with its kept original. Files outside the library stay.
#[derive(Debug, Args)]
pub(crate) struct DeleteArgs {
    /// The images: their ids or titles, or the sealed files.
    #[arg(required_unless_present = "empty_trash", value_name = "IMAGE")]
    images: Vec<OsString>,
    /// Erase all your deleted images from this device now, to free their space.
    #[arg(long, conflicts_with = "images")]
    empty_trash: bool,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: DeleteArgs) -> anyhow::Result<()> {
    let DeleteArgs { images: named, confirm, who, .. } = args;
    if args.empty_trash {
        let me = who.session().await?;
        let erased = confirm.run(async |is_forced| empty_trash(&me, is_forced)).await?;
        return who
            .cluster
            .done(format_args!("erased from this device: {}", photos(erased)), json!({ "erased": erased }));
    }
    let (me, mut images) = (who.logged_in().await?, Vec::new());
    // If one name is wrong, nothing is deleted.
    for name in &named {
        images.push(exact_image_of(&me, name).await?);
    }
    images.sort();
    images.dedup();
    let deleted = confirm.run(async |is_forced| delete_images(&me, &images, is_forced).await).await;
    let withdrawn = or_queue(deleted, &me, &who.cluster, confirm.queued(images.clone()))?;
    let undo = if withdrawn > 0 && !me.undeletable().is_empty() {
        "; `veil undelete` undoes that for 30 days"
    } else {
        ""
    };
    if withdrawn > 0 {
        tell_what_stays(&me).await;
    }
    who.cluster.done(
        format_args!("no longer in your library: {}; withdrawn: {withdrawn}{undo}", photos(images.len())),
        json!({ "images": images, "withdrawn": withdrawn }),
    )
}

/// Says what a deletion leaves with the user's keepers, if there are any.
pub(super) async fn tell_what_stays(me: &LoggedIn) {
    if me.keepers().await.is_ok_and(|keepers| !keepers.is_empty()) {
        complain(format_args!(
            "your keepers hold their verified copies for 30 days, and only you can get them back, with `veil undelete`. To \
             erase them at once, ask each keeper to run `veil keepers erase {}`",
            me.user
        ));
    }
}

/// Get deleted images back, or list them.
///
/// The device on which you deleted an image holds it for 30 days. So does a keeper, unless it needs the room; their peer has
/// to be online. The image comes back without viewers, in its last album or in none. If only a keeper has the file, the
/// command waits until their peer offers it, and your peer or `veil restore` fetches it.
#[derive(Debug, Args)]
pub(crate) struct UndeleteArgs {
    /// The ids or titles of the images, or the names of albums. Without any, the images are listed.
    #[arg(value_name = "IMAGE")]
    images: Vec<String>,
    /// Get all of them back.
    #[arg(long, conflicts_with = "images")]
    all: bool,
    #[command(flatten)]
    who: UserArgs,
}

const NOT_KEPT: &str =
    "For those that were deleted on another device, a keeper's peer must be online, and needs a few seconds";

pub(crate) async fn undelete(UndeleteArgs { images: named, all, who }: UndeleteArgs) -> anyhow::Result<()> {
    let me = who.logged_in().await?;
    let kept = me.kept_copies().await?;
    if named.is_empty() && !all {
        return list(&kept, &me.user, who.cluster.json);
    }
    let mut chosen = Vec::from_iter(kept.iter().filter(|_| all));
    for name in &named {
        chosen.extend(meant(name, &kept)?);
    }
    anyhow::ensure!(!chosen.is_empty(), "no deleted image of yours is on offer. {NOT_KEPT}");
    chosen.sort_by_key(|copy| copy.undelete.receipt.image);
    chosen.dedup_by_key(|copy| copy.undelete.receipt.image);
    let result = match veil_peer::undelete(&me, &chosen).await {
        Err(UndeleteError::User(error)) => return Err(error.into()),
        result => result,
    };
    let has_left = |copy: &&&KeptCopy| {
        copy.is_keeper && !copy.has_last_title && split_title(&copy.undelete.receipt.title).0.is_some()
    };
    if let count @ 1.. = chosen.iter().filter(has_left).count() {
        complain(format_args!(
            "in no album now: {}. This device does not know the album at the time of the deletion; `veil album add` sets one",
            photos(count)
        ));
    }
    let rest = match result? {
        0 => String::new(),
        missing => format!(
            "; not in your library: {missing}. Your peer or `veil restore` fetches the files from those who have them"
        ),
    };
    let images = Vec::from_iter(chosen.iter().map(|copy| copy.undelete.receipt.image));
    who.cluster.done(
        format_args!("{} undeleted, without viewers{rest}", photos(images.len())),
        json!({ "images": images }),
    )
}

/// The copies with this id, title, album or name within an album.
fn meant<'a>(name: &str, kept: &'a [KeptCopy]) -> anyhow::Result<Vec<&'a KeptCopy>> {
    let parts: [fn(&str) -> &str; 3] =
        [|title| title, |title| split_title(title).0.unwrap_or(title), |title| split_title(title).1];
    let by_id =
        Vec::from_iter(kept.iter().filter(|copy| name.parse().ok() == Some(copy.undelete.receipt.image)));
    let by_title =
        parts.map(|part| best_matches(name, Vec::from_iter(kept), |copy| part(&copy.undelete.receipt.title)));
    let found = [by_id].into_iter().chain(by_title).find(|found| !found.is_empty());
    found.ok_or_else(|| {
        anyhow::anyhow!("{name:?} is not among the images that `veil undelete` lists. {NOT_KEPT}")
    })
}

fn list(kept: &[KeptCopy], user: &UserName, is_json: bool) -> anyhow::Result<()> {
    if is_json {
        return Ok(say_json(&Value::from_iter(kept.iter().map(|KeptCopy { undelete, keeper, until_ms, .. }| {
            json!({ "image": undelete.receipt.image, "title": undelete.receipt.title, "keeper": keeper, "until_ms": until_ms })
        })))?);
    }
    if kept.is_empty() {
        say(format_args!("no deleted image of yours is on offer. {NOT_KEPT}"))?;
    }
    for KeptCopy { undelete, keeper, until_ms, .. } in kept {
        let until = until_ms.map(|until_ms| format!(" until {}", moment(until_ms))).unwrap_or_default();
        let place = if keeper == user { "on this device".to_owned() } else { format!("with {keeper}") };
        say(format_args!(
            "{}  {place}{until}  {}",
            undelete.receipt.image,
            one_line(&undelete.receipt.title)
        ))?;
    }
    Ok(())
}
