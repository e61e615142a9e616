//! The grants in a sealed file. Users can find their own, and learn nothing about the others.

use serde::{Deserialize, Serialize};
use veil_types::ImageId;

use crate::identity::FinderKey;

/// Length of the part by which an entry is found, bytes.
const TAG_LEN: usize = 12;

/// A grant: a tag, and the masked number of views left, little-endian.
type Entry = [u8; TAG_LEN + 4];

/// The grants of one revision of an image.
///
/// Tag and mask of an entry are the first 16 bytes of a BLAKE3 hash of image id and revision, keyed with the
/// user's [`FinderKey`]. Without this key, they look random. So only the cluster and the user know whether
/// the user has a grant, and for how many views. The number of grants is visible. Entries are sorted by their
/// bytes, so their order reveals nothing.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MaskedGrants(Vec<Entry>);

impl MaskedGrants {
    /// Creates the entries of a revision from each viewer's key and views left.
    pub fn new(image: ImageId, revision: u64, viewers: impl IntoIterator<Item = (FinderKey, u32)>) -> Self {
        let entry = |(finder, views): (FinderKey, u32)| {
            let mut entry = pad(&finder, image, revision);
            mask(&mut entry, views);
            entry
        };
        let mut entries: Vec<Entry> = viewers.into_iter().map(entry).collect();
        entries.sort_unstable();
        Self(entries)
    }

    /// Number of grants.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are no grants.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The views left of the user with this key; `None` without a grant.
    pub fn views_left(&self, finder: &FinderKey, image: ImageId, revision: u64) -> Option<u32> {
        let pad = pad(finder, image, revision);
        let entry = self.0.iter().find(|entry| entry[..TAG_LEN] == pad[..TAG_LEN])?;
        let (views, masks) = (entry.last_chunk()?, pad.last_chunk()?);
        Some(u32::from_le_bytes(*views) ^ u32::from_le_bytes(*masks))
    }
}

/// The tag and the mask of an entry.
fn pad(finder: &FinderKey, image: ImageId, revision: u64) -> Entry {
    let mut message = [0; 24];
    message[..16].copy_from_slice(&image.0.to_le_bytes());
    message[16..].copy_from_slice(&revision.to_le_bytes());
    let mut pad = Entry::default();
    pad.copy_from_slice(&blake3::keyed_hash(finder.as_bytes(), &message).as_bytes()[..TAG_LEN + 4]);
    pad
}

/// Masks or unmasks the number of views.
fn mask(entry: &mut Entry, views: u32) {
    for (byte, view) in entry[TAG_LEN..].iter_mut().zip(views.to_le_bytes()) {
        *byte ^= view;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::ClusterKeys;

    fn finder(name: &str) -> FinderKey {
        ClusterKeys::from_secret([7; 32]).finder(&name.parse().unwrap())
    }

    fn grants(image: u128, revision: u64) -> MaskedGrants {
        let viewers = [("ben", 3), ("cy", 0), ("dora", 1_000_000)];
        MaskedGrants::new(ImageId(image), revision, viewers.map(|(name, views)| (finder(name), views)))
    }

    #[test]
    fn everybody_finds_their_own() {
        let grants = grants(9, 2);
        let left = |name| grants.views_left(&finder(name), ImageId(9), 2);
        assert_eq!((left("ben"), left("cy"), left("dora")), (Some(3), Some(0), Some(1_000_000)));
        assert_eq!((left("emil"), grants.len()), (None, 3));
    }

    #[test]
    fn a_stranger_finds_nobody_and_cannot_follow_anybody_from_file_to_file() {
        // A user with the same name in another cluster, who cannot find the entry.
        let stranger = ClusterKeys::from_secret([8; 32]).finder(&"ben".parse().unwrap());
        assert_eq!(grants(9, 2).views_left(&stranger, ImageId(9), 2), None);
        let here = grants(9, 2).0;
        for other in [grants(10, 2), grants(9, 3)] {
            for entry in other.0 {
                assert!(here.iter().all(|one| one[..4] != entry[..4] && one[TAG_LEN..] != entry[TAG_LEN..]));
            }
        }
        // The order does not reveal who was granted first either.
        assert!(here.is_sorted());
    }

    #[test]
    fn an_entry_is_held_still() {
        let one = MaskedGrants::new(ImageId(9), 2, [(finder("ben"), 3)]);
        assert_eq!(hex::encode(one.0[0]), "eeed70d468e7cba18b94b1eb7a654996");
    }
}
