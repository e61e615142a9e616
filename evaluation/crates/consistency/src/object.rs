//! Splits a history into the operations on each object, which is what a checker sees.

use std::{cell::RefCell, collections::HashMap};

use serde_json::Value;

use crate::{
    Diagnosis, History, LostWrite, Model, Operation,
    history::{NONE, Op},
    value::{Interner, brief, show},
};

/// An operation does not belong to the model, or has a value of the wrong shape.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}{problem}: {operation}", line.map(|line| format!("line {line}: ")).unwrap_or_default())]
pub struct CheckError {
    /// What is wrong.
    pub problem: String,
    /// The operation.
    pub operation: Box<Operation>,
    /// Its last line, if the history is from a file.
    pub line: Option<u32>,
}

/// The operations with one key.
pub(crate) struct Object<'h> {
    pub history: &'h History,
    /// In the order of their invocations.
    pub ops: Vec<&'h Op>,
    key: Option<Value>,
    /// Whether values are the pairs `[key value]` of `jepsen.independent`.
    has_tuples: bool,
    /// By invocation. One large read may be part of thousands of anomalies.
    shown: RefCell<HashMap<u32, Operation>>,
}

impl<'h> Object<'h> {
    pub fn all(history: &'h History, model: Model) -> Result<Vec<Self>, CheckError> {
        let whole =
            Self { history, ops: Vec::new(), key: None, has_tuples: false, shown: RefCell::default() };
        if let Some(op) = history.ops.iter().find(|op| !model.functions().contains(&history.f(op))) {
            let fits =
                |other: &Model| history.ops.iter().all(|op| other.functions().contains(&history.f(op)));
            let fitting: Vec<_> = Model::ALL.iter().copied().filter(fits).map(Model::name).collect();
            let hint =
                if fitting.is_empty() { String::new() } else { format!(" (try {})", fitting.join(" or ")) };
            let (f, known) = (brief(history.f(op)), model.functions().join(", "));
            return Err(whole.error(op, format!("the model {model} has {known}, but no `{f}`{hint}")));
        }
        if model.has_transactions() {
            return Ok(vec![Self { ops: history.ops.iter().collect(), ..whole }]);
        }
        if let Some(op) = history.ops.first().filter(|_| history.lacks_invocations) {
            return Err(whole.error(op, format!("the model {model} needs invocations, and there are none")));
        }
        let mut tuple_keys = Interner::default();
        let tuples: Option<Vec<u32>> =
            history.ops.iter().map(|op| Some(tuple_keys.number(&tuple_key(history, op)?))).collect();
        let keys = if tuples.is_some() { &tuple_keys.all } else { &history.keys.all };
        let object = |key| Self {
            history,
            ops: Vec::new(),
            key,
            has_tuples: tuples.is_some(),
            shown: RefCell::default(),
        };
        let mut objects: Vec<_> = keys.iter().cloned().map(Some).chain([None]).map(object).collect();
        for (at, op) in history.ops.iter().enumerate() {
            let key = tuples.as_ref().map_or(op.key, |keys| keys[at]);
            objects[keys.len().min(key as usize)].ops.push(op);
        }
        objects.retain(|object| !object.ops.is_empty());
        Ok(objects)
    }

    pub fn f(&self, op: &Op) -> &'h str {
        self.history.f(op)
    }

    pub fn argument(&self, op: &Op) -> Value {
        let mut value = self.history.argument(op);
        if self.has_tuples { value[1].take() } else { value }
    }

    /// What a successful operation returned. Some clients leave out the key that the invocation has.
    pub fn result(&self, op: &Op) -> Value {
        match self.history.result(op) {
            Value::Array(mut pair)
                if self.has_tuples && pair.len() == 2 && pair.first() == self.key.as_ref() =>
            {
                pair[1].take()
            }
            value => value,
        }
    }

    /// ` of key 3`, if it has a key.
    pub fn of_key(&self) -> String {
        self.key.as_ref().map(|key| format!(" of key {}", show(key))).unwrap_or_default()
    }

    /// An operation as users see it.
    pub fn show(&self, op: &Op) -> Operation {
        self.shown.borrow_mut().entry(op.begin).or_insert_with(|| self.describe(op)).clone()
    }

    fn describe(&self, op: &Op) -> Operation {
        let history = self.history;
        let f = history.f(op);
        let is_read = matches!(f, "read" | "get" | "dequeue" | "drain" | "generate");
        let value = if is_read || f == "txn" { self.result(op) } else { self.argument(op) };
        let key = self.key.as_ref().or(history.keys.all.get(op.key as usize));
        let key = key.map(|key| format!(" key {}", show(key))).unwrap_or_default();
        let text = match (is_read, op.is_ok()) {
            (true, true) => format!("{f}{key} → {value}"),
            (true, false) => format!("{f}{key}"),
            (false, _) if key.is_empty() => format!("{f} {value}"),
            (false, _) => format!("{f}{key}: {value}"),
        };
        let [start, end] = op.times();
        Operation {
            process: history.process(op),
            node: history.node(op).map(brief),
            text: brief(&text),
            outcome: op.outcome,
            start,
            end,
            start_index: op.begin.into(),
            end_index: (op.end != NONE).then_some(op.end.into()),
        }
    }

    pub fn error(&self, op: &Op, problem: impl Into<String>) -> CheckError {
        let event = if op.is_ok() { op.end } else { op.begin };
        let line = self.history.lines.get(event as usize).copied();
        CheckError { problem: problem.into(), operation: Box::new(self.show(op)), line }
    }
}

/// The key of an invocation, if its value can be a pair `[key value]`. That of a plain read is no pair, and that of a
/// plain `cas` has no pair within, so a history is only taken for one with pairs if it cannot be anything else.
fn tuple_key(history: &History, op: &Op) -> Option<Value> {
    let Value::Array(pair) = history.argument(op) else { return None };
    let [key, value] = <[Value; 2]>::try_from(pair).ok()?;
    (op.key == NONE && (history.f(op) != "cas" || value.is_array())).then_some(key)
}

impl Diagnosis {
    /// These answers are wrong, and this write is gone. Only an acknowledged one counts as lost.
    pub(crate) fn new<'h>(
        object: &Object,
        answers: impl IntoIterator<Item = &'h Op>,
        write: Option<&Op>,
    ) -> Self {
        let write = write.filter(|write| write.is_ok());
        let lost_write =
            write.map(|write| LostWrite { start_index: write.begin.into(), f: object.f(write).to_owned() });
        let wrong_answers = answers.into_iter().filter(|op| op.is_ok()).map(|op| object.show(op)).collect();
        Self { variant: None, lost_write, wrong_answers }
    }
}
