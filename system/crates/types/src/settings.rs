//! The settings of a node that a scenario can have too.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The longest delay that an experiment may add to a sync or a seal.
pub const MAX_ADDED_DELAY: Duration = Duration::from_secs(10);

/// An address that is used instead of a member's own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Route {
    /// The address that the other members know.
    pub to: String,
    /// The address to connect to instead.
    pub via: String,
}

/// How nodes notice that the coordinator has failed. Does not concern `raft`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Detection {
    /// By its missing heartbeats.
    #[default]
    Heartbeat,
    /// Also by connection loss: all connections to it are closed, and a new one is refused.
    Suspicion,
}

impl Detection {
    /// Both ways, in the order in which messages list them.
    pub const ALL: [Self; 2] = [Self::Heartbeat, Self::Suspicion];

    /// The name in configurations and scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Heartbeat => "heartbeat",
            Self::Suspicion => "suspicion",
        }
    }
}

/// The timeouts of `load_bully` and `next_in_line`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ElectionTiming {
    /// The interval of the coordinator's heartbeats.
    pub heartbeat: Duration,
    /// A node that has not heard the coordinator for this long looks for another one.
    pub failure_timeout: Duration,
    /// How long a node waits for an answer.
    pub answer_timeout: Duration,
}

impl Default for ElectionTiming {
    fn default() -> Self {
        let [heartbeat, answer_timeout, failure_timeout] = [1, 2, 3].map(Duration::from_secs);
        Self { heartbeat, failure_timeout, answer_timeout }
    }
}

/// The first of these timeouts that is invalid: its key, its value, and what is expected.
pub fn invalid_timeout(timing: ElectionTiming) -> Option<(&'static str, Duration, &'static str)> {
    let ElectionTiming { heartbeat, failure_timeout, answer_timeout } = timing;
    let (shortest, longest) = (Duration::from_millis(1), Duration::from_secs(3_600));
    if heartbeat < shortest || heartbeat.saturating_mul(2) > failure_timeout {
        let expected = "at least 1ms and at most half of coordinator.failure_timeout";
        Some(("coordinator.heartbeat", heartbeat, expected))
    } else if failure_timeout > longest {
        Some(("coordinator.failure_timeout", failure_timeout, "at most 1h"))
    } else if !(shortest..=longest).contains(&answer_timeout) {
        Some(("coordinator.answer_timeout", answer_timeout, "1ms to 1h"))
    } else {
        None
    }
}
