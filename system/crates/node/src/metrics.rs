//! Collects the metrics of a node and writes them in the format of Prometheus.

mod elections;
pub(super) mod label;

use std::{
    collections::{BTreeMap, HashMap},
    fmt::{self, Debug},
    sync::Arc,
    time::Duration,
};

use prometheus_client::{
    encoding::{
        EncodeLabelSet, EncodeMetric, MetricEncoder, NoLabelSet,
        text::{encode_eof, encode_registry},
    },
    metrics::{
        MetricType,
        counter::{ConstCounter, Counter},
        family::Family,
        gauge::ConstGauge,
        histogram::Histogram,
        info::Info,
    },
    registry::{Registry, Unit},
};
use rustix::time::{ClockId, clock_gettime};
use tokio::{sync::watch, time::Instant};
use veil_consensus::{StageHistogram, Stages};
use veil_election::{Coordination, balance::TaskCounts};
use veil_types::NodeId;
use veil_wire::{
    alarm::{ActiveAlarm, Alarm},
    client::{Answer, Leadership, NodeStatus, NodeTiming, NodeVersions, Request},
    connections::Connections,
};

use self::{
    elections::ElectionMetrics,
    label::{Outcome, kind_of, kinds},
};

/// The upper bounds of the buckets for requests, seconds.
const BUCKETS: [f64; 14] =
    [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0];

/// The upper bounds of the buckets for stages of writes, seconds.
const STAGE_BUCKETS: [f64; 14] =
    [1e-5, 2e-5, 5e-5, 1e-4, 2e-4, 5e-4, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 1.0];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OfKind {
    kind: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OfOutcome {
    kind: &'static str,
    outcome: &'static str,
}

/// What the node has measured since it was started.
pub(crate) struct Metrics {
    registry: Registry,
    /// By the name of the request.
    requests: HashMap<&'static str, Requests>,
    leaders: Counter,
    /// How long the sealing threads took per image.
    pub(crate) sealing: Histogram,
    pub(crate) elections: ElectionMetrics,
}

/// The metrics of one kind of request. They are created in advance, so that counting is cheap.
struct Requests {
    /// Indexed by [`Outcome`].
    answered: Vec<Counter>,
    durations: Histogram,
}

impl Metrics {
    pub(crate) fn new() -> Self {
        let mut registry = Registry::with_prefix("veil");
        let histogram = || Histogram::new(BUCKETS);
        let answered = Family::<OfOutcome, Counter>::default();
        let durations = Family::<OfKind, Histogram, fn() -> Histogram>::new_with_constructor(histogram);
        let (leaders, sealing) = (Counter::default(), histogram());
        let version = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
        registry.register("build", "Build information", version);
        registry.register("requests", "Completed client requests", answered.clone());
        registry.register_with_unit(
            "request_duration",
            "Latency of client requests",
            Unit::Seconds,
            durations.clone(),
        );
        registry.register_with_unit(
            "seal_duration",
            "Duration of a seal on its thread, without the time in the queue",
            Unit::Seconds,
            sealing.clone(),
        );
        registry.register(
            "leader_changes",
            "How often this node learned of a leader with a new term",
            leaders.clone(),
        );
        let requests = kinds().map(|kind| {
            let of = |outcome: &Outcome| OfOutcome { kind, outcome: outcome.name() };
            let answered = Outcome::ALL.iter().map(|outcome| answered.get_or_create_owned(&of(outcome)));
            let durations = durations.get_or_create_owned(&OfKind { kind });
            (kind, Requests { answered: answered.collect(), durations })
        });
        let elections = ElectionMetrics::new(&mut registry);
        Self { requests: requests.collect(), registry, leaders, sealing, elections }
    }

    /// Starts to measure a request.
    pub(crate) fn begin(&self, request: &Request) -> Measured<'_> {
        Measured { requests: &self.requests[kind_of(request)], began: Instant::now() }
    }

    /// All metrics as text: those collected here, and those derived from the arguments.
    ///
    /// # Errors
    /// If they cannot be formatted.
    pub(crate) fn text(
        &self,
        (status, versions, timing): (&NodeStatus, NodeVersions, NodeTiming),
        (coordination, tasks): (Coordination, (usize, TaskCounts)),
        stages: &Stages,
        clients: &Connections,
        [delays, ages]: [BTreeMap<NodeId, Duration>; 2],
    ) -> Result<String, fmt::Error> {
        let mut text = String::new();
        encode_registry(&mut text, &self.registry)?;
        let mut of_stages = Registry::with_prefix("veil");
        of_stages.register_with_unit(
            "write_stage_duration",
            "Duration of each write stage on the leader",
            Unit::Seconds,
            StageDurations(stages.histograms(&STAGE_BUCKETS)),
        );
        encode_registry(&mut text, &of_stages)?;
        let mut of_links = Registry::with_prefix("veil");
        let help = "Response time of another node, including the network round trip";
        of_links.register_with_unit("link_delay", help, Unit::Seconds, Times("node", delays));
        let help = "How old the latest measurement of a node's load is";
        of_links.register_with_unit("health_age", help, Unit::Seconds, Times("node", ages));
        let help = "The smoothed round trip to a member, from which timeouts are derived";
        let own = timing.round_trips_us.into_iter().chain([(status.node, 0)]);
        of_links.register_with_unit("round_trip", help, Unit::Seconds, Times::of_micros("node", own));
        let timeouts = Times::of_micros("kind", timing.timeouts_us);
        of_links.register_with_unit(
            "timeout",
            "The current value of a Raft timeout",
            Unit::Seconds,
            timeouts,
        );
        encode_registry(&mut text, &of_links)?;
        encode_registry(&mut text, &state(status, versions, coordination, clients))?;
        encode_registry(&mut text, &of_tasks(tasks))?;
        encode_eof(&mut text)?;
        Ok(text)
    }
}

