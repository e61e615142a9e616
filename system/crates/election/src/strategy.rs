//! The strategies by name.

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
