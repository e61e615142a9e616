//! `readback.bin`: the directory of each node after the last heal.

mod earlier;

use std::path::Path;

use serde::{Deserialize, Serialize};
use veil_directory::Notice;
use veil_types::{ImageId, codec};

use crate::{
    Bounds, RecordError,
    bounds::{MAX_NODES, MAX_REASON},
    untrusted,
};

/// The maximum number of views, and of log entries, of a run.
const MAX_COUNT: u64 = 1 << 48;
/// The magic at the start of the file, since version 2.
const MAGIC: &[u8; 8] = b"VEILREAD";
const VERSION: u8 = crate::formats::READBACK.written;

/// The directories of all nodes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Readback {
    /// One entry for each node that answered.
    pub nodes: Vec<NodeReadback>,
    /// The nodes that did not answer, with the reason.
    pub silent: Vec<(u64, String)>,
}

impl Readback {
    /// The reason if a node shows its directory only to operators.
    pub const OPERATORS_ONLY: &str = "only an operator may read the directory back: add --operator DIR";

    /// Whether no node was read because only an operator may do that.
    pub fn needs_operator(&self) -> bool {
        let is_refused = |(_, why): &(u64, String)| why == Self::OPERATORS_ONLY;
        self.nodes.is_empty() && !self.silent.is_empty() && self.silent.iter().all(is_refused)
    }
}

/// The directory of one node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NodeReadback {
    /// The id of the node.
    pub node: u64,
    /// The last log index that the node had applied.
    pub applied: u64,
    /// The BLAKE3 hash of its directory at that index.
    pub hash: [u8; 32],
    /// All users, sorted by name.
    pub users: Vec<String>,
    /// All images, sorted by id.
    pub images: Vec<ImageState>,
    /// Groups, requests and inboxes; `None` if they were not read.
    pub social: Option<Social>,
}

/// Groups, requests and inboxes of one node.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Social {
    /// All groups, sorted by name.
    pub groups: Vec<GroupState>,
    /// All open requests for views as image and user, sorted.
    pub requests: Vec<(ImageId, String)>,
    /// All inboxes that have notices, or from which notices were dropped, sorted by user.
    pub inboxes: Vec<InboxState>,
}

/// A group in the directory of a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct GroupState {
    /// The name of the group.
    pub group: String,
    /// Sorted by name.
    pub members: Vec<String>,
    /// Users who have asked to join, sorted by name.
    pub asking: Vec<String>,
    /// For each granted image, the views that the members have left and have used together; sorted by image.
    pub grants: Vec<(ImageId, u32, u64)>,
}

/// An inbox in the directory of a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct InboxState {
    /// The user of the inbox.
    pub user: String,
    /// The notices that were not acknowledged, with their numbers, in order.
    pub notices: Vec<(u64, Notice)>,
    /// Whether unread notices were ever dropped because the inbox was full. False if recorded before version 3.
    pub dropped: bool,
}

/// An image in the directory of a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct ImageState {
    pub image: ImageId,
    pub owner: String,
    /// The BLAKE3 hash of the original.
    pub digest: [u8; 32],
    /// Sorted by viewer.
    pub grants: Vec<GrantState>,
}

/// A grant in the directory of a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct GrantState {
    /// The user who may view the image.
    pub viewer: String,
    /// The number of views left.
    pub left: u32,
    /// The number of views used.
    pub used: u64,
}

impl Readback {
    /// Writes the readback.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), RecordError> {
        let mut bytes = [MAGIC.as_slice(), &[VERSION]].concat();
        bytes.extend(codec::encode(self).map_err(|e| RecordError::malformed(path, e))?);
        crate::replace::replace(path, bytes)
    }

    /// Reads a readback.
    ///
    /// # Errors
    /// If the file cannot be read, or is malformed or impossible.
    pub fn read(path: &Path) -> Result<Self, RecordError> {
        let bytes = untrusted::read(path, codec::MAX_VALUE as u64)?;
        let readback = match bytes.strip_prefix(MAGIC) {
            Some([VERSION, value @ ..]) => codec::decode(value),
            Some([2, value @ ..]) => codec::decode(value).map(|second: earlier::Second| second.into()),
            Some(other) => {
                let version = other.first().map_or_else(|| "none".to_owned(), u8::to_string);
                let reason = format!("readback version {version}, this program reads 1 to {VERSION}");
                return Err(RecordError::malformed(path, reason));
            }
            None => codec::decode(&bytes).map(|first: earlier::First| first.into()),
        };
        let readback: Self = readback.map_err(|e| RecordError::malformed(path, e))?;
        readback.check(Bounds::of(path))?;
        Ok(readback)
    }

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.count("nodes", self.nodes.len(), MAX_NODES)?;
        bounds.count("silent nodes", self.silent.len(), MAX_NODES)?;
        for (_, reason) in &self.silent {
            bounds.text("silent", reason, MAX_REASON)?;
        }
        for node in &self.nodes {
            bounds.most("applied", node.applied, MAX_COUNT)?;
            for grant in node.images.iter().flat_map(|image| &image.grants) {
                bounds.most("used", grant.used, MAX_COUNT)?;
            }
            bounds.in_order("users", node.users.is_sorted_by(|a, b| a < b))?;
            bounds.in_order("images", node.images.is_sorted_by(|a, b| a.image < b.image))?;
            let in_order = |image: &ImageState| image.grants.is_sorted_by(|a, b| a.viewer < b.viewer);
            bounds.in_order("grants", node.images.iter().all(in_order))?;
            if let Some(social) = &node.social {
                social.check(bounds)?;
            }
        }
        Ok(())
    }
}

impl Social {
    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.in_order("groups", self.groups.is_sorted_by(|a, b| a.group < b.group))?;
        for group in &self.groups {
            bounds.in_order("members", group.members.is_sorted_by(|a, b| a < b))?;
            bounds.in_order("asking", group.asking.is_sorted_by(|a, b| a < b))?;
            bounds.in_order("grants of a group", group.grants.is_sorted_by(|a, b| a.0 < b.0))?;
            for (_, _, used) in &group.grants {
                bounds.most("used", *used, MAX_COUNT)?;
            }
        }
        bounds.in_order("requests", self.requests.is_sorted_by(|a, b| a < b))?;
        bounds.in_order("inboxes", self.inboxes.is_sorted_by(|a, b| a.user < b.user))?;
        let in_order = |inbox: &InboxState| inbox.notices.is_sorted_by(|a, b| a.0 < b.0);
        bounds.in_order("notices", self.inboxes.iter().all(in_order))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_readback_is_read_as_it_was_written_and_one_of_a_later_version_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("readback.bin");
        let inbox = InboxState { user: "ben".into(), notices: Vec::new(), dropped: true };
        let social = Some(Social { inboxes: vec![inbox], ..Social::default() });
        let (users, images) = (vec!["ben".into()], Vec::new());
        let node = NodeReadback { node: 2, applied: 9, hash: [3; 32], users, images, social };
        let written = Readback { nodes: vec![node], silent: vec![(1, "gone".into())] };
        written.write(&path).unwrap();
        assert_eq!(Readback::read(&path).unwrap(), written);

        let mut bytes = std::fs::read(&path).unwrap();
        assert_eq!(bytes[..9], *b"VEILREAD\x03");
        bytes[8] = 4;
        std::fs::write(&path, bytes).unwrap();
        assert!(Readback::read(&path).unwrap_err().to_string().contains("readback version 4"));
    }
}
