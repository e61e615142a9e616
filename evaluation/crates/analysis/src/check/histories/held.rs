//! The final state of the nodes, indexed.

use loadgen_record::{
    GrantState, GroupState, ImageState, NodeReadback,
    read::hash::{HashMap, HashSet},
};
use veil_types::ImageId;

use super::GrantKey;
use crate::check::holds_the_same;

/// The final state of some nodes.
pub(super) struct Held<'a> {
    /// Their numbers.
    pub nodes: Vec<u64>,
    pub users: HashSet<&'a str>,
    pub images: HashMap<ImageId, &'a ImageState>,
    pub grants: HashMap<GrantKey<'a>, &'a GrantState>,
    /// Whether the nodes were asked for the following.
    pub social: bool,
    pub groups: HashMap<&'a str, &'a GroupState>,
    /// Unanswered requests for views.
    pub requests: HashSet<GrantKey<'a>>,
}

impl<'a> Held<'a> {
    /// Nodes with the same state are grouped. Usually, this is one group.
    pub(super) fn all(nodes: impl Iterator<Item = &'a NodeReadback>) -> Vec<Self> {
        let mut alike: Vec<(&NodeReadback, Vec<u64>)> = Vec::new();
        for node in nodes {
            match alike.iter_mut().find(|(other, _)| holds_the_same(other, node)) {
                Some((_, numbers)) => numbers.push(node.node),
                None => alike.push((node, vec![node.node])),
            }
        }
        alike.into_iter().map(|(node, numbers)| Self::of(node, numbers)).collect()
    }

    fn of(node: &'a NodeReadback, nodes: Vec<u64>) -> Self {
        let grants =
            node.images.iter().flat_map(|i| i.grants.iter().map(move |g| ((i.image, g.viewer.as_str()), g)));
        let social = node.social.as_ref();
        let groups = social.into_iter().flat_map(|social| &social.groups);
        let requests = social.into_iter().flat_map(|social| &social.requests);
        Self {
            nodes,
            users: node.users.iter().map(String::as_str).collect(),
            images: node.images.iter().map(|image| (image.image, image)).collect(),
            grants: grants.collect(),
            social: social.is_some(),
            groups: groups.map(|group| (group.group.as_str(), group)).collect(),
            requests: requests.map(|(image, user)| (*image, user.as_str())).collect(),
        }
    }
}
