//! Tests the properties of every election.

mod search;

use veil_types::codec;

use self::search::{ClusterState, Machine, follow_one};
use super::*;

impl Machine for Raft {
    const TERMS: u8 = 2;

    fn begin(id: NodeId) -> Self {
        Self::new(id, None)
    }
}

impl Machine for LoadBully {
    fn begin(id: NodeId) -> Self {
        Self::new(id)
    }
}

impl Machine for NextInLine {
    fn begin(id: NodeId) -> Self {
        Self::new(id)
    }
}

/// Node 2 is the least loaded, and node 3 comes next.
const THREE: &[u32] = &[30, 10, 20];
const FOUR: &[u32] = &[30, 10, 20, 10];
const LONG: Duration = Duration::from_secs(30);

/// Whatever is delayed, lost or crashes, an epoch has at most one coordinator, no node goes back to an earlier epoch,
/// and a node is elected once the network is calm. Searches from the start of a cluster, and from when it has a
/// coordinator.
fn search<M: Machine>() {
    for (loads, steps) in [(THREE, 6), (FOUR, 5)] {
        ClusterState::<M>::new(loads).search(steps).unwrap();
        let mut settled = ClusterState::<M>::new(loads);
        settled.pass(LONG, &[]).unwrap();
        let states = settled.search(steps).unwrap();
        assert!(states > 100, "only {states} states");
    }
}

#[test]
fn raft_has_one_coordinator_an_epoch_and_elects_one_when_it_is_calm() {
    search::<Raft>();
}

#[test]
fn load_bully_has_one_coordinator_an_epoch_and_elects_one_when_it_is_calm() {
    search::<LoadBully>();
}

#[test]
fn next_in_line_has_one_coordinator_an_epoch_and_elects_one_when_it_is_calm() {
    search::<NextInLine>();
}

#[test]
fn nothing_makes_a_node_coordinate_in_the_epoch_of_another() {
    fn states<M: Machine>() -> usize {
        follow_one::<M>(1, THREE, 3).unwrap().len()
    }
    for states in [states::<Raft>(), states::<LoadBully>(), states::<NextInLine>()] {
        assert!(states > 5, "only {states} states");
    }
    let broken = follow_one::<Broken<true>>(1, THREE, 3).unwrap_err();
    assert!(broken.contains("node 1 coordinates"), "{broken}");
}

/// The search above ends after a few steps. This begins with the states that nodes can be in after any number of them.
fn recover<M: Machine>(elections: u64, step_of_four: usize) {
    for (loads, elections, step) in [(THREE, elections, 1), (FOUR, 1, step_of_four)] {
        let combinations = ClusterState::<M>::recover(loads, elections, step).unwrap();
        assert!(combinations > 200, "only {combinations} combinations");
    }
}

#[test]
fn raft_elects_a_coordinator_in_a_calm_network_whatever_has_happened() {
    recover::<Raft>(2, 1);
}

#[test]
fn load_bully_elects_a_coordinator_in_a_calm_network_whatever_has_happened() {
    recover::<LoadBully>(2, 1);
}

#[test]
fn next_in_line_elects_a_coordinator_in_a_calm_network_whatever_has_happened() {
    // Four nodes have 18 million combinations.
    recover::<NextInLine>(1, 499);
}

/// Coordinates without asking anybody, or never.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Broken<const EAGER: bool>(bool);

impl<const EAGER: bool> Election for Broken<EAGER> {
    fn hear(&mut self, _from: NodeId, _message: Message, _at: &Situation<'_>) -> Vec<Outgoing> {
        Vec::new()
    }

    fn tick(&mut self, _at: &Situation<'_>) -> Vec<Outgoing> {
        self.0 = EAGER;
        Vec::new()
    }

