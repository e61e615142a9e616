//! The result of a check.

use std::{collections::BTreeMap, fmt};

use serde::Serialize;

use crate::{Diagnosis, History, Isolation, Model, Type, history::Op, object::Object};

/// Maximum number of counter-examples with one name. The others are counted.
const MAX_EXAMPLES: u64 = 3;
/// The same when all are to be listed.
const MAX_LISTED: u64 = 100_000;
/// The same for keys that are not linearizable, whose counter-examples may each take a search.
const MAX_SEARCHED: u64 = 200;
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
    /// The number of operations that were examined. It is 0 if nothing was read, even if the history is valid.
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

/// What the checkers have found so far.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub checked: u64,
    /// Why a part of the history cannot be judged.
    pub undecided: Option<String>,
    /// Something that the model allows, but that a user wants to know.
    pub remark: Option<String>,
    lists_all: bool,
    anomalies: Vec<(Anomaly, Diagnosis)>,
    counts: BTreeMap<&'static str, u64>,
}

impl Findings {
    pub fn new(lists_all: bool) -> Self {
        Self { lists_all, ..Self::default() }
    }

    /// Counts an anomaly. The first ones are described, by an explanation and operations.
    pub fn add(&mut self, name: &'static str, describe: impl FnOnce() -> (String, Vec<Operation>)) {
        self.add_diagnosed(name, Diagnosis::default, describe);
    }

    /// The same if the answer of one operation is known to be the wrong one.
    pub fn add_wrong(
        &mut self,
        name: &'static str,
        object: &Object,
        answer: &Op,
        describe: impl FnOnce() -> (String, Vec<Operation>),
    ) {
        self.add_diagnosed(name, || Diagnosis::new(object, [answer], None), describe);
    }

    pub fn add_diagnosed(
        &mut self,
        name: &'static str,
        diagnosis: impl FnOnce() -> Diagnosis,
        describe: impl FnOnce() -> (String, Vec<Operation>),
    ) {
        self.record(name, diagnosis, || {
            let (explanation, mut operations) = describe();
            operations.sort_by_key(|operation| operation.start_index);
            operations.dedup();
            (explanation, operations, Vec::new())
        });
    }

    pub fn add_cycle(
        &mut self,
        name: &'static str,
        describe: impl FnOnce() -> (String, Vec<Operation>, Vec<Edge>),
    ) {
        self.record(name, Diagnosis::default, describe);
    }

    fn record(
        &mut self,
        name: &'static str,
        diagnosis: impl FnOnce() -> Diagnosis,
        describe: impl FnOnce() -> (String, Vec<Operation>, Vec<Edge>),
    ) {
        let count = self.counts.entry(name).or_default();
        *count += 1;
        let most = match (self.lists_all, name) {
            (false, _) => MAX_EXAMPLES,
            (true, "not linearizable") => MAX_SEARCHED,
            (true, _) => MAX_LISTED,
        };
        if *count <= most {
            let (explanation, operations, edges) = describe();
            self.anomalies.push((Anomaly { name, explanation, operations, edges }, diagnosis()));
        }
    }

    /// Adds to the remark, unless that is long already.
    pub fn note(&mut self, text: String) {
        match &mut self.remark {
            Some(remark) if remark.len() < 200 => *remark += &format!("; {text}"),
            Some(_) => {}
            None => self.remark = Some(text),
        }
    }

    pub fn conclude(
        self,
        history: &History,
        model: Model,
        isolation: Isolation,
    ) -> (Analysis, Vec<Diagnosis>) {
        let Self { checked, undecided, remark, mut anomalies, counts, .. } = self;
        let promise = match model {
            Model::CasRegister | Model::KeyValue => "linearizable",
            Model::Set | Model::SetFull => "no element is lost",
            Model::Counter => "every read is within its bounds",
            Model::Bank => "every read has the right total",
            Model::ListAppend | Model::RwRegister => isolation.name(),
            Model::Queue => "no message is known to be lost",
            Model::UniqueIds => "every ID is unique",
            Model::Mutex => "the lock has one holder at a time",
        };
        let (validity, result) = if !counts.is_empty() {
            let found: Vec<_> = counts.iter().map(|(name, count)| format!("{name} ({count})")).collect();
            let level = if model.has_transactions() { format!("not {promise}: ") } else { String::new() };
            (Validity::Invalid, level + &found.join(", "))
        } else if history.is_empty() {
            (Validity::Unknown, "the history has no operations".to_owned())
        } else if !history.ops.iter().any(Op::is_ok) {
            (Validity::Unknown, "no operation succeeded".to_owned())
        } else if let Some(why) = undecided {
            (Validity::Unknown, why)
        } else if checked == 0 {
            (Validity::Valid, "nothing was read, so nothing can be wrong".to_owned())
        } else {
            (Validity::Valid, promise.to_owned())
        };
        let remark = remark.map(|remark| format!("; {remark}")).unwrap_or_default();
        let summary = format!("{result}{remark}; {checked} of {} operations checked", history.len());
        anomalies.sort_by_key(|(anomaly, _)| (anomaly.name, anomaly.operations.len()));
        let (anomalies, diagnoses) = anomalies.into_iter().unzip();
        (Analysis { validity, checked, summary, anomalies, counts }, diagnoses)
    }
}
