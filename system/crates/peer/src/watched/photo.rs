//! Reads a new file of a watched folder, and decides whether it is a photo to seal.

use std::{
    fs::{File, Metadata},
    io::{self, Read as _},
    os::unix::fs::OpenOptionsExt as _,
};

use bytes::Bytes;
use rustix::fs::OFlags;
use veil_crypto::seal::{MAX_ORIGINAL_BYTES, OriginalError, SealedFile};
use veil_env::os_error::with_causes;
use veil_photo::taken;
use veil_types::shown;
use veil_user::{NotSealed, Photo, PhotoError, Removal, UserError};

use super::{
    Problem,
    ledger::PhotoHash,
    look::{Found, Kind},
};
use crate::library::Stamp;

/// What a file is.
#[derive(Debug)]
pub enum Examined {
    /// A photo, the hash of its file with the metadata, and when it was [taken].
    Photo { photo: Photo, hash: PhotoHash, taken: Option<i64> },
    /// Nothing that can be sealed, and why.
    Other(String),
    /// It is being changed.
    Changing,
}

/// Reads a file, unless it is too large.
///
/// # Errors
/// If the file cannot be read.
pub fn examine(found: &Found, removal: Removal) -> io::Result<Examined> {
    let other = |reason: &str| Ok(Examined::Other(reason.to_owned()));
    match found.kind {
        Kind::File => {}
        Kind::Folder => return other("it is a folder, and only photos beside it are sealed"),
        Kind::Link => return other("it is a link"),
        Kind::Other => return other("it is not a regular file"),
    }
    let bytes = found.stamp.bytes();
    if bytes > MAX_ORIGINAL_BYTES {
        return other(&format!("it has {bytes} bytes, the limit is {MAX_ORIGINAL_BYTES}"));
    }
    let Some(original) = read(found)? else { return Ok(Examined::Changing) };
    let hash = blake3::hash(&original).into();
    let photo = match Photo::new(original.clone(), removal) {
        Ok(photo) => photo,
        Err(PhotoError::Original(error @ OriginalError::Format(_))) => {
            return other(&error.to_string().replacen("the original", "it", 1));
        }
        Err(error) => return other(&with_causes(&error)),
    };
    // Another program may have saved a sealed image again, without Veil's mark.
    match SealedFile::read_unless_plain(&original) {
        Ok(None) => Ok(Examined::Photo { photo, hash, taken: taken(&original) }),
        Ok(Some(_)) => other(&PhotoError::Sealed.to_string()),
        Err(error) => other(&with_causes(&error)),
    }
}

