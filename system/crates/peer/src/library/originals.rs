//! The originals in a library: photos that the user keeps beside their sealed images, for any program to open.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, DirEntry},
    os::unix::fs::DirBuilderExt as _,
    path::PathBuf,
};

use veil_crypto::seal::Original;
use veil_env::FileError;
use veil_types::ImageId;
use veil_user::UserError;

use super::{Library, thumbnails::write};
use crate::transfer::{file_name, image_in};

/// The folder for originals. It is not hidden, because it belongs to the user and not to the peer.
pub(super) const FOLDER: &str = "originals";

impl Library {
    /// Keeps the original of an own image. Only the user can read the file, and no peer passes it on.
    ///
    /// # Errors
    /// If it is no photo, or the file cannot be written.
    pub fn keep_original(&self, image: ImageId, title: &str, original: &[u8]) -> Result<PathBuf, UserError> {
        let media = Original::check(original)?.media;
        let folder = self.folder.join(FOLDER);
        DirBuilder::new().recursive(true).mode(0o700).create(&folder).map_err(FileError::at(&folder))?;
        let path = folder.join(file_name(image, title)).with_extension(media.extension());
        write(&path, original)?;
        Ok(path)
    }

    /// The files with originals, by their images.
    pub fn originals(&self) -> BTreeMap<ImageId, PathBuf> {
        // Without the folder, there are none.
        let entries = fs::read_dir(self.folder.join(FOLDER)).into_iter().flatten().flatten();
        let original = |entry: DirEntry| {
            let path = entry.path();
            // It has the same name as the sealed file, but another extension.
            let sealed = path.with_extension("png");
            let image = image_in(sealed.file_name()?.to_str()?)?;
            Some((image, path))
        };
        entries.filter_map(original).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use image::{ImageFormat, RgbImage};

    use super::*;

    #[test]
    fn an_original_is_found_by_its_image_and_is_no_part_of_what_the_peer_serves() {
        let folder = tempfile::tempdir().unwrap();
        let library = Library::at(folder.path());
        assert!(library.originals().is_empty());
        let mut expected = BTreeMap::new();
        for (id, format, ending) in [(1, ImageFormat::Png, "png"), (2, ImageFormat::Jpeg, "jpg")] {
            let (image, mut photo) = (ImageId(id), Cursor::new(Vec::new()));
            RgbImage::new(30, 20).write_to(&mut photo, format).unwrap();
            let path = library.keep_original(image, "The lake.jpg", photo.get_ref()).unwrap();
            assert_eq!(path, folder.path().join(format!("originals/The lake jpg {image}.{ending}")));
            assert_eq!((&fs::read(&path).unwrap(), test_support::mode(&path)), (photo.get_ref(), 0o600));
            expected.insert(image, path);
        }
        assert_eq!(library.originals(), expected);
        assert_eq!(library.items().unwrap(), []);
        assert!(library.keep_original(ImageId(3), "", b"no photo").is_err());
    }
}
