//! `veil album`: shares photos together.

use std::{collections::BTreeSet, ffi::OsString, path::PathBuf};

use anyhow::Context as _;
use clap::{Args, Subcommand, value_parser};
use serde_json::{Value, json};
use veil_directory::{AnswerRequest, MAX_VIEWS};
use veil_env::moment;
use veil_types::{
    ImageId, UserName, count_of,
    text::{best_matches, folded},
};
use veil_user::{
    Album, AlbumName, Approval, Focus, LoggedIn, QueuedChange, Remaining, Revocation, UserOrGroup, overview,
    split_note,
};

use super::{queue::submit_all, view};
use crate::cli::{
    args::{image::image_of, session::UserArgs},
    images::queue::or_queue,
    say, say_json,
    terminal::{access::with_access, escape::one_line},
};

/// List albums, share them, and see who has looked.
///
/// `veil seal --album NAME` makes an album. Views are counted for each of its photos. A change of its viewers
/// is atomic for up to 50,000 grants (photos times viewers). The command reports any access that remains.
#[derive(Debug, Args)]
pub(crate) struct AlbumArgs {
    #[command(subcommand)]
    command: AlbumCommand,
}

#[derive(Debug, Subcommand)]
enum AlbumCommand {
    /// List your albums, and those that others have shared with you.
    List {
        #[command(flatten)]
        who: UserArgs,
    },
    /// Open all photos of an album. Uses one view of each.
    ///
    /// Does what `veil view` does, for each photo. Photos that it has already saved in the folder are skipped and
    /// use no view, so the command is safe to repeat. Exits with 1 if a photo could not be opened. With --json,
    /// prints one line per opened photo.
    View {
        #[command(flatten)]
        of: Named,
        /// The owner, if several have an album of this name.
        #[arg(long, value_name = "USER")]
        from: Option<UserName>,
        /// Where to write the photos. It is made if it is missing.
        #[arg(short, long, value_name = "FOLDER", default_value = ".")]
        output: PathBuf,
    },
    /// Show who may view your album, and who has viewed it.
    Show {
        #[command(flatten)]
        of: Named,
    },
    /// Move your images into an album, which need not exist yet. Their grants stay, and the command names who can
    /// still open them.
    Add {
        #[command(flatten)]
        of: Named,
        /// The images: their ids or titles, or the sealed files.
        #[arg(required = true, value_name = "IMAGE")]
        images: Vec<OsString>,
    },
    /// Rename your album. Its viewers and requests stay. Former viewers do not learn the new name.
    Rename {
        #[command(flatten)]
        of: Named,
        /// The new name: at most 40 characters.
        name: AlbumName,
    },
    /// Set how many more times a user or group may view each photo of your album.
    Grant {
        #[command(flatten)]
        of: Named,
        /// A user, or a group with an @.
        viewer: UserOrGroup,
        /// The new number of remaining views.
        #[arg(value_parser = value_parser!(u32).range(1..=i64::from(MAX_VIEWS)))]
        views: u32,
    },
    /// Revoke the views of your album.
    Revoke {
        #[command(flatten)]
        of: Named,
        /// A user, or a group with an @. The default is everybody.
        viewer: Option<UserOrGroup>,
    },
    /// Ask a user for more views of each photo of their album.
    Request {
        /// The owner of the album.
        #[arg(value_name = "USER")]
        owner: UserName,
        #[command(flatten)]
        of: Named,
        /// The number of views.
        #[arg(long, value_parser = value_parser!(u32).range(1..))]
        views: u32,
        /// A message to the owner: at most 186 characters, on one line.
        #[arg(long, value_name = "TEXT", default_value = "")]
        note: String,
    },
    /// Approve a request for more views of your album. Photos that you never granted to the user, or have revoked,
    /// are skipped.
    Approve {
        #[command(flatten)]
        of: Named,
        /// The user who asked.
        viewer: UserName,
        /// Raise the user's remaining views to at least this number. The default is what was asked for.
        #[arg(long, value_parser = value_parser!(u32).range(1..))]
        views: Option<u32>,
    },
    /// Refuse a request for your album.
    Refuse {
        #[command(flatten)]
        of: Named,
        /// The user who asked.
        viewer: UserName,
    },
}

