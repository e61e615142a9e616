//! What one run adds to the figures of its combination.

use std::{collections::BTreeMap, fmt, ops::Range, path::Path};

use evaluation_analysis::{assessment::Tally, verdict::Verdict};
use evaluation_report::{
    Made,
    ci::{self, Suite},
    figure::NodeTasks,
};
use evaluation_run::RunDirectory;
use loadgen_record::NodeSample;
use loadgen_scenario::{Arrival, Stage};

use crate::{
    gate::{Metric, Numbers},
    overlay::Facts,
};

/// The length of the steps in which a ramp is evaluated, s.
const STEP_S: f64 = 5.0;
/// Maximum number of steps of a ramp.
const MAX_STEPS: f64 = 40.0;
/// The cluster keeps up with a load if it answers this part of it.
const KEEPS_UP: f64 = 0.95;
/// The interval at which nodes are sampled, s.
const SAMPLE_S: f64 = 1.0;

/// A figure of which each run has one value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Quantity {
    /// A metric that is also compared between versions.
    Metric(Metric),
    /// The median latency of the request to which the user gave this name, ms.
    RequestMedian(&'static str),
    /// How evenly sealing tasks are spread over the nodes: Jain's index, averaged over the seconds of the load.
    Evenness,
    /// Messages between nodes for each election of a coordinator.
    ElectionMessages,
    /// The size of these messages, in bytes.
    ElectionBytes,
    /// The highest offered load, operations a second, up to which the cluster keeps up.
    Knee,
}

impl Quantity {
    pub(super) fn unit(&self) -> &'static str {
        match self {
            Self::Metric(metric) => metric.unit(),
            Self::RequestMedian(_) => "ms",
            Self::Evenness | Self::ElectionMessages => "",
            Self::ElectionBytes => "B",
            Self::Knee => "/s",
        }
    }

    /// The highest value that it can have.
    pub(super) fn most(&self) -> f64 {
        match self {
            Self::Metric(Metric::Answered) => 100.0,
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
            Self::Evenness => f.write_str("evenness"),
            Self::ElectionMessages => f.write_str("messages an election"),
            Self::ElectionBytes => f.write_str("bytes an election"),
            Self::Knee => f.write_str("knee"),
        }
    }
}

/// A part of the load with one rate.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Step {
    /// Operations that were due, a second.
    pub(super) offered: f64,
    /// Those of them that were answered, a second.
    pub(super) answered: f64,
    /// The median of their latency, ms.
    pub(super) p50_ms: Option<f64>,
    /// The 99th percentile, ms.
    pub(super) p99_ms: Option<f64>,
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
    /// The steps of the load, without warm-up.
    pub(super) steps: Vec<Step>,
    /// *unavailable* after each fault, by type, ms.
    pub(super) outages: BTreeMap<String, Vec<f64>>,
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
        let Numbers { values, outages, interrupted, caveat, .. } = Numbers::of(path, run, assessment);
        let quantity = |metric: Metric| {
            let own = run.scenario.operation_names().own().find(|(kind, _)| metric == Metric::Median(*kind));
            own.map_or(Quantity::Metric(metric), |(_, name)| Quantity::RequestMedian(name))
        };
        let mut values: BTreeMap<Quantity, f64> =
            values.into_iter().map(|(metric, value)| (quantity(metric), value)).collect();
        let steps = steps(run);
        values.extend(evenness(run).map(|value| (Quantity::Evenness, value)));
        let faults = assessment.failovers.iter();
        let faults: Vec<_> =
            faults.map(|fault| fault.asked_s..fault.healed_s.unwrap_or(f64::INFINITY)).collect();
        let messages = each_election(&run.nodes, &faults, |sample| sample.election_messages);
        values.extend(messages.map(|value| (Quantity::ElectionMessages, value)));
        let bytes = each_election(&run.nodes, &faults, |sample| sample.election_bytes);
        values.extend(bytes.map(|value| (Quantity::ElectionBytes, value)));
        if run.scenario.load.arrival != Arrival::Closed {
            values.extend(knee(&steps).map(|value| (Quantity::Knee, value)));
        }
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
            steps,
            outages,
            tasks: tasks(run),
            suite: ci::of_run(run, assessment),
        }
    }
}

