//! Finds the times in which almost nothing was answered.

use loadgen_judge::Silence;
use loadgen_record::{read::RunDirectory, statistics::LatencyRecorder};

use crate::downtime::{DECIDING_S, smoothed};

/// Those of all operations together, and of each kind. What never worked is left to the limits on answers.
pub(super) fn find(run: &RunDirectory) -> Vec<Silence> {
    let slots = smoothed::slots(run.rows_after_warmup(), &run.scenario.load.main_operations(), run.end_s());
    let of_kinds = slots.iter().filter_map(|(&operation, slots)| {
        let mut spans = smoothed::downtime(slots);
        spans.retain(|span| span.1 - span.0 >= DECIDING_S);
        spans.first()?;
        let own = run.rows_after_warmup().filter(|one| operation.is_none_or(|kind| one.kind == kind));
        let latencies = LatencyRecorder::collect(run.precision(), own.filter_map(|one| one.latency_ns()));
        let usual_s = latencies.quantile_ns(0.25)? as f64 / 1e9;
        Some(spans.into_iter().map(move |span_s| Silence { operation, span_s, usual_s }))
    });
    of_kinds.flatten().collect()
}
