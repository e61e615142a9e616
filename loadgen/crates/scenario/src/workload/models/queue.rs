//! `queue`: a queue that delivers every message.

use serde_json::json;

use super::spec::*;
use crate::OperationKind::{Add, Get};

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "queue",
    // Only messages that wait in the queue can be lost, so it grows.
    functions: &[
        Function::new("enqueue", Add, 3).with(|draw| json!(draw.op + 1)),
        Function::new("dequeue", Get, 2),
    ],
    probe: Some(Get),
    settings: &["duplicates"],
    ending: Ending::Drain,
    trial: |_| vec![accepted("enqueue", 1), returns("dequeue", 1), returns("dequeue", ())],
    ..ModelSpec::DEFAULT
};
