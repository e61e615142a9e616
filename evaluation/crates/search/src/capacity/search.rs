//! Chooses the next rate from the steps so far, and says what they show. Pure.
//!
//! The rate doubles until a step fails, and bisection narrows the gap. The rates on both sides of it are then repeated.
//! Where repetitions disagree, the majority guides the search, and the result widens to rates at which they agree.

use serde::Serialize;

/// Bisection ends at this ratio between a rate that passes and one that does not.
const RESOLUTION: f64 = 1.05;
/// How many steps must agree at each end of the result.
const CONFIRMATIONS: usize = 2;
/// The factor by which the rate falls while no step has passed.
const DESCENT: f64 = 4.0;

/// What a step has shown about its rate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Outcome {
    /// The rate was sustained, and all limits were met.
    Met,
    /// The system missed a limit, or fell behind.
    NotMet,
    /// The load generator may be why it did not pass.
    Generator,
    /// A limit could not be decided.
    Undecided,
    /// It says nothing about its rate, for instance because a fault did not take effect.
    Invalid,
    /// The system did what it must not do at any rate.
    Violation,
}

impl Outcome {
    /// The name in files.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Met => "met",
            Self::NotMet => "not_met",
            Self::Generator => "generator",
            Self::Undecided => "undecided",
            Self::Invalid => "invalid",
            Self::Violation => "violation",
        }
    }
}

/// The rates that may be tried, per second.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Range {
    pub(super) lowest: f64,
    pub(super) first: f64,
    pub(super) highest: f64,
}

/// The steps at one rate.
#[derive(Debug, Clone, Copy, Default)]
struct Votes {
    rate: f64,
    met: usize,
    /// All that did not pass, including the next two.
    missed: usize,
    not_met: usize,
    generator: usize,
}

/// The steps so far.
#[derive(Debug, Default)]
pub(super) struct Search {
    /// In ascending order.
    rates: Vec<Votes>,
    /// How many steps have passed since the last one that did not.
    streak: usize,
}

/// What the steps show.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Bounds {
    /// The highest rate below the boundary at which every step passed.
    pub(super) met: Option<f64>,
    /// The lowest rate at which the system itself failed in most steps, and from which on no step passed.
    pub(super) not_met: Option<f64>,
    /// The rate at which the load generator failed before the system did.
    pub(super) generator: Option<f64>,
    /// The rates between the bounds at which steps disagreed or were undecided.
    pub(super) unsteady: Vec<f64>,
}

impl Search {
    pub(super) fn add(&mut self, rate: f64, outcome: Outcome) {
        if matches!(outcome, Outcome::Invalid | Outcome::Violation) {
            return;
        }
        let place = self.rates.partition_point(|votes| votes.rate < rate);
        if self.rates.get(place).is_none_or(|votes| votes.rate != rate) {
            self.rates.insert(place, Votes { rate, ..Votes::default() });
        }
        self.streak = if outcome == Outcome::Met { self.streak + 1 } else { 0 };
        let votes = &mut self.rates[place];
        votes.met += usize::from(outcome == Outcome::Met);
        votes.missed += usize::from(outcome != Outcome::Met);
        votes.not_met += usize::from(outcome == Outcome::NotMet);
        votes.generator += usize::from(outcome == Outcome::Generator);
    }

    /// The rates below the lowest one at which most steps missed, and the others.
    fn sides(&self) -> (&[Votes], &[Votes]) {
        self.rates.split_at(
            self.rates.iter().position(|votes| votes.missed > votes.met).unwrap_or(self.rates.len()),
        )
    }

    /// The rate of the next step; `None` if the search is complete.
    pub(super) fn next(&self, range: Range) -> Option<f64> {
        if let Some(tie) = self.rates.iter().find(|votes| votes.met == votes.missed) {
            return Some(tie.rate);
        }
        let (below, above) = self.sides();
        if let Some(high) = above.first() {
            // A bisection that only finds passes may be approaching a hiccup.
            let is_doubtful = high.missed == 1 && self.streak >= 2;
            let is_cause_open = 2 * high.not_met == high.missed;
            if is_doubtful || is_cause_open {
                return Some(high.rate);
            }
        }
        let explored = match (below.last(), above.first()) {
            (None, None) => Some(range.first),
            (Some(low), None) => (low.rate < range.highest).then(|| round(low.rate * 2.0).min(range.highest)),
            (None, Some(high)) => (high.rate > range.lowest).then(|| {
                let lower = round(high.rate / DESCENT);
                if lower < 2.0 * range.lowest { range.lowest } else { lower }
            }),
            (Some(low), Some(high)) => {
                (high.rate > low.rate * RESOLUTION).then(|| round((low.rate * high.rate).sqrt()))
            }
        };
        explored
            .or_else(|| confirm(above.iter(), |votes| (votes.missed, votes.met), RESOLUTION, range))
            .or_else(|| {
                confirm(below.iter().rev(), |votes| (votes.met, votes.missed), 1.0 / RESOLUTION, range)
            })
    }

    pub(super) fn bounds(&self) -> Bounds {
        let met = self.sides().0.iter().rfind(|votes| votes.missed == 0).map(|votes| votes.rate);
        let failing =
            &self.rates[self.rates.iter().rposition(|votes| votes.met > 0).map_or(0, |place| place + 1)..];
        let is_system = |votes: &Votes| 2 * votes.not_met > votes.missed;
        let decided = failing.iter().find(|votes| is_system(votes) || votes.generator > 0);
        let generator = decided.filter(|votes| !is_system(votes)).map(|votes| votes.rate);
        let end = decided.map(|votes| votes.rate);
        let is_between = |rate: &f64| met.is_none_or(|met| *rate > met) && end.is_none_or(|end| *rate < end);
        Bounds {
            met,
            not_met: end.filter(|_| generator.is_none()),
            generator,
            unsteady: self.rates.iter().map(|votes| votes.rate).filter(is_between).collect(),
        }
    }
}

