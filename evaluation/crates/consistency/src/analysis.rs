//! The result of a check.

use std::{collections::BTreeMap, fmt};

use serde::Serialize;

use crate::Type;

/// Maximum number of operations that a text or a drawing shows.
pub(crate) const MAX_DRAWN: usize = 24;

/// Whether a history obeys its model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Validity {
    /// It does.
    Valid,
    /// It has an anomaly.
    Invalid,
    /// No anomaly was found, but the history shows too little, or the search was too expensive.
    Unknown,
}

/// What a check found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Analysis {
    /// The verdict.
    pub validity: Validity,
    /// The number of operations that were examined.
    pub checked: u64,
    /// The result in one line.
    pub summary: String,
    /// At most three anomalies of each name.
    pub anomalies: Vec<Anomaly>,
    /// How many of each name were found. Cycles that are entangled count once, and so does a key that is not linearizable.
    pub counts: BTreeMap<&'static str, u64>,
}

/// Something that the model forbids, with a counter-example.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Anomaly {
    /// Its usual name: `G-single`, `lost`, `not linearizable`.
    pub name: &'static str,
    /// What is wrong, in a sentence.
    pub explanation: String,
    /// The operations that show it. In a cycle, each precedes the next; otherwise they are in the order of their start.
    pub operations: Vec<Operation>,
    /// The edges of a cycle, one from each operation. Other anomalies have none.
    pub edges: Vec<Edge>,
    /// What the explanation says, as data.
    #[serde(skip)]
    pub diagnosis: Diagnosis,
}

/// An operation in a counter-example.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Operation {
    /// The logical client.
    pub process: u64,
    /// The node that was asked.
    pub node: Option<String>,
    /// Its function, key and value. The middle of a long text is left out.
    pub text: String,
    /// How it ended; [`Type::Info`] if it never did.
    pub outcome: Type,
    /// The time of its invocation, in nanoseconds.
    pub start: Option<u64>,
    /// The time of its completion.
    pub end: Option<u64>,
    /// The position of its invocation among the events, from 0.
    pub start_index: u64,
    /// The position of its completion.
    pub end_index: Option<u64>,
}

/// Why one transaction precedes another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Edge {
    /// The earlier one, as an index into [`Anomaly::operations`]. Texts call the first one T1.
    pub from: usize,
    /// The later one.
    pub to: usize,
    /// The kind of dependency.
    pub kind: Dependency,
    /// The evidence, in words.
    pub label: String,
}

/// A kind of dependency between transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Dependency {
    /// The later one appended after the earlier one.
    Ww,
    /// The later one read what the earlier one appended.
    Wr,
    /// The earlier one did not read what the later one appended: an anti-dependency.
    Rw,
    /// The earlier one completed before the later one was invoked.
    Realtime,
}

impl Dependency {
    /// Its usual abbreviation.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ww => "ww",
            Self::Wr => "wr",
            Self::Rw => "rw",
            Self::Realtime => "realtime",
        }
    }
}

impl Operation {
    /// `process 3 on n1`.
    pub(crate) fn who(&self) -> String {
        let node = self.node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
        format!("process {}{node}", self.process)
    }

    /// `ok, 1.000000 s to 1.002000 s`.
    pub(crate) fn how(&self) -> String {
        let (outcome, start) = (self.outcome.name(), moment(self.start, self.start_index));
        match self.end_index {
            Some(index) => format!("{outcome}, {start} to {}", moment(self.end, index)),
            None => format!("no answer, from {start}"),
        }
    }
}

/// The time of an event, or else its position.
pub(crate) fn moment(time: Option<u64>, index: u64) -> String {
    time.map_or_else(|| format!("event {index}"), |ns| format!("{:.6} s", ns as f64 / 1e9))
}

impl fmt::Display for Operation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}: {} ({})", self.who(), self.text, self.how())
    }
}

/// Several lines, without a line break at the end.
impl fmt::Display for Anomaly {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}: {}", self.name, self.explanation)?;
        for (at, operation) in self.operations.iter().enumerate().take(MAX_DRAWN) {
            match self.edges.get(at) {
                Some(Edge { to, kind, label, .. }) => {
                    write!(
                        out,
                        "\n  T{}  {operation}\n      {} → T{}: {label}",
                        at + 1,
                        kind.name(),
                        to + 1
                    )?;
                }
                None => write!(out, "\n  {operation}")?,
            }
        }
        match self.operations.len().saturating_sub(MAX_DRAWN) {
            0 => Ok(()),
            more => write!(out, "\n  and {more} more"),
        }
    }
}

/// What a checker knows about an [`Anomaly`] besides its name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Diagnosis {
    /// A more exact name, such as `Stale read`.
    pub variant: Option<&'static str>,
    /// The acknowledged write that is gone.
    pub lost_write: Option<LostWrite>,
    /// The operations whose answers are wrong. Empty if several contradict each other, and any may be the wrong one.
    pub wrong_answers: Vec<Operation>,
}

/// One of the operations of an anomaly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostWrite {
    /// Its [`start_index`](Operation::start_index).
    pub start_index: u64,
    /// Its function.
    pub f: String,
}
