//! What HTTP requests record beside the history: `timings.csv`, `matches.csv` and `flows.bin`.

use std::{collections::BTreeMap, path::Path};

pub use loadgen_cluster::requests::{RuleMatches, Timing, Traffic};
use loadgen_scenario::Scenario;

use crate::{
    Bounds, Operation, Operations, RecordError, file,
    properties::{Modality, Property, Source},
    rows,
    statuses::{self, StatusCount},
    table::{Storage, Table},
};

/// No count is higher, so that sums cannot overflow.
const MAX_COUNT: u64 = 1 << 50;

impl rows::Row for Timing {
    const MAX_ROWS: usize = 2 * loadgen_scenario::OperationId::MAX_OWN;
    const MAX_BYTES: u64 = 4 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        let counts = [
            self.responses,
            self.sent_bytes,
            self.received_bytes,
            self.connections,
            self.repeats,
            self.unread,
            self.rejected_with_cookies,
        ];
        let times = self.means_ms().map(|ms| if ms >= 0.0 { ms as u64 } else { u64::MAX });
        counts.into_iter().chain(times).try_for_each(|figure| bounds.most("a figure", figure, MAX_COUNT))
    }
}

impl rows::Row for RuleMatches {
    const MAX_ROWS: usize = 10_000;
    const MAX_BYTES: u64 = 4 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("a count", self.matched.max(self.unmatched), MAX_COUNT)
    }
}

/// Reads the figures in a folder. They are empty without HTTP templates.
///
/// # Errors
/// If a file is there and cannot be read.
pub fn read(folder: &Path) -> Result<Traffic, RecordError> {
    Ok(Traffic {
        timings: rows::read_optional(&folder.join(file::TIMINGS))?,
        matches: rows::read_optional(&folder.join(file::MATCHES))?,
    })
}

/// Writes the sum of these into a folder.
///
/// # Errors
/// If a file cannot be written.
pub fn write(folder: &Path, parts: &[Traffic]) -> Result<(), RecordError> {
    let mut timings = BTreeMap::<_, Timing>::new();
    for one in parts.iter().flat_map(|part| &part.timings) {
        timings.entry(&one.operation).and_modify(|sum| sum.merge(one)).or_insert_with(|| one.clone());
    }
    let mut matches = BTreeMap::new();
    for one in parts.iter().flat_map(|part| &part.matches) {
        let none = || RuleMatches { matched: 0, unmatched: 0, ..one.clone() };
        let sum = matches.entry((&one.operation, one.rule)).or_insert_with(none);
        sum.matched += one.matched;
        sum.unmatched += one.unmatched;
    }
    rows::write_optional(&folder.join(file::TIMINGS), &Vec::from_iter(timings.into_values()))?;
    rows::write_optional(&folder.join(file::MATCHES), &Vec::from_iter(matches.into_values()))
}

/// An undecided property for each request whose successes may be none: no response met its rule for success, or that rule
/// only accepted refusals.
pub(crate) fn doubts(traffic: &Traffic, statuses: &[StatusCount]) -> Vec<Property> {
    let refusals = statuses::warning(statuses).map(|why| format!("{why}; if that is intended, use `expect`"));
    let doubt = |rule: &RuleMatches| {
        let why = rule.doubt().or_else(|| refusals.clone().filter(|_| rule.matched > 0))?;
        let property = Property::new(Source::Response, rule.operation.clone(), Modality::Sometimes);
        Some(Property { undecided: true, detail: Some(why), ..property })
    };
    let mut doubts = Vec::from_iter(traffic.matches.iter().filter_map(doubt));
    doubts.dedup_by(|a, b| a.name == b.name);
    doubts
}

/// Whether the run has ended before this flow.
pub fn is_cut_off(flow: &Operation) -> bool {
    flow.sent_ns().is_some() && flow.done_ns().is_none()
}

/// The flows in a run's `flows.bin` or `flow-durations.bin`.
///
/// # Errors
/// If their file is there and cannot be read.
pub fn read_flows(
    path: &Path,
    scenario: &Scenario,
    storage: &Storage,
) -> Result<Table<Operation>, RecordError> {
    let mut flows = Table::new(storage);
    if path.metadata().is_ok_and(|about| about.len() > 0) {
        for flow in Operations::open(path, scenario.operation_names())? {
            flows.push(flow?);
        }
    }
    Ok(flows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_for_success_must_match_something_other_than_refusals() {
        let doubt = |matched, unmatched, status| {
            let operation = || "a".to_owned();
            let matches = vec![RuleMatches { operation: operation(), rule: 0, matched, unmatched }];
            let statuses = [StatusCount { operation: operation(), status, count: 9 }];
            doubts(&Traffic { matches, ..Traffic::default() }, &statuses).pop()?.detail
        };
        assert!(doubt(0, 9, 200).unwrap().contains("client.http.a.responses[0] never matched"));
        assert!(doubt(9, 0, 401).unwrap().contains("only answered 401"));
        assert!(doubt(9, 0, 404).unwrap().contains("only answered 404"));
        // In the last case, the requests have failed.
        assert_eq!([doubt(9, 0, 302), doubt(1, 8, 200), doubt(0, 0, 404)], [None, None, None]);
    }
}
