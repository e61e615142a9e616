//! Questions that tell every device of an owner the same: who can open a photo, and whether it was sealed before.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use veil_types::{GroupName, ImageId, UserName, codec::untrusted};

use crate::{
    Directory, Grant, Index, Permission, UserRequest,
    model::{
        album::key_of,
        ended_grant::{Ending, Grantee},
    },
    question::{Context, Question, QuestionError},
};

/// The maximum number of images in [`GrantStates`].
pub const MAX_IMAGES_ASKED: usize = 100;
/// The maximum number of images of one original in a reply.
const MAX_COPIES: usize = 250;

/// A grant, and why it has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantState {
    /// Who has it.
    pub grantee: Grantee,
    /// Its views.
    pub grant: Grant,
    /// `None` if views are left, or it ended before cluster version 3.
    pub ending: Option<Ending>,
}

/// Asks for the grants of images: all for their owner, otherwise those of the user and their groups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantStates {
    /// The user who asks.
    pub user: UserName,
    /// Unknown images have no grants.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_IMAGES_ASKED>")]
    pub images: Vec<ImageId>,
}

impl UserRequest for GrantStates {
    const NAME: &'static str = "grant_states";
    type Reply = Vec<(ImageId, Vec<GrantState>)>;
}

impl Question for GrantStates {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(self.images.iter().map(|id| (*id, directory.grant_states(&self.user, *id))).collect())
    }
}

impl Directory {
    pub(crate) fn grant_states(&self, user: &UserName, id: ImageId) -> Vec<GrantState> {
        let Some(image) = self.image(id).filter(|image| !self.is_shut_out(&image.owner, user)) else {
            return Vec::new();
        };
        let bars = self.revoked_users(id).into_iter().filter(|user| image.grants.get(user).is_none());
        let bars = bars.map(|user| (Grantee::User(user), Grant::default()));
        let visible = image.all_grants().chain(bars).filter(|(grantee, _)| match grantee {
            Grantee::Group(group) if self.group(group).is_none() => false,
            _ => image.owner == *user || self.covers(grantee, user),
        });
        let state = |(grantee, grant): (Grantee, Grant)| {
            let ending = self.ended_grants.get(&(id, grantee.clone())).and_then(|ended| ended.ending);
            let ending =
                ending.map(|ending| if ending == Ending::Cleared { Ending::Revoked } else { ending });
            GrantState { grantee, grant, ending }
        };
        visible.map(state).collect()
    }
}

/// Asks what keeps users from views that the grants of an owner's images have left.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closures {
    /// The user who asks.
    pub owner: UserName,
    /// Unknown images and those of others are ignored.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_IMAGES_ASKED>")]
    pub images: Vec<ImageId>,
}

/// The reply to [`Closures`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closed {
    /// The users whom the owner has blocked.
    pub blocked: Vec<UserName>,
    /// The users from whom an image was taken back.
    pub revoked: Vec<(ImageId, UserName)>,
    /// The images that have a grant with views left which a restore [holds](super::hold).
    pub held: BTreeSet<ImageId>,
}

impl UserRequest for Closures {
    const NAME: &'static str = "closures";
    type Reply = Closed;
}

impl Question for Closures {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        let mut closed = Closed { blocked: directory.blocked(&self.owner), ..Closed::default() };
        for id in self.images.into_iter().filter(|id| directory.owner(&self.owner, *id).is_ok()) {
            for GrantState { grantee, grant, .. } in directory.grant_states(&self.owner, id) {
                match grantee {
                    Grantee::User(user) if directory.is_revoked(id, &user) => closed.revoked.push((id, user)),
                    _ if grant.left > 0 && directory.is_held(&self.owner, id, grantee.clone()) => {
                        closed.held.insert(id);
                    }
                    _ => {}
                }
            }
        }
        Ok(closed)
    }
}

/// Asks who can open an image through a group. Its owner may ask, even after leaving the group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupViewers {
    /// The user who asks.
    pub owner: UserName,
    /// One of their images.
    pub image: ImageId,
    /// If it has no views left, the reply is empty.
    pub group: GroupName,
}

impl UserRequest for GroupViewers {
    const NAME: &'static str = "group_viewers";
    type Reply = Vec<UserName>;
}

impl Question for GroupViewers {
    fn permission(&self) -> Permission<'_> {
        Permission::Owner(&self.owner, self.image)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        let grant = directory.image(self.image).and_then(|image| image.group_grants.get(&self.group));
        Ok(grant
            .filter(|grant| grant.left > 0)
            .map(|_| directory.member_names(&self.group))
            .unwrap_or_default())
    }
}

/// An image in the reply to [`SealedFrom`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedAs {
    /// Its id.
    pub image: ImageId,
    /// Its current title.
    pub title: String,
    /// The name that it was sealed under, if it was renamed.
    pub first_name: Option<String>,
}

/// Asks which of a user's own images were sealed from an original.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedFrom {
    /// The user who asks.
    pub owner: UserName,
    /// The BLAKE3 hash of the original.
    pub digest: [u8; 32],
}

impl UserRequest for SealedFrom {
    const NAME: &'static str = "sealed_from";
    /// The newest first.
    type Reply = Vec<SealedAs>;
}

impl Question for SealedFrom {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        let images = Index::images_with(&directory.index.by_digest, key_of(&self.owner, self.digest));
        let describe = |image| {
            let title = directory.image(image)?.title().to_owned();
            Some(SealedAs { image, title, first_name: directory.first_names.get(&image).cloned() })
        };
        Ok(images.rev().take(MAX_COPIES).filter_map(describe).collect())
    }
}

/// Asks for a user's other images that were sealed from the same originals as these.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Duplicates {
    /// The user who asks.
    pub owner: UserName,
    /// Unknown images and those of others are ignored.
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_IMAGES_ASKED>")]
    pub images: Vec<ImageId>,
}

impl UserRequest for Duplicates {
    const NAME: &'static str = "duplicates";
    type Reply = Vec<ImageId>;
}

impl Question for Duplicates {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        let mut found = BTreeSet::new();
        for &id in &self.images {
            let Some(image) = directory.image(id).filter(|image| image.owner == self.owner) else { continue };
            let same = Index::images_with(&directory.index.by_digest, key_of(&self.owner, image.digest));
            found.extend(same.rev().take(MAX_COPIES).filter(|other| *other != id));
        }
        Ok(Vec::from_iter(found))
    }
}
