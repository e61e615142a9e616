//! The section `[coordinator]`.

use std::time::Duration;

use humantime::format_duration;
use serde::{Deserialize, Serialize};
use veil_election::{Detection, ElectionTiming, Strategy};
use veil_types::settings::invalid_timeout;

use crate::{ConfigError, settings::duration};

/// Who coordinates, which means who assigns sealing tasks. All nodes of a cluster need the same strategy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CoordinatorConfig {
    /// How the coordinator is chosen. With `raft`, the other settings do not apply.
    pub strategy: Strategy,
    /// How nodes notice that the coordinator has failed.
    pub detect: Detection,
    /// The interval of the coordinator's heartbeats.
    #[serde(with = "duration")]
    pub heartbeat: Duration,
    /// A node that has not heard the coordinator for this long looks for another one.
    #[serde(with = "duration")]
    pub failure_timeout: Duration,
    /// How long a node waits for an answer during an election.
    #[serde(with = "duration")]
    pub answer_timeout: Duration,
}

impl Default for CoordinatorConfig {
    fn default() -> Self {
        Self::of(Strategy::default())
    }
}

impl CoordinatorConfig {
    /// This strategy with the default timeouts.
    pub fn of(strategy: Strategy) -> Self {
        let ElectionTiming { heartbeat, failure_timeout, answer_timeout } = ElectionTiming::default();
        Self { strategy, detect: Detection::default(), heartbeat, failure_timeout, answer_timeout }
    }

    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The settings that a strategy needs.
    pub fn timing(&self) -> ElectionTiming {
        let Self { heartbeat, failure_timeout, answer_timeout, .. } = *self;
        ElectionTiming { heartbeat, failure_timeout, answer_timeout }
    }

    /// Checks the durations.
    ///
    /// # Errors
    /// If one is invalid. The error names it.
    pub fn check(&self) -> Result<(), ConfigError> {
        invalid_timeout(self.timing()).map_or(Ok(()), |(key, value, expected)| {
            Err(ConfigError::value(key, format_duration(value), expected))
        })
    }
}
