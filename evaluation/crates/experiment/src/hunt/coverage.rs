//! Which types of faults took effect on which members.

use std::collections::BTreeMap;

use loadgen_scenario::{Inventory, MemberInfo, fault::FaultKind};
use serde::Serialize;

use super::attempt::Hit;

/// The members at which faults are drawn.
#[derive(Debug, Default, Serialize)]
pub(super) struct Coverage(Vec<MemberCoverage>);

#[derive(Debug, Serialize)]
struct MemberCoverage {
    /// As a scenario names it.
    member: String,
    #[serde(skip)]
    label: String,
    /// Each type that applies, and how often it took effect in a decided run.
    faults: BTreeMap<&'static str, u64>,
}

impl Coverage {
    pub(super) fn new(inventory: &Inventory, kinds: &[FaultKind]) -> Self {
        let of = |info: &MemberInfo| {
            let kinds = kinds.iter().filter(|kind| inventory.obstacle(kind, info).is_none());
            let faults = kinds.map(|kind| (kind.name(), 0)).collect();
            MemberCoverage { member: info.member.to_string(), label: info.label.clone(), faults }
        };
        let targets = inventory.members().iter().filter(|info| inventory.is_target(info));
        Self(targets.map(of).filter(|one| !one.faults.is_empty()).collect())
    }

    pub(super) fn add(&mut self, hit: &Hit) {
        let members = self.0.iter_mut().filter(|one| hit.members.contains(&one.member));
        members.filter_map(|one| one.faults.get_mut(&*hit.kind)).for_each(|count| *count += 1);
    }

    /// The members on which no fault took effect.
    pub(super) fn missed(&self) -> Vec<&str> {
        self.0
            .iter()
            .filter(|one| one.faults.values().all(|count| *count == 0))
            .map(|one| &*one.label)
            .collect()
    }

    /// A table with a row for each type, and a column for each member. `-` marks a type that does not apply.
    pub(super) fn table(&self) -> Vec<String> {
        let mut kinds = Vec::from_iter(self.0.iter().flat_map(|one| one.faults.keys().copied()));
        kinds.sort_unstable();
        kinds.dedup();
        let width = kinds.iter().map(|kind| kind.len()).max().unwrap_or_default();
        let row = |head: &str, cell: &dyn Fn(&MemberCoverage) -> String| {
            let cells = self.0.iter().map(|one| format!("{:>1$}", cell(one), one.label.len().max(3)));
            format!("{head:width$}  {}", Vec::from_iter(cells).join("  "))
        };
        let counts =
            |kind: &str| row(kind, &|one| one.faults.get(kind).map_or("-".to_owned(), u64::to_string));
        std::iter::once(row("", &|one| one.label.clone())).chain(kinds.into_iter().map(counts)).collect()
    }
}
