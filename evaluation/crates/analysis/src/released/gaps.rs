//! *unavailable* as release fcad41b defined it: the longest gap between two answers, with or without requests in it.

use std::collections::BTreeMap;

use evaluation_run::{Release, RunDirectory};
use loadgen_record::table::{Sorter, Table};
use loadgen_scenario::OperationId;

use super::first::observe;
use crate::failover::{Answers, Failover, Gap};

/// The deprecated figures of one fault.
#[derive(Debug, Clone, PartialEq)]
pub struct Gaps {
    /// The longest gap that overlaps the fault.
    pub longest: Gap,
    /// The same between answers of one kind.
    pub by_operation: BTreeMap<OperationId, Gap>,
    /// The mean time between answers before the fault, ms.
    pub resolution_ms: Option<f64>,
}

/// When each of these operations, which are sorted, was answered, s.
fn answer_times(run: &RunDirectory, kinds: &[OperationId]) -> Vec<(OperationId, Table<f64>)> {
    let mut times_s: Vec<_> = kinds.iter().map(|_| Sorter::new(run.storage())).collect();
    for operation in run.rows() {
        if let Ok(place) = kinds.binary_search(&operation.kind)
            && let Some(at_s) = operation.latency_ns().and(operation.done_s())
        {
            times_s[place].push(at_s);
        }
    }
    kinds.iter().copied().zip(times_s.into_iter().map(Sorter::finish)).collect()
}

/// The deprecated figures of each fault.
pub fn gaps(run: &RunDirectory, failovers: &[Failover]) -> Vec<Gaps> {
    if failovers.is_empty() {
        return Vec::new();
    }
    // Each sort needs a buffer, so one pass takes either a frequent kind, or a tenth of the rare ones.
    let main = run.scenario.load.main_operations();
    let (frequent, rare): (Vec<_>, Vec<_>) =
        run.totals().kinds.into_iter().partition(|kind| main.contains(kind));
    let passes = frequent.chunks(1).chain(rare.chunks(rare.len() / 10 + 1));
    let times_s: Vec<_> = passes.flat_map(|kinds| answer_times(run, kinds)).collect();
    let by_kind: Vec<_> =
        times_s.iter().map(|(kind, times_s)| (*kind, Answers::new(run, times_s.rows()))).collect();
    let gaps = |fault: &Failover, to_s: f64, longest, resolution_ms| {
        let each = by_kind.iter().map(|(kind, answers)| (*kind, answers.longest_gap(fault.asked_s, to_s)));
        Gaps { longest, by_operation: each.collect(), resolution_ms }
    };
    if run.release() == Some(Release::First) {
        let observed = observe(run, failovers);
        return observed
            .iter()
            .map(|one| gaps(one.fault, one.charged_s, one.gap, one.resolution_ms))
            .collect();
    }
    let each = failovers.iter().enumerate().map(|(place, fault)| {
        let next_s = failovers.get(place + 1).map(|next| next.asked_s).filter(|at_s| *at_s > fault.asked_s);
        let to_s = fault.until_s.min(next_s.unwrap_or(f64::INFINITY)).max(fault.asked_s);
        gaps(fault, to_s, fault.longest_gap, fault.mean_gap_ms)
    });
    each.collect()
}
