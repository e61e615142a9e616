//! The rules and figures of earlier releases. A run keeps the verdict that its own release gave it, so do not correct them.

mod first;
mod gaps;
mod second;

use evaluation_check::CheckReport;
use evaluation_run::{Release, RunDirectory};
use loadgen_scenario::FailoverFigure;

pub use self::gaps::{Gaps, gaps};
use crate::{
    failover::Failover,
    findings::{Edition, find_by},
    limit::{self, LimitReport},
    verdict,
};

/// The field `elect_ms`: the upper bound, but in such a run the lower one. Infinite if nobody was elected.
pub fn elect_ms(run: &RunDirectory, fault: &Failover) -> Option<f64> {
    let earlier = fault.elect_ms().filter(|_| run.has_first_definitions());
    earlier.map(|(least, _)| least).or(fault.figure(FailoverFigure::Elect))
}

/// The limits by the rules of the release that made the run; `None` if it had today's.
pub(crate) fn limits(run: &RunDirectory, failovers: &[Failover]) -> Option<Vec<LimitReport>> {
    Some(match run.release()? {
        Release::First => first::limits(run, failovers),
        Release::Second => second::limits(run),
    })
}

/// What readers have to know about the verdict of a run that is judged by earlier rules.
pub fn note(run: &RunDirectory, failovers: &[Failover], checks: &[CheckReport]) -> Option<String> {
    let rules = match run.release()? {
        Release::First => first::RULES,
        Release::Second => second::RULES,
    };
    let today =
        verdict::judge(&find_by(Edition::Current, run, failovers, checks, &limit::evaluate(run, failovers)));
    let today = today.reasons.first().map_or_else(String::new, |reason| {
        format!(". By today's rules, the verdict would be {}: {reason}", today.verdict.name())
    });
    Some(format!("the run is judged by the rules of the release that made it, {rules}{today}"))
}
