//! `list-append`: transactions on lists.

use serde_json::json;

use super::{spec::*, transactions};
use crate::OperationKind::Txn;

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "list-append",
    functions: &[Function::new("txn", Txn, 1).with(|draw| transactions::steps(draw, "append")).conditional()],
    is_initial: |_, read| read[0][0] == "r" && is_empty(&read[0][2]),
    trial: |_| {
        transactions::trial(json!([1, 2]), |read| json!([["append", 0, 1], ["append", 0, 2], ["r", 0, read]]))
    },
    ..transactions::SPEC
};
