//! `rw-register`: transactions on registers.

use serde_json::json;

use super::{spec::*, transactions};
use crate::OperationKind::Txn;

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "rw-register",
    functions: &[Function::new("txn", Txn, 1).with(|draw| transactions::steps(draw, "w")).conditional()],
    is_initial: |_, read| read[0][0] == "r" && read[0][2].is_null(),
    trial: |_| {
        transactions::trial(json!(2), |read| {
            json!([["w", 0, 1], ["w", 0, 2], ["r", 0, read], ["r", 1, null]])
        })
    },
    ..transactions::SPEC
};
