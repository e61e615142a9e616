//! The database in which nodes of Veil may keep their log.

use crate::{GaleraSettings, MariaDbSettings, System};

/// Where the log is.
#[derive(Debug, Clone, PartialEq)]
pub enum Database {
    /// On servers of this system, which the run starts.
    Started(System),
    /// On a server that is running, at this address.
    Existing(String),
}

impl Database {
    /// The systems that a run can start for the log.
    const SYSTEMS: [System; 2] =
        [System::MariaDb(MariaDbSettings::DEFAULT), System::Galera(GaleraSettings::DEFAULT)];

    /// Reads the name of a system, or an address; `None` if it is neither.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let started = Self::SYSTEMS.into_iter().find(|system| system.name() == text).map(Self::Started);
        started.or_else(|| text.starts_with("mysql://").then(|| Self::Existing(text.to_owned())))
    }

    /// Whether its address contains a password.
    pub(crate) fn has_password(&self) -> bool {
        let user = self.text().split_once("://").and_then(|(_, rest)| rest.rsplit_once('@'));
        user.is_some_and(|(user, _)| user.contains(':'))
    }

    /// As it is written in a scenario.
    pub fn text(&self) -> &str {
        match self {
            Self::Started(system) => system.name(),
            Self::Existing(address) => address,
        }
    }

    /// The number of servers that the run starts.
    pub fn servers(&self) -> u32 {
        match self {
            Self::Started(system) => system.most_nodes(),
            Self::Existing(_) => 0,
        }
    }
}
