//! `bank`: accounts with a constant total.

use rand::RngExt as _;
use serde_json::{Value, json};

use super::spec::*;
use crate::OperationKind::{Read, Transfer};

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "bank",
    functions: &[
        Function::new("read", Read, 1),
        Function::new("transfer", Transfer, 1).with(transfer).conditional(),
    ],
    settings: &["accounts", "total"],
    setup: Some(balances),
    is_initial,
    trial,
    ..ModelSpec::DEFAULT
};

fn transfer(draw: &mut Draw) -> Value {
    let accounts = draw.workload.accounts;
    let from = draw.rng.random_range(0..accounts);
    let to = (from + draw.rng.random_range(1..accounts)) % accounts;
    json!({ "from": from, "to": to, "amount": draw.amount() })
}

fn balances(&Workload { accounts, total, .. }: &Workload) -> Value {
    (0..accounts).map(|id| (id.to_string(), total / accounts + u32::from(id < total % accounts))).collect()
}

fn is_initial(workload: &Workload, read: &Value) -> bool {
    let total: Option<f64> = read.as_object().and_then(|all| all.values().map(Value::as_f64).sum());
    total == Some(workload.total.into())
}

fn trial(workload: &Workload) -> Vec<TrialStep> {
    let mut after = balances(workload);
    for (account, change) in [("0", -1), ("1", 1)] {
        after[account] = json!(after[account].as_i64().unwrap_or_default() + change);
    }
    vec![
        accepted("transfer", json!({ "from": 0, "to": 1, "amount": 1 })),
        declined("transfer", json!({ "from": 0, "to": 1, "amount": workload.total + 1 })),
        returns("read", after),
    ]
}