/// The current histograms of the stages of a write.
#[derive(Debug)]
struct StageDurations(Vec<StageHistogram>);

impl EncodeMetric for StageDurations {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        for StageHistogram { stage, count, sum, buckets } in &self.0 {
            let labels = [("stage", stage.name())];
            let mut stage = encoder.encode_family(&labels)?;
            stage.encode_histogram::<NoLabelSet>(*sum, *count, buckets, None)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Histogram
    }
}

/// The name of a label, and a time for each of its values. Encoded as one gauge per value.
#[derive(Debug)]
struct Times<K>(&'static str, BTreeMap<K, Duration>);

impl<K: Ord> Times<K> {
    fn of_micros(label: &'static str, times: impl IntoIterator<Item = (K, u64)>) -> Self {
        Self(label, times.into_iter().map(|(key, us)| (key, Duration::from_micros(us))).collect())
    }
}

impl<K: ToString> EncodeMetric for Times<K> {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        for (key, time) in &self.1 {
            let labels = [(self.0, key.to_string())];
            encoder.encode_family(&labels)?.encode_gauge(&time.as_secs_f64())?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Gauge
    }
}

/// All alarms that are currently active. Encoded as one gauge per alarm.
#[derive(Debug)]
struct AlarmGauges(Vec<ActiveAlarm>);

impl EncodeMetric for AlarmGauges {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        for alarm in Alarm::ALL {
            let active = self.0.iter().any(|active| active.alarm == alarm);
            let labels = [("kind", alarm.name())];
            encoder.encode_family(&labels)?.encode_gauge(&i64::from(active))?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Gauge
    }
}

/// A request that is being measured.
pub(crate) struct Measured<'a> {
    requests: &'a Requests,
    began: Instant,
}

impl Measured<'_> {
    /// Records the duration and the outcome.
    pub(crate) fn end(self, answer: &Answer) {
        self.requests.durations.observe(self.began.elapsed().as_secs_f64());
        self.requests.answered[Outcome::of(answer) as usize].inc();
    }
}

/// Counts changes of the leader.
pub(crate) async fn count_leaders(mut leadership: watch::Receiver<Leadership>, metrics: Arc<Metrics>) {
    let mut last_term = 0;
    loop {
        let Leadership { term, leader } = leadership.borrow_and_update().clone();
        if leader.is_some() && term > last_term {
            last_term = term;
            metrics.leaders.inc();
        }
        if leadership.changed().await.is_err() {
            return;
        }
    }
}

