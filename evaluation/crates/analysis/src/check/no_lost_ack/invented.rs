//! Finds data on nodes that nobody has requested, or whose request certainly had no effect. This is only possible if
//! the run has
//! started the cluster itself, because it was empty then.

use loadgen_record::{
    NodeReadback,
    read::{
        Call, Observed, Reply,
        hash::{HashMap, HashSet},
    },
};
use veil_types::ImageId;

use super::short;
use crate::check::{Evidence, Violations};

/// Users and images that are explained by registrations and seals, acknowledged or unknown.
pub(super) struct Explained<'a> {
    users: HashSet<&'a str>,
    images: HashSet<ImageId>,
    /// Seals of unknown outcome, by owner and content: each created one image at most.
    unnamed: HashMap<(&'a str, &'a [u8; 32]), usize>,
}

impl<'a> Explained<'a> {
    pub(super) fn by(evidence: &Evidence<'a>) -> Self {
        let (mut users, mut images, mut unnamed) =
            (HashSet::default(), HashSet::default(), HashMap::default());
        for exchange in evidence.history.exchanges.iter().filter(|e| e.is_done() || e.is_unknown()) {
            match (exchange.call, exchange.shown) {
                (Call::Register { user }, _) => {
                    users.insert(user);
                }
                (Call::Seal { .. }, Observed::Done(Reply::Sealed { image, .. })) => {
                    images.insert(image);
                }
                (Call::Seal { owner, digest, .. }, _) => {
                    *unnamed.entry((owner, digest)).or_default() += 1;
                }
                _ => {}
            }
        }
        Self { users, images, unnamed }
    }

    pub(super) fn examine(&self, node: &NodeReadback, violations: &mut Violations) {
        let n = node.node;
        for user in node.users.iter().filter(|user| !self.users.contains(user.as_str())) {
            violations.add(|| format!("n{n} knows user {user}, although no registration of that name was acknowledged or may have happened"));
        }
        let mut unnamed = self.unnamed.clone();
        for state in node.images.iter().filter(|state| !self.images.contains(&state.image)) {
            match unnamed.get_mut(&(state.owner.as_str(), &state.digest)) {
                Some(left) if *left > 0 => *left -= 1,
                _ => violations.add(|| {
                    format!(
                        "n{n} holds image {} of {} with content {}…, although no such sealing was acknowledged or may have happened",
                        state.image,
                        state.owner,
                        short(&state.digest)
                    )
                }),
            }
        }
    }
}
