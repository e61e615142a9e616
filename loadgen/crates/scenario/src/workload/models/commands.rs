//! `commands`: the user's own programs, and no requests.

use super::spec::*;

pub(super) const SPEC: ModelSpec = ModelSpec { name: "commands", probe: None, ..ModelSpec::DEFAULT };
