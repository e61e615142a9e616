//! Keeps shared photos closed after a restore, until their owner's devices have repeated what the restore has lost.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::SessionId;
use veil_types::{RequestId, UserName};

use super::album::SetGrants;
use crate::{
    Applied, Directory, Effect, Permission, UserRequest,
    command::Execute,
    model::device::DeviceId,
    question::{Context, Question, QuestionError},
};

/// What a restore does with the grants that it brings back. Some of them may have been revoked since.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum OldViews {
    /// They work once their owner's devices have caught up.
    #[default]
    Hold,
    /// They work at once.
    Keep,
    /// They are revoked.
    Revoke,
}

/// Holds all grants. Only operators may do this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldViews;

impl UserRequest for HoldViews {
    const NAME: &'static str = "hold_views";
    type Reply = ();
}

impl Execute for HoldViews {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        directory.hold_views();
        Ok(Effect::Done)
    }
}

/// Says that a device has repeated what was lost. The last one that is awaited ends the hold.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseViews {
    /// The user who asks.
    pub owner: UserName,
    /// A session of the device. `None` ends the hold without waiting for any.
    pub session: Option<SessionId>,
}

impl UserRequest for ReleaseViews {
    const NAME: &'static str = "release_views";
    type Reply = ();
}

impl Execute for ReleaseViews {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let device = self.session.map(|session| directory.device_of(session));
        if let Some(hold) = directory.holds.get_mut(&self.owner) {
            hold.awaited.retain(|awaited| device.is_some_and(|device| device != *awaited));
            if hold.awaited.is_empty() {
                directory.holds.remove(&self.owner);
            }
        }
        Ok(Effect::Done)
    }
}

/// Sets grants as they were set before a restore. They stay held, because another device may have revoked them later.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepeatGrants(pub SetGrants);

impl UserRequest for RepeatGrants {
    const NAME: &'static str = "repeat_grants";
    type Reply = ();
}

impl Execute for RepeatGrants {
    fn permission(&self) -> Permission<'_> {
        self.0.permission()
    }

    fn execute(self, directory: &mut Directory, request: RequestId) -> Applied {
        let holds = directory.holds.clone();
        let applied = self.0.execute(directory, request);
        directory.holds = holds;
        applied
    }
}

/// Asks whether a restore holds an owner's grants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AwaitedDevices {
    /// The user who asks.
    pub owner: UserName,
}

impl UserRequest for AwaitedDevices {
    const NAME: &'static str = "awaited_devices";
    /// `None` without a hold. Otherwise the name of each device that is awaited, or `None` if it was locked out since.
    type Reply = Option<Vec<Option<String>>>;
}

impl Question for AwaitedDevices {
    fn permission(&self) -> Permission<'_> {
        Permission::User(&self.owner)
    }

    fn answer(self, directory: &Directory, _: &Context) -> Result<Self::Reply, QuestionError> {
        let name = |id: &DeviceId| Some(directory.devices.get(&(self.owner.clone(), *id))?.name.clone());
        Ok(directory.holds.get(&self.owner).map(|hold| hold.awaited.iter().map(name).collect()))
    }
}
