//! Checks which workers are chosen, and that not all tasks go to the same node.

use super::*;

const NOW: Duration = Duration::from_secs(100);

fn sample(active: u32, latency_ms: f32, cpu_percent: f32) -> HealthSample {
    HealthSample { active, latency_ms, cpu_percent, workers: 1, ..HealthSample::default() }
}

fn assign(workers: &mut Workers, avoid: &[NodeId], now: Duration) -> Option<NodeId> {
    workers.assign(avoid, now, &mut || panic!("health draws nothing"))
}

#[test]
fn the_least_busy_node_is_named_and_work_sent_there_counts() {
    let mut workers = Workers::new(PolicyName::Health);
    workers.report(1, sample(3, 5.0, 0.0), NOW);
    workers.report(2, sample(0, 5.0, 0.0), NOW);
    workers.report(3, sample(0, 5.0, 90.0), NOW);
    let named: Vec<_> = (0..4).map(|_| assign(&mut workers, &[], NOW).unwrap()).collect();
    assert_eq!(named, [2, 2, 2, 1]);
}

#[test]
fn a_silent_node_gets_no_work() {
    for policy in PolicyName::ALL {
        let mut workers = Workers::new(policy);
        workers.report(1, sample(0, 5.0, 0.0), NOW - STALE_AFTER - Duration::from_millis(1));
        assert_eq!(workers.assign(&[], NOW, &mut || 0), None);
        workers.report(2, sample(9, 5.0, 0.0), NOW);
        assert_eq!(workers.assign(&[], NOW, &mut || 0), Some(2));
    }
}

#[test]
fn an_unreachable_node_is_lost_until_it_reports_again() {
    let mut workers = Workers::new(PolicyName::Health);
    workers.lose(1);
    assert!(!workers.is_lost(1, NOW), "nothing is known about it");
    workers.report(1, sample(0, 5.0, 0.0), NOW);
    assert!(!workers.is_lost(1, NOW) && workers.is_lost(1, NOW + 2 * STALE_AFTER));
    workers.lose(1);
    assert!(workers.is_lost(1, NOW));
    assert_eq!(assign(&mut workers, &[], NOW), None);
    workers.report(1, sample(0, 5.0, 0.0), NOW);
    assert_eq!(assign(&mut workers, &[], NOW), Some(1));
}

#[test]
fn a_node_to_avoid_is_the_last_resort() {
    let mut workers = Workers::new(PolicyName::Health);
    workers.report(1, sample(0, 5.0, 0.0), NOW);
    workers.report(2, sample(9, 5.0, 0.0), NOW);
    assert_eq!(assign(&mut workers, &[1], NOW), Some(2));
    assert_eq!(assign(&mut workers, &[1, 2], NOW), Some(1));
}

#[test]
fn a_task_counts_until_a_measurement_can_include_it() {
    let mut workers = Workers::new(PolicyName::Health);
    let later = NOW + Duration::from_millis(250);
    workers.report(1, sample(0, 5.0, 0.0), NOW);
    workers.report(2, sample(0, 5.0, 0.0), NOW);
    assert_eq!(assign(&mut workers, &[], NOW), Some(1));
    // This was measured before the image could have arrived.
    workers.report(1, sample(0, 5.0, 0.0), NOW + TRANSIT / 2);
    workers.report(2, sample(0, 5.0, 0.0), NOW + TRANSIT / 2);
    assert_eq!(assign(&mut workers, &[], NOW + TRANSIT), Some(2));
    workers.report(1, sample(0, 5.0, 0.0), later);
    workers.report(2, sample(0, 5.0, 0.0), later);
    assert_eq!(assign(&mut workers, &[], later), Some(1));
}

/// Chooses only by the measurements, which `health` must not do.
struct LatestScore;

impl Policy for LatestScore {
    fn choose(&mut self, candidates: &[Candidate], _random: &mut dyn FnMut() -> u64) -> Option<NodeId> {
        let score = |candidate: &Candidate| candidate.sample.score();
        let lowest = candidates.iter().min_by(|a, b| score(a).total_cmp(&score(b)));
        lowest.map(|candidate| candidate.node)
    }
}

/// A node with one sealing thread.
#[derive(Default)]
struct Worker {
    /// When its tasks were assigned, in milliseconds.
    queue: VecDeque<u32>,
    /// How long it has worked on the first one, in milliseconds.
    worked: u32,
    latency_ms: f32,
}

impl Worker {
    /// Works for a millisecond. A task takes `each`.
    fn work(&mut self, each: u32, now: u32) {
        self.worked += u32::from(!self.queue.is_empty());
        if self.worked == each {
            self.worked = 0;
            let took = self.queue.pop_front().map_or(0.0, |assigned| (now + 1 - assigned) as f32);
            self.latency_ms =
                if self.latency_ms == 0.0 { took } else { self.latency_ms + 0.1 * (took - self.latency_ms) };
        }
    }
}

/// The longest queue at any node in 10 s, if a task arrives every `every` milliseconds, and `each` contains the
/// milliseconds that it takes at each node. The nodes are measured every 250 ms, and the coordinator learns the result
/// after another 200 ms.
fn longest_queue(policy: Box<dyn Policy>, every: usize, each: [u32; 3]) -> usize {
    let mut workers = Workers { stale_after: STALE_AFTER, known: BTreeMap::new(), policy };
    let mut nodes = each.map(|each| (each, Worker::default()));
    let (mut measured, mut longest) = (Vec::new(), 0);
    for now in 0..10_000_u32 {
        for (each, node) in &mut nodes {
            node.work(*each, now);
        }
        let samples = nodes.each_ref().map(|(_, node)| sample(node.queue.len() as u32, node.latency_ms, 0.0));
        measured.push(samples);
        let at = |ms: u32| Duration::from_millis(ms.into());
        if now % 250 == 0 {
            let taken = now.saturating_sub(200);
            for (node, sample) in (1..).zip(measured[taken as usize]) {
                workers.report(node, sample, at(taken));
            }
        }
        if (now as usize).is_multiple_of(every) {
            let node = workers.assign(&[], at(now), &mut || 0).unwrap();
            let (_, node) = &mut nodes[node as usize - 1];
            node.queue.push_back(now);
            longest = longest.max(node.queue.len());
        }
    }
    longest
}

#[test]
fn old_measurements_do_not_send_everything_to_one_node() {
    // 83 % and 100 % of the capacity. In the second case, one node is slow.
    for (every, each) in [(2, [5; 3]), (8, [20, 20, 40])] {
        let herd = longest_queue(Box::new(LatestScore), every, each);
        let spread = longest_queue(PolicyName::Health.policy(), every, each);
        assert!(herd > 60 && spread < 20, "{herd} tasks at a node, and {spread} by health");
    }
}

#[test]
fn a_distant_worker_is_not_lost_between_two_samples() {
    let (mut workers, round_trip) = (Workers::new(PolicyName::default()), Duration::from_millis(400));
    workers.report(1, sample(0, 5.0, 0.0), NOW);
    workers.set_round_trip(round_trip);
    let limit = NOW + STALE_AFTER + 2 * round_trip;
    assert_eq!(workers.assign(&[], limit - round_trip, &mut || 0), Some(1));
    assert!(!workers.is_lost(1, limit) && workers.is_lost(1, limit + Duration::from_millis(1)));
}
