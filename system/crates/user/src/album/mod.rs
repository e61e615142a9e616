//! Albums: photos that are shared together. This file is pure.
//!
//! Lists show the name of an album as the beginning of its photos' titles, as in `Holiday › lake.jpg`. Views are counted
//! for each photo, and viewers learn only of the photos that they were granted.

pub(crate) mod access;
mod atomic;
mod overview;
mod revoked;
mod sharing;

use std::{collections::BTreeMap, fmt, str::FromStr};

use veil_directory::{
    Ask, Listing, Notice, Posted,
    extension::album::{self, MAX_ALBUM_NAME_LEN, WHOLE_ALBUM, is_album_name, join_title},
    title_of,
};
use veil_types::{ImageId, UserName};

pub use self::{
    overview::{Sharing, ViewerSummary, overview},
    sharing::Approval,
};

/// The name of an album.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct AlbumName(String);

/// A text that cannot be the name of an album.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not the name of an album: expected 1 to {max} visible characters, without ›", max = AlbumName::MAX_LEN)]
pub struct InvalidAlbumName(String);

impl AlbumName {
    /// Maximum length in characters. The rest of a title is for the name of the photo.
    pub const MAX_LEN: usize = MAX_ALBUM_NAME_LEN;

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The title of a photo in this album. It may be too long for the directory.
    pub fn title(&self, name: &str) -> String {
        join_title(Some(&self.0), name)
    }

    /// The same, shortened to what the directory takes.
    pub fn fitting_title(&self, name: &str) -> String {
        title_of(&self.title(name))
    }
}

impl FromStr for AlbumName {
    type Err = InvalidAlbumName;

    fn from_str(text: &str) -> Result<Self, InvalidAlbumName> {
        let name = text.trim();
        match is_album_name(name) {
            true => Ok(Self(name.to_owned())),
            false => Err(InvalidAlbumName(text.to_owned())),
        }
    }
}

impl fmt::Display for AlbumName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The album that a title names, if any, and the name of the photo.
pub fn split_title(title: &str) -> (Option<&str>, &str) {
    album::split_title(title)
}

/// An album, as far as a user may know it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Album {
    /// Who owns its photos.
    pub owner: UserName,
    /// Its name, which is unique for the owner.
    pub name: String,
    /// Its photos, oldest first; at least one.
    pub photos: Vec<Listing>,
}

impl Album {
    /// The albums of these images, sorted by owner and name.
    pub fn all(lines: impl IntoIterator<Item = Listing>) -> Vec<Self> {
        let mut albums = BTreeMap::<_, Vec<Listing>>::new();
        for line in lines {
            if let (Some(name), _) = split_title(&line.title) {
                albums.entry((line.owner.clone(), name.to_owned())).or_default().push(line);
            }
        }
        let album = |((owner, name), mut photos): (_, Vec<Listing>)| {
            photos.sort_by_key(|line| line.image);
            Self { owner, name, photos }
        };
        albums.into_iter().map(album).collect()
    }

    /// The album that has this image.
    pub fn with(image: ImageId, lines: impl IntoIterator<Item = Listing>) -> Option<Self> {
        Self::all(lines).into_iter().find(|album| album.images().contains(&image))
    }

    /// The ids of its photos.
    pub fn images(&self) -> Vec<ImageId> {
        self.photos.iter().map(|line| line.image).collect()
    }
}

/// Whether the note of a request says that it is for a whole album, and the message of the user.
pub fn split_note(note: &str) -> (bool, &str) {
    note.strip_prefix(WHOLE_ALBUM).map_or((false, note), |message| (true, message.trim_start()))
}

/// The album that a request for an image with this title is for, if it is not for the image alone.
pub fn requested_album<'a>(title: &'a str, ask: &Ask) -> Option<&'a str> {
    split_title(title).0.filter(|_| split_note(&ask.note).0)
}

/// Notices that say the same about several photos.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoticeGroup<'a> {
    /// The latest of them.
    pub latest: &'a Posted,
    /// Their number.
    pub photos: usize,
    /// The album of the photos.
    pub album: Option<&'a str>,
}

/// Groups the notices of an inbox, in the order of their latest ones.
pub fn group_notices<'a>(
    notices: &'a [(u64, Posted)],
    titles: &'a BTreeMap<ImageId, String>,
) -> Vec<NoticeGroup<'a>> {
    let mut groups = BTreeMap::new();
    for (number, latest) in notices {
        let album = latest.notice.image().and_then(|image| split_title(titles.get(&image)?).0);
        let subject = match &latest.notice {
            Notice::Granted { owner, views_left, .. } => Ok((owner, None, Some(views_left), album)),
            Notice::GrantedToGroup { owner, group, views_left, .. } => {
                Ok((owner, Some(group), Some(views_left), album))
            }
            // The title is gone with the image.
            Notice::Withdrawn { owner, .. } => Ok((owner, None, None, None)),
            _ => Err(number),
        };
        let (last, group) = groups.entry(subject).or_insert((0, NoticeGroup { latest, photos: 0, album }));
        (*last, group.latest, group.photos) = (*number, latest, group.photos + 1);
    }
    let in_order: BTreeMap<u64, NoticeGroup<'_>> = groups.into_values().collect();
    in_order.into_values().collect()
}

#[cfg(test)]
mod tests {
    use veil_directory::check_title;

    use super::*;

    #[test]
    fn a_title_gives_back_its_album_and_its_name() {
        let album: AlbumName = " Åre 24/12 ".parse().unwrap();
        for name in ["lake.jpg", "", "a › b"] {
            assert_eq!(split_title(&album.title(name)), (Some("Åre 24/12"), name));
        }
        for title in ["AC/DC", "Anna / Ben", "", " › x", "a›b"] {
            assert_eq!(split_title(title), (None, title));
        }
        assert!(check_title(&album.fitting_title(&"x".repeat(200))).is_ok());
        for name in ["", " ", "a › b", "two\nlines", &"x".repeat(41)] {
            assert!(name.parse::<AlbumName>().is_err(), "{name:?}");
        }
    }

    #[test]
    fn notices_are_grouped_only_if_they_say_the_same() {
        let granted = [
            ("anna", 3, "Trip › a"),
            ("carl", 3, "Trip › b"),
            ("anna", 0, "Trip › c"),
            ("anna", 3, "Home › d"),
            ("anna", 3, "Trip › e"),
        ];
        let (mut notices, mut titles) = (Vec::new(), BTreeMap::new());
        for (number, (owner, views_left, title)) in (0..).zip(granted) {
            let image = ImageId(number.into());
            let notice = Notice::Granted { image, owner: owner.parse().unwrap(), views_left };
            notices.push((number, Posted { at_ms: number, notice, known: true }));
            titles.insert(image, title.to_owned());
        }
        let groups = group_notices(&notices, &titles);
        let groups: Vec<_> =
            groups.iter().map(|one| (one.latest.at_ms, one.photos, one.album.unwrap())).collect();
        assert_eq!(groups, [(1, 1, "Trip"), (2, 1, "Trip"), (3, 1, "Home"), (4, 2, "Trip")]);
    }
}
