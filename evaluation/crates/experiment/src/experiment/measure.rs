//! What one run adds to the figures of its combination.

use std::{collections::BTreeMap, fmt, ops::Range, path::Path};

use evaluation_analysis::{failover::Failover, load::Step, verdict::Verdict};
use evaluation_report::{
    Made,
    ci::{self, Suite},
    figure::NodeTasks,
};
use evaluation_run::RunDirectory;
use loadgen_record::{NodeSample, process_name};

use crate::{
    gate::{Metric, Numbers, as_released},
    overlay::Facts,
};

/// The interval at which nodes are sampled, s.
const SAMPLE_S: f64 = 1.0;

/// A figure of which each run has one value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Quantity {
    /// The highest throughput of any step of a load with several rates, per second.
    Peak,
    /// A metric that is also compared between versions.
    Metric(Metric),
    /// The median upper bound of the downtime after faults of this type, ms.
    DowntimeAtMost(String),
    /// The median of the noise beside it, ms.
    Noise(String),
    /// The longest later outage after them, ms.
    LaterOutage(String),
    /// The median latency of all requests, ms.
    Median,
    /// The median latency of the request to which the user gave this name, ms.
    RequestMedian(&'static str),
    /// Jain's index of the seals that each node completed.
    Evenness,
    /// The share of the seals that this node completed, percent.
    Share(u64),
    /// Messages between nodes for each election of a coordinator.
    ElectionMessages,
    /// The size of these messages, in bytes.
    ElectionBytes,
    /// The highest offered load that throughput keeps up with, per second.
    Knee,
}

impl Quantity {
    pub(super) fn unit(&self) -> &'static str {
        match self {
            Self::Metric(metric) => metric.unit(),
            Self::Median | Self::RequestMedian(_) => "ms",
            Self::DowntimeAtMost(_) | Self::Noise(_) | Self::LaterOutage(_) => "ms",
            Self::Share(_) => "%",
            Self::Evenness | Self::ElectionMessages => "",
            Self::ElectionBytes => "B",
            Self::Peak | Self::Knee => "/s",
        }
    }

    /// The highest value that it can have.
    pub(super) fn most(&self) -> f64 {
        match self {
            Self::Metric(Metric::Answered) | Self::Share(_) => 100.0,
            Self::Evenness => 1.0,
            _ => f64::INFINITY,
        }
    }
}

impl fmt::Display for Quantity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Metric(metric) => write!(f, "{metric}"),
            Self::RequestMedian(name) => write!(f, "{name}.p50"),
            Self::Peak => f.write_str("peak_throughput"),
            Self::DowntimeAtMost(kind) => write!(f, "{kind}.unavailable_at_most.p50"),
            Self::Noise(kind) => write!(f, "{kind}.noise.p50"),
            Self::LaterOutage(kind) => write!(f, "{kind}.later_outage.max"),
            Self::Median => f.write_str("p50"),
            Self::Evenness => f.write_str("evenness"),
            Self::Share(node) => write!(f, "{}.share", process_name(*node)),
            Self::ElectionMessages => f.write_str("messages an election"),
            Self::ElectionBytes => f.write_str("bytes an election"),
            Self::Knee => f.write_str("knee"),
        }
    }
}

/// One run of an experiment.
#[derive(Debug, Clone)]
pub(super) struct Measured {
    /// The number of its combination.
    pub(super) combination: usize,
    /// The keys of the matrix with their values.
    pub(super) settings: BTreeMap<String, String>,
    /// The name of its run directory.
    pub(super) name: String,
    pub(super) verdict: Verdict,
    /// Why the run is incomplete. Then its figures do not count.
    pub(super) interrupted: Option<String>,
    /// A caveat about its latencies, if they are easily misunderstood.
    pub(super) caveat: Option<&'static str>,
    /// The program that ran it, and the machine.
    pub(super) circumstances: Facts,
    pub(super) values: BTreeMap<Quantity, f64>,
    /// Whether an earlier release recorded it. It keeps the `goodput` and the rows of `runs.csv` that it had.
    pub(super) has_first_definitions: bool,
    /// Its throughput by today's definition, per second.
    pub(super) throughput: f64,
    /// The nodes that vote, and the workers.
    pub(super) size: (u32, u32),
    /// The steps of the load, without warm-up.
    pub(super) steps: Vec<Step>,
    /// *unavailable* after each fault, by type, ms.
    pub(super) outages: BTreeMap<String, Vec<f64>>,
    /// What must be read beside that, for each fault that has it, ms.
    pub(super) of_faults: Vec<(Quantity, f64)>,
    pub(super) tasks: Vec<NodeTasks>,
    /// The results of checks and limits, for CI systems.
    pub(super) suite: Suite,
}

