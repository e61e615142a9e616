//! The files of the user's own deleted images. They are served to nobody, and never give way to others.
//!
//! Each image has a folder `.veil/trash/TIME ID`, in which its files have the paths that they had in the library.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

use veil_env::{FileError, files::folder_of, system_clock};
use veil_types::ImageId;
use veil_user::{RETENTION_MS, removed};

use super::{Library, originals};

const FOLDER: &str = "trash";

/// Moves a file, or all files in a folder.
fn move_files(from: &Path, to: &Path) -> io::Result<()> {
    if !fs::symlink_metadata(from)?.is_dir() {
        DirBuilder::new().recursive(true).mode(0o700).create(folder_of(to))?;
        return fs::rename(from, to);
    }
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        move_files(&from.join(&name), &to.join(name))?;
    }
    fs::remove_dir(from)
}

impl Library {
    /// The images in the trash, with their folders. Erases those whose time is over.
    pub(crate) fn own_trash(&self) -> BTreeMap<ImageId, PathBuf> {
        let read = |entry: fs::DirEntry| {
            let (name, path) = (entry.file_name(), entry.path());
            let (since_ms, image) = name.to_str()?.split_once(' ')?;
            let image = image.parse().ok()?;
            let is_over = since_ms.parse::<u64>().ok()?.saturating_add(RETENTION_MS) <= system_clock()();
            (!is_over || fs::remove_dir_all(&path).is_err()).then_some((image, path))
        };
        fs::read_dir(self.hidden().join(FOLDER)).into_iter().flatten().flatten().filter_map(read).collect()
    }

    /// Moves the sealed files, kept originals and previews of these images to the trash.
    pub(crate) fn trash_own(&self, images: &BTreeSet<ImageId>) -> Result<(), FileError> {
        let (trash, now_ms) = (self.own_trash(), system_clock()());
        let previews = images.iter().map(|image| (*image, self.preview_file(*image)));
        let files = self.all_files()?.into_iter().chain(self.originals()).chain(previews);
        for (image, path) in files.filter(|(image, path)| images.contains(image) && path.is_file()) {
            let new = || self.hidden().join(FOLDER).join(format!("{now_ms} {image}"));
            let to = trash.get(&image).cloned().unwrap_or_else(new);
            let to = to.join(path.strip_prefix(&self.folder).unwrap_or(&path));
            move_files(&path, &to).map_err(FileError::at(&path))?;
        }
        Ok(())
    }

    /// Moves the kept originals in the trash back, and leaves the other files there.
    pub(super) fn untrash_originals(&self) -> Result<(), FileError> {
        let to = self.folder.join(originals::FOLDER);
        let mut folders = self.own_trash().into_values().map(|folder| folder.join(originals::FOLDER));
        folders.try_for_each(|folder| removed(&folder, |folder| move_files(folder, &to)))
    }

    /// Moves the files in a folder of the trash back.
    pub(crate) fn untrash_own(&self, folder: &Path) -> Result<(), FileError> {
        // A running peer and a command may both do this.
        removed(folder, |folder| move_files(folder, &self.folder))?;
        self.ring();
        Ok(())
    }
}
