//! What a device has done for a user, so that it can repeat what a restored backup lacks.
//!
//! | file in `journal/NAME` | content |
//! | --- | --- |
//! | `changes`, `changes.old` | a line of JSON for each change of access |
//! | `receipts/ID` | the [`Receipt`] of an own image; empty once it is withdrawn |
//! | `deleted/ID` | what [undeletes](crate::deleted) an image |
//! | `checkpoint` | the latest [`Checkpoint`] of the directory that this device has seen |
//! | `checkpoint.change` | the first one after its last change |
//! | `devices` | the user's other devices, as far as this one has seen them |
//! | `state` | the restores that were dealt with |

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, DirBuilder, File},
    io::{self, ErrorKind, Write as _},
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    time::SystemTime,
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use veil_directory::{
    Change, Withdraw,
    extension::{ExtensionCommand, album::Grantee, dump::Restored, receipt::Receipt, rollback::Checkpoint},
};
use veil_env::{
    FileError,
    files::secret::{self, PRIVATE},
    os_error::with_causes,
    system_clock,
};
use veil_types::{ImageId, RequestId, UserName};
use veil_wire::client::{Asked, Request, extension::ExtensionRequest};

use crate::{Home, StoredSession};

/// The size at which `changes` replaces `changes.old`, bytes: about 100,000 changes.
const MAX_BYTES: u64 = 16 << 20;

/// A change that the cluster has answered.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// When, milliseconds since the Unix epoch.
    pub(crate) at_ms: u64,
    pub(crate) change: Noted,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Noted {
    Base(Box<Change>),
    Extension(ExtensionCommand),
    /// An image was sealed for these viewers.
    Sealed(ImageId, Vec<Grantee>),
    /// A revocation that found nothing to revoke after a restore.
    Ineffective(Box<Change>),
    /// The image had this title when it was about to be withdrawn.
    LastTitle(ImageId, String),
    /// Other devices were locked out, so the list of devices no longer shows who else may have changed something.
    LockedOut,
}

/// How far a device has dealt with restores.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
pub struct State {
    /// The session in which the cluster was last asked. A restore ends all sessions.
    pub(crate) session: String,
    /// When the journal began, if that was before the cluster was first asked.
    pub(crate) created_ms: u64,
    pub(crate) restores: BTreeSet<Restored>,
    /// Images that the cluster has refused to register again.
    pub(crate) refused: BTreeSet<ImageId>,
    /// What an interrupted attempt has done, and the user has yet to be told.
    pub(crate) untold: Vec<String>,
    /// When the device last repeated something, and what it told the user.
    pub report: Option<(u64, Vec<String>)>,
}

/// The journal of one user.
#[derive(Debug)]
pub struct Journal {
    folder: PathBuf,
    pub(crate) session: String,
}

impl Journal {
    pub(crate) fn of(home: &Home, user: &UserName, session: &StoredSession) -> Self {
        Self { session: session.token.id().to_string(), ..Self::without_session(home, user) }
    }

    pub(crate) fn without_session(home: &Home, user: &UserName) -> Self {
        Self { folder: home.folder().join("journal").join(user.as_str()), session: String::new() }
    }

    pub(crate) fn exists(&self) -> bool {
        self.folder.exists()
    }

    /// When a change or a receipt was last added.
    pub fn last_change(&self) -> Option<SystemTime> {
        let changed = |name| fs::metadata(self.folder.join(name)).ok()?.modified().ok();
        changed("changes").max(changed("receipts"))
    }

    /// The first checkpoint after this device's last change, and the latest one.
    pub(crate) fn checkpoints(&self) -> Result<[Option<Checkpoint>; 2], FileError> {
        let read = |name| read(&self.folder.join(name)).map(|bytes| serde_json::from_slice(&bytes).ok());
        Ok([read("checkpoint.change")?, read("checkpoint")?])
    }

