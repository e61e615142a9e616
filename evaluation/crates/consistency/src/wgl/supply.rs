//! Matches the operations that found a value of a counter with those that can have left it. This needs no search.
//!
//! A value lasts from the operation that leaves it until the next change. In that time, any number of operations can read
//! it, but only one can take from it. In every order, each take therefore has a supplier of its own, and each read has some
//! supplier. If no such matching exists, there is no order.

use std::collections::{BTreeMap, BTreeSet};

use super::model::{Count, Model, Operation};

/// The operations that concern one value.
#[derive(Default)]
struct Value {
    /// The end and the index of each that found it.
    demands: Vec<(i64, usize)>,
    /// For each that leaves it, its begin and the time at which the value is certainly gone, in order of the begins.
    supplies: Vec<(i64, i64)>,
}

/// The first operation whose answer is impossible, because nothing can have left the value that it found.
pub(super) fn first_unsupplied<M: Model>(
    model: &M,
    from: &[M::State],
    operations: &[Operation<M>],
) -> Option<usize> {
    let counts: Vec<Count> = operations.iter().map(|one| one.count(model)).collect();
    let end_ns = |place: usize| operations[place].end_ns().unwrap_or(i64::MAX);
    // For each operation, the first end of a change among it and those that begin later.
    let mut changed_ns = vec![i64::MAX; operations.len() + 1];
    for place in (0..operations.len()).rev() {
        changed_ns[place] =
            counts[place].leaves().map_or(i64::MAX, |_| end_ns(place)).min(changed_ns[place + 1]);
    }
    let (mut values, mut unknown_ns) = (BTreeMap::<u32, Value>::new(), Vec::new());
    for (place, (count, operation)) in counts.iter().zip(operations).enumerate() {
        if let Some(value) = count.needs() {
            values.entry(value).or_default().demands.push((end_ns(place), place));
        }
        if let Some(value) = count.leaves() {
            let later = operations.partition_point(|one| one.begin_ns <= end_ns(place));
            values.entry(value).or_default().supplies.push((operation.begin_ns, changed_ns[later]));
        }
        if *count == Count::TakesAny {
            unknown_ns.push(operation.begin_ns);
        }
    }
    let takes = |place: usize| matches!(counts[place], Count::Takes(_));
    let mut lacking = Vec::new();
    for Value { mut demands, supplies } in values.into_values() {
        let fits = |state| demands.iter().any(|(_, place)| operations[*place].step(model, state).is_some());
        let initial = from.iter().any(fits).then_some((i64::MIN, changed_ns[0]));
        let mut supplies = initial.into_iter().chain(supplies).zip(0_usize..).peekable();
        let (mut free, mut last_ns) = (BTreeSet::new(), None);
        demands.sort_unstable();
        for (end_ns, place) in demands {
            while let Some(((_, gone_ns), number)) =
                supplies.next_if(|((begin_ns, _), _)| *begin_ns <= end_ns)
            {
                free.insert((gone_ns, number));
                last_ns = last_ns.max(Some(gone_ns));
            }
            // Of the supplies that fit, a take gets the one that is gone first. That makes the matching a largest one.
            let begin_ns = operations[place].begin_ns;
            let is_supplied = match takes(place) {
                true => free.range((begin_ns, 0)..).next().copied().is_some_and(|one| free.remove(&one)),
                false => last_ns >= Some(begin_ns),
            };
            if !is_supplied {
                lacking.push((end_ns, place));
            }
        }
    }
    lacking.sort_unstable();
    // A take of unknown outcome can have left any value, for one take and any number of reads.
    let mut taken = 0;
    let is_impossible = |(end_ns, place): &(i64, usize)| {
        taken += usize::from(takes(*place));
        unknown_ns.get(taken.saturating_sub(1)).is_none_or(|begin_ns| begin_ns > end_ns)
    };
    lacking.into_iter().find(is_impossible).map(|(_, place)| place)
}
