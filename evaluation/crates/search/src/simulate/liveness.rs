//! Checks invariant 14: while a majority is connected, every operation is answered within a number of round trips.
//!
//! A run is *disturbed* while a fault may keep the cluster from serving, and until it has had time to recover. An
//! operation must be answered by the end of the first undisturbed stretch, from its due time on, that is as long as its
//! bound.

use std::{collections::BTreeSet, time::Duration};

use loadgen_record::{Event, EventKind, Operation};
use loadgen_scenario::{OperationKind, OutcomeKind, Scenario, Target};

/// The name of this check.
pub(super) const NAME: &str = "liveness";
/// The kinds that never write.
pub(super) const READS: [OperationKind; 2] = [OperationKind::Discover, OperationKind::DiscoverStale];

/// The time to recover from the injection or the heal of a fault.
const RECOVERY: Bound = Bound { round_trips: 10, constant: Duration::from_secs(2) };
/// One request: TCP and the hello, a redirect, the same at the leader, and a majority. That leaves one round trip spare.
const REQUEST: Bound = Bound { round_trips: 8, constant: Duration::from_millis(250) };
/// Operations that take several requests, or that a worker forwards.
const REQUESTS: Bound = Bound { round_trips: 16, constant: Duration::from_millis(500) };
/// During a fault, a request that any node can answer may go to a silent one first, which the client has to give up.
const SILENT_NODE: Bound = Bound { round_trips: 4, constant: Duration::from_millis(1_500) };
/// After the load, a run waits no longer than this for operations in flight.
const LONGEST_WAIT: Duration = Duration::from_secs(30);

/// A time that grows with the longest round trip of a run.
#[derive(Debug, Clone, Copy)]
struct Bound {
    round_trips: u32,
    constant: Duration,
}

impl Bound {
    fn of(kind: OperationKind, during_fault: bool) -> Self {
        use OperationKind::{DiscoverStale, Seal, Session};
        let usual = if matches!(kind, Seal | Session) { REQUESTS } else { REQUEST };
        if !(during_fault && matches!(kind, Seal | DiscoverStale)) {
            return usual;
        }
        Self {
            round_trips: usual.round_trips + SILENT_NODE.round_trips,
            constant: usual.constant + SILENT_NODE.constant,
        }
    }

    fn at(self, round_trip: Duration) -> Duration {
        self.round_trips * round_trip + self.constant
    }
}

/// A fault at one node. Times are in seconds, and infinite if it was never healed.
struct Outage {
    node: u64,
    /// Whether the other nodes keep their links, so that they can serve without this one.
    is_local: bool,
    /// From the request until the recovery.
    injection: (f64, f64),
    heal: (f64, f64),
}

impl Outage {
    fn all(scenario: &Scenario, events: &[Event], recovery: Duration) -> Vec<Self> {
        let of = |injected: &Event| {
            let kind = &scenario.faults.get(injected.fault?)?.kind;
            let times = |event: &Event, recovery: Duration| {
                (event.invoked_s, event.completed_s + recovery.as_secs_f64())
            };
            let mut heals = events.iter().filter(|event| event.event == EventKind::Heal);
            let heal = heals.find(|heal| (heal.fault, heal.node) == (injected.fault, injected.node));
            Some(Self {
                node: injected.node,
                is_local: kind.properties().is_local_outage,
                injection: times(injected, recovery),
                heal: heal.map_or((f64::INFINITY, f64::INFINITY), |heal| {
                    times(heal, kind.properties().recovery(recovery))
                }),
            })
        };
        events.iter().filter(|event| event.event == EventKind::Fault).filter_map(of).collect()
    }

    fn overlaps(&self, from_s: f64, to_s: f64) -> bool {
        self.injection.0 <= to_s && from_s < self.heal.1
    }
}

/// The stretches in which nothing is promised, in order of their beginning.
fn disturbances(outages: &[Outage], nodes: u32) -> Vec<(f64, f64)> {
    let mut stretches = Vec::new();
    for outage in outages {
        let whole = (outage.injection.0, outage.heal.1);
        let meanwhile = outages.iter().filter(|other| other.overlaps(whole.0, whole.1));
        let affected: BTreeSet<_> = meanwhile.map(|other| other.node).collect();
        if outage.is_local && affected.len() <= Target::Minority.count(nodes as usize) {
            stretches.extend([outage.injection, outage.heal]);
        } else {
            stretches.push(whole);
        }
    }
    stretches.sort_by(|one, other| one.0.total_cmp(&other.0));
    stretches
}

