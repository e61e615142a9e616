//! Lists a user's devices, and locks some out.

use veil_client::ClientError;
use veil_crypto::identity::KeyPair;
use veil_directory::extension::{
    device::{Account, DeviceId, Devices, ListedDevice},
    lock_out::LockOut,
};
use veil_env::os_error::with_causes;
use veil_types::UserName;

use crate::{
    Device, LoggedIn, UserError,
    journal::{Journal, Noted},
};

/// The id of a device as lists show it.
pub fn short_id(device: DeviceId) -> String {
    device.to_string()[..8].to_owned()
}

/// A user's devices, as seen from one of them.
#[derive(Debug)]
pub struct DeviceList {
    /// What the cluster knows.
    pub account: Account,
    /// This device.
    pub own: DeviceId,
}

/// What a lock-out means for the devices other than this one and the lost one.
#[derive(Debug)]
pub struct LockOutPlan {
    own: DeviceId,
    /// They get the new key by themselves.
    pub kept: Vec<ListedDevice>,
    /// They are locked out too, because whoever has the lost device may have added them.
    pub unpaired: Vec<ListedDevice>,
}

impl DeviceList {
    /// All devices but this one.
    pub fn others(&self) -> impl Iterator<Item = &ListedDevice> {
        self.account.devices.iter().filter(|device| device.id != self.own)
    }

    /// Plans to lock out one of the others.
    pub fn without(&self, lost: DeviceId) -> LockOutPlan {
        let mut trusted = self.account.clone();
        // An entry without a link may be an old session of a linked device with the same name.
        if !trusted.linked(self.own, None).contains(&lost)
            && let Some(entry) = self.others().find(|device| device.id == lost)
        {
            trusted.devices.retain(|device| device.id == self.own || device.record.name != entry.record.name);
        }
        let linked = trusted.linked(self.own, Some(lost));
        let rest = self.others().filter(|device| device.id != lost).cloned();
        let (kept, unpaired) = rest.partition(|device| linked.contains(&device.id));
        LockOutPlan { own: self.own, kept, unpaired }
    }
}

impl Device {
    /// Makes `new` the only way into the account, apart from the sessions of the devices to `keep`.
    pub(crate) async fn replace_key(
        &self,
        user: &UserName,
        old: &KeyPair,
        new: &KeyPair,
        keep: Vec<DeviceId>,
    ) -> Result<(), ClientError> {
        let Self { client, timeout, home, .. } = self;
        let journal = Journal::without_session(home, user);
        if journal.exists() {
            journal.record(Noted::LockedOut);
        }
        let request = client.request_id();
        let command = LockOut::new(request, user.clone(), old, new, keep);
        client.execute(command).request(request).timeout(*timeout).await
    }
}

impl LoggedIn {
    /// The user's devices.
    pub async fn devices(&self) -> Result<DeviceList, ClientError> {
        let account = self.client.query(Devices { user: self.user.clone() }).timeout(self.timeout).await?;
        let session = self.session.token.id();
        let own = account.devices.iter().find(|device| device.sessions.contains(&session));
        let list = DeviceList { own: own.map_or(session, |device| device.id), account };
        if let Err(error) = self.remember_devices(&list) {
            tracing::warn!("a restore may not wait for your other devices: {}", with_causes(&error));
        }
        Ok(list)
    }

    /// Replaces the key, and removes the password, the recovery code, and the devices that the plan does not keep.
    pub async fn lock_out(&self, plan: &LockOutPlan) -> Result<(), UserError> {
        self.device().fetch_key(&self.user).await?;
        // The key of an interrupted change may still take effect, so it is used. But a copy of this folder may have it.
        if self.home.next_key_path(&self.user).exists() {
            self.change_to_next_key(plan).await?;
        }
        self.change_to_next_key(plan).await
    }

    async fn change_to_next_key(&self, plan: &LockOutPlan) -> Result<(), UserError> {
        let Self { user, home, .. } = self;
        let old = home.own_key(user)?;
        let new = home.draw_next_key(user)?;
        let keep: Vec<_> = [plan.own].into_iter().chain(plan.kept.iter().map(|device| device.id)).collect();
        let replaced = self.device().replace_key(user, &old, &new, keep.clone()).await;
        replaced.map_err(|error| UserError::NotRekeyed { error, path: home.next_key_path(user) })?;
        home.adopt_key(user, &new, true)?;
        home.update_identity(user, |identity| identity.linked = keep)
    }

    /// Locks out all other devices. This one gets a new secret and session, because a copy of its home folder has the old.
    pub async fn lock_out_others(&mut self) -> Result<(), UserError> {
        self.home.renew_identity(&self.user)?;
        self.log_in_again().await?;
        let own = self.devices().await?.own;
        self.lock_out(&LockOutPlan { own, kept: Vec::new(), unpaired: Vec::new() }).await
    }

    /// Whether this device has the user's current key, as far as the cluster can tell.
    pub async fn has_key(&self, devices: &DeviceList) -> Result<bool, UserError> {
        let is_enrolled = devices.own != self.session.token.id();
        Ok(self.home.key(&self.user)?.is_some()
            && (!is_enrolled || self.device().fetch_key(&self.user).await?))
    }
}
