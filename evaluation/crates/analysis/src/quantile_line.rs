//! Quantiles of latency over time. Each covers enough operations: the p99 of twenty is just their maximum.

use loadgen_record::{
    read::{Operation, RunDirectory},
    statistics::{LatencyRecorder, Precision, milliseconds},
};

/// The possible lengths of the intervals, s.
const WIDTHS_S: [f64; 14] =
    [0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 60.0, 120.0, 300.0, 600.0, 1800.0, 3600.0];
/// The maximum number of intervals. More could not be distinguished in a figure.
const MAX_STRETCHES: f64 = 600.0;
/// Minimum number of operations for a quantile.
const LEAST: usize = 10;

/// One quantile of latency in intervals of equal length.
#[derive(Debug, Clone, PartialEq)]
pub struct QuantileLine {
    /// The length of each interval, s.
    pub width_s: f64,
    /// The quantile in each interval, from 0 s on, ms; `None` if too few operations were answered.
    pub values: Vec<Option<f64>>,
}

impl QuantileLine {
    /// The quantile `q` of operations until `end_s`, by when they were due. They come in this order. `None` if there
    /// are too few.
    pub fn of<'a>(
        operations: impl Iterator<Item = &'a Operation> + Clone,
        q: f64,
        end_s: f64,
    ) -> Option<Self> {
        let answered = operations.clone().filter(|o| o.latency_ns().is_some()).count();
        let mut maker = Maker::new(answered, q, end_s)?;
        operations.for_each(|operation| maker.add(operation));
        Some(maker.finish())
    }

    /// The same for the load of a run, of which this many operations were answered.
    pub fn of_run(run: &RunDirectory, answered: usize, q: f64, end_s: f64) -> Option<Self> {
        let mut maker = Maker::with_precision(answered, q, end_s, run.precision())?;
        run.rows().iter().for_each(|operation| maker.add(&operation));
        Some(maker.finish())
    }

    /// The middle of each interval and its quantile: `(s, ms)`.
    pub fn points(&self) -> impl Iterator<Item = (f64, Option<f64>)> + '_ {
        self.values.iter().enumerate().map(|(place, ms)| ((place as f64 + 0.5) * self.width_s, *ms))
    }
}

/// Builds a line from a sequence of operations.
#[derive(Debug)]
pub struct Maker {
    line: QuantileLine,
    q: f64,
    /// The current interval, and the latencies in it.
    place: usize,
    latencies: LatencyRecorder,
    precision: Precision,
}

impl Maker {
    /// For this number of answered operations until `end_s`. The intervals are as short as possible, with enough
    /// operations in most
    /// of them. `None` if there are too few.
    pub fn new(answered: usize, q: f64, end_s: f64) -> Option<Self> {
        Self::with_precision(answered, q, end_s, Precision::Exact)
    }

    /// The same for a run that may be long.
    pub fn with_precision(answered: usize, q: f64, end_s: f64, precision: Precision) -> Option<Self> {
        let width_s = WIDTHS_S.into_iter().find(|width_s| {
            let stretches = (end_s / width_s).max(1.0);
            // Twice as many, because arrivals and rates vary.
            stretches <= MAX_STRETCHES && answered as f64 / stretches >= 2.0 * least(q) as f64
        })?;
        let stretches = (end_s / width_s - 1e-9).ceil().max(1.0) as usize;
        let line = QuantileLine { width_s, values: vec![None; stretches] };
        Some(Self { line, q, place: 0, latencies: LatencyRecorder::new(precision), precision })
    }

    /// Takes the next operation, in order of the due time.
    pub fn add(&mut self, operation: &Operation) {
        let Some(latency) = operation.latency_ns() else { return };
        let place = (operation.due_s() / self.line.width_s).max(0.0) as usize;
        if place != self.place {
            self.end_stretch();
            self.place = place;
        }
        self.latencies.add(Some(latency));
    }

    /// The line of all operations that were added.
    pub fn finish(mut self) -> QuantileLine {
        self.end_stretch();
        self.line
    }

    fn end_stretch(&mut self) {
        let latencies = std::mem::replace(&mut self.latencies, LatencyRecorder::new(self.precision));
        if latencies.count() >= least(self.q)
            && let Some(value) = self.line.values.get_mut(self.place)
        {
            *value = latencies.into_quantile_ns(self.q).map(milliseconds);
        }
    }
}

/// The minimum number of operations for a quantile that is not simply the slowest one.
fn least(q: f64) -> usize {
    ((1.0 / (1.0 - q).max(1e-6) - 1e-6).ceil() as usize).max(LEAST)
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::{OperationKind, OutcomeKind};

    use super::*;

    /// Operations at a steady rate; each takes as many ms as its place in its hundred.
    fn steady(per_s: u64, seconds: u64) -> Vec<Operation> {
        let operation = |op: u64| {
            let due_ns = (op * 1_000_000_000 / per_s) as i64;
            let done_ns = due_ns + (op % 100 + 1) as i64 * 1_000_000;
            Operation::new(OperationKind::View, OutcomeKind::Ok, due_ns, Some(due_ns), Some(done_ns))
        };
        (0..per_s * seconds).map(operation).collect()
    }

    #[test]
    fn a_p99_is_never_the_maximum_of_a_few() {
        let operations = steady(100, 20);
        let line = QuantileLine::of(operations.iter(), 0.99, 20.0).unwrap();
        assert_eq!((line.width_s, line.values.len()), (2.0, 10));
        assert!(line.values.iter().all(|ms| *ms == Some(99.0)), "{line:?}");
        let line = QuantileLine::of(operations.iter(), 0.5, 20.0).unwrap();
        assert_eq!((line.width_s, line.values.len()), (0.2, 100));
    }

    #[test]
    fn where_few_were_answered_there_is_no_value() {
        let mut operations = steady(120, 20);
        operations.retain(|o| !(4.0..5.5).contains(&o.due_s()));
        let line = QuantileLine::of(operations.iter(), 0.99, 20.0).unwrap();
        assert_eq!(line.values.iter().position(Option::is_none), Some(2), "{line:?}");
        assert_eq!(QuantileLine::of(steady(1, 20).iter(), 0.99, 20.0), None);
        assert_eq!(QuantileLine::of([].iter(), 0.5, 20.0), None);
    }

    #[test]
    fn a_long_run_has_no_more_stretches_than_can_be_seen() {
        let line = QuantileLine::of(steady(100, 3600).iter(), 0.5, 3600.0).unwrap();
        assert_eq!((line.width_s, line.values.len()), (10.0, 360));
    }
}
