//! Makes a violation small enough to be read.
//!
//! Operations are only removed in ways that make the rest easier to explain. So what is left is wrong, whatever the removed
//! part was like:
//! - an answered question is left out, because it changes nothing;
//! - another answered operation becomes one of unknown outcome, which may have taken effect or not;
//! - everything that ended before some time is left out, and any state is possible at that time.
//!
//! Just leaving out a setting of views, for example, would make all answers wrong that it explains, and prove nothing.
//!
//! The result is minimal: if any one of its answers is ignored, an order explains the others.

use std::collections::HashSet;

use super::{
    model::{Model, Operation, Source},
    search::{Budget, Found, refutes, search},
    supply::first_unsupplied,
};

/// The budget for the check of one smaller history.
const LOOK: Budget = Budget { steps: 300_000, configurations: 4_096 };
/// The budget for all checks of one violation, steps.
const LOOKS: u64 = 30_000_000;

/// A violation, made as small as possible.
#[derive(Debug)]
pub struct CounterExample<M: Model> {
    /// The possible states at the beginning.
    pub start: Start<M::State>,
    /// Operations whose answers contradict one another, in order of their begin.
    pub answered: Vec<Operation<M>>,
    /// Operations of unknown outcome: none of them explains these answers.
    pub unknown: Vec<Operation<M>>,
    /// Answered operations that may be ignored: neither their answers nor their effects matter.
    pub indifferent: Vec<Operation<M>>,
    /// Whether it is minimal. If not, there was no time to make it smaller.
    pub minimal: bool,
}

/// The possible states at the beginning.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Start<S> {
    /// The initial states of the object.
    Beginning(Vec<S>),
    /// Anything, at this time.
    Anything {
        /// The time of the answer that could have been anything.
        at_ns: i64,
    },
}

impl<M: Model> CounterExample<M> {
    /// The states at first.
    pub fn from(&self, model: &M) -> Vec<M::State> {
        self.start.states(model)
    }

    /// All of its operations, in order of their begin.
    pub fn operations(&self) -> Vec<Operation<M>> {
        let mut all: Vec<_> =
            self.answered.iter().chain(&self.unknown).chain(&self.indifferent).cloned().collect();
        all.sort_by_key(|operation| operation.begin_ns);
        all
    }
}

impl<S: Clone> Start<S> {
    fn states<M: Model<State = S>>(&self, model: &M) -> Vec<S> {
        match self {
            Self::Beginning(states) => states.clone(),
            Self::Anything { .. } => vec![model.anything()],
        }
    }
}

/// Shrinks the violation that a search of `operations` from the states `from` found at operation `at`.
pub fn shrink<M: Model>(
    model: &M,
    from: &[M::State],
    operations: &[Operation<M>],
    at: usize,
) -> CounterExample<M> {
    let mut looks = Looks { model, steps: 0, enough: true };
    let end_ns = operations[at].end_ns().unwrap_or(i64::MAX);
    // Operations that began later cannot explain this answer, but they may explain those of others that were in flight.
    let begun = operations.iter().take_while(|one| one.begin_ns <= end_ns);
    let last_ns = begun.filter_map(Operation::end_ns).fold(end_ns, i64::max);
    let told = operations.iter().take_while(|one| one.begin_ns <= last_ns).filter_map(|one| {
        match one.begin_ns <= end_ns {
            true => Some(one.clone()),
            false => weakened(model, one),
        }
    });
    let told: Vec<_> = told.collect();
    let (start, mut kept) = looks.cut_beginning(&told).unwrap_or((Start::Beginning(from.to_vec()), told));
    let from = start.states(model);
    looks.weaken(&from, &mut kept);
    let (answered, others): (Vec<_>, Vec<_>) =
        kept.into_iter().partition(|operation| operation.answer.is_some());
    let unheard = operations.iter().filter(|operation| operation.answer.is_none());
    let unheard: HashSet<&Source> = unheard.map(|operation| &operation.source).collect();
    let (unknown, indifferent) =
        others.into_iter().partition(|operation| unheard.contains(&operation.source));
    CounterExample { start, answered, unknown, indifferent, minimal: looks.enough }
}

