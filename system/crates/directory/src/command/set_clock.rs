//! Correcting the directory's clock, after a leader with a wrong clock has written its time to the log.

use serde::{Deserialize, Serialize};
use veil_types::RequestId;

use super::Execute;
use crate::{Applied, Directory, Effect, Permission, UserRequest};

/// The request to set the directory's clock to the leader's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockCorrection;

impl UserRequest for ClockCorrection {
    const NAME: &'static str = "set_clock";
    /// What the clock showed before and what it shows now, in milliseconds since the Unix epoch.
    type Reply = (u64, u64);
}

/// Sets the directory's clock, forwards or backwards. Only operators may do this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetClock {
    /// The time according to the leader, in milliseconds since the Unix epoch.
    pub clock_ms: u64,
}

impl Execute for SetClock {
    fn permission(&self) -> Permission<'_> {
        Permission::Operator
    }

    fn execute(self, directory: &mut Directory, _: RequestId) -> Applied {
        let SetClock { clock_ms } = self;
        let was_ms = std::mem::replace(&mut directory.clock_ms, clock_ms);
        Ok(Effect::ClockSet { was_ms, clock_ms })
    }
}