/// The load without warm-up: one step for each stage, and several for a ramp.
fn steps(run: &RunDirectory) -> Vec<Step> {
    let operations = run.rows();
    let mut from_s = 0.0;
    let mut steps = Vec::new();
    for stage in &run.scenario.load.stages {
        let Stage { length, rate_from, rate_to, warmup } = stage;
        let length_s = length.as_secs_f64();
        let parts = match (*warmup, rate_from == rate_to) {
            (true, _) => 0,
            (false, true) => 1,
            (false, false) => (length_s / STEP_S).floor().clamp(1.0, MAX_STEPS) as u32,
        };
        let part_s = length_s / f64::from(parts.max(1));
        for part in 0..parts {
            let begins_s = from_s + f64::from(part) * part_s;
            let tally =
                Tally::count(operations.due_between(begins_s, begins_s + part_s).iter(), run.precision());
            if tally.offered > 0 {
                steps.push(Step {
                    offered: tally.offered as f64 / part_s,
                    answered: tally.ok as f64 / part_s,
                    p50_ms: tally.latencies.quantile_ms(0.5),
                    p99_ms: tally.latencies.quantile_ms(0.99),
                });
            }
        }
        from_s += length_s;
    }
    steps
}

/// The highest load before the first one with which the cluster did not keep up. `None` if it kept up with all, or with
/// none.
fn knee(steps: &[Step]) -> Option<f64> {
    let mut steps: Vec<&Step> = steps.iter().collect();
    steps.sort_by(|a, b| a.offered.total_cmp(&b.offered));
    let beyond = steps.iter().position(|step| step.answered < KEEPS_UP * step.offered)?;
    Some(steps[beyond.checked_sub(1)?].offered)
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

/// Jain's index of the nodes' tasks, averaged over the seconds after warm-up in which there were any: 1 if all nodes had
/// equally many, and 1/n if one of n had all.
fn evenness(run: &RunDirectory) -> Option<f64> {
    let (phases, end_s) = (run.phases(), run.end_s());
    let mut seconds: BTreeMap<u64, Vec<f64>> = BTreeMap::new();
    for NodeTasks { tasks, .. } in tasks(run) {
        for (at_s, tasks) in tasks.into_iter().filter(|(at_s, _)| *at_s < end_s && !phases.is_warmup(*at_s)) {
            seconds.entry(at_s.round() as u64).or_default().push(tasks);
        }
    }
    let indices: Vec<f64> = seconds.values().filter_map(|tasks| jain(tasks)).collect();
    (!indices.is_empty()).then(|| indices.iter().sum::<f64>() / indices.len() as f64)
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

/// Jain's index (Jain, Chiu and Hawe, "A quantitative measure of fairness", 1984). `None` for fewer than two nodes, or
/// no tasks.
fn jain(values: &[f64]) -> Option<f64> {
    let sum: f64 = values.iter().sum();
    let squares: f64 = values.iter().map(|value| value * value).sum();
    (values.len() > 1 && squares > 0.0).then(|| sum * sum / (values.len() as f64 * squares))
}

#[cfg(test)]
mod tests {
    use evaluation_run::synthetic::SyntheticRun;

    use super::*;

    fn step(offered: f64, answered: f64) -> Step {
        Step { offered, answered, p50_ms: None, p99_ms: None }
    }

    #[test]
    fn the_index_tells_even_from_uneven() {
        assert_eq!(jain(&[4.0, 4.0, 4.0]), Some(1.0));
        assert_eq!(jain(&[9.0, 0.0, 0.0]), Some(1.0 / 3.0));
        assert_eq!((jain(&[0.0, 0.0]), jain(&[5.0]), jain(&[])), (None, None, None));
    }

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

    #[test]
    fn the_knee_is_the_last_load_that_is_answered() {
        let (calm, busy, lost) = (step(100.0, 100.0), step(200.0, 199.0), step(300.0, 210.0));
        assert_eq!(knee(&[calm.clone(), lost.clone(), busy.clone()]), Some(200.0));
        assert_eq!(knee(&[calm, busy]), None);
        assert_eq!(knee(&[lost]), None);
    }

    #[test]
    fn a_stage_is_a_step_and_warm_up_is_none() {
        let run = SyntheticRun::leader_kill().run();
        let stages = run.scenario.load.stages.iter().filter(|stage| !stage.warmup);
        let steps = steps(&run);
        assert_eq!(steps.len(), stages.clone().count());
        for (step, stage) in steps.iter().zip(stages) {
            assert!((step.offered / stage.rate_from - 1.0).abs() < 0.05, "{step:?}");
            assert!(step.answered <= step.offered && step.p99_ms >= step.p50_ms);
        }
    }
}
