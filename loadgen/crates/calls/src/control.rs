//! The messages between a run and the processes that observe its calls.

use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

use crate::{Call, Outcome, Phase};

/// An order to an observer. It answers each with the events since the last one. Breakpoints have numbers.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Command {
    /// Only asks for the events.
    Poll,
    /// Sets a breakpoint, unless it is set already. It holds the first message that matches.
    Set(usize, Breakpoint),
    /// Applies an action to the message that is held, and to later ones until this many are hit in all.
    Apply(usize, Action, u32),
    /// Removes a breakpoint. Held messages arrive, and the connections of lost ones are reset.
    Clear(usize),
}

/// The message for which a fault waits.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Breakpoint {
    /// The IDs of the members that may make the call.
    pub callers: Vec<u64>,
    /// Those that may receive it.
    pub callees: Vec<u64>,
    /// A [pattern](crate::name::matches) for its name.
    pub name: String,
    /// Whether that is a name, and no pattern: `POST /orders/*` is not `POST /orders/search`.
    pub is_exact: bool,
    /// A pattern for [`Call::previous`].
    pub previous: Option<String>,
    /// A pattern for [`Call::follows`].
    pub follows: Option<String>,
    /// Which half of it.
    pub phase: Phase,
    /// How many matches pass first.
    pub skip: u32,
    /// For how long the replies to writes without an effect pass, such as those to polls of an empty queue.
    pub skips_empty_for: Duration,
    /// Whether [`Action::Reject`] must be possible.
    pub is_for_rejection: bool,
}

/// What happens to a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// It waits, with all that follows it on its connection.
    Hold,
    /// It does not arrive, and both ends get a reset.
    Reset,
    /// Nothing on its connection arrives any more.
    Lose,
    /// It does not arrive, and the caller gets a response with this HTTP status.
    Reject(u16),
}

/// Identifies a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CallId {
    /// The member that has opened the connection.
    pub caller: u64,
    /// The other one.
    pub callee: u64,
    /// The caller's port.
    pub port: u16,
    /// Its number on the connection.
    pub number: u64,
}

/// Something that has happened to a call.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Event(pub SystemTime, pub CallId, pub Change);

/// What that is.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Change {
    /// It was sent.
    Began(Call),
    /// Its reply was sent, or none will be.
    Ended(Outcome),
    /// It has reached the breakpoint with this number.
    Hit(usize),
}
