//! The thumbnails of own images in a library: JPEG files, which any program shows. If there is a file with a signature
//! beside a thumbnail, the user's peer sends it to users who may view the image.

use std::{
    fs::{self, DirBuilder},
    io::{self, ErrorKind, Write as _},
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use veil_crypto::{identity::KeyPair, seal::thumbnail};
use veil_env::{
    FileError,
    files::{Existing, Readers, TemporaryFile},
};
use veil_types::ImageId;
use veil_user::{PreviewError, UserError, preview};

use super::Library;
use crate::transfer::SignedThumbnail;

/// The folder for thumbnails, in the hidden folder.
const FOLDER: &str = "thumbnails";
/// The same for unmarked previews.
const PREVIEWS: &str = "previews";

/// Who sees the thumbnail of an own image.
#[derive(Clone, Copy)]
pub enum Audience<'a> {
    /// The user alone, on this device.
    Owner,
    /// Whoever may view the image, without using a view. The thumbnail is signed with the user's key.
    Viewers(&'a KeyPair),
}

impl Library {
    fn thumbnail_file(&self, image: ImageId) -> PathBuf {
        self.hidden().join(FOLDER).join(format!("{image}.jpg"))
    }

    fn signature_file(&self, image: ImageId) -> PathBuf {
        self.thumbnail_file(image).with_extension("signature")
    }

    pub(super) fn preview_file(&self, image: ImageId) -> PathBuf {
        self.hidden().join(PREVIEWS).join(format!("{image}.jpg"))
    }

    /// The file with the best small picture of an image that is here: the unmarked preview of an own one, or else its thumbnail.
    pub fn preview(&self, image: ImageId) -> Option<PathBuf> {
        Some(self.preview_file(image)).filter(|path| path.is_file()).or_else(|| self.thumbnail(image))
    }

    /// Makes the unmarked preview of an own image, which never leaves this device, and returns it.
    ///
    /// # Errors
    /// If the original cannot be decoded, or the file cannot be written.
    pub fn make_preview(&self, image: ImageId, original: &[u8]) -> Result<Vec<u8>, UserError> {
        let path = self.preview_file(image);
        let picture = preview(original).map_err(|error| match error {
            PreviewError::Original(error) => UserError::from(error),
            error => FileError::at(&path)(io::Error::other(error)).into(),
        })?;
        self.make_folder(PREVIEWS)?;
        write(&path, &picture)?;
        Ok(picture)
    }

    fn make_folder(&self, name: &str) -> Result<(), FileError> {
        self.check_present()?;
        let folder = self.hidden().join(name);
        DirBuilder::new().recursive(true).mode(0o700).create(&folder).map_err(FileError::at(&folder))
    }

    /// The file with the thumbnail of an image, own or fetched, if it is here.
    pub fn thumbnail(&self, image: ImageId) -> Option<PathBuf> {
        let own = Some(self.thumbnail_file(image)).filter(|path| path.is_file());
        own.or_else(|| self.fetched_thumbnails().find(image))
    }

    /// Keeps the thumbnail of an own image, for this device only.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn keep_thumbnail(&self, image: ImageId, picture: &[u8]) -> Result<PathBuf, FileError> {
        self.make_folder(FOLDER)?;
        let path = self.thumbnail_file(image);
        write(&path, picture)?;
        Ok(path)
    }

    /// Makes the thumbnail of an own image that was just sealed, for `audience`.
    ///
    /// # Errors
    /// If the original cannot be decoded, or a file cannot be written.
    pub fn make_thumbnail(
        &self,
        image: ImageId,
        original: &[u8],
        audience: Audience<'_>,
    ) -> Result<(), UserError> {
        let picture = thumbnail(&self.make_preview(image, original)?)?;
        match audience {
            Audience::Owner => drop(self.keep_thumbnail(image, &picture)?),
            Audience::Viewers(key) => {
                self.show_thumbnail(image, &SignedThumbnail::sign(image, picture.into(), key))?;
            }
        }
        Ok(())
    }

    /// Keeps the thumbnail of an own image, and has the user's peer show it to those who may view the image.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn show_thumbnail(&self, image: ImageId, thumbnail: &SignedThumbnail) -> Result<(), FileError> {
        self.keep_thumbnail(image, thumbnail.unverified())?;
        write(&self.signature_file(image), thumbnail.signature())
    }

    /// Deletes the thumbnail and the preview of an own image.
    ///
    /// # Errors
    /// If a file cannot be deleted.
    pub fn forget_thumbnail(&self, image: ImageId) -> Result<(), FileError> {
        for path in [self.signature_file(image), self.thumbnail_file(image), self.preview_file(image)] {
            match fs::remove_file(&path) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(FileError::at(&path)(error)),
                _ => {}
            }
        }
        Ok(())
    }

    /// The thumbnail that others may see. `None` if there is none, or it cannot be read.
    pub fn shown_thumbnail(&self, image: ImageId) -> Option<SignedThumbnail> {
        let signature = fs::read(self.signature_file(image)).ok()?.try_into().ok()?;
        let picture = Bytes::from(fs::read(self.thumbnail_file(image)).ok()?);
        Some(SignedThumbnail::new(picture, signature))
    }
}

/// Writes a file that only the user can read.
pub(super) fn write(path: &Path, bytes: &[u8]) -> Result<(), FileError> {
    let write = || -> io::Result<()> {
        let mut file = TemporaryFile::new(path, Readers::Owner)?;
        file.file().write_all(bytes)?;
        file.persist(Existing::Replaced).map(drop)
    };
    write().map_err(FileError::at(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_signed_thumbnail_is_shown_to_others() {
        let folder = tempfile::tempdir().unwrap();
        let (library, image) = (Library::at(folder.path()), ImageId(9));
        assert_eq!((library.thumbnail(image), library.shown_thumbnail(image)), (None, None));
        let path = library.keep_thumbnail(image, b"own").unwrap();
        assert_eq!((library.thumbnail(image), library.shown_thumbnail(image)), (Some(path), None));
        let signed = SignedThumbnail::sign(image, Bytes::from_static(b"shown"), &KeyPair::from_seed([1; 32]));
        library.show_thumbnail(image, &signed).unwrap();
        assert_eq!(library.shown_thumbnail(image), Some(signed));
        library.forget_thumbnail(image).unwrap();
        library.forget_thumbnail(image).unwrap();
        assert_eq!((library.thumbnail(image), library.shown_thumbnail(image)), (None, None));
        // A peer has never kept this library.
        assert!(!library.exists());
    }
}
