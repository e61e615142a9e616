//! A simulated database, correct or not, and clients that record a history of it.

use std::collections::BTreeMap;

use evaluation_consistency::{Event, Model, Type, wgl::mixed};
use serde_json::{Value, json};

/// The models that it can simulate.
pub const MODELS: [Model; 6] =
    [Model::CasRegister, Model::KeyValue, Model::Set, Model::Counter, Model::Bank, Model::ListAppend];

pub type State = BTreeMap<String, Value>;

/// How the database runs an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Behaviour {
    /// At one moment.
    Atomic,
    /// Likewise, but if it only reads, on an old state.
    StaleReads,
    /// On a snapshot. It fails if another has changed what it changes.
    Snapshots,
    /// Likewise, but the last writer wins.
    Overwrites,
    /// Each read of a transaction sees some committed state.
    ReadCommitted,
    /// It forgets some of what it acknowledges.
    Forgets,
    /// It applies some of what it refuses.
    AppliesFailures,
}

#[derive(Debug, Clone, Copy)]
pub struct Simulation {
    pub model: Model,
    pub behaviour: Behaviour,
    pub seed: u64,
    pub operations: u64,
    pub clients: u64,
    /// The number of keys in use at a time.
    pub keys: u64,
    /// The number of operations after which a key is retired, on average.
    pub key_life: u64,
    /// One in this many operations times out.
    pub timeouts: u64,
}

pub struct Random(pub u64);

impl Random {
    pub fn below(&mut self, limit: u64) -> u64 {
        self.0 = mixed(self.0.wrapping_add(0x9e37_79b9_7f4a_7c15));
        self.0 % limit
    }
}

/// Runs an invocation alone. Returns its result, or `None` if it is refused.
pub fn apply(model: Model, state: &mut State, event: &Event) -> Option<Value> {
    let value = &event.value;
    if model == Model::ListAppend {
        let mut steps = value.clone();
        for step in steps.as_array_mut()? {
            let list = state.entry(step[1].to_string()).or_insert(json!([]));
            if step[0] == "r" { step[2] = list.clone() } else { list.as_array_mut()?.push(step[2].clone()) }
        }
        return Some(steps);
    }
    if model == Model::Bank {
        let balance = |account: &str| state.get(account).and_then(Value::as_i64).unwrap_or(10);
        if event.f == "read" {
            return Some(json!({"0": balance("0"), "1": balance("1"), "2": balance("2")}));
        }
        let (from, to, amount) =
            (value["from"].to_string(), value["to"].to_string(), value["amount"].as_i64()?);
        let (left, raised) =
            (Some(balance(&from) - amount).filter(|left| *left >= 0)?, balance(&to) + amount);
        state.extend([(from, left.into()), (to, raised.into())]);
        return Some(value.clone());
    }
    let held = state.entry(json!(event.key).to_string()).or_default();
    *held = match (event.f.as_str(), model) {
        ("read" | "get", _) => return Some(held.clone()),
        ("write" | "put", _) => value.clone(),
        ("cas", _) => (*held == value[0]).then(|| value[1].clone())?,
        ("append", _) => format!("{}{}", held.as_str().unwrap_or(""), value.as_str()?).into(),
        (_, Model::Counter) => (held.as_i64().unwrap_or(0) + value.as_i64()?).into(),
        _ => held.as_array().into_iter().flatten().chain([value]).cloned().collect(),
    };
    Some(value.clone())
}

/// An operation in flight, and what its completion will be once it has run.
struct Pending {
    event: Event,
    snapshot: State,
    has_run: bool,
    is_lost: bool,
}

impl Simulation {
    pub fn new(model: Model, behaviour: Behaviour, seed: u64) -> Self {
        Self { model, behaviour, seed, operations: 400, clients: 5, keys: 3, key_life: 25, timeouts: 40 }
    }

    fn invocation(&self, random: &mut Random, number: u64, is_final: bool) -> (&str, Option<Value>, Value) {
        let key =
            |random: &mut Random| number / (self.key_life * self.keys) * self.keys + random.below(self.keys);
        let choice = if is_final { 0 } else { random.below(5) };
        match (self.model, choice) {
            (Model::CasRegister, 0 | 1) => ("read", Some(key(random).into()), Value::Null),
            (Model::CasRegister, 2 | 3) => ("write", Some(key(random).into()), random.below(3).into()),
            (Model::CasRegister, _) => {
                ("cas", Some(key(random).into()), json!([random.below(3), random.below(3)]))
            }
            (Model::KeyValue, 0 | 1) => ("get", Some(key(random).to_string().into()), Value::Null),
            (Model::KeyValue, _) => {
                let text = ["a", "b", "ab", "é"][random.below(4) as usize];
                (
                    if choice == 2 { "put" } else { "append" },
                    Some(key(random).to_string().into()),
                    text.into(),
                )
            }
            (Model::ListAppend, _) => {
                let length = 1 + random.below(4);
                let step = |at| match random.below(2) {
                    0 => json!(["r", key(random), null]),
                    _ => json!(["append", key(random), 4 * number + at]),
                };
                ("txn", None, (0..length).map(step).collect())
            }
            (_, 0) => ("read", None, Value::Null),
            (Model::Set, _) => ("add", None, number.into()),
            (Model::Counter, _) => ("add", None, (random.below(7) as i64 - 2).into()),
            (Model::Bank, _) => {
                let from = random.below(3);
                ("transfer", None, json!({"from": from, "to": (from + 1) % 3, "amount": 1 + random.below(5)}))
            }
            (model, _) => unreachable!("{model} is not simulated"),
        }
    }

