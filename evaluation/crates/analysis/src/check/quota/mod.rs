//! Invariant 2: a grant of N views releases the key at most N times in all.
//!
//! For every grant, a pair of image and viewer, and on every node:
//! - `used <= granted`: all the views ever granted, by the sealing and by every later grant that was
//!   acknowledged or may have happened. (A grant *sets* the views that are left, so their sum bounds
//!   what can be used.)
//! - `acknowledged <= used <= acknowledged + unknown` views: each that was acknowledged was counted, and
//!   nothing was counted that nobody asked for.
//!
//! Where a user may have taken a view from a grant of their own or from that to a group of theirs, `acknowledged <= used`
//! holds for all that have views of the image together. See [`shared`].
//!
//! And a sealed file can be read, and an opened image is byte-equal to the sealed one (invariant 8), where
//! this was sampled.

mod shared;

use std::collections::BTreeMap;

use loadgen_record::{
    ImageState, NodeReadback,
    read::{Call, Observed, Reply, hash::HashMap},
};
use veil_types::ImageId;

use crate::check::{Checker, Evidence, Examined, Violations, histories::GrantKey};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[2, 8],
    symptom: "view counts or image contents are wrong",
    promise: "no grant was used more often than it allows, or less often than views were acknowledged",
    examine,
};

/// The history of one grant.
#[derive(Debug, Default)]
struct GrantHistory {
    /// Views granted by sealing.
    sealed: u64,
    /// Views granted later, acknowledged or unknown.
    regranted: u64,
    /// Views that were acknowledged.
    acknowledged: u64,
    /// Views of unknown outcome.
    unknown: u64,
}

/// Owner and content: all that is known about an image whose seal was not acknowledged.
type Unnamed<'a> = (&'a str, &'a [u8; 32]);

fn examine(evidence: &Evidence<'_>) -> Examined {
    let mut violations = Violations::default();
    let mut operations = 0;
    let mut histories: HashMap<GrantKey<'_>, GrantHistory> = HashMap::default();
    let mut unnamed: HashMap<Unnamed<'_>, HashMap<&str, u64>> = HashMap::default();
    let mut sealed_here: HashMap<ImageId, &str> = HashMap::default();

    for exchange in evidence.history.exchanges.iter() {
        if matches!(exchange.shown, Observed::Nothing | Observed::Refused(_)) {
            continue;
        }
        match (exchange.call, exchange.shown) {
            (Call::Seal { owner, grants, .. }, Observed::Done(Reply::Sealed { image, intact })) => {
                if intact == Some(false) {
                    violations.add(|| format!("{owner} sealed image {image}, and what was sealed does not come back: the file is not one of this image (operation {})", exchange.op));
                }
                sealed_here.insert(image, owner);
                for (viewer, views) in grants.iter() {
                    histories.entry((image, viewer)).or_default().sealed += u64::from(views);
                }
            }
            // On an existing cluster, its image could not be distinguished from an older one.
            (Call::Seal { .. }, _) if !evidence.own => {}
            (Call::Seal { owner, grants, digest }, _) => {
                // It is unknown which image this became, if any. Several seals of the same picture by the same owner
                // cannot be distinguished, so
                // allow as much as the most generous one.
                let viewers = unnamed.entry((owner, digest)).or_default();
                for (viewer, views) in grants.iter() {
                    let most = viewers.entry(viewer).or_default();
                    *most = (*most).max(u64::from(views));
                }
            }
            (Call::Grant { image, viewer, views, .. }, _)
            | (Call::AnswerRequest { image, user: viewer, views: Some(views), .. }, _) => {
                histories.entry((image, viewer)).or_default().regranted += u64::from(views);
            }
            (Call::View { viewer, image } | Call::ViewInGroup { viewer, image, .. }, shown) => {
                let grant = histories.entry((image, viewer)).or_default();
                match shown {
                    Observed::Done(reply) => {
                        grant.acknowledged += 1;
                        if let Reply::Viewed { intact: Some(false), .. } = reply {
                            violations.add(|| format!("{viewer} opened image {image} and its bytes were not those that were sealed (operation {})", exchange.op));
                        }
                    }
                    Observed::Unknown => grant.unknown += 1,
                    _ => {}
                }
            }
            _ => continue,
        }
        operations += 1;
    }

    // In order, so that violations are reported in order.
    let histories: BTreeMap<GrantKey<'_>, GrantHistory> = histories.into_iter().collect();
    evidence.examine_nodes(&mut violations, |node, violations| {
        let images: HashMap<ImageId, &ImageState> = node.images.iter().map(|i| (i.image, i)).collect();
        let used = used_on(node);
        let grants_there = used.keys().filter(|grant| !histories.contains_key(*grant));
        let silent = GrantHistory::default();
        let all = histories.iter().chain(grants_there.map(|grant| (grant, &silent)));
        // Owners are not counted.
        let all =
            all.filter(|((image, viewer), _)| evidence.histories().owner_or_held(*image) != Some(*viewer));
        for (&(image, viewer), history) in all {
            let used = used.get(&(image, viewer)).copied().unwrap_or(0);
            let n = node.node;
            // They may have used views of a group.
            let is_shared = evidence.histories().may_share(image, viewer);
            if used < history.acknowledged && !is_shared {
                violations.add(|| {
                    format!(
                        "n{n} counts {used} views of image {image} by {viewer}; {} were acknowledged",
                        history.acknowledged
                    )
                });
            }
            // The history of an image that this run did not seal is unknown, and so is that of an image whose beginning
            // was cut off.
            let sealed = if sealed_here.contains_key(&image) {
                Some(history.sealed)
            } else {
                images
                    .get(&image)
                    .and_then(|state| unnamed.get(&(state.owner.as_str(), &state.digest)))
                    .map(|viewers| viewers.get(viewer).copied().unwrap_or(0))
            };
            let Some(sealed) = sealed.filter(|_| evidence.whole) else {
                continue;
            };
            if used > history.acknowledged + history.unknown {
                violations.add(|| {
                    format!(
                        "n{n} counts {used} views of image {image} by {viewer}; only {} were acknowledged and {} may have happened",
                        history.acknowledged, history.unknown
                    )
                });
            }
            let granted = sealed + history.regranted;
            if used > granted {
                violations.add(|| {
                    format!("n{n} counts {used} views of image {image} by {viewer}; only {granted} were ever granted")
                });
            }
        }
    });
    shared::examine(evidence, &histories, &mut violations);
    let blind_spot = evidence.blind_spot().or_else(|| evidence.cut_off());
    Examined { result: violations.conclude(blind_spot), operations, effort: None }
}

fn used_on(node: &NodeReadback) -> BTreeMap<GrantKey<'_>, u64> {
    node.images.iter().flat_map(|i| i.grants.iter().map(|g| ((i.image, g.viewer.as_str()), g.used))).collect()
}
