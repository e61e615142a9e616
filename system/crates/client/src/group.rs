//! Groups: membership, administration, and sharing images with them.

use veil_directory::{
    AnswerJoin, AskToJoin, CreateGroup, LeaveGroup, Listing, Membership, RemoveMember, Role, SetGroupGrant,
    SetRole, question,
};
use veil_types::{GroupName, ImageId, UserName};

use crate::{Call, Client};

impl Client {
    /// Creates a group. The user becomes its first admin.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::CreateGroup, types::{GroupName, UserName}};
    /// # async fn example(client: Client, anna: UserName, hikers: GroupName) -> Result<(), ClientError> {
    /// client.create_group(CreateGroup { user: anna, group: hikers }).await
    /// # }
    /// ```
    pub fn create_group(&self, create: CreateGroup) -> Call<'_, ()> {
        self.change(create)
    }

    /// Requests membership of a group.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::AskToJoin, types::{GroupName, UserName}};
    /// # async fn example(client: Client, ben: UserName, hikers: GroupName) -> Result<(), ClientError> {
    /// client.ask_to_join(AskToJoin { user: ben, group: hikers }).await
    /// # }
    /// ```
    pub fn ask_to_join(&self, ask: AskToJoin) -> Call<'_, ()> {
        self.change(ask)
    }

    /// Accepts or rejects a request to join a group.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::AnswerJoin, types::{GroupName, UserName}};
    /// # async fn example(client: Client, anna: UserName, ben: UserName, hikers: GroupName) -> Result<(), ClientError> {
    /// client.answer_join(AnswerJoin { admin: anna, group: hikers, user: ben, accept: true }).await
    /// # }
    /// ```
    pub fn answer_join(&self, answer: AnswerJoin) -> Call<'_, ()> {
        self.change(answer)
    }

    /// Leaves a group, or withdraws the request to join it.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::LeaveGroup, types::{GroupName, UserName}};
    /// # async fn example(client: Client, ben: UserName, hikers: GroupName) -> Result<(), ClientError> {
    /// client.leave_group(LeaveGroup { user: ben, group: hikers }).await
    /// # }
    /// ```
    pub fn leave_group(&self, leave: LeaveGroup) -> Call<'_, ()> {
        self.change(leave)
    }

    /// Removes a member from a group.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::RemoveMember, types::{GroupName, UserName}};
    /// # async fn example(client: Client, anna: UserName, ben: UserName, hikers: GroupName) -> Result<(), ClientError> {
    /// client.remove_from_group(RemoveMember { admin: anna, group: hikers, member: ben }).await
    /// # }
    /// ```
    pub fn remove_from_group(&self, remove: RemoveMember) -> Call<'_, ()> {
        self.change(remove)
    }

    /// Changes a member's role in a group.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::{Role, SetRole}, types::{GroupName, UserName}};
    /// # async fn example(client: Client, anna: UserName, ben: UserName, hikers: GroupName) -> Result<(), ClientError> {
    /// client.set_role(SetRole { admin: anna, group: hikers, member: ben, role: Role::Admin }).await
    /// # }
    /// ```
    pub fn set_role(&self, set: SetRole) -> Call<'_, ()> {
        self.change(set)
    }

    /// Sets the number of views that a group has left; 0 revokes the grant. Returns the number as stored.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::SetGroupGrant, types::{GroupName, ImageId, UserName}};
    /// # async fn example(client: Client, anna: UserName, image: ImageId, hikers: GroupName) -> Result<(), ClientError> {
    /// let left = client.set_group_grant(SetGroupGrant { owner: anna, image, group: hikers, views: 20 }).await?;
    /// assert_eq!(left, 20);
    /// # Ok(())
    /// # }
    /// ```
    pub fn set_group_grant(&self, grant: SetGroupGrant) -> Call<'_, u32> {
        self.change(grant)
    }

    /// Lists the names of all groups, one page at a time.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// for group in client.groups(None).await? {
    ///     println!("{group}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn groups(&self, after: Option<GroupName>) -> Call<'_, Vec<GroupName>> {
        self.read(question::Groups { after })
    }

    /// Lists the groups of a user, with the user's role in each.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, ben: UserName) -> Result<(), ClientError> {
    /// for (group, role) in client.groups_of(ben).await? {
    ///     println!("{group}: {role:?}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn groups_of(&self, user: UserName) -> Call<'_, Vec<(GroupName, Role)>> {
        self.read(question::MyGroups { user })
    }

    /// Lists the members of a group, one page at a time. Only members may ask.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::{GroupName, UserName}};
    /// # async fn example(client: Client, anna: UserName, hikers: GroupName) -> Result<(), ClientError> {
    /// for (member, membership) in client.group_members(anna, hikers, None).await? {
    ///     println!("{member}: {membership:?}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn group_members(
        &self,
        user: UserName,
        group: GroupName,
        after: Option<UserName>,
    ) -> Call<'_, Vec<(UserName, Membership)>> {
        self.read(question::GroupMembers { user, group, after })
    }

    /// Lists the users who have requested to join a group, one page at a time, and when they did so, in milliseconds
    /// since the Unix epoch. Only admins of the group may ask.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::{GroupName, UserName}};
    /// # async fn example(client: Client, anna: UserName, hikers: GroupName) -> Result<(), ClientError> {
    /// let waiting = client.join_requests(anna, hikers, None).await?;
    /// println!("{} want to join", waiting.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn join_requests(
        &self,
        user: UserName,
        group: GroupName,
        after: Option<UserName>,
    ) -> Call<'_, Vec<(UserName, u64)>> {
        self.read(question::JoinRequests { user, group, after })
    }

    /// Lists the images of which a group has views left, one page at a time. Only members may ask.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::{GroupName, UserName}};
    /// # async fn example(client: Client, ben: UserName, hikers: GroupName) -> Result<(), ClientError> {
    /// for image in client.group_images(ben, hikers, None).await? {
    ///     println!("{} of {}", image.image, image.owner);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn group_images(
        &self,
        user: UserName,
        group: GroupName,
        after: Option<ImageId>,
    ) -> Call<'_, Vec<Listing>> {
        self.read(question::GroupImages { user, group, after })
    }
}