/// The remaining operations if the state at some time is unknown.
pub(super) fn since<M: Model>(model: &M, operations: &[Operation<M>], time_ns: i64) -> Vec<Operation<M>> {
    let left = operations.iter().filter_map(|operation| match operation.end_ns() {
        Some(end_ns) if end_ns < time_ns => None,
        Some(_) if operation.begin_ns < time_ns => weakened(model, operation),
        _ => Some(operation.clone()),
    });
    left.collect()
}

/// An operation without its answer; `None` if it changes nothing.
pub(super) fn weakened<M: Model>(model: &M, operation: &Operation<M>) -> Option<Operation<M>> {
    (!operation.is_question(model)).then(|| operation.unanswered())
}

/// Looks at smaller histories.
struct Looks<'m, M: Model> {
    model: &'m M,
    steps: u64,
    /// Whether there was enough time so far.
    enough: bool,
}

/// A smaller history: the possible states at its beginning, and its operations.
type Rest<M> = (Start<<M as Model>::State>, Vec<Operation<M>>);

impl<M: Model> Looks<'_, M> {
    /// Whether there is time for another check.
    fn has_time(&mut self) -> bool {
        let has_time = self.steps < LOOKS;
        self.enough &= has_time;
        has_time
    }

    /// Whether a history is certainly a violation.
    fn is_violation(&mut self, from: &[M::State], operations: &[Operation<M>]) -> bool {
        if !self.has_time() {
            return false;
        }
        self.steps += operations.len() as u64;
        if first_unsupplied(self.model, from, operations).is_some() {
            return true;
        }
        let (steps, refuted) = refutes(self.model, from, operations, LOOK);
        self.steps += steps;
        if refuted.is_some() {
            return true;
        }
        let searched = search(self.model, from, operations, LOOK);
        self.steps += searched.steps;
        self.enough &= !matches!(searched.found, Found::Undecided(_));
        matches!(searched.found, Found::Violation { .. })
    }

    /// Removes as much of the beginning as possible, with an unknown state after it.
    fn cut_beginning(&mut self, told: &[Operation<M>]) -> Option<Rest<M>> {
        let model = self.model;
        let anything = [model.anything()];
        let begins: Vec<i64> =
            told.iter().filter(|one| one.answer.is_some()).map(|one| one.begin_ns).collect();
        let mut cut = |last: usize| {
            let at_ns = begins[begins.len() - last];
            let left = since(model, told, at_ns);
            let holds = self.is_violation(&anything, &left);
            holds.then_some((Start::Anything { at_ns }, left))
        };
        // Doubles the number of remaining answers until it is large enough, and then searches for the lowest one that
        // is.
        let (mut too_few, mut enough) = (0, 1);
        let mut found = loop {
            match cut(enough.min(begins.len())) {
                Some(found) => break found,
                None if enough >= begins.len() => return None,
                None => (too_few, enough) = (enough, 2 * enough),
            }
        };
        enough = enough.min(begins.len());
        while enough - too_few > 1 {
            let half = too_few.midpoint(enough);
            match cut(half) {
                Some(fewer) => (found, enough) = (fewer, half),
                None => too_few = half,
            }
        }
        Some(found)
    }

    /// Removes as many answers as possible: large parts first, then one by one.
    fn weaken(&mut self, from: &[M::State], kept: &mut Vec<Operation<M>>) {
        let mut part = kept.len().div_ceil(2);
        loop {
            let mut first = 0;
            while first < kept.len() {
                // Each check copies all operations.
                if !self.has_time() {
                    return;
                }
                let end = (first + part).min(kept.len());
                let weaker: Vec<_> =
                    kept[first..end].iter().filter_map(|one| weakened(self.model, one)).collect();
                if kept[first..end].iter().all(|one| one.answer.is_none()) {
                    first = end;
                    continue;
                }
                let mut fewer = kept[..first].to_vec();
                fewer.extend(weaker.iter().cloned());
                fewer.extend_from_slice(&kept[end..]);
                if self.is_violation(from, &fewer) {
                    *kept = fewer;
                    first += weaker.len();
                } else {
                    first = end;
                }
            }
            if part <= 1 {
                break;
            }
            part = part.div_ceil(2);
        }
    }
}
