//! Decides linearizability without a search, if no value is written twice.
//!
//! Each result then names the write that it saw. A `write` or `put`, the `cas` or `append` operations that build on it,
//! and the reads of them all form a *chain*, which no other write can interrupt. A history is linearizable if each chain
//! agrees with real time, and no two chains must each precede the other. This is the test of Gibbons and Korach
//! ("Testing shared memories", 1997), and takes O(n log n) however many operations overlap or have an unknown outcome.

mod order;
mod versions;

pub(crate) use self::versions::{register, text};
use crate::{Diagnosis, history::Op, object::Object};

const LOST_WRITE: &str = "Lost write";

/// Operations that no order explains.
pub(crate) struct Violation<'h> {
    kind: &'static str,
    why: String,
    ops: Vec<&'h Op>,
    /// The write that a later operation missed.
    missed: Option<&'h Op>,
    /// The operation whose answer is wrong, if that is known.
    answer: Option<&'h Op>,
}

/// Whether an object is linearizable.
pub(crate) type Decision<'h> = Result<(), Violation<'h>>;

impl<'h> Violation<'h> {
    fn new(kind: &'static str, why: String, ops: impl IntoIterator<Item = Option<&'h Op>>) -> Self {
        Self { kind, why, ops: ops.into_iter().flatten().collect(), missed: None, answer: None }
    }

    pub fn diagnosis(&self, object: &Object) -> Diagnosis {
        let lost = self.missed.filter(|_| self.kind == LOST_WRITE);
        Diagnosis { variant: Some(self.kind), ..Diagnosis::new(object, self.answer, lost) }
    }

    pub fn counter_example(&self, object: &Object) -> (String, Vec<crate::Operation>) {
        let of_key = object.of_key();
        let place = if of_key.is_empty() { of_key } else { format!("in the history{of_key}, ") };
        (format!("{}: {place}{}.", self.kind, self.why), self.ops.iter().map(|op| object.show(op)).collect())
    }
}
