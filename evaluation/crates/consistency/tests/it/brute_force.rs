//! Compares checkers with a search through all executions, on small random histories.

use std::collections::BTreeMap;

use evaluation_consistency::{Event, History, Model, Options, Type, Validity, check};
use serde_json::{Value, json};

use crate::{database::Random, options_with};

const HISTORIES: u64 = 3000;

#[derive(Debug, Clone)]
struct Op {
    process: u64,
    f: &'static str,
    value: Value,
    outcome: Type,
    begin: u64,
    end: u64,
}

impl Op {
    fn precedes(&self, other: &Self) -> bool {
        self.outcome == Type::Ok && self.end < other.begin
    }
}

/// Operations of three processes, at distinct times.
fn draw(
    random: &mut Random,
    most: u64,
    mut call: impl FnMut(&mut Random, u64) -> (&'static str, Value),
) -> Vec<Op> {
    let mut clocks = [0, 1, 2];
    let count = 2 + random.below(most - 1);
    let op = |number| {
        let process = random.below(3);
        let begin = clocks[process as usize] + 3 * (1 + random.below(6));
        let end = begin + 3 * (1 + random.below(6));
        clocks[process as usize] = end;
        let outcome = *[Type::Fail, Type::Info]
            .get(random.below(8) as usize)
            .filter(|_| number > 0)
            .unwrap_or(&Type::Ok);
        let (f, value) = call(random, number);
        Op { process, f, value, outcome, begin, end }
    };
    (0..count).map(op).collect()
}

fn judge(ops: &[Op], model: Model, options: &Options) -> Validity {
    let mut events: Vec<_> =
        ops.iter().flat_map(|op| [(op.begin, Type::Invoke, op), (op.end, op.outcome, op)]).collect();
    events.sort_by_key(|(time, ..)| *time);
    let mut history = History::default();
    for (_, kind, op) in events {
        let event = Event {
            process: op.process,
            kind,
            f: op.f.into(),
            key: None,
            value: op.value.clone(),
            time: None,
            node: None,
        };
        history.push(event).expect("events pair up");
    }
    check(&history, model, options).expect("events fit the model").validity
}

/// Whether some order executes all successful operations. `step` gives the states that an operation may lead to.
fn can_run<S>(
    left: &[Op],
    state: &S,
    precedes: &dyn Fn(&Op, &Op) -> bool,
    step: &dyn Fn(&S, &Op) -> Vec<S>,
) -> bool {
    left.iter().all(|op| op.outcome != Type::Ok)
        || (0..left.len()).any(|at| {
            let mut rest = left.to_vec();
            let op = rest.remove(at);
            op.outcome != Type::Fail
                && !rest.iter().any(|other| precedes(other, &op))
                && step(state, &op).iter().any(|next| can_run(&rest, next, precedes, step))
        })
}

/// The result for a correct history. Transactions that only write show nothing.
fn without_anomaly(ops: &[Op]) -> Validity {
    let reads =
        |op: &Op| op.f != "txn" || op.value.as_array().into_iter().flatten().any(|step| step[0] == "r");
    if ops.iter().any(|op| op.outcome == Type::Ok && reads(op)) { Validity::Valid } else { Validity::Unknown }
}

/// No valid history is accused, and at most `missed_percent` of the others pass.
fn compare(
    model: Model,
    options: &Options,
    missed_percent: u64,
    case: impl Fn(&mut Random) -> (Vec<Op>, bool),
) {
    let mut invalid = 0;
    let mut missed = Vec::new();
    for seed in 0..HISTORIES {
        let (ops, is_valid) = case(&mut Random(seed));
        let validity = judge(&ops, model, options);
        assert!(!is_valid || validity == without_anomaly(&ops), "{model} {options:?} accuses {ops:?}");
        invalid += u64::from(!is_valid);
        missed.extend((!is_valid && validity != Validity::Invalid).then_some(ops));
    }
    assert!((100..HISTORIES - 100).contains(&invalid), "{model} {options:?}: {invalid} are invalid");
    let count = missed.len() as u64;
    assert!(
        100 * count <= missed_percent * invalid,
        "{model} {options:?} misses {count} of {invalid}: {:?}",
        missed[0]
    );
}

#[test]
fn mutex() {
    for has_tokens in [false, true] {
        compare(Model::Mutex, &Options::default(), 0, |random| {
            let ops = draw(random, 8, |random, number| {
                let f = if number % 2 == 0 && random.below(8) > 0 { "acquire" } else { "release" };
                let token = if f == "acquire" { number } else { number.saturating_sub(1) } / 2;
                (f, json!(has_tokens.then_some(token)))
            });
            let is_valid = can_run(&ops, &None, &Op::precedes, &|holder, op| match (op.f, holder) {
                ("acquire", None) => vec![Some(op.value.clone())],
                ("release", Some(token)) if *token == op.value => vec![None],
                _ => vec![],
            });
            (ops, is_valid)
        });
    }
}

#[test]
fn unique_ids() {
    compare(Model::UniqueIds, &Options::default(), 0, |random| {
        let ops = draw(random, 5, |random, _| ("generate", json!(u64::MAX - random.below(8))));
        let is_valid = can_run(&ops, &Vec::new(), &Op::precedes, &|used, op| {
            Vec::from_iter(
                (!used.contains(&op.value)).then(|| [used.clone(), vec![op.value.clone()]].concat()),
            )
        });
        (ops, is_valid)
    });
}

#[test]
fn queue() {
    for duplicates in [false, true] {
        let options = options_with(|it| it.no_duplicates = !duplicates);
        let mut seen = Vec::new();
        for seed in 0..HISTORIES {
            let random = &mut Random(seed);
            let mut ops = draw(random, 6, |random, number| match number % 2 + random.below(8) / 7 {
                0 => ("enqueue", json!(number / 2)),
                _ => ("dequeue", json!((number / 2).saturating_sub(random.below(4) / 3))),
            });
            ops.push(Op {
                process: 0,
                f: "dequeue",
                value: Value::Null,
                outcome: Type::Ok,
                begin: 998,
                end: 999,
            });
            // The state has a bit for each message in the queue.
            let can_run = |unknown_takes: bool| {
                can_run(&ops, &0_u8, &Op::precedes, &|&held, op| match (op.f, op.value.as_u64()) {
                    (_, None) => Vec::from_iter((held == 0).then_some(0)),
                    ("enqueue", Some(message)) => vec![held | 1 << message],
                    _ if op.outcome == Type::Info => {
                        (0..3).map(|message| held & !(u8::from(unknown_takes) << message)).collect()
                    }
                    (_, Some(message)) if held & 1 << message == 0 => vec![],
                    (_, Some(message)) => {
                        duplicates.then_some(held).into_iter().chain([held & !(1 << message)]).collect()
                    }
                })
            };
            let expected = match [false, true].map(can_run) {
                [true, _] => Validity::Valid,
                [_, true] => Validity::Unknown,
                _ => Validity::Invalid,
            };
            assert_eq!(judge(&ops, Model::Queue, &options), expected, "{options:?}: {ops:?}");
            seen.push(expected);
        }
        for validity in [Validity::Valid, Validity::Unknown, Validity::Invalid] {
            assert!(seen.iter().filter(|one| **one == validity).count() >= 100, "few are {validity:?}");
        }
    }
}

#[test]
fn a_message_is_only_lost_after_a_complete_drain() {
    let op = |f, value, begin| Op { process: 0, f, value, outcome: Type::Ok, begin, end: begin + 1 };
    let ops = [op("enqueue", json!(1), 0), op("enqueue", json!(2), 2), op("drain", json!([2]), 4)];
    let options = Options::default();
    assert_eq!(judge(&ops, Model::Queue, &options), Validity::Invalid);
    assert_eq!(judge(&ops[..2], Model::Queue, &options), Validity::Unknown);
    assert_eq!(judge(&ops, Model::Queue, &options_with(|it| it.partial_drain = true)), Validity::Unknown);
}

type Store = BTreeMap<Option<u64>, Value>;

/// Runs a transaction on a snapshot. Returns its result, and what it wrote.
fn execute(op: &Op, snapshot: &Store) -> (Value, Store) {
    let mut steps = op.value.clone();
    let mut written = Store::new();
    for step in steps.as_array_mut().into_iter().flatten() {
        let key = step[1].as_u64();
        let old = written.get(&key).or(snapshot.get(&key)).cloned().unwrap_or_default();
        match step[0].as_str() {
            Some("r") => step[2] = old,
            Some("w") => _ = written.insert(key, step[2].clone()),
            _ => {
                _ = written
                    .insert(key, old.as_array().into_iter().flatten().chain([&step[2]]).cloned().collect());
            }
        }
    }
    (steps, written)
}

/// Transactions that ran in an order unrelated to their times, some on old snapshots.
fn transactions(random: &mut Random, write: &str) -> Vec<Op> {
    let mut ops = draw(random, 5, |random, number| {
        let length = 1 + random.below(3);
        let step =
            |at| json!([if random.below(2) == 0 { "r" } else { write }, random.below(2), 3 * number + at]);
        ("txn", (0..length).map(step).collect())
    });
    ops.sort_by_cached_key(|op| op.begin + random.below(60));
    let mut states = vec![Store::new()];
    for (at, op) in ops.iter_mut().enumerate() {
        let (result, written) = execute(op, &states[at.saturating_sub(random.below(3) as usize)]);
        op.value = result;
        states.push(states[at].clone().into_iter().chain(written).collect());
    }
    ops
}

#[test]
fn isolation_levels() {
    let levels = ["", "strong-session-", "strong-"]
        .map(|order| [(order, "serializable"), (order, "snapshot-isolation")]);
    for (model, write) in [(Model::RwRegister, "w"), (Model::ListAppend, "append")] {
        for (order, isolation) in levels.concat() {
            let options = options_with(|it| it.isolation = format!("{order}{isolation}").parse().unwrap());
            let precedes = |one: &Op, other: &Op| {
                !order.is_empty()
                    && one.precedes(other)
                    && (order == "strong-" || one.process == other.process)
            };
            // The state is the list of commits, each with the store after it.
            let commit = |log: &Vec<(Option<Op>, Store)>, op: &Op| {
                let latest = &log[log.len() - 1].1;
                let must_see = |other: &Op| isolation == "serializable" || precedes(other, op);
                let oldest = log.iter().rposition(|(other, _)| other.as_ref().is_none_or(must_see)).unwrap();
                Vec::from_iter(log[oldest..].iter().find_map(|(_, snapshot)| {
                    let (result, written) = execute(op, snapshot);
                    let fits = (result == op.value || op.outcome == Type::Info)
                        && written.keys().all(|key| snapshot.get(key) == latest.get(key));
                    fits.then(|| {
                        [
                            log.clone(),
                            vec![(Some(op.clone()), latest.clone().into_iter().chain(written).collect())],
                        ]
                        .concat()
                    })
                }))
            };
            // Writes that nobody read have no known order.
            compare(model, &options, 5, |random| {
                let ops = transactions(random, write);
                let is_valid = can_run(&ops, &vec![(None, Store::new())], &precedes, &commit);
                if is_valid && let Ok(level) = format!("{order}read-committed").parse() {
                    assert_eq!(
                        judge(&ops, model, &options_with(|it| it.isolation = level)),
                        without_anomaly(&ops),
                        "{ops:?}"
                    );
                }
                (ops, is_valid)
            });
        }
    }
}
