//! The one test of service: are the answers of a period as reliable and as fast as their reference?
//!
//! [`Reference::compare`] decides that for every command. A run with trials gets its periods from [`Endpoints`], and any other
//! run from its schedule, in [`recorded`].
//!
//! The test is sequential. Of `n` answers, let the share `p` be bad: errors, or slow ones. The evidence that their true share lies on
//! the same side of a limit is `n` times the Kullback-Leibler divergence of `p` from that limit. By Chernoff's bound, evidence of
//! `x` for the wrong side has a probability of at most `exp(-x)`.

mod answers;
mod endpoints;
pub mod recorded;
mod recovery;

use std::time::Duration;

use loadgen_record::{
    quantity::{percent, time},
    trials::{State, Unsteady},
};
use loadgen_scenario::{OperationId, Scenario};

use self::answers::SLOW_S;
pub use self::{
    answers::{Answers, Endpoint},
    endpoints::{Endpoints, cured_by_pause, may_cure},
};

/// Requests must go unanswered for this long to show that a system does not serve, s.
pub const DECIDING_S: f64 = 3.0;
/// Clients back off, and a program may take a while to notice an error.
pub(crate) const AFTERMATH: Duration = Duration::from_secs(15);
/// The default of `pass.error_tolerance`.
const ERROR_TOLERANCE: f64 = 0.1;
/// The default of `pass.latency_tolerance`.
pub const SLOWDOWN: f64 = 10.0;
/// The share of its successes that an operation may lose by default if it can fail without a fault, as by a conflict.
const CONFLICT_TOLERANCE: f64 = 0.5;
/// Fewer failures than this do not show an outage.
const MIN_FAILURES: u64 = 3;
/// The evidence that makes answers suspect.
const SUSPICION: f64 = 1.6;
/// The evidence that chance gives once in a hundred times.
const PROOF: f64 = 4.6;

/// How sure it has to be that a request is not beyond twice its tolerance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Confidence {
    /// It only sets the pace of trials, because later answers count too: by default, 3 successes.
    Provisional,
    /// Such a request gets this three times in a hundred: 16 successes.
    Likely,
    /// It gets this less than once in ten thousand times: 44 successes.
    High,
}

impl Confidence {
    fn evidence(self) -> f64 {
        match self {
            Self::Provisional => 0.65,
            Self::Likely => 3.5,
            Self::High => 9.7,
        }
    }
}

/// The result of the test, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Service {
    /// It works as well as its reference.
    AsGood,
    /// It seems to, but there are too few answers.
    TooFew,
    /// It seems to be worse, but that may be chance.
    Suspect,
    /// It is slower.
    Slow,
    /// It has more errors.
    Failing,
}

/// Some answers, and how many of them were bad.
#[derive(Debug, Clone, Copy)]
struct Count {
    all: u64,
    bad: u64,
}

impl Count {
    fn errors(answers: &Answers) -> Self {
        Self { all: answers.all(), bad: answers.failed }
    }

    fn share(self) -> f64 {
        self.bad as f64 / self.all.max(1) as f64
    }

    /// The evidence that the true share is above a limit between 0 and 1. It is negative if it is for a share below.
    fn above(self, limit: f64) -> f64 {
        let term = |share: f64, limit: f64| if share > 0.0 { share * (share / limit).ln() } else { 0.0 };
        let share = self.share();
        (self.all as f64 * (term(share, limit) + term(1.0 - share, 1.0 - limit))).copysign(share - limit)
    }

    /// The evidence that its true share is higher than the other's, by a likelihood-ratio test.
    fn exceeds(self, other: Self) -> f64 {
        let pooled = Self { all: self.all + other.all, bad: self.bad + other.bad }.share();
        if self.share() > other.share() { self.above(pooled) - other.above(pooled) } else { 0.0 }
    }
}

/// How a request works without faults, and how much worse it may become.
#[derive(Debug, Clone)]
pub struct Reference {
    /// Only these set the limits, so that small lasting damage adds up. Without any, the tolerances are the limits.
    usual: Answers,
    /// The same with later good periods. They help to tell more errors from chance.
    so_far: Count,
    /// By how much the error rate may rise. With 1, any success is enough.
    error_tolerance: f64,
    /// From when on a success is slow, s.
    slow_s: f64,
}

impl Reference {
    /// A fixed limit on the error rate.
    pub fn error_rate(limit: f64) -> Self {
        let usual = Answers::default();
        Self { so_far: Count::errors(&usual), usual, error_tolerance: limit, slow_s: f64::INFINITY }
    }

