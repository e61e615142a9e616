//! Albums. The name of a photo's album is the beginning of its title.

use std::fmt;

use serde::{Deserialize, Serialize};
use veil_types::UserName;

use super::image::{Image, check_title};

/// What follows the name of the album in a title. It is rare in names of files, unlike a dash, and no part of a path.
const SEPARATOR: &str = " ›";
/// The beginning of the note of a request that is for the whole album of its image.
pub const WHOLE_ALBUM: &str = "(whole album)";
/// The maximum length of an album's name, in characters.
pub const MAX_ALBUM_NAME_LEN: usize = 40;

/// Identifies an album for as long as it has any photo, under any name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AlbumId(pub(crate) Key);

impl fmt::Display for AlbumId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

/// A hash that stands for an owner and a value in an index.
pub(crate) type Key = [u8; 16];

pub(crate) fn key_of(owner: &UserName, value: impl AsRef<[u8]>) -> Key {
    let hash = blake3::Hasher::new()
        .update(owner.as_str().as_bytes())
        .update(&[0])
        .update(value.as_ref())
        .finalize();
    std::array::from_fn(|at| hash.as_bytes()[at])
}

/// The album that a title names, if any, and the name of the photo.
pub fn split_title(title: &str) -> (Option<&str>, &str) {
    match title.split_once(SEPARATOR) {
        Some((album, name)) if !album.is_empty() => (Some(album), name.trim_start()),
        _ => (None, title),
    }
}

/// The reverse of [`split_title`]. The result may be too long for a title.
pub fn join_title(album: Option<&str>, name: &str) -> String {
    album.map_or_else(|| name.to_owned(), |album| format!("{album}{SEPARATOR} {name}").trim_end().to_owned())
}

/// Whether an album can be given this name.
pub fn is_album_name(name: &str) -> bool {
    (1..=MAX_ALBUM_NAME_LEN).contains(&name.chars().count())
        && !name.contains('›')
        && check_title(name).is_ok()
}

impl Image {
    pub(crate) fn title(&self) -> &str {
        self.about.as_ref().map_or("", |about| &about.title)
    }

    pub(crate) fn album(&self) -> Option<&str> {
        split_title(self.title()).0
    }
}
