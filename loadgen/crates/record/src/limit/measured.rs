//! The measured value for a limit, and whether the limit holds.

use loadgen_scenario::{Comparison, Limit, Metric};

use super::LimitReport;
use crate::quantity::{duration, time};

/// The bounds of a bin of a histogram differ by at most this factor.
const BIN_RATIO: f64 = 1.001;

/// The measured value for one limit.
#[derive(Debug)]
pub enum Measured {
    /// There was nothing to measure. Contains the reason.
    Nothing(String),
    /// There was no time to observe it. Contains the reason.
    Undecided(String),
    /// It was measured.
    Between {
        /// The value: milliseconds for times, otherwise counts and ratios.
        value: Range,
        /// The value in words.
        shown: String,
        /// How many operations or faults it was taken from.
        samples: u64,
    },
}

/// The range of a value; usually both ends are equal. Infinite means that it did not end.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Range {
    /// The lowest possible value.
    pub least: f64,
    /// The highest possible value.
    pub most: f64,
    /// The value without the delay of the load generator, for which the cluster is not responsible.
    pub own: f64,
}

impl Range {
    /// A value that is known exactly.
    pub fn of(value: f64) -> Self {
        Self::between(value, value)
    }

    /// A value between two others.
    pub fn between(least: f64, most: f64) -> Self {
        Self { least, most, own: least }
    }

    /// A time that was measured while operations were sent up to `late_ms` late.
    pub fn sent_late(self, late_ms: f64) -> Self {
        Self { own: (self.least - late_ms).max(0.0).min(self.least), ..self }
    }

    /// Whether a limit is exceeded by no more than the delay of the load generator.
    fn is_forgiven(&self, limit: &Limit) -> bool {
        let may_hold = |range: Self| decide(limit, range).1;
        may_hold(*self) && !may_hold(Self { own: self.least, ..*self })
    }
}

impl Measured {
    /// A value that is known exactly.
    pub fn value(value: f64, shown: String, samples: u64) -> Self {
        Self::Between { value: Range::of(value), shown, samples }
    }

    /// Judges the limit. A run that `ended_early` has not shown that there was nothing to measure.
    pub fn report(self, limit: &Limit, ended_early: bool) -> LimitReport {
        let (holds, undecided, value, shown, samples) = match self {
            Self::Nothing(why) => (false, ended_early, None, format!("no samples: {why}"), 0),
            Self::Undecided(why) => (false, true, None, why, 0),
            Self::Between { value, mut shown, samples } => {
                let (holds, may_hold) = decide(limit, value);
                let is_close = !holds && limit.metric.is_time() && time(value.least) == time(limit.value);
                let is_one_bin = matches!(limit.metric, Metric::Latency { .. })
                    && value.least < value.most
                    && value.most <= value.least * BIN_RATIO;
                // Otherwise, the message would say that 50 ms exceeds 50 ms.
                if is_one_bin && (is_close || (value.least..=value.most).contains(&limit.value)) {
                    shown.push_str(&format!(
                        ", between {} and {}",
                        duration(value.least),
                        duration(value.most)
                    ));
                } else if is_close {
                    shown.push_str(&format!(", exactly {}", duration(value.least)));
                }
                if value.is_forgiven(limit) {
                    let own = time(value.own);
                    shown.push_str(&format!(", or {own} if the load generator had not been late itself"));
                }
                (
                    holds,
                    !holds && may_hold,
                    Some(value.least).filter(|value| value.is_finite()),
                    shown,
                    samples,
                )
            }
        };
        LimitReport { text: limit.text.clone(), implied: None, holds, undecided, value, shown, samples }
    }
}

/// Decides whether a limit holds for the whole range of a value, and whether for any part of it.
pub fn decide(limit: &Limit, Range { least, most, own }: Range) -> (bool, bool) {
    let [own_holds, least_holds, most_holds] =
        [own, least, most].map(|value| limit.comparison.holds(value, limit.value));
    let holds = least_holds && most_holds;
    match limit.comparison {
        Comparison::Equal => (holds, (own..=most).contains(&limit.value)),
        _ => (holds, own_holds || least_holds || most_holds),
    }
}