    pub(crate) fn store_checkpoint(&self, checkpoint: &Checkpoint) -> Result<(), FileError> {
        // The account may have been deleted meanwhile.
        if !self.exists() {
            return Ok(());
        }
        let first = self.folder.join("checkpoint.change");
        if fs::metadata(&first).and_then(|file| file.modified()).ok() <= self.last_change() {
            write(&first, checkpoint)?;
        }
        write(&self.folder.join("checkpoint"), checkpoint)
    }

    /// Whether this device has had a receipt for an image, or has deleted it.
    pub(crate) fn knows(&self, image: ImageId) -> bool {
        self.receipt(image).exists()
    }

    /// Whether the cluster may have been restored since it was last asked, and there is something to repeat.
    pub fn is_check_due(&self) -> bool {
        self.folder.exists() && !self.state().is_ok_and(|state| state.session == self.session)
    }

    /// Appends a change, if it concerns access. The cluster has made it, so a failure is only reported.
    pub(crate) fn note(&self, asked: &Asked) {
        let change = match &asked.request {
            Request::Execute {
                change:
                    change @ (Change::SetGrant(_)
                    | Change::SetGroupGrant(_)
                    | Change::AnswerRequest(_)
                    | Change::AskToJoin(_)
                    | Change::AnswerJoin(_)
                    | Change::LeaveGroup(_)
                    | Change::RemoveMember(_)
                    | Change::SetRole(_)
                    | Change::Describe(_)
                    | Change::Block(_)
                    | Change::Unblock(_)
                    | Change::SetKeepers(_)
                    | Change::SetKeeperGroups(_)
                    | Change::RevokeInvitation(_)),
                ..
            } => Noted::Base(Box::new(change.clone())),
            Request::Extension(ExtensionRequest::Execute(
                _,
                command @ (ExtensionCommand::SetGrants(_)
                | ExtensionCommand::EndGrants(_)
                | ExtensionCommand::MovePhotos(_)
                | ExtensionCommand::RenameAlbum(_)
                | ExtensionCommand::Undelete(_)),
            )) => Noted::Extension(command.clone()),
            _ => return,
        };
        self.record(change);
    }

    /// Appends a change that the cluster has made.
    pub(crate) fn record(&self, change: Noted) {
        if let Err(error) = self.append(&Entry { at_ms: system_clock()(), change }) {
            tracing::warn!("this change would not be repeated after a restore: {}", with_causes(&error));
        }
    }

    fn append(&self, entry: &Entry) -> Result<(), FileError> {
        self.create()?;
        let path = self.folder.join("changes");
        let append = || -> io::Result<()> {
            if fs::metadata(&path).is_ok_and(|file| file.len() > MAX_BYTES) {
                fs::rename(&path, path.with_extension("old"))?;
            }
            // One write, for other programs append too. The line break comes first, so that a torn line spoils no other.
            let line = format!("\n{}", serde_json::to_string(entry)?);
            File::options().create(true).append(true).open(&path)?.write_all(line.as_bytes())
        };
        append().map_err(FileError::at(&path))
    }

    /// All changes, the oldest first.
    pub(crate) fn changes(&self) -> Result<Vec<Entry>, FileError> {
        let bytes = [read(&self.folder.join("changes.old"))?, read(&self.folder.join("changes"))?].concat();
        Ok(bytes.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect())
    }

    /// The titles that images had when this device deleted them, unless it has undeleted them or locked out a device since.
    pub(crate) fn last_titles(&self) -> Result<BTreeMap<ImageId, String>, FileError> {
        let mut titles = BTreeMap::new();
        for Entry { change, .. } in self.changes()? {
            match change {
                Noted::LastTitle(image, title) => titles.insert(image, title),
                Noted::Extension(ExtensionCommand::Undelete(undelete)) => {
                    titles.remove(&undelete.receipt.image)
                }
                Noted::LockedOut => {
                    titles.clear();
                    None
                }
                _ => None,
            };
        }
        Ok(titles)
    }

    /// A missing or damaged state only makes the device check again.
    pub fn state(&self) -> Result<State, FileError> {
        Ok(serde_json::from_slice(&read(&self.folder.join("state"))?).unwrap_or_default())
    }

