//! `load`: reads and writes, whose answers are not checked.

use super::spec::*;
use crate::OperationKind::{Read, Write};

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "load",
    functions: &[
        Function::new("read", Read, 1),
        Function::new("write", Write, 1).with(|draw| draw.op.into()),
    ],
    probe: None,
    settings: &["keys"],
    keys: 1000,
    objects: Objects::Keys,
    trial: |_| vec![accepted("write", 1), accepted("read", ())],
    ..ModelSpec::DEFAULT
};
