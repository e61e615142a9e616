//! Takes the value of each metric from an assessed run.

use std::{collections::BTreeMap, ops::Range};

use evaluation_analysis::{
    assessment::{Assessment, Tally},
    load::Period,
};
use loadgen_record::{NodeSample, read::RunDirectory};
use loadgen_scenario::OutcomeKind;

use super::Metric;

/// The median of an operation is compared if this many were answered.
pub(super) const MIN_ANSWERS: usize = 100;
/// The same for a custom system, whose runs may be short. The spread between runs shows how exact it is.
pub(crate) const MIN_CUSTOM_ANSWERS: usize = 10;
/// The interval at which nodes are sampled, s.
const SAMPLE_S: f64 = 1.0;

pub(super) fn values(run: &RunDirectory, assessment: &Assessment) -> BTreeMap<Metric, f64> {
    let phases = run.phases();
    let Period { throughput, seconds, due: measured, .. } = &assessment.load.all;
    let answered = throughput * seconds;
    let mut values = BTreeMap::new();
    if *seconds > 0.0 {
        values.insert(Metric::Goodput, *throughput);
    }
    values.extend(measured.success_rate().map(|share| (Metric::Answered, 100.0 * share)));
    values.extend(measured.latencies.quantile_ms(0.99).map(|ms| (Metric::Tail, ms)));
    values.extend(measured.latencies.quantile_ms(0.5).map(|ms| (Metric::MedianOfAll, ms)));
    let curve = assessment.curve();
    values.extend(curve.peak().map(|peak| (Metric::Peak, peak.throughput.value())));
    values.extend(curve.knee.and_then(|knee| knee.kept).map(|rate| (Metric::Knee, rate)));
    if let Some(evenness) = assessment.load.evenness() {
        values.insert(Metric::Evenness, evenness);
        values.extend(assessment.load.shares().map(|(node, share)| (Metric::Share(node), 100.0 * share)));
    }
    let min_answers = if run.scenario.system().has_known_noise { MIN_ANSWERS } else { MIN_CUSTOM_ANSWERS };
    let flows = run.flows.rows().iter().filter(|flow| run.scenario.load.is_measured(flow.due_ns));
    let flows = Tally::by_kind(flows, run.precision());
    let requests = assessment.load.by_operation.iter().map(|(kind, period)| (kind, &period.due));
    for (kind, Tally { latencies, .. }) in requests.chain(&flows) {
        if latencies.count() >= min_answers {
            values.extend(
                latencies
                    .quantile_ms(0.5)
                    .map(|ms| (Metric::median(*kind, run.scenario.operation_names()), ms)),
            );
        }
    }
    if answered > 0.0 && !run.nodes.is_empty() {
        // A row describes the second before it.
        let during = |at_s: f64| at_s > 0.5 && at_s < run.end_s() + 0.5 && !phases.is_warmup(at_s - 0.5);
        let percent: f64 =
            run.nodes.iter().filter(|row| during(row.at_s)).map(|row| f64::from(row.cpu_percent)).sum();
        let cpu = percent * 10.0 / answered;
        let mut memory: BTreeMap<u64, u64> = BTreeMap::new();
        for row in &run.nodes {
            let largest = memory.entry(row.node).or_default();
            *largest = row.memory_bytes.max(*largest);
        }
        let memory = memory.values().sum::<u64>() as f64 / 1e6;
        // Simulated nodes use neither.
        let used =
            [(Metric::Processor, cpu), (Metric::Memory, memory)].into_iter().filter(|used| used.1 > 0.0);
        values.extend(used);
    }
    // A node counts from 0 again after a restart.
    if run.scenario.faults.is_empty() {
        let all = run.all_rows().iter().filter(|o| o.outcome == OutcomeKind::Ok).count() as f64;
        let of_stage = |stage: &str| -> u64 { run.of_stage(stage).iter().map(|sample| sample.count).sum() };
        for (metric, count) in [
            (Metric::Entries, of_stage("propose")),
            (Metric::Messages, of_stage("replicate")),
            (Metric::Syncs, of_stage("sync")),
            (Metric::Bytes, run.manifest.cluster_bytes.unwrap_or(0)),
        ] {
            if count > 0 && all > 0.0 {
                values.insert(metric, count as f64 / all);
            }
        }
    }
    let faults = assessment.failovers.iter();
    let faults = Vec::from_iter(faults.map(|fault| fault.asked_s..fault.healed_s.unwrap_or(f64::INFINITY)));
    let messages = each_election(&run.nodes, &faults, |sample| sample.election_messages);
    values.extend(messages.map(|value| (Metric::ElectionMessages, value)));
    let bytes = each_election(&run.nodes, &faults, |sample| sample.election_bytes);
    values.extend(bytes.map(|value| (Metric::ElectionBytes, value)));
    values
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
