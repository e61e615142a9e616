//! Blocking and unblocking users.

use veil_directory::{
    Block, Unblock,
    question::{self, BlockedUsers},
};
use veil_types::UserName;

use crate::{Call, Client};

impl Client {
    /// Blocks a user.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::Block, types::UserName};
    /// # async fn example(client: Client, anna: UserName, carl: UserName) -> Result<(), ClientError> {
    /// client.block_user(Block { user: anna, blocked: carl }).await
    /// # }
    /// ```
    pub fn block_user(&self, block: Block) -> Call<'_, ()> {
        self.change(block)
    }

    /// Unblocks a user.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::Unblock, types::UserName};
    /// # async fn example(client: Client, anna: UserName, carl: UserName) -> Result<(), ClientError> {
    /// client.unblock_user(Unblock { user: anna, blocked: carl }).await
    /// # }
    /// ```
    pub fn unblock_user(&self, unblock: Unblock) -> Call<'_, ()> {
        self.change(unblock)
    }

    /// The users whom a user has blocked, sorted by name.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// println!("{} are blocked", client.blocked(anna).await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn blocked(&self, user: UserName) -> Call<'_, Vec<UserName>> {
        Call::new(self, move |terms| async move {
            let BlockedUsers(blocked) = self.read(question::Blocked { user }).on(terms).await?;
            Ok(blocked)
        })
    }
}
