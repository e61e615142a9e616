//! `veil send`: sends images to their viewers, and waits until they have them.

mod stage;

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::{OsStr, OsString},
    path::Path,
    time::Duration,
};

use anyhow::Context;
use clap::Args;
use serde_json::json;
use tokio::{sync::Notify, time::timeout};
use veil_crypto::seal::SealedFile;
use veil_env::{files::interrupt::watch_and_tell, os_error::with_causes};
use veil_peer::{
    Delivery, Event, Library, Locations, Named, OnEvent, SendError, SendProgress,
    choice::{NotChosen, Tree},
    deliver, grant_views, offer,
    undelivered::{self, Reason, Report},
};
use veil_types::{ImageId, UserName};
use veil_user::{LoggedIn, Photo, PhotoError, UserOrGroup};

use self::stage::{Reached, SendStage};
use crate::cli::{
    args::{image::find_named, session::UserArgs},
    complain,
    images::{
        seal::{self, SealOptions, Sealing},
        several::each,
    },
    read_sealed,
    terminal::{escape::shown, print::Form},
};

/// How long the command tries to record what it has delivered.
const RECORD: Duration = Duration::from_secs(2);

/// Send images to their viewers, and wait for delivery.
///
/// Photos are sealed first. The command ends when each viewer's peer has the complete files, or one of your keepers
/// (`veil keepers`) has them for the viewer. Your own peer need not run meanwhile. After Ctrl-C, viewers still get the
/// images whenever your peer runs. If one of several images cannot be sent, the others are, and the command exits
/// with 1.
#[derive(Debug, Args)]
pub(crate) struct SendArgs {
    /// Photos, folders of photos, sealed files, or the ids or titles of images in your library. They have to be yours.
    #[arg(required = true, value_name = "IMAGE")]
    images: Vec<OsString>,
    /// Grant a user this many views of each image. Can be given several times. Without it, an image goes to all users who
    /// have views left.
    #[arg(long, value_name = "USER=VIEWS", value_parser = seal::parse_grant)]
    to: Vec<(UserName, u32)>,
    /// Let viewers learn where the photos were taken. By default, a photo that has a location is sealed without it, and
    /// without its other metadata.
    #[arg(long)]
    keep_location: bool,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: SendArgs) -> anyhow::Result<()> {
    let SendArgs { images, to, keep_location, who } = args;
    let grants = seal::unique(to)?;
    let reached = Reached::default();
    let interrupted = reached.clone();
    watch_and_tell(move || interrupted.tell_interrupted());
    let me = who.logged_in().await?;
    let library = Library::of(&me.home, &me.user)?;
    if !library.exists() {
        drop(library.keep(&me.user)?);
    }
    let form = Form::json_if(who.cluster.json);
    let sealing = Sealing::new(SealOptions::granting(&grants, keep_location), form)?;
    let mut names = BTreeMap::new();
    let mut viewers: BTreeMap<ImageId, BTreeSet<UserName>> = BTreeMap::new();
    let is_batch = seal::is_batch(&images);
    let images = if is_batch { without_others(&images)? } else { images };
    let prepared = each(images, async |named| {
        reached.set(SendStage::Begun);
        let (image, its_viewers) = prepare(&me, &named, &grants, (&sealing, is_batch), &reached).await?;
        reached.count_one();
        names.insert(image, shown(named.as_ref()));
        viewers.entry(image).or_default().extend(its_viewers);
        anyhow::Ok(())
    });
    let failed = prepared.await?;
    viewers.retain(|_, viewers| !viewers.is_empty());
    if viewers.is_empty() {
        return failed.settle();
    }
    reached.set(SendStage::Waiting(Vec::new()));
    let sentence = |image: ImageId, viewer: &UserName, delivery: &Delivery| match names.get(&image) {
        Some(name) if names.len() > 1 => format!("{name}: {viewer} {delivery}"),
        _ => format!("{viewer} {delivery}"),
    };
    // There is no other peer that would report what happens to queued changes and requests.
    let on_event = OnEvent::new(|event| {
        if let Event::Settled(_) | Event::Answered { .. } = event {
            complain(event);
        }
    });
    let hint = Notify::new();
    let delivered = deliver(&me, &viewers, on_event, |progress| {
        match progress {
            SendProgress::Now(now) => {
                hint.notify_one();
                let mut missing = Vec::new();
                for (image, viewers) in now {
                    let waiting = viewers.iter().filter(|(_, delivery)| !delivery.is_done());
                    missing.extend(waiting.map(|(viewer, delivery)| sentence(*image, viewer, delivery)));
                }
                let is_delivered = missing.is_empty() && now.len() == viewers.len();
                reached.set(if is_delivered { SendStage::Delivered } else { SendStage::Waiting(missing) });
            }
            SendProgress::Changed { image, viewer, delivery } => {
                let json = as_json(image, viewer, delivery);
                who.cluster.done(sentence(image, viewer, delivery), json)?;
            }
            SendProgress::Unknown(error) => {
                complain(format_args!("cannot check which viewers have the images: {}", with_causes(error)));
            }
        }
        anyhow::Ok(())
    });
    let sent: Vec<ImageId> = viewers.keys().copied().collect();
    let explain = |report: Report| {
        report
            .new
            .iter()
            .filter(|one| one.reason.needs_action() || one.reason == Reason::NotKeeping)
            .for_each(complain);
    };
    let delivered = tokio::select! {
        delivered = delivered => delivered,
        never = undelivered::follow(&me, Some(&sent), &hint, explain) => match never {},
    };
    if let Err(error) = delivered {
        reached.tell_missing();
        return Err(error);
    }
    // Otherwise, the images would count as undelivered once their viewers are offline.
    drop(timeout(RECORD, undelivered::check(&me, Some(&sent))).await);
    failed.settle()
}