    fn run_one(
        &self,
        state: &mut State,
        old: &State,
        pending: &Pending,
        random: &mut Random,
    ) -> Option<Value> {
        let (model, event, snapshot) = (self.model, &pending.event, &pending.snapshot);
        let is_read = matches!(&*event.f, "read" | "get")
            || (event.f == "txn" && !event.value.to_string().contains("append"));
        match self.behaviour {
            Behaviour::StaleReads if is_read => apply(model, &mut old.clone(), event),
            Behaviour::Forgets if random.below(10) == 0 => apply(model, &mut state.clone(), event),
            Behaviour::AppliesFailures if random.below(10) == 0 => apply(model, state, event).and(None),
            Behaviour::Snapshots | Behaviour::Overwrites => {
                let mut changed = snapshot.clone();
                let result = apply(model, &mut changed, event)?;
                let get = |state: &State, key: &str| state.get(key).cloned().unwrap_or(json!([]));
                changed.retain(|key, value| *value != get(snapshot, key));
                let conflicts = changed.keys().any(|key| get(state, key) != get(snapshot, key));
                (self.behaviour == Behaviour::Overwrites || !conflicts).then(|| state.extend(changed))?;
                Some(result)
            }
            Behaviour::ReadCommitted => {
                let (early, mut result) =
                    (apply(model, &mut snapshot.clone(), event)?, apply(model, state, event)?);
                if result[0][0] == "r" {
                    result[0] = early[0].clone();
                }
                Some(result)
            }
            _ => apply(model, state, event),
        }
    }

    /// Passes each event to `record`. The last operation is a read, alone.
    pub fn run(&self, mut record: impl FnMut(Event)) {
        let (mut random, mut state, mut old) = (Random(self.seed), State::new(), State::new());
        let (mut in_flight, mut late) = (Vec::<Pending>::new(), Vec::<Event>::new());
        let mut idle: Vec<u64> = (0..self.clients).collect();
        let (mut invoked, mut time) = (0, 0);
        while invoked < self.operations || !in_flight.is_empty() {
            time += 1_000 * random.below(900);
            if random.below(20) == 0 {
                if self.behaviour == Behaviour::StaleReads {
                    old = state.clone();
                }
                if let Some(event) = late.pop() {
                    apply(self.model, &mut state, &event);
                }
            }
            let at = random.below(self.clients) as usize;
            let is_final = invoked + 1 == self.operations;
            let must_wait = invoked == self.operations || (is_final && !in_flight.is_empty());
            match in_flight.get_mut(at) {
                None if must_wait => {}
                None => {
                    let process = idle.swap_remove(random.below(idle.len() as u64) as usize);
                    let (f, key, value) = self.invocation(&mut random, invoked, is_final);
                    let node = Some(format!("n{}", process % 3 + 1));
                    let event = Event {
                        process,
                        kind: Type::Invoke,
                        f: f.into(),
                        key,
                        value,
                        time: Some(time),
                        node,
                    };
                    record(event.clone());
                    invoked += 1;
                    let is_plain = matches!(self.behaviour, Behaviour::Atomic | Behaviour::AppliesFailures);
                    let snapshot = if is_plain { State::new() } else { state.clone() };
                    let is_lost = !is_final && random.below(self.timeouts) == 0;
                    in_flight.push(Pending { event, snapshot, has_run: is_lost, is_lost });
                }
                Some(pending) if !pending.has_run => {
                    pending.has_run = true;
                    match self.run_one(&mut state, &old, pending, &mut random) {
                        Some(result) => (pending.event.kind, pending.event.value) = (Type::Ok, result),
                        None => pending.event.kind = Type::Fail,
                    }
                }
                Some(_) => {
                    let Pending { mut event, is_lost, .. } = in_flight.swap_remove(at);
                    if is_lost {
                        late.extend((random.below(2) == 0).then(|| event.clone()));
                        event.kind = Type::Info;
                    }
                    idle.push(event.process + if is_lost { self.clients } else { 0 });
                    record(Event { time: Some(time), ..event });
                }
            }
        }
    }
}