    /// These answers to an operation, with the tolerances of its scenario.
    pub fn of(usual: Answers, operation: OperationId, scenario: &Scenario) -> Self {
        // How often a standard operation conflicts depends on timing, and in a built-in system on the data too.
        let flawless = if scenario.system().keeps_directory { 1000 } else { Self::size(scenario) };
        let may_conflict = operation.built_in().is_some() && (usual.failed > 0 || usual.ok < flawless);
        let default =
            if may_conflict { CONFLICT_TOLERANCE * (1.0 - usual.error_rate()) } else { ERROR_TOLERANCE };
        // A standard workload becomes slow at the rates and sizes that a hunt gives it.
        let factor = scenario.pass.latency_tolerance.or(operation.built_in().is_none().then_some(SLOWDOWN));
        let slow_s = factor.zip(usual.quantile_s(0.75)).map(|(factor, usual_s)| SLOW_S.max(factor * usual_s));
        Self {
            so_far: Count::errors(&usual),
            usual,
            error_tolerance: scenario.pass.error_tolerance.unwrap_or(default),
            slow_s: slow_s.unwrap_or(f64::INFINITY),
        }
    }

    /// How many answers make a reference. A built-in system has rare operations, which would delay its first fault.
    fn size(scenario: &Scenario) -> u64 {
        let usual = if scenario.system().keeps_directory { CONFLICT_TOLERANCE } else { ERROR_TOLERANCE };
        let reference =
            Self::error_rate(scenario.pass.error_tolerance.map_or(usual, |set| set.min(ERROR_TOLERANCE)));
        reference.successes(Confidence::High)
    }

    /// The error rate up to which it is as good, and that from which on it must never seem so.
    fn error_limits(&self) -> (f64, f64) {
        let usual = self.usual.error_rate();
        let tolerated = (usual + self.error_tolerance).min(1.0);
        // The reference is itself an estimate, so two standard errors are added, but never so much that any success would do.
        let error = (usual * (1.0 - usual) / self.usual.all().max(1) as f64).sqrt();
        let limit = (tolerated + 2.0 * error).min(tolerated.midpoint(1.0));
        (limit, (limit + self.error_tolerance).min(limit.midpoint(1.0)))
    }

    /// How many successes without a failure give this confidence.
    fn successes(&self, confidence: Confidence) -> u64 {
        (confidence.evidence() / -(-self.error_limits().1).ln_1p()).ceil() as u64
    }

    /// Whether its own error rate is beyond the tolerance.
    pub(crate) fn is_noisy(&self) -> bool {
        self.usual.error_rate() > self.error_tolerance
    }

    /// Whether answers have less than half of its success rate, or more errors by overwhelming evidence.
    pub(crate) fn is_far_better_than(&self, now: &Answers) -> bool {
        now.error_rate() > self.usual.error_rate().midpoint(1.0)
            || Count::errors(now).exceeds(self.so_far) >= 3.0 * PROOF
    }

    fn slow(&self, answers: &Answers) -> Count {
        Count { all: answers.ok, bad: answers.slower_than(self.slow_s) }
    }

    /// Whether answers are worse than chance would easily make them.
    pub(crate) fn suspects(&self, now: &Answers) -> bool {
        let (limit, _) = self.error_limits();
        (limit < 1.0 && Count::errors(now).above(limit) >= SUSPICION)
            || self.slow(now).above(0.5) >= SUSPICION
    }

    /// Compares all answers of a period with it. A request is slow if most of its successes are.
    pub fn compare(&self, now: &Answers, confidence: Confidence) -> Service {
        self.compare_by(now, confidence.evidence())
    }

    fn compare_by(&self, now: &Answers, needed: f64) -> Service {
        if now.ok == 0 {
            return match now.failed {
                0 => Service::TooFew,
                1..MIN_FAILURES => Service::Suspect,
                _ => Service::Failing,
            };
        }
        let test = |count: Count, (limit, unacceptable): (f64, f64), is_proven: bool, worse| match () {
            () if limit >= 1.0 => Service::AsGood,
            () if count.share() <= limit && -count.above(unacceptable) >= needed => Service::AsGood,
            () if count.share() <= limit => Service::TooFew,
            () if is_proven => worse,
            () => Service::Suspect,
        };
        let (errors, slow, limits) = (Count::errors(now), self.slow(now), self.error_limits());
        let is_failing = match self.usual.all() {
            0 => errors.above(limits.0) >= PROOF,
            _ => errors.above(limits.0) >= SUSPICION && errors.exceeds(self.so_far) >= PROOF,
        };
        // What is overdue may never be answered.
        let at_worst = Count { all: errors.all + now.overdue, bad: errors.bad + now.overdue };
        let of_errors = test(at_worst, limits, is_failing, Service::Failing);
        if self.slow_s.is_infinite() {
            return of_errors;
        }
        of_errors.max(test(slow, (0.5, 0.75), slow.above(0.5) >= PROOF, Service::Slow))
    }

