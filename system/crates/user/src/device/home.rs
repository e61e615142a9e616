//! The home folder of this device's users. It contains their keys and sessions, and the nodes that they have
//! met.

use std::{
    fs::{self, DirBuilder, File, TryLockError},
    io::ErrorKind,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use directories::ProjectDirs;
use veil_crypto::identity::{KeyPair, SessionToken};
use veil_env::{
    Entropy,
    files::{FileError, LockFile, check_folder_version, resolve, secret},
};
use veil_types::{UserName, text};

use super::known_nodes::KnownFile;
use crate::{HOME_FORMAT, OnProgress, UserError};

/// The file that contains the name of the last user.
const LAST: &str = "last";

/// The home folder.
#[derive(Debug, Clone)]
pub struct Home(PathBuf);

/// A user's key and its file, which is locked.
#[derive(Debug)]
pub struct UserKey {
    /// The key pair.
    pub pair: KeyPair,
    /// The key file.
    pub path: PathBuf,
    /// Whether the key was just generated.
    pub new: bool,
    /// Without the lock, two programs could register the same name, and one could delete the other's key.
    _file: LockFile,
}

/// A session that is stored on this device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSession {
    /// The session's secret token.
    pub token: SessionToken,
    /// When it expires, milliseconds since the Unix epoch.
    pub expires_ms: u64,
}

/// Methods fail if a file in the folder cannot be read, written or locked, or is damaged.
impl Home {
    /// Uses this folder, which is created when needed.
    pub fn new(folder: impl Into<PathBuf>) -> Self {
        Self(folder.into())
    }

    /// The default folder of this account, such as `~/.config/veil`. `None` if the account has no home
    /// folder.
    pub fn of_account() -> Option<Self> {
        Some(Self::new(ProjectDirs::from("", "", "veil")?.config_dir()))
    }

    /// The path of the folder.
    pub fn folder(&self) -> &Path {
        &self.0
    }

    /// Refuses a home that a newer program has written.
    pub(crate) fn check_version(&self) -> Result<(), FileError> {
        check_folder_version(&self.0, HOME_FORMAT)
    }

    /// The file of a user with this extension.
    pub(crate) fn file(&self, user: &UserName, ending: &str) -> PathBuf {
        self.users().join(format!("{user}.{ending}"))
    }

    pub(crate) fn users(&self) -> PathBuf {
        self.0.join("users")
    }

