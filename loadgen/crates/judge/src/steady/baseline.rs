//! Compares a request with its baseline, by a sequential test.
//!
//! Of `n` answers, let the share `p` be bad: errors, or slow ones. The evidence that their true share lies on the same side of
//! a limit is `n` times the Kullback-Leibler divergence of `p` from that limit. By Chernoff's bound, evidence of `x` for the wrong
//! side has a probability of at most `exp(-x)`. A caller watches until the evidence is enough for one side.

use std::time::Duration;

use loadgen_record::{
    quantity::{percent, time},
    trials::{State, Unsteady},
};
use loadgen_scenario::Scenario;

use super::answers::{Answers, SLOW_S};

/// The default of `pass.error_tolerance`.
const ERROR_TOLERANCE: f64 = 0.1;
/// The share of its successes that an operation may lose by default if it can fail without a fault, as by a conflict.
const CONFLICT_TOLERANCE: f64 = 0.5;
/// The default of `pass.latency_tolerance`.
pub const SLOWDOWN: f64 = 10.0;
/// Fewer failures than this do not show an outage.
pub(super) const MIN_FAILURES: u64 = 3;

/// How much evidence it takes to call a request as good as before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Confidence {
    /// Enough to go on, because later answers count too: with the default tolerance, 3 successes.
    Provisional,
    /// A request that is just at its tolerance gets this one time in five: 16 successes.
    Likely,
    /// It gets this one time in a hundred: 44 successes.
    High,
}

impl Confidence {
    fn evidence(self) -> f64 {
        match self {
            Self::Provisional => 0.3,
            Self::Likely => 1.6,
            Self::High => 4.6,
        }
    }
}

/// How much worse a request may become.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Tolerance {
    /// By how much its error rate may rise. With 1, any success is enough.
    pub errors: f64,
    /// By what factor its latency may; `None` for any.
    pub latency: Option<f64>,
}

impl Tolerance {
    /// Both defaults.
    pub const DEFAULT: Self = Self { errors: ERROR_TOLERANCE, latency: Some(SLOWDOWN) };

    /// That of an operation after a trial. How often those of a built-in system fail depends on its data.
    pub fn after_trial(scenario: &Scenario) -> Self {
        let usual = if scenario.system().keeps_directory { CONFLICT_TOLERANCE } else { ERROR_TOLERANCE };
        Self {
            errors: scenario.pass.error_tolerance.unwrap_or(usual),
            latency: scenario.pass.latency_tolerance,
        }
    }

    /// Whether a single success satisfies it.
    pub(super) fn is_any(self) -> bool {
        self.errors >= 1.0 && self.latency.is_none()
    }

    /// How many successes in a row clear a request that never failed before, at the default tolerance or this lower one.
    pub(super) fn successes(self) -> u64 {
        successes(self.errors.min(ERROR_TOLERANCE))
    }

    /// How many answers make a baseline. A built-in system has rare operations, which would delay its first fault.
    pub(super) fn baseline_size(self, scenario: &Scenario) -> u64 {
        match scenario.pass.error_tolerance.or(self.latency) {
            _ if self.is_any() => 0,
            None if scenario.system().keeps_directory => successes(self.errors),
            _ => self.successes(),
        }
    }
}

/// How many successes in a row show that the error rate is below a limit.
fn successes(limit: f64) -> u64 {
    (Confidence::High.evidence() / evidence(Count { all: 1, bad: 0 }, limit)).ceil() as u64
}

/// Some answers, and how many of them were bad.
#[derive(Debug, Clone, Copy, Default, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Count {
    /// All of them.
    pub all: u64,
    /// The bad ones.
    pub bad: u64,
}

impl Count {
    /// The errors since the first success. Earlier ones belong to the recovery.
    pub(super) fn of_errors(answers: &Answers) -> Self {
        Self { all: answers.ok + answers.relapses, bad: answers.relapses }
    }

    pub(super) fn share(self) -> f64 {
        self.bad as f64 / self.all.max(1) as f64
    }

    fn plus(self, other: Self) -> Self {
        Self { all: self.all + other.all, bad: self.bad + other.bad }
    }

    /// Whether its share is above a limit beyond chance.
    pub fn is_above(self, limit: f64) -> bool {
        -evidence(self, limit) >= Confidence::High.evidence()
    }

    /// Whether its share is higher than the other's beyond chance, by a likelihood-ratio test.
    pub(crate) fn exceeds(self, other: Self) -> bool {
        let pooled = self.plus(other).share();
        self.share() > other.share()
            && evidence(other, pooled) - evidence(self, pooled) >= Confidence::High.evidence()
    }
}

