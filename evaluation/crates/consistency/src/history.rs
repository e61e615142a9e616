//! Events, paired into operations and stored compactly.

use serde::{Deserialize as _, Serialize};
use serde_json::Value;

use crate::value::{Interner, MAX_DEPTH, brief, is_nested_within};

/// Stands for a missing index.
pub(crate) const NONE: u32 = u32::MAX;
/// Maximum number of events. It leaves room in 32 bits for what the checkers number.
const MAX_EVENTS: u32 = 1 << 29;
const NO_NODE: u16 = u16::MAX;
const NO_TIME: u64 = u64::MAX;

/// What an event says about its operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Type {
    /// It begins.
    Invoke,
    /// It has taken effect.
    Ok,
    /// It has not taken effect, and never will.
    Fail,
    /// It may take effect at any time after its invocation, or never.
    Info,
}

impl Type {
    /// All types.
    pub const ALL: [Self; 4] = [Self::Invoke, Self::Ok, Self::Fail, Self::Info];

    /// Jepsen's name for it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Invoke => "invoke",
            Self::Ok => "ok",
            Self::Fail => "fail",
            Self::Info => "info",
        }
    }
}

/// The invocation or the completion of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// The logical client. It has one operation at a time.
    pub process: u64,
    /// Whether the operation begins, or how it ends.
    pub kind: Type,
    /// The function: one of [`Model::functions`](crate::Model::functions).
    pub f: String,
    /// The object, if there are several. That of the invocation counts.
    pub key: Option<Value>,
    /// The argument of an invocation, or the result of a completion.
    pub value: Value,
    /// Nanoseconds since the start. Only shown: the order of the events is what counts.
    pub time: Option<u64>,
    /// The node that was asked. That of the completion counts, if it has one.
    pub node: Option<String>,
}

/// An event does not fit into a history.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HistoryError {
    /// A process has two operations at a time.
    #[error("process {0} invokes an operation before its previous one has completed")]
    Busy(u64),
    /// A completion has no invocation.
    #[error("process {0} completes an operation that it has not invoked")]
    NotInvoked(u64),
    /// A completion is of another function than its invocation.
    #[error("process {process} completes `{completed}`, but has invoked `{invoked}`")]
    OtherFunction {
        /// The process.
        process: u64,
        /// The function of the invocation.
        invoked: String,
        /// The function of the completion.
        completed: String,
    },
    /// A value is nested too deeply.
    #[error("a value is nested more than {MAX_DEPTH} levels deep")]
    TooDeep,
    /// A limit was reached.
    #[error("the history has more than {0} {1}")]
    TooLarge(u32, &'static str),
}

/// An invocation and its completion.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Op {
    /// [`Type::Info`] until it completes.
    pub outcome: Type,
    /// The index of the invocation among the events.
    pub begin: u32,
    /// That of the completion, or [`NONE`].
    pub end: u32,
    /// An index into the keys, or [`NONE`].
    pub key: u32,
    process: u32,
    f: u16,
    node: u16,
    /// Where the values of the invocation and of a successful completion begin.
    values: [u32; 2],
    times: [u64; 2],
}

impl Op {
    pub fn is_ok(&self) -> bool {
        self.outcome == Type::Ok
    }

    pub fn times(&self) -> [Option<u64>; 2] {
        self.times.map(|time| (time != NO_TIME).then_some(time))
    }
}

/// The operations of all clients, in the order of real time.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct History {
    /// In the order of their invocations.
    pub(crate) ops: Vec<Op>,
    pub(crate) keys: Interner<Value>,
    /// The line of each event, if they are from a file.
    pub(crate) lines: Vec<u32>,
    /// Whether the file has completions without invocations, which Elle allows. Then nothing is known about real time.
    pub(crate) lacks_invocations: bool,
    events: u32,
    /// Values as lines of JSON, which take a tenth of the memory of a [`Value`].
    values: Vec<u8>,
    processes: Interner<u64>,
    /// The operation in flight of each process, or [`NONE`].
    in_flight: Vec<u32>,
    functions: Interner<String>,
    nodes: Interner<String>,
}

