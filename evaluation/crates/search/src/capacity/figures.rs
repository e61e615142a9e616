//! The figures of one step. Pure.

use std::collections::BTreeMap;

use evaluation_analysis::{
    assessment::Assessment,
    limit,
    series::{BUCKET_S, Bucket},
};
use loadgen_record::{
    MachineMetric,
    quantity::{percent, time},
    read::RunDirectory,
    statistics::Distribution,
};
use loadgen_scenario::{Driver, Limit};
use serde::Serialize;

/// What was measured after the warm-up.
#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct Figures {
    pub(super) duration_s: f64,
    /// Successes that arrived, per second.
    pub(super) throughput: f64,
    pub(super) success_rate_percent: Option<f64>,
    /// Requests that were not sent because of `max_in_flight`.
    pub(super) shed: u64,
    /// As in limits, a request that timed out counts with its wait.
    pub(super) p50_ms: Option<f64>,
    pub(super) p99_ms: Option<f64>,
    /// How late requests were sent, warm-up included.
    pub(super) send_lag_p99_ms: Option<f64>,
    /// The use of all CPUs of this machine, and the part of the load generator with its client programs.
    pub(super) machine_cpu_percent: Option<f64>,
    pub(super) generator_cpu_percent: Option<f64>,
    /// The mean latency, warm-up included.
    #[serde(skip)]
    pub(super) mean_ms: Option<f64>,
}

impl Figures {
    pub(super) fn of(run: &mut RunDirectory, assessment: &Assessment) -> Self {
        // Limits decide the search, so these are their quantiles.
        let limits = ["p50 > 0ms", "p99 > 0ms"].map(|text| Limit::parse(text, 0, Default::default()));
        let written =
            std::mem::replace(&mut run.scenario.pass.limits, limits.into_iter().flatten().collect());
        let measured = limit::evaluate(run, &assessment.failovers);
        run.scenario.pass.limits = written;
        let value = |place: usize| measured.get(place).and_then(|report| report.value);

        let (from_s, to_s) = measured_span_s(run);
        let is_measured = |at_s: f64| at_s > from_s + 0.5 && at_s <= to_s + 0.5;
        let cpu = |metric| {
            let samples =
                run.machine.iter().filter(|sample| sample.metric == metric && is_measured(sample.to_s));
            samples.map(|sample| sample.value).collect::<Distribution>().quantile(0.5)
        };
        let own = cpu(MachineMetric::OwnCpuPercent);
        // Only nodes that are child processes count as the run's own use.
        let children = run
            .nodes
            .iter()
            .filter(|sample| run.manifest.driver == Driver::Process.name() && is_measured(sample.at_s));
        let mut by_node = BTreeMap::<_, Vec<f64>>::new();
        children.for_each(|sample| by_node.entry(sample.node).or_default().push(sample.cpu_percent.into()));
        let medians =
            by_node.into_values().filter_map(|samples| Distribution::from_iter(samples).quantile(0.5));
        let nodes = medians.sum::<f64>() / run.manifest.machine.cores.max(1) as f64;
        let all = &assessment.load.all;
        Self {
            duration_s: to_s - from_s,
            throughput: (all.throughput * 100.0).round() / 100.0,
            success_rate_percent: all.due.success_rate().map(|share| 100.0 * share),
            shed: all.due.shed,
            p50_ms: value(0),
            p99_ms: value(1),
            send_lag_p99_ms: assessment.total.send_errors.quantile_ms(0.99),
            machine_cpu_percent: own
                .zip(cpu(MachineMetric::OtherCpuPercent))
                .map(|(own, other)| (own + other).min(100.0).round()),
            generator_cpu_percent: own.map(|own| (own - nodes).clamp(0.0, 100.0).round()),
            mean_ms: assessment.total.latencies.mean_ms(),
        }
    }

    /// The main figures in words.
    pub(super) fn describe(&self) -> String {
        let succeeded = format!("{} succeeded", percent(self.success_rate_percent.unwrap_or(0.0) / 100.0));
        match self.p50_ms.zip(self.p99_ms) {
            Some((p50, p99)) => format!("p50 {}, p99 {}, {succeeded}", time(p50), time(p99)),
            None => succeeded,
        }
    }
}

pub(super) fn measured_span_s(run: &RunDirectory) -> (f64, f64) {
    let load = &run.scenario.load;
    let warmup = load.stages.iter().filter(|stage| stage.warmup).map(|stage| stage.length.as_secs_f64());
    (warmup.sum(), load.length().as_secs_f64())
}

pub(super) fn measured_buckets<'a>(run: &RunDirectory, assessment: &'a Assessment) -> &'a [Bucket] {
    let (from_s, to_s) = measured_span_s(run);
    let place = |at_s: f64| assessment.series.partition_point(|bucket| bucket.from_s + BUCKET_S / 2.0 < at_s);
    &assessment.series[place(from_s)..place(to_s)]
}