/// Replaces folders by their photos, and leaves out files that are neither photos nor sealed images.
fn without_others(named: &[OsString]) -> anyhow::Result<Vec<OsString>> {
    let mut images = Vec::new();
    for (path, chosen) in Tree::Disk.choose(named) {
        match chosen.map(|()| path.is_file().then(|| Photo::rule_out(&path))) {
            Err(NotChosen::Unreadable(error)) => return Err(error).context(shown(&path)),
            Err(reason) => complain(format_args!("{} is skipped: {reason}", shown(&path))),
            // The photo beside it leads to the same image.
            Ok(Some(Ok(Some(PhotoError::Sealed)))) if !named.iter().any(|named| *named == path) => {}
            Ok(Some(Ok(Some(reason))))
                if !matches!(reason, PhotoError::Sealed) && reason.is_skipped(&path) =>
            {
                complain(format_args!("{} is skipped: {reason}", shown(&path)));
            }
            Ok(_) => images.push(path.into()),
        }
    }
    anyhow::ensure!(!images.is_empty(), "there is no photo to send");
    Ok(images)
}

fn as_json(image: ImageId, viewer: &UserName, delivery: &Delivery) -> serde_json::Value {
    let (state, keeper) = match delivery {
        Delivery::Arrived => ("arrived", None),
        Delivery::Kept { by } => ("kept", Some(by.as_str())),
        Delivery::Online => ("online", None),
        Delivery::Offline => ("offline", None),
    };
    json!({ "image": image.to_string(), "viewer": viewer.as_str(), "state": state, "keeper": keeper })
}

/// Prepares what the user has named, so that its viewers can fetch it. Returns the image and these viewers.
async fn prepare(
    me: &LoggedIn,
    named: &OsStr,
    grants: &BTreeMap<UserName, u32>,
    (sealing, is_batch): (&Sealing, bool),
    reached: &Reached,
) -> anyhow::Result<(ImageId, BTreeSet<UserName>)> {
    let offered = match kind(named, me.timeout)? {
        Kind::Photo(photo) => {
            anyhow::ensure!(!grants.is_empty(), "{}: name the viewers with --to USER=VIEWS", shown(photo));
            reached.set(SendStage::Sealing(seal::sealed_name(photo)));
            let done = match is_batch {
                true => {
                    let outputs = [seal::sealed_name(photo), photo.with_added_extension("sealed.png")];
                    sealing.seal_once(me, photo, &outputs).await?
                }
                false => sealing.prepare(photo)?.seal(me).await?,
            };
            let mut viewers: BTreeSet<UserName> = grants.keys().cloned().collect();
            viewers.retain(|viewer| !done.withheld.contains(&UserOrGroup::User(viewer.clone())));
            return Ok((done.tell(sealing)?, viewers));
        }
        Kind::Sealed { file, image } => offer(me, image, Some(file.as_slice())).await,
        Kind::Named => {
            let Named { image, .. } = find_named(me, named, Some(&me.user)).await?;
            offer(me, image, None).await
        }
    };
    let details = offered.map_err(with_advice)?;
    seal::tell_locations(&Locations::of(me, [details.image]).await);
    reached.set(SendStage::Granting);
    let viewers = grant_views(me, &details, grants, complain).await.map_err(with_advice)?;
    Ok((details.image, viewers))
}

/// Adds a command that the user can type.
fn with_advice(error: SendError) -> anyhow::Error {
    match error {
        SendError::NoFile { .. } => anyhow::anyhow!("{error}: name the sealed file"),
        SendError::NoViewers { .. } => anyhow::anyhow!("{error}: name viewers with --to USER=VIEWS"),
        error => error.into(),
    }
}

/// What the user has named.
enum Kind<'a> {
    Photo(&'a Path),
    /// A sealed file, with its content.
    Sealed {
        file: Vec<u8>,
        image: ImageId,
    },
    /// An id or title.
    Named,
}

/// Determines what the user has named. Waits for up to `timeout` while another program changes a sealed file.
fn kind(named: &OsStr, timeout: Duration) -> anyhow::Result<Kind<'_>> {
    let path = Path::new(named);
    if !path.is_file() {
        return Ok(Kind::Named);
    }
    let file = read_sealed(path, timeout)?;
    // If it is not a photo either, sealing reports that.
    Ok(match SealedFile::read_unless_plain(&file).with_context(|| shown(path))? {
        Some(sealed) => Kind::Sealed { image: sealed.block.unverified().image, file },
        None => Kind::Photo(path),
    })
}
