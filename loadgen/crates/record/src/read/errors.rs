//! Counts the operations that were not answered, by kind and message.

use std::collections::BTreeMap;

use crate::{Operation, Outcome, interval};
use loadgen_scenario::{OperationId, OutcomeKind};

/// The maximum number of different errors. Further ones are counted together, by operation, outcome and HTTP
/// status.
const MAX_ERRORS: usize = 200;
/// Beyond this number, not even statuses are told apart.
const MAX_GROUPS: usize = 5000;
/// Further messages of one operation and status probably differ in some ID, and are counted together.
const MAX_OF_A_STATUS: usize = 10;
/// The maximum length of an example, characters.
const MAX_EXAMPLE: usize = 400;

/// The most entries of an [`ErrorSeries`].
const MAX_SERIES: usize = 50_000;

/// The operations of one kind that ended with the same error.
#[derive(Debug, Clone, PartialEq)]
pub struct ErrorCount {
    /// The kind of the operations.
    pub operation: OperationId,
    /// How they ended.
    pub outcome: OutcomeKind,
    /// The error, without the nodes, times and numbers in which they differ.
    pub message: String,
    /// One of the errors, word for word.
    pub example: String,
    /// How many there were.
    pub count: u64,
    /// When the first of them ended, s.
    pub first_s: f64,
    /// When the last of them ended, s.
    pub last_s: f64,
}

/// Errors that are being counted.
#[derive(Debug, Default)]
pub(crate) struct Errors(BTreeMap<(OperationId, usize, String), ErrorCount>, ErrorSeries);

/// How many operations got each error, by the tenth of a second in which they were due. Of a response, only the status is
/// kept.
pub type ErrorSeries = BTreeMap<(i64, OperationId, String), u64>;

impl Errors {
    /// Counts an operation that has ended, unless it was answered.
    pub(crate) fn end(&mut self, operation: &Operation, outcome: &Outcome) {
        let Some(message) = interval::reason(outcome) else { return };
        if self.1.len() < MAX_SERIES {
            let short = interval::status_of(&message).unwrap_or(&message).to_owned();
            *self.1.entry((operation.due_ns / 100_000_000, operation.kind, short)).or_default() += 1;
        }
        self.add(operation, message, || match outcome {
            Outcome::Failed(why) | Outcome::Unknown(why) => why.chars().take(MAX_EXAMPLE).collect(),
            Outcome::Refused(refusal) => refusal.to_string().chars().take(MAX_EXAMPLE).collect(),
            Outcome::Ok(_) => String::new(),
        });
    }

    /// Counts an operation that was not sent.
    pub(crate) fn shed(&mut self, operation: &Operation) {
        self.note(operation, "not sent: too many operations were in flight");
    }

    /// Counts an operation without a recorded end.
    pub(crate) fn in_flight(&mut self, operation: &Operation) {
        self.note(operation, "still in flight when the recording ended");
    }

    fn note(&mut self, operation: &Operation, message: &str) {
        self.add(operation, message.to_owned(), || message.to_owned());
    }

    fn add(&mut self, operation: &Operation, message: String, example: impl FnOnce() -> String) {
        let mut key = (operation.kind, operation.outcome as usize, message);
        if !self.0.contains_key(&key) {
            let is_full = self.0.len() >= MAX_ERRORS;
            match interval::status_of(&key.2).filter(|_| self.0.len() < MAX_GROUPS) {
                Some(status) => {
                    let group = (key.0, key.1, status.to_owned());
                    let alike = self.0.range(&group..).take_while(|((kind, outcome, message), _)| {
                        (*kind, *outcome) == (key.0, key.1) && message.starts_with(status)
                    });
                    if is_full || alike.count() >= MAX_OF_A_STATUS {
                        key = group;
                    }
                }
                None if is_full => key.2 = "other errors".to_owned(),
                None => {}
            }
        }
        let at_s = operation.done_s().unwrap_or(operation.due_s());
        let error = self.0.entry(key).or_insert_with_key(|(_, _, message)| ErrorCount {
            operation: operation.kind,
            outcome: operation.outcome,
            message: message.clone(),
            example: example(),
            count: 0,
            first_s: at_s,
            last_s: at_s,
        });
        error.count += 1;
        error.first_s = error.first_s.min(at_s);
        error.last_s = error.last_s.max(at_s);
    }

    pub(crate) fn take_series(&mut self) -> ErrorSeries {
        std::mem::take(&mut self.1)
    }

    /// The most frequent first.
    pub(crate) fn finish(self) -> Vec<ErrorCount> {
        let mut errors: Vec<ErrorCount> = self.0.into_values().collect();
        errors.sort_by_key(|error| std::cmp::Reverse(error.count));
        errors
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_with_endless_variety_keep_their_status() {
        let mut errors = Errors::default();
        let operation = Operation::new(OperationId::own(0), OutcomeKind::Failed, 0, Some(0), Some(1));
        for status in ["404 Not Found", "500 Internal Server Error"] {
            for number in 0..400 {
                let id = "x".repeat(number / 20) + &"y".repeat(number % 20);
                errors.end(&operation, &Outcome::Failed(format!("{status}: no z{id}")));
            }
        }
        let errors = errors.finish();
        let largest = Vec::from_iter(errors[..2].iter().map(|error| (&error.example[..3], error.count)));
        assert_eq!((largest, errors.len()), (vec![("404", 390), ("500", 390)], 22));
    }
}