/// The album of a command.
#[derive(Debug, Args)]
struct Named {
    /// The name of the album.
    album: AlbumName,
    #[command(flatten)]
    who: UserArgs,
}

impl Named {
    /// The album of `owner`, or else the user's own.
    async fn find(&self, owner: Option<&UserName>) -> anyhow::Result<(LoggedIn, Album)> {
        let me = self.who.logged_in().await?;
        let album = self.among(&me, Some(owner.unwrap_or(&me.user))).await?;
        Ok((me, album))
    }

    /// The album of `owner`, or else of anybody.
    async fn among(&self, me: &LoggedIn, owner: Option<&UserName>) -> anyhow::Result<Album> {
        let (name, mut albums) = (self.album.as_str(), me.albums().await?);
        albums.retain(|album| owner.is_none_or(|owner| album.owner == *owner));
        // Of any spelling, or a stranger's album could be taken for the one that was meant.
        albums.retain(|album| folded(&album.name) == folded(name));
        let owners: BTreeSet<_> = albums.iter().map(|album| album.owner.as_str()).collect();
        anyhow::ensure!(
            owners.len() <= 1,
            "several users have an album {name:?}: choose one of {} with --from",
            Vec::from_iter(owners).join(", ")
        );
        let mut found = best_matches(name, albums, |album: &Album| &album.name);
        anyhow::ensure!(found.len() <= 1, "{name:?} may mean several albums: see `veil album list`");
        found.pop().with_context(|| match owner {
            Some(owner) if *owner == me.user => {
                format!("{owner} has no album {name:?} of their own: `veil album list` shows whose each is")
            }
            Some(owner) => format!("{owner} has no album {name:?} for you: see `veil album list`"),
            None => format!("you have no album {name:?}: see `veil album list`"),
        })
    }

    /// Makes changes, and prints what was done. `json` gets the name of the album.
    async fn submit(
        &self,
        me: &LoggedIn,
        album: &Album,
        changes: Vec<QueuedChange>,
        text: impl FnOnce(Option<&Remaining>) -> String,
        mut json: Value,
    ) -> anyhow::Result<()> {
        json["album"] = json!(self.album.as_str());
        let own = if album.owner == me.user { album.images() } else { Vec::new() };
        submit_all(me, &self.who.cluster, &changes, &own, text, json).await
    }
}

