//! `counter`: a number that only grows.

use super::spec::*;
use crate::OperationKind::{Add, Read};

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "counter",
    functions: &[
        Function::new("read", Read, 1),
        Function::new("add", Add, 1).with(|draw| draw.amount().into()),
    ],
    is_initial: |_, read| read.is_null() || read.as_f64() == Some(0.0),
    trial: |_| vec![accepted("add", 2), accepted("add", 3), returns("read", 5)],
    ..ModelSpec::DEFAULT
};
