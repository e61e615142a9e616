//! `unique-ids`: a generator of IDs.

use super::spec::*;
use crate::OperationKind::Get;

pub(super) const SPEC: ModelSpec = ModelSpec {
    name: "unique-ids",
    functions: &[Function::new("generate", Get, 1)],
    probe: Some(Get),
    ending: Ending::Probe,
    is_initial: |_, _| true,
    trial: |_| vec![accepted("generate", ()); 2],
    ..ModelSpec::DEFAULT
};
