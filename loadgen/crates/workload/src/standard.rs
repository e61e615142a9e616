//! The operations of Jepsen's standard workloads. Each depends on its number and its seed alone, so that any number of
//! generators draw the same ones.

use loadgen_client::{Answered, Op, shown};
use loadgen_record::{Outcome, Reply};
use loadgen_scenario::{
    Load, OperationKind,
    workload::{Answer, Draw, Function, Model, ModelSpec, NO_TOKEN, Objects, Workload},
};
use rand::{Rng, RngExt as _, seq::IndexedRandom as _};
use serde_json::{Value, json};

use crate::Planned;

/// After this many operations, reads of a set get rarer.
const SMALL_SET: f64 = 2000.0;

/// The outcome for the history.
pub fn outcome(answered: Answered, op: &Op) -> Outcome {
    let reason = answered.error.as_deref().map(shown);
    match (answered.answer, reason) {
        (Answer::Ok, _) => {
            let has_result = Function::named(op.f).is_some_and(Function::has_result);
            Outcome::Ok(Reply::Value(if has_result { &answered.value } else { &op.value }.to_string()))
        }
        // The system has answered, so this is no outage.
        (Answer::Fail, None) if op.is_conditional() => Outcome::Ok(Reply::Refused),
        (Answer::Fail, reason) => Outcome::Failed(reason.unwrap_or_else(|| "no error was given".to_owned())),
        (Answer::Info, reason) => Outcome::Unknown(reason.unwrap_or_else(|| "no error was given".to_owned())),
    }
}

/// Draws the key and the argument of an operation.
pub(crate) fn draw(workload: &Workload, Planned { op, kind, .. }: Planned, rng: &mut impl Rng) -> Op {
    let model = workload.model;
    let mut draw = Draw { workload, op, rng };
    let value = ModelSpec::of(model).function(kind).map_or(Value::Null, |f| (f.argument)(&mut draw));
    Op { f: model.function(kind), key: has_keys(model).then(|| draw.key()), value }
}

/// Draws one of the requests of a named operation. Each has a key, and the number of its operation as its
/// value.
pub(crate) fn draw_named(keys: u32, requests: &[(&'static str, u32)], op: u64, rng: &mut impl Rng) -> Op {
    let drawn = requests.choose_weighted(rng, |(_, weight)| *weight).unwrap_or(&requests[0]);
    Op { f: drawn.0, key: Some(rng.random_range(0..keys)), value: json!(op) }
}

/// Turns ever more reads of a growing set into adds. All reads together then grow with the square root of the number of
/// operations, instead of its square.
pub(crate) fn thin_reads(planned: Planned, rng: &mut impl Rng) -> Planned {
    let share = (SMALL_SET / planned.op.max(1) as f64).powf(1.5);
    if rng.random::<f64>() < share { planned } else { Planned { kind: OperationKind::Add, ..planned } }
}

fn has_keys(model: Model) -> bool {
    ModelSpec::of(model).objects == Objects::Keys
}

/// The operation `setup`. Its argument is the initial state, such as the balances of a bank.
pub fn setup(workload: &Workload) -> Op {
    let value = ModelSpec::of(workload.model).setup.map_or(Value::Null, |state| state(workload));
    Op { value, ..Op::plain("setup") }
}

/// The operation that reads this key, or the only object; `None` if the workload has no such read.
pub fn read(model: Model, key: u32) -> Option<Op> {
    let is_transaction = ModelSpec::of(model).objects == Objects::Transactions;
    let value = if is_transaction { json!([["r", key, null]]) } else { Value::Null };
    Some(Op { f: model.function(model.reading()?), key: has_keys(model).then_some(key), value })
}

/// An operation that shows that a node works, and that leaves an empty system empty; `None` if nothing is checked.
pub fn probe(model: Model) -> Option<Op> {
    let value = json!(ModelSpec::of(model).has_tokens.then_some(NO_TOKEN));
    read(model, 0).or(Some(Op { value, ..Op::plain(model.function(model.probe()?)) }))
}

/// An operation that the client implements, and that need not be recorded: a read, unless nothing is checked and the
/// load only writes.
pub fn warm_up(model: Model, load: &Load) -> Op {
    probe(model).unwrap_or_else(|| match load.sends(OperationKind::Read) {
        true => Op { f: "read", key: Some(0), value: Value::Null },
        false => Op { f: "write", key: Some(0), value: json!(0) },
    })
}

/// The keys that an operation with this key and this argument, in JSON, may change.
pub fn written_keys(kind: OperationKind, key: Option<u32>, value: &str) -> Vec<u32> {
    match kind {
        OperationKind::Read | OperationKind::Get => Vec::new(),
        OperationKind::Txn => {
            let steps: Vec<(&str, u32, Value)> = serde_json::from_str(value).unwrap_or_default();
            steps.into_iter().filter(|(f, ..)| *f != "r").map(|(_, key, _)| key).collect()
        }
        _ => key.into_iter().collect(),
    }
}

/// Whether that is what [`probe`] returns before the load.
pub fn is_initial(workload: &Workload, read: &Value) -> bool {
    (ModelSpec::of(workload.model).is_initial)(workload, read)
}