    pub(crate) fn make_users(&self) -> Result<(), UserError> {
        self.check_version()?;
        let users = self.users();
        // An existing folder keeps its mode.
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&users);
        Ok(made.map_err(FileError::at(&users))?)
    }

    /// Keeps other programs from changing the same files until the result is dropped. Readers need not wait.
    pub(crate) fn lock_users(&self) -> Result<File, UserError> {
        self.make_users()?;
        let users = self.users();
        let locked = File::open(&users).and_then(|folder| folder.lock().map(|()| folder));
        Ok(locked.map_err(FileError::at(&users))?)
    }

    /// The key of a user, if it is on this device.
    pub fn key(&self, user: &UserName) -> Result<Option<KeyPair>, UserError> {
        self.check_version()?;
        let path = self.file(user, "key");
        secret::read_if_there(&path)?.map(|text| key_in(&text, &path)).transpose()
    }

    /// The key of a user. Fails if it is not on this device.
    pub fn own_key(&self, user: &UserName) -> Result<KeyPair, UserError> {
        let path = || self.file(user, "key");
        self.key(user)?.ok_or_else(|| UserError::KeyElsewhere { user: user.clone(), path: path() })
    }

    /// The file for a new key that has not replaced the old one yet.
    pub fn next_key_path(&self, user: &UserName) -> PathBuf {
        self.file(user, "key.next")
    }

    /// Generates a new key, or returns the one that an earlier attempt has generated.
    pub fn draw_next_key(&self, user: &UserName) -> Result<KeyPair, UserError> {
        let path = self.next_key_path(user);
        self.check_version()?;
        let pair = Entropy::from_system().draw(KeyPair::generate);
        match secret::create(&path, &pair.to_text())? {
            Some(_) => Ok(pair),
            None => {
                let text = secret::read_if_there(&path)?.unwrap_or_default();
                key_in(&text, &path)
            }
        }
    }

    /// Replaces the old key with the new one.
    pub fn adopt_next_key(&self, user: &UserName) -> Result<PathBuf, UserError> {
        let path = self.file(user, "key");
        fs::rename(self.next_key_path(user), &path).map_err(FileError::at(&path))?;
        Ok(path)
    }

    /// The stored session of a user.
    pub fn session(&self, user: &UserName) -> Result<Option<StoredSession>, UserError> {
        self.check_version()?;
        let path = self.file(user, "session");
        let Some(text) = secret::read_if_there(&path)? else { return Ok(None) };
        let parse = || {
            let (token, expires) = text.trim().split_once('\n')?;
            let token = SessionToken::from_text(token).ok()?;
            Some(StoredSession { token, expires_ms: expires.trim().parse().ok()? })
        };
        parse().map(Some).ok_or(UserError::NoSessionIn { path })
    }

    /// Stores the session of a user who has just logged in, which replaces an earlier one.
    pub fn store_session(&self, user: &UserName, session: &StoredSession) -> Result<PathBuf, UserError> {
        let path = self.write_session(user, session)?;
        secret::replace(&self.users().join(LAST), user.as_str(), secret::PRIVATE)?;
        Ok(path)
    }

    /// Stores a session that was renewed, unless the user has logged out or in again meanwhile.
    pub fn update_session(&self, user: &UserName, session: &StoredSession) -> Result<(), UserError> {
        if self.session(user)?.is_some_and(|stored| stored.token == session.token) {
            self.write_session(user, session)?;
        }
        Ok(())
    }

    /// Stores a session, and leaves the user who logged in last as it is.
    pub fn write_session(&self, user: &UserName, session: &StoredSession) -> Result<PathBuf, UserError> {
        self.make_users()?;
        let path = self.file(user, "session");
        secret::replace(
            &path,
            &format!("{}\n{}", session.token.to_text(), session.expires_ms),
            secret::PRIVATE,
        )?;
        Ok(path)
    }

    /// Deletes a session that has ended.
    pub fn forget_session(&self, user: &UserName) -> Result<(), UserError> {
        let path = self.file(user, "session");
        Ok(fs::remove_file(&path).map_err(FileError::at(&path))?)
    }

    /// The folder in which a user's peer keeps sealed images: the one that was [chosen](Self::store_library), or
    /// `library/NAME` in this folder.
    pub fn library(&self, user: &UserName) -> Result<PathBuf, UserError> {
        self.check_version()?;
        let path = self.file(user, "library");
        let default = || self.0.join("library").join(user.as_str());
        // The file ends with a line break. The path may contain others, unless an editor has added them.
        let folder = |bytes: Vec<u8>| {
            let decoded = text::decode_lines(&bytes)?;
            let written = Path::new(decoded.trim_end_matches('\n'));
            let exact =
                str::from_utf8(&bytes).ok().and_then(|text| text.strip_suffix('\n')).map(PathBuf::from);
            exact
                .filter(|exact| exact.is_absolute() && exact.is_dir())
                .map_or_else(|| resolve(Path::new(""), written), Ok)
        };
        match fs::read(&path).and_then(folder) {
            Ok(folder) => Ok(folder),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(default()),
            Err(error) => Err(FileError::at(&path)(error).into()),
        }
    }

    /// Remembers another folder for a user's library.
    pub fn store_library(&self, user: &UserName, folder: &Path) -> Result<(), UserError> {
        self.make_users()?;
        let path = self.file(user, "library");
        let folder = std::path::absolute(folder).map_err(FileError::at(folder))?;
        let text = folder.to_str().ok_or_else(|| UserError::PathNotText { path: folder.clone() })?;
        Ok(secret::update(&path, text, secret::PRIVATE)?)
    }

    /// The file that a user's peer locks while it runs.
    pub fn peer_lock(&self, user: &UserName) -> PathBuf {
        self.file(user, "peer")
    }

    /// The file that says where the page of a user's peer is. It is locked while the page is served.
    pub fn page_file(&self, user: &UserName) -> PathBuf {
        self.file(user, "page")
    }

    /// The folder for requests without a certain answer.
    pub fn pending(&self) -> PathBuf {
        self.0.join("pending")
    }

    /// The user who logged in last on this device.
    pub fn last_user(&self) -> Result<Option<UserName>, UserError> {
        self.check_version()?;
        let path = self.users().join(LAST);
        let Some(text) = secret::read_if_there(&path)? else { return Ok(None) };
        text.trim().parse().map(Some).map_err(|reason| UserError::NoNameIn { path, reason })
    }

    /// The known nodes. New ones are reported to `on_progress`.
    pub fn known_nodes(&self, on_progress: OnProgress) -> KnownFile {
        KnownFile::at(self.0.join("known_nodes"), on_progress)
    }

    /// The key of a user. If there is none, generates one and writes it to disk.
    pub fn key_or_new(&self, user: &UserName) -> Result<UserKey, UserError> {
        self.make_users()?;
        let path = self.file(user, "key");
        let pair = Entropy::from_system().draw(KeyPair::generate);
        let key = match secret::create(&path, &pair.to_text())? {
            Some(file) => UserKey { pair, new: true, _file: lock(file, &path, user)?, path },
            None => {
                let file = File::open(&path).map_err(FileError::at(&path))?;
                let file = lock(file, &path, user)?;
                let text = secret::read(&file, &path)?;
                let pair = key_in(&text, &path)?;
                UserKey { pair, path, new: false, _file: file }
            }
        };
        Ok(key)
    }
}

