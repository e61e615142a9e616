//! What the workloads with transactions share.

use rand::RngExt as _;
use serde_json::{Value, json};

use super::spec::*;
use crate::OperationKind::Txn;

pub(super) const SPEC: ModelSpec = ModelSpec {
    probe: Some(Txn),
    settings: &["keys", "operations_per_key", "isolation"],
    operations_per_key: 32,
    objects: Objects::Transactions,
    ..ModelSpec::DEFAULT
};

/// Draws reads, and writes that have this name.
pub(super) fn steps(draw: &mut Draw, write: &str) -> Value {
    (0..draw.rng.random_range(1..=MAX_STEPS))
        .map(|step| match (draw.key(), draw.rng.random()) {
            (key, true) => json!([write, key, draw.op * MAX_STEPS + step]),
            (key, false) => json!(["r", key, null]),
        })
        .collect()
}

/// One transaction, whose `steps` are sent with `null` for the value that it must `read`.
pub(super) fn trial(read: Value, steps: fn(Value) -> Value) -> Vec<TrialStep> {
    vec![TrialStep { argument: steps(Value::Null), ..returns("txn", steps(read)) }]
}
