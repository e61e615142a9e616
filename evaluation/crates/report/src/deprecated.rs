//! The fields of `summary.json` and the columns of `failover.csv` that only the first release had. Scripts may still read
//! them, so they follow today's.

use std::collections::{BTreeMap, BTreeSet};

use evaluation_analysis::{
    assessment::Assessment,
    failover::Gap,
    released::{Gaps, gaps},
};
use evaluation_run::RunDirectory;
use loadgen_scenario::{
    OperationKind::{self, Discover, Grant, Register, Seal, View},
    client::OperationNames,
};
use serde::Serialize;

use crate::summary::{
    AddedFields, ExtendedFault, ExtendedSummary, Fault, Instants, Kind, OverFaults, Summary, rounded,
};

/// The operations of the first release.
const OPERATIONS: [OperationKind; 5] = [Register, Seal, Discover, View, Grant];

/// The columns of `failover.csv`.
pub(crate) fn header() -> impl Iterator<Item = String> {
    let all = ["ms", "open_ended", "resolution_ms"].map(|column| format!("unavailable_{column}"));
    all.into_iter().chain(OPERATIONS.map(|kind| format!("unavailable_{}_ms", kind.name())))
}

/// Their cells.
pub(crate) fn cells(gaps: &Gaps, names: OperationNames) -> impl Iterator<Item = String> {
    let number = |ms: Option<f64>| ms.map_or_else(String::new, |ms| format!("{ms:.3}"));
    let all =
        [number(Some(gaps.longest.ms())), gaps.longest.open_ended.to_string(), number(gaps.resolution_ms)];
    let each = OPERATIONS.map(|kind| gaps.by_operation.get(&names.exactly(kind.name())?).map(Gap::ms));
    all.into_iter().chain(each.map(number))
}

#[derive(Serialize)]
struct FaultFields {
    #[serde(flatten)]
    today: ExtendedFault,
    unavailable_ms: f64,
    unavailable_open_ended: bool,
    unavailable_resolution_ms: Option<f64>,
    unavailable_by_operation_ms: BTreeMap<&'static str, f64>,
}

#[derive(Serialize)]
struct KindFields {
    #[serde(flatten)]
    today: Kind,
    unavailable_ms: OverFaults,
    unavailable_resolution_ms: Option<f64>,
}

/// The text of `summary.json`: the [`Summary`] with the deprecated fields.
pub fn summary_json(run: &RunDirectory, assessment: &Assessment) -> String {
    summary_with(run, assessment, &gaps(run, &assessment.failovers))
}

pub(crate) fn summary_with(run: &RunDirectory, assessment: &Assessment, gaps: &[Gaps]) -> String {
    let all = assessment.failovers.iter().zip(gaps);
    // An untrusted run may repeat a fault thousands of times, which must not multiply its evidence.
    let mut listed = BTreeSet::new();
    let mut evidence =
        |index| if listed.insert(index) { run.evidence.of(index).to_vec() } else { Vec::new() };
    let faults = all.clone().map(|(fault, gaps)| FaultFields {
        today: ExtendedFault {
            figures: Fault::of(fault, run),
            instants: Instants::of(fault),
            evidence: evidence(fault.index),
        },
        unavailable_ms: rounded(gaps.longest.ms()),
        unavailable_open_ended: gaps.longest.open_ended,
        unavailable_resolution_ms: gaps.resolution_ms.map(rounded),
        unavailable_by_operation_ms: (gaps.by_operation.iter())
            .map(|(kind, gap)| (run.scenario.operation_name(*kind), rounded(gap.ms())))
            .collect(),
    });
    let kinds = assessment.kinds.iter().map(|kind| {
        let own = all.clone().filter(|(fault, _)| fault.kind == kind.kind).map(|(_, gaps)| gaps);
        let length = |gaps: &Gaps| if gaps.longest.open_ended { f64::INFINITY } else { gaps.longest.ms() };
        KindFields {
            today: Kind::of(kind, run, &assessment.failovers),
            unavailable_ms: OverFaults::of(&own.clone().map(length).collect()),
            unavailable_resolution_ms: own
                .filter_map(|gaps| gaps.resolution_ms)
                .reduce(f64::max)
                .map(rounded),
        }
    });
    let summary = Summary::with(run, assessment, faults.collect(), kinds.collect());
    crate::summary::to_json(&ExtendedSummary { summary, added: AddedFields::of(run, assessment) })
}
