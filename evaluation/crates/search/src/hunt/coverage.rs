//! Which types of faults took effect on which members.

use std::collections::{BTreeMap, BTreeSet};

use evaluation_report::table::{Column, Table};
use loadgen_scenario::MemberInfo;
use maud::Html;
use serde::Serialize;

use crate::hunt::{outcome::Hit, strategy::Knowledge};

const KILLS: [&str; 2] = ["kill", "power_cut"];

/// The members at which faults are drawn.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Coverage(Vec<MemberCoverage>);

#[derive(Debug, Serialize)]
struct MemberCoverage {
    /// As a scenario names it.
    member: String,
    #[serde(skip)]
    label: String,
    /// Each type that applies, and how often it took effect.
    faults: BTreeMap<&'static str, u64>,
    /// Those that did so in a decided run. Only they count for a pass.
    #[serde(skip)]
    decided: BTreeSet<String>,
    /// Whether its absence has changed an answer or a check; `None` if it was never away for long enough.
    exercised: Option<bool>,
}

impl MemberCoverage {
    fn was_killed(&self) -> bool {
        KILLS.iter().any(|kind| self.decided.contains(*kind))
    }

    /// `-` marks a type that does not apply.
    fn cell(&self, kind: &str) -> String {
        self.faults.get(kind).map_or("-".to_owned(), u64::to_string)
    }
}

impl Coverage {
    pub(crate) fn new(Knowledge { inventory, kinds, settings, .. }: &Knowledge) -> Self {
        let of = |info: &MemberInfo| {
            let kinds = kinds.iter().filter(|kind| inventory.obstacle(kind, info).is_none());
            let kinds = kinds.filter(|kind| settings.shard.owns_fault(kind, &info.member));
            let faults = kinds.map(|kind| (kind.name(), 0)).collect();
            MemberCoverage {
                member: info.member.to_string(),
                label: info.label.clone(),
                faults,
                decided: BTreeSet::new(),
                exercised: None,
            }
        };
        let targets = inventory.members().iter().filter(|info| inventory.is_target(info));
        Self(targets.map(of).filter(|one| !one.faults.is_empty()).collect())
    }

    pub(crate) fn add(&mut self, hit: &Hit, is_decided: bool) {
        for one in self.0.iter_mut().filter(|one| hit.members.contains(&one.member)) {
            let Some(count) = one.faults.get_mut(&*hit.kind) else { continue };
            *count += 1;
            one.decided.extend(is_decided.then(|| hit.kind.clone()));
        }
    }

    /// The members that no decided run has killed.
    pub(crate) fn never_killed(&self) -> Vec<&str> {
        let spared = self.0.iter().filter(|one| !one.was_killed());
        spared.map(|one| &*one.label).collect()
    }

    /// Leaves out the members that can no longer take a fault, such as jobs that have ended.
    pub(crate) fn restrict(&mut self, known: &Knowledge) {
        let left = Self::new(known);
        self.0.retain(|one| left.0.iter().any(|other| other.member == one.member));
    }

    /// Takes note of whether the absence of a service was noticed.
    pub(crate) fn note_absence(&mut self, service: &str, was_noticed: bool) {
        if let Some(one) = self.0.iter_mut().find(|one| one.member == service) {
            one.exercised = one.exercised.max(Some(was_noticed));
        }
    }

    /// The services whose absence has changed nothing.
    pub(crate) fn unexercised(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|one| one.exercised == Some(false)).map(|one| &*one.label)
    }

    pub(crate) fn kinds(&self) -> BTreeSet<&'static str> {
        self.0.iter().flat_map(|one| one.faults.keys().copied()).collect()
    }

    /// The members that no decided run has killed or, if they cannot be killed, hit at all.
    pub(crate) fn missed(&self) -> Vec<&str> {
        let is_missed = |one: &&MemberCoverage| match KILLS.iter().any(|kind| one.faults.contains_key(kind)) {
            true => !one.was_killed(),
            false => one.decided.is_empty(),
        };
        self.0.iter().filter(is_missed).map(|one| &*one.label).collect()
    }

    /// How many types of faults took effect in a decided run, and how many apply.
    pub(crate) fn types(&self) -> (usize, usize) {
        let kinds = self.kinds();
        (
            kinds.iter().filter(|kind| self.0.iter().any(|one| one.decided.contains(**kind))).count(),
            kinds.len(),
        )
    }

    pub(crate) fn html(&self) -> Html {
        let row = |kind: &'static str| {
            [kind.to_owned()].into_iter().chain(self.0.iter().map(move |one| one.cell(kind)))
        };
        let table = Table::default().columns(Column::Short, ["fault"]);
        let table = table.columns(Column::Number, self.0.iter().map(|one| &one.label));
        table.rows(self.kinds().into_iter().map(row)).html("Faults by member")
    }

    /// A table with a row for each type, and a column for each member.
    pub(crate) fn table(&self) -> Vec<String> {
        let kinds = self.kinds();
        let Some(width) = kinds.iter().map(|kind| kind.len()).max() else { return Vec::new() };
        let row = |head: &str, cell: &dyn Fn(&MemberCoverage) -> String| {
            let cells = self.0.iter().map(|one| format!("{:>1$}", cell(one), one.label.len().max(3)));
            format!("{head:width$}  {}", Vec::from_iter(cells).join("  "))
        };
        let counts = |kind: &str| row(kind, &|one| one.cell(kind));
        std::iter::once(row("", &|one| one.label.clone())).chain(kinds.into_iter().map(counts)).collect()
    }
}
