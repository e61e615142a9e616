//! The fault schedule.

use std::time::Duration;

use crate::{Target, fault::FaultKind};

/// One entry of the fault schedule.
#[derive(Debug, Clone, PartialEq)]
pub struct Fault {
    /// When the fault is due, from the start of the first stage.
    pub at: Duration,
    /// The maximum random delay, which has not been drawn yet; see [`Scenario::settle`](crate::Scenario::settle).
    pub spread: Duration,
    /// Whether it waits for something when it is due.
    pub when: When,
    /// The type of the fault, with its settings.
    pub kind: FaultKind,
    /// The nodes into which it is injected.
    pub target: Target,
    /// How long after its injection was requested it is healed; `None` at the end of the load.
    pub heal: Option<Duration>,
}

/// What a fault waits for when it is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum When {
    /// Nothing: it is injected as soon as it is due.
    #[default]
    Due,
    /// The cluster is healthy: no other fault is active, every node answers and knows the same leader, and none lags
    /// behind.
    Healthy,
}

impl When {
    /// The names that scenarios may use, in the order in which messages list them. `whole` is the former name of
    /// `healthy`: recorded runs contain it.
    pub const NAMES: [(&'static str, Self); 3] =
        [("due", Self::Due), ("healthy", Self::Healthy), ("whole", Self::Healthy)];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Due => "due",
            Self::Healthy => "healthy",
        }
    }
}
