//! `measured` in `summary.json`: the figures of the load after its warm-up.

use std::collections::BTreeMap;

use evaluation_analysis::{assessment::Assessment, load};
use loadgen_record::{process_name, read::RunDirectory};
use serde::Serialize;

use super::{Counts, Quantiles, rounded};
use crate::traffic::FlowFigures;

#[derive(Serialize)]
pub(super) struct AfterWarmup {
    /// How long the load lasted after the warm-up.
    duration_s: f64,
    /// All requests together.
    #[serde(flatten)]
    all: PeriodFigures,
    /// The same for each kind of request.
    by_operation: BTreeMap<&'static str, PeriodFigures>,
    /// The figures of each flow; only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    flows: Vec<FlowFigures>,
    /// Each stage, or each part of a ramp.
    steps: Vec<StepFigures>,
    /// The highest throughput of a step; `null` unless there were several rates.
    peak_throughput_per_s: Option<f64>,
    /// The highest rate that throughput kept up with; also `null` if there is none.
    knee_per_s: Option<f64>,
    /// Whether no higher rate was offered.
    knee_is_at_least: Option<bool>,
    /// The seals that each node completed, by its name.
    tasks: BTreeMap<String, u64>,
    /// Jain's index of these.
    evenness: Option<f64>,
}

#[derive(Serialize)]
struct PeriodFigures {
    /// The requests that were due.
    offered_per_s: f64,
    /// The successes that arrived.
    throughput_per_s: f64,
    /// The share of the requests that succeeded.
    success_rate_percent: Option<f64>,
    /// How the requests ended.
    requests: Counts,
    /// The latency of the successes.
    latency_ms: Quantiles,
}

#[derive(Serialize)]
struct StepFigures {
    /// When it began.
    from_s: f64,
    /// When it ended.
    to_s: f64,
    /// The requests that were due.
    offered_per_s: f64,
    /// The successes that arrived.
    throughput_per_s: f64,
    /// The share of the requests that succeeded.
    success_rate_percent: Option<f64>,
    /// The median latency of the successes.
    p50_ms: Option<f64>,
    /// Their 99th percentile.
    p99_ms: Option<f64>,
}

impl AfterWarmup {
    pub(super) fn of(run: &RunDirectory, assessment: &Assessment) -> Self {
        let (load, curve) = (&assessment.load, assessment.curve());
        Self {
            duration_s: rounded(load.all.seconds),
            all: PeriodFigures::of(&load.all),
            by_operation: load
                .by_operation
                .iter()
                .map(|(kind, one)| (assessment.names.of(*kind), PeriodFigures::of(one)))
                .collect(),
            flows: FlowFigures::after_warmup(run),
            steps: load.steps.iter().map(StepFigures::of).collect(),
            peak_throughput_per_s: curve.peak().map(|peak| rounded(peak.throughput.value())),
            knee_per_s: curve.knee.and_then(|knee| knee.kept).map(rounded),
            knee_is_at_least: curve.knee.map(|knee| knee.is_at_least()),
            tasks: load.tasks.iter().map(|(node, tasks)| (process_name(*node), *tasks)).collect(),
            evenness: load.evenness(),
        }
    }
}

impl PeriodFigures {
    fn of(period: &load::Period) -> Self {
        Self {
            offered_per_s: rounded(period.offered),
            throughput_per_s: rounded(period.throughput),
            success_rate_percent: period.due.success_rate().map(|share| 100.0 * share),
            requests: Counts::of(&period.due),
            latency_ms: Quantiles::of(&period.due.latencies),
        }
    }
}

impl StepFigures {
    fn of(step: &load::Step) -> Self {
        Self {
            from_s: rounded(step.from_s),
            to_s: rounded(step.to_s),
            offered_per_s: rounded(step.offered),
            throughput_per_s: rounded(step.throughput),
            success_rate_percent: step.success_rate.map(|share| 100.0 * share),
            p50_ms: step.p50_ms.map(rounded),
            p99_ms: step.p99_ms.map(rounded),
        }
    }
}
