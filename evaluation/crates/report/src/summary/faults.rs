//! The faults in `summary.json`: one by one, and grouped by kind.

use std::collections::{BTreeMap, BTreeSet};

use evaluation_analysis::failover::{Elect, Failover, Gap, KindFigures, Recover, Unavailable};
use loadgen_record::{evidence::EvidenceRow, read::RunDirectory, statistics::Distribution};
use loadgen_scenario::client::OperationNames;
use serde::Serialize;

use super::rounded;

/// A fault with its figures.
#[derive(Debug, Clone, Serialize)]
pub struct Fault {
    /// The index in the scenario's list of faults.
    pub index: usize,
    /// The type of the fault, as in the scenario.
    pub kind: String,
    /// The target, as in the scenario.
    pub target: String,
    /// The nodes that it affected.
    pub nodes: Vec<u64>,
    /// Whether the leader was among them.
    #[serde(rename = "struck_leader")]
    pub affected_leader: bool,
    /// The first evidence of its effect.
    pub injected_at_s: f64,
    /// When it was healed.
    pub healed_at_s: Option<f64>,
    /// The downtime: the outage that begins with the fault.
    pub downtime: Outage,
    /// The longest later outage, until it had settled.
    pub later_outage: Option<Outage>,
    /// Whether one of these outages is above noise.
    pub distinguishable: Option<bool>,
    /// The downtime of each operation.
    pub downtime_by_operation: BTreeMap<&'static str, Outage>,
    /// The longest gap between two answers, with or without requests in it.
    pub longest_gap_ms: f64,
    /// Whether its end was not observed. Then it is at least this long.
    pub longest_gap_open_ended: bool,
    /// The mean time between answers before the fault.
    pub mean_gap_ms: Option<f64>,
    /// The lower bound of the time until service was as good as before.
    pub recover_at_least_ms: Option<f64>,
    /// Its upper bound.
    pub recover_at_most_ms: Option<f64>,
    /// Whether there was no time to observe it.
    pub recover_undecided: bool,
    /// Requests that failed, timed out or were shed, those in flight included.
    pub lost_work: u64,
    /// From the healing until its nodes had everything that the cluster had then.
    pub caught_up_ms: Option<f64>,
    /// When it was requested. It took effect between then and `injected_at_s`.
    pub asked_at_s: f64,
    /// When another node was first seen without a leader, before the election.
    pub detected_at_s: Option<f64>,
    /// The lower bound of the time to elect a new leader.
    pub elect_at_least_ms: Option<f64>,
    /// Its upper bound.
    pub elect_at_most_ms: Option<f64>,
    /// What it did: its rows of `evidence.csv`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<EvidenceRow>,
}

/// An outage, with the noise to compare it with.
#[derive(Debug, Clone, Serialize)]
pub struct Outage {
    /// The lower bound: from the first operation that was due and had to wait, without the usual latency.
    pub at_least_ms: f64,
    /// The upper bound: from answer to answer; `null` if its end was not observed.
    pub at_most_ms: Option<f64>,
    /// Whether its end was not observed.
    pub open_ended: bool,
    /// The last answer before it.
    pub last_answer_s: f64,
    /// When the first operation was due that had to wait.
    pub from_s: f64,
    /// When the last blocked operation stopped waiting.
    pub to_s: f64,
    /// When service was certainly back: the next answer, or when its request was due.
    pub next_answer_s: f64,
    /// The longest outage in intervals of the same length without a fault, at most.
    pub noise_ms: Option<f64>,
    /// Whether it is above noise.
    pub distinguishable: Option<bool>,
    /// The kind of operation that was not answered; `null` if no operation of any kind was.
    pub operation: Option<&'static str>,
}

/// All faults of one type that hit the same role.
#[derive(Debug, Clone, Serialize)]
pub struct Kind {
    /// The type of the fault, as in the scenario.
    pub kind: String,
    /// `leader`, `follower` or `worker`, if the scenario may hit several of these with this type.
    pub role: Option<String>,
    /// How many there were.
    pub n: usize,
    /// The requests that each of them lost.
    pub lost_work: OverFaults,
    /// The upper bound of the time to elect a new leader, of those that affected the leader.
    pub elect_at_most_ms: OverFaults,
    /// For how many of them an outage is above noise.
    pub distinguishable: usize,
    /// For how many there was nothing to compare with.
    pub not_compared: usize,
    /// The lower bound of the downtime.
    pub downtime_at_least_ms: OverFaults,
    /// The upper bound of the same.
    pub downtime_at_most_ms: OverFaults,
    /// The noise beside each downtime.
    pub noise_ms: OverFaults,
    /// The lower bound of the longest later outage.
    pub later_outage_at_least_ms: OverFaults,
    /// The longest gap between two answers, with or without requests in it.
    pub longest_gap_ms: OverFaults,
    /// The lower bound of the time until service was as good as before.
    pub recover_at_least_ms: OverFaults,
    /// For how many of them that is undecided.
    pub recover_undecided: usize,
}