/// Reads the whole file. `None` if it is not the one that was found, or changes meanwhile.
fn read(found: &Found) -> io::Result<Option<Bytes>> {
    // Another program may have put a link or a pipe in its place.
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits() as i32;
    let mut file = match File::options().read(true).custom_flags(flags).open(&found.path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    let is_same = |now: Metadata| now.is_file() && Stamp::of(&now) == found.stamp;
    if !is_same(file.metadata()?) {
        return Ok(None);
    }
    // The length was checked against the limit.
    let mut bytes = Vec::with_capacity(found.stamp.bytes() as usize);
    (&mut file).take(found.stamp.bytes()).read_to_end(&mut bytes)?;
    Ok(is_same(file.metadata()?).then(|| bytes.into()))
}

/// Why photos are not sealed yet.
pub enum NotNow {
    /// The cluster does not answer. The task that watches the inbox informs the user.
    Away,
    /// Something is wrong with one photo.
    Photo(Problem),
    /// Something else is wrong, and would be with the other photos.
    All(Problem),
}

impl From<Problem> for NotNow {
    fn from(problem: Problem) -> Self {
        Self::All(problem)
    }
}

impl NotNow {
    pub fn of((NotSealed::Nothing(error) | NotSealed::Unknown(error)): NotSealed, found: &Found) -> Self {
        let reason = with_causes(&error);
        match error {
            error if error.is_about_photo() => Self::Photo(format!("{}: {reason}", shown(&found.path))),
            UserError::Client(error) if error.is_unanswered() => {
                tracing::debug!("{} is sealed later: {reason}", shown(&found.path));
                Self::Away
            }
            _ => Self::All(reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        fs,
        path::{Path, PathBuf},
    };

    use img_parts::{ImageEXIF as _, png::Png};
    use stego::Cover;
    use veil_user::sealed_copy::fixtures::seal;

    use super::*;
    use crate::watched::look::list;

    fn examined(folder: &Path) -> Vec<(PathBuf, String)> {
        let describe = |found: Found| {
            let message = match examine(&found, Removal::Location).unwrap() {
                Examined::Photo { photo, .. } => format!("photo of {} bytes", photo.bytes().len()),
                Examined::Other(reason) => reason,
                Examined::Changing => "changing".to_owned(),
            };
            (found.path.file_name().unwrap().into(), message)
        };
        list(folder).unwrap().into_iter().map(describe).collect()
    }

    #[test]
    fn only_whole_photos_are_sealed() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        let photo = at("a.png");
        image::RgbImage::new(30, 20).save(&photo).unwrap();
        let bytes = fs::read(&photo).unwrap();
        fs::write(at("b.png"), &bytes[..bytes.len() - 1]).unwrap();
        fs::create_dir(at("c.png")).unwrap();
        std::os::unix::fs::symlink(&photo, at("d.png")).unwrap();
        fs::write(at("e.txt"), "no photo").unwrap();
        fs::write(at("f.png"), seal(b"original", &Cover::standard()).0).unwrap();
        // A program has compressed it.
        let mut picture = image::open(at("f.png")).unwrap().into_rgb8();
        picture.iter_mut().for_each(|channel| *channel &= 0xfe);
        picture.save(at("h.png")).unwrap();
        File::create(at("g.png")).unwrap().set_len(MAX_ORIGINAL_BYTES + 1).unwrap();
        let expected = [
            ("a.png", format!("photo of {} bytes", bytes.len())),
            ("b.png", format!("it is cut off: its {} bytes end before the PNG does", bytes.len() - 1)),
            ("c.png", "it is a folder, and only photos beside it are sealed".to_owned()),
            ("d.png", "it is a link".to_owned()),
            ("e.txt", "it is neither a PNG nor a JPEG file, nor HEIC, AVIF, WebP, GIF or TIFF".to_owned()),
            ("f.png", "it is a sealed image".to_owned()),
            ("g.png", "it has 52428801 bytes, the limit is 52428800".to_owned()),
            (
                "h.png",
                "this file was re-compressed or edited since it was sealed: the hidden bits are gone"
                    .to_owned(),
            ),
        ];
        assert_eq!(examined(folder.path()), expected.map(|(name, message)| (name.into(), message)));
    }

    #[test]
    fn without_its_metadata_a_photo_is_still_known_by_its_file() {
        let folder = tempfile::tempdir().unwrap();
        let photo = folder.path().join("a.png");
        image::RgbImage::new(30, 20).save(&photo).unwrap();
        let plain = fs::read(&photo).unwrap();
        let mut png = Png::from_bytes(plain.clone().into()).unwrap();
        png.set_exif(Some(Bytes::from_static(b"59.33 N, 18.06 E")));
        let taken = png.encoder().bytes();
        assert!(taken.len() > plain.len());
        fs::write(&photo, &taken).unwrap();
        let examined = examine(&list(folder.path()).unwrap()[0], Removal::Metadata).unwrap();
        let Examined::Photo { photo, hash, .. } = examined else { panic!("it is a photo") };
        assert_eq!((photo.bytes(), hash), (&Bytes::from(plain), blake3::hash(&taken).into()));
    }

    #[test]
    fn a_file_that_has_changed_since_it_was_found_is_left_for_later() {
        let folder = tempfile::tempdir().unwrap();
        image::RgbImage::new(30, 20).save(folder.path().join("a.png")).unwrap();
        let found = list(folder.path()).unwrap().remove(0);
        image::RgbImage::new(90, 70).save(&found.path).unwrap();
        assert!(matches!(examine(&found, Removal::Location).unwrap(), Examined::Changing));
        fs::remove_file(&found.path).unwrap();
        std::os::unix::fs::symlink("/dev/zero", &found.path).unwrap();
        assert!(examine(&found, Removal::Location).is_err());
    }
}
