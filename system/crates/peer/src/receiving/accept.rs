//! Decides whose images a peer fetches automatically.

use std::collections::BTreeSet;

use veil_client::{Client, ClientError};
use veil_directory::{Notice, Refusal, RegistrationMode};
use veil_env::network::loopback::is_loopback;
use veil_types::{GroupName, UserName};

/// Whose images are fetched as soon as they are granted.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Accept {
    /// Those of contacts if anybody can register from other hosts, and otherwise those of all users.
    #[default]
    Auto,
    /// Those of all users, strangers included.
    Everybody,
    /// Those of contacts: users to whom the user has granted images, whose images they have opened, or with whom they
    /// share a group.
    Contacts,
    /// Those of some users, and images for some groups.
    Only {
        /// The owners whose images are all fetched.
        users: BTreeSet<UserName>,
        /// The groups. Anybody may register as a user with the name of a group.
        groups: BTreeSet<GroupName>,
    },
    /// Those of no user: images are only fetched on request.
    Nobody,
}

/// A grant to the user.
#[derive(Debug, Clone, Copy)]
pub struct Granted<'a> {
    /// The owner of the image.
    pub owner: &'a UserName,
    /// The group that shares the views, if it is not for the user alone.
    pub group: Option<&'a GroupName>,
    /// Whether the owner is a contact.
    pub known: bool,
}

impl<'a> Granted<'a> {
    /// What a notice says, if it is about views that somebody has left.
    pub fn in_notice(notice: &'a Notice, known: bool) -> Option<Self> {
        match notice {
            Notice::Granted { owner, views_left: 1.., .. } => Some(Self { owner, group: None, known }),
            Notice::GrantedToGroup { owner, group, views_left: 1.., .. } => {
                Some(Self { owner, group: Some(group), known })
            }
            _ => None,
        }
    }
}

impl Accept {
    /// What this means in the cluster as it is now.
    pub(crate) async fn resolved(&self, client: &Client) -> Result<Self, ClientError> {
        if *self != Self::Auto {
            return Ok(self.clone());
        }
        let members = client.operator().members().await?;
        let mut addresses = members.iter().map(|role| &role.member.client).chain(client.nodes());
        if addresses.all(|address| is_loopback(address)) {
            return Ok(Self::Everybody);
        }
        match client.operator().registration().await {
            Ok(policy) if policy.mode != RegistrationMode::Open => Ok(Self::Everybody),
            Ok(_) => Ok(Self::Contacts),
            // Nodes before 0.2.0 tell only operators.
            Err(ClientError::Refused(refusal)) if refusal != Refusal::NoSession => Ok(Self::Contacts),
            Err(error) => Err(error),
        }
    }

    /// Whether an image is fetched.
    pub fn accepts(&self, granted: Granted<'_>) -> bool {
        match self {
            Self::Everybody => true,
            Self::Auto | Self::Contacts => granted.known,
            Self::Only { users, groups } => {
                users.contains(granted.owner) || granted.group.is_some_and(|group| groups.contains(group))
            }
            Self::Nobody => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_are_accepted_from_those_who_were_named() {
        let (anna, family) = ("anna".parse().unwrap(), "family".parse().unwrap());
        let stranger = Granted { owner: &anna, group: None, known: false };
        let contact = Granted { known: true, ..stranger };
        let in_group = Granted { group: Some(&family), ..stranger };
        let only = |users: &[&str], groups: &[&str]| Accept::Only {
            users: users.iter().map(|name| name.parse().unwrap()).collect(),
            groups: groups.iter().map(|name| name.parse().unwrap()).collect(),
        };
        for (accept, expected) in [
            (Accept::Everybody, [true, true, true]),
            (Accept::Contacts, [false, true, false]),
            (Accept::Nobody, [false, false, false]),
            (only(&["anna"], &[]), [true, true, true]),
            (only(&[], &["family"]), [false, false, true]),
            (only(&["ben"], &[]), [false, false, false]),
            // Users and groups may have the same name.
            (only(&["family"], &["anna"]), [false, false, false]),
        ] {
            assert_eq!(
                [stranger, contact, in_group].map(|granted| accept.accepts(granted)),
                expected,
                "{accept:?}"
            );
        }
    }

    #[test]
    fn a_revoked_grant_is_nothing_to_fetch() {
        let granted = |views_left| Notice::Granted {
            image: veil_types::ImageId(1),
            owner: "anna".parse().unwrap(),
            views_left,
        };
        assert!(Granted::in_notice(&granted(1), true).is_some());
        assert!(Granted::in_notice(&granted(0), true).is_none());
    }
}
