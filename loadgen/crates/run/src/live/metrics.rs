//! The metrics of the run itself, in the OpenMetrics format.

use std::{collections::BTreeSet, fmt};

use loadgen_record::{
    EventKind,
    interval::{Interval, Times},
};
use loadgen_scenario::{OperationId, OutcomeKind, client::OperationNames};
use prometheus_client::{
    encoding::{EncodeMetric, MetricEncoder, NoLabelSet, text::encode},
    metrics::{MetricType, exemplar::Exemplar, gauge::ConstGauge},
    registry::{Registry, Unit},
};

use super::Model;

/// The upper bounds of the buckets, seconds.
const BUCKETS: [f64; 14] =
    [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0];

impl Model {
    /// The metrics of the run so far.
    ///
    /// # Errors
    /// If they cannot be formatted.
    pub fn metrics(&self) -> Result<String, fmt::Error> {
        let mut registry = Registry::with_prefix("loadgen");
        let ended = || Ended(self.total.clone(), self.names);
        registry.register("operations", "Completed requests", ended());
        let help = "Request latency, from the scheduled time to the response";
        registry.register_with_unit(
            "operation_duration",
            help,
            Unit::Seconds,
            Durations(self.total.clone(), self.names),
        );
        let help = "Load generator lag: how late requests were sent";
        registry.register_with_unit("send_delay", help, Unit::Seconds, Late(self.total.late.clone()));
        let active: BTreeSet<_> = self.nodes.keys().filter(|node| !self.active(**node).is_empty()).collect();
        let injected = self.faults.iter().filter(|event| event.event == EventKind::Fault).count();
        for (name, help, value) in [
            ("in_flight", "Requests in flight", self.now.counts.in_flight as f64),
            (
                "scheduled_rate",
                "The scenario's current rate, in requests per second",
                self.load.rate_at(self.now.at),
            ),
            ("nodes_with_faults", "Nodes with an active fault", active.len() as f64),
            ("injections", "Faults injected so far, counted once per affected node", injected as f64),
        ] {
            registry.register(name, help, ConstGauge::new(value));
        }
        let mut text = String::new();
        encode(&mut text, &registry)?;
        Ok(text)
    }
}

#[derive(Debug)]
struct Ended(Interval, OperationNames);

impl EncodeMetric for Ended {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let kinds: BTreeSet<OperationId> = self.0.ended.iter().map(|ended| ended.kind).collect();
        for (kind, outcome) in kinds.iter().flat_map(|kind| OutcomeKind::ALL.map(|outcome| (*kind, outcome)))
        {
            let count = self.0.count(|ended| (ended.kind, ended.outcome) == (kind, outcome));
            let labels = [("operation", self.1.of(kind)), ("outcome", outcome.name())];
            let no_example: Option<&Exemplar<NoLabelSet, f64>> = None;
            encoder.encode_family(&labels)?.encode_counter(&count, no_example)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Counter
    }
}

/// How long answered operations took.
#[derive(Debug)]
struct Durations(Interval, OperationNames);

impl EncodeMetric for Durations {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let answered = |kind| self.0.times_of(|e| e.kind == kind && e.outcome == OutcomeKind::Ok);
        let kinds: BTreeSet<OperationId> = self.0.ended.iter().map(|ended| ended.kind).collect();
        for (kind, times) in kinds.into_iter().map(|kind| (kind, answered(kind))) {
            if times.count() > 0 {
                let labels = [("operation", self.1.of(kind))];
                encode_times(&times, encoder.encode_family(&labels)?)?;
            }
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Histogram
    }
}

#[derive(Debug)]
struct Late(Times);

impl EncodeMetric for Late {
    fn encode(&self, encoder: MetricEncoder<'_>) -> fmt::Result {
        encode_times(&self.0, encoder)
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Histogram
    }
}

fn encode_times(times: &Times, mut encoder: MetricEncoder<'_>) -> fmt::Result {
    let mut buckets: Vec<(f64, u64)> = BUCKETS.iter().map(|bound| (*bound, 0)).collect();
    buckets.push((f64::INFINITY, 0));
    for (time, count) in times.iter() {
        let bucket = BUCKETS.partition_point(|bound| *bound < time.as_secs_f64());
        buckets[bucket].1 += count;
    }
    encoder.encode_histogram::<NoLabelSet>(times.sum().as_secs_f64(), times.count(), &buckets, None)
}
