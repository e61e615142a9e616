//! Deletes photos and accounts. What may be somebody's last copy is only destroyed if that is forced.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, fs,
    path::PathBuf,
    time::Duration,
};

use tokio::time::{Instant, sleep};
use veil_client::{ClientError, Credential};
use veil_directory::extension::dump::Restores;
use veil_env::{FileError, os_error::with_causes};
use veil_types::{ImageId, UserName, count_of, shown};
use veil_user::{LoggedIn, UserError, removed};

use crate::{
    Kept, Library, about_file,
    library::{lock, trash::Trash},
};

/// How long the deletion of an account waits for the user's peer to end. A peer notices a logout within a second.
const PEER_ENDS: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(50);

/// What a deletion would destroy for good. It is displayed as a sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Loss {
    /// So many copies that the user keeps for this owner.
    Kept(UserName, usize),
    /// So many own images that could not be undeleted.
    Final(usize),
    /// So many own images that the cluster lacks, although they are not known to be deleted.
    Unlisted(usize),
    /// So many own images in the trash.
    Trash(usize),
}

fn photos(count: usize) -> String {
    count_of(u32::try_from(count).unwrap_or(u32::MAX), "photo")
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Kept(ref owner, count) => write!(
                f,
                "this destroys the copies that you keep of {} of {owner}, who may have no others",
                photos(count)
            ),
            Self::Final(count) => write!(
                f,
                "{} could not be undeleted: the cluster is older than 0.2.0 or this disk is full, and no keeper is known to \
                 have a copy",
                photos(count)
            ),
            Self::Unlisted(count) => write!(
                f,
                "the cluster does not know {} of yours, and may have lost them in a restore, so this device may have the only \
                 copies",
                photos(count)
            ),
            Self::Trash(count) => {
                write!(f, "this erases {} for good, unless a keeper has a copy", photos(count))
            }
        }
    }
}

/// Why something was not deleted.
#[derive(Debug, thiserror::Error)]
pub enum DeleteError {
    /// It was not forced. Nothing is deleted.
    #[error("{}", Vec::from_iter(.0.iter().map(Loss::to_string)).join("; "))]
    LastCopies(Vec<Loss>),
    /// The drive of the library is missing, and the deletion of the account was not forced. Nothing is deleted.
    #[error("your library {} is not there, so its files would remain unless you mount its drive first", shown(.0))]
    NoLibrary(PathBuf),
    /// It could write files after the deletion.
    #[error("your peer on this device does not end, so the account is not deleted: stop it, and try again")]
    PeerRuns,
    /// The cluster has refused or not answered, or a file cannot be used.
    #[error(transparent)]
    User(#[from] UserError),
}

impl From<ClientError> for DeleteError {
    fn from(error: ClientError) -> Self {
        Self::User(error.into())
    }
}

impl From<FileError> for DeleteError {
    fn from(error: FileError) -> Self {
        Self::User(error.into())
    }
}

/// Fails if there are losses, unless they are forced.
pub(crate) fn allow(losses: impl IntoIterator<Item = Loss>, is_forced: bool) -> Result<(), DeleteError> {
    let mut losses = Vec::from_iter(losses);
    losses.retain(|loss| {
        !matches!(loss, Loss::Kept(_, 0) | Loss::Final(0) | Loss::Unlisted(0) | Loss::Trash(0))
    });
    if is_forced || losses.is_empty() { Ok(()) } else { Err(DeleteError::LastCopies(losses)) }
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

fn kept(me: &LoggedIn, is_chosen: impl Fn(ImageId) -> bool) -> impl Iterator<Item = Loss> {
    kept_for_others(me, is_chosen).into_iter().map(|(owner, count)| Loss::Kept(owner, count))
}

/// Prepares the undeletion of own images, and returns what remains final.
async fn prepare(me: &LoggedIn, own: &[ImageId]) -> Result<Loss, ClientError> {
    Ok(Loss::Final(me.prepare_deletion(own).await?.len()))
}

/// [Withdraws](LoggedIn::withdraw) an own image. Its files stay.
///
/// # Errors
/// If it could not be undeleted and this is not forced, or the cluster refuses or does not answer.
pub async fn withdraw_image(me: &LoggedIn, image: ImageId, is_forced: bool) -> Result<(), DeleteError> {
    allow([prepare(me, &[image]).await?], is_forced)?;
    Ok(me.withdraw(image).await?)
}

/// Deletes images from this device. The user's own are withdrawn first, so that nobody waits for them in vain, and their
/// files go to the trash. Returns how many were withdrawn.
///
/// # Errors
/// If there are [losses](Loss) and this is not forced, or the cluster refuses or does not answer: no file is deleted then.
/// If a file cannot be deleted.
pub async fn delete_images(me: &LoggedIn, images: &[ImageId], is_forced: bool) -> Result<usize, DeleteError> {
    let library = Library::of(&me.home, &me.user)?;
    let own: BTreeSet<ImageId> = me.own_images().await?.iter().map(|line| line.image).collect();
    let (listed, others): (Vec<ImageId>, Vec<ImageId>) = images.iter().partition(|image| own.contains(image));
    let (files, originals) = (library.files()?, library.originals());
    let is_own = |image: &ImageId| {
        originals.contains_key(image)
            || files.get(image).and_then(|path| about_file(path)).is_some_and(|(_, owner)| owner == me.user)
    };
    let unlisted = Vec::from_iter(others.iter().copied().filter(is_own));
    let (restores, journal) = (me.client.query(Restores).timeout(me.timeout).await.ok(), me.journal());
    let lost = unlisted.iter().filter(|image| !journal.is_withdrawn(**image, restores.as_deref())).count();
    let losses = [prepare(me, &listed).await?, Loss::Unlisted(lost)];
    let chosen = BTreeSet::from_iter(&others);
    allow(kept(me, |image| chosen.contains(&image)).chain(losses), is_forced)?;

    me.withdraw_all(&listed).await?;
    // Some may have been withdrawn on another device.
    me.forget_content_keys(&others)?;
    library.trash_own(&listed.iter().copied().chain(unlisted).collect())?;
    library.delete(images)?;
    Ok(listed.len())
}

/// Erases what this device keeps of the user's deleted images. Returns their number.
///
/// # Errors
/// If there are any and this is not forced, or a file cannot be deleted.
pub fn empty_trash(me: &LoggedIn, is_forced: bool) -> Result<usize, DeleteError> {
    let trash = Library::of(&me.home, &me.user)?.own_trash();
    let images = BTreeSet::from_iter(me.undeletable().into_keys().chain(trash.keys().copied()));
    allow([Loss::Trash(images.len())], is_forced)?;
    trash.values().try_for_each(|folder| removed(folder, |folder| fs::remove_dir_all(folder)))?;
    images.iter().try_for_each(|image| me.forget_deleted(*image))?;
    Ok(images.len())
}

/// What the deletion of an account has left. It is displayed as a phrase.
#[derive(Debug)]
pub enum Remnant {
    /// A library whose drive is missing.
    AbsentLibrary(PathBuf),
    /// A library that has other files than sealed images.
    OtherFiles(PathBuf),
    /// A file that cannot be deleted.
    File(UserError),
    /// The libraries of so many other devices.
    Devices(usize),
    /// The copies in the trash of keepers.
    Keepers,
}

impl fmt::Display for Remnant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AbsentLibrary(folder) => {
                write!(f, "your library {}, whose drive is missing", shown(folder))
            }
            Self::OtherFiles(folder) => {
                write!(f, "kept originals or other files of yours in {}", shown(folder))
            }
            Self::File(error) => write!(f, "what cannot be deleted: {}", with_causes(error)),
            Self::Devices(count) => {
                write!(f, "the files on {} of yours", count_of(*count as u32, "other device"))
            }
            Self::Keepers => f.write_str("the sealed copies at your keepers, which nobody can open"),
        }
    }
}

