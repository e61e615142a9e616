//! The columns of the table of runs: the name, unit and default limit of each metric.

use std::fmt;

use evaluation_analysis::failover::Failover;
use loadgen_record::{
    process_name,
    quantity::{bytes, time},
};
use loadgen_scenario::{
    FailoverFigure, OperationId, OperationKind, client::OperationNames, fault::FaultKind,
};

/// The tightest limit of most metrics. A test on real machines cannot show smaller regressions.
pub(crate) const MIN_LIMIT: f64 = 0.05;
/// How much worse a tail may become. It is noisier than a median.
const TAIL_LIMIT: f64 = 0.25;
/// How much smaller the answered part may become: one more unanswered operation in 200. It has almost no noise.
const ANSWERED_LIMIT: f64 = 0.005;
/// Where versions are compared, shorter outages count as this long, because 0 has no ratio, ms.
pub(crate) const SHORTEST_MS: f64 = 0.1;

/// One figure of a run. Tables have them in this order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Metric {
    /// The highest throughput of any step of a load with several rates.
    Peak,
    /// Throughput: the successes that arrived, per second.
    Goodput,
    /// The share of all operations that succeeded.
    Answered,
    /// The 99th percentile of latency, all operations together.
    Tail,
    /// The median latency of one operation, which has this name.
    Median(OperationId, &'static str),
    /// CPU time of all nodes for an answered operation.
    Processor,
    /// The largest resident memory of each node, summed up.
    Memory,
    /// Log entries for an answered operation.
    Entries,
    /// Messages between nodes with log entries, for an answered operation.
    Messages,
    /// Syncs of the log to disk on all nodes, for an answered operation.
    Syncs,
    /// Bytes that nodes sent one another, for an answered operation.
    Bytes,
    /// A quantile of a time, over all faults of this [group](Failover::group).
    Faults(Time, Quantile, String),
    /// The median latency of all operations.
    MedianOfAll,
    /// Jain's index of the seals that each node completed.
    Evenness,
    /// The share of the seals that this node completed.
    Share(u64),
    /// Messages between nodes for each election of a coordinator.
    ElectionMessages,
    /// The size of these messages.
    ElectionBytes,
    /// The highest offered load that throughput keeps up with.
    Knee,
}

/// A time that a fault may have, ms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Time {
    /// The lower bound of the downtime.
    Downtime,
    /// Its upper bound.
    DowntimeAtMost,
    /// The noise beside it.
    Noise,
    /// The longest later outage.
    LaterOutage,
    /// Until there is a new leader.
    Elect,
    /// Until service was as good as before.
    Recover,
}

impl Time {
    pub(super) const ALL: [Self; 6] =
        [Self::Downtime, Self::DowntimeAtMost, Self::Noise, Self::LaterOutage, Self::Elect, Self::Recover];

    fn name(self) -> &'static str {
        match self {
            Self::Downtime => "downtime",
            Self::DowntimeAtMost => "downtime_at_most",
            Self::Noise => "noise",
            Self::LaterOutage => "later_outage",
            Self::Elect => "elect",
            Self::Recover => "recover",
        }
    }

    /// Infinite if it never ended.
    pub(super) fn of(self, fault: &Failover) -> Option<f64> {
        match self {
            Self::Downtime => fault.figure(FailoverFigure::Unavailable),
            Self::DowntimeAtMost => Some(fault.unavailable.at_most_ms().unwrap_or(f64::INFINITY)),
            Self::Noise => fault.unavailable.noise_ms(),
            Self::LaterOutage => fault.later_outage().map(|outage| outage.figure_ms()),
            Self::Elect => fault.figure(FailoverFigure::Elect),
            Self::Recover => fault.figure(FailoverFigure::Recover),
        }
    }
}

/// Which of the times of several faults stands for all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Quantile {
    /// The median.
    P50,
    /// The 99th percentile.
    P99,
    /// The longest.
    Max,
}

impl Quantile {
    pub(crate) fn name(self) -> &'static str {
        ["p50", "p99", "max"][self as usize]
    }

    pub(crate) fn share(self) -> f64 {
        [0.5, 0.99, 1.0][self as usize]
    }
}

impl Metric {
    /// The version of the definitions, which histories and calibrations store.
    pub(crate) const DEFINITIONS: u32 = 2;

    /// Today's name of a metric that a stored history, a calibration or a limit names.
    pub(crate) fn current_name(name: &str) -> String {
        match name {
            "goodput" => "throughput".to_owned(),
            "answered" => "success_rate".to_owned(),
            _ => name.replace(".unavailable.", ".downtime."),
        }
    }

    /// The same metric for all faults of its type, whichever role they hit. Limits are set for that one.
    pub(crate) fn of_any_role(&self) -> Self {
        match self {
            Self::Faults(time, quantile, group) => {
                Self::Faults(*time, *quantile, group.split(':').next().unwrap_or(group).to_owned())
            }
            other => other.clone(),
        }
    }