impl History {
    /// Adds the next event. An operation that never completes counts as [`Type::Info`].
    pub fn push(&mut self, event: Event) -> Result<(), HistoryError> {
        if self.events == MAX_EVENTS {
            return Err(HistoryError::TooLarge(MAX_EVENTS, "events"));
        }
        let process = self.processes.number(&event.process);
        self.in_flight.resize(self.processes.all.len(), NONE);
        let f = short_number(&mut self.functions, &event.f, "functions")?;
        let node = event.node.map(|node| short_number(&mut self.nodes, &node, "nodes")).transpose()?;
        let time = event.time.unwrap_or(NO_TIME);
        let current = self.in_flight[process as usize];
        self.in_flight[process as usize] = match (event.kind, current) {
            (Type::Invoke, NONE) => {
                let value = self.store(&event.value)?;
                self.ops.push(Op {
                    outcome: Type::Info,
                    begin: self.events,
                    end: NONE,
                    key: event.key.map_or(NONE, |key| self.keys.number(&key)),
                    process,
                    f,
                    node: node.unwrap_or(NO_NODE),
                    values: [value; 2],
                    times: [time, NO_TIME],
                });
                self.ops.len() as u32 - 1
            }
            (Type::Invoke, _) => return Err(HistoryError::Busy(event.process)),
            (_, NONE) => return Err(HistoryError::NotInvoked(event.process)),
            (outcome, _) => {
                let mut op = self.ops[current as usize];
                if op.f != f {
                    let (invoked, completed) = (brief(self.f(&op)), brief(&event.f));
                    return Err(HistoryError::OtherFunction { process: event.process, invoked, completed });
                }
                if outcome == Type::Ok {
                    op.values[1] = self.store(&event.value)?;
                }
                (op.outcome, op.end, op.times[1]) = (outcome, self.events, time);
                op.node = node.unwrap_or(op.node);
                self.ops[current as usize] = op;
                NONE
            }
        };
        self.events += 1;
        Ok(())
    }

    /// The number of operations.
    pub fn len(&self) -> usize {
        self.ops.len()
    }

    /// Whether it has no operations.
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// Whether the process has an operation in flight.
    pub(crate) fn is_busy(&mut self, process: u64) -> bool {
        self.in_flight.get(self.processes.number(&process) as usize).is_some_and(|op| *op != NONE)
    }

    fn store(&mut self, value: &Value) -> Result<u32, HistoryError> {
        let too_large = || HistoryError::TooLarge(u32::MAX, "bytes of values");
        if !is_nested_within(value, MAX_DEPTH) {
            return Err(HistoryError::TooDeep);
        }
        let offset = u32::try_from(self.values.len()).map_err(|_| too_large())?;
        serde_json::to_writer(&mut self.values, value).map_err(|_| too_large())?;
        self.values.push(b'\n');
        Ok(offset)
    }

    fn load(&self, offset: u32) -> Value {
        let mut json = serde_json::Deserializer::from_slice(&self.values[offset as usize..]);
        Value::deserialize(&mut json).expect("`store` wrote JSON of limited depth")
    }

    pub(crate) fn argument(&self, op: &Op) -> Value {
        self.load(op.values[0])
    }

    /// The value of a successful completion, or else the argument.
    pub(crate) fn result(&self, op: &Op) -> Value {
        self.load(op.values[1])
    }

    pub(crate) fn f(&self, op: &Op) -> &str {
        &self.functions.all[usize::from(op.f)]
    }

    pub(crate) fn process(&self, op: &Op) -> u64 {
        self.processes.all[op.process as usize]
    }

    pub(crate) fn node(&self, op: &Op) -> Option<&str> {
        (op.node != NO_NODE).then(|| self.nodes.all[usize::from(op.node)].as_str())
    }
}

fn short_number(names: &mut Interner<String>, name: &str, what: &'static str) -> Result<u16, HistoryError> {
    let number = u16::try_from(names.number(name)).ok().filter(|number| *number != NO_NODE);
    number.ok_or(HistoryError::TooLarge(NO_NODE.into(), what))
}
