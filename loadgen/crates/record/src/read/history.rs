//! Joins the two records that a history has of each operation, and tells whether the history is complete, and which
//! release wrote it.

use std::sync::{Arc, OnceLock};

use crate::{
    Call, Counted, HistoryRecord, Manifest, Operation, Outcome, Reply,
    limit::Stalls,
    table::{Storage, Table},
};
use loadgen_scenario::{OperationKind, OutcomeKind, client::OperationNames};

use crate::read::{
    errors::{ErrorCount, ErrorSeries, Errors},
    exchange::{self, Exchanges},
    hash::HashMap,
    listings::{self, Asked, Listings},
    sort::sort,
    standard::{Events, StandardHistory},
    totals::Totals,
};

/// A history that contradicts itself.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// Two operations have the same number.
    #[error("operation {0} begins twice")]
    Twice(u64),
    /// An operation ends that did not begin, or that has already ended.
    #[error("operation {0} ends without being in flight")]
    NotInFlight(u64),
}

/// The history of a run.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct History {
    /// Every operation, in order of due time.
    pub operations: Vec<Operation>,
    /// The requests and answers, for the checkers. Answered listings of images are separate.
    pub exchanges: Exchanges,
    /// Answered listings of images.
    pub listings: Listings,
    /// Why operations were not answered, the most frequent error first.
    pub errors: Vec<ErrorCount>,
    /// The same by time.
    pub error_series: ErrorSeries,
    /// The operations of a long run, in a temporary file.
    pub spilled: Option<Arc<Spilled>>,
}

impl History {
    /// Joins the records of a history.
    ///
    /// # Errors
    /// When they contradict one another.
    pub fn join(records: impl IntoIterator<Item = HistoryRecord>) -> Result<Self, HistoryError> {
        Join::default().all(records)
    }
}

/// A history being joined.
#[derive(Debug, Default)]
pub(crate) struct Join {
    /// How wrong the times of the records may be. For the checks, each exchange is assumed to have begun this much
    /// earlier and ended
    /// this much later, so that they assume no order that may be wrong.
    clock_error_ns: i64,
    operations: Vec<Operation>,
    /// The numbers of all operations that have begun.
    begun: Numbers,
    /// For each operation that has not ended: its index, and that of its exchange.
    in_flight: HashMap<u64, (usize, Stored)>,
    exchanges: exchange::Packer,
    listings: listings::Packer,
    errors: Errors,
    pub(crate) events: Events,
    /// Whether no checker needs the history of a standard workload.
    pub(crate) skips_standard: bool,
    standard: StandardHistory,
}

/// A set of operation numbers, with a bit for each: most numbers are consecutive.
#[derive(Debug, Default)]
struct Numbers(HashMap<u64, u64>);

impl Numbers {
    /// Returns whether it was new.
    fn insert(&mut self, number: u64) -> bool {
        let (bits, bit) = (self.0.entry(number / 64).or_default(), 1_u64 << (number % 64));
        let is_new = *bits & bit == 0;
        *bits |= bit;
        is_new
    }
}

/// Where the exchange of an operation is stored.
#[derive(Debug, Clone, Copy)]
enum Stored {
    /// The index among the exchanges.
    Exchange(usize),
    /// Among the listings, once it is answered. Contains the index of its user.
    Listing(u32),
    /// In the history of a standard workload.
    Standard,
    /// It is not needed.
    Nowhere,
}

impl Join {
    /// For a history whose times may be wrong by this much.
    pub(crate) fn new(clock_error_s: f64, names: OperationNames) -> Self {
        Self {
            clock_error_ns: (clock_error_s * 1e9).ceil() as i64,
            events: Events::after(0, names),
            ..Self::default()
        }
    }

    pub(crate) fn all(
        mut self,
        records: impl IntoIterator<Item = HistoryRecord>,
    ) -> Result<History, HistoryError> {
        records.into_iter().try_for_each(|record| self.add(record))?;
        Ok(self.finish())
    }