    /// The end of its name, its unit, and its [`limit`](Self::limit).
    fn definition(&self) -> (&'static str, &'static str, Option<f64>) {
        let usual = Some(MIN_LIMIT);
        match self {
            Self::Peak => ("peak_throughput", "/s", None),
            Self::Goodput => ("throughput", "/s", usual),
            Self::Answered => ("success_rate", "%", Some(ANSWERED_LIMIT)),
            Self::Tail => ("p99", "ms", Some(TAIL_LIMIT)),
            Self::Median(..) => ("p50", "ms", usual),
            Self::Processor => ("cpu", "ms", usual),
            Self::Memory => ("memory", "MB", usual),
            Self::Entries => ("entries", "", usual),
            Self::Messages => ("messages", "", usual),
            Self::Syncs => ("syncs", "", usual),
            Self::Bytes => ("bytes", "B", usual),
            Self::Faults(Time::Downtime, Quantile::P50, _) => ("p50", "ms", usual),
            Self::Faults(Time::Downtime, Quantile::P99, _) => ("p99", "ms", Some(TAIL_LIMIT)),
            Self::Faults(_, quantile, _) => (quantile.name(), "ms", None),
            Self::MedianOfAll => ("p50", "ms", None),
            Self::Evenness => ("evenness", "", None),
            Self::Share(_) => ("share", "%", None),
            Self::ElectionMessages => ("messages an election", "", None),
            Self::ElectionBytes => ("bytes an election", "B", None),
            Self::Knee => ("knee", "/s", None),
        }
    }

    pub(crate) fn unit(&self) -> &'static str {
        self.definition().1
    }

    /// How much worse it may become by default: 0.05 is 5 %. Without a limit, it is not compared between versions.
    pub(crate) fn limit(&self) -> Option<f64> {
        self.definition().2
    }

    /// The median latency of an operation, in a scenario with these names for requests.
    pub(crate) fn median(operation: OperationId, names: OperationNames) -> Self {
        Self::Median(operation, names.only_own().of(operation))
    }

    /// The downtime after faults of this type, as it is compared between versions.
    pub(crate) fn outages(kind: &str) -> [Self; 2] {
        [Quantile::P50, Quantile::P99].map(|quantile| Self::Faults(Time::Downtime, quantile, kind.to_owned()))
    }

    /// All that have a limit, in a scenario with these names for requests.
    pub(crate) fn limited(names: OperationNames) -> Vec<Self> {
        let mut all = vec![Self::Goodput, Self::Answered, Self::Tail, Self::Processor, Self::Memory];
        all.extend([Self::Entries, Self::Messages, Self::Syncs, Self::Bytes]);
        if names.own().len() == 0 {
            let kinds = OperationKind::KNOWN.into_iter().filter(|kind| *kind != OperationKind::Album);
            all.extend(kinds.map(|kind| Self::median(kind.into(), names)));
        }
        all.extend(FaultKind::each().into_iter().flat_map(|kind| Self::outages(kind.name())));
        all.extend(names.own().map(|(operation, name)| Self::Median(operation, name)));
        all
    }

    /// Whether it counts work, which does not depend on the speed of the machine.
    pub(crate) fn is_count(&self) -> bool {
        matches!(self, Self::Entries | Self::Messages | Self::Syncs | Self::Bytes)
    }

    /// The highest value that it can have.
    pub(crate) fn most(&self) -> f64 {
        match self {
            Self::Answered | Self::Share(_) => 100.0,
            Self::Evenness => 1.0,
            _ => f64::INFINITY,
        }
    }

    /// How much worse `head` is than `base`, as the logarithm of a ratio; below 0 if it is better.
    pub(crate) fn worsening(&self, base: f64, head: f64) -> f64 {
        // 0 has no logarithm, so it counts as a very small value.
        let (base, head) = (base.max(1e-9).ln(), head.max(1e-9).ln());
        self.direction() * (head - base)
    }

    /// 1 if a higher value is worse, and -1 if a lower one is.
    fn direction(&self) -> f64 {
        if matches!(self, Self::Goodput | Self::Answered) { -1.0 } else { 1.0 }
    }

    /// A [`worsening`](Self::worsening) as a share of the base's value: 0.3 if a latency rises by 30 %, or throughput falls by 30 %.
    pub(crate) fn share_of(&self, worsening: f64) -> f64 {
        // Adding 0 removes the sign of a negative zero.
        self.direction() * (self.direction() * worsening).exp_m1() + 0.0
    }

    /// The inverse of [`share_of`](Self::share_of).
    pub(crate) fn worsening_by(&self, share: f64) -> f64 {
        self.direction() * (self.direction() * share).max(-1.0).ln_1p()
    }

    /// A value with its unit.
    pub(crate) fn words(&self, value: f64) -> String {
        match self.unit() {
            "ms" if value.is_infinite() => "no end".to_owned(),
            "ms" => time(value),
            "MB" => bytes((value * 1e6) as u64),
            "%" => format!("{value:.2} %"),
            "/s" => format!("{value:.1}/s"),
            _ => format!("{value:.3}"),
        }
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, ..) = self.definition();
        match self {
            Self::Median(_, operation) => write!(f, "{operation}.{name}"),
            Self::Faults(time, _, kind) => write!(f, "{kind}.{}.{name}", time.name()),
            Self::Share(node) => write!(f, "{}.{name}", process_name(*node)),
            _ => f.write_str(name),
        }
    }
}