pub(crate) async fn run(args: AlbumArgs) -> anyhow::Result<()> {
    match args.command {
        AlbumCommand::List { who } => list(&who).await,
        AlbumCommand::View { of, from, output } => {
            let me = of.who.logged_in().await?;
            view::album(&me, &of.among(&me, from.as_ref()).await?, &output, of.who).await
        }
        AlbumCommand::Show { of } => show(&of).await,
        AlbumCommand::Add { of, images: named } => {
            let (me, mut images) = (of.who.logged_in().await?, Vec::new());
            for name in &named {
                images.push(image_of(&me, name, &me.user).await?);
            }
            me.move_to_album(&images, Some(&of.album)).await?;
            let text = format!("{} moved to \"{}\"", photos(images.len()), of.album);
            let json = json!({ "album": of.album.as_str(), "photos": images.len() });
            of.who.cluster.confirm(text, json, &me.remaining(&images, Focus::default()).await)
        }
        AlbumCommand::Rename { of, name } => {
            let (me, album) = of.find(None).await?;
            me.rename_album(&album, &name).await?;
            let text = format!("\"{}\" is renamed to \"{name}\"", of.album);
            let json = json!({ "album": name.as_str(), "photos": album.photos.len() });
            of.who.cluster.confirm(text, json, &me.remaining(&album.images(), Focus::default()).await)
        }
        AlbumCommand::Grant { of, viewer, views } => {
            let me = of.who.caught_up().await?;
            let later = (views == 0).then(|| Revocation::Album(of.album.to_string(), Some(viewer.clone())));
            let album = or_queue(of.among(&me, Some(&me.user)).await, &me, &of.who.cluster, later)?;
            let changes: Vec<_> =
                album.photos.iter().map(|line| me.grant(line.image, &viewer, views)).collect();
            let text =
                format!("{viewer} has {} left of each of {}", count_of(views, "view"), photos(changes.len()));
            let json = json!({ "viewer": viewer.to_string(), "views_left": views, "photos": changes.len() });
            of.submit(&me, &album, changes, |_| text, json).await
        }
        AlbumCommand::Revoke { of, viewer } => revoke(&of, viewer.as_ref()).await,
        AlbumCommand::Request { owner, of, views, note } => {
            let (me, album) = of.find(Some(&owner)).await?;
            let asked = count_of(views, "view");
            let text = format!(
                "asked for {asked} of each photo of \"{}\"; the answer will be in your inbox",
                of.album
            );
            let change = me.album_request(&album, views, &note);
            of.submit(&me, &album, change.into_iter().collect(), |_| text, json!({ "views": views })).await
        }
        AlbumCommand::Approve { of, viewer, views } => {
            let me = of.who.caught_up().await?;
            let album = of.among(&me, Some(&me.user)).await?;
            let image = requested(&me, &album, &viewer).await?;
            let Approval { changes, taken_back, uncertain, .. } = me.approval(image, &viewer, views).await?;
            let is_granted = changes.iter().any(|change| change.granted_image().is_some());
            let took = if uncertain > 0 { "may have taken" } else { "took" };
            let answer = match (is_granted, taken_back + uncertain) {
                (_, 0) => "approved".to_owned(),
                (true, count) => format!("approved, except for {} that you {took} back", photos(count)),
                (false, count) => format!("refused, because you {took} back {}", photos(count)),
            };
            let text = format!("the request of {viewer} for \"{}\" is {answer}", of.album);
            of.submit(
                &me,
                &album,
                changes,
                |_| text,
                json!({ "viewer": viewer.as_str(), "taken_back": taken_back }),
            )
            .await
        }
        AlbumCommand::Refuse { of, viewer } => {
            let (me, album) = of.find(None).await?;
            let (owner, image) = (me.user.clone(), requested(&me, &album, &viewer).await?);
            let change =
                QueuedChange::Answer(AnswerRequest { owner, image, user: viewer.clone(), views: None });
            let text = format!("the request of {viewer} for \"{}\" is refused", of.album);
            of.submit(&me, &album, vec![change], |_| text, json!({ "viewer": viewer.as_str() })).await
        }
    }
}

async fn revoke(of: &Named, viewer: Option<&UserOrGroup>) -> anyhow::Result<()> {
    let me = of.who.caught_up().await?;
    let later = || Revocation::Album(of.album.to_string(), viewer.cloned());
    let album = or_queue(of.among(&me, Some(&me.user)).await, &me, &of.who.cluster, later())?;
    let changes = or_queue(me.revocations(&album.images(), viewer).await, &me, &of.who.cluster, later())?;
    let name = &of.album;
    let whom = viewer.map_or_else(|| "everybody".to_owned(), ToString::to_string);
    if viewer.is_some() && changes.is_empty() {
        let focus = Focus::Everybody(viewer.into_iter().cloned().collect());
        let text = format!("{whom} was never granted a photo of \"{name}\" directly");
        anyhow::bail!(
            "{}: see `veil album show`",
            with_access(text, &me.remaining(&album.images(), focus).await)
        );
    }
    let text = |remaining: Option<&Remaining>| match remaining.is_none_or(|it| it.excludes(viewer)) {
        true => format!("\"{name}\" is taken back from {whom}"),
        false => format!("only the views of \"{name}\" given directly to {whom} are revoked"),
    };
    let json = json!({ "viewer": viewer.map(ToString::to_string), "grants": changes.len() });
    of.submit(&me, &album, changes, text, json).await
}