pub(super) fn key_in(text: &str, path: &Path) -> Result<KeyPair, UserError> {
    KeyPair::from_text(text).map_err(|reason| UserError::NoKeyIn { path: path.to_owned(), reason })
}

fn lock(file: File, path: &Path, user: &UserName) -> Result<LockFile, UserError> {
    let file = LockFile::from(file);
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(UserError::Registering { user: user.clone() }),
        Err(TryLockError::Error(error)) => Err(FileError::at(path)(error).into()),
    }
}

impl UserKey {
    /// Deletes a key that nobody is registered with.
    pub fn remove(self) -> Result<(), UserError> {
        Ok(fs::remove_file(&self.path).map_err(FileError::at(&self.path))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> UserName {
        text.parse().unwrap()
    }

    #[test]
    fn a_key_is_made_once_and_only_its_owner_reads_it() {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::new(folder.path().join("home"));
        let first = home.key_or_new(&name("anna")).unwrap();
        assert!(first.new);
        assert_eq!(first.path, folder.path().join("home/users/anna.key"));
        assert_eq!(test_support::mode(&first.path), 0o600);
        assert_eq!(test_support::mode(first.path.parent().unwrap()), 0o700);
        assert_eq!(fs::read_to_string(&first.path).unwrap(), first.pair.to_text() + "\n");
        let public = first.pair.public();
        drop(first);
        let again = home.key_or_new(&name("anna")).unwrap();
        assert_eq!((again.new, again.pair.public()), (false, public));
        assert_ne!(home.key_or_new(&name("ben")).unwrap().pair.public(), public);
    }

    #[test]
    fn one_name_is_registered_by_one_program_at_a_time() {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::new(folder.path());
        let first = home.key_or_new(&name("anna")).unwrap();
        let second = home.key_or_new(&name("anna")).unwrap_err();
        assert_eq!(second.to_string(), "anna is being registered by another program");
        drop(first);
        home.key_or_new(&name("anna")).unwrap();
    }

    #[test]
    fn a_file_that_holds_no_key_is_named_and_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::new(folder.path());
        let path = home.key_or_new(&name("anna")).unwrap().path;
        fs::write(&path, "abcd").unwrap();
        let error = home.key_or_new(&name("anna")).unwrap_err();
        let text = veil_env::os_error::with_causes(&error);
        assert!(text.starts_with(path.to_str().unwrap()) && text.ends_with("found 4 digits"), "{text}");
        assert_eq!(fs::read_to_string(&path).unwrap(), "abcd");
    }

    #[test]
    fn a_session_is_kept_for_its_user_alone_and_forgotten() {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::new(folder.path());
        assert_eq!((home.session(&name("anna")).unwrap(), home.last_user().unwrap()), (None, None));
        let session = |byte| StoredSession { token: SessionToken::from_bytes([byte; 32]), expires_ms: 99 };
        for byte in [1, 2] {
            let path = home.store_session(&name("anna"), &session(byte)).unwrap();
            assert_eq!(test_support::mode(&path), 0o600);
        }
        assert_eq!(home.session(&name("anna")).unwrap(), Some(session(2)));
        assert_eq!(home.last_user().unwrap(), Some(name("anna")));
        // A program that has run since before the last login renews its own session.
        home.update_session(&name("anna"), &session(1)).unwrap();
        assert_eq!(home.session(&name("anna")).unwrap(), Some(session(2)));
        let renewed = StoredSession { expires_ms: 100, ..session(2) };
        home.update_session(&name("anna"), &renewed).unwrap();
        assert_eq!(home.session(&name("anna")).unwrap(), Some(renewed));
        home.forget_session(&name("anna")).unwrap();
        home.update_session(&name("anna"), &session(2)).unwrap();
        assert_eq!(home.session(&name("anna")).unwrap(), None);
    }

    #[test]
    fn a_new_key_lies_beside_the_old_one_until_it_is_adopted() {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::new(folder.path());
        let old = home.key_or_new(&name("anna")).unwrap().pair.public();
        let new = home.draw_next_key(&name("anna")).unwrap().public();
        assert_eq!(home.draw_next_key(&name("anna")).unwrap().public(), new, "an earlier attempt is lost");
        assert_eq!(home.own_key(&name("anna")).unwrap().public(), old);
        home.adopt_next_key(&name("anna")).unwrap();
        assert_eq!(home.own_key(&name("anna")).unwrap().public(), new);
    }

    #[test]
    fn no_name_makes_the_key_of_one_user_that_of_another() {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::new(folder.path());
        let other = home.key_or_new(&name("anna.next")).unwrap().pair.public();
        home.key_or_new(&name("anna")).unwrap();
        assert_ne!(home.draw_next_key(&name("anna")).unwrap().public(), other);
        home.adopt_next_key(&name("anna")).unwrap();
        assert_eq!(home.own_key(&name("anna.next")).unwrap().public(), other);
    }
}
