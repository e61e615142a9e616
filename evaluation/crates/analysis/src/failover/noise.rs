//! Noise: the longest outages in intervals without a fault. Pure.

use crate::downtime::{Stretch, Stretches};

/// Maximum number of intervals that are examined.
const MAX_INTERVALS: usize = 600;
/// Maximum number of intervals that are tried in one quiet period. Most of them may have no requests.
const MAX_TRIES: usize = 10 * MAX_INTERVALS;
/// One in this many intervals without a fault may be called distinguishable.
const ONE_IN: f64 = 1_000.0;

/// Times that are equal on paper may differ in the last bit, ms.
const ROUNDING_MS: f64 = 1e-6;

/// The longest outages in earlier intervals without a fault. Each interval is as long as the one that is judged, and
/// had as
/// many requests.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Noise {
    /// In the last interval before the fault.
    pub latest: Stretch,
    /// The longest of all. This includes the rest of each quiet period that was too short for another interval.
    pub worst: Stretch,
    /// The number of intervals.
    pub times: usize,
    /// The length of each interval, s. It is that of the judged interval, unless no quiet period was that long.
    pub length_s: f64,
    /// The length of the judged interval, s.
    pub of_s: f64,
    /// The worst outage had not ended when the fault was requested, so nobody knows how long it would have been without
    /// it.
    pub ongoing: bool,
}

impl Noise {
    /// Divides `quiet` periods (without a fault, latest last) into intervals of `length_s`, and measures those with
    /// requests.
    /// `None` if there are none.
    pub fn of(stretches: &Stretches, quiet: &[(f64, f64)], length_s: f64) -> Option<Self> {
        let (mut times, mut rests): (Vec<Stretch>, Vec<Stretch>) = (Vec::new(), Vec::new());
        let longest = |from_s: f64, to_s: f64, end_s: f64| {
            stretches.longest(from_s, to_s, end_s).map(|stretch| stretch.before(end_s))
        };
        let asked_s = quiet.last().map_or(0.0, |last| last.1);
        for &(from_s, to_s) in quiet.iter().rev() {
            let fit = (((to_s - from_s) / length_s + 1e-9).floor().max(0.0) as usize).min(MAX_TRIES);
            let asked = (0..fit).filter_map(|place| {
                let end = to_s - place as f64 * length_s;
                longest(end - length_s, end, to_s)
            });
            times.extend(asked.take(MAX_INTERVALS - times.len()));
            // The rest is too short for an interval, but an outage in it was not due to a fault either.
            let rest_s = to_s - fit as f64 * length_s;
            if fit < MAX_TRIES && rest_s > from_s {
                rests.extend(longest(from_s, rest_s, to_s));
            }
        }
        let (of_s, mut length_s) = (length_s, length_s);
        if times.is_empty() {
            // No period is long enough, so take the longest one.
            let &(from_s, to_s) = quiet.iter().max_by(|a, b| (a.1 - a.0).total_cmp(&(b.1 - b.0)))?;
            length_s = to_s - from_s;
            times.push(longest(from_s, to_s, to_s)?);
        }
        let longer = |a: Stretch, b: Stretch| if b.at_least_ms() > a.at_least_ms() { b } else { a };
        let worst = times.iter().chain(&rests).copied().reduce(longer)?;
        // A stretch that is cut off there ends at exactly that time.
        let ongoing = worst.next_answer_s >= asked_s;
        Some(Self { latest: times[0], worst, times: times.len(), length_s, of_s, ongoing })
    }

    /// By which factor an outage exceeds the worst of these intervals by chance, once in [`ONE_IN`] cases. Machines
    /// stall now and
    /// then, so long waits are not that rare: an outage of twice the length is assumed to be eight times as rare (a
    /// Pareto tail).
    fn chance(&self) -> f64 {
        (ONE_IN / (self.times as f64 + 1.0)).cbrt().max(1.0)
    }

    /// How long an outage has to last to be distinguishable, ms.
    pub(super) fn threshold_ms(&self) -> f64 {
        self.worst.at_most_ms().unwrap_or(f64::INFINITY)
            * self.chance()
            * (self.of_s / self.length_s).max(1.0)
    }

