//! Reads lists of images and members from the cluster, page by page.

use std::collections::{BTreeMap, BTreeSet};

use veil_client::{Client, ClientError};
use veil_directory::{ListCursor, Refusal};
use veil_types::{GroupName, ImageId, UserName};

/// The images that strangers have granted to a user, with their owners.
///
/// # Errors
/// If the cluster refuses or does not answer.
pub async fn images_of_strangers(
    client: &Client,
    user: &UserName,
) -> Result<BTreeMap<ImageId, UserName>, ClientError> {
    let mut images = BTreeMap::new();
    let mut place = Some(ListCursor { strangers: true, image: ImageId(0) });
    while place.is_some() {
        let page = client.list(user.clone(), place).await?;
        images.extend(page.lines.into_iter().map(|line| (line.image, line.owner)));
        place = page.next;
    }
    Ok(images)
}

/// The images that a group has views left of. None if the user is not a member of it.
pub async fn images_of_group(
    client: &Client,
    user: &UserName,
    group: &GroupName,
) -> Result<Vec<ImageId>, ClientError> {
    let mut images: Vec<ImageId> = Vec::new();
    loop {
        match client.group_images(user.clone(), group.clone(), images.last().copied()).await {
            Ok(page) if page.is_empty() => return Ok(images),
            Ok(page) => images.extend(page.iter().map(|line| line.image)),
            Err(ClientError::Refused(refusal)) if refusal != Refusal::NoSession => return Ok(Vec::new()),
            // A missing answer says nothing about the images.
            Err(error) => return Err(error),
        }
    }
}

/// The members of these groups. Groups whose members the cluster does not reveal are left out.
pub async fn members_of<'a>(
    client: &Client,
    user: &UserName,
    groups: Vec<&'a GroupName>,
) -> Result<BTreeMap<&'a GroupName, BTreeSet<UserName>>, ClientError> {
    let mut all = BTreeMap::new();
    'groups: for group in groups {
        let mut members = BTreeSet::new();
        loop {
            let after = members.last().cloned();
            match client.group_members(user.clone(), group.clone(), after).await {
                Ok(page) if page.is_empty() => break,
                Ok(page) => members.extend(page.into_iter().map(|(member, _)| member)),
                // The user is no longer a member, or the group has ended. The others still count.
                Err(ClientError::Refused(refusal)) if refusal != Refusal::NoSession => {
                    tracing::debug!("the members of group {group} are not known: {refusal}");
                    continue 'groups;
                }
                Err(error) => return Err(error),
            }
        }
        all.insert(group, members);
    }
    Ok(all)
}
