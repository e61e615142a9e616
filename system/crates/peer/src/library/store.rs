//! Puts images that the user has just sealed into the library.

use std::fs::{self, DirEntry};

use veil_client::Sealed;
use veil_env::{FileError, os_error::with_causes};
use veil_types::ImageId;
use veil_user::{LoggedIn, Reading, UserError, removed};

use super::trash::Trash;
use crate::{Audience, Library, about_file, reserve::Room};

/// What is kept in addition to the sealed file of an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Extras {
    /// Who sees a thumbnail.
    pub thumbnail: ThumbnailFor,
    /// Whether the original is kept, too.
    pub original: bool,
}

/// Who sees the thumbnail of an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ThumbnailFor {
    /// Nobody: there is none.
    Nobody,
    /// The owner alone, on this device, if a peer has ever run here.
    #[default]
    Owner,
    /// Whoever may view the image, without using a view.
    Viewers,
}

/// A part of an image that could not be put into the library. The image is sealed anyway.
#[derive(Debug, thiserror::Error)]
pub enum NotStored {
    /// The sealed file.
    #[error("the image is not in the library")]
    File(#[source] UserError),
    /// The thumbnail cannot be made or stored.
    #[error("the image has no thumbnail")]
    Thumbnail(#[source] UserError),
    /// The copy of the original cannot be stored.
    #[error("the original is not in the library")]
    Original(#[source] UserError),
}

/// Puts an image that was just sealed into the user's library, if a peer has ever run here. Its viewers get it from there.
/// Returns what could not be kept.
pub fn store_sealed(
    me: &LoggedIn,
    Sealed { image, png }: &Sealed,
    title: &str,
    original: &[u8],
    extras: Extras,
) -> Vec<NotStored> {
    let library = match Library::of(&me.home, &me.user) {
        Ok(library) => library,
        Err(error) => return vec![NotStored::File(error)],
    };
    // A peer has run here, so viewers will ask for the file. If this fails, storing the file says why.
    if !library.exists() && me.home.peer_lock(&me.user).exists() {
        drop(library.keep(&me.user));
    }
    let file = match library.exists() || me.home.peer_lock(&me.user).exists() {
        true => library.put(*image, title, png).map(drop).map_err(UserError::from),
        false => Ok(()),
    };
    let thumbnail = make_thumbnail(me, &library, *image, original, extras.thumbnail);
    let original = match extras.original {
        true => library.keep_original(*image, title, original).map(drop),
        false => Ok(()),
    };
    let problems = [
        file.err().map(NotStored::File),
        thumbnail.err().map(NotStored::Thumbnail),
        original.err().map(NotStored::Original),
    ];
    problems.into_iter().flatten().collect()
}

/// Copies the files into the library that were sealed on this device before it had one, if they are still where they were.
pub fn adopt_outputs(me: &LoggedIn, library: &Library) {
    let links = Vec::from_iter(fs::read_dir(me.outputs()).into_iter().flatten().flatten());
    if links.is_empty() {
        return;
    }
    let (journal, here) = (me.journal(), library.files().unwrap_or_default());
    let receipts = journal.receipts().unwrap_or_default();
    let adopt = |link: &DirEntry| -> Result<(), UserError> {
        let path = link.path();
        if let Some((image, _)) = path.is_file().then(|| about_file(&path)).flatten()
            && link.file_name() == *image.to_string()
            && !here.contains_key(&image)
            && !journal.is_withdrawn(image, None)
        {
            let sealed = Reading::open(&path, me.timeout)?.bytes()?;
            let _room = library.room_for(sealed.len())?;
            library.put(image, receipts.get(&image).map_or("", |receipt| &receipt.title), &sealed)?;
        }
        Ok(removed(&path, |path| fs::remove_file(path))?)
    };
    if let Err(error) = links.iter().try_for_each(adopt) {
        tracing::warn!("photos that you sealed earlier are not in the library: {}", with_causes(&error));
    }
}

impl Library {
    /// Claims space for a photo before it is sealed. Afterwards, refusing its file would lose the only copy.
    pub fn room_to_seal(&self, photo: &[u8]) -> Result<Room, UserError> {
        // An estimate for the standard cover, with a thumbnail and the original.
        let bytes = (1 << 20) + 6 * photo.len();
        Ok(self
            .room_for(bytes)
            .or_else(|_| Trash::of(self).make_room(None, bytes as u64).and_then(|()| self.room_for(bytes)))?)
    }

    /// Claims space for so many bytes.
    pub(crate) fn room_for(&self, bytes: usize) -> Result<Room, FileError> {
        Room::claim(&self.folder, bytes as u64).map_err(FileError::at(&self.folder))
    }

    /// Whether all of these are here for an image.
    pub(crate) fn has_extras(&self, image: ImageId, Extras { thumbnail, original }: Extras) -> bool {
        let has_thumbnail = match thumbnail {
            ThumbnailFor::Nobody => true,
            ThumbnailFor::Owner => self.thumbnail(image).is_some(),
            ThumbnailFor::Viewers => self.shown_thumbnail(image).is_some(),
        };
        has_thumbnail && (!original || self.originals().contains_key(&image))
    }
}

fn make_thumbnail(
    me: &LoggedIn,
    library: &Library,
    image: ImageId,
    original: &[u8],
    whose: ThumbnailFor,
) -> Result<(), UserError> {
    match whose {
        ThumbnailFor::Viewers => {
            let key = me.home.own_key(&me.user)?;
            library.make_thumbnail(image, original, Audience::Viewers(&key))
        }
        ThumbnailFor::Owner if library.exists() => library.make_thumbnail(image, original, Audience::Owner),
        ThumbnailFor::Owner | ThumbnailFor::Nobody => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::{io::Cursor, sync::Arc, time::Duration};

    use bytes::Bytes;
    use image::{ImageFormat, RgbImage};
    use veil_client::Client;
    use veil_env::network::Pipes;
    use veil_user::{Home, OnProgress, StoredSession};

    use super::*;

    #[tokio::test]
    async fn each_part_is_kept_if_it_can_be_whatever_becomes_of_the_others() {
        let folder = tempfile::tempdir().unwrap();
        let client = Client::new(Arc::new(Pipes::default()), vec!["n1".to_owned()], 1).unwrap();
        let session = StoredSession { token: client.draw_token(), expires_ms: 0 };
        let (home, on_progress) = (Home::new(folder.path()), OnProgress::new(drop));
        let user = "anna".parse().unwrap();
        let me = LoggedIn { user, home, client, session, timeout: Duration::ZERO, on_progress };
        let library = Library::of(&me.home, &me.user).unwrap();
        let mut photo = Cursor::new(Vec::new());
        RgbImage::new(30, 20).write_to(&mut photo, ImageFormat::Png).unwrap();
        let sealed = Sealed { image: ImageId(9), png: Bytes::from_static(b"sealed") };
        let extras = Extras { original: true, ..Extras::default() };
        let there = || {
            let file = library.path_for(sealed.image, "Lake").exists();
            (file, library.thumbnail(sealed.image).is_some(), library.originals().len())
        };
        // Without a peer, only what was explicitly requested is kept.
        assert!(store_sealed(&me, &sealed, "Lake", photo.get_ref(), extras).is_empty());
        assert_eq!(there(), (false, false, 1));
        drop(library.keep(&me.user).unwrap());
        assert!(store_sealed(&me, &sealed, "Lake", photo.get_ref(), extras).is_empty());
        assert_eq!(there(), (true, true, 1));

        let problems = store_sealed(&me, &sealed, "Sea", b"no photo", extras);
        assert!(matches!(problems[..], [NotStored::Thumbnail(_), NotStored::Original(_)]), "{problems:?}");
        assert!(library.path_for(sealed.image, "Sea").exists());
    }
}