/// The next step towards a rate at which enough steps agree, on one `side` of the boundary. That begins at the boundary,
/// `count` gives the steps for and against it, and `outwards` is the factor that leads away from the boundary.
fn confirm<'a>(
    side: impl Iterator<Item = &'a Votes>,
    count: fn(&Votes) -> (usize, usize),
    outwards: f64,
    range: Range,
) -> Option<f64> {
    let beyond = |rate: f64| round(rate * outwards).clamp(range.lowest, range.highest);
    let mut disputed: Option<f64> = None;
    for votes in side {
        if disputed.is_some_and(|rate| (votes.rate / rate).ln().abs() > 2.0 * RESOLUTION.ln()) {
            break;
        }
        match count(votes) {
            (agreeing, 0) => return (agreeing < CONFIRMATIONS).then_some(votes.rate),
            _ => disputed = Some(votes.rate),
        }
    }
    disputed.filter(|rate| beyond(*rate) != *rate).map(beyond)
}

/// Rounds to three significant digits.
fn round(rate: f64) -> f64 {
    format!("{rate:.2e}").parse().unwrap_or(rate)
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    const RANGE: Range = Range { lowest: 5.0, first: 100.0, highest: 1e6 };

    fn search(range: Range, mut step: impl FnMut(f64) -> Outcome) -> (Bounds, Vec<f64>) {
        let mut search = Search::default();
        let mut rates = Vec::new();
        while let Some(rate) = search.next(range) {
            assert!((range.lowest..=range.highest).contains(&rate) && rates.len() < 100, "{rates:?}, {rate}");
            rates.push(rate);
            search.add(rate, step(rate));
        }
        (search.bounds(), rates)
    }

    fn up_to(capacity: f64) -> impl Fn(f64) -> Outcome {
        move |rate| if rate <= capacity { Outcome::Met } else { Outcome::NotMet }
    }

    #[test]
    fn a_sharp_boundary_is_bracketed_within_five_percent_and_both_ends_are_repeated() {
        for capacity in [5.0, 7.3, 99.0, 100.0, 390.0, 12_345.0, 50_000.0] {
            let (bounds, rates) = search(RANGE, up_to(capacity));
            let [low, high] = [bounds.met, bounds.not_met].map(Option::unwrap);
            assert!(low <= capacity && capacity < high && high <= low * RESOLUTION, "{capacity}: {bounds:?}");
            assert_eq!([low, high].map(|end| rates.iter().filter(|rate| **rate == end).count()), [2, 2]);
            assert!(rates.len() <= 18 && bounds.unsteady.is_empty(), "{rates:?}");
        }
    }

    #[test]
    fn the_search_ends_at_either_end_of_the_range() {
        let (bounds, rates) = search(RANGE, up_to(0.0));
        assert_eq!((bounds.met, bounds.not_met), (None, Some(5.0)));
        assert_eq!(rates, [100.0, 25.0, 5.0, 5.0]);
        let (bounds, rates) = search(Range { highest: 333.3, ..RANGE }, up_to(1e3));
        assert_eq!((bounds.met, bounds.not_met), (Some(333.3), None));
        assert_eq!(rates, [100.0, 200.0, 333.3, 333.3]);
    }

    #[test]
    fn one_hiccup_far_below_the_capacity_does_not_decide_the_result() {
        let mut is_first = true;
        let (bounds, rates) = search(RANGE, |rate| match rate == 200.0 && std::mem::take(&mut is_first) {
            true => Outcome::NotMet,
            false => up_to(3000.0)(rate),
        });
        assert_eq!(bounds, search(RANGE, up_to(3000.0)).0);
        assert_eq!(rates[..7], [100.0, 200.0, 141.0, 168.0, 200.0, 200.0, 400.0]);
    }

    #[test]
    fn a_noisy_boundary_widens_the_result_to_rates_at_which_all_steps_agree() {
        let mut widened = 0;
        for seed in 0..200 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let mut steps = Vec::new();
            let (bounds, _) = search(RANGE, |rate| {
                let outcome = up_to(rng.random_range(800.0..1200.0))(rate);
                steps.push((rate, outcome));
                outcome
            });
            let [low, high] = [bounds.met, bounds.not_met].map(Option::unwrap);
            assert!(steps.iter().all(|(rate, outcome)| *rate != low || *outcome == Outcome::Met));
            assert!(steps.iter().all(|(rate, outcome)| *rate < high || *outcome == Outcome::NotMet));
            widened += usize::from(high > low * RESOLUTION);
        }
        assert!(widened > 100, "{widened}");
    }

    #[test]
    fn only_the_system_itself_gives_an_upper_bound() {
        let limited = |by| move |rate| if rate <= 500.0 { Outcome::Met } else { by };
        let (bounds, _) = search(RANGE, limited(Outcome::Generator));
        assert!(bounds.met > Some(475.0) && bounds.generator.is_some() && bounds.not_met.is_none());
        let (bounds, _) = search(RANGE, limited(Outcome::Undecided));
        assert_eq!((bounds.not_met, bounds.generator), (None, None));
        let mut causes = [Outcome::NotMet, Outcome::Generator, Outcome::Generator].into_iter();
        let (bounds, rates) = search(Range { lowest: 100.0, ..RANGE }, |_| causes.next().unwrap());
        assert_eq!((bounds.not_met, bounds.generator, rates.len()), (None, Some(100.0), 3));
    }
}