    /// What is wrong with a request after this comparison; `None` if nothing is.
    fn describe(&self, name: &str, now: &Answers, service: Service, timeout: Duration) -> Option<Unsteady> {
        let shown = |latency_s: Option<f64>| time(latency_s.unwrap_or_default() * 1e3);
        let slow = || {
            let (median, usual) = (shown(now.quantile_s(0.5)), shown(self.usual.quantile_s(0.75)));
            format!("the median is {median}, and was at most {usual} without a fault")
        };
        let usual = (now.ok > 0 && self.usual.all() > 0)
            .then(|| format!(", and {} without a fault", percent(self.usual.error_rate())));
        let errors = format!(
            "{} ({} of the last {} requests{})",
            now.error,
            now.failed,
            now.all(),
            usual.unwrap_or_default()
        );
        let (state, detail) = match service {
            Service::AsGood => return None,
            Service::Slow => (State::Slow, slow()),
            Service::Failing if now.error_latency_s >= 0.5 * timeout.as_secs_f64() => {
                (State::Unanswered, errors)
            }
            Service::Failing => (State::Failing, errors),
            _ if now.all() == 0 => (State::Unknown, "no request has ended".to_owned()),
            _ if now.failed > 0 => (State::Unknown, errors),
            _ if self.slow(now).share() > 0.5 => (State::Unknown, slow()),
            _ => (State::Unknown, format!("{} answers are too few; raise the rate", now.all())),
        };
        Some(Unsteady {
            requests: now.all(),
            failed: now.failed,
            ..Unsteady::new(state, name, detail.trim())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{Service::*, *};

    pub(super) const NEVER: u64 = u64::MAX;

    /// Answers with this latency, of which every `nth` fails.
    pub(super) fn answers(count: u64, nth: u64, latency_ms: u64) -> Answers {
        let mut all = Answers::default();
        for number in 1..=count {
            all.add(if number % nth == 0 { Err("500") } else { Ok(()) }, Duration::from_millis(latency_ms));
        }
        all
    }

    pub(super) fn reference(usual: Answers) -> Reference {
        let text = "version = 1\nnode.command = ['n']\nclient.http.a.request = 'GET /'\nload.stages = [{ for = '1s', rate = 9 }]";
        Reference::of(usual, OperationId::own(0), &Scenario::parse(text, "a.toml").unwrap())
    }

    #[test]
    fn a_request_is_compared_with_its_own_errors_and_latency() {
        for (before, now, expected) in [
            (answers(44, NEVER, 10), answers(44, NEVER, 10), AsGood),
            (answers(44, NEVER, 10), answers(43, NEVER, 10), TooFew),
            (answers(44, NEVER, 10), answers(100, 5, 10), Failing),
            (answers(44, NEVER, 10), answers(10, 5, 10), Suspect),
            (answers(4, NEVER, 10), answers(100, 5, 10), Suspect),
            (answers(44, NEVER, 10), answers(100, 25, 10), AsGood),
            (answers(44, 5, 10), answers(100, 5, 10), AsGood),
            (answers(44, 5, 10), answers(200, 2, 10), Failing),
            (answers(44, NEVER, 10), answers(44, NEVER, 200), Slow),
            (answers(44, NEVER, 10), answers(44, NEVER, 90), AsGood),
            (answers(44, NEVER, 1), answers(44, NEVER, 40), AsGood),
            (answers(44, NEVER, 10), Answers { overdue: 9, ..answers(44, NEVER, 10) }, Suspect),
        ] {
            let found = reference(before.clone()).compare(&now, Confidence::High);
            assert_eq!(found, expected, "{before:?}\n{now:?}");
        }
    }

    #[test]
    fn many_answers_tell_more_errors_from_the_noise_of_a_reference() {
        let is_far_worse =
            |count| reference(answers(count, 8, 10)).is_far_better_than(&answers(count, 2, 10));
        assert_eq!([40, 2000].map(is_far_worse), [false, true]);
    }

    #[test]
    fn small_damage_adds_up() {
        let mut reference = reference(answers(44, NEVER, 10));
        reference.so_far = Count::errors(&answers(2000, 12, 10));
        assert_eq!(reference.compare(&answers(600, 6, 10), Confidence::High), Failing);
    }
}
