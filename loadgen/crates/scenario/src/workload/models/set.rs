//! `set`: a set that keeps its elements.

use super::spec::*;
use crate::OperationKind::{Add, Read};

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "set",
    functions: &[Function::new("read", Read, 1), Function::new("add", Add, 9).with(|draw| draw.op.into())],
    settings: &["linearizable"],
    reads_all_elements: true,
    is_initial: |_, read| is_empty(read),
    trial: |_| vec![accepted("add", 1), returns("read", [1])],
    ..ModelSpec::DEFAULT
};
