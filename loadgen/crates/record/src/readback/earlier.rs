//! Readbacks of earlier versions.

use serde::{Deserialize, Serialize};
use veil_directory::Notice;
use veil_types::ImageId;

use super::{GroupState, ImageState, InboxState, NodeReadback, Readback, Social};

/// Version 1 has no groups, requests and inboxes.
pub(super) type First = Earlier<Node>;
/// Version 2 does not record dropped notices.
pub(super) type Second = Earlier<(Node, Option<SecondSocial>)>;

#[derive(Serialize, Deserialize)]
pub(super) struct Earlier<N> {
    nodes: Vec<N>,
    silent: Vec<(u64, String)>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Node {
    node: u64,
    applied: u64,
    hash: [u8; 32],
    users: Vec<String>,
    images: Vec<ImageState>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct SecondSocial {
    groups: Vec<GroupState>,
    requests: Vec<(ImageId, String)>,
    inboxes: Vec<(String, Vec<(u64, Notice)>)>,
}

impl<N: Into<NodeReadback>> From<Earlier<N>> for Readback {
    fn from(Earlier { nodes, silent }: Earlier<N>) -> Self {
        Self { nodes: nodes.into_iter().map(Into::into).collect(), silent }
    }
}

impl From<Node> for NodeReadback {
    fn from(Node { node, applied, hash, users, images }: Node) -> Self {
        Self { node, applied, hash, users, images, social: None }
    }
}

impl From<(Node, Option<SecondSocial>)> for NodeReadback {
    fn from((node, social): (Node, Option<SecondSocial>)) -> Self {
        Self { social: social.map(Into::into), ..node.into() }
    }
}

impl From<SecondSocial> for Social {
    fn from(SecondSocial { groups, requests, inboxes }: SecondSocial) -> Self {
        let inbox = |(user, notices)| InboxState { user, notices, dropped: false };
        Self { groups, requests, inboxes: inboxes.into_iter().map(inbox).collect() }
    }
}

#[cfg(test)]
mod tests {
    use veil_types::codec;

    use super::*;

    fn node() -> Node {
        Node { node: 2, applied: 9, hash: [3; 32], users: vec!["a".into()], images: Vec::new() }
    }

    fn read(head: &[u8], earlier: &impl Serialize) -> NodeReadback {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("readback.bin");
        std::fs::write(&path, [head, &codec::encode(earlier).unwrap()].concat()).unwrap();
        let mut read = Readback::read(&path).unwrap();
        assert_eq!(read.silent, [(1, "gone".to_owned())]);
        read.nodes.remove(0)
    }

    #[test]
    fn readbacks_of_earlier_versions_are_read() {
        let silent = || vec![(1, "gone".to_owned())];
        let first = read(b"", &Earlier { nodes: vec![node()], silent: silent() });
        assert_eq!((first.applied, first.social), (9, None));

        let notices = vec![(7, Notice::Joined { group: "chess".parse().unwrap() })];
        let social = SecondSocial {
            groups: Vec::new(),
            requests: Vec::new(),
            inboxes: vec![("a".to_owned(), notices.clone())],
        };
        let nodes = vec![(node(), Some(social))];
        let second = read(b"VEILREAD\x02", &Earlier { nodes, silent: silent() });
        let inboxes = vec![InboxState { user: "a".into(), notices, dropped: false }];
        assert_eq!(second.social, Some(Social { inboxes, ..Social::default() }));
    }
}
