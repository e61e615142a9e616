//! Accounts: registration, sessions, invitations and blocked users.

use veil_crypto::{
    ContentKey,
    identity::{
        Challenge, FinderKey, InvitationId, InvitationToken, KeyPair, Password, PublicKey, Purpose,
        SessionId, SessionToken,
    },
};
use veil_directory::{
    Block, EndSession, EndSessions, Invite, InvitedRegistration, Login, NewKey, NewPassword, OpenInvitation,
    Quotas, Registration, Renew, RevokeInvitation, Session, Unblock, Usage,
    question::{self, BlockedUsers},
};
use veil_types::UserName;
use veil_wire::client::{Proof, Reply, Request, Unexpected};

use crate::{Call, Client, ClientError, call::Terms};

/// A credential: password or key pair.
#[derive(Debug, Clone)]
pub enum Credential {
    /// Log in with the password.
    Password(Password),
    /// Log in with the key pair.
    Key(KeyPair),
}

/// The properties of a new session.
#[derive(Debug, Clone)]
pub struct NewSession {
    /// The session token, drawn by the client with [`Client::draw_token`].
    pub token: SessionToken,
    /// A name for the device, shown in the user's list of sessions.
    pub device: String,
    /// The lifetime, in milliseconds.
    pub lifetime_ms: u64,
}

/// The keys with which a user reads permission blocks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keys {
    /// Verifies the cluster's signatures.
    pub cluster: PublicKey,
    /// Finds the user's own grants in a permission block.
    pub finder: FinderKey,
}

impl TryFrom<Reply> for Keys {
    type Error = Unexpected;

    fn try_from(reply: Reply) -> Result<Self, Unexpected> {
        match reply {
            Reply::Keys { cluster, finder } => Ok(Self { cluster, finder }),
            other => Err(Unexpected::from(&other)),
        }
    }
}

impl Client {
    /// Returns a client for the same cluster that sends its requests in the session of this token.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, identity::SessionToken, types::UserName};
    /// # async fn example(client: Client, token: SessionToken, ben: UserName) -> Result<(), ClientError> {
    /// let ben_asks = client.in_session(token);
    /// println!("{} images", ben_asks.whole_list(ben).await?.len());
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn in_session(&self, token: SessionToken) -> Self {
        Self { session: Some(token), ..self.clone() }
    }

    /// A client for logging in again: the cluster refuses any request in a session that has ended.
    #[must_use]
    pub fn without_session(&self) -> Self {
        Self { session: None, ..self.clone() }
    }

    /// The session token that this client uses, if any.
    ///
    /// ```
    /// # use veil::client::Client;
    /// # fn example(client: Client) {
    /// println!("logged in: {}", client.session().is_some());
    /// # }
    /// ```
    pub fn session(&self) -> Option<&SessionToken> {
        self.session.as_ref()
    }

    /// Draws a random session token.
    ///
    /// ```
    /// # use veil::client::{Client, NewSession};
    /// # fn example(client: Client) {
    /// let (token, device) = (client.draw_token(), "laptop".to_owned());
    /// let session = NewSession { token, device, lifetime_ms: 60_000 };
    /// # }
    /// ```
    pub fn draw_token(&self) -> SessionToken {
        self.inner.entropy.draw(SessionToken::generate)
    }

    /// Draws a random content key for a new image.
    ///
    /// ```
    /// # use veil::{client::Client, types::ContentKey};
    /// # fn example(client: Client) {
    /// let key: ContentKey = client.draw_content_key();
    /// # }
    /// ```
    pub fn draw_content_key(&self) -> ContentKey {
        self.inner.entropy.draw(ContentKey::generate)
    }