/// [Closes](LoggedIn::close_account) the user's account, and deletes its files from this device. Returns how many images were
/// withdrawn, and what remains. If it is interrupted, it can be repeated after a login.
///
/// # Errors
/// If the credential is wrong, or this is not forced and the library is missing or has copies for others: nothing is changed
/// then. If the user's peer does not end, or the cluster does not answer.
pub async fn delete_account(
    me: &LoggedIn,
    credential: &Credential,
    is_forced: bool,
) -> Result<(usize, Vec<Remnant>), DeleteError> {
    let library = Library::location(&me.home, &me.user)?;
    let folder = || library.folder().to_owned();
    let is_absent = library.check_present().is_err();
    if is_absent && !is_forced {
        return Err(DeleteError::NoLibrary(folder()));
    }
    allow(kept(me, |_| true), is_forced)?;
    let mut remnants = Vec::from_iter(is_absent.then(|| Remnant::AbsentLibrary(folder())));
    let devices = me.devices().await?.others().count();
    remnants.extend((devices > 0).then_some(Remnant::Devices(devices)));
    remnants.extend((!me.keepers().await?.is_empty()).then_some(Remnant::Keepers));

    // First, because it ends the sessions of other devices, which might go on sealing.
    me.rekey(credential).await?;
    let deleted = async {
        let _no_peer = end_peer(me).await?;
        let withdrawn = me.close_account().await?;
        // The library may have been in the home folder before it was moved.
        let at_home = Library::at(me.home.folder().join("library").join(me.user.as_str()));
        remnants.extend(delete_library(&library));
        if at_home.folder() != library.folder() {
            remnants.extend(delete_library(&at_home));
        }
        // It fails if anything remains. A folder elsewhere is the user's own.
        let _ = fs::remove_dir(at_home.folder());
        remnants.extend(me.forget_account().await?.into_iter().map(|error| Remnant::File(error.into())));
        Ok::<_, DeleteError>(withdrawn)
    };
    let withdrawn = deleted.await.inspect_err(|_| drop(me.home.write_session(&me.user, &me.session)))?;
    Ok((withdrawn, remnants))
}

fn delete_library(library: &Library) -> Option<Remnant> {
    if let Err(error) = library.delete_all() {
        return Some(Remnant::File(error));
    }
    let has_files = fs::read_dir(library.folder()).is_ok_and(|mut files| files.next().is_some());
    has_files.then(|| Remnant::OtherFiles(library.folder().to_owned()))
}

/// Ends the user's peer as a logout does, but the session stays valid. No peer starts until the result is dropped.
async fn end_peer(me: &LoggedIn) -> Result<Kept, DeleteError> {
    let deadline = Instant::now() + PEER_ENDS;
    while Instant::now() < deadline {
        if let Some(locked) = lock(&me.home.peer_lock(&me.user))? {
            return Ok(locked);
        }
        if me.home.session(&me.user)?.is_some() {
            me.home.forget_session(&me.user)?;
        }
        sleep(POLL).await;
    }
    Err(DeleteError::PeerRuns)
}
