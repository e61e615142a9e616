//! `call-counts.csv` and `calls.csv`: the calls between members, without their values.

use std::path::Path;

pub use loadgen_calls::{Access, Phase, Protocol};
use loadgen_scenario::fault::{CallName, CallPoint};
use serde::{Deserialize, Serialize};

use crate::{
    Bounds, RecordError,
    rows::{self, Row},
};

/// The most bytes of a text.
const MAX_TEXT: usize = 1 << 10;

/// The calls of one kind since the start of the load.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct CallCount {
    /// The service or node that has opened the connection, or `clients`.
    pub caller: String,
    /// The other end.
    pub callee: String,
    /// Such as `UPDATE items`.
    pub name: String,
    /// The last read or write before it in its transaction.
    pub previous: String,
    /// `http`, `http2`, `grpc`, `fastcgi`, `postgres`, `mysql`, `mongodb`, `redis`, `memcached`, `amqp`, `kafka`, `nats` or `other`.
    pub protocol: Protocol,
    /// `session`, `read`, `write` within a transaction, or `commit`.
    pub access: Access,
    /// How many there were.
    pub count: u64,
    /// How many of them shared their packet with a more important call.
    pub pipelined: u64,
    /// How many found or changed nothing.
    pub empty: u64,
    /// How many came during a fault, or just after one.
    pub during_faults: u64,
    /// The number of the latest such fault.
    pub last_fault: Option<usize>,
    /// When the first was sent.
    pub first_s: f64,
    /// When the last was.
    pub last_s: f64,
    /// Whether a part of its name became `*` because it had many values.
    pub merged: bool,
    /// `request` if it gets no reply, and `reply` if it is a delivery by a broker.
    #[serde(default)]
    pub only: Option<Phase>,
}

impl CallCount {
    /// The name of their file.
    pub const FILE: &str = "call-counts.csv";

    /// The point before its request or its reply.
    pub fn point(&self, phase: Phase) -> CallPoint {
        let Self { caller, callee, name, previous, .. } = self.clone();
        CallPoint {
            call: CallName { caller, callee, name },
            previous: (!previous.is_empty()).then_some(previous),
            follows: None,
            phase,
        }
    }
}

impl Row for CallCount {
    const MAX_ROWS: usize = 10_000;
    const MAX_BYTES: u64 = 16 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("count", self.count, 1 << 40)?;
        let texts = [("caller", &self.caller), ("callee", &self.callee), ("name", &self.name)];
        texts.into_iter().try_for_each(|(column, text)| bounds.text(column, text, MAX_TEXT))
    }
}

/// One call near a fault.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct CallRecord {
    /// When it was sent.
    pub at_s: f64,
    /// The service or node that has opened the connection, or `clients`.
    pub caller: String,
    /// The caller's port, which tells connections apart.
    pub port: u16,
    /// The other end.
    pub callee: String,
    /// Such as `UPDATE items`.
    pub name: String,
    /// `session`, `read`, `write` within a transaction, or `commit`.
    pub access: Access,
    /// When the callee replied, or closed the connection.
    pub ended_s: Option<f64>,
    /// `ok`, `empty`, `nil` from a script, `rolled back`, an HTTP status, `error` with its code, `reply` if that is not understood, or `connection closed`.
    pub outcome: Option<String>,
    /// The number of the fault that has hit it.
    pub fault: Option<usize>,
}

impl CallRecord {
    /// The name of their file.
    pub const FILE: &str = "calls.csv";

    /// Whether it has ended with an error, or without a reply.
    pub fn has_failed(&self) -> bool {
        self.outcome.as_deref().is_none_or(|outcome| {
            outcome
                .parse::<u16>()
                .map_or(!["ok", "empty", "nil", "reply"].contains(&outcome), |status| status >= 400)
        })
    }

    /// Whether its caller made it while serving the other call.
    pub fn is_within(&self, other: &Self) -> bool {
        self.caller == other.callee
            && other.at_s < self.at_s
            && other.ended_s.is_none_or(|ended_s| self.at_s < ended_s)
    }
}

impl Row for CallRecord {
    const MAX_ROWS: usize = 50_000;
    const MAX_BYTES: u64 = 32 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.text("outcome", self.outcome.as_deref().unwrap_or_default(), MAX_TEXT)?;
        let texts = [("caller", &self.caller), ("callee", &self.callee), ("name", &self.name)];
        texts.into_iter().try_for_each(|(column, text)| bounds.text(column, text, MAX_TEXT))
    }
}

/// Both files. They are missing if no call was observed.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RecordedCalls {
    /// Each kind of call.
    pub counts: Vec<CallCount>,
    /// The calls around the latest faults, in order of time.
    pub near_faults: Vec<CallRecord>,
}

impl RecordedCalls {
    /// Reads those of a run directory.
    ///
    /// # Errors
    /// If a file exists, but cannot be read or is malformed.
    pub fn read(run: &Path) -> Result<Self, RecordError> {
        Ok(Self {
            counts: rows::read_optional(&run.join(CallCount::FILE))?,
            near_faults: rows::read_optional(&run.join(CallRecord::FILE))?,
        })
    }

    /// Writes them into a run directory.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(&self, run: &Path) -> Result<(), RecordError> {
        rows::write_optional(&run.join(CallCount::FILE), &self.counts)?;
        rows::write_optional(&run.join(CallRecord::FILE), &self.near_faults)
    }
}
