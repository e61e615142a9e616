//! Invariant 1: no acknowledged write is lost. Whatever was acknowledged, before the load or during it,
//! is looked for on every node that was read back: the user exists; the image exists with its owner and
//! its content; the grant exists, and has as many views left as the last setting of it and the views since
//! then explain.
//!
//! And the other way round: whatever is there was asked for, by somebody who was not told that it certainly
//! did not happen.

mod invented;
mod left;

use loadgen_record::{
    ImageState, NodeReadback,
    quantity::thousands,
    read::{
        Call, Exchange, Observed, Reply,
        hash::{HashMap, HashSet},
    },
};
use veil_types::ImageId;

use self::{invented::Explained, left::Left};
use crate::check::{Checker, Evidence, Examined, Violations, histories::short};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[1],
    symptom: "stored data differs from acknowledged writes",
    promise: "every acknowledged user, image and grant is on every node, with the right owner, content and views left",
    examine,
};

/// Whether nodes hold in the end what it does.
fn is_write(call: Call<'_>) -> bool {
    matches!(
        call,
        Call::Register { .. }
            | Call::Seal { .. }
            | Call::Grant { .. }
            | Call::AnswerRequest { views: Some(_), .. }
    )
}

fn examine(evidence: &Evidence<'_>) -> Examined {
    let writes = || evidence.history.exchanges.iter().filter(|e| is_write(e.call) && e.is_done());
    let left = evidence.whole.then(|| Left::of(evidence));
    let explained = (evidence.whole && evidence.own).then(|| Explained::by(evidence));
    let mut violations = Violations::default();
    evidence.examine_nodes(&mut violations, |node, violations| {
        let held = Held::of(node);
        writes().for_each(|write| held.look_for(write, violations));
        if let Some(left) = &left {
            left.examine(node, evidence, violations);
        }
        if let Some(explained) = &explained {
            explained.examine(node, violations);
        }
    });
    let left_out = if evidence.whole { evidence.histories().vague_grants() } else { 0 };
    let vague = (left_out > 0).then(|| {
        format!(
            "the views left of {} grants were not checked: too many sealings of unknown outcome may have created their \
             image",
            thousands(left_out)
        )
    });
    let blind_spot = evidence.blind_spot().or_else(|| evidence.cut_off()).or(vague);
    Examined { result: violations.conclude(blind_spot), operations: writes().count() as u64, effort: None }
}

/// What a node holds, indexed.
struct Held<'a> {
    node: u64,
    users: HashSet<&'a str>,
    images: HashMap<ImageId, &'a ImageState>,
    grants: HashSet<(ImageId, &'a str)>,
}

impl<'a> Held<'a> {
    fn of(node: &'a NodeReadback) -> Self {
        let grants =
            node.images.iter().flat_map(|i| i.grants.iter().map(|g| (i.image, g.viewer.as_str()))).collect();
        Self {
            node: node.node,
            users: node.users.iter().map(String::as_str).collect(),
            images: node.images.iter().map(|i| (i.image, i)).collect(),
            grants,
        }
    }

    fn look_for(&self, write: Exchange<'_>, violations: &mut Violations) {
        let (n, op) = (self.node, write.op);
        match (write.call, write.shown) {
            (Call::Register { user }, _) if !self.users.contains(user) => {
                violations.add(|| {
                    format!(
                        "n{n} does not know user {user}, whose registration was acknowledged (operation {op})"
                    )
                });
            }
            (Call::Seal { owner, grants, digest }, Observed::Done(Reply::Sealed { image, .. })) => {
                let Some(state) = self.images.get(&image) else {
                    violations.add(|| format!("n{n} does not hold image {image} of {owner}, whose sealing was acknowledged (operation {op})"));
                    return;
                };
                if state.owner != owner {
                    violations.add(|| format!("n{n} holds image {image} as {}'s; it was acknowledged as {owner}'s (operation {op})", state.owner));
                }
                if state.digest != *digest {
                    violations.add(|| {
                        format!(
                            "n{n} holds image {image} of {owner} with content {}…; content {}… was acknowledged (operation {op})",
                            short(&state.digest),
                            short(digest)
                        )
                    });
                }
                for (viewer, views) in grants.iter() {
                    if !self.grants.contains(&(image, viewer)) {
                        violations.add(|| format!("n{n} has no grant of image {image} to {viewer}; sealing it with {views} views for {viewer} was acknowledged (operation {op})"));
                    }
                }
            }
            (
                Call::Grant { image, viewer, views, .. }
                | Call::AnswerRequest { image, user: viewer, views: Some(views), .. },
                _,
            ) if !self.grants.contains(&(image, viewer)) => {
                violations.add(|| format!("n{n} has no grant of image {image} to {viewer}; giving {viewer} {views} views was acknowledged (operation {op})"));
            }
            _ => {}
        }
    }
}
