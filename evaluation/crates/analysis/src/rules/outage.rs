//! Finds outages that no fault explains.

use std::{cell::LazyCell, collections::BTreeMap};

use evaluation_run::{Operation, RunDirectory};
use loadgen_record::{
    quantity::{thousands, time},
    statistics::LatencyRecorder,
};
use loadgen_scenario::{OperationId, OutcomeKind};

use crate::failover::{DECIDING_S, Failover};

/// The resolution, s.
const SLOT_S: f64 = 0.5;
/// In an outage, answers are this many times fewer than usual, and than the requests that fail or wait.
const TIMES_FEWER: i64 = 10;
/// An outage is this many times as long as a usual request. A system that is always slow has none.
const TIMES_LATENCY: f64 = 4.0;
/// Fewer requests do not show an outage.
const MIN_REQUESTS: usize = 5;
/// An outage ends if nobody asks for more slots than this.
const MAX_IDLE: usize = 4;
/// A fault explains outages for this long after its heal, or as long as it lasted: retries back off, s.
const AFTERMATH_S: f64 = 15.0;
/// How many errors are quoted.
const MAX_ERRORS: usize = 2;

/// A time in which almost nothing was answered.
pub(super) struct Outage {
    pub(super) from_s: f64,
    pub(super) to_s: f64,
    /// `None` if it concerns all operations.
    kind: Option<OperationId>,
}

impl Outage {
    /// The outage in words, with the errors of that time.
    pub(super) fn describe(&self, run: &RunDirectory) -> String {
        let until_s = self.to_s + run.scenario.load.timeout.as_secs_f64();
        let mut errors: Vec<(&str, &str, u64)> = Vec::new();
        for error in
            run.history.errors.iter().filter(|error| error.first_s <= until_s && error.last_s >= self.from_s)
        {
            match errors.iter_mut().find(|(message, ..)| *message == error.message) {
                _ if self.kind.is_some_and(|kind| kind != error.operation) => {}
                Some((.., count)) => *count += error.count,
                None => errors.push((&error.message, &error.example, error.count)),
            }
        }
        let quoted = errors.iter().take(MAX_ERRORS);
        let quoted: Vec<_> = quoted
            .map(|(_, example, count)| format!("{example} ({} in the run)", thousands(*count)))
            .collect();
        format!(
            "outage without a fault: almost no {} succeeded for {}, from {:.1} s on; errors: {}",
            self.kind.map_or("operation", |kind| run.scenario.operation_name(kind)),
            time((self.to_s - self.from_s) * 1e3),
            self.from_s,
            if quoted.is_empty() { "none, requests waited".to_owned() } else { quoted.join(", ") },
        )
    }
}

/// The longest outage of all operations, or else of one kind.
pub(super) fn longest(run: &RunDirectory, failovers: &[Failover]) -> Option<Outage> {
    let stalls = LazyCell::new(|| run.stalls().with_doubts());
    let slots = slots(run.rows_after_warmup(), run.end_s());
    let of_kind = |kind: Option<OperationId>| {
        let is_of_kind = move |operation: &Operation| kind.is_none_or(|kind| operation.kind == kind);
        let mut spans = unanswered(slots.get(&kind)?);
        spans.retain(|span| span.1 - span.0 >= DECIDING_S);
        if spans.is_empty() {
            return None;
        }
        let latencies = run.rows_after_warmup().filter(is_of_kind).filter_map(|o| o.latency_ns());
        // What never worked is left to the limits on answers.
        let quartile_ns = LatencyRecorder::collect(run.precision(), latencies).quantile_ns(0.25)?;
        let min_s = DECIDING_S.max(TIMES_LATENCY * quartile_ns as f64 / 1e9);
        let is_proven = |&(from_s, to_s): &(f64, f64)| {
            let due = run.rows().due_between(from_s - SLOT_S, to_s);
            let lag_s = due.iter().filter_map(|o| o.send_error_ns()).max().unwrap_or(0) as f64 / 1e9;
            let stalled_s =
                stalls.overlap_s(from_s, to_s).max(lag_s).max(run.manifest.stood_still_s.unwrap_or(0.0));
            due.iter().filter(is_of_kind).count() >= MIN_REQUESTS && to_s - from_s - stalled_s >= min_s
        };
        let spans = spans.into_iter().filter(|span| span.1 - span.0 >= min_s);
        let spans = spans.filter_map(|span| between_faults(span, failovers)).filter(is_proven);
        spans.map(|(from_s, to_s)| Outage { from_s, to_s, kind }).max_by(by_length)
    };
    let kinds = slots.keys().flatten().copied();
    of_kind(None).or_else(|| kinds.filter_map(|kind| of_kind(Some(kind))).max_by(by_length))
}