    /// Whether an outage is longer than [chance](Self::chance) explains. `None` if that is unknown: the judged interval
    /// was longer
    /// than these, which may explain the difference; or the worst outage was still in progress when the fault was
    /// requested.
    pub fn is_exceeded_by(&self, stretch: &Stretch) -> Option<bool> {
        let factor = self.chance();
        let worst_ms = self.worst.at_most_ms().unwrap_or(f64::INFINITY);
        let exceeds = |times: f64| stretch.at_least_ms() > worst_ms * times + ROUNDING_MS;
        let longer = (self.of_s / self.length_s).max(1.0);
        match exceeds(factor * longer) {
            true if self.ongoing => None,
            true => Some(true),
            false => (!exceeds(factor)).then_some(false),
        }
    }
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::Noise as Draw;

    use super::*;
    use crate::downtime::Demand;

    /// One due every 2 ms for 12 s, answered after 1 ms, but those due in `slow` after 21 ms.
    fn regular(slow: &[(f64, f64)]) -> Stretches {
        let demand = |i: u32| {
            let due_s = f64::from(i) * 0.002;
            let late = slow.iter().find(|(from, to)| (*from..*to).contains(&due_s));
            Demand { due_s, end_s: late.map_or(due_s + 0.001, |late| late.1 + 0.001), answered: true }
        };
        Stretches::of(&(0..6000).map(demand).collect::<Vec<_>>(), 12.0)
    }

    #[test]
    fn the_latest_figure_and_the_worst_of_all_are_told_apart() {
        let noise = Noise::of(&regular(&[(3.0005, 3.03)]), &[(1.0, 10.0)], 0.1).unwrap();
        assert_eq!(noise.times, 90);
        assert!((noise.latest.at_least_ms() - 1.0).abs() < 1e-6, "{noise:?}");
        assert!((noise.worst.at_least_ms() - 29.0).abs() < 1e-6, "{noise:?}");
        assert!((noise.worst.at_most_ms().unwrap() - 30.0).abs() < 1e-6, "{noise:?}");
    }

    #[test]
    fn an_outage_that_had_begun_before_the_fault_is_not_the_faults() {
        // The machine stands still from 9 to 12 s, and the fault is injected at 10 s.
        let stretches = regular(&[(9.0005, 12.0)]);
        let noise = Noise::of(&stretches, &[(1.0, 10.0)], 0.1).unwrap();
        let stretch = stretches.longest(10.0, 10.1, 1e9).unwrap();
        assert!(noise.ongoing && stretch.at_least_ms() > 2_900.0, "{noise:?} {stretch:?}");
        assert_eq!(noise.is_exceeded_by(&stretch), None);
        // One that begins as the fault does hardly has a part before it.
        let stretches = regular(&[(9.9985, 12.0)]);
        let noise = Noise::of(&stretches, &[(1.0, 10.0)], 0.1).unwrap();
        assert_eq!(noise.is_exceeded_by(&stretches.longest(10.0, 10.1, 1e9).unwrap()), Some(true));
    }

    #[test]
    fn what_is_left_of_a_quiet_time_counts_as_noise_too() {
        // Two times of 4 s fit into 9 s, from the end; the second before them is looked at all the same.
        let noise = Noise::of(&regular(&[(1.2005, 1.9)]), &[(1.0, 10.0)], 4.0).unwrap();
        assert_eq!(noise.times, 2);
        assert!(noise.worst.at_least_ms() > 600.0, "{noise:?}");
        assert!(noise.latest.at_least_ms() < 2.0, "{noise:?}");
    }

    #[test]
    fn times_in_which_nobody_asked_are_no_measure_of_noise() {
        // Nobody asks between 5 and 7 s: of that nothing is known.
        let demand = |i: u32| {
            let due_s = f64::from(i) * 0.01 + if i >= 500 { 2.0 } else { 0.0 };
            Demand { due_s, end_s: due_s + 0.001, answered: true }
        };
        let stretches = Stretches::of(&(0..1_000).map(demand).collect::<Vec<_>>(), 12.0);
        let noise = Noise::of(&stretches, &[(0.0, 12.0)], 0.1).unwrap();
        assert_eq!(noise.times, 100);
        assert_eq!(Noise::of(&stretches, &[(5.1, 6.9)], 0.1), None);
        assert_eq!(Noise::of(&stretches, &[(5.1, 6.9)], 30.0), None);
    }

