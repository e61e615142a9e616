//! The times without service, and searches among them.

use loadgen_record::table::{Row, Table};

use super::DECIDING_S;
use crate::range_maximum::Peaks;

/// If the last users were refused at most this long before the end, there were requests until the end, s.
const ASKED_S: f64 = 1.0;

/// An operation, reduced to how long its user waited. Times are in seconds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Demand {
    /// When it was due.
    pub due_s: f64,
    /// When it was answered, or when its user gave up or was refused.
    pub end_s: f64,
    /// Whether it was answered.
    pub answered: bool,
}

/// A time in which users waited and none was answered, within the gap between two answers. In seconds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Stretch {
    /// The last answer before it; the beginning of the load, if there was none.
    pub last_answer_s: f64,
    /// When the first user began to wait.
    pub from_s: f64,
    /// When it ended: with the next answer, or earlier if everybody who waited was refused and there were no other
    /// requests.
    pub to_s: f64,
    /// The next answer; the end of the load if there was none.
    pub next_answer_s: f64,
    /// Whether it ended without an answer.
    pub open_ended: bool,
}

impl Stretch {
    /// An empty stretch, for a time without waiting users.
    pub fn nothing(at_s: f64) -> Self {
        Self { last_answer_s: at_s, from_s: at_s, to_s: at_s, next_answer_s: at_s, open_ended: false }
    }

    /// How long users waited, ms. This is the lower bound of the outage.
    pub fn at_least_ms(&self) -> f64 {
        (self.to_s - self.from_s) * 1e3
    }

    /// The time from answer to answer, ms. This is the upper bound of the outage. `None` if its end was not seen.
    pub fn at_most_ms(&self) -> Option<f64> {
        (!self.open_ended).then_some((self.next_answer_s - self.last_answer_s) * 1e3)
    }

    /// Whether nobody was answered until the end, although there were requests until then, and for long enough. A
    /// shorter outage, or
    /// one without requests at its end, may have ended soon after.
    pub fn is_endless(&self) -> bool {
        self.open_ended && self.to_s - self.from_s >= DECIDING_S && self.next_answer_s - self.to_s <= ASKED_S
    }

    /// The part of it after `begin_s`.
    fn after(mut self, begin_s: f64) -> Self {
        self.from_s = self.from_s.max(begin_s).min(self.to_s);
        self.last_answer_s = self.last_answer_s.max(begin_s).min(self.from_s);
        self
    }

    /// The part of it before `end_s`.
    pub fn before(mut self, end_s: f64) -> Self {
        if end_s < self.next_answer_s {
            self.to_s = self.to_s.min(end_s).max(self.from_s);
            self.next_answer_s = end_s;
            self.open_ended = false;
        }
        self
    }
}

impl Row for Stretch {
    const SIZE: usize = 33;

    fn encode(&self, bytes: &mut [u8]) {
        for (place, at_s) in
            [self.last_answer_s, self.from_s, self.to_s, self.next_answer_s].iter().enumerate()
        {
            at_s.encode(&mut bytes[8 * place..]);
        }
        bytes[32] = self.open_ended.into();
    }

    fn decode(bytes: &[u8]) -> Self {
        let [last_answer_s, from_s, to_s, next_answer_s] = [0, 8, 16, 24].map(|at| f64::decode(&bytes[at..]));
        Self { last_answer_s, from_s, to_s, next_answer_s, open_ended: bytes[32] != 0 }
    }
}

/// All stretches of a load, in order.
#[derive(Debug)]
pub struct Stretches {
    all: Table<Stretch>,
    /// Finds the longest of some consecutive stretches.
    longest: Peaks<Stretch>,
}

impl Stretches {
    pub(crate) fn new(all: Table<Stretch>) -> Self {
        Self { longest: Peaks::of(all.rows(), |stretch| stretch.to_s - stretch.from_s), all }
    }

    /// The longest stretch that was in progress or began between two times. Only the part before `seen_s` decides which
    /// one is the
    /// longest, but all of it is returned.
    pub fn longest(&self, from_s: f64, to_s: f64, seen_s: f64) -> Option<Stretch> {
        let first = self.all.rows().partition_point(|stretch| stretch.to_s <= from_s);
        self.longest_of(first, to_s, seen_s)
    }

    /// The same, but of a stretch that was in progress, only the part after `from_s` counts.
    pub fn longest_after(&self, from_s: f64, to_s: f64, seen_s: f64) -> Option<Stretch> {
        let first = self.all.rows().partition_point(|stretch| stretch.to_s <= from_s);
        let begun = self.all.rows().get(first).filter(|stretch| stretch.from_s < from_s);
        let later = self.longest_of(first + usize::from(begun.is_some()), to_s, seen_s);
        let length = |stretch: &Stretch| stretch.to_s.min(seen_s) - stretch.from_s;
        let begun = begun.map(|stretch| stretch.after(from_s));
        begun.into_iter().chain(later).reduce(|a, b| if length(&b) > length(&a) { b } else { a })
    }

