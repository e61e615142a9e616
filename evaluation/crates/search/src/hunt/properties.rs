//! The user's own properties over all runs of a hunt.

use std::collections::BTreeMap;

use loadgen_record::properties::{MAX_ROWS, Modality, Property, Source, Status};
use serde::{Serialize, Serializer};

/// The sums of each property. Counter-examples stay with their runs.
#[derive(Debug, Default)]
pub(crate) struct Totals(BTreeMap<(Source, String, Modality), Property>);

impl Totals {
    pub(crate) fn add(&mut self, properties: &[Property]) {
        for one in properties {
            let key = (one.source, one.name.clone(), one.kind);
            if let Some(total) = self.0.get_mut(&key) {
                total.passes += one.passes;
                total.failures += one.failures;
                total.ignored += one.ignored;
                total.undecided &= one.undecided;
            } else if self.0.len() < MAX_ROWS {
                self.0.insert(key, one.clone());
            }
        }
    }

    pub(crate) fn with(&self, status: Status) -> impl Iterator<Item = &Property> {
        self.0.values().filter(move |one| one.status() == status)
    }

    /// The sources of the rules that could have failed and did not, apart from those for single answers.
    pub(crate) fn examined_by(&self) -> impl Iterator<Item = Source> {
        let can_fail = |one: &&Property| !matches!(one.kind, Modality::Sometimes | Modality::Reachable);
        let passed = self.0.values().filter(can_fail).filter(|one| one.passes > 0);
        passed.map(|one| one.source).filter(|source| *source != Source::Response)
    }

    /// An operation with a rule for its answers, if none of them ever got one.
    pub(crate) fn unanswered(&self) -> Option<&str> {
        let mut rules =
            self.0.values().filter(|one| one.source == Source::Response && one.kind != Modality::Sometimes);
        let first = rules.clone().next()?;
        rules.all(|one| one.passes == 0).then_some(&first.name)
    }
}

impl Serialize for Totals {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.values().map(|one| {
            let Property { source, name, kind, passes, failures, .. } = one;
            serde_json::json!({
                "source": source, "name": name, "kind": kind, "result": one.status(), "passes": passes, "failures": failures,
            })
        }))
    }
}
