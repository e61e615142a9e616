//! Brings this device and the cluster to the same key, whichever is behind.

use veil_client::{ClientError, Credential};
use veil_directory::{
    Refusal,
    extension::device::{CurrentKey, Handover},
};
use veil_types::UserName;

use crate::{Device, UserError, device::identity::EarlierKey};

/// A change that a restored backup lacked, and that was made again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repeated {
    /// A new key.
    Rekey,
    /// A new key, without the password and the recovery code of the backup.
    LockOut,
}

impl Repeated {
    /// What the user has to be told.
    pub fn explain(self, user: &UserName) -> String {
        let credentials = match self {
            Self::Rekey => "Your password is that of the backup, and you have no recovery code",
            Self::LockOut => {
                "Lost devices are locked out again, and you have no password and no recovery code"
            }
        };
        format!(
            "the cluster was restored from a backup with an earlier key of {user}, and devices with that key could log in \
             until now. The key is replaced again. {credentials} (`veil passwd --key`, `veil recovery-code`)"
        )
    }
}

impl Device {
    /// Takes a key that another device has handed over, or that an interrupted change has left. Returns whether this
    /// device is known to have the cluster's key now.
    pub(crate) async fn fetch_key(&self, user: &UserName) -> Result<bool, UserError> {
        let identity = self.home.identity(user)?.filter(|identity| !self.home.is_copy(identity));
        let Some(identity) = identity else { return Ok(false) };
        let question = CurrentKey { user: user.clone(), secret: identity.secret };
        let handover = self.client.query(question).timeout(self.timeout).await?;
        let Some(Handover { key, delta, linked }) = handover else { return Ok(false) };
        // Another program may have changed both meanwhile. A damaged key must not prevent a login by password.
        let own = || self.home.key(user).ok().flatten();
        let Some((current, identity)) = own().zip(self.home.identity(user)?) else { return Ok(false) };
        if current.public() != key {
            let known = identity.earlier.iter().map(EarlierKey::pair).chain([current]);
            let mut candidates = known.map(|old| delta.apply(&old)).chain(self.home.next_key(user)?);
            // Never back to an earlier key, which a locked-out device has.
            match candidates.find(|new| new.public() == key && !identity.has_replaced(new)) {
                Some(new) => self.home.adopt_key(user, &new, true)?,
                None => return Ok(false),
            }
        }
        self.home.update_identity(user, |identity| {
            if own().is_some_and(|own| own.public() == key) {
                identity.linked = linked;
            }
        })?;
        Ok(true)
    }

    /// Prepares a login. If the cluster knows the user by an earlier key, it was restored, and the change is repeated.
    pub async fn reconcile_key(&self, user: &UserName) -> Result<Option<Repeated>, UserError> {
        if self.fetch_key(user).await? {
            return Ok(None);
        }
        if let Ok(Some(session)) = self.home.session(user) {
            // A session from an earlier release would otherwise be listed as another device.
            self.enrol(user, &session.token).await?;
        }
        // The cluster may have accepted the key of an interrupted change.
        if let Ok(Some(next)) = self.home.next_key(user)
            && self.start_session(user, &Credential::Key(next.clone())).await.is_ok()
        {
            self.home.adopt_key(user, &next, true)?;
        }
        let Some((key, identity)) = self.home.key(user).ok().flatten().zip(self.home.identity(user)?) else {
            return Ok(None);
        };
        let mut change = Repeated::Rekey;
        for earlier in identity.earlier.iter().rev().filter(|earlier| earlier.pair().public() != key.public())
        {
            if earlier.by_lock_out {
                change = Repeated::LockOut;
            }
            // To the same key as before, which the user's other devices have too.
            let repeated = match change {
                Repeated::LockOut => {
                    self.replace_key(user, &earlier.pair(), &key, identity.linked.clone()).await
                }
                Repeated::Rekey => {
                    let old = Credential::Key(earlier.pair());
                    self.client
                        .set_key(user.clone(), key.public(), &old)
                        .timeout(self.timeout)
                        .await
                        .map(drop)
                }
            };
            match repeated {
                Ok(()) => return Ok(Some(change)),
                Err(ClientError::NotProven | ClientError::Refused(Refusal::CredentialsChanged { .. })) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(None)
    }
}