    #[test]
    fn what_the_fault_does_is_not_noise_however_early_it_began() {
        let noise = Noise::of(&regular(&[(9.9995, 10.5)]), &[(1.0, 10.003)], 0.1).unwrap();
        assert!(noise.worst.at_least_ms() < 3.1, "{noise:?}");
    }

    #[test]
    fn a_time_longer_than_all_that_was_quiet_is_compared_with_the_longest_quiet_one() {
        let noise = Noise::of(&regular(&[]), &[(1.0, 3.0), (5.0, 6.0)], 8.0).unwrap();
        assert_eq!((noise.times, noise.length_s), (1, 2.0));
        assert_eq!(Noise::of(&regular(&[]), &[], 8.0), None);
    }

    #[test]
    fn the_fewer_times_were_seen_the_longer_is_more_than_chance() {
        let stretches = regular(&[(3.0005, 3.03)]);
        let few = Noise::of(&stretches, &[(1.0, 10.0)], 1.0).unwrap();
        let many = Noise::of(&stretches, &[(1.0, 10.0)], 0.1).unwrap();
        let lasting = |ms: f64| Stretch { to_s: ms / 1e3, ..Stretch::nothing(0.0) };
        assert_eq!((many.times, few.times), (90, 9));
        let told = [31.0, 66.0, 67.0, 139.0, 140.0];
        assert_eq!(
            told.map(|ms| many.is_exceeded_by(&lasting(ms))),
            [false, false, true, true, true].map(Some)
        );
        assert_eq!(
            told.map(|ms| few.is_exceeded_by(&lasting(ms))),
            [false, false, false, false, true].map(Some)
        );
        // In four times as long a time, four times as long may be chance.
        let long = Noise::of(&stretches, &[(2.0, 5.0)], 12.0).unwrap();
        let told = [238.0, 239.0, 952.0, 953.0].map(|ms| long.is_exceeded_by(&lasting(ms)));
        assert_eq!(told, [Some(false), None, None, Some(true)]);
    }

    /// A load that nothing disturbs, 400 operations a second, as random as people are.
    fn undisturbed(seed: u64) -> Stretches {
        let mut draw = Draw(seed);
        let mut due_s = 0.0;
        let mut demands = Vec::new();
        while due_s < 20.0 {
            due_s += -draw.uniform().ln() / 400.0;
            demands.push(Demand { due_s, end_s: due_s + draw.lognormal(0.002, 0.6), answered: true });
        }
        Stretches::of(&demands, 20.0)
    }

    #[test]
    fn a_fault_that_does_nothing_is_not_told_from_none() {
        let told = (0..300u64).filter(|&seed| {
            let stretches = undisturbed(seed);
            [0.1, 1.5].into_iter().any(|length| {
                let noise = Noise::of(&stretches, &[(2.0, 12.0)], length).unwrap();
                let stretch = stretches.longest(12.0, 12.0 + length, 1e9).unwrap();
                noise.is_exceeded_by(&stretch) == Some(true)
            })
        });
        // To be longer than all of a hundred others is not enough: one in a hundred is.
        let told: Vec<u64> = told.collect();
        assert!(told.len() <= 1, "{told:?}");
    }

    #[test]
    fn gaps_in_which_nobody_asked_do_not_hide_what_a_fault_does() {
        // Nobody is served for 60 ms; the longest gap between two arrivals is about 20 ms.
        let hidden = (0..100).filter(|&seed| {
            let stretches = undisturbed(seed);
            let noise = Noise::of(&stretches, &[(2.0, 12.0)], 0.1).unwrap();
            let outage = Stretch { to_s: 0.06, ..Stretch::nothing(0.0) };
            noise.is_exceeded_by(&outage) != Some(true)
        });
        assert_eq!(hidden.count(), 0);
    }
}
