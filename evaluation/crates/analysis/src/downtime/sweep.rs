//! Finds the [stretches](super::stretch) of a load in one pass over its operations, in order of their due times. It only
//! remembers those that are in flight.

use std::{
    cmp::Ordering,
    collections::{BinaryHeap, VecDeque},
};

use loadgen_record::table::{Storage, Table};

use super::stretch::{Demand, Stretch};

const NEVER: f64 = f64::NEG_INFINITY;

/// An answered operation. The one that was answered first is the greatest.
#[derive(Debug, Clone, Copy)]
struct Answer(Demand);

impl Ord for Answer {
    fn cmp(&self, other: &Self) -> Ordering {
        other.0.end_s.total_cmp(&self.0.end_s)
    }
}

impl PartialOrd for Answer {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Answer {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Answer {}

/// The operations that were due at the same time: the latest end of the answered ones, and of the others, s.
#[derive(Debug, Clone, Copy)]
struct Moment {
    due_s: f64,
    served_until_s: f64,
    refused_until_s: f64,
}

/// The state of the pass. *Refused* stands for all operations that were not answered.
#[derive(Debug)]
pub(crate) struct Sweep {
    /// The end of the load, s.
    end_s: f64,
    stretches: Table<Stretch>,
    /// The latest operations. They count once all answers until their time are handled.
    moment: Option<Moment>,
    /// The answers that the pass has not reached.
    answers: BinaryHeap<Answer>,
    /// The answer with which the current gap began, s.
    last_answer_s: f64,
    /// The latest answer to the operations so far, s.
    served_until_s: f64,
    /// Due time and end of refused operations that no later operation has overtaken, by descending end, s.
    refused: VecDeque<(f64, f64)>,
    /// The latest end among them when the load ended, s.
    refused_at_end_s: Option<f64>,
    /// When the first answered operation began to wait in the current gap, and the first refused one, s.
    served_from_s: Option<f64>,
    refused_from_s: Option<f64>,
}

impl Sweep {
    /// For a load that lasts from 0 until `end_s`.
    pub(crate) fn new(end_s: f64, storage: &Storage) -> Self {
        Self {
            end_s,
            stretches: Table::new(storage),
            moment: None,
            answers: BinaryHeap::new(),
            last_answer_s: NEVER,
            served_until_s: NEVER,
            refused: VecDeque::new(),
            refused_at_end_s: None,
            served_from_s: None,
            refused_from_s: None,
        }
    }

    /// Takes the next operation.
    pub(crate) fn add(&mut self, demand: Demand) {
        if let Some(moment) = self.moment.take_if(|moment| moment.due_s < demand.due_s) {
            self.begin_waits(moment);
        }
        let empty = Moment { due_s: demand.due_s, served_until_s: NEVER, refused_until_s: NEVER };
        let moment = self.moment.get_or_insert(empty);
        if demand.answered {
            moment.served_until_s = moment.served_until_s.max(demand.end_s);
            self.answers.push(Answer(demand));
        } else {
            moment.refused_until_s = moment.refused_until_s.max(demand.end_s);
        }
    }

    /// All stretches, in order.
    pub(crate) fn finish(mut self) -> Table<Stretch> {
        if let Some(moment) = self.moment.take() {
            self.begin_waits(moment);
        }
        self.answer_until(f64::INFINITY);
        if self.end_s > self.last_answer_s {
            let refused_until_s = self.refused_at_end_s.unwrap_or(self.refused_until_s());
            self.close_gap(self.end_s, refused_until_s, true);
        }
        self.stretches
    }

    fn refused_until_s(&self) -> f64 {
        self.refused.front().map_or(NEVER, |(_, end_s)| *end_s)
    }

    fn begin_waits(&mut self, Moment { due_s, served_until_s, refused_until_s }: Moment) {
        self.answer_until(due_s);
        if due_s >= self.end_s && self.refused_at_end_s.is_none() {
            self.refused_at_end_s = Some(self.refused_until_s());
        }
        if served_until_s > self.last_answer_s {
            self.served_from_s.get_or_insert(due_s);
            self.served_until_s = self.served_until_s.max(served_until_s);
        }
        if refused_until_s > self.last_answer_s {
            self.refused_from_s.get_or_insert(due_s);
            while self.refused.back().is_some_and(|(_, end_s)| *end_s <= refused_until_s) {
                self.refused.pop_back();
            }
            self.refused.push_back((due_s, refused_until_s));
        }
    }