    /// Registers a user with their public key and, optionally, a password.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, env::Entropy, identity::KeyPair, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// let key = Entropy::from_system().draw(KeyPair::generate);
    /// client.register(anna, key.public(), None).await
    /// # }
    /// ```
    pub fn register(&self, user: UserName, key: PublicKey, password: Option<Password>) -> Call<'_, ()> {
        self.change(Registration { user, key, password })
    }

    /// Starts a session. Returns when it expires, in milliseconds since the Unix epoch.
    /// Fails with [`ClientError::NotProven`] if the name or the credential is wrong.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError, Credential, NewSession}, identity::KeyPair, types::UserName};
    /// # async fn example(client: Client, anna: UserName, key: KeyPair) -> Result<(), ClientError> {
    /// let session = NewSession { token: client.draw_token(), device: "laptop".to_owned(), lifetime_ms: 3_600_000 };
    /// client.log_in(anna.clone(), &Credential::Key(key), &session).await?;
    /// let client = client.in_session(session.token);
    /// println!("{} images", client.list(anna, None).await?.lines.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn log_in<'a>(
        &'a self,
        user: UserName,
        credential: &'a Credential,
        session: &NewSession,
    ) -> Call<'a, u64> {
        let NewSession { token, device, lifetime_ms } = session.clone();
        let session = token.id();
        Call::new(self, move |terms| async move {
            let proof = self.proof(&user, credential, Purpose::LogIn(session), terms).await?;
            self.change(Login { user, session, device, lifetime_ms, proof }).on(terms).await
        })
    }

    /// Extends a session, counted from now. Returns when it expires, in milliseconds since the Unix epoch.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::Renew, identity::SessionToken, types::UserName};
    /// # async fn example(client: Client, anna: UserName, token: SessionToken) -> Result<(), ClientError> {
    /// client.renew(Renew { user: anna, session: token.id(), lifetime_ms: 3_600_000 }).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn renew(&self, renew: Renew) -> Call<'_, u64> {
        self.change(renew)
    }

    /// Ends one session of the user.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::EndSession, identity::SessionToken, types::UserName};
    /// # async fn example(client: Client, anna: UserName, token: SessionToken) -> Result<(), ClientError> {
    /// client.end_session(EndSession { user: anna, session: token.id() }).await
    /// # }
    /// ```
    pub fn end_session(&self, end: EndSession) -> Call<'_, ()> {
        self.change(end)
    }

    /// Ends all sessions of the user, except one if `keep` names it. Returns how many have ended.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::EndSessions, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// println!("{} sessions ended", client.end_sessions(EndSessions { user: anna, keep: None }).await?);
    /// # Ok(())
    /// # }
    /// ```
    pub fn end_sessions(&self, end: EndSessions) -> Call<'_, u64> {
        self.change(end)
    }

    /// Changes the password and ends all sessions except this client's. Returns how many have ended.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError, Credential}, identity::{KeyPair, Password}, types::UserName};
    /// # async fn example(client: Client, anna: UserName, new: Password, key: KeyPair) -> Result<(), ClientError> {
    /// client.set_password(anna, new, &Credential::Key(key)).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn set_password<'a>(
        &'a self,
        user: UserName,
        password: Password,
        credential: &'a Credential,
    ) -> Call<'a, u64> {
        Call::new(self, move |terms| async move {
            let proof = self.proof(&user, credential, Purpose::SetPassword, terms).await?;
            self.change(NewPassword { user, password, proof }).on(terms).await
        })
    }

    /// Changes the key and ends all sessions except this client's. Returns how many have ended.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError, Credential}, identity::KeyPair, types::UserName};
    /// # async fn example(client: Client, anna: UserName, old: KeyPair, new: KeyPair) -> Result<(), ClientError> {
    /// client.set_key(anna, new.public(), &Credential::Key(old)).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn set_key<'a>(
        &'a self,
        user: UserName,
        key: PublicKey,
        credential: &'a Credential,
    ) -> Call<'a, u64> {
        Call::new(self, move |terms| async move {
            let proof = self.proof(&user, credential, Purpose::SetKey(key), terms).await?;
            self.change(NewKey { user, key, proof }).on(terms).await
        })
    }

    /// Lists the user's sessions.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// for (_, session) in client.sessions(anna).await? {
    ///     println!("{}", session.device);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn sessions(&self, user: UserName) -> Call<'_, Vec<(SessionId, Session)>> {
        self.read(question::Sessions { user })
    }

    /// The keys with which the user reads permission blocks. The cluster answers only if a majority of the nodes
    /// confirms the session.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// println!("this is the cluster {}", client.keys().await?.cluster);
    /// # Ok(())
    /// # }
    /// ```
    pub fn keys(&self) -> Call<'_, Keys> {
        // Any node that is in contact with the leader can answer. Ask the leader first, if it is known.
        self.ask(Request::Keys)
    }

    /// How much the user's records take, and their quotas.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, anna: UserName) -> Result<(), ClientError> {
    /// let (usage, quotas) = client.usage(anna).await?;
    /// println!("{usage:?} of {quotas:?}");
    /// # Ok(())
    /// # }
    /// ```
    pub fn usage(&self, user: UserName) -> Call<'_, (Usage, Quotas)> {
        self.read(question::Usage { user })
    }

    async fn proof(
        &self,
        user: &UserName,
        credential: &Credential,
        purpose: Purpose,
        Terms { request, deadline }: Terms,
    ) -> Result<Proof, ClientError> {
        let key = match credential {
            Credential::Password(password) => return Ok(Proof::Password(password.clone())),
            Credential::Key(key) => key,
        };
        let challenge: Challenge = self.ask(Request::Challenge).deadline(deadline).await?;
        Ok(Proof::Signature { signature: challenge.answer(key, user, purpose, request), challenge })
    }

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
