//! When a user can have had a given number of views left of an image.

use loadgen_record::read::hash::HashMap;

use crate::check::{
    models::views::{Call, Reply, Views},
    spans::{Span, Spans},
    wgl::Operation,
};

/// Maximum number of times that a number was reached. If there are more, nothing is said.
const MAX_TIMES: usize = 256;

/// All numbers of views left that may have existed, with their times.
///
/// A change results in a number. It holds at the earliest from when the change was sent, and at the latest until the
/// end of a
/// change that was sent after this one had ended.
#[derive(Debug)]
pub(super) struct Values {
    /// When the number changed, or may have.
    changes: Spans,
    /// By the number of views left.
    held: HashMap<u32, Vec<(i64, i64)>>,
    /// When the first view of unknown outcome was sent: after that, the number is unknown.
    unknown_ns: Option<i64>,
}

/// The number after a change; `None` if it is not a change, and `Some(None)` if the number is unknown.
fn left(operation: &Operation<Views>) -> Option<Option<u32>> {
    let reply = operation.answer.as_ref().map(|answer| answer.reply);
    match (operation.call, reply) {
        (Call::Take | Call::Set(_), Some(Reply::Left(left))) => Some(Some(left)),
        (Call::Take, None) => Some(None),
        (
            Call::Seal(Some(views)) | Call::Set(views) | Call::Answer(Some(views)),
            None | Some(Reply::Done | Reply::Left(_)),
        ) => Some(Some(views)),
        _ => None,
    }
}

impl Values {
    pub(super) fn of(operations: &[Operation<Views>]) -> Self {
        let changes = operations.iter().filter_map(|operation| Some((operation, left(operation)?)));
        let span = |operation: &Operation<Views>| Span {
            sent_ns: operation.begin_ns,
            done_ns: operation.end_ns().unwrap_or(i64::MAX),
        };
        let mut all: Vec<(Span, Option<u32>)> =
            changes.map(|(operation, left)| (span(operation), left)).collect();
        all.sort_unstable_by_key(|(span, _)| span.sent_ns);
        // For each change, when the first of it and all later ones had ended.
        let mut ended_ns: Vec<i64> = all.iter().map(|(span, _)| span.done_ns).collect();
        for at in (1..ended_ns.len()).rev() {
            ended_ns[at - 1] = ended_ns[at - 1].min(ended_ns[at]);
        }
        let mut held: HashMap<u32, Vec<(i64, i64)>> = HashMap::default();
        let mut unknown_ns = None;
        for (span, left) in &all {
            let Some(left) = left else {
                unknown_ns = unknown_ns.or(Some(span.sent_ns));
                continue;
            };
            let later = all.partition_point(|(other, _)| other.sent_ns <= span.done_ns);
            let until_ns = ended_ns.get(later).copied().unwrap_or(i64::MAX);
            held.entry(*left).or_default().push((span.sent_ns, until_ns));
        }
        Self { changes: Spans::of(all.into_iter().map(|(span, _)| span).collect()), held, unknown_ns }
    }

    /// When this number can have been left, given that it was at some moment between two times; `None` if unknown.
    pub(super) fn held(&self, left: u32, (begin_ns, end_ns): (i64, i64)) -> Option<(i64, i64)> {
        if self.unknown_ns.is_some_and(|unknown_ns| unknown_ns <= end_ns)
            || !self.changes.may_touch(begin_ns, end_ns)
        {
            return None;
        }
        let held = self.held.get(&left).filter(|held| held.len() <= MAX_TIMES)?;
        let held = held.iter().filter(|(from_ns, to_ns)| *from_ns <= end_ns && *to_ns >= begin_ns);
        held.copied().reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::wgl::{Answer, Source};

    fn change(call: Call, begin_ns: i64, end: Option<(i64, Reply)>) -> Operation<Views> {
        let answer = end.map(|(end_ns, reply)| Answer { end_ns, reply });
        Operation { source: Source::Operation(0), begin_ns, call, answer }
    }

    #[test]
    fn a_number_lasts_until_something_that_came_later_has_ended() {
        let mut operations = vec![
            change(Call::Seal(Some(5)), 0, Some((10, Reply::Done))),
            change(Call::Take, 20, Some((30, Reply::Left(4)))),
            // At the same time as the view.
            change(Call::Set(9), 25, Some((50, Reply::Left(9)))),
            change(Call::Take, 60, Some((70, Reply::Left(8)))),
        ];
        let values = Values::of(&operations);
        assert_eq!(values.held(5, (15, 25)), Some((0, 30)));
        assert_eq!(values.held(4, (22, 40)), Some((20, 70)));
        assert_eq!(values.held(9, (40, 65)), Some((25, 70)));
        assert_eq!(values.held(8, (40, 65)), Some((60, i64::MAX)));
        // Nothing changed then.
        assert_eq!(values.held(5, (12, 15)), None);
        // A view that may have been taken at any time leaves nobody knows what.
        operations.push(change(Call::Take, 55, None));
        let values = Values::of(&operations);
        assert_eq!((values.held(9, (40, 65)), values.held(5, (15, 25))), (None, Some((0, 30))));
    }
}
