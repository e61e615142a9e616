//! Keepers: users whose peers hold another user's sealed images.

use veil_directory::{Listing, SetKeeperGroups, SetKeepers, question};
use veil_types::{GroupName, ImageId, UserName};

use crate::{Call, Client};

impl Client {
    /// Sets a user's keepers. This replaces the previous list.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::SetKeepers, types::UserName};
    /// # async fn example(client: Client, anna: UserName, carl: UserName) -> Result<(), ClientError> {
    /// client.set_keepers(SetKeepers { user: anna, keepers: vec![carl] }).await
    /// # }
    /// ```
    pub fn set_keepers(&self, set: SetKeepers) -> Call<'_, ()> {
        self.change(set)
    }

    /// Lists the keepers that a user has named individually, sorted by name.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// println!("{} users keep anna's images", client.keepers(anna).await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn keepers(&self, user: UserName) -> Call<'_, Vec<UserName>> {
        self.read(question::Keepers { user })
    }

    /// Lists an owner's images, sorted by id, one page at a time. Only the owner's keepers may ask.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, carl: UserName, anna: UserName) -> Result<(), ClientError> {
    /// for line in client.kept(carl, anna, None).await? {
    ///     println!("{}", line.image);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn kept(&self, user: UserName, owner: UserName, after: Option<ImageId>) -> Call<'_, Vec<Listing>> {
        self.read(question::Kept { user, owner, after })
    }

    /// Sets the groups in which the members keep this user's images. This replaces the previous list.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::SetKeeperGroups, types::{GroupName, UserName}};
    /// # async fn example(client: Client, anna: UserName, family: GroupName) -> Result<(), ClientError> {
    /// client.set_keeper_groups(SetKeeperGroups { user: anna, groups: vec![family] }).await
    /// # }
    /// ```
    pub fn set_keeper_groups(&self, set: SetKeeperGroups) -> Call<'_, ()> {
        self.change(set)
    }

    /// Lists the groups whose members keep a user's images, sorted by name.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// println!("{} groups keep anna's images", client.keeper_groups(anna).await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn keeper_groups(&self, user: UserName) -> Call<'_, Vec<GroupName>> {
        self.read(question::KeeperGroups { user })
    }

    /// Lists the members of a group whose images a user may keep, sorted by name.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::{GroupName, UserName}};
    /// # async fn example(client: Client, carl: UserName, family: GroupName) -> Result<(), ClientError> {
    /// println!("carl keeps images of {} members", client.kept_members(carl, family).await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn kept_members(&self, user: UserName, group: GroupName) -> Call<'_, Vec<UserName>> {
        self.read(question::KeptMembers { user, group })
    }
}