impl Measured {
    /// Takes the figures of an assessed run.
    pub(super) fn of(
        combination: usize,
        settings: BTreeMap<String, String>,
        path: &Path,
        Made { run, assessment, .. }: &Made,
    ) -> Self {
        let Numbers { mut values, outages, interrupted, caveat, .. } = Numbers::of(path, run, assessment);
        let as_released = as_released(run, assessment, &values);
        let has_first_definitions = as_released.is_some();
        values.extend(as_released.into_iter().flatten());
        let quantity = |metric: Metric| {
            let own = run.scenario.operation_names().own().find(|(kind, _)| metric == Metric::Median(*kind));
            own.map_or(Quantity::Metric(metric), |(_, name)| Quantity::RequestMedian(name))
        };
        let mut values: BTreeMap<Quantity, f64> =
            values.into_iter().map(|(metric, value)| (quantity(metric), value)).collect();
        let (load, curve) = (&assessment.load, assessment.curve());
        values.extend(load.all.due.latencies.quantile_ms(0.5).map(|ms| (Quantity::Median, ms)));
        values.extend(curve.peak().map(|peak| (Quantity::Peak, peak.throughput.value())));
        values.extend(curve.knee.and_then(|knee| knee.kept).map(|rate| (Quantity::Knee, rate)));
        if let Some(evenness) = load.evenness() {
            values.insert(Quantity::Evenness, evenness);
            values.extend(load.shares().map(|(node, share)| (Quantity::Share(node), 100.0 * share)));
        }
        let faults = assessment.failovers.iter();
        let faults: Vec<_> =
            faults.map(|fault| fault.asked_s..fault.healed_s.unwrap_or(f64::INFINITY)).collect();
        let messages = each_election(&run.nodes, &faults, |sample| sample.election_messages);
        values.extend(messages.map(|value| (Quantity::ElectionMessages, value)));
        let bytes = each_election(&run.nodes, &faults, |sample| sample.election_bytes);
        values.extend(bytes.map(|value| (Quantity::ElectionBytes, value)));
        let manifest = &run.manifest;
        let circumstances = [
            ("the version", manifest.version.clone()),
            ("the commit", manifest.commit.clone().unwrap_or_else(|| "unknown".to_owned())),
            ("the build", manifest.build.clone()),
            ("the machine", format!("{}, {} cores", manifest.machine.cpu, manifest.machine.cores)),
            ("the kernel", manifest.machine.kernel.clone()),
        ];
        Self {
            combination,
            settings,
            name: manifest.name.clone(),
            verdict: assessment.judgement.verdict,
            interrupted,
            caveat,
            circumstances: circumstances.map(|(name, value)| (name.to_owned(), value)).into(),
            values,
            has_first_definitions,
            throughput: load.all.throughput,
            size: (run.scenario.cluster.nodes, run.scenario.cluster.workers),
            steps: load.steps.clone(),
            outages,
            of_faults: assessment.failovers.iter().flat_map(of_fault).collect(),
            tasks: tasks(run),
            suite: ci::of_run(run, assessment),
        }
    }
}

