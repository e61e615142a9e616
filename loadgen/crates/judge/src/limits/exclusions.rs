//! Measures a limit with and without the stalls of the machine.

use loadgen_record::{
    limit::{LimitReport, Measured, Stalls},
    quantity::{percent, time},
};
use loadgen_scenario::{Limit, Metric};

use super::compare;
use crate::excuses::{self, Delayed};

/// If stalls take more of the measured time, a limit that excludes them is undecided. A program that does
/// nothing but write and sync large files stalls a disk for about 85 % of the time.
pub const MAX_STALLED_SHARE: f64 = 0.95;
/// The same for a limit that unanswered requests break. The more time is left out, the likelier it hides a real outage.
const MAX_SHARE_FOR_LOSSES: f64 = 0.25;

/// The stalls of a run as a limit is measured without them: none, all, and also the pauses of the load generator.
#[derive(Debug)]
pub struct Exclusions([Stalls; Self::COUNT]);

impl Exclusions {
    /// How many ways there are to measure a limit.
    pub const COUNT: usize = 3;

    /// What the limits of a run with these stalls are judged without.
    pub fn of(stalls: &Stalls) -> Self {
        Self([Stalls::default(), stalls.clone(), stalls.with_pauses()])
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
        let report = |place: usize| compare(limit, measure(place, &self.0[place]), ended_early);
        let stalls = &self.0[1];
        let mut judged = report(0);
        if limit.excludes_stalls && !stalls.is_empty() {
            let had_samples = judged.samples > 0;
            let has_losses = !judged.holds && matches!(limit.metric, Metric::SuccessRate | Metric::Count(_));
            let most = if has_losses { MAX_SHARE_FOR_LOSSES } else { MAX_STALLED_SHARE };
            judged = report(1);
            judged.shown += &format!(", without {} of machine stalls", time(stalls.excluded_s() * 1e3));
            if judged.holds && stalls.share() > most {
                let (share, most) = (percent(stalls.share()), percent(most));
                judged.shown += &format!("; that is {share} of the load, and at most {most} may be excluded");
                (judged.holds, judged.undecided) = (false, true);
            }
            judged.undecided |= judged.samples == 0 && had_samples;
        }
        let delayed = Delayed {
            limit,
            judged: &judged,
            stalls,
            without_stalls: &|| report(1),
            without_delays: &|| report(2),
        };
        let doubt = excuses::for_delayed(&delayed);
        judged.undecided |= doubt.is_some();
        judged.shown.extend(doubt);
        judged
    }
}
