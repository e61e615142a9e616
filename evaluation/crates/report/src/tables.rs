//! The evidence for faults, the long waits and the errors as tables of text, the same in every format.

use std::cmp::Reverse;

use std::collections::BTreeMap;

use evaluation_analysis::{
    assessment::{Assessment, Tally},
    load::Period,
    waits::Wait,
};
use loadgen_record::{
    quantity::{rate, thousands},
    read::{ErrorCount, RunDirectory},
};
use loadgen_scenario::{Limit, OperationId, client::OperationNames};

use crate::{
    table::Table,
    words::{holds, time},
};

/// What the first faults did, at most so many.
pub fn evidence(run: &RunDirectory, most: usize) -> Table {
    let all: Vec<_> = run.evidence.descriptions().collect();
    Table::of(&["index", "fault", "evidence"], &all, most, |(index, fault, effects)| {
        vec![index.to_string(), fault.clone(), effects.clone()]
    })
}

/// The longest waits, at most so many. A row spans all waits that overlap, so its longest may have begun later.
pub fn waits(assessment: &Assessment, most: usize, names: OperationNames) -> Table {
    Table::of(
        &["max latency", "from", "to", "operations", "cause", "evidence"],
        &assessment.waits,
        most,
        |wait: &Wait| {
            vec![
                format!("{} ({})", time(wait.longest_ms), names.of(wait.operation)),
                format!("{:.3} s", wait.from_s),
                format!("{:.3} s", wait.to_s),
                thousands(wait.operations),
                wait.cause.words().to_owned(),
                wait.evidence.clone(),
            ]
        },
    )
}

/// How many long waits had each cause, the most frequent first: `the machine's disk 12, a fault 1`.
pub fn causes(assessment: &Assessment) -> String {
    let mut counts = BTreeMap::new();
    assessment.waits.iter().for_each(|wait| *counts.entry(wait.cause).or_insert(0) += 1);
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let counts = counts.into_iter().map(|(cause, count)| format!("{} {}", cause.words(), thousands(count)));
    counts.collect::<Vec<_>>().join(", ")
}

/// The most frequent errors, at most so many.
pub fn errors(assessment: &Assessment, most: usize, names: OperationNames) -> Table {
    let columns = &["operation", "outcome", "count", "first", "last", "example message"];
    Table::of(columns, &assessment.errors, most, |error: &ErrorCount| {
        vec![
            names.of(error.operation).to_owned(),
            error.outcome.name().to_owned(),
            thousands(error.count),
            format!("{:.3} s", error.first_s),
            format!("{:.3} s", error.last_s),
            error.example.clone(),
        ]
    })
}

/// The figures of one kind of request, or of all, after the warm-up.
pub(crate) struct Request<'a> {
    pub(crate) name: &'static str,
    /// The name, with a remark if it was only sent in the warm-up, as a login may be. Then the figures are of that.
    pub(crate) label: String,
    pub(crate) tally: &'a Tally,
    /// In words.
    pub(crate) throughput: String,
}

impl<'a> Request<'a> {
    pub(crate) fn of(assessment: &'a Assessment, kind: OperationId) -> Option<Self> {
        Some(Self::new(
            assessment.names.of(kind),
            assessment.load.by_operation.get(&kind)?,
            assessment.by_operation.get(&kind)?,
        ))
    }

    pub(crate) fn all(assessment: &'a Assessment) -> Self {
        Self::new("all", &assessment.load.all, &assessment.total)
    }

    fn new(name: &'static str, measured: &'a Period, total: &'a Tally) -> Self {
        match measured.due.offered == 0 && total.offered > 0 {
            true => Self {
                name,
                label: format!("{name} (in the warm-up)"),
                tally: total,
                throughput: "–".to_owned(),
            },
            false => Self {
                name,
                label: name.to_owned(),
                tally: &measured.due,
                throughput: rate(measured.throughput),
            },
        }
    }
}

/// Each kind of request, in the scenario's order.
pub(crate) fn requests<'a>(run: &RunDirectory, assessment: &'a Assessment) -> Vec<Request<'a>> {
    let mut all =
        Vec::from_iter(assessment.by_operation.keys().filter_map(|kind| Request::of(assessment, *kind)));
    in_order(run, &mut all, |request| request.name);
    all
}

/// What readers of such a table must know.
pub(crate) const ABOUT_REQUESTS: &str = "The warm-up is left out. Latency is that of the successful requests";

/// Sorts rows about requests or flows as the scenario has them.
pub(crate) fn in_order<T>(run: &RunDirectory, rows: &mut [T], name: impl Fn(&T) -> &str) {
    let order = run.scenario.operations_in_order();
    rows.sort_by_cached_key(|row| {
        order.iter().position(|kind| run.scenario.operation_name(*kind) == name(row))
    });
}

/// The limits on the request or flow of this name, with their results: `p99 < 200ms: met`.
pub(crate) fn limits_on(name: &str, run: &RunDirectory, assessment: &Assessment) -> String {
    let is_own =
        |limit: &&Limit| limit.operation.is_some_and(|kind| run.scenario.operation_name(kind) == name);
    let results = run.scenario.pass.limits.iter().filter(is_own).filter_map(|limit| {
        let report = assessment.limits.iter().find(|report| report.text == limit.text)?;
        Some(format!(
            "{}: {}",
            limit.text.strip_prefix(&format!("{name}.")).unwrap_or(&limit.text),
            holds(report).1
        ))
    });
    loadgen_record::read::escape::line(&Vec::from_iter(results).join("; "))
}
