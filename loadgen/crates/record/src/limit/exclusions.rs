//! What stalls of the machine do to the verdict about a limit. Pure.

use loadgen_scenario::{Comparison, Limit, Metric, OutcomeKind};

use super::{LATEST_MS, LimitReport, Measured, Stalls};
use crate::quantity::{percent, time};

/// If stalls take more of the measured time, a limit that excludes them is undecided. A program that does
/// nothing but write and sync large files stalls a disk for about 85 % of the time.
pub const MAX_STALLED_SHARE: f64 = 0.95;
/// The same for a limit that unanswered requests break. The more time is left out, the likelier it hides a real outage.
const MAX_SHARE_FOR_LOSSES: f64 = 0.25;

/// The stalls of a run as a limit is measured without them: none, all, and also competition for the CPU and pauses of
/// the load generator.
#[derive(Debug)]
pub struct Exclusions([Stalls; Self::COUNT]);

impl Exclusions {
    /// How many ways there are to measure a limit.
    pub const COUNT: usize = 3;

    /// What the limits of a run with these stalls are judged without.
    pub fn of(stalls: &Stalls) -> Self {
        Self([stalls.cleared(), stalls.clone(), stalls.with_doubts()])
    }

    /// Judges a limit. `measure` finds its value without some stalls. It also gets their number, to cache by.
    ///
    /// A limit with the scope `unstalled` is judged without stalls. Any other is undecided if only stalls break it. So
    /// is one that is met without the delays from competition for the CPU and from the load generator.
    pub fn judge(
        &self,
        limit: &Limit,
        ended_early: bool,
        measure: impl Fn(usize, &Stalls) -> Measured,
    ) -> LimitReport {
        let report = |place: usize| measure(place, &self.0[place]).report(limit, ended_early);
        let stalls = &self.0[1];
        let left_out = format!("{} of machine stalls", time(stalls.excluded_s() * 1e3));
        let mut judged = report(0);
        let was_decided = !judged.undecided;
        if stalls.is_empty() {
            // There is nothing to leave out.
        } else if limit.excludes_stalls {
            let had_samples = judged.samples > 0;
            let has_losses = !judged.holds && matches!(limit.metric, Metric::OkRatio | Metric::Count(_));
            let most =
                if has_losses && !stalls.excuses_any_loss { MAX_SHARE_FOR_LOSSES } else { MAX_STALLED_SHARE };
            judged = report(1);
            judged.shown.push_str(&format!(", without {left_out}"));
            if judged.holds && stalls.share() > most {
                let (share, most) = (percent(stalls.share()), percent(most));
                judged
                    .shown
                    .push_str(&format!("; that is {share} of the load, and at most {most} may be excluded"));
                (judged.holds, judged.undecided) = (false, true);
            }
            judged.undecided |= judged.samples == 0 && had_samples;
        } else if !judged.holds && judged.samples > 0 && delays_can_break(limit, judged.value) {
            let rest = report(1);
            if rest.holds || (!judged.undecided && (rest.undecided || rest.samples == 0)) {
                judged.undecided = true;
                let excuse =
                    format!(", but only while the machine stalled: {} without {left_out}", rest.shown);
                judged.shown.push_str(&excuse);
            }
        }
        let is_contended = matches!(limit.metric, Metric::Latency { .. }) && stalls.has_contention();
        let pause_ms = stalls.longest_pause_ms();
        let paused = format!("the load generator was up to {} late itself", time(pause_ms));
        let is_broken = !judged.holds && !judged.undecided;
        if is_broken && (is_contended || pause_ms > 0.0) && delays_can_break(limit, judged.value) {
            let rest = report(2);
            let is_open = rest.undecided || (rest.samples == 0 && judged.samples > 0);
            if rest.holds || (pause_ms > 0.0 && is_open) {
                let causes = [
                    is_contended.then_some("other programs competed for the CPU"),
                    (pause_ms > 0.0).then_some(paused.as_str()),
                ];
                let causes: Vec<&str> = causes.into_iter().flatten().collect();
                judged.undecided = true;
                judged.shown.push_str(&format!(", but {}", causes.join(", and ")));
            }
        } else if was_decided && judged.undecided && pause_ms > LATEST_MS {
            judged.shown.push_str(&format!("; {paused}"));
        }
        judged
    }
}

/// Delays cause neither too many successes nor too few failures, although leaving out operations may satisfy such a limit.
pub fn delays_can_break(limit: &Limit, value: Option<f64>) -> bool {
    let more_is_better = matches!(limit.metric, Metric::Count(OutcomeKind::Ok) | Metric::OkRatio);
    match limit.comparison {
        Comparison::Less | Comparison::AtMost => !more_is_better,
        Comparison::AtLeast | Comparison::Greater => more_is_better,
        Comparison::Equal => {
            value.is_none_or(|value| value == limit.value || (value < limit.value) == more_is_better)
        }
    }
}
