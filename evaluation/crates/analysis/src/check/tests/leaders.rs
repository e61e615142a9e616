//! What was seen of leaders.

use evaluation_synthetic::leader;
use loadgen_record::NodeSample;

use super::*;

fn reports(leaders: &[(u64, u64)], sample: Option<(u64, u64)>) -> Vec<CheckReport> {
    Script::default().reports(0, |run| {
        run.events = leaders.iter().map(|(node, term)| leader(*term as f64, *node, *term)).collect();
        run.nodes.extend(sample.map(|(leader, term)| NodeSample {
            at_s: 9.0,
            node: 3,
            cpu_percent: 0.0,
            memory_bytes: 0,
            health_score: 0.0,
            tasks_active: 0,
            tasks_queued: 0,
            term,
            leader: Some(leader),
            applied: 0,
            seal_threads: Some(2),
            seal_latency_ms: Some(0.5),
            elections_won: None,
            election_messages: None,
            election_bytes: None,
            machine_cpu_percent: None,
            machine_memory_percent: None,
            connections: None,
            answer_ms: None,
        }));
    })
}

#[test]
fn a_term_with_two_leaders_is_found() {
    let good = reports(&[(1, 1), (2, 2), (1, 3)], Some((1, 3)));
    assert_eq!(*result(&good, HistoryCheck::OneLeaderATerm), CheckResult::Pass);
    let two = reports(&[(1, 1), (2, 2), (3, 2)], None);
    let examples = failure(&two, HistoryCheck::OneLeaderATerm);
    assert!(
        examples[0].starts_with("term 2 had 2 leaders: n2") && examples[0].contains("n3"),
        "{examples:?}"
    );
    let told = reports(&[(1, 1), (2, 2)], Some((1, 2)));
    assert!(failure(&told, HistoryCheck::OneLeaderATerm)[0].contains("n1 (n3 said so at 9.000 s)"));
}

#[test]
fn where_no_leader_was_seen_nothing_is_known() {
    assert_eq!(result(&reports(&[], None), HistoryCheck::OneLeaderATerm).name(), "inconclusive");
}
