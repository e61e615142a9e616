//! Confirms a proposed order with the model and the times, and fits in the operations that it leaves out.

use super::model::{Count, Model, Operation};

/// Passing over this many waiting operations counts as a step.
const PASSED_BY: u64 = 8;

/// Lets the operations of `order` take effect one after the other. Any other question takes effect as soon as its answer is
/// right, and any other change only when nothing else can. Fails with the first to end of those that are left.
pub(super) fn replay<M: Model>(
    model: &M,
    from: &M::State,
    operations: &[Operation<M>],
    order: &[usize],
    steps: &mut u64,
) -> Result<(), usize> {
    let mut ends: Vec<(i64, usize)> =
        operations.iter().zip(0..).filter_map(|(one, place)| Some((one.end_ns()?, place))).collect();
    ends.sort_unstable();
    let mut is_left_out: Vec<bool> =
        operations.iter().map(|one| one.answer.is_some() || one.count(model) == Count::Unrelated).collect();
    order.iter().for_each(|place| is_left_out[*place] = false);
    let mut others = (0..operations.len()).filter(|place| is_left_out[*place]).peekable();
    let (mut order, mut waiting) = (order.iter().copied().peekable(), Vec::new());
    let (mut state, mut is_done) = (from.clone(), vec![false; operations.len()]);
    for (end_ns, urgent) in ends {
        // Nothing that began after this end may come before it.
        let has_begun = |place: &usize| operations[*place].begin_ns <= end_ns;
        waiting.extend(std::iter::from_fn(|| others.next_if(has_begun)));
        while !is_done[urgent] {
            *steps += 1 + waiting.len() as u64 / PASSED_BY;
            waiting.retain(|place| {
                let one = &operations[*place];
                is_done[*place] |= one.is_question(model) && one.step(model, &state).as_ref() == Some(&state);
                !is_done[*place]
            });
            if is_done[urgent] {
                break;
            }
            let step = |place: &usize| Some((*place, operations[*place].step(model, &state)?));
            let next = order.peek().filter(|place| has_begun(place) && !is_done[**place]).and_then(step);
            if next.is_some() {
                order.next();
            }
            let other = || {
                let possible = waiting.iter().filter_map(step);
                let useful =
                    possible.filter(|(place, next)| operations[*place].answer.is_some() || *next != state);
                useful.min_by_key(|(place, _)| operations[*place].end_ns().unwrap_or(i64::MAX))
            };
            let (place, next) = next.or_else(other).ok_or(urgent)?;
            (is_done[place], state) = (true, next);
        }
    }
    Ok(())
}
