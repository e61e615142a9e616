//! The strategies by name, and their timeouts.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use veil_types::NodeId;

use crate::{Election, LoadBully, NextInLine, Raft};

/// How the coordinator is chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Strategy {
    /// The leader of the log coordinates.
    #[default]
    Raft,
    /// The least loaded node coordinates: the Bully algorithm with the load as priority.
    LoadBully,
    /// The coordinator announces who succeeds it.
    NextInLine,
}

impl Strategy {
    /// Every strategy.
    pub const ALL: [Self; 3] = [Self::Raft, Self::LoadBully, Self::NextInLine];

    /// The name in configurations and scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Raft => "raft",
            Self::LoadBully => "load_bully",
            Self::NextInLine => "next_in_line",
        }
    }

    /// Begins to take part as node `id`.
    pub fn begin(self, id: NodeId) -> Box<dyn Election> {
        match self {
            Self::Raft => Box::new(Raft::new(id, None)),
            Self::LoadBully => Box::new(LoadBully::new(id)),
            Self::NextInLine => Box::new(NextInLine::new(id)),
        }
    }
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