    pub(crate) fn add(&mut self, record: HistoryRecord) -> Result<(), HistoryError> {
        match record {
            HistoryRecord::Invoke { op, due_ns, at_ns, call } => {
                let operation = Operation::new(call.kind(), OutcomeKind::Unknown, due_ns, Some(at_ns), None);
                let place = self.begin(op, operation)?;
                let stored = match call {
                    Call::Discover { user } | Call::DiscoverStale { user } => {
                        Stored::Listing(self.listings.user(user))
                    }
                    Call::Standard { .. } if self.skips_standard => Stored::Nowhere,
                    call @ Call::Standard { .. } => {
                        self.standard.push(self.events.invoke(op, at_ns, call));
                        Stored::Standard
                    }
                    call => {
                        let sent_ns = at_ns.saturating_sub(self.clock_error_ns);
                        Stored::Exchange(self.exchanges.ask(op, sent_ns, call))
                    }
                };
                self.in_flight.insert(op, (place, stored));
            }
            HistoryRecord::InvokeNamed { op, due_ns, at_ns, call } => {
                let place = self
                    .begin(op, Operation::new(call.kind, OutcomeKind::Unknown, due_ns, Some(at_ns), None))?;
                let stored = if self.skips_standard {
                    Stored::Nowhere
                } else {
                    self.standard.push(self.events.invoke_named(op, at_ns, call));
                    Stored::Standard
                };
                self.in_flight.insert(op, (place, stored));
            }
            HistoryRecord::Complete { op, at_ns, outcome } => {
                let (place, stored) = self.in_flight.remove(&op).ok_or(HistoryError::NotInFlight(op))?;
                let operation = &mut self.operations[place];
                let sent_ns = operation.sent_ns();
                *operation = operation.at(sent_ns, Some(at_ns));
                operation.outcome = outcome.kind();
                self.errors.end(operation, &outcome);
                let stale = operation.kind == OperationKind::DiscoverStale;
                let done_ns = at_ns.saturating_add(self.clock_error_ns);
                match stored {
                    Stored::Exchange(exchange) => self.exchanges.answer(exchange, done_ns, outcome),
                    Stored::Standard => self.standard.extend(self.events.complete(op, at_ns, outcome)),
                    Stored::Nowhere => {}
                    Stored::Listing(user) => {
                        let sent_ns = sent_ns.unwrap_or(at_ns).saturating_sub(self.clock_error_ns);
                        self.list(Asked { op, user, stale, sent_ns, done_ns }, outcome);
                    }
                }
            }
            HistoryRecord::Shed { op, due_ns, kind } => {
                let operation = Operation::new(kind, OutcomeKind::Shed, due_ns, None, None);
                self.begin(op, operation)?;
                self.errors.shed(&operation);
            }
        }
        Ok(())
    }

    /// Adds an operation. Returns its index.
    fn begin(&mut self, op: u64, operation: Operation) -> Result<usize, HistoryError> {
        if !self.begun.insert(op) {
            return Err(HistoryError::Twice(op));
        }
        self.operations.push(operation);
        Ok(self.operations.len() - 1)
    }

    /// A refused listing shows the reason. A listing without an answer shows nothing.
    fn list(&mut self, asked: Asked, outcome: Outcome) {
        match &outcome {
            Outcome::Ok(Reply::Images(listing)) => self.listings.add(asked, listing),
            Outcome::Refused(_) | Outcome::Ok(Reply::Declined(_)) => {
                let user = self.listings.name(asked.user);
                let call = if asked.stale { Call::DiscoverStale { user } } else { Call::Discover { user } };
                let exchange = self.exchanges.ask(asked.op, asked.sent_ns, call);
                self.exchanges.answer(exchange, asked.done_ns, outcome);
            }
            _ => {}
        }
    }

    pub(crate) fn finish(mut self) -> History {
        let mut operations = self.operations;
        for (place, _) in self.in_flight.values() {
            self.errors.in_flight(&operations[*place]);
        }
        sort(&mut operations, |operation| operation.due_ns);
        let mut exchanges = self.exchanges.finish();
        *exchanges.standard = StandardHistory { processes: self.events.processes(), ..self.standard };
        History {
            operations,
            exchanges,
            listings: self.listings.finish(),
            error_series: self.errors.take_series(),
            errors: self.errors.finish(),
            spilled: None,
        }
    }
}

