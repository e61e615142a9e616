//! Sums up who may view several photos, and who has. This module is pure.

use std::collections::{BTreeMap, BTreeSet};

use veil_directory::{Grant, ImageDetails, View};

use crate::UserOrGroup;

/// An image as the cluster describes it to the user.
#[derive(Debug, Clone)]
pub struct Sharing {
    /// Its title and grants.
    pub details: ImageDetails,
    /// The last views, newest first, if it is the user's own.
    pub views: Vec<View>,
}

impl Sharing {
    /// The grants of users, and then those of groups.
    pub fn grants(&self) -> impl Iterator<Item = (UserOrGroup, Grant)> {
        let ImageDetails { grants, group_grants, .. } = &self.details;
        let users = grants.iter().map(|(user, grant)| (UserOrGroup::User(user.clone()), *grant));
        users.chain(group_grants.iter().map(|(group, grant)| (UserOrGroup::Group(group.clone()), *grant)))
    }
}

/// What a user or a group has of several photos.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ViewerSummary {
    /// Number of photos that were ever granted. 0 for a user who has only looked through a group.
    pub granted: usize,
    /// Number of photos with views left.
    pub viewable: usize,
    /// Number of photos that were opened.
    pub opened: usize,
    /// The views left, of all photos together.
    pub left: u64,
    /// When a user looked last, milliseconds since the Unix epoch.
    pub last_ms: Option<u64>,
}

/// Everybody who was granted one of these photos, or has looked at one.
pub fn overview<'a>(photos: impl IntoIterator<Item = &'a Sharing>) -> BTreeMap<UserOrGroup, ViewerSummary> {
    let mut all = BTreeMap::<UserOrGroup, ViewerSummary>::new();
    for photo in photos {
        let mut opened = BTreeSet::new();
        for (whom, grant) in photo.grants() {
            opened.extend((grant.used > 0).then(|| whom.clone()));
            let summary = all.entry(whom).or_default();
            summary.granted += 1;
            summary.viewable += usize::from(grant.left > 0);
            summary.left += u64::from(grant.left);
        }
        for view in &photo.views {
            let viewer = UserOrGroup::User(view.viewer.clone());
            let summary = all.entry(viewer.clone()).or_default();
            summary.last_ms = summary.last_ms.max(Some(view.at_ms));
            opened.insert(viewer);
        }
        for whom in opened {
            all.entry(whom).or_default().opened += 1;
        }
    }
    all
}
