//! Chooses how a history is decided. [Trying all orders](super::search) is cheap only while few operations are in flight.
//!
//! If a brief search does not decide the history of a counter, these come before a long one:
//! 1. an answer that nothing can have supplied is a violation (`supply`);
//! 2. one order is built from the values that the answers show (`witness`);
//! 3. if that gets stuck, all orders are tried around that place, from an unknown state.

use super::{
    model::{Count, Model, Operation},
    search::{Budget, Found, Searched, search},
    shrink::{since, weakened},
    supply::first_unsupplied,
    witness::witness,
};

/// The steps of a brief search.
const BRIEF: u64 = 20_000;
/// The steps that the brief search, the long one and the building of an order get for each operation, on top of the rest.
const BRIEF_EACH: u64 = 4;
const LONG_EACH: u64 = 20;
const WITNESS_EACH: u64 = 500;

/// Decides whether `operations`, which are sorted by their begin, have an order that starts from one of the states `from`.
pub fn decide<M: Model>(
    model: &M,
    from: &[M::State],
    operations: &[Operation<M>],
    budget: Budget,
) -> Searched {
    let within = |steps: u64, each: u64| {
        let steps = steps.saturating_add(each * operations.len() as u64);
        search(model, from, operations, Budget { steps, ..budget })
    };
    let mut spent = 0;
    if operations.iter().any(|one| one.count(model) != Count::Unrelated) {
        let brief = within(BRIEF.min(budget.steps), BRIEF_EACH);
        if !matches!(brief.found, Found::Undecided(_)) {
            return brief;
        }
        let (steps, found) =
            by_counter(model, from, operations, Budget { steps: budget.steps / 2, ..budget });
        spent = brief.steps + steps;
        if let Some(found) = found {
            return Searched { found, steps: spent, ..brief };
        }
    }
    let long = within(budget.steps, LONG_EACH);
    Searched { steps: spent + long.steps, ..long }
}

/// The steps taken, and what the values of the counter decide.
pub fn by_counter<M: Model>(
    model: &M,
    from: &[M::State],
    operations: &[Operation<M>],
    budget: Budget,
) -> (u64, Option<Found>) {
    let length = operations.len() as u64;
    if let Some(at) = first_unsupplied(model, from, operations) {
        return (length, Some(Found::Violation { at }));
    }
    let (steps, built) = witness(model, from, operations, budget.steps.saturating_add(WITNESS_EACH * length));
    let mut steps = length + steps;
    let Err(stuck) = built else { return (steps, Some(Found::Linearizable)) };
    for width in [0, 4, 16, 64, 256, 1_024] {
        let Some((at, near)) = around(model, operations, stuck, width) else { continue };
        let searched =
            search(model, &[model.anything()], &near, Budget { steps: budget.steps / 8, ..budget });
        steps += searched.steps;
        match searched.found {
            Found::Linearizable => {}
            Found::Violation { .. } => return (steps, Some(Found::Violation { at })),
            Found::Undecided(_) => break,
        }
    }
    (steps, None)
}

/// The operations around one, and the answered one with whose end they stop. The others are left out or lose their answers,
/// so a violation among these is one of the whole history.
pub(crate) fn around<M: Model>(
    model: &M,
    operations: &[Operation<M>],
    place: usize,
    width: usize,
) -> Option<(usize, Vec<Operation<M>>)> {
    let ends = operations.iter().enumerate().take(place + width / 4 + 1);
    let (at, end_ns) = ends.rev().find_map(|(at, one)| Some((at, one.end_ns()?)))?;
    let begun = &operations[..operations.partition_point(|one| one.begin_ns <= end_ns)];
    let near = since(model, begun, operations[place.min(at).saturating_sub(width)].begin_ns);
    let ended =
        |one: Operation<M>| if one.end_ns() > Some(end_ns) { weakened(model, &one) } else { Some(one) };
    Some((at, near.into_iter().filter_map(ended).collect()))
}
