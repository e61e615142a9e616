//! The operations that ended within an interval. Load generators report them during the load. The sum of all intervals
//! is the whole load.

mod reasons;
mod times;

use serde::{Deserialize, Serialize};

pub use self::{
    reasons::{Reasons, reason, status_of},
    times::Times,
};
use loadgen_scenario::{OperationId, OutcomeKind};

/// The operations of one or several load generators that ended within an interval.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Interval {
    /// The ended operations, grouped and sorted by kind and outcome.
    pub ended: Vec<Ended>,
    /// Why operations were not answered, and how many.
    pub errors: Reasons,
    /// How long after their due times operations were sent.
    pub late: Times,
}

/// Operations of one kind that ended in the same way.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Ended {
    /// The kind of the operations.
    pub kind: OperationId,
    /// The outcome of the operations.
    pub outcome: OutcomeKind,
    /// Whether they were due outside warm-up stages.
    pub measured: bool,
    /// How long after their due times they ended.
    pub times: Times,
}

impl Interval {
    /// Whether nothing has happened.
    pub fn is_empty(&self) -> bool {
        self.ended.is_empty() && self.late.count() == 0
    }

    /// Adds an operation.
    pub fn end(&mut self, kind: OperationId, outcome: OutcomeKind, measured: bool, took_ns: u64) {
        self.group(kind, outcome, measured).add(took_ns);
    }

    /// Adds another interval.
    pub fn merge(&mut self, other: &Self) {
        for Ended { kind, outcome, measured, times } in &other.ended {
            self.group(*kind, *outcome, *measured).merge(times);
        }
        self.errors.merge(&other.errors);
        self.late.merge(&other.late);
    }

    /// The latencies of the selected operations.
    pub fn times_of(&self, which: impl Fn(&Ended) -> bool) -> Times {
        let mut times = Times::default();
        self.ended.iter().filter(|ended| which(ended)).for_each(|ended| times.merge(&ended.times));
        times
    }

    /// The number of selected operations.
    pub fn count(&self, which: impl Fn(&Ended) -> bool) -> u64 {
        self.ended.iter().filter(|ended| which(ended)).map(|ended| ended.times.count()).sum()
    }

    fn group(&mut self, kind: OperationId, outcome: OutcomeKind, measured: bool) -> &mut Times {
        let found = self.ended.binary_search_by_key(&(kind, outcome, !measured), |ended| {
            (ended.kind, ended.outcome, !ended.measured)
        });
        let place = found.unwrap_or_else(|place| {
            self.ended.insert(place, Ended { kind, outcome, measured, times: Times::default() });
            place
        });
        &mut self.ended[place].times
    }
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::OperationKind;

    use super::*;

    #[test]
    fn intervals_add_up_and_come_through_json() {
        let mut one = Interval::default();
        assert!(one.is_empty());
        one.end(OperationKind::View.into(), OutcomeKind::Ok, true, 1_000_000);
        one.end(OperationKind::View.into(), OutcomeKind::Ok, false, 5_000_000);
        one.errors.count("view: no answer".to_owned(), 2);
        one.late.add(3);
        let text = serde_json::to_string(&one).unwrap();
        let golden = concat!(
            r#"{"ended":[{"kind":"view","outcome":"ok","measured":true,"times":{"999424":1}},"#,
            r#"{"kind":"view","outcome":"ok","measured":false,"times":{"4980736":1}}],"#,
            r#""errors":{"view: no answer":2},"late":{"3":1}}"#,
        );
        assert_eq!(text, golden);
        let read: Interval = serde_json::from_str(&text).unwrap();
        assert_eq!(read, one);
        one.merge(&read);
        assert_eq!((one.count(|_| true), one.count(|ended| ended.measured)), (4, 2));
        assert_eq!(one.times_of(|ended| ended.measured).count(), 2);
    }
}
