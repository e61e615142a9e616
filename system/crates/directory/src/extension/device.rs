//! Enrols and lists a user's devices, and hands a new key to those that a [lock-out](super::lock_out) has kept.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{PublicKey, SessionId, SessionToken};
use veil_types::{RequestId, UserName};

pub use crate::model::device::{DeviceId, DeviceRecord, KeyDelta, MAX_DEVICES, PAIRING_PREFIX};
use crate::{
    Applied, Directory, Effect, Permission, Refusal, Session, Usage, UserRequest,
    command::Execute,
    question::{Context, Question, QuestionError},
};

/// Claims a session for a device. Both devices of a pairing claim the code's session, which links them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Enrol {
    /// The user who asks.
    pub user: UserName,
    /// The device's secret.
    pub secret: SessionToken,
    /// The session of this request, as the leader checks.
    pub session: SessionId,
}

impl UserRequest for Enrol {
    const NAME: &'static str = "enrol";
    type Reply = ();
}

impl Execute for Enrol {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let user = directory.known_name(&self.user)?;
        let id = self.secret.id();
        let session = directory.session_of(&user, self.session)?;
        let is_code = session.device.starts_with(PAIRING_PREFIX);
        let other = directory.session_devices.get(&self.session).copied().filter(|other| *other != id);
        if other.is_some() && !is_code {
            return Err(Refusal::SessionTaken);
        }
        let mut device = match directory.devices.get(&(user.clone(), id)) {
            Some(known) => known.clone(),
            None if is_code => return Err(Refusal::UnknownSession),
            None => {
                directory.room_for(&user, Usage::of_device())?;
                DeviceRecord::of(session)
            }
        };
        if is_code {
            device.paired_by = other.or(device.paired_by);
            // Both devices have the current key.
            device.delta = None;
        } else {
            device.name.clone_from(&session.device);
            device.login_ms = device.login_ms.max(session.began_ms);
        }
        device.delta.get_or_insert_default();
        directory.work.touch(1);
        directory.put_device(&user, id, device);
        directory.session_devices.entry(self.session).or_insert(id);
        Ok(Effect::Done)
    }
}

/// A device as its user sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedDevice {
    /// Its id.
    pub id: DeviceId,
    /// What is known about it.
    pub record: DeviceRecord,
    /// Its valid sessions.
    pub sessions: Vec<SessionId>,
}

/// All ways into an account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The oldest first.
    pub devices: Vec<ListedDevice>,
    /// When each unused pairing code was made, in milliseconds since the Unix epoch.
    pub pairing_codes: Vec<u64>,
    /// `None` if there is no such user.
    pub has_password: Option<bool>,
    /// Never `None` in a reply.
    pub has_recovery_code: Option<bool>,
}

impl Account {
    /// Lists these devices, and those of the sessions.
    fn new(
        records: impl IntoIterator<Item = (DeviceId, DeviceRecord)>,
        sessions: Vec<(SessionId, Session)>,
        device_of: impl Fn(SessionId) -> DeviceId,
    ) -> Self {
        let listed = |id, record| ListedDevice { id, record, sessions: Vec::new() };
        let mut devices: BTreeMap<_, _> =
            records.into_iter().map(|(id, record)| (id, listed(id, record))).collect();
        let mut pairing_codes = Vec::new();
        for (id, session) in sessions {
            if session.device.starts_with(PAIRING_PREFIX) {
                pairing_codes.push(session.began_ms);
            } else {
                let device = device_of(id);
                devices
                    .entry(device)
                    .or_insert_with(|| listed(device, DeviceRecord::of(&session)))
                    .sessions
                    .push(id);
            }
        }
        let mut devices: Vec<_> = devices.into_values().collect();
        devices.sort_by_key(|device| device.record.added_ms);
        Self { devices, pairing_codes, has_password: None, has_recovery_code: None }
    }

    /// `own`, and the devices that pairings link to it without `lost`. Whoever has the lost device may have added any other.
    pub fn linked(&self, own: DeviceId, lost: Option<DeviceId>) -> Vec<DeviceId> {
        let pairings = self.devices.iter().filter_map(|device| Some((device.id, device.record.paired_by?)));
        let links: Vec<_> = pairings.flat_map(|(one, other)| [(one, other), (other, one)]).collect();
        let mut linked = vec![own];
        let mut visited = 0;
        while let Some(next) = linked.get(visited).copied() {
            for (_, to) in links.iter().filter(|(from, to)| *from == next && Some(*to) != lost) {
                if !linked.contains(to) && self.devices.iter().any(|device| device.id == *to) {
                    linked.push(*to);
                }
            }
            visited += 1;
        }
        linked.truncate(MAX_DEVICES);
        linked
    }
}

impl Directory {
    pub(crate) fn account(&self, user: &UserName, now_ms: u64) -> Account {
        // A delta is only for the device that shows its secret.
        let records =
            self.devices_of(user).map(|(id, device)| (id, DeviceRecord { delta: None, ..device.clone() }));
        // Expired sessions become devices only when a later command deletes them.
        let expired = self.sessions_of(user).filter(|(id, session)| {
            !session.lives_at(now_ms)
                && !session.device.starts_with(PAIRING_PREFIX)
                && !self.session_devices.contains_key(*id)
        });
        let records = records.chain(expired.map(|(id, session)| (*id, DeviceRecord::of(session))));
        Account {
            has_password: self.users.get(user).map(|user| user.password.is_some()),
            has_recovery_code: Some(self.recovery_keys.contains_key(user)),
            ..Account::new(records, self.sessions(user, now_ms), |session| self.device_of(session))
        }
    }
}

/// Asks for a user's own devices.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Devices {
    /// The user who asks.
    pub user: UserName,
}

impl UserRequest for Devices {
    const NAME: &'static str = "devices";
    type Reply = Account;
}

impl Question for Devices {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.user)
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        Ok(directory.account(&self.user, context.now_ms))
    }
}

/// Asks for the user's current key. It needs no session, because a device with an old key cannot log in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CurrentKey {
    /// The device's user.
    pub user: UserName,
    /// The device's secret.
    pub secret: SessionToken,
}

/// What a device needs to follow a change of key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handover {
    /// The user's public key.
    pub key: PublicKey,
    /// Leads there from one of the device's keys, unless it has to be paired again.
    pub delta: KeyDelta,
    /// See [`Account::linked`].
    pub linked: Vec<DeviceId>,
}

impl UserRequest for CurrentKey {
    const NAME: &'static str = "current_key";
    /// `None` if the device has not enrolled, or is locked out.
    type Reply = Option<Handover>;
}

impl Question for CurrentKey {
    fn permission(&self) -> Permission<'_> {
        Permission::Anybody
    }

    fn answer(self, directory: &Directory, context: &Context) -> Result<Self::Reply, QuestionError> {
        let id = self.secret.id();
        let delta = directory.devices.get(&(self.user.clone(), id)).and_then(|device| device.delta);
        Ok(delta.zip(directory.users.get(&self.user)).map(|(delta, user)| {
            let linked = directory.account(&self.user, context.now_ms).linked(id, None);
            Handover { key: user.key, delta, linked }
        }))
    }
}