    /// Handles the answers until a time. Each ends a gap and begins the next.
    fn answer_until(&mut self, at_s: f64) {
        while let Some(Answer(answer)) = self.answers.peek().copied().filter(|first| first.0.end_s <= at_s) {
            self.answers.pop();
            if answer.end_s > self.last_answer_s {
                self.close_gap(answer.end_s, self.refused_until_s(), false);
                self.last_answer_s = answer.end_s;
            }
            // If a later request was answered, an operation is lost, but service is not down.
            while self.refused.front().is_some_and(|(due_s, _)| *due_s < answer.due_s) {
                self.refused.pop_front();
            }
            self.served_from_s = (self.served_until_s > answer.end_s).then_some(answer.end_s);
            self.refused_from_s = (self.refused_until_s() > answer.end_s).then_some(answer.end_s);
        }
    }

    fn close_gap(&mut self, next_answer_s: f64, refused_until_s: f64, open_ended: bool) {
        let last_answer_s = if self.last_answer_s == NEVER { 0.0 } else { self.last_answer_s };
        let stretch = |from_s, to_s| Stretch { last_answer_s, from_s, to_s, next_answer_s, open_ended };
        let within = |from_s: Option<f64>| from_s.filter(|from_s| *from_s < next_answer_s);
        // Answered operations end at the end of the gap or later.
        let served = within(self.served_from_s).map(|from_s| stretch(from_s, next_answer_s));
        let refused =
            within(self.refused_from_s).map(|from_s| stretch(from_s, refused_until_s.min(next_answer_s)));
        match (refused, served) {
            (Some(refused), Some(served)) if refused.to_s >= served.from_s => {
                self.stretches.push(stretch(refused.from_s.min(served.from_s), next_answer_s));
            }
            _ => refused.into_iter().chain(served).for_each(|stretch| self.stretches.push(stretch)),
        }
    }
}

#[cfg(test)]
impl super::stretch::Stretches {
    /// The stretches of a load that lasts from 0 until `end_s`.
    pub(crate) fn of(demands: &[Demand], end_s: f64) -> Self {
        let mut demands = demands.to_vec();
        demands.sort_by(|a, b| a.due_s.total_cmp(&b.due_s));
        let mut sweep = Sweep::new(end_s, &Default::default());
        demands.into_iter().for_each(|demand| sweep.add(demand));
        Self::new(sweep.finish())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The stretches by their definition, with a look at every operation for every gap.
    fn by_definition(demands: &[Demand], end_s: f64) -> Vec<Stretch> {
        let answered = || demands.iter().filter(|demand| demand.answered);
        let overtaken_s = |due_s: f64| {
            answered()
                .filter(|later| later.due_s > due_s)
                .map(|later| later.end_s)
                .fold(f64::INFINITY, f64::min)
        };
        let mut ends: Vec<(f64, bool)> = answered().map(|demand| (demand.end_s, false)).collect();
        ends.sort_by(|a, b| a.0.total_cmp(&b.0));
        ends.dedup();
        ends.extend(ends.last().is_none_or(|last| last.0 < end_s).then_some((end_s, true)));
        let mut stretches = Vec::new();
        let mut last_s = NEVER;
        for (next_answer_s, open_ended) in ends {
            let waited = |answered: bool| {
                let due = demands.iter().filter(|one| one.answered == answered && one.due_s < next_answer_s);
                let waits = due.map(|one| {
                    (one.due_s, if answered { one.end_s } else { one.end_s.min(overtaken_s(one.due_s)) })
                });
                let hull = waits.filter(|wait| wait.1 > last_s).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
                hull.map(|(from_s, to_s)| (from_s.max(last_s), to_s.min(next_answer_s)))
            };
            let found = match (waited(false), waited(true)) {
                (Some(refused), Some(served)) if refused.1 >= served.0 => {
                    [Some((refused.0.min(served.0), served.1)), None]
                }
                (refused, served) => [refused, served],
            };
            stretches.extend(found.into_iter().flatten().map(|(from_s, to_s)| Stretch {
                last_answer_s: last_s.max(0.0),
                from_s,
                to_s,
                next_answer_s,
                open_ended,
            }));
            last_s = next_answer_s;
        }
        stretches
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]
        /// With so few different times, many operations are due or end together.
        #[test]
        fn one_pass_finds_the_stretches_of_the_definition(
            mut of in proptest::collection::vec((0u32..24, 0u32..8, any::<bool>()), 0..20),
            end_s in 15u32..35,
        ) {
            of.sort_by_key(|one| one.0);
            let demand = |&(due, wait, answered): &(u32, u32, bool)| {
                Demand { due_s: due.into(), end_s: (due + wait).into(), answered }
            };
            let demands: Vec<Demand> = of.iter().map(demand).collect();
            let mut sweep = Sweep::new(end_s.into(), &Storage::Memory);
            demands.iter().for_each(|demand| sweep.add(*demand));
            prop_assert_eq!(Vec::from_iter(sweep.finish().rows()), by_definition(&demands, end_s.into()));
        }
    }
}
