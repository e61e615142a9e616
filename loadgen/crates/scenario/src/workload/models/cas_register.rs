//! `cas-register`: linearizable registers.

use serde_json::json;

use super::spec::*;
use crate::OperationKind::{Cas, Read, Write};

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "cas-register",
    functions: &[
        Function::new("read", Read, 2),
        Function::new("write", Write, 1).with(|draw| json!(draw.op + 1)),
        // Nobody writes 0. The generator replaces it once it knows a value of the key.
        Function::new("cas", Cas, 1).with(|draw| json!([0, draw.op + 1])).conditional(),
    ],
    settings: &["keys", "operations_per_key"],
    objects: Objects::Keys,
    has_linearizable_keys: true,
    trial: |_| {
        vec![
            accepted("write", 1),
            returns("read", 1),
            accepted("cas", [1, 2]),
            declined("cas", [1, 3]),
            returns("read", 2),
        ]
    },
    ..ModelSpec::DEFAULT
};