    fn lose(&mut self, _node: NodeId, _at: &Situation<'_>) {}

    fn due(&self) -> Option<Duration> {
        None
    }

    fn epoch(&self) -> Option<Epoch> {
        self.0.then_some(Epoch { number: 1, node: 0 })
    }

    fn coordinates(&self) -> bool {
        self.0
    }
}

impl<const EAGER: bool> Machine for Broken<EAGER> {
    fn begin(_id: NodeId) -> Self {
        Self(false)
    }
}

#[test]
fn the_search_finds_strategies_that_elect_two_or_nobody() {
    let searched = ClusterState::<Broken<false>>::new(THREE).search(1);
    for nobody in [searched, ClusterState::<Broken<false>>::recover(THREE, 1, 1)].map(Result::unwrap_err) {
        assert!(nobody.contains("nobody is elected"), "{nobody}");
    }
    let mut cluster = ClusterState::<Broken<true>>::new(THREE);
    cluster.pass(LONG, &[]).unwrap();
    let two = cluster.search(1).unwrap_err();
    assert!(two.contains("two nodes coordinate"), "{two}");
}

/// Each strategy has a planted bug, and each of these bugs makes a test fail.
#[test]
#[cfg(debug_assertions)]
fn planted_bugs_are_found() {
    use veil_types::mutant::{Mutant, assert_found_by};
    assert_found_by(Mutant::EverybodyCoordinates, nothing_makes_a_node_coordinate_in_the_epoch_of_another);
    assert_found_by(Mutant::ObeyedPast, nothing_makes_a_node_coordinate_in_the_epoch_of_another);
    assert_found_by(Mutant::UndeadSuccessor, whoever_is_next_in_line_and_dead_is_passed_over);
}

/// The coordinator after the start, the one after its death, and how many nodes asked for votes meanwhile.
fn succession<M: Machine>() -> (NodeId, NodeId, usize) {
    let mut cluster = ClusterState::<M>::new(THREE);
    cluster.pass(LONG, &[]).unwrap();
    let first = cluster.coordinator().unwrap();
    cluster.crash(first.node);
    let sent = cluster.pass(LONG, &[]).unwrap();
    let second = cluster.coordinator().unwrap();
    assert!(second > first);
    (first.node, second.node, sent.get("election").copied().unwrap_or_default())
}

#[test]
fn the_least_loaded_node_coordinates_and_then_the_next_one() {
    let (first, second, elections) = succession::<LoadBully>();
    assert_eq!((first, second), (2, 3));
    assert!(elections > 0);
    // The successor was known, so nobody had to be asked.
    assert_eq!(succession::<NextInLine>(), (2, 3, 0));
}

#[test]
fn whoever_is_next_in_line_and_dead_is_passed_over() {
    let mut cluster = ClusterState::<NextInLine>::new(FOUR);
    cluster.pass(LONG, &[]).unwrap();
    assert_eq!(cluster.coordinator().unwrap().node, 2);
    // Node 4 is next, and then node 3.
    cluster.crash(2);
    cluster.crash(4);
    let sent = cluster.pass(LONG, &[]).unwrap();
    assert_eq!(cluster.coordinator().unwrap().node, 3);
    assert!(!sent.contains_key("election"), "{sent:?}");
    // The last one is in line itself.
    cluster.crash(3);
    cluster.pass(LONG, &[]).unwrap();
    assert_eq!(cluster.coordinator().unwrap().node, 1);
}

#[test]
fn nobody_waits_for_the_heartbeats_of_a_process_that_has_ended() {
    fn pause<M: Machine>() -> Duration {
        let mut cluster = ClusterState::<M>::new(THREE);
        cluster.pass(LONG, &[]).unwrap();
        let first = cluster.coordinator().unwrap();
        cluster.crash(first.node);
        cluster.lose(first.node).unwrap();
        let mut passed = Duration::ZERO;
        while cluster.coordinator().is_none_or(|now| now == first) {
            passed += Duration::from_millis(100);
            cluster.pass(Duration::from_millis(100), &[]).unwrap();
        }
        passed
    }
    assert_eq!(pause::<NextInLine>(), Duration::from_millis(100));
    // This strategy still waits for answers.
    assert!(pause::<LoadBully>() < ElectionTiming::default().failure_timeout);
}

fn split<M: Machine>() {
    let mut cluster = ClusterState::<M>::new(THREE);
    cluster.pass(LONG, &[]).unwrap();
    cluster.pass(LONG, &[1]).unwrap();
    let mut both = cluster.coordinators();
    both.sort_unstable();
    let [earlier, later] = both[..] else { panic!("{both:?}") };
    // Each part has its own coordinator, and a worker that knows both obeys the later one.
    let mut worker = M::begin(3);
    let (others, timing) = ([(1, 0), (2, 0)], ElectionTiming::default());
    let at = Situation { now: LONG, load: 0, others: &others, leader: None, timing: &timing };
    worker.hear(later.node, Message::Heartbeat { epoch: later, line: Vec::new() }, &at);
    assert!(earlier.is_stale(worker.epoch()) && !later.is_stale(worker.epoch()));
    cluster.pass(LONG, &[]).unwrap();
    assert_eq!(cluster.coordinator(), Some(later));
}

#[test]
fn a_partition_can_have_two_coordinators_and_only_the_later_one_is_left_when_it_heals() {
    split::<LoadBully>();
    split::<NextInLine>();
}

#[test]
fn messages_keep_their_format() {
    let epoch = Epoch { number: 7, node: 2 };
    for (message, bytes) in [
        (Message::Election { epoch, load: 250 }, &[0_u8, 7, 2, 250][..]),
        (Message::Alive { epoch }, &[1, 7, 2]),
        (Message::Coordinator { epoch, line: vec![3, 1] }, &[2, 7, 2, 2, 3, 1]),
        (Message::Heartbeat { epoch, line: Vec::new() }, &[3, 7, 2, 0]),
        (Message::Probe { epoch }, &[4, 7, 2]),
    ] {
        assert_eq!(codec::encode(&message).unwrap(), bytes, "{message:?}");
        assert_eq!(codec::untrusted::decode::<Message>(bytes).unwrap(), message);
    }
}

#[test]
fn a_line_of_successors_has_a_limit() {
    let line = |count| Message::Coordinator { epoch: Epoch::default(), line: vec![1; count] };
    let decoded = |count| codec::untrusted::decode::<Message>(&codec::encode(&line(count)).unwrap());
    assert!(decoded(NODES_MAX).is_ok());
    assert!(decoded(NODES_MAX + 1).is_err());
}
