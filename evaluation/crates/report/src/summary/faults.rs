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
    /// The time to elect a new leader, at most.
    pub elect_ms: Option<f64>,
    /// The downtime: the outage that begins with the fault.
    pub unavailable: Outage,
    /// The longest later outage, until it had settled.
    pub healing: Option<Outage>,
    /// Whether one of these outages is above noise.
    pub distinguishable: Option<bool>,
    /// *unavailable* of each operation.
    pub unavailable_by_operation: BTreeMap<&'static str, Outage>,
    /// The longest gap between two answers, with or without requests in it.
    pub longest_gap_ms: f64,
    /// Whether its end was not observed. Then it is at least this long.
    pub longest_gap_open_ended: bool,
    /// The mean time between answers before the fault.
    pub mean_gap_ms: Option<f64>,
    /// The recovery time, until the first good second.
    pub recover_ms: Option<f64>,
    /// Whether there was no time to observe it.
    pub recover_undecided: bool,
    /// Operations not answered in time.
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
    /// The upper bound of the recovery time. `recover_ms` is the lower one.
    pub recover_at_most_ms: Option<f64>,
    /// What it did: its rows of `evidence.csv`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<EvidenceRow>,
}

/// An outage, with the noise to compare it with.
#[derive(Debug, Clone, Serialize)]
pub struct Outage {
    /// The lower bound: from the first operation that was due and had to wait.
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
    /// The next answer.
    pub next_answer_s: f64,
    /// The longest outages in intervals of the same length without a fault.
    pub noise: Option<Noise>,
    /// Whether it is above noise.
    pub distinguishable: Option<bool>,
    /// The kind of operation that was not answered; `null` if no operation of any kind was.
    pub operation: Option<&'static str>,
}

/// The longest outages in earlier intervals without a fault.
#[derive(Debug, Clone, Serialize)]
pub struct Noise {
    /// The lower bound in the last interval before the fault.
    pub at_least_ms: f64,
    /// The upper bound of the same.
    pub at_most_ms: Option<f64>,
    /// The lower bound of the longest of all.
    pub worst_at_least_ms: f64,
    /// The upper bound of the same.
    pub worst_at_most_ms: Option<f64>,
    /// The number of intervals.
    pub times: usize,
    /// The length of each interval.
    pub length_s: f64,
}

/// All faults of one kind.
#[derive(Debug, Clone, Serialize)]
pub struct Kind {
    /// The type of the fault, as in the scenario.
    pub kind: String,
    /// How many there were.
    pub n: usize,
    /// The time to elect a new leader, of those that affected the leader.
    pub elect_ms: OverFaults,
    /// For how many of them an outage is above noise.
    pub distinguishable: usize,
    /// For how many there was nothing to compare with.
    pub not_compared: usize,
    /// The lower bound of the downtime.
    pub unavailable_at_least_ms: OverFaults,
    /// The upper bound of the same.
    pub unavailable_at_most_ms: OverFaults,
    /// The lower bound in the last comparable interval before each of them.
    pub noise_at_least_ms: OverFaults,
    /// The lower bound of the longest later outage.
    pub healing_at_least_ms: OverFaults,
    /// The longest gap between two answers, with or without requests in it.
    pub longest_gap_ms: OverFaults,
    /// The recovery time, until the first good second.
    pub recover_ms: OverFaults,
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
    /// The median, ms.
    pub p50: Option<f64>,
    /// The 90th percentile, ms.
    pub p90: Option<f64>,
    /// The 99th percentile, ms.
    pub p99: Option<f64>,
    /// The highest value, ms.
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
            elect_ms: most.map(rounded),
            unavailable: Outage::of(&fault.unavailable, names),
            healing: fault.healing.as_ref().map(|outage| Outage::of(outage, names)),
            distinguishable: fault.is_distinguishable(),
            unavailable_by_operation: fault
                .unavailable_by_operation
                .iter()
                .map(|(kind, u)| (names.of(*kind), Outage::of(u, names)))
                .collect(),
            longest_gap_ms: rounded(Gap::ms(&fault.longest_gap)),
            longest_gap_open_ended: fault.longest_gap.open_ended,
            mean_gap_ms: fault.mean_gap_ms.map(rounded),
            recover_ms: fault.recover.ms().map(rounded),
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
            noise: unavailable.noise.map(|noise| Noise {
                at_least_ms: rounded(noise.latest.at_least_ms()),
                at_most_ms: noise.latest.at_most_ms().map(rounded),
                worst_at_least_ms: rounded(noise.worst.at_least_ms()),
                worst_at_most_ms: noise.worst.at_most_ms().map(rounded),
                times: noise.times,
                length_s: rounded(noise.length_s),
            }),
            distinguishable: unavailable.is_distinguishable(),
            operation: unavailable.operation.map(|kind| names.of(kind)),
        }
    }
}

impl Kind {
    pub(super) fn of(kind: &KindFigures) -> Self {
        Self {
            kind: kind.kind.clone(),
            n: kind.faults,
            elect_ms: OverFaults::of(&kind.elect),
            distinguishable: kind.distinguishable,
            not_compared: kind.unknown,
            unavailable_at_least_ms: OverFaults::of(&kind.unavailable),
            unavailable_at_most_ms: OverFaults::of(&kind.unavailable_at_most),
            noise_at_least_ms: OverFaults::of(&kind.noise),
            healing_at_least_ms: OverFaults::of(&kind.healing),
            longest_gap_ms: OverFaults::of(&kind.longest_gap),
            recover_ms: OverFaults::of(&kind.recover),
            recover_undecided: kind.recover_undecided,
        }
    }
}

impl OverFaults {
    fn of(values: &Distribution) -> Self {
        let quantile = |q| values.quantile(q).filter(|value| value.is_finite()).map(rounded);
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
