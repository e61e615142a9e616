//! `mutex`: a lock.

use serde_json::json;

use super::spec::*;
use crate::OperationKind::{Cas, Put};

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "mutex",
    functions: &[
        Function::new("acquire", Cas, 3).with(|draw| json!(draw.op + 1)).conditional(),
        Function::new("release", Put, 1).with(|_| json!(NO_TOKEN)).conditional(),
    ],
    probe: Some(Put),
    ending: Ending::Probe,
    has_tokens: true,
    is_initial: |_, _| true,
    trial: |_| {
        vec![
            accepted("acquire", 1),
            declined("acquire", 2),
            declined("release", 2),
            accepted("release", 1),
            declined("release", 1),
            accepted("acquire", 3),
            accepted("release", 3),
        ]
    },
    ..ModelSpec::DEFAULT
};

/// A token that never holds the lock.
pub const NO_TOKEN: u64 = 0;
