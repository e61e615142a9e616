//! Devices and recovery keys.

use veil_crypto::identity::{PublicKey, SessionId};
use veil_types::UserName;

use super::{Directory, usage::Usage};
use crate::{
    Session,
    model::device::{DeviceId, DeviceRecord, KeyDelta, MAX_DEVICES, PAIRING_PREFIX},
};

impl Directory {
    pub(crate) fn devices_of<'a>(
        &'a self,
        user: &UserName,
    ) -> impl Iterator<Item = (DeviceId, &'a DeviceRecord)> + use<'a> {
        let (first, last) = DeviceId::BOUNDS;
        self.devices
            .range((user.clone(), first)..=(user.clone(), last))
            .map(|((_, id), device)| (*id, device))
    }

    pub(crate) fn device_of(&self, session: SessionId) -> DeviceId {
        self.session_devices.get(&session).copied().unwrap_or(session)
    }

    /// Adds or replaces a device, and returns whether it is new.
    pub(crate) fn put_device(&mut self, user: &UserName, id: DeviceId, device: DeviceRecord) -> bool {
        if self.devices.insert((user.clone(), id), device).is_some() {
            return false;
        }
        self.index.accounts.charge(user, Usage::of_device());
        // Programs that do not enrol add a device with each login, so theirs go first.
        if self.devices_of(user).count() > MAX_DEVICES
            && let Some((oldest, _)) =
                self.devices_of(user).min_by_key(|(_, device)| (device.delta.is_some(), device.login_ms))
        {
            self.remove_device(user, oldest);
        }
        true
    }

    fn remove_device(&mut self, user: &UserName, id: DeviceId) {
        if self.devices.remove(&(user.clone(), id)).is_some() {
            self.index.accounts.release(user, Usage::of_device());
        }
    }

    /// Changes a user's devices, and removes those for which `keep` returns `false`.
    pub(crate) fn retain_devices(
        &mut self,
        user: &UserName,
        keep: impl Fn(DeviceId, &mut DeviceRecord) -> bool,
    ) {
        let ids: Vec<_> = self.devices_of(user).map(|(id, _)| id).collect();
        self.work.touch(ids.len());
        for id in ids {
            if self.devices.get_mut(&(user.clone(), id)).is_some_and(|device| !keep(id, device)) {
                self.remove_device(user, id);
            }
        }
    }

    /// Records that the user has a new key which no other device gets.
    pub(crate) fn unpair_devices(&mut self, user: &UserName) {
        self.retain_devices(user, |_, device| {
            device.paired_by = None;
            device.delta = device.delta.map(|_| KeyDelta::default());
            true
        });
    }

    /// Keeps an ended session that no device has claimed as a device: it may still have the key.
    pub(super) fn remember_unclaimed(&mut self, id: SessionId, session: &Session) {
        if self.cluster_version >= 3
            && !session.device.starts_with(PAIRING_PREFIX)
            && self.room_for(&session.user, Usage::of_device()).is_ok()
        {
            self.put_device(&session.user, id, DeviceRecord::of(session));
        }
    }

    /// Sets or removes a recovery key, and returns the previous one. Like a password, it needs no room in the quota.
    pub(crate) fn set_recovery_key(&mut self, user: &UserName, key: Option<PublicKey>) -> Option<PublicKey> {
        let before = self.recovery_keys.remove(user);
        if before.is_some() {
            self.index.accounts.release(user, Usage::of_recovery_key());
        }
        if let Some(key) = key {
            self.recovery_keys.insert(user.clone(), key);
            self.index.accounts.charge(user, Usage::of_recovery_key());
        }
        before
    }
}
