//! The knee: the highest offered load that throughput keeps up with, over all runs. It is always one of the offered rates.

use std::fmt;

use loadgen_record::quantity::rate;

use crate::load::Step;

/// A system keeps up with a load if its throughput is this share of it.
pub(crate) const KEEPS_UP: f64 = 0.95;

/// The two offered rates between which a system stops keeping up, requests per second.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Knee {
    /// The highest that it kept up with; `None` if it kept up with none.
    pub kept: Option<f64>,
    /// The next one above; `None` if no higher one was offered.
    pub missed: Option<f64>,
}

impl Knee {
    /// The knee of the steps of one run, or of several runs of a scenario. For each rate, the median step decides. `None`
    /// unless there are several rates.
    pub fn of<'a>(steps: impl IntoIterator<Item = &'a Step>) -> Option<Self> {
        let mut steps = Vec::from_iter(steps.into_iter().filter(|step| !step.is_brief()));
        steps.sort_by(|a, b| a.arrivals.total_cmp(&b.arrivals));
        let rates = steps.chunk_by(|a, b| a.arrivals == b.arrivals);
        Self::of_rates(
            rates.map(|steps| (median(steps, |step| step.rate), median(steps, |step| step.kept_up))),
        )
    }

    /// The same for offered rates, each with the share of it that the throughput was.
    pub fn of_rates(rates: impl IntoIterator<Item = (f64, f64)>) -> Option<Self> {
        let rates = Vec::from_iter(rates);
        let kept =
            rates.iter().filter(|(_, share)| *share >= KEEPS_UP).map(|(rate, _)| *rate).reduce(f64::max);
        let above = rates.iter().map(|(rate, _)| *rate).filter(|rate| Some(*rate) > kept);
        (rates.len() > 1).then(|| Self { kept, missed: above.reduce(f64::min) })
    }

    /// Whether the system kept up with the highest rate, so that its real knee may be anywhere above.
    pub fn is_at_least(&self) -> bool {
        self.missed.is_none()
    }
}

/// `4,000/s`, `at least 16,000/s` or `below 10/s`.
impl fmt::Display for Knee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.kept, self.missed) {
            (Some(kept), Some(_)) => f.write_str(&rate(kept)),
            (Some(kept), None) => write!(f, "at least {}", rate(kept)),
            (None, missed) => write!(f, "below {}", rate(missed.unwrap_or_default())),
        }
    }
}

/// There must be a step.
fn median(steps: &[&Step], of: fn(&Step) -> f64) -> f64 {
    let mut values = Vec::from_iter(steps.iter().map(|step| of(step)));
    values.sort_by(f64::total_cmp);
    f64::midpoint(values[(values.len() - 1) / 2], values[values.len() / 2])
}