/// The evidence that the true share is below a limit between 0 and 1. It is negative if it is for a share above.
fn evidence(count: Count, limit: f64) -> f64 {
    let term = |share: f64, limit: f64| if share > 0.0 { share * (share / limit).ln() } else { 0.0 };
    let share = count.share();
    let divergence = term(share, limit) + term(1.0 - share, 1.0 - limit);
    (count.all as f64 * divergence).copysign(limit - share)
}

/// The result of the test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    /// It works as well as before.
    AsGood,
    /// It seems to, but there are too few answers.
    TooFew,
    /// It seems to be worse, but that may be chance.
    Suspect,
    /// It has more errors.
    Failing,
    /// It is slower.
    Slow,
}

/// How a request has behaved without faults.
#[derive(Debug, Clone, Copy, Default)]
pub struct Baseline {
    /// Its errors before the first fault. Only these set the limit, so that small lasting damage adds up.
    start: Count,
    /// The same with those between later trials.
    so_far: Count,
    /// The upper quartile of its latency before the first fault, s.
    latency_s: Option<f32>,
}

impl Baseline {
    /// From the answers before the first fault.
    pub fn of(answers: &Answers) -> Self {
        let start = Count { all: answers.ok + answers.failed, bad: answers.failed };
        Self { start, so_far: start, latency_s: quantile(answers, 0.75) }
    }

    /// Adds answers from between two trials.
    pub(super) fn extend(&mut self, answers: &Answers) {
        self.so_far = self.so_far.plus(Count { all: answers.ok + answers.failed, bad: answers.failed });
    }

    /// The tolerance of an operation that may conflict. It only gets the `usual` one if it has been flawless beyond luck.
    pub(super) fn with_conflicts(&self, usual: Tolerance) -> Tolerance {
        if self.start.bad == 0 && self.start.all >= usual.successes() {
            return usual;
        }
        Tolerance { errors: CONFLICT_TOLERANCE * (1.0 - self.start.share()), ..usual }
    }

    pub(super) fn has_more_errors_than(&self, other: &Self) -> bool {
        self.start.exceeds(other.start)
    }

    /// Compares answers with it. `earlier` counts the request's relapses in earlier periods since the fault.
    pub fn compare(
        &self,
        now: &Answers,
        tolerance: Tolerance,
        confidence: Confidence,
        earlier: u64,
    ) -> Comparison {
        if now.ok == 0 {
            return match now.failed {
                0 => Comparison::TooFew,
                1..MIN_FAILURES => Comparison::Suspect,
                _ => Comparison::Failing,
            };
        }
        match (self.errors(now, tolerance, confidence, earlier), self.latency(now, tolerance, confidence)) {
            (Comparison::Failing, _) => Comparison::Failing,
            (Comparison::AsGood, other) | (other, Comparison::AsGood | Comparison::TooFew) => other,
            (_, worse) => worse,
        }
    }

    fn errors(
        &self,
        now: &Answers,
        tolerance: Tolerance,
        confidence: Confidence,
        earlier: u64,
    ) -> Comparison {
        let usual = self.start.share();
        let tolerated = usual + tolerance.errors;
        if tolerated >= 1.0 {
            return Comparison::AsGood;
        }
        // The baseline is itself an estimate, so two standard errors are added, but never so much that any success would do.
        let error = (usual * (1.0 - usual) / self.start.all.max(1) as f64).sqrt();
        let limit = (tolerated + 2.0 * error).min(tolerated.midpoint(1.0));
        let (count, relapses) = (Count::of_errors(now), earlier + now.relapses);
        // Recovery may have ended at any failure. Each gives luck another try, so the next try needs more evidence.
        let retries = |count: u64| 2.0 * (count as f64).ln_1p();
        let streak = Count { all: if now.overdue == 0 { now.streak } else { 0 }, bad: 0 };
        let with_overdue = count.plus(Count { all: now.overdue, bad: now.overdue });
        let best = (evidence(streak, limit) - retries(relapses))
            .max(evidence(with_overdue, limit) - retries(earlier));
        let needed = if relapses > 0 { confidence.max(Confidence::Likely) } else { confidence };
        match -evidence(count, limit) {
            _ if best >= needed.evidence() => Comparison::AsGood,
            worse if worse <= 0.0 => Comparison::TooFew,
            worse
                if worse >= Confidence::Likely.evidence()
                    && (count.exceeds(self.start) || count.exceeds(self.so_far)) =>
            {
                Comparison::Failing
            }
            _ => Comparison::Suspect,
        }
    }

