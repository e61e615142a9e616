//! Questions about keepers.

use serde::{Deserialize, Serialize};
use veil_types::{GroupName, ImageId, UserName};

use super::{Context, Question, QuestionError};
use crate::{Directory, Listing, PAGE_LIMIT, Permission, UserRequest};

/// Lists the keepers that a user has named individually; at most [`MAX_KEEPERS`](crate::MAX_KEEPERS).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keepers {
    /// The user who has named them.
    pub user: UserName,
}

impl UserRequest for Keepers {
    const NAME: &'static str = "keepers";
    type Reply = Vec<UserName>;
}

impl Question for Keepers {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.keepers(&self.user))
    }
}

/// Lists the images of an owner. Only the owner's keepers may ask.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct Kept {
    pub user: UserName,
    pub owner: UserName,
    /// The last image of the previous page.
    pub after: Option<ImageId>,
}

impl UserRequest for Kept {
    const NAME: &'static str = "kept";
    /// Without titles, which only viewers may read.
    type Reply = Vec<Listing>;
}

impl Question for Kept {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        let Self { user, owner, after } = self;
        if !directory.keeps(&user, &owner) {
            return Ok(Vec::new());
        }
        let images = directory.owned(&owner, after, PAGE_LIMIT).into_iter();
        Ok(images.map(|line| Listing { title: String::new(), views_left: Some(0), ..line }).collect())
    }
}

/// Lists the groups whose members are keepers of a user; at most [`MAX_KEEPERS`](crate::MAX_KEEPERS).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeeperGroups {
    /// The user who has named them.
    pub user: UserName,
}

impl UserRequest for KeeperGroups {
    const NAME: &'static str = "keeper_groups";
    type Reply = Vec<GroupName>;
}

impl Question for KeeperGroups {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.keeper_groups(&self.user))
    }
}

/// Lists the members of a group whose images a user may keep.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct KeptMembers {
    pub user: UserName,
    pub group: GroupName,
}

impl UserRequest for KeptMembers {
    const NAME: &'static str = "kept_members";
    type Reply = Vec<UserName>;
}

impl Question for KeptMembers {
    fn permission(&self) -> Permission<'_> {
        Permission::Member(&self.user, &self.group)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.kept_members(&self.group, &self.user))
    }
}