/// What is missing in the history that was `found`, compared with what `manifest` says was recorded, in words; `None`
/// if it is
/// complete.
pub(crate) fn flaw(found: &Counted, manifest: &Manifest) -> Option<String> {
    let Some(recorded) = &manifest.history else {
        return Some("the run did not count its records".to_owned());
    };
    if let Some(missing) = recorded.missing(manifest.generators) {
        return Some(missing);
    }
    if found.records != recorded.whole.records {
        Some(format!(
            "{} records were written, but the history has {}",
            recorded.whole.records, found.records
        ))
    } else if found.blake3 != recorded.whole.blake3 {
        Some("the records in the history differ from those that were written".to_owned())
    } else {
        None
    }
}

/// The operations of a long run, in place of [`History::operations`].
#[derive(Debug, PartialEq)]
pub struct Spilled {
    pub(crate) storage: Storage,
    pub(crate) operations: Table<Operation>,
    /// Finding them takes a pass over all operations.
    pub(crate) stalls: OnceLock<Stalls>,
    pub(crate) totals: OnceLock<Totals>,
}

impl Spilled {
    pub(crate) fn of(storage: Storage, operations: Table<Operation>) -> Arc<Self> {
        Arc::new(Self { storage, operations, stalls: OnceLock::new(), totals: OnceLock::new() })
    }
}

#[cfg(test)]
mod tests {
    use crate::Reply;

    use super::*;

    fn invoke(op: u64, due_ns: i64) -> HistoryRecord {
        HistoryRecord::Invoke {
            op,
            due_ns,
            at_ns: due_ns + 1,
            call: Call::Register { user: format!("u{op}") },
        }
    }

    fn complete(op: u64, at_ns: i64, outcome: Outcome) -> HistoryRecord {
        HistoryRecord::Complete { op, at_ns, outcome }
    }

    #[test]
    fn records_of_one_operation_become_one_in_order_of_due_time() {
        let history = History::join([
            invoke(1, 500),
            invoke(0, -100),
            HistoryRecord::Shed { op: 2, due_ns: 600, kind: OperationKind::View.into() },
            complete(1, 900, Outcome::Ok(Reply::Registered)),
            complete(0, -50, Outcome::Failed("taken".into())),
            invoke(3, 700),
        ])
        .unwrap();
        let seen: Vec<_> = history.operations.iter().map(|o| (o.due_ns, o.outcome, o.latency_ns())).collect();
        assert_eq!(
            seen,
            [
                (-100, OutcomeKind::Failed, None),
                (500, OutcomeKind::Ok, Some(400)),
                (600, OutcomeKind::Shed, None),
                (700, OutcomeKind::Unknown, None),
            ]
        );
        assert!(history.operations[0].is_setup());
        assert!(history.exchanges.iter().any(|e| e.op == 3 && e.is_unknown()));
    }

    #[test]
    fn checks_see_no_order_that_clocks_cannot_tell() {
        let mut join = Join::new(0.5, OperationNames::default());
        for record in [invoke(1, 500), complete(1, 900, Outcome::Ok(Reply::Registered))] {
            join.add(record).unwrap();
        }
        let history = join.finish();
        let seen: Vec<_> = history.exchanges.iter().map(|e| (e.sent_ns, e.done_ns)).collect();
        assert_eq!(seen, [(501 - 500_000_000, Some(500_000_900))]);
        assert_eq!(history.operations[0].latency_ns(), Some(400), "a latency is measured by one clock");
    }

    #[test]
    fn contradictions_are_refused() {
        let ok = || Outcome::Ok(Reply::Registered);
        assert_eq!(History::join([invoke(4, 0), invoke(4, 1)]), Err(HistoryError::Twice(4)));
        assert_eq!(History::join([complete(4, 1, ok())]), Err(HistoryError::NotInFlight(4)));
        assert_eq!(
            History::join([invoke(4, 0), complete(4, 1, ok()), complete(4, 2, ok())]),
            Err(HistoryError::NotInFlight(4))
        );
        // What has ended is forgotten, but not that it was there.
        assert_eq!(
            History::join([invoke(4, 0), complete(4, 1, ok()), invoke(4, 2)]),
            Err(HistoryError::Twice(4))
        );
        let shed = HistoryRecord::Shed { op: 4, due_ns: 0, kind: OperationKind::View.into() };
        assert_eq!(History::join([shed, complete(4, 1, ok())]), Err(HistoryError::NotInFlight(4)));
    }
}