/// The metrics of the sealing tasks that this node has assigned as the coordinator.
fn of_tasks((open, counts): (usize, TaskCounts)) -> Registry {
    let TaskCounts { assigned, reassigned, acknowledged, orphaned } = counts;
    let mut registry = Registry::with_prefix("veil");
    let help = "Sealing tasks that this node has assigned as the coordinator, and that have not ended";
    registry.register("tasks_open", help, ConstGauge::new(open as f64));
    for (name, help, count) in [
        ("tasks_assigned", "Sealing tasks that this node has assigned", assigned),
        ("tasks_reassigned", "How often a sealing task was given to another worker", reassigned),
        ("tasks_acknowledged", "Sealing tasks whose clients have acknowledged the result", acknowledged),
        ("tasks_orphaned", "Sealing tasks whose clients timed out", orphaned),
    ] {
        registry.register(name, help, ConstCounter::new(count as f64));
    }
    registry
}

/// The metrics that describe the current state.
fn state(
    status: &NodeStatus,
    versions: NodeVersions,
    coordination: Coordination,
    clients: &Connections,
) -> Registry {
    let leader = status.leadership.leader.as_ref().map(|leader| leader.id);
    let epoch = coordination.epoch.unwrap_or_default();
    let health = &status.health;
    let gauges = [
        ("is_leader", "1 if this node leads, else 0", u64::from(leader == Some(status.node)) as f64),
        ("leader_id", "The leader, as far as this node knows; 0 if none", leader.unwrap_or(0) as f64),
        ("term", "The current Raft term", status.leadership.term as f64),
        ("is_coordinator", "1 if this node assigns sealing tasks, else 0", f64::from(coordination.is_own)),
        ("coordinator_id", "The coordinator, as far as this node knows; 0 if none", epoch.node as f64),
        ("coordinator_epoch", "The coordinator's epoch", epoch.number as f64),
        ("log_first_index", "The first entry that is still in the log", status.first_log as f64),
        ("log_last_index", "The last entry of the log", status.last_log as f64),
        ("log_applied_index", "Index of the last applied log entry", status.applied as f64),
        ("log_snapshot_index", "The last entry that a snapshot covers", status.snapshot as f64),
        ("cluster_version", "The version of the cluster", f64::from(versions.cluster)),
        (
            "cluster_version_allowed",
            "The highest cluster version that this node allows",
            f64::from(versions.allowed()),
        ),
        ("members", "Members of the cluster", status.members.len() as f64),
        ("users", "Users in the directory", status.users as f64),
        ("images", "Images in the directory", status.images as f64),
        ("seals_active", "Images that are being sealed", f64::from(health.active)),
        ("seals_queued", "Images that wait for a sealing thread", f64::from(health.queued)),
        ("seal_threads", "Sealing threads", f64::from(health.workers)),
        ("health_score", "How busy the node is; lower is healthier", f64::from(health.score())),
        (
            "machine_cpu_percent",
            "CPU time in use on the machine, or in the container if that has a limit",
            f64::from(health.machine_cpu_percent),
        ),
        (
            "machine_memory_percent",
            "Memory in use on the machine, or in the container if that has a limit",
            f64::from(health.machine_memory_percent),
        ),
        (
            "client_connections",
            "Open client connections, including those from other nodes",
            clients.open() as f64,
        ),
    ];
    let mut registry = Registry::with_prefix("veil");
    for (name, help, value) in gauges {
        registry.register(name, help, ConstGauge::new(value));
    }
    let on_their_way = ConstGauge::new(clients.memory() as f64);
    let help = "Memory for clients' requests and answers in flight";
    registry.register_with_unit("client_memory", help, Unit::Bytes, on_their_way);
    if let Some(off_ms) = status.clock_off_ms {
        let off = ConstGauge::new(off_ms as f64 / 1_000.0);
        let help = "How far the node's clock is ahead of the median of the voters' clocks";
        registry.register_with_unit("clock_offset", help, Unit::Seconds, off);
    }
    registry.register(
        "alarm",
        "1 while an alarm of this kind is active, else 0",
        AlarmGauges(status.alarms.clone()),
    );
    let latency = ConstGauge::new(f64::from(health.latency_ms) / 1_000.0);
    let help = "Moving average of how long seals took, including the time in the queue";
    registry.register_with_unit("seal_latency", help, Unit::Seconds, latency);
    let memory = ConstGauge::new(health.memory_bytes as f64);
    registry.register_with_unit("resident_memory", "Resident memory of the process", Unit::Bytes, memory);
    let used = clock_gettime(ClockId::ProcessCPUTime);
    let cpu = ConstCounter::new(used.tv_sec as f64 + used.tv_nsec as f64 / 1e9);
    registry.register_with_unit("cpu", "CPU time of the process", Unit::Seconds, cpu);
    registry
}
