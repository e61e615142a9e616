//! Names the files into which photos are opened.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::Path,
};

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

/// The opened photos in a folder, by tag.
pub(super) struct Exported(BTreeMap<String, Tagged>);

/// What has one tag. Among thousands of photos, some share theirs.
#[derive(Default)]
struct Tagged {
    /// The tag or the whole id in each file's name, and its length.
    files: Vec<(String, u64)>,
    images: BTreeSet<ImageId>,
}

impl Exported {
    /// `known` are the images that may have been opened into the folder.
    pub(super) fn read(folder: &Path, known: impl IntoIterator<Item = ImageId>) -> io::Result<Self> {
        let mut all = BTreeMap::<String, Tagged>::new();
        for file in fs::read_dir(folder)?.flatten() {
            if let Some(word) = id_in(&file.file_name().to_string_lossy())
                && let Some(tag) = tag(word)
                && let Ok(length @ 1..) = file.metadata().map(|metadata| metadata.len())
            {
                all.entry(tag.to_owned()).or_default().files.push((word.to_owned(), length));
            }
        }
        for image in known {
            if let Some(tagged) = tag(&image.to_string()).and_then(|tag| all.get_mut(tag)) {
                tagged.images.insert(image);
            }
        }
        Ok(Self(all))
    }

    /// Whether a photo is there, under whatever title and number it had. It may have been edited, so its length only
    /// counts while another photo with its tag could be the one in the folder.
    pub(super) fn has(&self, image: ImageId, length: u64) -> bool {
        let id = image.to_string();
        let Some(Tagged { files, images }) = tag(&id).and_then(|tag| self.0.get(tag)) else { return false };
        let mut candidates = files.iter().filter(|(word, _)| id.ends_with(word));
        candidates.any(|(word, found)| *word == id || *found == length || files.len() >= images.len())
    }
}

/// The tag or id in the name of an opened photo. Sidecars and temporary files are no photos.
fn id_in(name: &str) -> Option<&str> {
    let (stem, extension) = name.rsplit_once('.')?;
    let is_photo = !name.starts_with('.') && !extension.eq_ignore_ascii_case("xmp");
    stem.strip_suffix(".opened")?.rsplit(' ').next().filter(|_| is_photo)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edited_photo_is_recognised_but_not_taken_for_another_with_its_tag() {
        let [ours, twin] = [0x1ab_cdef, 0x2ab_cdef].map(ImageId);
        let [by_id, of_twin] = [ours, twin].map(|image| format!("{image}.opened.png"));
        for (names, content, known, expected) in [
            (&["a abcdef.opened.jpg"][..], "edited", &[ours][..], true),
            (&["a abcdef.opened.jpg"], "", &[ours], false),
            (&["a abcdef.opened.xmp", "a abcdef.opened.jpg.tmp"], "same", &[ours], false),
            (&["a abcdef.opened.jpg"], "same", &[ours, twin], true),
            (&["a abcdef.opened.jpg"], "other", &[ours, twin], false),
            (&["a abcdef.opened.jpg", "b abcdef.opened.jpg"], "edited", &[ours, twin], true),
            (&[by_id.as_str()], "edited", &[ours, twin], true),
            (&[of_twin.as_str()], "same", &[ours], false),
        ] {
            let folder = tempfile::tempdir().unwrap();
            names.iter().for_each(|name| fs::write(folder.path().join(name), content).unwrap());
            let exported = Exported::read(folder.path(), known.iter().copied()).unwrap();
            assert_eq!(exported.has(ours, 4), expected, "{names:?}, {content:?}, {known:?}");
        }
    }
}
