//! `log.exits`: how the programs of a node have failed, as one JSON object in each line.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The name of the file, beside `log.txt`.
pub const FILE: &str = loadgen_cluster::log::EXITS;

/// How a program has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// It exited with this code.
    Code(i32),
    /// This signal ended it.
    Signal(i32),
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exit code {code}"),
            Self::Signal(signal) => write!(f, "signal {signal}"),
        }
    }
}

/// The failure of one program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{line}")]
pub struct Exited {
    /// The line with which its log ends.
    pub line: String,
    /// How it has ended.
    pub status: Status,
}
