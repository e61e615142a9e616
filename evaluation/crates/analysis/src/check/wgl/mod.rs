//! Applies the search for a linearization, [`evaluation_consistency::wgl`], to the objects of a run, and describes what it
//! finds.

mod draw;
mod examination;

use std::{cmp::Reverse, collections::BinaryHeap};

use evaluation_consistency::wgl::{Slots, decide, model, search, shrink};

pub(crate) use self::{
    examination::{Examination, Principals},
    model::{Answer, Count, Model, Operation, Source},
    search::{Budget, Found},
};

/// The overlap of answered operations on the same object. Those of unknown outcome have no end, and are not counted.
/// Without overlap, there is only one order to examine.
#[derive(Debug, Default)]
pub(crate) struct Overlap {
    /// The numbers of those that were in flight together with another. A listing may be so on several objects.
    overlapped: Vec<u64>,
    most: usize,
}

impl Overlap {
    /// Adds the operations on one object, which are sorted by their begin.
    pub(crate) fn add<M: Model>(&mut self, operations: &[Operation<M>]) {
        let (mut ends, mut alone) = (BinaryHeap::new(), None);
        for operation in operations {
            let (Source::Operation(op), Some(end_ns)) = (&operation.source, operation.end_ns()) else {
                continue;
            };
            while ends.peek().is_some_and(|Reverse(end_ns)| *end_ns < operation.begin_ns) {
                ends.pop();
            }
            match ends.is_empty() {
                true => alone = Some(*op),
                false => self.overlapped.extend(alone.take().into_iter().chain([*op])),
            }
            ends.push(Reverse(end_ns));
            self.most = self.most.max(ends.len());
        }
    }

    /// How many operations overlapped another, and the most that were in flight on one object.
    pub(crate) fn finish(mut self) -> (u64, u64) {
        self.overlapped.sort_unstable();
        self.overlapped.dedup();
        (self.overlapped.len() as u64, self.most as u64)
    }
}

#[cfg(test)]
mod tests;
