//! Collects what the checkers find.

use std::collections::BTreeMap;

use crate::{
    Analysis, Anomaly, Diagnosis, Edge, History, Isolation, Model, Operation, Validity, history::Op,
    object::Object,
};

/// Maximum number of counter-examples with one name. The others are counted.
const MAX_EXAMPLES: u64 = 3;
/// The same when all are to be listed.
const MAX_LISTED: u64 = 100_000;
/// The same for keys that are not linearizable, whose counter-examples may each take a search.
const MAX_SEARCHED: u64 = 200;

/// What the checkers have found so far.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub checked: u64,
    /// Why a part of the history cannot be judged.
    pub undecided: Option<String>,
    /// Something that the model allows, but that a user wants to know.
    pub remark: Option<String>,
    lists_all: bool,
    anomalies: Vec<Anomaly>,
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
            self.anomalies.push(Anomaly { name, explanation, operations, edges, diagnosis: diagnosis() });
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

    pub fn conclude(self, history: &History, model: Model, isolation: Isolation) -> Analysis {
        let Self { checked, undecided, remark, mut anomalies, counts, .. } = self;
        let promise = match model {
            Model::CasRegister | Model::KeyValue => "linearizable",
            Model::Set | Model::SetFull => "no element is lost",
            Model::Counter => "every read is within its bounds",
            Model::Bank => "every read has the right total",
            Model::ListAppend | Model::RwRegister => isolation.name(),
            Model::Queue => "no message is lost",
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
            (Validity::Unknown, "nothing was read".to_owned())
        } else {
            (Validity::Valid, promise.to_owned())
        };
        let remark = remark.map(|remark| format!("; {remark}")).unwrap_or_default();
        let summary = format!("{result}{remark}; {checked} of {} operations checked", history.len());
        anomalies.sort_by_key(|anomaly| (anomaly.name, anomaly.operations.len()));
        Analysis { validity, checked, summary, anomalies, counts }
    }
}