    /// The beginning of the first stretch that follows an answer after `at_s`; infinite if there is none.
    pub fn first_after_answer(&self, at_s: f64) -> f64 {
        let rows = self.all.rows();
        rows.get(rows.partition_point(|stretch| stretch.last_answer_s <= at_s))
            .map_or(f64::INFINITY, |next| next.from_s)
    }

    fn longest_of(&self, first: usize, to_s: f64, seen_s: f64) -> Option<Stretch> {
        let end = self.all.rows().partition_point(|stretch| stretch.from_s < to_s).max(first);
        let whole =
            first + self.all.rows().slice(first..end).partition_point(|stretch| stretch.to_s <= seen_s);
        let length = |stretch: &Stretch| stretch.to_s.min(seen_s) - stretch.from_s;
        let longest = self.longest.highest(self.all.rows(), first, whole);
        // Of those whose end is not seen, hardly more than one has begun by then.
        let begun = self.all.rows().slice(whole..end).iter().take_while(|stretch| length(stretch) >= 0.0);
        longest
            .into_iter()
            .chain(begun)
            // Of equals the first.
            .reduce(|longest, other| if length(&other) > length(&longest) { other } else { longest })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn what_was_in_progress_before_a_time_counts_from_then_on() {
        // One every 2 ms, answered after 1 ms; nobody is answered from 100 to 300 ms, nor from 400 to 430 ms.
        let silent = |due_s: f64| {
            [(0.1, 0.3), (0.4, 0.43)].into_iter().find(|(from, to)| (*from..*to).contains(&due_s))
        };
        let demands: Vec<Demand> = (0..300)
            .map(|i| {
                let due_s = f64::from(i) * 0.002;
                let end_s = silent(due_s).map_or(due_s, |(_, to)| to) + 0.001;
                Demand { due_s, end_s, answered: true }
            })
            .collect();
        let stretches = Stretches::of(&demands, 0.6);
        let round = |stretch: Stretch| [stretch.from_s, stretch.to_s].map(|s| (s * 1e3).round());
        // The longest had all but ended.
        assert_eq!(round(stretches.longest(0.29, 0.6, 1e9).unwrap()), [100.0, 301.0]);
        assert_eq!(round(stretches.longest_after(0.29, 0.6, 1e9).unwrap()), [400.0, 431.0]);
        let rest = stretches.longest_after(0.2, 0.6, 1e9).unwrap();
        assert_eq!((round(rest), rest.at_most_ms().map(f64::round)), ([200.0, 301.0], Some(101.0)));
    }

    /// `(due, end, answered)` in milliseconds.
    fn demands(of: &[(u32, u32, bool)]) -> Vec<Demand> {
        let seconds = |ms: u32| f64::from(ms) / 1e3;
        of.iter()
            .map(|&(due, end, answered)| Demand { due_s: seconds(due), end_s: seconds(end), answered })
            .collect()
    }

    fn longest(of: &[(u32, u32, bool)], end_ms: u32) -> Stretch {
        Stretches::of(&demands(of), f64::from(end_ms) / 1e3).longest(0.0, 1e9, 1e9).unwrap()
    }

    fn close(measured: f64, expected: f64) {
        assert!((measured - expected).abs() < 1e-6, "measured {measured}, expected {expected}");
    }

    /// The definition, looked at in the middle of every millisecond of the load: somebody waits there, or was turned
    /// away both before and after it without an answer between, and nobody is answered in the whole stretch. How
    /// long the longest such stretch is, ms.
    fn by_looking(of: &[(u32, u32, bool)], end_ms: u32) -> u32 {
        let given_up = |&(due, end, answered): &(u32, u32, bool)| {
            let later = of.iter().filter(|d| d.2 && d.0 > due).map(|d| d.1).min();
            (due, if answered { end } else { later.map_or(end, |later| later.min(end)) }, answered)
        };
        let of: &[_] = &of.iter().map(given_up).collect::<Vec<_>>();
        let last = of.iter().filter(|d| d.2).map(|d| d.1).fold(end_ms, u32::max);
        let answered_in = |from: u32, to: u32| of.iter().any(|d| d.2 && from <= d.1 && d.1 <= to);
        let waits = |ms: u32| {
            let middle = f64::from(ms) + 0.5;
            let waiting = |d: &&(u32, u32, bool)| f64::from(d.0) < middle && middle < f64::from(d.1);
            let turned_away = || {
                let before = of.iter().filter(|d| !d.2 && d.0 <= ms).map(|d| d.1.min(ms));
                let after = of.iter().filter(|d| !d.2 && d.1 > ms).map(|d| d.0.max(ms + 1));
                match (before.max(), after.min()) {
                    (Some(before), Some(after)) => !answered_in(before, after),
                    _ => false,
                }
            };
            of.iter().any(|d| waiting(&d)) || turned_away()
        };
        let (mut longest, mut length) = (0, 0);
        for ms in 0..last {
            if ms > 0 && answered_in(ms, ms) {
                length = 0;
            }
            length = if waits(ms) { length + 1 } else { 0 };
            longest = longest.max(length);
        }
        longest
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]
        #[test]
        fn the_longest_stretch_is_the_one_that_is_found_by_looking_at_every_moment(
            of in proptest::collection::vec((0u32..60, 0u32..30, proptest::bool::weighted(0.7)), 0..25),
            end_ms in 60u32..90,
        ) {
            let of: Vec<_> = of.into_iter().map(|(due, wait, answered)| (due, due + wait, answered)).collect();
            let found = Stretches::of(&demands(&of), f64::from(end_ms) / 1e3).longest(0.0, 1e9, 1e9);
            let found_ms = found.map_or(0.0, |stretch| stretch.at_least_ms());
            prop_assert!((found_ms - f64::from(by_looking(&of, end_ms))).abs() < 1e-6, "{found:?}");
        }

        #[test]
        fn every_stretch_lies_in_the_gap_that_bounds_it_and_holds_no_answer(
            of in proptest::collection::vec((0u32..60, 0u32..30, proptest::bool::weighted(0.7)), 0..25),
        ) {
            let of: Vec<_> = of.into_iter().map(|(due, wait, answered)| (due, due + wait, answered)).collect();
            let demands = demands(&of);
            let stretches = Vec::from_iter(Stretches::of(&demands, 0.08).all.rows());
            prop_assert!(stretches.is_sorted_by(|a, b| a.to_s <= b.from_s.max(b.last_answer_s)), "{stretches:?}");
            for s in stretches {
                prop_assert!(s.last_answer_s <= s.from_s && s.from_s <= s.to_s && s.to_s <= s.next_answer_s, "{s:?}");
                let inside = |d: &Demand| d.answered && s.last_answer_s < d.end_s && d.end_s < s.next_answer_s;
                prop_assert!(!demands.iter().any(inside), "{s:?}");
            }
        }
    }

