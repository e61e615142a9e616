//! Joins a cluster, and invites others to it.

use std::path::PathBuf;

use veil_client::{ClientError, Credential};
use veil_crypto::identity::{Fingerprint, InvitationToken, Password, PublicKey};
use veil_directory::Invite;
use veil_types::UserName;

use crate::{Device, Invitation, LoggedIn, UserError};

/// A user who has joined a cluster.
#[derive(Debug)]
pub struct Joined {
    /// The public key.
    pub key: PublicKey,
    /// The file with the session.
    pub session: PathBuf,
}

impl Device {
    /// Registers a user, with the token of an invitation if there is one, and logs in. Continues an interrupted attempt
    /// without using up another invitation.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn join(
        &self,
        user: &UserName,
        password: Option<Password>,
        invitation: Option<InvitationToken>,
    ) -> Result<Joined, UserError> {
        if let Some(pair) = self.home.key(user)? {
            let key = pair.public();
            match self.log_in(user, &Credential::Key(pair)).await {
                // Nobody is registered with this key yet.
                Err(UserError::Client(ClientError::NotProven)) => {}
                session => return Ok(Joined { key, session: session? }),
            }
        }
        let pair = self.register(user, password, invitation).await?.pair;
        let key = pair.public();
        let session = self.log_in(user, &Credential::Key(pair)).await;
        let registered_only =
            |error| UserError::RegisteredOnly { user: user.clone(), error: Box::new(error) };
        Ok(Joined { key, session: session.map_err(registered_only)? })
    }
}

impl LoggedIn {
    /// Creates an invitation to the cluster with this fingerprint. Returns it with its expiry time, in milliseconds
    /// since the Unix epoch; `None` if everybody may register.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn invite(
        &self,
        authority: Fingerprint,
        valid_s: Option<u64>,
    ) -> Result<(Invitation, Option<u64>), UserError> {
        let members = self.client.operator().members().timeout(self.timeout).await?;
        let voters = members.into_iter().filter(|role| role.voter);
        let nodes = voters.map(|role| role.member.client).collect();
        let token = self.client.draw_invitation();
        let invite = Invite { user: self.user.clone(), invitation: token.id(), valid_s };
        let expires_ms = self.client.invite(invite).timeout(self.timeout).await?;
        let token = expires_ms.map(|_| token);
        Ok((Invitation { nodes, authority, token }, expires_ms))
    }
}