fn of_fault(fault: &Failover) -> impl Iterator<Item = (Quantity, f64)> {
    let (kind, downtime) = (|| fault.kind.clone(), &fault.unavailable);
    let at_most = (Quantity::DowntimeAtMost(kind()), downtime.at_most_ms().unwrap_or(f64::INFINITY));
    let noise = downtime.noise_ms().map(|ms| (Quantity::Noise(kind()), ms));
    let later = fault.later_outage().map(|outage| (Quantity::LaterOutage(kind()), outage.figure_ms()));
    [Some(at_most), noise, later].into_iter().flatten()
}

/// The sealing tasks of each node, running and waiting, second by second.
fn tasks(run: &RunDirectory) -> Vec<NodeTasks> {
    let mut nodes: BTreeMap<u64, Vec<(f64, f64)>> = BTreeMap::new();
    for sample in run.nodes.iter().filter(|sample| sample.at_s >= 0.0) {
        let tasks = f64::from(sample.tasks_active) + f64::from(sample.tasks_queued);
        nodes.entry(sample.node).or_default().push((sample.at_s, tasks));
    }
    nodes.into_iter().map(|(node, tasks)| NodeTasks { node, tasks }).collect()
}

/// How many messages or bytes an election of a coordinator takes on average. `sent` tells how many a node has sent. They
/// count from each of the `faults`, s, until a coordinator is elected: those of a node that returns later elect nobody. Nodes
/// count anew when they are started again; what they sent in the second before they were killed is not known.
fn each_election(
    samples: &[NodeSample],
    faults: &[Range<f64>],
    sent: fn(&NodeSample) -> Option<u64>,
) -> Option<f64> {
    let mut last: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    // When a node was sampled, and the elections that it has won and what it has sent since its last sample.
    let mut added: Vec<(f64, u64, u64)> = Vec::new();
    for sample in samples {
        let Some(now) = sample.elections_won.zip(sent(sample)) else { continue };
        let Some(before) = last.insert(sample.node, now) else { continue };
        let was_restarted = now.0 < before.0 || now.1 < before.1;
        let before = if was_restarted { (0, 0) } else { before };
        added.push((sample.at_s, now.0 - before.0, now.1 - before.1));
    }
    let (mut elections, mut all) = (0.0, 0.0);
    for fault in faults {
        let since = added.iter().filter(|(at_s, ..)| *at_s > fault.start);
        let elected = since.clone().find(|(at_s, won, _)| *won > 0 && *at_s < fault.end + SAMPLE_S);
        let Some((elected_s, ..)) = elected else { continue };
        // The other nodes are sampled at about the same time as the winner.
        for (_, won, sent) in since.filter(|(at_s, ..)| *at_s < elected_s + SAMPLE_S / 2.0) {
            elections += *won as f64;
            all += *sent as f64;
        }
    }
    (elections > 0.0).then(|| all / elections)
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::SyntheticRun;

    use super::*;

    #[test]
    fn messages_count_from_a_fault_until_somebody_is_elected() {
        let template = SyntheticRun::leader_kill().run().nodes[0].clone();
        let sample = |(at_s, node, elections, messages): (f64, u64, u64, u64)| NodeSample {
            at_s,
            node,
            elections_won: Some(elections),
            election_messages: Some(messages),
            election_bytes: Some(20 * messages),
            ..template.clone()
        };
        // n1 was elected before the run. It is killed, and n2 wins the next election.
        let election = [(0.0, 1, 1, 6), (0.0, 2, 0, 2), (0.0, 3, 0, 2), (1.0, 2, 1, 6), (1.01, 3, 0, 4)];
        // n1 returns and asks who coordinates. Later, n3 is killed, and nobody is elected.
        let samples = [&election[..], &[(4.0, 1, 0, 2), (4.0, 2, 1, 7), (7.0, 2, 1, 9)]].concat();
        let (samples, faults): (Vec<_>, _) =
            (samples.into_iter().map(sample).collect(), [0.5..3.5, 6.5..8.0]);
        assert_eq!(each_election(&samples, &faults, |sample| sample.election_messages), Some(6.0));
        assert_eq!(each_election(&samples, &faults, |sample| sample.election_bytes), Some(120.0));
        assert_eq!(each_election(&samples, &faults[1..], |sample| sample.election_messages), None);
    }
}
