//! The records of a run as Jepsen's events, for the checkers of the standard workloads and for other tools.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    path::Path,
};

use evaluation_consistency::{Event, History, Type};
use loadgen_record::{Call, HistoryReader, HistoryRecord, Outcome, RecordError, Reply};
use serde_json::{Value, json};

/// Turns records into events. A process has one operation at a time, and is retired by one of unknown outcome.
#[derive(Debug, Default)]
pub struct Events {
    in_flight: HashMap<u64, Event>,
    idle: BTreeSet<u64>,
    /// The number of processes so far.
    processes: u64,
}

impl Events {
    /// For records that follow those of this number of processes.
    pub fn after(processes: u64) -> Self {
        Self { processes, ..Self::default() }
    }

    /// The number of processes so far.
    pub fn processes(&self) -> u64 {
        self.processes
    }

    /// The event of a record, if it has one.
    pub fn of(&mut self, record: HistoryRecord) -> Option<Event> {
        match record {
            HistoryRecord::Invoke { op, at_ns, call, .. } => Some(self.invoke(op, at_ns, call)),
            HistoryRecord::Complete { op, at_ns, outcome } => self.complete(op, at_ns, outcome),
            HistoryRecord::Shed { .. } => None,
        }
    }

    pub(crate) fn invoke(&mut self, op: u64, at_ns: i64, call: Call) -> Event {
        let process = self.idle.pop_first().unwrap_or(self.processes);
        self.processes = self.processes.max(process + 1);
        let f = call.kind().name().to_owned();
        let (node, key, value) = match call {
            Call::Standard { node, key, value, .. } => (Some(node), key.map(Value::from), parse(value)),
            call => (None, None, json!(call)),
        };
        let event = Event {
            process,
            kind: Type::Invoke,
            f,
            key,
            value,
            time: Some(at_ns.max(0).unsigned_abs()),
            node,
        };
        self.in_flight.insert(op, event.clone());
        event
    }

    pub(crate) fn complete(&mut self, op: u64, at_ns: i64, outcome: Outcome) -> Option<Event> {
        let invoked = self.in_flight.remove(&op)?;
        let (kind, value) = match outcome {
            Outcome::Ok(Reply::Value(value)) => (Type::Ok, parse(value)),
            Outcome::Ok(Reply::Refused | Reply::Declined(_) | Reply::NotProven)
            | Outcome::Failed(_)
            | Outcome::Refused(_) => (Type::Fail, invoked.value),
            Outcome::Ok(reply) => (Type::Ok, json!(reply)),
            Outcome::Unknown(_) => (Type::Info, invoked.value),
        };
        self.idle.extend((kind != Type::Info).then_some(invoked.process));
        Some(Event { kind, value, time: Some(at_ns.max(0).unsigned_abs()), ..invoked })
    }
}

/// A damaged value stays a text, which the checker then refuses.
fn parse(json: String) -> Value {
    serde_json::from_str(&json).unwrap_or(Value::String(json))
}

/// The history of a standard workload.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct StandardHistory {
    /// The operations of the load, and then the final reads.
    pub history: History,
    /// How many operations of each function were sent, and how many took effect.
    pub functions: BTreeMap<String, [u64; 2]>,
    /// The nodes at which a final read has failed, each with an error; `None` if there were no final reads.
    pub unread: Option<BTreeMap<String, String>>,
    /// Why events are missing.
    pub flaw: Option<String>,
    pub(crate) processes: u64,
}

impl StandardHistory {
    pub(crate) fn push(&mut self, event: Event) {
        if !self.functions.contains_key(&event.f) && self.flaw.is_none() {
            self.functions.insert(event.f.clone(), [0; 2]);
        }
        if let (Some(counts), Type::Invoke | Type::Ok) = (self.functions.get_mut(&event.f), event.kind) {
            counts[usize::from(event.kind == Type::Ok)] += 1;
        }
        if self.flaw.is_none() {
            self.flaw = self.history.push(event).err().map(|error| error.to_string());
        }
    }

    pub(crate) fn extend(&mut self, event: Option<Event>) {
        event.into_iter().for_each(|event| self.push(event));
    }

    /// Appends the final reads in this file.
    pub(crate) fn read_final(&mut self, path: &Path) -> Result<(), RecordError> {
        let (mut events, mut unread) = (Events::after(self.processes), None::<BTreeMap<_, _>>);
        for record in HistoryReader::open(path)? {
            let record = record?;
            let error = match &record {
                HistoryRecord::Complete { outcome: Outcome::Failed(why) | Outcome::Unknown(why), .. } => {
                    Some(why.clone())
                }
                HistoryRecord::Complete { outcome: Outcome::Ok(Reply::Refused), .. } => {
                    Some("it was declined".to_owned())
                }
                _ => None,
            };
            let event = events.of(record);
            unread
                .get_or_insert_default()
                .extend(event.as_ref().and_then(|event| event.node.clone()).zip(error));
            // They say nothing about whether the load has taken effect.
            if let (Some(event), None) = (event, &self.flaw) {
                self.flaw = self.history.push(event).err().map(|error| error.to_string());
            }
        }
        self.unread = unread;
        Ok(())
    }
}
