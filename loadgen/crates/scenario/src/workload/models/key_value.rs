//! `key-value`: linearizable strings.

use serde_json::Value;

use super::spec::*;
use crate::OperationKind::{Append, Get, Put};

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "key-value",
    functions: &[
        Function::new("get", Get, 3),
        Function::new("put", Put, 1).with(piece),
        Function::new("append", Append, 2).with(piece),
    ],
    probe: Some(Get),
    settings: &["keys", "operations_per_key"],
    objects: Objects::Keys,
    has_linearizable_keys: true,
    is_initial: |_, read| read.is_null() || read == "",
    trial: |_| vec![accepted("put", "a;"), accepted("append", "b;"), returns("get", "a;b;")],
    ..ModelSpec::DEFAULT
};

fn piece(draw: &mut Draw) -> Value {
    format!("x{};", draw.op).into()
}
