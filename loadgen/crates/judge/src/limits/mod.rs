//! Compares measured values with limits.

mod exclusions;

use loadgen_record::{
    limit::{LimitReport, Measured, Range},
    quantity::{duration, time},
};
use loadgen_scenario::{Comparison, Limit, Metric};

pub use self::exclusions::{Exclusions, MAX_STALLED_SHARE};

/// The bounds of a bin of a histogram differ by at most this factor.
const BIN_RATIO: f64 = 1.001;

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

/// Judges a limit by its value. A run that `ended_early` has not shown that there was nothing to measure.
pub fn compare(limit: &Limit, measured: Measured, ended_early: bool) -> LimitReport {
    let (holds, undecided, value, shown, samples) = match measured {
        Measured::Nothing(why) => (false, ended_early, None, format!("no samples: {why}"), 0),
        Measured::Undecided(why) => (false, true, None, why, 0),
        Measured::Between { value, mut shown, samples } => {
            let (holds, may_hold) = decide(limit, value);
            let is_close = !holds && limit.metric.is_time() && time(value.least) == time(limit.value);
            let is_one_bin = matches!(limit.metric, Metric::Latency { .. })
                && value.least < value.most
                && value.most <= value.least * BIN_RATIO;
            // Otherwise, the message would say that 50 ms exceeds 50 ms.
            if is_one_bin && (is_close || (value.least..=value.most).contains(&limit.value)) {
                shown += &format!(", between {} and {}", duration(value.least), duration(value.most));
            } else if is_close {
                shown += &format!(", exactly {}", duration(value.least));
            }
            if may_hold && !decide(limit, Range { own: value.least, ..value }).1 {
                shown += &format!(", or {} if the load generator had not been late itself", time(value.own));
            }
            (holds, !holds && may_hold, Some(value.least).filter(|value| value.is_finite()), shown, samples)
        }
    };
    LimitReport { text: limit.text.clone(), implied: None, holds, undecided, value, shown, samples }
}
