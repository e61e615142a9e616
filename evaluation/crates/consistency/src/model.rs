//! What a history is judged against.

use std::{fmt, str::FromStr};

use crate::{UnknownName, by_name};

/// A workload, and the rules for its answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Model {
    /// Linearizable registers with `read`, `write` and `cas`.
    CasRegister,
    /// Linearizable strings with `get`, `put` and `append`.
    KeyValue,
    /// A set that keeps every acknowledged `add`.
    Set,
    /// A counter whose every `read` lies between the certain and the possible sum.
    Counter,
    /// Accounts whose total no `transfer` changes.
    Bank,
    /// Transactions that read and append to lists, at an [`Isolation`](crate::Isolation) level.
    ListAppend,
    /// A queue that delivers every acknowledged message, in any order.
    Queue,
    /// Transactions that read and write registers.
    RwRegister,
    /// A generator that never repeats itself.
    UniqueIds,
    /// A linearizable lock.
    Mutex,
    /// A set that also keeps every element that was read.
    SetFull,
}

impl Model {
    /// All models.
    pub const ALL: &[Self] = &[
        Self::CasRegister,
        Self::KeyValue,
        Self::Set,
        Self::Counter,
        Self::Bank,
        Self::ListAppend,
        Self::Queue,
        Self::RwRegister,
        Self::UniqueIds,
        Self::Mutex,
        Self::SetFull,
    ];

    /// Its name in scenarios and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::CasRegister => "cas-register",
            Self::KeyValue => "key-value",
            Self::Set => "set",
            Self::Counter => "counter",
            Self::Bank => "bank",
            Self::ListAppend => "list-append",
            Self::Queue => "queue",
            Self::RwRegister => "rw-register",
            Self::UniqueIds => "unique-ids",
            Self::Mutex => "mutex",
            Self::SetFull => "set-full",
        }
    }

    /// The name of Jepsen's checker, if that differs.
    pub fn alias(self) -> Option<&'static str> {
        (self == Self::Queue).then_some("total-queue")
    }

    /// The values that [`Event::f`](crate::Event::f) can have.
    pub fn functions(self) -> &'static [&'static str] {
        match self {
            Self::CasRegister => &["read", "write", "cas"],
            Self::KeyValue => &["get", "put", "append"],
            Self::Set | Self::SetFull | Self::Counter => &["add", "read"],
            Self::Bank => &["transfer", "read"],
            Self::ListAppend | Self::RwRegister => &["txn"],
            Self::Queue => &["enqueue", "dequeue", "drain"],
            Self::UniqueIds => &["generate"],
            Self::Mutex => &["acquire", "release"],
        }
    }

    /// Whether it is judged at an isolation level.
    pub fn has_transactions(self) -> bool {
        matches!(self, Self::ListAppend | Self::RwRegister)
    }
}

impl FromStr for Model {
    type Err = UnknownName;

    fn from_str(text: &str) -> Result<Self, UnknownName> {
        let aliased = Self::ALL.iter().find(|model| model.alias() == Some(text));
        by_name(aliased.map_or(text, |model| model.name()), Self::ALL, Self::name)
    }
}

impl fmt::Display for Model {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(self.name())
    }
}