pub(super) fn photos(count: usize) -> String {
    count_of(u32::try_from(count).unwrap_or(u32::MAX), "photo")
}

/// Fails if a user's request for an image is for its whole album. Approving one photo would end that request.
pub(super) async fn ensure_single(me: &LoggedIn, image: ImageId, by: &UserName) -> anyhow::Result<()> {
    // Without the cluster, the answer is queued as it is.
    let requests =
        if me.is_cluster_away().await { Vec::new() } else { me.view_requests().await.unwrap_or_default() };
    let is_for_album =
        requests.iter().any(|(of, user, ask)| (*of, user) == (image, by) && split_note(&ask.note).0);
    anyhow::ensure!(
        !is_for_album,
        "{by} asks for the whole album: use `veil album approve`, or `veil answer` for one photo"
    );
    Ok(())
}

/// The image that carries a user's request for a whole album.
async fn requested(me: &LoggedIn, album: &Album, by: &UserName) -> anyhow::Result<ImageId> {
    let images: BTreeSet<ImageId> = album.images().into_iter().collect();
    let mut requests = me.view_requests().await?.into_iter();
    let found =
        requests.find(|(image, user, ask)| user == by && images.contains(image) && split_note(&ask.note).0);
    Ok(found.with_context(|| format!("{by} has not asked for this album: see `veil requests`"))?.0)
}

async fn list(who: &UserArgs) -> anyhow::Result<()> {
    let albums = who.logged_in().await?.albums().await?;
    let viewable = |album: &Album| album.photos.iter().filter(|line| line.views_left != Some(0)).count();
    if who.cluster.json {
        let rows = albums.iter().map(|album| {
            let Album { owner, name, .. } = album;
            json!({ "album": name, "owner": owner.as_str(), "images": album.images(), "viewable": viewable(album) })
        });
        return Ok(say_json(&Value::from_iter(rows))?);
    }
    if albums.is_empty() {
        say("no albums: `veil seal --album NAME` makes one")?;
    }
    for album in &albums {
        let (name, count) = (one_line(&album.name), photos(album.photos.len()));
        say(format_args!("\"{name}\" of {}: {count}, you can open {}", album.owner, viewable(album)))?;
    }
    Ok(())
}

async fn show(of: &Named) -> anyhow::Result<()> {
    let (me, album) = of.find(None).await?;
    let viewers = overview(&me.sharing(&album.images()).await?);
    let access = me.access(&album.images()).await?;
    if of.who.cluster.json {
        let rows = viewers.iter().map(|(whom, has)| {
            json!({
                "viewer": whom.to_string(), "granted": has.granted, "viewable": has.viewable, "opened": has.opened,
                "views_left": has.left, "last_view_ms": has.last_ms, "can_open": access.photos_of(whom),
            })
        });
        let viewers = Value::from_iter(rows);
        let id = me.album_id(&album).await?.to_string();
        return Ok(say_json(&json!({
            "album": album.name, "id": id, "images": album.images(), "viewers": viewers, "still_open_to": access.users(),
        }))?);
    }
    let alone = if viewers.is_empty() { ", for you alone" } else { "" };
    say(format_args!("\"{}\": {}{alone}", of.album, photos(album.photos.len())))?;
    for (whom, has) in &viewers {
        let last = has.last_ms.map(|at| format!(", last at {}", moment(at))).unwrap_or_default();
        let viewable = access.photos_of(whom);
        let left = match viewable.saturating_sub(has.viewable) {
            0 => format!("can still open {}", photos(viewable)),
            more => format!("can still open {}, {more} through a group", photos(viewable)),
        };
        say(format_args!("{whom} has opened {}{last}; {left}", has.opened))?;
    }
    Ok(())
}
