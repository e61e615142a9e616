//! How long writes spent in each stage, in words; the same in every format.

use loadgen_record::{StageSample, quantity::thousands, read::RunDirectory, statistics::LatencyRecorder};
use loadgen_scenario::OperationKind;

use crate::words;

/// The names of the columns of [`rows`].
pub const COLUMNS: [&str; 6] = ["write stage", "node", "writes", "p50 ms", "p99 ms", "max ms"];

/// The rows: first the time that users wait for a write, and then one row for each stage and node, in the order of the
/// stages.
/// Stages without writes are left out. Empty if no node has reported any.
pub fn rows(run: &RunDirectory) -> Vec<[String; 6]> {
    let ms = |us: u64| words::latency(Some(us as f64 / 1e3));
    let row = |sample: &StageSample| {
        [
            sample.stage.clone(),
            format!("n{}", sample.node),
            thousands(sample.count),
            ms(sample.p50_us),
            ms(sample.p99_us),
            ms(sample.max_us),
        ]
    };
    let told: Vec<_> = run.stage_names().into_iter().flat_map(|stage| run.of_stage(stage)).map(row).collect();
    match told.is_empty() {
        true => told,
        false => std::iter::once(client(run)).chain(told).collect(),
    }
}

/// The total time, from when an operation was due to its answer, for all operations that are a single write. A seal is
/// mostly
/// other work.
fn client(run: &RunDirectory) -> [String; 6] {
    let is_write = |kind| {
        use OperationKind::{Approve, Grant, Register, Request, Revoke, View};
        matches!(kind, Register | View | Grant | Request | Approve | Revoke)
    };
    let writes = run.rows_after_warmup().filter(|operation| operation.kind.built_in().is_some_and(is_write));
    let latencies =
        LatencyRecorder::collect(run.precision(), writes.filter_map(|operation| operation.latency_ns()));
    let at = |q| words::latency(latencies.quantile_ms(q));
    let count = thousands(latencies.count() as u64);
    ["client".to_owned(), "all".to_owned(), count, at(0.5), at(0.99), at(1.0)]
}
