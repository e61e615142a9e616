//! Questions about groups.

use serde::{Deserialize, Serialize};
use veil_types::{GroupName, ImageId, UserName};

use super::{Context, Question, QuestionError};
use crate::{Directory, Listing, Membership, PAGE_LIMIT, Permission, Role, UserRequest};

/// Lists the names of all groups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Groups {
    /// The last group of the previous page.
    pub after: Option<GroupName>,
}

impl UserRequest for Groups {
    const NAME: &'static str = "groups";
    type Reply = Vec<GroupName>;
}

impl Question for Groups {
    fn permission(&self) -> Permission<'_> {
        Permission::AnyUser
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.groups(self.after.as_ref(), PAGE_LIMIT))
    }
}

/// Lists the groups of a user, with the user's role in each.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MyGroups {
    /// The user who asks.
    pub user: UserName,
}

impl UserRequest for MyGroups {
    const NAME: &'static str = "my_groups";
    type Reply = Vec<(GroupName, Role)>;
}

impl Question for MyGroups {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.groups_of(&self.user))
    }
}

/// Lists the members of a group. Only members may ask.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct GroupMembers {
    pub user: UserName,
    pub group: GroupName,
    /// The last member of the previous page.
    pub after: Option<UserName>,
}

impl UserRequest for GroupMembers {
    const NAME: &'static str = "group_members";
    type Reply = Vec<(UserName, Membership)>;
}

impl Question for GroupMembers {
    fn permission(&self) -> Permission<'_> {
        Permission::Member(&self.user, &self.group)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.members(&self.group, self.after.as_ref(), PAGE_LIMIT))
    }
}

/// Lists the requests to join a group. Only admins may ask.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct JoinRequests {
    pub user: UserName,
    pub group: GroupName,
    /// The last user of the previous page.
    pub after: Option<UserName>,
}

impl UserRequest for JoinRequests {
    const NAME: &'static str = "join_requests";
    /// Users, with the times of their requests in milliseconds since the Unix epoch.
    type Reply = Vec<(UserName, u64)>;
}

impl Question for JoinRequests {
    fn permission(&self) -> Permission<'_> {
        Permission::Admin(&self.user, &self.group)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.join_requests(&self.group, self.after.as_ref(), PAGE_LIMIT))
    }
}

/// Lists the images of which a group has views left. Only members may ask.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub struct GroupImages {
    pub user: UserName,
    pub group: GroupName,
    /// The last image of the previous page.
    pub after: Option<ImageId>,
}

impl UserRequest for GroupImages {
    const NAME: &'static str = "group_images";
    type Reply = Vec<Listing>;
}

impl Question for GroupImages {
    fn permission(&self) -> Permission<'_> {
        Permission::Member(&self.user, &self.group)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.group_images(&self.user, &self.group, self.after, PAGE_LIMIT))
    }
}
