//! The comparison of one metric, and its words.

use evaluation_analysis::inference::Estimate;
use loadgen_record::quantity::percent;

use crate::runs::Metric;

/// A worse figure is doubted if chance explains it less often than this.
pub(super) const DOUBTED_P: f64 = 0.05;

/// The result for one metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Finding {
    /// It is not worse than its limit.
    Holds,
    /// It is worse, beyond the limit and beyond chance.
    Regressed,
    /// The runs do not show whether it is worse.
    Undecided,
}

impl Finding {
    /// The name used in reports.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Holds => "holds",
            Self::Regressed => "regressed",
            Self::Undecided => "undecided",
        }
    }
}

/// One metric of all pairs.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Row {
    /// The metric that was compared.
    pub(crate) metric: Metric,
    /// The median of the base's runs, or a quantile of all their measurements.
    pub(crate) base: f64,
    /// The same for the head.
    pub(crate) head: f64,
    /// How much worse the head is.
    pub(crate) worse: Estimate,
    /// How much worse it may be: 0.05 is 5 %.
    pub(crate) limit: f64,
    /// Whether the metric regressed, given the estimate and the limit.
    pub(crate) finding: Finding,
}

impl Row {
    /// How far the estimate is beyond the limit, as the logarithm of a ratio; below 0 if it is within.
    pub(super) fn excess(&self) -> f64 {
        self.worse.value - self.metric.worsening_by(self.limit)
    }

    /// Whether it is undecided, and hints at a regression.
    pub(super) fn is_suspect(&self) -> bool {
        let may_double = self.worse.high > std::f64::consts::LN_2;
        self.finding == Finding::Undecided && (self.excess() > 0.0 || self.worse.p < DOUBTED_P || may_double)
    }

    /// The estimate with its interval: `+9.4 % (+7.0 to +12.1 %)`.
    pub(crate) fn change(&self) -> String {
        let Estimate { value, low, high, .. } = self.worse;
        let has_bounds = [low, high].map(f64::is_finite);
        let [value, low, high] = [value, low, high].map(|value| self.metric.share_of(value) * 100.0);
        // Any increase of an exact count is a regression, so it must not be rounded to zero.
        let is_visible = |digits: &usize| low * 10_f64.powi(*digits as i32) > 0.5;
        let digits = (1..=6).find(is_visible).unwrap_or(1);
        match has_bounds {
            _ if !value.is_finite() => "an unknown amount".to_owned(),
            [true, true] => format!("{value:+.digits$} % ({low:+.digits$} to {high:+.digits$} %)"),
            [true, false] => format!("{value:+.digits$} % ({low:+.digits$} % or more)"),
            _ => format!("{value:+.digits$} % (no interval)"),
        }
    }

    /// `get.p50 is worse by +9.4 % (+7.0 to +12.1 %); the limit is 5 %`.
    pub(super) fn sentence(&self) -> String {
        let verb = if self.finding == Finding::Regressed { "is" } else { "may be" };
        format!("{} {verb} worse by {}; the limit is {}", self.metric, self.change(), percent(self.limit))
    }
}
