//! A load in which each half second counts as one request, so that a trickle of answers does not end an outage.

use std::collections::{BTreeMap, BTreeSet};

use loadgen_record::{read::Operation, table::Storage};
use loadgen_scenario::{OperationId, OutcomeKind};

use super::{Demand, Sweep};

/// The resolution, s.
pub(crate) const SLOT_S: f64 = loadgen_judge::Silence::SLOT_S;
/// A slot is unanswered if its answers are this many times fewer than usual, and than the requests that fail or wait.
const TIMES_FEWER: i64 = 10;
/// If nobody asks for more slots than this, the service may have been back.
const MAX_IDLE: usize = 4;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Slot {
    answered: i64,
    failed: i64,
    /// The change in the number of requests that wait through a whole slot.
    waiting: i64,
}

/// What happened in each slot of the load, for each of the `main` operations and for all (`None`).
pub(crate) fn slots(
    operations: impl Iterator<Item = Operation>,
    main: &BTreeSet<OperationId>,
    end_s: f64,
) -> BTreeMap<Option<OperationId>, Vec<Slot>> {
    let count = (end_s / SLOT_S) as usize;
    let mut kinds: BTreeMap<Option<OperationId>, Vec<Slot>> = BTreeMap::new();
    let slot = |at_ns: i64| ((at_ns.max(0) / (SLOT_S * 1e9) as i64) as usize).min(count);
    for operation in operations {
        let (Some(sent), Some(done)) = (operation.sent_ns().map(slot), operation.done_ns().map(slot)) else {
            continue;
        };
        // The last one takes what happened after the load.
        let slots = kinds
            .entry(main.get(&operation.kind).copied())
            .or_insert_with(|| vec![Slot::default(); count + 1]);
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

/// The times without service, s. Overload with steady throughput is none.
pub(crate) fn downtime(slots: &[Slot]) -> Vec<(f64, f64)> {
    let mut rates: Vec<i64> =
        slots.iter().map(|slot| slot.answered).filter(|answered| *answered > 0).collect();
    rates.sort_unstable();
    let usual = rates.get(rates.len() * 9 / 10).copied().unwrap_or(0);
    let mut sweep = Sweep::new(slots.len() as f64 * SLOT_S, &Storage::default());
    let mut waiting = 0;
    let mut idle = 0;
    for (place, slot) in slots.iter().enumerate() {
        waiting += slot.waiting;
        let unserved = waiting + slot.failed;
        idle = if unserved > 0 { 0 } else { idle + 1 };
        let due_s = place as f64 * SLOT_S;
        if TIMES_FEWER * slot.answered > usual.min(unserved) || idle > MAX_IDLE {
            sweep.add(Demand { due_s, end_s: due_s, answered: true });
        } else if unserved > 0 {
            sweep.add(Demand { due_s, end_s: due_s + SLOT_S, answered: false });
        }
    }
    sweep.finish().rows().iter().map(|stretch| (stretch.from_s, stretch.to_s)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A character for each slot: served, overloaded, a trickle, failing or idle.
    fn spans(load: &str) -> Vec<(f64, f64)> {
        let counts = load.chars().map(|slot| match slot {
            's' => (100, 0),
            'o' => (100, 5000),
            't' => (2, 98),
            'f' => (0, 100),
            _ => (0, 0),
        });
        downtime(&Vec::from_iter(counts.map(|(answered, failed)| Slot { answered, failed, waiting: 0 })))
    }

    #[test]
    fn neither_a_trickle_nor_a_short_pause_of_the_load_ends_an_outage() {
        assert_eq!(spans("ssftf....f..ss"), [(1.0, 5.0)]);
        assert_eq!(spans("f.....fsff"), [(0.0, 0.5), (3.0, 3.5), (4.0, 5.0)]);
        assert_eq!(spans("sooo......s"), []);
    }
}
