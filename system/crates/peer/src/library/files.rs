//! Finds the files of a library by their names, which is quick even for many, and deletes them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use veil_env::FileError;
use veil_types::{ImageId, UserName};
use veil_user::{Reading, UserError, remove_busy_folder, removed};

use super::{Library, trash::Trash};
use crate::transfer::image_in;

/// How long to wait for a file that another program is changing.
const LOCKED: Duration = Duration::from_secs(1);

/// The image in a sealed file and its owner, as the file says. `None` for any other file.
pub fn about_file(path: &Path) -> Option<(ImageId, UserName)> {
    let block = Reading::open(path, LOCKED).and_then(|copy| copy.block()).ok()?;
    Some((block.unverified().image, block.unverified().owner.clone()))
}

impl Library {
    /// A file for each image that seems to be here. Only files that the user has renamed are read, and none is verified.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub fn files(&self) -> Result<BTreeMap<ImageId, PathBuf>, FileError> {
        Ok(self.all_files()?.into_iter().collect())
    }

    /// The files that were set aside as damaged, as far as their names tell the image.
    pub(crate) fn damaged_files(&self) -> Vec<(ImageId, PathBuf)> {
        let paths = fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.path());
        paths
            .filter_map(|path| Some((image_in(path.file_name()?.to_str()?.strip_suffix(".damaged")?)?, path)))
            .collect()
    }

    pub(crate) fn all_files(&self) -> Result<Vec<(ImageId, PathBuf)>, FileError> {
        let mut files = Vec::new();
        if !self.exists() {
            return Ok(files);
        }
        for entry in fs::read_dir(&self.folder).map_err(FileError::at(&self.folder))? {
            let path = entry.map_err(FileError::at(&self.folder))?.path();
            let is_picture = || path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("png"));
            let image = match path.file_name().and_then(|name| image_in(name.to_str()?)) {
                None if is_picture() && path.is_file() => about_file(&path).map(|(image, _)| image),
                image => image,
            };
            files.extend(image.map(|image| (image, path)));
        }
        Ok(files)
    }

    /// Deletes the sealed files of these images, their previews, and the originals that were kept. The peer does not
    /// fetch them again by itself, unless it keeps them for their owner.
    ///
    /// # Errors
    /// If a file cannot be deleted.
    pub fn delete(&self, images: &[ImageId]) -> Result<(), UserError> {
        let images: BTreeSet<ImageId> = images.iter().copied().collect();
        Trash::of(self).erase(|image, _| images.contains(&image))?;
        for image in &images {
            removed(&self.record_file(*image), |path| fs::remove_file(path))?;
        }
        self.delete_visible(images)
    }

    /// The same, but what a keeper holds for the owner of a deleted image stays.
    pub(crate) fn delete_visible(&self, images: BTreeSet<ImageId>) -> Result<(), UserError> {
        let fetched =
            images.iter().filter_map(|image| Some((*image, self.fetched_thumbnails().find(*image)?)));
        for (image, path) in self.all_files()?.into_iter().chain(self.originals()).chain(fetched) {
            if images.contains(&image) {
                removed(&path, |path| fs::remove_file(path))?;
            }
        }
        for image in images {
            self.forget_thumbnail(image)?;
        }
        self.ring();
        Ok(())
    }

    /// Deletes all sealed files, and what the peer knows. Kept originals and other files of the user stay.
    ///
    /// # Errors
    /// If a file cannot be deleted.
    pub fn delete_all(&self) -> Result<(), UserError> {
        self.untrash_originals()?;
        // A picture that is named by its hash only looks like a sealed file.
        for (_, path) in self
            .all_files()?
            .into_iter()
            .filter(|(_, path)| about_file(path).is_some())
            .chain(self.damaged_files())
        {
            removed(&path, |path| fs::remove_file(path))?;
        }
        if self.folder.is_dir() {
            for image in self.partial_images()?.into_keys() {
                self.discard_begun(image)?;
            }
        }
        Ok(removed(&self.hidden(), remove_busy_folder)?)
    }
}
