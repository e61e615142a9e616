//! Undeletes and erases second copies. Each result follows from the files and the directory, not from what was asked for.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    time::Duration,
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::{Instant, sleep};
use veil_client::ClientError;
use veil_directory::{Refusal, extension::dump::Restores};
use veil_types::{ImageId, RequestId, UserName};
use veil_user::{KeptCopy, LoggedIn, UserError, removed};

use crate::{Library, about_file, library::trash::Trash};

/// How long an undeletion waits for the next file to be offered. A keeper looks for changes every few seconds.
const PATIENCE: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(250);
/// How many images are looked up at a time.
const AT_A_TIME: usize = 16;

/// Why an undeletion has not brought all photos back.
#[derive(Debug, thiserror::Error)]
pub enum UndeleteError {
    /// Nothing was undeleted, because only this user has a file, and may no longer send it.
    #[error("{0} is no longer your keeper, so nothing was undeleted: run `veil keepers add {0}` first")]
    FormerKeeper(UserName),
    /// These are listed again, but may have no intact file.
    #[error(
        "{} listed again, but {keeper} has offered no intact file: it is damaged, or their peer is offline or an older one that no \
         longer keeps for you. Ask them to run it with `--keep-for` and not to erase anything, and then run `veil restore`",
        if images.len() == 1 { format!("image {} is", images[0]) } else { format!("{} images are", images.len()) }
    )]
    Unconfirmed {
        /// The images.
        images: Vec<ImageId>,
        /// Who had offered the first of them.
        keeper: UserName,
    },
    /// The cluster has refused or not answered, or a file cannot be used.
    #[error(transparent)]
    User(#[from] UserError),
}

/// Undeletes images, and waits until each has a file here or at a peer that offers it.
pub async fn undelete(me: &LoggedIn, copies: &[&KeptCopy]) -> Result<(), UndeleteError> {
    if let Some(copy) = copies.iter().find(|copy| !copy.is_keeper) {
        return Err(UndeleteError::FormerKeeper(copy.keeper.clone()));
    }
    let library = Library::location(&me.home, &me.user)?;
    let (here, mut awaited) = (library.files().unwrap_or_default(), BTreeMap::new());
    for copy in copies {
        me.undelete(copy).await?;
        // It may have been deleted on another device.
        let image = copy.undelete.receipt.image;
        if !here.contains_key(&image) || library.intact(me, image, "").await?.is_none() {
            awaited.insert(image, &copy.keeper);
        }
    }
    let mut deadline = Instant::now() + PATIENCE;
    while let Some((_, keeper)) = awaited.first_key_value() {
        if Instant::now() > deadline {
            return Err(UndeleteError::Unconfirmed {
                keeper: (*keeper).clone(),
                images: awaited.into_keys().collect(),
            });
        }
        sleep(POLL).await;
        for image in me.offered_now(&awaited.keys().copied().collect()).await.map_err(UserError::from)? {
            awaited.remove(&image);
            deadline = Instant::now() + PATIENCE;
        }
    }
    Ok(())
}

/// What became of the copies of an owner's images.
#[derive(Debug, Default)]
pub struct Erased {
    /// How many deleted images are gone from this device.
    pub count: usize,
    /// The images that remain because they are not deleted.
    pub listed: Vec<ImageId>,
    /// Those that remain because a restore may have lost them, or because the cluster was not asked.
    pub in_doubt: Vec<ImageId>,
    /// Why it was not.
    pub unanswered: Option<ClientError>,
}

/// Erases all that this device holds of an owner's deleted images, whether or not its peer has learned of the deletion.
pub async fn erase_deleted(me: &LoggedIn, owner: &UserName) -> Result<Erased, UserError> {
    let library = Library::of(&me.home, &me.user)?;
    let (recorded, damaged) = (library.recorded(), library.damaged_files());
    // A file that is too damaged to name its owner is of no use to anybody once its image is deleted.
    let files = library.all_files()?.into_iter().chain(damaged.iter().cloned());
    let files = files
        .filter(|(image, path)| about_file(path).map_or(recorded.contains(image), |(_, own)| own == *owner));
    let files = BTreeSet::from_iter(files.map(|(image, _)| image));
    let trash = Trash::of(&library).files;
    let trashed =
        BTreeSet::from_iter(trash.iter().filter(|(_, file)| file.owner == *owner).map(|(image, _)| *image));
    let held = if *owner == me.user { trashed.clone() } else { &files | &trashed };

    let mut erased = Erased::default();
    let deleted = match look_up(me, &held).await {
        Ok((listed, deleted)) => {
            erased.listed = Vec::from_iter(listed.iter().copied());
            &deleted | &(&trashed - &listed)
        }
        Err(error) => {
            erased.unanswered = Some(error);
            trashed
        }
    };
    erased.in_doubt = Vec::from_iter(
        held.difference(&deleted).filter(|image| erased.listed.binary_search(image).is_err()).copied(),
    );
    library.delete(&Vec::from_iter(deleted.iter().copied()))?;
    let damaged = damaged.into_iter().filter(|(image, _)| deleted.contains(image)).map(|(_, path)| path);
    for path in damaged.chain(deleted.iter().map(|image| library.manifest_file(*image))) {
        removed(&path, |path| fs::remove_file(path))?;
    }
    Ok(Erased { count: deleted.len(), ..erased })
}

/// Those of these images that the directory lists, and those that it lacks although no restore can have lost them.
async fn look_up(
    me: &LoggedIn,
    images: &BTreeSet<ImageId>,
) -> Result<(BTreeSet<ImageId>, BTreeSet<ImageId>), ClientError> {
    let answers = stream::iter(images.iter().copied()).map(|image| async move {
        match me.client.ticket(me.user.clone(), image).timeout(me.timeout).await {
            Err(ClientError::Refused(Refusal::UnknownImage { .. })) => Ok(None),
            Ok(_) | Err(ClientError::Refused(Refusal::NoGrant { .. } | Refusal::QuotaUsedUp { .. })) => {
                Ok(Some(image))
            }
            Err(error) => Err(error),
        }
    });
    let listed: Vec<_> = answers.buffer_unordered(AT_A_TIME).try_collect().await?;
    let listed = BTreeSet::from_iter(listed.into_iter().flatten());
    let mut deleted = images - &listed;
    if !deleted.is_empty() {
        let restores = match me.client.query(Restores).timeout(me.timeout).await {
            Err(error) if error.needs_upgrade() => Vec::new(),
            restores => restores?,
        };
        deleted.retain(|image| !restores.iter().any(|one| one.may_have_lost(RequestId(image.0).unix_ms())));
    }
    Ok((listed, deleted))
}

/// For how many of the chosen images this device holds the second copy, by owner. Those in the trash count too.
pub fn kept_for_others(me: &LoggedIn, is_chosen: impl Fn(ImageId) -> bool) -> BTreeMap<UserName, usize> {
    // Without the library, nothing in it is deleted either.
    let Ok(library) = Library::of(&me.home, &me.user) else { return BTreeMap::new() };
    let (files, trash, mut counts) =
        (library.files().unwrap_or_default(), Trash::of(&library).files, BTreeMap::new());
    for image in library.recorded().into_iter().filter(|image| is_chosen(*image)) {
        let in_library = || Some(about_file(files.get(&image)?)?.1);
        if let Some(owner) = trash.get(&image).map(|file| file.owner.clone()).or_else(in_library) {
            *counts.entry(owner).or_default() += 1;
        }
    }
    counts
}
