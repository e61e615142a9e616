//! Isolation levels: the cycles that each forbids, and the order that counts as a dependency in them.

use std::{fmt, str::FromStr};

use crate::{UnknownName, by_name};

/// An isolation level as Adya defines it, under Elle's name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Isolation {
    /// Forbids G0.
    ReadUncommitted,
    /// Forbids G0, G1a, G1b and G1c.
    ReadCommitted,
    /// Forbids all cycles of dependencies on items. Lists have no others, so this is as strict as serializable.
    RepeatableRead,
    /// Forbids all cycles without two adjacent anti-dependencies. PostgreSQL calls this level repeatable read.
    SnapshotIsolation,
    /// Forbids all cycles of dependencies.
    Serializable,
    /// Forbids all cycles of dependencies and real-time order.
    #[default]
    StrictSerializable,
    /// Read committed, and each transaction follows the earlier ones of its process.
    StrongSessionReadCommitted,
    /// Snapshot isolation, and each transaction follows the earlier ones of its process.
    StrongSessionSnapshotIsolation,
    /// Serializable, and each transaction follows the earlier ones of its process.
    StrongSessionSerializable,
    /// Snapshot isolation in real-time order.
    StrongSnapshotIsolation,
    /// Elle's name for strict serializable.
    StrongSerializable,
}

impl Isolation {
    /// All levels.
    pub const ALL: &[Self] = &[
        Self::ReadUncommitted,
        Self::ReadCommitted,
        Self::RepeatableRead,
        Self::SnapshotIsolation,
        Self::Serializable,
        Self::StrictSerializable,
        Self::StrongSessionReadCommitted,
        Self::StrongSessionSnapshotIsolation,
        Self::StrongSessionSerializable,
        Self::StrongSnapshotIsolation,
        Self::StrongSerializable,
    ];

    /// Its name in scenarios and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::ReadUncommitted => "read-uncommitted",
            Self::ReadCommitted => "read-committed",
            Self::RepeatableRead => "repeatable-read",
            Self::SnapshotIsolation => "snapshot-isolation",
            Self::Serializable => "serializable",
            Self::StrictSerializable => "strict-serializable",
            Self::StrongSessionReadCommitted => "strong-session-read-committed",
            Self::StrongSessionSnapshotIsolation => "strong-session-snapshot-isolation",
            Self::StrongSessionSerializable => "strong-session-serializable",
            Self::StrongSnapshotIsolation => "strong-snapshot-isolation",
            Self::StrongSerializable => "strong-serializable",
        }
    }

    pub(crate) fn level(self) -> Level {
        let (base, order) = match self {
            Self::ReadUncommitted
            | Self::ReadCommitted
            | Self::RepeatableRead
            | Self::SnapshotIsolation
            | Self::Serializable => (self, None),
            Self::StrongSessionReadCommitted => (Self::ReadCommitted, Some(Order::Session)),
            Self::StrongSessionSnapshotIsolation => (Self::SnapshotIsolation, Some(Order::Session)),
            Self::StrongSessionSerializable => (Self::Serializable, Some(Order::Session)),
            Self::StrongSnapshotIsolation => (Self::SnapshotIsolation, Some(Order::RealTime)),
            Self::StrictSerializable | Self::StrongSerializable => {
                (Self::Serializable, Some(Order::RealTime))
            }
        };
        Level { base, order }
    }
}

impl FromStr for Isolation {
    type Err = UnknownName;

    fn from_str(text: &str) -> Result<Self, UnknownName> {
        by_name(text, Self::ALL, Self::name)
    }
}

impl fmt::Display for Isolation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(self.name())
    }
}

/// Which earlier transactions a transaction must follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    /// Those of its process.
    Session,
    /// All that completed before it was invoked.
    RealTime,
}

/// What is checked of an isolation level.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Level {
    /// The level without its order.
    base: Isolation,
    pub(crate) order: Option<Order>,
}

impl Level {
    pub(crate) fn forbids_g1(self) -> bool {
        self.base != Isolation::ReadUncommitted
    }

    pub(crate) fn forbids_g_single(self) -> bool {
        self.forbids_g1() && self.base != Isolation::ReadCommitted
    }

    pub(crate) fn forbids_g2(self) -> bool {
        self.forbids_g_single() && self.base != Isolation::SnapshotIsolation
    }
}
