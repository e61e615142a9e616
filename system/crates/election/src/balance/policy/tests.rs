//! Checks which node each policy chooses.

use super::*;

/// Nodes 1, 2, … with one thread each and these numbers of tasks.
fn with_tasks(tasks: &[u32]) -> Vec<Candidate> {
    let candidate = |(node, active): (NodeId, &u32)| Candidate {
        node,
        sample: HealthSample { active: *active, latency_ms: 5.0, workers: 1, ..HealthSample::default() },
        trust: 1.0,
        assigned: 0,
        cpu_average: 0.0,
    };
    (1..).zip(tasks).map(candidate).collect()
}

/// The nodes that a policy chooses, with 0, 1, 2, … as random numbers.
fn chosen(name: PolicyName, candidates: &[Candidate], count: usize) -> Vec<NodeId> {
    let (mut policy, mut next) = (name.policy(), 0_u64);
    let mut random = || {
        next += 1;
        next - 1
    };
    (0..count).map(|_| policy.choose(candidates, &mut random).unwrap()).collect()
}

#[test]
fn names_are_those_in_files_and_without_a_node_nobody_is_chosen() {
    for name in PolicyName::ALL {
        assert_eq!(serde_json::to_value(name).unwrap(), name.name());
        assert_eq!(name.policy().choose(&[], &mut || 7), None, "{name:?}");
        assert_eq!(chosen(name, &with_tasks(&[3]), 2), [1, 1], "{name:?}");
    }
    assert_eq!(PolicyName::default(), PolicyName::Health);
}

#[test]
fn the_old_news_of_an_idle_node_counts_less_than_the_new_news_of_another() {
    let mut nodes = with_tasks(&[0, 1, 8]);
    assert_eq!(chosen(PolicyName::Health, &nodes, 1), [1]);
    nodes[0].trust = 0.1;
    assert_eq!(chosen(PolicyName::Health, &nodes, 1), [2]);
}

#[test]
fn the_fewest_tasks_for_each_thread_win_and_equals_share() {
    let mut nodes = with_tasks(&[2, 1, 1]);
    assert_eq!(chosen(PolicyName::LeastLoaded, &nodes, 4), [2, 3, 2, 3]);
    nodes[0].sample.workers = 4;
    assert_eq!(chosen(PolicyName::LeastLoaded, &nodes, 1), [1]);
    nodes[0].assigned = 9;
    assert_eq!(chosen(PolicyName::LeastLoaded, &nodes, 1), [2]);
}

#[test]
fn of_two_nodes_the_busier_one_is_never_chosen_and_of_three_the_busiest() {
    assert_eq!(chosen(PolicyName::TwoChoices, &with_tasks(&[5, 1]), 9), [2; 9]);
    let of_three = chosen(PolicyName::TwoChoices, &with_tasks(&[1, 2, 5]), 90);
    assert!(!of_three.contains(&3) && of_three.contains(&1) && of_three.contains(&2), "{of_three:?}");
}

#[test]
fn turns_do_not_depend_on_load_and_skip_who_is_missing() {
    let nodes = with_tasks(&[9, 0, 0]);
    assert_eq!(chosen(PolicyName::RoundRobin, &nodes, 4), [1, 2, 3, 1]);
    assert_eq!(chosen(PolicyName::RoundRobin, &nodes[1..], 3), [2, 3, 2]);
    assert_eq!(chosen(PolicyName::Random, &nodes, 4), [1, 2, 3, 1]);
}

#[test]
fn the_processor_alone_decides_by_cpu_load_average() {
    let mut nodes = with_tasks(&[0, 9, 0]);
    (nodes[0].cpu_average, nodes[2].cpu_average) = (30.0, 20.0);
    assert_eq!(chosen(PolicyName::CpuLoadAverage, &nodes, 2), [2, 2]);
    // Node 3 may use four processors.
    (nodes[1].cpu_average, nodes[2].sample.workers) = (10.0, 4);
    assert_eq!(chosen(PolicyName::CpuLoadAverage, &nodes, 1), [3]);
}

#[test]
fn an_idle_node_that_was_slow_is_tried_again_now_and_then() {
    let mut nodes = with_tasks(&[0, 0, 1]);
    nodes[1].sample.latency_ms = 500.0;
    let all = chosen(PolicyName::Health, &nodes, 1_000);
    assert_eq!([1, 2, 3].map(|node| all.iter().filter(|one| **one == node).count()), [993, 7, 0]);
}