/// The first time from `due_s` on that begins an undisturbed stretch of `length_s`.
fn first_chance(disturbances: &[(f64, f64)], due_s: f64, length_s: f64) -> f64 {
    let next = |at_s: f64, &(from_s, to_s): &(f64, f64)| {
        if from_s < at_s + length_s { at_s.max(to_s) } else { at_s }
    };
    disturbances.iter().fold(due_s, next)
}

/// What the check has seen.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Liveness {
    /// No operation was late, and at least one was answered.
    Holds,
    /// No operation was late, but none was answered either: faults or a short `timeout` excuse all.
    Undecided,
    /// So many were late; the first of them in words.
    Violated(u64, String),
}

/// Judges the operations of the load. A slow disk may delay writes, so only reads are judged if there is one.
pub(super) fn check(scenario: &Scenario, events: &[Event], operations: &[Operation]) -> Liveness {
    let cluster = &scenario.cluster;
    let round_trip =
        cluster.distance.round_trips().map(|(_, round_trip)| round_trip).max().unwrap_or_default();
    let outages = Outage::all(scenario, events, RECOVERY.at(round_trip));
    let disturbances = disturbances(&outages, cluster.nodes);
    let violation = |operation: &Operation| {
        let due_s = operation.due_s();
        let bound =
            Bound::of(operation.kind.built_in()?, outages.iter().any(|outage| outage.overlaps(due_s, due_s)));
        let bound_s = bound.at(round_trip).as_secs_f64();
        let from_s = first_chance(&disturbances, due_s, bound_s);
        let timeout_s = scenario.load.timeout.min(LONGEST_WAIT).as_secs_f64();
        let ended_s = operation.done_s().unwrap_or(due_s + timeout_s);
        let is_answered = operation.outcome == OutcomeKind::Ok;
        // An error is no answer, unless a disturbance or a short timeout explains it.
        let has_no_excuse = from_s <= due_s && bound_s < timeout_s;
        (ended_s > from_s + bound_s || (!is_answered && has_no_excuse)).then(|| {
            format!(
                "{} due at {due_s:.3} s {} after {:.3} s; the bound is {bound_s:.3} s ({} round trips of {round_trip:?} + \
                 {:?}) from {from_s:.3} s on",
                scenario.operation_name(operation.kind),
                if is_answered { "was answered" } else { "ended without an answer" },
                ended_s - due_s,
                bound.round_trips,
                bound.constant,
            )
        })
    };
    let mut judged = operations.iter().filter(|operation| {
        let was_sent = !operation.is_setup() && operation.outcome != OutcomeKind::Shed;
        was_sent && (cluster.slow_disk().is_none() || READS.iter().any(|read| operation.kind == *read))
    });
    let mut violations = judged.clone().filter_map(violation);
    match violations.next() {
        Some(example) => Liveness::Violated(1 + violations.count() as u64, example),
        None if judged.any(|operation| operation.outcome == OutcomeKind::Ok) => Liveness::Holds,
        None => Liveness::Undecided,
    }
}

#[cfg(test)]
mod tests {
    use OperationKind::{Discover, DiscoverStale, Seal, View};
    use OutcomeKind::{Failed, Ok, Unknown};
    use evaluation_synthetic::fault_event;
    use loadgen_scenario::SlowDisk;

    use super::*;

    /// The bound of a request is 1.05 s, and a recovery takes 3 s. The faults are a kill, a bridge and a hanging disk.
    fn scenario() -> Scenario {
        let text = "version = 1
            fault = [{ at = '10s', do = 'kill', target = 'n1', heal = '10s' },
                     { at = '10s', do = 'bridge', target = 'n1', heal = '10s' },
                     { at = '10s', do = 'disk_hang', target = 'n1', heal = '10s' }]
            cluster = { driver = 'simulated', distance = { nodes = '20ms', n1-n3 = '100ms' } }
            load = { timeout = '20s', stages = [{ for = '60s', rate = 1 }] }";
        Scenario::parse(text, "a.toml").unwrap()
    }

