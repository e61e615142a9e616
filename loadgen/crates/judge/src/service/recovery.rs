//! Finds the period since a request has recovered from a fault.
//!
//! Errors during the grace period are no finding, so a period that looks bad begins again. But after a relapse, the next period
//! has to last twice as long as the one before it, or a failure that comes and goes would pass in its next good moment.

use super::{Answers, Confidence, DECIDING_S, MIN_FAILURES, Reference, Service};

/// The longest that a period has to last, s.
const MAX_NEEDED_S: f64 = 30.0;

/// The answers to a request since it last seemed to fail.
#[derive(Debug, Clone, Default)]
pub(super) struct Recovery {
    pub(super) answers: Answers,
    /// When the first and the latest success of those came, s.
    successes_s: Option<(f64, f64)>,
    /// The failures since that one.
    in_a_row: u64,
    /// For how long the period has to last, s.
    needed_s: f64,
    /// How many periods with successes came before it.
    relapses: u32,
}

impl Recovery {
    /// One that has to last at least this long.
    pub(super) fn lasting(needed_s: f64) -> Self {
        Self { needed_s, ..Self::default() }
    }

    /// Whether there has been no relapse.
    pub(super) fn is_first(&self) -> bool {
        self.relapses == 0
    }

    /// Begins a new period.
    pub(super) fn begin(&mut self) {
        (self.answers, self.successes_s, self.in_a_row) = Default::default();
    }

    /// Adds the answers that have come until now.
    pub(super) fn add(&mut self, new: &Answers, now_s: f64, reference: &Reference) {
        self.answers.extend(new);
        self.in_a_row = if new.ok > 0 { 0 } else { self.in_a_row + new.failed };
        let earlier_s = self.successes_s;
        if new.ok > 0 {
            self.successes_s = Some((earlier_s.map_or(now_s, |(first_s, _)| first_s), now_s));
        }
        let has_gap = |(_, latest_s)| now_s - latest_s >= DECIDING_S && self.is_stalling(reference);
        if self.successes_s.is_none_or(has_gap) || reference.suspects(&self.answers) {
            if let Some((first_s, latest_s)) = earlier_s {
                self.needed_s = self.needed_s.max((2.0 * (latest_s - first_s)).min(MAX_NEEDED_S));
                self.relapses += 1;
            }
            self.begin();
        }
    }

    /// Whether more of its latest answers have failed in a row than chance explains.
    pub(super) fn is_stalling(&self, reference: &Reference) -> bool {
        self.in_a_row >= MIN_FAILURES && reference.suspects(&Answers::counted(0, self.in_a_row))
    }

    /// Whether its period is as good as the reference, and long enough.
    pub(super) fn is_complete(&self, reference: &Reference, confidence: Confidence) -> bool {
        // Each period gives luck another try.
        let needed = match confidence {
            Confidence::Provisional if self.relapses > 0 => Confidence::Likely.evidence(),
            Confidence::High => confidence.evidence() + f64::from(self.relapses).ln_1p(),
            _ => confidence.evidence(),
        };
        self.successes_s.is_some_and(|(first_s, latest_s)| latest_s - first_s >= self.needed_s)
            && !self.is_stalling(reference)
            && reference.compare_by(&self.answers, needed) == Service::AsGood
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::tests::{NEVER, answers, reference},
        *,
    };

    /// A character for each second, in which 20 requests succeed (`.`) or fail (`x`). Returns when it counts as recovered.
    fn recovered(seconds: &str) -> String {
        let (reference, mut recovery) = (reference(answers(44, NEVER, 10)), Recovery::default());
        let marks = seconds.chars().zip(0..).map(|(second, now_s)| {
            recovery.add(
                &answers(20, if second == 'x' { 1 } else { NEVER }, 10),
                f64::from(now_s),
                &reference,
            );
            if recovery.is_complete(&reference, Confidence::Provisional) { '+' } else { '-' }
        });
        marks.collect()
    }

    #[test]
    fn after_a_relapse_a_request_has_to_work_for_twice_as_long() {
        assert_eq!(recovered("xxx.."), "---++");
        assert_eq!(recovered("x....x....x....x"), "-++++-----------");
        assert_eq!(recovered("x....x........"), "-++++-------++");
    }
}