    #[test]
    fn a_gap_in_which_nobody_asked_is_no_outage() {
        // The issue's own: one operation in 23.5 ms, due 22.9 ms after the last answer, answered in 0.6 ms.
        let demand = |due_s, end_s| Demand { due_s, end_s, answered: true };
        let demands = [demand(6.4994, 6.5), demand(6.5229, 6.5235), demand(6.5240, 6.5246)];
        let stretch = Stretches::of(&demands, 6.53).longest(6.5, 6.6, 1e9).unwrap();
        close(stretch.at_least_ms(), 0.6);
        close(stretch.at_most_ms().unwrap(), 23.5);
    }

    #[test]
    fn whoever_had_to_wait_first_begins_it_and_the_answer_before_bounds_it() {
        let stretch = longest(&[(10, 12, true), (20, 350, true), (30, 351, true), (400, 402, true)], 402);
        close(stretch.at_least_ms(), 330.0);
        close(stretch.at_most_ms().unwrap(), 338.0);
    }

    #[test]
    fn one_who_waits_while_others_are_answered_waits_from_answer_to_answer() {
        let stretch = longest(&[(0, 100, true), (10, 12, true), (20, 22, true)], 100);
        close(stretch.from_s, 0.022);
        close(stretch.to_s, 0.1);
    }

    #[test]
    fn refusals_at_once_are_an_outage_from_the_first_to_the_last() {
        let refused = (0..50).map(|i| (100 + i * 20, 101 + i * 20, false));
        let of: Vec<_> = [(90, 92, true)].into_iter().chain(refused).chain([(1500, 1502, true)]).collect();
        let stretch = longest(&of, 1510);
        close(stretch.at_least_ms(), 981.0);
        close(stretch.at_most_ms().unwrap(), 1410.0);
        assert!(!stretch.open_ended);
    }

    #[test]
    fn one_who_is_never_answered_while_later_ones_are_is_lost_and_no_outage() {
        let lost = (10, 2010, false);
        let of: Vec<_> =
            [lost].into_iter().chain((0..20).map(|i| (20 + i * 100, 22 + i * 100, true))).collect();
        let stretch = longest(&of, 2000);
        close(stretch.at_least_ms(), 12.0);
        close(stretch.from_s, 0.01);
    }

    #[test]
    fn a_single_refusal_between_answers_is_as_long_as_it_took() {
        let stretch = longest(&[(0, 1, true), (10, 11, false), (70, 71, true)], 80);
        close(stretch.at_least_ms(), 1.0);
    }

    #[test]
    fn what_no_answer_ends_lasts_to_the_end_of_the_load_and_no_longer() {
        let stretch = longest(&[(0, 2, true), (10, 2010, false), (500, 2500, false)], 1000);
        assert!(stretch.open_ended && stretch.at_most_ms().is_none());
        close(stretch.at_least_ms(), 990.0);
    }
}
