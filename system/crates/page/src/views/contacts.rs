//! Finds the user's contacts: users to whom they have granted images, whose images they have opened, or with whom they
//! share a group. The cluster does not list them, so this looks at the newest images.

use std::{cmp::Reverse, collections::BTreeSet};

use futures_util::future::join_all;
use veil_directory::ImageDetails;
use veil_types::UserName;
use veil_user::LoggedIn;

use crate::{
    problem::Problem,
    remembered::{NEWEST, Remembered},
};

/// The contacts, without those who only share a group with the user.
pub async fn contacts(me: &LoggedIn, remembered: &Remembered) -> Result<BTreeSet<UserName>, Problem> {
    let mut lines = me.client.whole_list(me.user.clone()).timeout(me.timeout).await?;
    // Their ids begin with the time.
    lines.sort_by_key(|line| Reverse(line.image));
    let images = lines.iter().take(NEWEST).map(|line| remembered.image(me, line.image));
    let mut contacts = BTreeSet::new();
    for image in join_all(images).await.into_iter().flatten() {
        contacts.extend(dealt_with(&me.user, &image.details));
    }
    Ok(contacts)
}

/// The contacts that a user has because of one image.
fn dealt_with(user: &UserName, details: &ImageDetails) -> Vec<UserName> {
    let ImageDetails { owner, grants, .. } = details;
    if owner == user {
        return grants.iter().map(|(viewer, _)| viewer.clone()).collect();
    }
    // A grant from a stranger does not make them a contact. Viewers only see their own grant.
    match grants.iter().any(|(_, grant)| grant.used > 0) {
        true => vec![owner.clone()],
        false => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use veil_directory::Grant;
    use veil_types::{ImageId, Media};

    use super::*;

    #[test]
    fn a_stranger_is_no_contact_before_one_of_their_images_was_opened() {
        let name = |user: &str| user.parse::<UserName>().unwrap();
        let details = |owner: &str, viewer: &str, used| ImageDetails {
            image: ImageId(1),
            owner: name(owner),
            title: String::new(),
            description: String::new(),
            media: Media::Png,
            length: 1,
            revision: 1,
            grants: vec![(name(viewer), Grant { left: 1, used })],
            group_grants: Vec::new(),
        };
        let anna = name("anna");
        assert_eq!(dealt_with(&anna, &details("anna", "ben", 0)), [name("ben")]);
        assert!(dealt_with(&anna, &details("mallory", "anna", 0)).is_empty());
        assert_eq!(dealt_with(&anna, &details("carl", "anna", 1)), [name("carl")]);
    }
}