    pub(crate) fn store_state(&self, state: &State) -> Result<(), FileError> {
        write(&self.folder.join("state"), state)
    }

    pub(crate) fn change_devices<S, T>(&self, change: impl FnOnce(&mut S) -> T) -> Result<T, FileError>
    where
        S: Default + Clone + PartialEq + Serialize + DeserializeOwned,
    {
        let path = self.folder.join("devices");
        let before: S = serde_json::from_slice(&read(&path)?).unwrap_or_default();
        let mut after = before.clone();
        let result = change(&mut after);
        if after != before {
            self.create()?;
            write(&path, &after)?;
        }
        Ok(result)
    }

    /// A new journal has nothing to repeat in this session.
    fn create(&self) -> Result<(), FileError> {
        match self.folder.exists() {
            true => Ok(()),
            false => self.store_state(&State {
                session: self.session.clone(),
                created_ms: system_clock()(),
                ..State::default()
            }),
        }
    }

    pub(crate) fn deleted(&self) -> PathBuf {
        self.folder.join("deleted")
    }

    fn receipt(&self, image: ImageId) -> PathBuf {
        self.folder.join("receipts").join(image.to_string())
    }

    pub(crate) fn store_receipt(&self, receipt: &Receipt) -> Result<(), FileError> {
        self.create()?;
        write(&self.receipt(receipt.image), receipt)
    }

    /// Notes that the user has withdrawn or deleted an image here.
    pub(crate) fn note_withdrawn(&self, owner: &UserName, image: ImageId) -> Result<(), FileError> {
        let change = Noted::Base(Box::new(Withdraw { owner: owner.clone(), image }.into()));
        self.append(&Entry { at_ms: system_clock()(), change })?;
        self.forget_receipt(image)
    }

    pub(crate) fn forget_receipt(&self, image: ImageId) -> Result<(), FileError> {
        let path = self.receipt(image);
        create_folder_of(&path).and_then(|()| fs::write(&path, "")).map_err(FileError::at(&path))
    }

    /// Whether an own image that the cluster does not know was withdrawn, and not lost in a restore. A cluster that has
    /// issued a receipt also records its `restores`, which are `None` if it did not tell them.
    pub fn is_withdrawn(&self, image: ImageId, restores: Option<&[Restored]>) -> bool {
        let is_lost = |restored: &Restored| restored.may_have_lost(RequestId(image.0).unix_ms());
        let has_survived = restores.is_some_and(|restores| !restores.iter().any(is_lost))
            && self.state().is_ok_and(|state| !state.refused.contains(&image));
        fs::metadata(self.receipt(image)).is_ok_and(|receipt| receipt.len() == 0 || has_survived)
    }

    /// The receipts of the images that this device takes for the user's own.
    pub fn receipts(&self) -> Result<BTreeMap<ImageId, Receipt>, FileError> {
        let folder = self.folder.join("receipts");
        let files = fs::read_dir(&folder).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        let mut receipts = BTreeMap::new();
        for file in unless_missing(files, &folder)? {
            let receipt = serde_json::from_slice::<Receipt>(&read(&file.path())?).ok();
            // Not a temporary file, which nobody would delete with its image.
            let receipt = receipt.filter(|receipt| self.receipt(receipt.image) == file.path());
            receipts.extend(receipt.map(|receipt| (receipt.image, receipt)));
        }
        Ok(receipts)
    }
}

fn unless_missing<T: Default>(result: io::Result<T>, path: &Path) -> Result<T, FileError> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(T::default()),
        result => result.map_err(FileError::at(path)),
    }
}

fn read(path: &Path) -> Result<Vec<u8>, FileError> {
    unless_missing(fs::read(path), path)
}

fn create_folder_of(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path.with_file_name(""))
}

pub(crate) fn write(path: &Path, value: &impl Serialize) -> Result<(), FileError> {
    let text = create_folder_of(path)
        .and_then(|()| Ok(serde_json::to_string(value)?))
        .map_err(FileError::at(path))?;
    secret::replace(path, &text, PRIVATE)
}
