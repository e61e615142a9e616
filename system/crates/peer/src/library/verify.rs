//! Finds an intact copy of an image. That a file names an image does not show that anybody can open it.

use std::{
    fmt::Display,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use stego::StegoError;
use veil_crypto::{identity::PublicKey, seal::SealError};
use veil_env::{FileError, executor::spawn_blocking};
use veil_types::{ImageId, shown};
use veil_user::{CopyError, LoggedIn, Reading, UserError};

use super::Library;

impl Library {
    /// The file with an image, after all of it was read and its signature checked. Damaged files of the image get the further
    /// ending `.damaged`. `title` says which name is tried before the whole library is searched.
    ///
    /// # Errors
    /// If the cluster does not answer, or a file cannot be read or renamed.
    pub async fn intact(
        &self,
        me: &LoggedIn,
        image: ImageId,
        title: &str,
    ) -> Result<Option<PathBuf>, UserError> {
        let cluster = me.client.keys().timeout(me.timeout).await?.cluster;
        let (library, usual, timeout) = (self.clone(), self.path_for(image, title), me.timeout);
        let found = spawn_blocking(move || {
            if usual.is_file() && is_intact(&usual, image, &cluster, timeout)? {
                return Ok(Some(usual));
            }
            let items = if library.folder.is_dir() { library.items()? } else { Vec::new() };
            for item in items.into_iter().filter(|item| item.image == image) {
                if is_intact(&item.path, image, &cluster, timeout)? {
                    return Ok(Some(item.path));
                }
            }
            Ok(None)
        });
        found.await.map_err(|panic| FileError::at(&self.folder)(std::io::Error::other(panic.to_string())))?
    }
}

/// Reads a file that should contain `image`, and sets it aside if it is damaged.
fn is_intact(path: &Path, image: ImageId, cluster: &PublicKey, timeout: Duration) -> Result<bool, UserError> {
    let read = Reading::open(path, timeout).and_then(|copy| Ok(copy.read()?.block.verify(cluster)?.image));
    match read {
        Ok(found) => Ok(found == image),
        Err(CopyError::Seal(error))
            if !matches!(error, SealError::Picture(StegoError::NewerVersion { .. })) =>
        {
            set_aside(path, &error)?;
            Ok(false)
        }
        Err(reason) => Err(UserError::NotRead { path: path.to_owned(), reason }),
    }
}

/// Gives a damaged file the further ending `.damaged`, so that its image counts as missing.
pub fn set_aside(path: &Path, why: &dyn Display) -> Result<(), FileError> {
    let aside = path.with_added_extension("damaged");
    fs::rename(path, &aside).map_err(FileError::at(path))?;
    tracing::warn!("{} is damaged and now called {}: {why}", shown(path), shown(&aside));
    Ok(())
}
