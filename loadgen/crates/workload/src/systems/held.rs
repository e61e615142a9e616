//! The final state of a node of another system.

use std::collections::{BTreeMap, BTreeSet};

use loadgen_record::{GrantState, ImageState, NodeReadback};
use veil_types::{ImageId, NodeId};

/// The complete state of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Held {
    /// The version of the state. Nodes that have applied the same writes have the same version.
    pub version: u64,
    /// The names of all users.
    pub users: BTreeSet<String>,
    /// All images, with their owner and the hash of the original.
    pub images: BTreeMap<ImageId, (String, [u8; 32])>,
    /// All grants, by image and viewer, with the views left.
    pub left: BTreeMap<(ImageId, String), u32>,
    /// The number of views used, by image and viewer.
    pub used: BTreeMap<(ImageId, String), u64>,
}

impl Held {
    /// Converts this to the format of the run directory.
    pub fn into_readback(self, node: NodeId) -> NodeReadback {
        let Self { version, users, images, left, used } = self;
        let mut grants: BTreeMap<ImageId, Vec<GrantState>> = BTreeMap::new();
        for (grant, left) in left {
            let used = used.get(&grant).copied().unwrap_or_default();
            let (image, viewer) = grant;
            grants.entry(image).or_default().push(GrantState { viewer, left, used });
        }
        let images = images.into_iter().map(|(image, (owner, digest))| {
            let grants = grants.remove(&image).unwrap_or_default();
            ImageState { image, owner, digest, grants }
        });
        let images: Vec<ImageState> = images.collect();
        let users: Vec<String> = users.into_iter().collect();
        let hash = hash(&users, &images);
        NodeReadback { node, applied: version, hash, users, images, social: None }
    }
}

fn hash(users: &[String], images: &[ImageState]) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new();
    for user in users {
        hasher.update(format!("user {user}\n").as_bytes());
    }
    for ImageState { image, owner, digest, grants } in images {
        hasher.update(format!("image {image} {owner}\n").as_bytes()).update(digest);
        for GrantState { viewer, left, used } in grants {
            hasher.update(format!("grant {viewer} {left} {used}\n").as_bytes());
        }
    }
    *hasher.finalize().as_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grants_go_with_their_images_and_everything_is_hashed() {
        let (image, viewer) = (ImageId(7), "ben".to_owned());
        let held = Held {
            version: 9,
            users: ["ben".to_owned(), "anna".to_owned()].into(),
            images: [(image, ("anna".to_owned(), [3; 32]))].into(),
            left: [((image, viewer.clone()), 2)].into(),
            used: [((image, viewer.clone()), 5)].into(),
        };
        let read = held.clone().into_readback(1);
        assert_eq!(
            (read.node, read.applied, &read.users[..]),
            (1, 9, &["anna".to_owned(), viewer.clone()][..])
        );
        assert_eq!(read.images[0].grants, [GrantState { viewer: viewer.clone(), left: 2, used: 5 }]);
        let other = Held { left: [((image, viewer), 1)].into(), ..held };
        assert_ne!(other.into_readback(1).hash, read.hash);
    }
}
