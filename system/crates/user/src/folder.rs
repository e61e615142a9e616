//! Works on a folder with sealed images: lists them and updates their permissions.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use stego::StegoError;
use veil_crypto::seal::SealError;
use veil_directory::Listing;
use veil_env::FileError;
use veil_types::ImageId;

use crate::{CopyError, LoggedIn, Reading, UserError};

/// The result of updating a folder.
#[derive(Debug)]
pub struct Restored {
    /// All sealed files, ordered by name.
    pub files: Vec<RestoredFile>,
    /// The images that the user owns or may open now, and for which the folder contains no file.
    pub missing: Vec<Listing>,
}

/// The result for one sealed file.
#[derive(Debug)]
pub struct RestoredFile {
    /// The path of the file.
    pub path: PathBuf,
    /// The id of its image, if it can be read.
    pub image: Option<ImageId>,
    /// What was done.
    pub outcome: Restoration,
}

/// What was done with a sealed file.
#[derive(Debug)]
pub enum Restoration {
    /// It has a newer permission block now.
    Updated,
    /// Its permission block was current.
    Current,
    /// The directory has no such image, or this user may not see it.
    Unknown,
    /// It could not be read or updated.
    Failed(UserError),
}

impl LoggedIn {
    /// Updates the permissions in all sealed images of a folder. Other files are ignored.
    ///
    /// # Errors
    /// If the folder cannot be read, or the cluster does not answer; nothing was changed then. Errors of
    /// single files are in their [`RestoredFile`].
    pub async fn restore(&self, folder: &Path) -> Result<Restored, UserError> {
        let images = self.client.whole_list(self.user.clone()).timeout(self.timeout).await?;
        let images: BTreeMap<ImageId, Listing> = images.into_iter().map(|line| (line.image, line)).collect();
        let mut files = Vec::new();
        for path in pictures(folder)? {
            if let Some((image, outcome)) = self.bring_up_to_date(&images, &path).await {
                files.push(RestoredFile { path, image, outcome });
            }
        }
        let here: BTreeSet<ImageId> = files.iter().filter_map(|file| file.image).collect();
        let is_missing = |line: &Listing| line.views_left != Some(0) && !here.contains(&line.image);
        Ok(Restored { files, missing: images.into_values().filter(is_missing).collect() })
    }

    /// Updates one file. `None` if it is not a sealed image; the id is `None` if it cannot be read.
    async fn bring_up_to_date(
        &self,
        images: &BTreeMap<ImageId, Listing>,
        path: &Path,
    ) -> Option<(Option<ImageId>, Restoration)> {
        // The file is closed here, before it is opened for a change.
        let read = Reading::open(path, self.timeout).and_then(|copy| Ok((copy.block()?, copy.read())));
        let (block, whole) = match read {
            Ok(read) => read,
            Err(error @ CopyError::Seal(SealError::Picture(StegoError::Interrupted))) => {
                return Some((None, Restoration::Failed(error.into())));
            }
            Err(CopyError::Seal(_) | CopyError::TooLarge { .. }) => return None,
            Err(error) => return Some((None, Restoration::Failed(error.into()))),
        };
        let whole = if block.is_consistent() { whole } else { Err(SealError::Forged.into()) };
        let block = block.unverified();
        if !images.contains_key(&block.image) {
            return Some((Some(block.image), Restoration::Unknown));
        }
        // A new block would not repair damage elsewhere in the file.
        if let Err(error) = whole {
            return Some((Some(block.image), Restoration::Failed(error.into())));
        }
        let outcome = match self.refresh(path, block).await {
            Ok(true) => Restoration::Updated,
            Ok(false) => Restoration::Current,
            Err(error) => Restoration::Failed(error),
        };
        Some((Some(block.image), outcome))
    }
}

/// The regular files in a folder that may be sealed images, sorted by name. Reading others, such as a FIFO,
/// could block.
///
/// # Errors
/// If the folder cannot be read.
pub fn pictures(folder: &Path) -> Result<Vec<PathBuf>, UserError> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(folder).map_err(FileError::at(folder))? {
        let entry = entry.map_err(FileError::at(folder))?;
        let path = entry.path();
        let png = path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("png"));
        // The folder tells the type, except for that of a link's target.
        if png && (entry.file_type().is_ok_and(|kind| kind.is_file()) || path.is_file()) {
            paths.push(path);
        }
    }
    paths.sort_unstable_by(|a, b| a.as_os_str().cmp(b.as_os_str()));
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pictures_of_the_folder_itself_are_looked_at() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["b.png", "a.PNG", "notes.txt"] {
            std::fs::write(folder.path().join(name), "").unwrap();
        }
        std::fs::create_dir(folder.path().join("c.png")).unwrap();
        let names: Vec<_> = pictures(folder.path())
            .unwrap()
            .iter()
            .map(|path| path.file_name().unwrap().to_string_lossy().into_owned())
            .collect();
        assert_eq!(names, ["a.PNG", "b.png"]);
    }
}
