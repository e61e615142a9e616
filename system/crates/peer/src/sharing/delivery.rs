//! Finds out which viewers have an image already.

use std::{collections::BTreeMap, fmt, time::Duration};

use veil_client::{Client, ClientError};
use veil_types::{ImageId, UserName};

/// The state of an image's delivery to a viewer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Delivery {
    /// The viewer's peer has the complete file.
    Arrived,
    /// A keeper's peer has it, from which the viewer gets it.
    Kept {
        /// The user who keeps the file.
        by: UserName,
    },
    /// The viewer's peer is online, and does not have it yet.
    Online,
    /// The viewer's peer is offline.
    Offline,
}

impl Delivery {
    /// Whether the owner is needed no longer.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Arrived | Self::Kept { .. })
    }
}

/// Written after the name of the viewer.
impl fmt::Display for Delivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Arrived => f.write_str("has it"),
            Self::Kept { by } => write!(f, "gets it from {by}, who keeps it: you can go offline"),
            Self::Online => f.write_str(
                "is online, but does not have it yet: the peer may not accept your images, or cannot reach you, or its disk is full",
            ),
            Self::Offline => f.write_str("is offline, and gets it as soon as both of you are online"),
        }
    }
}

/// Asks the cluster for the state of delivery of an image of `owner` to each of these viewers. `None` if the leader has
/// just been elected, and does not know yet who is online.
///
/// # Errors
/// If the cluster does not answer within `timeout`.
pub async fn deliveries(
    client: &Client,
    (owner, image): (&UserName, ImageId),
    viewers: impl IntoIterator<Item = UserName>,
    timeout: Duration,
) -> Result<Option<BTreeMap<UserName, Delivery>>, ClientError> {
    // Whether somebody is online, and has the image.
    let look = async |user: &UserName| -> Result<_, ClientError> {
        let (peers, settled) = client.locate(user.clone()).timeout(timeout).await?;
        let has = peers.iter().any(|peer| peer.offers.contains(&image));
        Ok((!peers.is_empty(), has, settled))
    };
    let mut keeper = None;
    for user in client.keepers(owner.clone()).timeout(timeout).await? {
        if let (_, true, _) = look(&user).await? {
            keeper = Some(user);
            break;
        }
    }
    if keeper.is_none() {
        keeper = keeper_in_group(client, (owner, image), timeout).await?;
    }
    let mut found = BTreeMap::new();
    for viewer in viewers {
        let delivery = match (look(&viewer).await?, &keeper) {
            ((_, true, _), _) => Delivery::Arrived,
            (_, Some(by)) => Delivery::Kept { by: by.clone() },
            ((_, _, false), _) => return Ok(None),
            ((true, ..), _) => Delivery::Online,
            ((false, ..), _) => Delivery::Offline,
        };
        found.insert(viewer, delivery);
    }
    Ok(Some(found))
}

/// A keeper through a group whose peer has the image.
async fn keeper_in_group(
    client: &Client,
    (owner, image): (&UserName, ImageId),
    timeout: Duration,
) -> Result<Option<UserName>, ClientError> {
    let groups = client.keeper_groups(owner.clone()).timeout(timeout).await?;
    if groups.is_empty() {
        return Ok(None);
    }
    // A group may be large, and few have the image.
    let (mut holders, _) = client.holders(image).timeout(timeout).await?;
    holders.retain(|holder| holder.offers && holder.user != *owner);
    for group in groups.into_iter().filter(|_| !holders.is_empty()) {
        let members = client.group_members(owner.clone(), group, None).timeout(timeout).await?;
        let is_member = |user: &UserName| members.iter().any(|(member, _)| member == user);
        if let Some(holder) = holders.iter().find(|holder| is_member(&holder.user)) {
            return Ok(Some(holder.user.clone()));
        }
    }
    Ok(None)
}
