//! *unavailable* as release fcad41b defined it: the longest gap between two answers, with or without requests in it.

use std::collections::BTreeMap;

use evaluation_run::{Release, RunDirectory};
use loadgen_record::table::Sorter;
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

/// The deprecated figures of each fault.
pub fn gaps(run: &RunDirectory, failovers: &[Failover]) -> Vec<Gaps> {
    if failovers.is_empty() {
        return Vec::new();
    }
    // One kind after the other, because each sort needs a buffer.
    let answers = |kind: OperationId| {
        let mut times_s = Sorter::new(run.storage());
        let answered =
            run.rows().iter().filter(|o| o.kind == kind).filter_map(|o| o.latency_ns().and(o.done_s()));
        answered.for_each(|at_s| times_s.push(at_s));
        (kind, times_s.finish())
    };
    let times_s: Vec<_> = RunDirectory::kinds_among(run.rows()).into_iter().map(answers).collect();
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
