//! Builds one order of the operations on a counter, however many are in flight. If it fails, that proves nothing.
//!
//! It [guesses](super::guess) how settings and takes form [chains](super::chain), and [repairs](super::repair) their
//! conflicts. Then it adds the reads, and repairs again. All of this only proposes an order: the verdict rests on its
//! [replay](super::replay) with the model.

use super::{
    chain::{Link, NEVER},
    chains::Chains,
    guess::guess,
    model::{Count, Model, Operation},
    repair::Repair,
    replay::replay,
};

/// Looks for an order within this many steps. Returns the steps taken and, if it found none, an operation near the place
/// that it did not get past.
pub(super) fn witness<M: Model>(
    model: &M,
    from: &[M::State],
    operations: &[Operation<M>],
    budget: u64,
) -> (u64, Result<(), usize>) {
    let times = operations.iter().flat_map(|one| [Some(one.begin_ns), one.end_ns()]);
    let mut times: Vec<i64> = times.flatten().collect();
    times.sort_unstable();
    let rank = |time_ns: i64| times.partition_point(|other| *other < time_ns) as i64;
    let [mut settings, mut takes, mut reads, mut spare] = [const { Vec::new() }; 4];
    for (place, operation) in operations.iter().enumerate() {
        let (list, value, takes) = match operation.count(model) {
            Count::Unrelated | Count::Takes(0) => continue,
            Count::Sets(value) => (&mut settings, value, false),
            Count::Reads(value) => (&mut reads, value, false),
            Count::Takes(value) => (&mut takes, value, true),
            Count::TakesAny => (&mut spare, 0, true),
        };
        let (begin, end) = (rank(operation.begin_ns), operation.end_ns().map_or(NEVER, rank));
        list.push(Link { place, begin, end, value, takes });
    }
    let reads = strictest(reads, &settings, &takes);
    let lost = settings.iter().chain(&spare).filter(|one| one.end == NEVER).map(|one| one.begin).min();
    let members = match guess(&settings, takes, lost.unwrap_or(NEVER)) {
        Ok(members) => members,
        Err(place) => return (0, Err(place)),
    };
    let mut repair = Repair::new(Chains::new(settings, members, &spare, operations.len()), budget);
    let repaired = repair.run().and_then(|()| repair.add(reads));
    let mut steps = repair.chains.steps;
    let built = repaired.and_then(|()| {
        let from = from.first().ok_or(0_usize)?;
        replay(model, from, operations, &repair.chains.order(), &mut steps)
    });
    (steps, built)
}

/// The reads that constrain the order. A read does not if another operation found or left its value within its time: it
/// can take effect next to that one.
fn strictest(reads: Vec<Link>, settings: &[Link], takes: &[Link]) -> Vec<Link> {
    let left = settings.iter().chain(takes).map(|one| Link { value: one.leaves(), ..*one });
    let changes = left.chain(takes.iter().copied()).map(|one| (one, false));
    let mut all: Vec<(Link, bool)> = changes.chain(reads.into_iter().map(|one| (one, true))).collect();
    all.sort_unstable_by_key(|(one, is_read)| (one.value, -one.begin, one.end, *is_read, one.place));
    let mut strictest = Vec::new();
    for same in all.chunk_by(|(one, _), (other, _)| one.value == other.value) {
        let mut end = NEVER;
        for (one, is_read) in same {
            if *is_read && one.end < end {
                strictest.push(*one);
            }
            end = end.min(one.end);
        }
    }
    strictest.sort_unstable_by_key(|one| one.place);
    strictest
}