    fn operation(kind: OperationKind, outcome: OutcomeKind, due_s: f64, ended_s: f64) -> Operation {
        let [due, ended] = [due_s, ended_s].map(|at_s| (at_s * 1e9) as i64);
        Operation::new(kind, outcome, due, Some(due), Some(ended))
    }

    /// Whether the operation is a violation, if the fault affects these nodes from 10 s to 20 s.
    fn violates(fault: usize, nodes: &[u64], operation: Operation) -> bool {
        let events = |node: &u64| {
            [(EventKind::Fault, 10.0), (EventKind::Heal, 20.0)]
                .map(|(kind, at_s)| fault_event(kind, fault, *node, at_s))
        };
        let events: Vec<_> = nodes.iter().flat_map(events).collect();
        matches!(check(&scenario(), &events, &[operation]), Liveness::Violated(..))
    }

    #[test]
    fn a_finding_names_the_kind_the_time_and_the_bound() {
        let operations = [(Seal, 3.0), (View, 2.0), (Discover, 2.5), (View, 4.0)];
        let operations = operations.map(|(kind, ended_s)| operation(kind, Ok, 1.0, ended_s));
        assert_eq!(check(&scenario(), &[], &operations[..2]), Liveness::Holds);
        let example = "discover due at 1.000 s was answered after 1.500 s; the bound is 1.050 s (8 round trips of 100ms + \
                       250ms) from 1.000 s on";
        assert_eq!(check(&scenario(), &[], &operations), Liveness::Violated(2, example.to_owned()));
    }

    #[test]
    fn a_majority_serves_once_it_has_recovered() {
        for (due_s, in_time_s, late_s) in
            [(9.5, 14.0, 14.2), (11.0, 14.0, 14.2), (15.0, 16.0, 16.2), (19.5, 24.0, 24.2)]
        {
            assert!(!violates(0, &[1], operation(View, Ok, due_s, in_time_s)), "{due_s}");
            assert!(violates(0, &[1], operation(View, Ok, due_s, late_s)), "{due_s}");
        }
        assert!(
            !violates(0, &[1], operation(DiscoverStale, Ok, 15.0, 17.0)),
            "it may ask the silent node first"
        );
        assert!(violates(0, &[1], operation(DiscoverStale, Ok, 25.0, 27.0)));
    }

    #[test]
    fn a_majority_serves_while_one_disk_hangs() {
        assert!(!violates(2, &[1], operation(View, Ok, 15.0, 16.0)));
        assert!(violates(2, &[1], operation(View, Ok, 15.0, 16.2)));
    }

    #[test]
    fn other_faults_excuse_until_the_recovery_from_their_heal() {
        for (fault, nodes) in [(0, &[1, 2][..]), (1, &[1])] {
            assert!(!violates(fault, nodes, operation(View, Ok, 15.0, 24.0)));
            assert!(violates(fault, nodes, operation(View, Ok, 15.0, 24.2)));
        }
    }

    #[test]
    fn only_a_disturbance_excuses_an_error() {
        assert!(violates(0, &[1], operation(View, Failed, 1.0, 1.1)));
        assert!(!violates(0, &[1], operation(View, Failed, 11.0, 11.1)));
        assert!(violates(0, &[1], Operation::new(View, Unknown, 11_000_000_000, Some(11_000_000_000), None)));
    }

    #[test]
    fn what_could_not_be_seen_is_undecided() {
        let mut scenario = scenario();
        scenario.load.timeout = Duration::from_secs(1);
        let operations = [operation(View, Ok, -9.0, -1.0), operation(View, Unknown, 1.0, 2.0)];
        assert_eq!(check(&scenario, &[], &operations), Liveness::Undecided);
    }

    #[test]
    fn a_slow_disk_may_delay_writes_but_not_reads() {
        let mut scenario = scenario();
        let slow_disk = Some(SlowDisk { node: 2, sync: Duration::from_secs(1) });
        scenario.cluster.system = loadgen_scenario::VeilSettings { slow_disk, ..Default::default() }.into();
        let slow = |kind| check(&scenario, &[], &[operation(kind, Ok, 1.0, 3.0)]);
        assert_eq!(slow(View), Liveness::Undecided);
        assert!(matches!(slow(Discover), Liveness::Violated(..)));
    }
}
