//! Makes sure that a user has only one peer on a device, and a library only one peer.

use std::path::{Path, absolute};

use veil_env::FileError;
use veil_user::LoggedIn;

use crate::{KeepError, Kept, Library, PeerError, library::lock};

/// The library of a running peer. Other peers are kept away until this is dropped.
pub struct PeerLock {
    pub library: Library,
    _kept: [Kept; 2],
}

impl PeerLock {
    /// Opens the user's library, or the one in `folder`, which is remembered.
    ///
    /// # Errors
    /// If another peer of the user runs on this device, or keeps the library, or a file cannot be used.
    pub fn with_library(me: &LoggedIn, folder: Option<&Path>) -> Result<Self, PeerError> {
        let LoggedIn { home, user, .. } = me;
        // The lock of a library does not keep a peer with another library away.
        let Some(only) = lock(&home.peer_lock(user))? else {
            return Err(KeepError::Taken { user: user.clone(), folder: home.library(user)? }.into());
        };
        let (folder, before) =
            (folder.map(|folder| absolute(folder).map_err(FileError::at(folder))), home.library(user));
        let other = folder.transpose()?.filter(|folder| before.ok().as_ref() != Some(folder));
        let kept = match other {
            Some(folder) => {
                let kept = Library::at(&folder).keep(user)?;
                home.store_library(user, &folder)?;
                kept
            }
            None => Library::of(home, user)?.keep(user)?,
        };
        Ok(Self { library: Library::of(home, user)?, _kept: [only, kept] })
    }
}
