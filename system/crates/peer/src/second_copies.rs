//! Undeletes and erases second copies. Each result follows from the files and the directory, not from what was asked for.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    time::Duration,
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::{Instant, sleep};
use veil_client::ClientError;
use veil_directory::{Refusal, extension::receipt::Receipt};
use veil_types::{ImageId, UserName};
use veil_user::{KeptCopy, LoggedIn, UserError, removed};

use crate::{
    DeleteError, Library, Loss, about_file, deleting::allow, library::trash::Trash,
    reconcile::deletions::Deletions,
};

/// How long an undeletion waits for the next file to be offered. A keeper looks for changes every few seconds.
const PATIENCE: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(250);
/// How many images are looked up at a time.
const AT_A_TIME: usize = 16;

/// Why an undeletion has not brought all photos back.
#[derive(Debug, thiserror::Error)]
pub enum UndeleteError {
    /// Some were not undeleted, because only this user has their files, and may no longer send them.
    #[error(
        "{0} is no longer your keeper, so the images that only they have are not undeleted; any others are. Run `veil keepers add {0}`, \
         and repeat the command"
    )]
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

/// Undeletes images, and waits until the keepers among their holders offer the files. Returns how many are not in the library.
pub async fn undelete(me: &LoggedIn, copies: &[&KeptCopy]) -> Result<usize, UndeleteError> {
    let (copies, with_former): (Vec<&KeptCopy>, _) = copies.iter().partition(|copy| copy.is_keeper);
    let library = Library::location(&me.home, &me.user)?;
    let (here, mut awaited) = (library.files().unwrap_or_default(), BTreeMap::new());
    let (trash, mut missing) = (library.own_trash(), 0);
    for copy in copies {
        me.undelete(copy).await?;
        let Receipt { image, ref title, .. } = copy.undelete.receipt;
        if let Some(folder) = trash.get(&image) {
            library.untrash_own(folder).map_err(UserError::from)?;
        }
        // It may have been deleted on another device.
        let may_be_here = here.contains_key(&image) || (trash.contains_key(&image) && library.exists());
        if !may_be_here || library.intact(me, image, title).await?.is_none() {
            missing += 1;
            awaited.extend((copy.keeper != me.user).then_some((image, &copy.keeper)));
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
    with_former.first().map_or(Ok(missing), |copy| Err(UndeleteError::FormerKeeper(copy.keeper.clone())))
}

/// What became of the copies of an owner's images.
#[derive(Debug, Default)]
pub struct Erased {
    /// How many deleted images are gone from this device.
    pub count: usize,
    /// The images that remain because they are not deleted.
    pub listed: Vec<ImageId>,
    /// Those that remain because the cluster may have lost them, or because the cluster was not asked.
    pub in_doubt: Vec<ImageId>,
    /// Why it was not.
    pub unanswered: Option<ClientError>,
}

/// Erases all that this device holds of an owner's deleted images, whether or not its peer has learned of the deletion.
/// Unless this is forced, it fails if one of them could still be undeleted from here.
pub async fn erase_deleted(me: &LoggedIn, owner: &UserName, is_forced: bool) -> Result<Erased, DeleteError> {
    let library = Library::of(&me.home, &me.user)?;
    let (recorded, trash) = (library.recorded(), Trash::of(&library).files);
    let owner_of = |path| about_file(path).map(|(_, owner)| owner);
    let (all, damaged) = (library.all_files()?, library.damaged_files());
    let files = all
        .iter()
        .filter(|(image, path)| owner_of(path).map_or(recorded.contains(image), |own| own == *owner));
    let files = BTreeSet::from_iter(files.map(|(image, _)| *image));
    let trashed =
        BTreeSet::from_iter(trash.iter().filter(|(_, file)| file.owner == *owner).map(|(image, _)| *image));
    // No image can be recovered from a damaged or partial file, so it needs no proof, and it may not name its owner.
    let remnants = damaged.iter().filter(|(_, path)| owner_of(path).is_none_or(|own| own == *owner));
    let remnants =
        BTreeSet::from_iter(remnants.map(|(image, _)| *image).chain(library.all_begun().into_keys()));
    let (held, remnants) =
        if *owner == me.user { (trashed.clone(), BTreeSet::new()) } else { (&files | &trashed, remnants) };

    let mut erased = Erased::default();
    let (listed, deleted, remnants) = match look_up(me, &library, &(&held | &remnants)).await {
        Ok((listed, proven)) => {
            (&listed & &held, &(&proven & &held) | &(&trashed - &listed), &remnants - &listed)
        }
        Err(error) => {
            erased.unanswered = Some(error);
            (BTreeSet::new(), trashed, BTreeSet::new())
        }
    };
    allow([Loss::Kept(owner.clone(), deleted.len())], is_forced)?;
    erased.in_doubt = Vec::from_iter(&(&held - &deleted) - &listed);
    erased.listed = Vec::from_iter(listed);
    library.delete(&Vec::from_iter(deleted.iter().copied()))?;
    let mut gone = &deleted | &remnants;
    for image in library.all_begun().into_keys().filter(|image| gone.contains(image)) {
        library.discard_begun(image)?;
    }
    for (_, path) in damaged.iter().filter(|(image, _)| gone.contains(image)) {
        removed(path, |path| fs::remove_file(path))?;
    }
    // An image that still has a whole file needs its record.
    let whole = BTreeSet::from_iter(all.iter().map(|(image, _)| image).chain(trash.keys()));
    gone.retain(|image| deleted.contains(image) || !whole.contains(image));
    for path in gone.iter().flat_map(|image| [library.manifest_file(*image), library.record_file(*image)]) {
        removed(&path, |path| fs::remove_file(path))?;
    }
    Ok(Erased { count: gone.len(), ..erased })
}

/// Those of these images that the directory lists, and those that are proven to be deleted.
async fn look_up(
    me: &LoggedIn,
    library: &Library,
    images: &BTreeSet<ImageId>,
) -> Result<(BTreeSet<ImageId>, BTreeSet<ImageId>), ClientError> {
    let deletions = Deletions::of(library);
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
    let unknown = images - &listed;
    if unknown.is_empty() {
        return Ok((listed, unknown));
    }
    let proven = deletions.proven(me, &listed, &unknown).await?;
    Ok((listed, proven))
}