    /// A request is slow if most of its answers are.
    fn latency(&self, now: &Answers, tolerance: Tolerance, confidence: Confidence) -> Comparison {
        let Some((usual_s, factor)) = self.latency_s.zip(tolerance.latency) else {
            return Comparison::AsGood;
        };
        let is_slow = |latency_s: &&f32| **latency_s > SLOW_S.max(factor as f32 * usual_s);
        let recent = &now.latencies_s;
        let count = Count { all: recent.len() as u64, bad: recent.iter().filter(is_slow).count() as u64 };
        let streak =
            Count { all: recent.iter().rev().take_while(|one| !is_slow(one)).count() as u64, bad: 0 };
        let needed = if count.bad > 0 { Confidence::High } else { confidence };
        match -evidence(count, 0.5) {
            worse if evidence(streak, 0.5).max(-worse) >= needed.evidence() => Comparison::AsGood,
            worse if worse >= Confidence::High.evidence() => Comparison::Slow,
            worse if worse > 0.0 => Comparison::Suspect,
            _ => Comparison::TooFew,
        }
    }

    /// What is wrong with a request after this comparison; `None` if nothing is.
    pub fn describe(
        &self,
        name: &str,
        now: &Answers,
        comparison: Comparison,
        timeout: Duration,
    ) -> Option<Unsteady> {
        let count =
            if now.ok == 0 { Count { all: now.failed, bad: now.failed } } else { Count::of_errors(now) };
        let ms = |latency_s: Option<f32>| time(f64::from(latency_s.unwrap_or_default()) * 1e3);
        let slow = || {
            format!(
                "the median is {}, and was at most {} before the first fault",
                ms(quantile(now, 0.5)),
                ms(self.latency_s)
            )
        };
        let mut errors = format!("{} ({} of the last {} requests", now.error, count.bad, count.all);
        errors += &if now.ok > 0 {
            format!(", and {} before the first fault)", percent(self.start.share()))
        } else {
            ")".to_owned()
        };
        let (state, detail) = match comparison {
            Comparison::AsGood => return None,
            Comparison::Slow => (State::Slow, slow()),
            Comparison::Failing if now.error_latency_s >= 0.5 * timeout.as_secs_f64() => {
                (State::Unanswered, errors)
            }
            Comparison::Failing => (State::Failing, errors),
            _ if count.all == 0 => (State::Unknown, "no request has ended".to_owned()),
            _ if count.bad > 0 => (State::Unknown, errors),
            Comparison::Suspect => (State::Unknown, slow()),
            Comparison::TooFew => {
                (State::Unknown, format!("{} answers are too few; raise the rate", count.all))
            }
        };
        Some(Unsteady { requests: count.all, failed: count.bad, ..Unsteady::new(state, name, &detail) })
    }
}

fn quantile(answers: &Answers, q: f64) -> Option<f32> {
    let mut sorted = Vec::from(answers.latencies_s.clone());
    sorted.sort_by(f32::total_cmp);
    sorted.get((q * sorted.len() as f64) as usize).copied()
}

#[cfg(test)]
mod tests {
    use super::{Comparison::*, *};

    /// Answers with this latency, of which every `nth` fails.
    fn answers(count: u64, nth: u64, latency_ms: u64) -> Answers {
        let mut all = Answers::default();
        for number in 1..=count {
            all.add(if number % nth == 0 { Err("500") } else { Ok(()) }, Duration::from_millis(latency_ms));
        }
        all
    }

    const NEVER: u64 = u64::MAX;

    #[test]
    fn a_request_is_compared_with_its_own_errors_and_latency() {
        for (before, now, expected) in [
            (answers(44, NEVER, 10), answers(44, NEVER, 10), AsGood),
            (answers(44, NEVER, 10), answers(43, NEVER, 10), TooFew),
            (answers(44, NEVER, 10), answers(100, 5, 10), Failing),
            (answers(44, NEVER, 10), answers(10, 5, 10), Suspect),
            (answers(4, NEVER, 10), answers(100, 5, 10), Suspect),
            (answers(44, NEVER, 10), answers(400, 25, 10), AsGood),
            (answers(44, 5, 10), answers(100, 5, 10), AsGood),
            (answers(44, 5, 10), answers(200, 2, 10), Failing),
            (answers(44, NEVER, 10), answers(44, NEVER, 200), Slow),
            (answers(44, NEVER, 10), answers(44, NEVER, 90), AsGood),
            (answers(44, NEVER, 1), answers(44, NEVER, 40), AsGood),
            (answers(44, NEVER, 10), Answers { overdue: 9, ..answers(44, NEVER, 10) }, TooFew),
        ] {
            let found = Baseline::of(&before).compare(&now, Tolerance::DEFAULT, Confidence::High, 0);
            assert_eq!(found, expected, "{before:?}\n{now:?}");
        }
    }

    #[test]
    fn small_damage_adds_up() {
        let mut baseline = Baseline::of(&answers(44, NEVER, 10));
        baseline.extend(&answers(2000, 12, 10));
        assert_eq!(baseline.compare(&answers(600, 6, 10), Tolerance::DEFAULT, Confidence::High, 0), Failing);
    }
}
