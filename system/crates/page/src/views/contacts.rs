//! Finds the user's contacts: users to whom they have granted images, whose images they have opened, or with whom they
//! share a group. The cluster does not list them, so this looks at the newest images.

use std::{cmp::Reverse, collections::BTreeSet, sync::Arc};

use axum::{Json, extract::State};
use veil_directory::ImageDetails;
use veil_types::UserName;
use veil_user::LoggedIn;

use super::present::Present;
use crate::{
    app::App,
    problem::Problem,
    remembered::{NEWEST, Remembered},
};

/// How many users, and how many groups, are suggested.
const SUGGESTED: usize = 12;

/// The contacts, without those who only share a group with the user.
pub async fn contacts(me: &LoggedIn, remembered: &Remembered) -> Result<BTreeSet<UserName>, Problem> {
    let mut lines = me.client.whole_list(me.user.clone()).timeout(me.timeout).await?;
    // Their ids begin with the time.
    lines.sort_by_key(|line| Reverse(line.image));
    let newest: Vec<_> = lines.iter().take(NEWEST).map(|line| line.image).collect();
    let images = remembered.images(me, &newest).await?;
    Ok(images.values().flat_map(|image| dealt_with(&me.user, &image.details)).collect())
}

/// Those with whom the user may want to share: contacts, groups, and others who are online.
pub async fn suggest(State(app): State<Arc<App>>) -> Result<Json<Vec<String>>, Problem> {
    let remembered = app.remembered.clone();
    let names = app.work(async move |me| {
        let known = contacts(&me, &remembered).await?;
        let groups = me.client.groups_of(me.user.clone()).timeout(me.timeout).await?;
        let blocked = me.client.blocked(me.user.clone()).timeout(me.timeout).await?;
        let present = Present::of(&me).await;
        let users = known.iter().chain(present.users().filter(|user| !known.contains(user)));
        let users = users.filter(|user| !blocked.contains(user)).take(SUGGESTED).map(ToString::to_string);
        Ok(users.chain(groups.iter().take(SUGGESTED).map(|(group, _)| format!("@{group}"))).collect())
    });
    Ok(Json(names.await?))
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
