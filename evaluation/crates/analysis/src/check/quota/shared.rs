//! Images of which groups have views.
//!
//! Nobody can say whether a member used their own view or one of the group. But the number of used views of an image,
//! by all users
//! together, must equal the number of views that were acknowledged or may have taken effect. And no group uses more
//! than it was
//! granted.

use std::collections::BTreeMap;

use loadgen_record::{
    NodeReadback,
    read::{
        Call,
        escape::line,
        hash::{HashMap, HashSet},
    },
};
use veil_types::ImageId;

use super::GrantHistory;
use crate::check::{Evidence, Violations, histories::GrantKey, spans::Span};

/// Checks what nodes report about images of which groups have views. `histories` are those of users.
pub(super) fn examine(
    evidence: &Evidence<'_>,
    histories: &BTreeMap<GrantKey<'_>, GrantHistory>,
    violations: &mut Violations,
) {
    let granted = granted(evidence);
    let shared: HashSet<ImageId> = granted.keys().map(|(image, _)| *image).collect();
    if shared.is_empty() || !evidence.whole {
        return;
    }
    let views = evidence.histories();
    // Views of owners are not counted. The past of existing images is unknown.
    let shared = |image: &ImageId| shared.contains(image) && views.owner(*image).is_some();
    let (mut acknowledged, mut unknown) =
        (HashMap::<ImageId, u64>::default(), HashMap::<ImageId, u64>::default());
    for ((image, viewer), history) in histories.iter().filter(|((image, _), _)| shared(image)) {
        if views.owner(*image) != Some(*viewer) {
            *acknowledged.entry(*image).or_default() += history.acknowledged;
            *unknown.entry(*image).or_default() += history.unknown;
        }
    }
    // When the last member leaves, the group loses its grants and their counts.
    let fleeting: HashSet<ImageId> =
        granted.keys().filter(|(_, group)| !views.is_steady(group)).map(|(image, _)| *image).collect();
    evidence.examine_nodes(violations, |node, violations| {
        let Some(groups) = used_by_groups(node) else { return };
        let n = node.node;
        let mut used: BTreeMap<ImageId, u64> = BTreeMap::new();
        for image in node.images.iter().filter(|state| shared(&state.image)) {
            let in_person = image.grants.iter().filter(|grant| grant.viewer != image.owner);
            used.insert(image.image, in_person.map(|grant| grant.used).sum());
        }
        for ((image, group), by_group) in groups {
            if let Some(used) = used.get_mut(&image) {
                *used += by_group;
            }
            let granted = granted.get(&(image, group)).copied().unwrap_or(0);
            if by_group > granted && shared(&image) {
                violations.add(|| {
                    format!(
                        "n{n} counts {by_group} views of image {image} by group {}; only {granted} were ever granted",
                        line(group)
                    )
                });
            }
        }
        for (image, used) in used {
            let least = acknowledged.get(&image).copied().unwrap_or(0);
            let most = least + unknown.get(&image).copied().unwrap_or(0);
            if used > most || (used < least && !fleeting.contains(&image)) {
                violations.add(|| {
                    format!(
                        "n{n} counts {used} views of image {image} by users and groups together; {least} were acknowledged, and \
                         {most} can have happened"
                    )
                });
            }
        }
    });
}

/// All views that were ever granted to groups, acknowledged or unknown.
fn granted<'a>(evidence: &Evidence<'a>) -> HashMap<GrantKey<'a>, u64> {
    let mut granted = HashMap::default();
    for exchange in evidence.history.exchanges.iter().filter(|one| Span::of(one).is_some()) {
        if let Call::GrantToGroup { image, group, views, .. } = exchange.call {
            *granted.entry((image, group)).or_default() += u64::from(views);
        }
    }
    granted
}

/// The number of views that each group has used; `None` if the node was not asked.
fn used_by_groups(node: &NodeReadback) -> Option<impl Iterator<Item = (GrantKey<'_>, u64)>> {
    let groups = node.social.as_ref()?.groups.iter();
    Some(groups.flat_map(|group| {
        group.grants.iter().map(|(image, _, used)| ((*image, group.group.as_str()), *used))
    }))
}