/// The distribution of a figure over faults. Values are `null` if there are none, or if they did not end.
#[derive(Debug, Clone, Serialize)]
pub struct OverFaults {
    /// How many faults have the figure.
    pub n: usize,
    /// For how many of these it did not end. They count as worse than all others.
    pub endless: usize,
    /// The median.
    pub p50: Option<f64>,
    /// The 90th percentile, of at least 10 faults.
    pub p90: Option<f64>,
    /// The 99th percentile, of at least 100 faults.
    pub p99: Option<f64>,
    /// The highest value.
    pub max: Option<f64>,
}

impl Fault {
    pub(super) fn all(run: &RunDirectory, failovers: &[Failover]) -> Vec<Self> {
        // An untrusted run may repeat a fault thousands of times, which must not multiply its evidence.
        let mut listed = BTreeSet::new();
        let faults = failovers.iter().map(|fault| {
            let evidence = if listed.insert(fault.index) { run.evidence.of(fault.index) } else { &[] };
            Self::of(fault, run.scenario.operation_names(), evidence.to_vec())
        });
        faults.collect()
    }

    fn of(fault: &Failover, names: OperationNames, evidence: Vec<EvidenceRow>) -> Self {
        let (least, most) = fault.elect_ms().unzip();
        Self {
            index: fault.index,
            kind: fault.kind.clone(),
            target: fault.target.clone(),
            nodes: fault.nodes.clone(),
            affected_leader: fault.elect != Elect::NotLeader,
            injected_at_s: rounded(fault.injected_s),
            healed_at_s: fault.healed_s.map(rounded),
            downtime: Outage::of(&fault.unavailable, names),
            later_outage: fault.healing.as_ref().map(|outage| Outage::of(outage, names)),
            distinguishable: fault.is_distinguishable(),
            downtime_by_operation: fault
                .unavailable_by_operation
                .iter()
                .map(|(kind, u)| (names.of(*kind), Outage::of(u, names)))
                .collect(),
            longest_gap_ms: rounded(Gap::ms(&fault.longest_gap)),
            longest_gap_open_ended: fault.longest_gap.open_ended,
            mean_gap_ms: fault.mean_gap_ms.map(rounded),
            recover_at_least_ms: fault.recover.ms().map(rounded),
            recover_undecided: matches!(fault.recover, Recover::Undecided { .. }),
            lost_work: fault.lost_work,
            caught_up_ms: fault.caught_up_ms.map(rounded),
            asked_at_s: rounded(fault.asked_s),
            detected_at_s: fault.detected_s.map(rounded),
            elect_at_least_ms: least.map(rounded),
            elect_at_most_ms: most.map(rounded),
            recover_at_most_ms: fault.recover_ms().map(|(_, most)| rounded(most)),
            evidence,
        }
    }
}

impl Outage {
    fn of(unavailable: &Unavailable, names: OperationNames) -> Self {
        let stretch = &unavailable.stretch;
        Self {
            at_least_ms: rounded(stretch.at_least_ms()),
            at_most_ms: stretch.at_most_ms().map(rounded),
            open_ended: stretch.open_ended,
            last_answer_s: to_the_microsecond(stretch.last_answer_s),
            from_s: to_the_microsecond(stretch.from_s),
            to_s: to_the_microsecond(stretch.to_s),
            next_answer_s: to_the_microsecond(stretch.next_answer_s),
            noise_ms: unavailable.noise_ms().map(rounded),
            distinguishable: unavailable.is_distinguishable(),
            operation: unavailable.operation.map(|kind| names.of(kind)),
        }
    }
}

impl Kind {
    pub(super) fn of(kind: &KindFigures) -> Self {
        let (name, role) = kind.kind.split_once(':').unzip();
        Self {
            kind: name.unwrap_or(&kind.kind).to_owned(),
            role: role.map(str::to_owned),
            lost_work: OverFaults::of(&kind.lost_work),
            n: kind.faults,
            elect_at_most_ms: OverFaults::of(&kind.elect),
            distinguishable: kind.distinguishable,
            not_compared: kind.unknown,
            downtime_at_least_ms: OverFaults::of(&kind.unavailable),
            downtime_at_most_ms: OverFaults::of(&kind.downtime_at_most),
            noise_ms: OverFaults::of(&kind.noise),
            later_outage_at_least_ms: OverFaults::of(&kind.healing),
            longest_gap_ms: OverFaults::of(&kind.longest_gap),
            recover_at_least_ms: OverFaults::of(&kind.recover),
            recover_undecided: kind.recover_undecided,
        }
    }
}

impl OverFaults {
    fn of(values: &Distribution) -> Self {
        let quantile = |q| values.supported_quantile(q).filter(|value| value.is_finite()).map(rounded);
        Self {
            n: values.count(),
            endless: values.endless(),
            p50: quantile(0.5),
            p90: quantile(0.9),
            p99: quantile(0.99),
            max: quantile(1.0),
        }
    }
}

fn to_the_microsecond(seconds: f64) -> f64 {
    (seconds * 1e6).round() / 1e6
}
