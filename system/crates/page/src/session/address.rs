//! The address of a running peer's page. It is in a file that only the user can read, and that is locked while the page
//! is served. So users are never sent to another program that has got the port since.

use std::{
    fs::{File, TryLockError},
    io::{ErrorKind, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    time::Duration,
};

use tokio::time::sleep;
use veil_env::{
    FileError,
    files::{
        LockFile,
        secret::{self, PRIVATE},
    },
    system_clock,
};
use veil_types::UserName;
use veil_user::{Home, UserError};

use super::key::PageKey;

/// The interval between checks whether another program has finished with the file.
const LOOK: Duration = Duration::from_millis(20);

/// The port of a page, and its secret.
#[derive(Clone)]
pub struct PageAddress {
    pub(crate) port: u16,
    pub(crate) key: PageKey,
}

impl PageAddress {
    /// The page of the user's running peer. `None` if there is none.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub async fn of(home: &Home, user: &UserName) -> Result<Option<Self>, UserError> {
        let path = home.page_file(user);
        loop {
            let file = match File::open(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
                file => LockFile::from(file.map_err(FileError::at(&path))?),
            };
            match file.try_lock_shared() {
                Ok(()) => return Ok(None),
                Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(error)) => return Err(FileError::at(&path)(error).into()),
            }
            if let Some(place) = Self::from_text(&secret::read(&file, &path)?) {
                return Ok(Some(place));
            }
            // The peer has just locked the file, and is writing it.
            sleep(LOOK).await;
        }
    }

    /// Announces the page to other programs of the user, as long as the result exists. Waits while another peer does
    /// the same.
    pub(crate) async fn announce(&self, home: &Home, user: &UserName) -> Result<LockFile, UserError> {
        let path = home.page_file(user);
        let mut options = File::options();
        let options = options.read(true).write(true).create(true).truncate(false).mode(PRIVATE);
        let file = LockFile::from(options.open(&path).map_err(FileError::at(&path))?);
        loop {
            match file.try_lock() {
                Ok(()) => break,
                Err(TryLockError::WouldBlock) => sleep(LOOK).await,
                Err(TryLockError::Error(error)) => return Err(FileError::at(&path)(error).into()),
            }
        }
        let written = file.set_len(0).and_then(|()| writeln!(&*file, "{}", self.to_text()));
        written.map_err(FileError::at(&path))?;
        Ok(file)
    }

    fn to_text(&self) -> String {
        format!("{} {}", self.port, self.key.to_text())
    }

    /// `None` for a text that is incomplete.
    fn from_text(text: &str) -> Option<Self> {
        let (port, key) = text.strip_suffix('\n')?.split_once(' ')?;
        Some(Self { port: port.parse().ok()?, key: PageKey::from_text(key)? })
    }

    /// The URL of the page.
    pub(crate) fn address(&self) -> String {
        format!("http://127.0.0.1:{}/{}/", self.port, self.key.folder())
    }

    /// A URL that starts a session in one browser, and is valid for a minute. The part after the `#` stays in the
    /// browser: it is neither sent in a request nor to other sites.
    pub fn entrance(&self) -> String {
        format!("{}open#{}", self.address(), self.key.ticket(system_clock()()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_page_is_found_as_long_as_it_is_served() {
        let folder = tempfile::tempdir().unwrap();
        let (home, user) = (Home::new(folder.path()), "anna".parse().unwrap());
        // The folder for the files of users.
        home.key_or_new(&user).unwrap();
        assert!(PageAddress::of(&home, &user).await.unwrap().is_none());
        let place = PageAddress { port: 7, key: PageKey::draw() };
        let announced = place.announce(&home, &user).await.unwrap();
        let found = PageAddress::of(&home, &user).await.unwrap().unwrap();
        assert_eq!(found.address(), place.address());
        assert_eq!(test_support::mode(&home.page_file(&user)), PRIVATE);
        // Another program may get the port now, so users must not be sent there.
        drop(announced);
        assert!(PageAddress::of(&home, &user).await.unwrap().is_none());
    }
}