fn by_length(a: &Outage, b: &Outage) -> std::cmp::Ordering {
    (a.to_s - a.from_s).total_cmp(&(b.to_s - b.from_s))
}

/// The part of an outage between the aftermath of earlier faults and the next one; `None` if it began during a fault.
fn between_faults((began_s, mut to_s): (f64, f64), failovers: &[Failover]) -> Option<(f64, f64)> {
    let mut from_s = began_s;
    for fault in failovers {
        match fault.healed_s.filter(|healed_s| healed_s + DECIDING_S < began_s) {
            Some(healed_s) => from_s = from_s.max(healed_s + AFTERMATH_S.max(healed_s - fault.asked_s)),
            None => to_s = to_s.min(fault.asked_s),
        }
    }
    (to_s > from_s).then_some((from_s, to_s))
}

#[derive(Debug, Clone, Copy, Default)]
struct Slot {
    answered: i64,
    failed: i64,
    /// The change in the number of requests that wait through a whole slot.
    waiting: i64,
}

/// What happened in each slot of the load, for each kind of operation and for all (`None`).
fn slots(
    operations: impl Iterator<Item = Operation>,
    end_s: f64,
) -> BTreeMap<Option<OperationId>, Vec<Slot>> {
    let count = (end_s / SLOT_S) as usize;
    let mut kinds: BTreeMap<Option<OperationId>, Vec<Slot>> = BTreeMap::new();
    let slot = |at_ns: i64| ((at_ns as f64 / 1e9 / SLOT_S) as usize).min(count);
    for operation in operations {
        let (Some(sent), Some(done)) = (operation.sent_ns().map(slot), operation.done_ns().map(slot)) else {
            continue;
        };
        // The last one takes what happened after the load.
        let slots = kinds.entry(Some(operation.kind)).or_insert_with(|| vec![Slot::default(); count + 1]);
        match operation.outcome {
            OutcomeKind::Ok => slots[done].answered += 1,
            _ => slots[done].failed += 1,
        }
        if sent < done {
            slots[sent + 1].waiting += 1;
            slots[done].waiting -= 1;
        }
    }
    let mut all = vec![Slot::default(); count];
    for slots in kinds.values_mut() {
        slots.pop();
        for (sum, slot) in all.iter_mut().zip(slots) {
            sum.answered += slot.answered;
            sum.failed += slot.failed;
            sum.waiting += slot.waiting;
        }
    }
    kinds.insert(None, all);
    kinds
}

/// The times in which requests failed or waited, and almost none was answered, s. Overload with steady throughput is none.
fn unanswered(slots: &[Slot]) -> Vec<(f64, f64)> {
    let mut rates: Vec<i64> =
        slots.iter().map(|slot| slot.answered).filter(|answered| *answered > 0).collect();
    rates.sort_unstable();
    let usual = rates.get(rates.len() * 9 / 10).copied().unwrap_or(0);
    let mut spans: Vec<(usize, usize)> = Vec::new();
    let mut waiting = 0;
    let mut is_down = false;
    for (place, slot) in slots.iter().enumerate() {
        waiting += slot.waiting;
        let unserved = waiting + slot.failed;
        if TIMES_FEWER * slot.answered > usual.min(unserved) {
            is_down = false;
        } else if unserved > 0 {
            match spans.last_mut() {
                Some(last) if is_down && place - last.1 <= MAX_IDLE => last.1 = place + 1,
                _ => spans.push((place, place + 1)),
            }
            is_down = true;
        }
    }
    spans.into_iter().map(|(from, to)| (from as f64 * SLOT_S, to as f64 * SLOT_S)).collect()
}
