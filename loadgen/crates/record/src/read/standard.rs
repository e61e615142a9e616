//! The records of a run as Jepsen's events, for the checkers of the standard workloads and for other tools.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    path::Path,
    sync::OnceLock,
};

use crate::{Call, HistoryReader, HistoryRecord, NamedCall, Outcome, RecordError, Reply, clients::Clients};
use evaluation_consistency::{Anomaly, Event, History, Type};
use loadgen_scenario::{OperationKind, client::OperationNames};
use serde_json::{Value, json};

/// A user of Veil; or a node, with the client program that asked it.
type Client = (String, Option<u64>);

/// Turns records into events. A process belongs to one client. It has one operation at a time, and is retired by one of
/// unknown outcome, so a client may have several.
#[derive(Debug, Default)]
pub struct Events {
    in_flight: HashMap<u64, (Event, Client)>,
    idle: HashMap<Client, BTreeSet<u64>>,
    clients: Clients,
    names: OperationNames,
    /// Whether these are the final reads, whose clients are not recorded.
    is_final: bool,
    /// The number of processes so far.
    processes: u64,
}

impl Events {
    /// For records that follow those of this number of processes.
    pub fn after(processes: u64, names: OperationNames) -> Self {
        Self { processes, names, is_final: processes > 0, ..Self::default() }
    }

    /// Sets which client program has carried out each operation.
    pub fn set_clients(&mut self, clients: Clients) {
        self.clients = clients;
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
            HistoryRecord::InvokeNamed { op, at_ns, call, .. } => Some(self.invoke_named(op, at_ns, call)),
            HistoryRecord::Shed { .. } => None,
        }
    }

    pub(crate) fn invoke(&mut self, op: u64, at_ns: i64, call: Call) -> Event {
        if let Call::Standard { node, kind, key, value } = call {
            return self.invoke_named(op, at_ns, NamedCall { node, kind: kind.into(), key, value });
        }
        self.assign(op, call.principal().to_owned(), invocation(call.kind().name(), json!(call), at_ns))
    }

    pub(crate) fn invoke_named(&mut self, op: u64, at_ns: i64, call: NamedCall) -> Event {
        let mut event = invocation(self.names.of(call.kind), parse(call.value), at_ns);
        // Without the scenario, only their numbers tell requests apart.
        if let Some(index) = call.kind.own_index().filter(|index| *index >= self.names.own().len()) {
            event.f = format!("request-{index}");
        }
        self.assign(
            op,
            call.node.clone(),
            Event { node: Some(call.node), key: call.key.map(Value::from), ..event },
        )
    }

    /// Gives an invocation an idle process of its user or node.
    fn assign(&mut self, op: u64, principal: String, mut event: Event) -> Event {
        let client = (principal, self.clients.of(op));
        event.process = self.idle.get_mut(&client).and_then(BTreeSet::pop_first).unwrap_or(self.processes);
        self.processes = self.processes.max(event.process + 1);
        self.in_flight.insert(op, (event.clone(), client));
        event
    }

    pub(crate) fn complete(&mut self, op: u64, at_ns: i64, outcome: Outcome) -> Option<Event> {
        let (invoked, client) = self.in_flight.remove(&op)?;
        let (kind, value) = match outcome {
            Outcome::Ok(Reply::Value(value)) => (Type::Ok, parse(value)),
            Outcome::Ok(Reply::Refused | Reply::Declined(_) | Reply::NotProven)
            | Outcome::Failed(_)
            | Outcome::Refused(_) => (Type::Fail, invoked.value),
            Outcome::Ok(reply) => (Type::Ok, json!(reply)),
            Outcome::Unknown(_) => (Type::Info, invoked.value),
        };
        // Transactions that share a process are taken for a session.
        let is_retired = kind == Type::Info || (self.is_final && invoked.f == "txn");
        self.idle.entry(client).or_default().extend((!is_retired).then_some(invoked.process));
        Some(Event { kind, value, time: Some(at_ns.max(0).unsigned_abs()), ..invoked })
    }
}

fn invocation(f: &str, value: Value, at_ns: i64) -> Event {
    let time = Some(at_ns.max(0).unsigned_abs());
    Event { process: 0, kind: Type::Invoke, f: f.to_owned(), key: None, value, time, node: None }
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
    /// Whether any final read succeeded.
    pub has_final_answer: bool,
    /// Why events are missing.
    pub flaw: Option<String>,
    /// What the check has found, so that a report need not repeat it.
    pub anomalies: OnceLock<Vec<Anomaly>>,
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
    pub(crate) fn read_final(&mut self, path: &Path, names: OperationNames) -> Result<(), RecordError> {
        let (mut events, mut unread) = (Events::after(self.processes, names), None::<BTreeMap<_, _>>);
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
            self.has_final_answer |= event.as_ref().is_some_and(|event| event.kind == Type::Ok);
            unread
                .get_or_insert_default()
                .extend(event.as_ref().and_then(|event| event.node.clone()).zip(error));
            // The drain of a queue, a `get` without a key, goes on after an error.
            if let Some(Event { kind: Type::Ok, key: None, node: Some(node), f, .. }) = &event
                && f == names.of(OperationKind::Get)
            {
                unread.get_or_insert_default().remove(node);
            }
            // They say nothing about whether the load has taken effect.
            if let (Some(event), None) = (event, &self.flaw) {
                self.flaw = self.history.push(event).err().map(|error| error.to_string());
            }
        }
        self.unread = unread;
        Ok(())
    }
}
