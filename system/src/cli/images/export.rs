//! Names the files into which photos are opened.

use std::{collections::BTreeSet, fs, io, path::Path};

use veil_directory::Listing;
use veil_peer::transfer::file_name;
use veil_types::ImageId;
use veil_user::{Album, split_title};

/// How many of the last, random digits of its id a name has. Titles repeat and change, so they do not identify a photo.
const TAG_LEN: usize = 6;

fn tag(text: &str) -> Option<&str> {
    text.get(text.len().checked_sub(TAG_LEN)?..)
}

/// A plain name from these words and the image's tag, without an extension.
fn tagged(image: ImageId, words: &str) -> String {
    let name = file_name(image, words);
    let words = name.rsplit_once(' ').map_or("Photo", |(words, _id)| words);
    format!("{words} {}", tag(&image.to_string()).unwrap_or_default())
}

/// The names for the photos of an album. Those without a name of their own are numbered, as on the page.
pub(super) fn names(album: &Album) -> impl Iterator<Item = (&Listing, String)> {
    let width = album.photos.len().to_string().len().max(3);
    let mut number = 0;
    album.photos.iter().map(move |line| match split_title(&line.title).1 {
        "" => {
            number += 1;
            // A longer name could push out the number.
            let name = &album.name[..album.name.floor_char_boundary(80)];
            (line, tagged(line.image, &format!("{name} {number:0width$}")))
        }
        name => (line, tagged(line.image, without_extension(name))),
    })
}

/// A title without the extension of a file. It is no path: `AC/DC live` and `Dr. Who` stay whole.
fn without_extension(title: &str) -> &str {
    let is_extension =
        |end: &str| matches!(end.len(), 3 | 4) && end.bytes().all(|byte| byte.is_ascii_alphabetic());
    title.rsplit_once('.').filter(|(_, end)| is_extension(end)).map_or(title, |(stem, _)| stem)
}

/// The opened photos in a folder, each as the last word of its name, and its length.
pub(super) struct Exported(BTreeSet<(String, u64)>);

impl Exported {
    pub(super) fn read(folder: &Path) -> io::Result<Self> {
        let files = fs::read_dir(folder)?.flatten().filter_map(|file| {
            let name = file.file_name();
            let word = name.to_str()?.rsplit_once(".opened.")?.0.rsplit(' ').next()?;
            Some((word.to_owned(), file.metadata().ok()?.len()))
        });
        Ok(Self(files.collect()))
    }

    /// Whether a photo is there, under whatever title and number it had. Up to 0.1.3, names had the whole id.
    pub(super) fn has(&self, line: &Listing) -> bool {
        let id = line.image.to_string();
        tag(&id).is_some_and(|tag| self.0.contains(&(tag.to_owned(), line.length)))
            || self.0.range((id.clone(), 0)..=(id, u64::MAX)).next().is_some()
    }
}
