//! Invitations: creating, listing, revoking and using them.

use veil_crypto::identity::{InvitationId, InvitationToken};
use veil_directory::{Invite, InvitedRegistration, OpenInvitation, Registration, RevokeInvitation, question};
use veil_types::UserName;

use crate::{Call, Client};

impl Client {
    /// Draws a random invitation token.
    ///
    /// ```
    /// # use veil::{client::Client, identity::InvitationToken};
    /// # fn example(client: Client) {
    /// let token: InvitationToken = client.draw_invitation();
    /// # }
    /// ```
    pub fn draw_invitation(&self) -> InvitationToken {
        self.inner.entropy.draw(InvitationToken::generate)
    }

    /// Creates an invitation. Whoever has its token can register once. Returns when it expires, in milliseconds since
    /// the Unix epoch, or `None` if everybody may register and no invitation is needed.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::Invite, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// let token = client.draw_invitation();
    /// client.invite(Invite { user: anna, invitation: token.id(), valid_s: None }).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn invite(&self, invite: Invite) -> Call<'_, Option<u64>> {
        self.change(invite)
    }

    /// Revokes an invitation that has not been used.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::RevokeInvitation, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// for (invitation, _) in client.invitations(anna.clone()).await? {
    ///     client.revoke_invitation(RevokeInvitation { user: anna.clone(), invitation }).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn revoke_invitation(&self, revoke: RevokeInvitation) -> Call<'_, ()> {
        self.change(revoke)
    }

    /// Lists the user's open invitations.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// println!("{} invitations are open", client.invitations(anna).await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn invitations(&self, user: UserName) -> Call<'_, Vec<(InvitationId, OpenInvitation)>> {
        self.read(question::Invitations { user })
    }

    /// Registers a user with an invitation. The invitation is used up only if the registration succeeds.
    ///
    /// ```
    /// # use veil::{
    /// #     client::{Client, ClientError}, directory::Registration, env::Entropy, identity::{InvitationToken, KeyPair},
    /// #     types::UserName,
    /// # };
    /// # async fn example(client: Client, ben: UserName, invitation: InvitationToken) -> Result<(), ClientError> {
    /// let key = Entropy::from_system().draw(KeyPair::generate);
    /// let registration = Registration { user: ben, key: key.public(), password: None };
    /// client.register_invited(registration, invitation).await
    /// # }
    /// ```
    pub fn register_invited(&self, registration: Registration, invitation: InvitationToken) -> Call<'_, ()> {
        self.change(InvitedRegistration { registration, invitation })
    }
}
