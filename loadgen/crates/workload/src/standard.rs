//! The operations of Jepsen's standard workloads. Each depends on its number and its seed alone, so that any number of
//! generators draw the same ones.

use loadgen_scenario::{
    Load, OperationKind,
    custom::{Model, Workload},
};
use loadgen_systems::custom::Op;
use rand::{Rng, RngExt as _, seq::IndexedRandom as _};
use serde_json::{Map, Value, json};

use crate::Planned;

/// After this many operations, reads of a set get rarer.
const SMALL_SET: f64 = 2000.0;
/// The maximum of an addition to a counter, and of a transfer.
const MAX_AMOUNT: u32 = 5;
/// The maximum number of reads and appends in a transaction.
const MAX_STEPS: u64 = 4;
/// A token that never holds the lock.
const NO_TOKEN: u64 = 0;

/// Draws the key and the argument of an operation.
pub(crate) fn draw(workload: &Workload, Planned { op, kind, .. }: Planned, rng: &mut impl Rng) -> Op {
    let Workload { model, keys, operations_per_key, accounts, .. } = *workload;
    let uses = if model.has_transactions() { op * (MAX_STEPS + 1) / 2 } else { op };
    let generation =
        if model == Model::Load { 0 } else { uses / u64::from(operations_per_key) / u64::from(keys) };
    let first = (generation * u64::from(keys)) as u32;
    let write = if model == Model::RwRegister { "w" } else { "append" };
    let value = match (kind, model) {
        (OperationKind::Add, Model::Queue) | (OperationKind::Cas, Model::Mutex) => json!(op + 1),
        (_, Model::Mutex) => json!(NO_TOKEN),
        (OperationKind::Write, Model::Load) | (OperationKind::Add, Model::Set) => json!(op),
        (OperationKind::Write, _) => json!(op + 1),
        // Nobody writes 0. The generator replaces it once it knows a value of the key.
        (OperationKind::Cas, _) => json!([0, op + 1]),
        (OperationKind::Put | OperationKind::Append, _) => json!(format!("x{op};")),
        (OperationKind::Add, _) => json!(rng.random_range(1..=MAX_AMOUNT)),
        (OperationKind::Transfer, _) => {
            let from = rng.random_range(0..accounts);
            let to = (from + rng.random_range(1..accounts)) % accounts;
            json!({ "from": from, "to": to, "amount": rng.random_range(1..=MAX_AMOUNT) })
        }
        (OperationKind::Txn, _) => (0..rng.random_range(1..=MAX_STEPS))
            .map(|step| match (first + rng.random_range(0..keys), rng.random()) {
                (key, true) => json!([write, key, op * MAX_STEPS + step]),
                (key, false) => json!(["r", key, null]),
            })
            .collect(),
        _ => Value::Null,
    };
    Op { f: model.function(kind), key: has_keys(model).then(|| first + rng.random_range(0..keys)), value }
}

/// Draws one of the requests of a named operation. Each has a key, and the number of its operation as its
/// value.
pub(crate) fn draw_named(
    workload: &Workload,
    requests: &[(&'static str, u32)],
    op: u64,
    rng: &mut impl Rng,
) -> Op {
    let drawn = requests.choose_weighted(rng, |(_, weight)| *weight).unwrap_or(&requests[0]);
    Op { f: drawn.0, key: Some(rng.random_range(0..workload.keys)), value: json!(op) }
}

/// Turns ever more reads of a growing set into adds. All reads together then grow with the square root of the number of
/// operations, instead of its square.
pub(crate) fn thin_reads(planned: Planned, rng: &mut impl Rng) -> Planned {
    let share = (SMALL_SET / planned.op.max(1) as f64).powf(1.5);
    if rng.random::<f64>() < share { planned } else { Planned { kind: OperationKind::Add, ..planned } }
}

fn has_keys(model: Model) -> bool {
    matches!(model, Model::CasRegister | Model::KeyValue | Model::Load)
}

/// The argument of `setup`: the balances of a bank.
pub fn setup(workload: &Workload) -> Op {
    let Workload { model, accounts, total, .. } = *workload;
    let balance =
        |account: u32| (account.to_string(), json!(total / accounts + u32::from(account < total % accounts)));
    let value = (model == Model::Bank).then(|| (0..accounts).map(balance).collect::<Map<_, _>>());
    Op { value: json!(value), ..Op::plain("setup") }
}

/// The operation that reads this key, or the only object; `None` if the workload has no such read.
pub fn read(model: Model, key: u32) -> Option<Op> {
    let value = if model.has_transactions() { json!([["r", key, null]]) } else { Value::Null };
    Some(Op { f: model.reading()?.name(), key: has_keys(model).then_some(key), value })
}

/// An operation that shows that a node works, and that leaves an empty system empty; `None` if nothing is checked.
pub fn probe(model: Model) -> Option<Op> {
    let value = json!((model == Model::Mutex).then_some(NO_TOKEN));
    read(model, 0).or(Some(Op { value, ..Op::plain(model.function(model.probe()?)) }))
}

/// An operation that the client implements, and that need not be recorded: a read, unless nothing is checked and the
/// load only writes.
#[doc(hidden)]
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
    let is_empty = |list: &Value| list.is_null() || *list == json!([]);
    match workload.model {
        Model::KeyValue => read.is_null() || read == "",
        Model::Set => is_empty(read),
        Model::Counter => read.is_null() || read.as_f64() == Some(0.0),
        Model::Bank => read.as_object().is_some_and(|all| {
            all.values().map(Value::as_f64).sum::<Option<f64>>() == Some(workload.total.into())
        }),
        Model::RwRegister => read[0][0] == "r" && read[0][2].is_null(),
        Model::UniqueIds | Model::Mutex => true,
        Model::ListAppend => read[0][0] == "r" && is_empty(&read[0][2]),
        _ => read.is_null(),
    }
}
