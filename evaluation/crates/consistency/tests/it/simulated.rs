//! Histories of correct and of broken databases.

use std::collections::BTreeSet;

use evaluation_consistency::{Dependency, Event, Isolation, Model, Type, Validity};
use serde_json::Value;

use crate::{
    database::{Behaviour, MODELS, Simulation, State, apply},
    events, judge, names,
};

/// The names of the anomalies in the histories of several seeds.
fn found(model: Model, behaviour: Behaviour, isolation: Isolation) -> BTreeSet<&'static str> {
    let one = |seed| {
        let analysis = judge(&events(Simulation::new(model, behaviour, seed)), model, isolation);
        assert!(analysis.validity != Validity::Unknown || model == Model::Set, "{}", analysis.summary);
        assert!(analysis.checked > 0 && analysis.anomalies.len() <= 3 * analysis.counts.len());
        names(&analysis)
    };
    (0..8).flat_map(one).collect()
}

#[test]
fn a_correct_database_is_valid() {
    for model in MODELS {
        for seed in 0..8 {
            let history = events(Simulation::new(model, Behaviour::Atomic, seed));
            let analysis = judge(&history, model, Isolation::StrictSerializable);
            assert_eq!(analysis.validity, Validity::Valid, "{model} {seed}: {analysis:#?}");
        }
    }
}

#[test]
fn each_bug_is_found() {
    for (model, behaviour, name) in [
        (Model::CasRegister, Behaviour::StaleReads, "not linearizable"),
        (Model::CasRegister, Behaviour::AppliesFailures, "not linearizable"),
        (Model::KeyValue, Behaviour::Overwrites, "not linearizable"),
        (Model::Set, Behaviour::Forgets, "lost"),
        (Model::Set, Behaviour::AppliesFailures, "unexpected"),
        (Model::Counter, Behaviour::Forgets, "too low"),
        (Model::Counter, Behaviour::AppliesFailures, "too high"),
        (Model::Bank, Behaviour::Overwrites, "wrong total"),
        (Model::ListAppend, Behaviour::AppliesFailures, "G1a"),
        (Model::ListAppend, Behaviour::Overwrites, "incompatible-order"),
        (Model::ListAppend, Behaviour::Overwrites, "lost-update"),
    ] {
        let found = found(model, behaviour, Isolation::Serializable);
        assert!(found.contains(name), "{model} {behaviour:?}: {found:?}");
    }
}

#[test]
fn a_database_passes_its_own_isolation_level_and_fails_the_next() {
    for (behaviour, own, next, name) in [
        (Behaviour::AppliesFailures, Isolation::ReadUncommitted, Isolation::ReadCommitted, "G1a"),
        (Behaviour::ReadCommitted, Isolation::ReadCommitted, Isolation::SnapshotIsolation, "G-single"),
        (Behaviour::Snapshots, Isolation::SnapshotIsolation, Isolation::Serializable, "G2"),
        (Behaviour::Snapshots, Isolation::SnapshotIsolation, Isolation::RepeatableRead, "G2"),
        (Behaviour::StaleReads, Isolation::Serializable, Isolation::StrictSerializable, "G-single-realtime"),
    ] {
        assert_eq!(found(Model::ListAppend, behaviour, own), BTreeSet::new(), "{behaviour:?}");
        assert!(found(Model::ListAppend, behaviour, next).contains(name), "{behaviour:?}");
    }
}

#[test]
fn counter_examples_are_small() {
    let stale = |model| {
        let simulation =
            Simulation { timeouts: u64::MAX, ..Simulation::new(model, Behaviour::StaleReads, 1) };
        judge(&events(simulation), model, Isolation::StrictSerializable).anomalies.remove(0)
    };
    assert!(stale(Model::CasRegister).operations.len() <= 3);
    let cycle = stale(Model::ListAppend);
    assert_eq!(
        cycle.edges.iter().map(|edge| edge.kind).collect::<Vec<_>>(),
        [Dependency::Realtime, Dependency::Rw]
    );
    assert!(cycle.operations[0].end < cycle.operations[1].start);
}

#[test]
fn many_timeouts_do_not_hide_a_register_that_lost_its_value() {
    let simulation = Simulation::new(Model::CasRegister, Behaviour::Atomic, 1);
    let mut history = events(Simulation {
        operations: 600,
        clients: 10,
        keys: 1,
        key_life: u64::MAX,
        timeouts: 5,
        ..simulation
    });
    let last = history.last_mut().expect("it ends with a read");
    last.value = Value::Null;
    let analysis = judge(&history, Model::CasRegister, Isolation::default());
    assert_eq!(analysis.anomalies[0].operations.len(), 2, "{analysis:#?}");
}

/// An invocation and its completion, each with its position.
type Pair<'e> = [(usize, &'e Event); 2];

/// Whether some order explains the results, by trying all.
fn has_order(model: Model, state: &State, left: &[Pair], is_strict: bool) -> bool {
    let ends = || left.iter().map(|[_, end]| end).filter(|(_, event)| event.kind == Type::Ok);
    let can_be_next = |at: usize| {
        let ([(begin, invocation), (_, completion)], mut state, mut rest) =
            (left[at], state.clone(), left.to_vec());
        rest.remove(at);
        !(is_strict && ends().any(|(end, _)| *end < begin))
            && apply(model, &mut state, invocation)
                .is_some_and(|result| completion.kind == Type::Info || result == completion.value)
            && has_order(model, &state, &rest, is_strict)
    };
    ends().next().is_none() || (0..left.len()).any(can_be_next)
}

fn agrees_with_brute_force(model: Model, isolation: Isolation, behaviours: &[Behaviour]) {
    let mut verdicts = [0; 2];
    for seed in 0..1_500 {
        let behaviour = behaviours[seed as usize % behaviours.len()];
        let keys = if model == Model::ListAppend { 2 } else { 1 };
        let history = events(Simulation {
            model,
            behaviour,
            seed,
            operations: 6,
            clients: 3,
            keys,
            key_life: 25,
            timeouts: 6,
        });
        let numbered = || history.iter().enumerate();
        let pair = |(at, event): (usize, &Event)| {
            let end = numbered().skip(at + 1).find(|(_, end)| end.process == event.process)?;
            (event.kind == Type::Invoke && end.1.kind != Type::Fail).then_some([(at, &history[at]), end])
        };
        let pairs: Vec<Pair> = numbered().filter_map(pair).collect();
        let holds = has_order(model, &State::new(), &pairs, isolation == Isolation::StrictSerializable);
        let analysis = judge(&history, model, isolation);
        assert_eq!(analysis.validity != Validity::Invalid, holds, "seed {seed}: {analysis:#?} {history:#?}");
        verdicts[usize::from(holds)] += 1;
    }
    assert!(verdicts.iter().all(|count| *count > 100), "{verdicts:?}");
}

const BUGS: [Behaviour; 6] = [
    Behaviour::StaleReads,
    Behaviour::Overwrites,
    Behaviour::Forgets,
    Behaviour::AppliesFailures,
    Behaviour::Snapshots,
    Behaviour::ReadCommitted,
];

#[test]
fn linearizability_agrees_with_brute_force() {
    agrees_with_brute_force(Model::CasRegister, Isolation::StrictSerializable, &BUGS[..4]);
    agrees_with_brute_force(Model::KeyValue, Isolation::StrictSerializable, &BUGS[..4]);
}

#[test]
fn serializability_agrees_with_brute_force() {
    agrees_with_brute_force(Model::ListAppend, Isolation::Serializable, &BUGS);
    agrees_with_brute_force(Model::ListAppend, Isolation::StrictSerializable, &BUGS);
}
