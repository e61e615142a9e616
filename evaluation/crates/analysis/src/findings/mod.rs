//! Finds every reason why a run does not pass. A pass requires, of Veil and of any other system:
//!
//! 1. Every answer is right, and every rule of the user's holds.
//! 2. Every node is back after the last heal, and none has crashed.
//! 3. There is no outage without a fault.
//! 4. Nothing leaks.
//! 5. Every limit is met.
//! 6. The run has carried out its scenario, and has seen enough to decide all that.

pub mod checks;
mod consequence;
mod finding;
mod limits;
mod members;
mod outage;
mod plan;
mod properties;

use evaluation_check::CheckReport;
use evaluation_run::RunDirectory;
use loadgen_record::evidence::{
    ABSOLUTE_WAITS,
    finding::{ACCEPTED, UNSHIFTED_TIMERS, UNWATCHED},
};
use loadgen_record::properties::Modality;
use loadgen_scenario::{Implied, fault::DropConnections};

pub use self::finding::{Finding, Kind, Member, Rule, Variant};
use crate::{failover::Failover, limit::LimitReport};

/// The rules that apply. A run keeps those of the release that recorded it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Edition {
    /// Checks and limits.
    Checks,
    /// Nodes must also start again.
    Restarts,
    /// All of them.
    Current,
}

impl Edition {
    pub(crate) fn of(run: &RunDirectory) -> Self {
        match run.release() {
            Some(_) => Self::Checks,
            None if run.has_earlier_rules => Self::Restarts,
            None => Self::Current,
        }
    }
}

/// All findings of a run, the most serious first.
pub fn find(
    run: &RunDirectory,
    failovers: &[Failover],
    checks: &[CheckReport],
    limits: &[LimitReport],
) -> Vec<Finding> {
    find_by(Edition::of(run), run, failovers, checks, limits)
}

/// The same by these rules.
pub(crate) fn find_by(
    edition: Edition,
    run: &RunDirectory,
    failovers: &[Failover],
    checks: &[CheckReport],
    limits: &[LimitReport],
) -> Vec<Finding> {
    let mut findings = checks::violations(run, failovers, checks);
    if edition >= Edition::Restarts {
        findings.extend(members::not_started(run));
    }
    if edition >= Edition::Current {
        findings.extend(members::not_back(run));
        // A scenario that overloads or breaks the system on purpose turns this off.
        if run.scenario.pass.implied.contains(&Implied::Recovered) {
            findings.extend(outage::longest(run, failovers));
        }
        findings.extend(members::leaks(run));
        findings.extend(properties::find(run, failovers));
    }
    findings.extend(checks::undecided(run, checks));
    findings.extend(limits.iter().filter_map(|limit| limits::not_met(run, failovers, limit)));
    if edition >= Edition::Current {
        limits::name_the_error(run, &mut findings);
        findings.sort_by_key(|finding| finding.kind);
        for finding in &mut findings {
            finding.excuse =
                side_effect(run, failovers, finding).or_else(|| dead_connections(run, failovers, finding));
        }
    }
    findings.iter_mut().for_each(|finding| members::add_cause(run, failovers, finding));
    // A crash explains why the run is not complete.
    if !findings.iter().any(|finding| finding.kind == Kind::Crash && finding.is_failure()) {
        findings.extend(plan::incomplete(run));
    }
    findings.extend(
        plan::ineffective_faults(run).chain(plan::no_requests(run)).chain(plan::not_injected(run, failovers)),
    );
    // Failures keep their order. An excused one ranks with what could not be decided.
    findings.sort_by_key(|finding| match finding.excuse {
        _ if finding.is_failure() => None,
        Some(_) => Some(Kind::Undecided),
        None => Some(finding.kind),
    });
    findings
}

/// Only a timeout reveals a connection that was dropped silently, and the load may have ended before that.
fn dead_connections(run: &RunDirectory, failovers: &[Failover], finding: &Finding) -> Option<String> {
    const TIMEOUT_S: f64 = 60.0;
    let is_implied = matches!(finding.rule, Rule::Limit { implied: Some(_), .. } | Rule::NoOutage);
    let until_s = finding.span_s.filter(|_| finding.kind == Kind::Outage).map_or(run.end_s(), |span| span.1);
    let is_cause = |fault: &&Failover| {
        let drop =
            run.scenario.faults.get(fault.index).and_then(|fault| fault.kind.downcast::<DropConnections>());
        drop.is_some_and(|drop| !drop.reset) && (0.0..TIMEOUT_S).contains(&(until_s - fault.asked_s))
    };
    let fault = failovers.iter().find(is_cause).filter(|_| is_implied && finding.is_failure())?;
    Some(format!("fault {} left dead connections, which may take {TIMEOUT_S} s to time out", fault.index))
}

/// What a healed fault has left behind that may explain a finding.
fn side_effect(run: &RunDirectory, failovers: &[Failover], finding: &Finding) -> Option<String> {
    // The user's rules have the excuses of what they resemble. One that does not hold in time may only be late.
    let kind = match finding.rule {
        Rule::Property(_, Modality::Eventually) if finding.is_failure() => Kind::NotRecovered,
        _ if finding.kind == Kind::CommandFailed => Kind::NotRecovered,
        _ if finding.kind == Kind::LogMatch => Kind::Crash,
        _ => finding.kind,
    };
    let earlier =
        failovers.iter().filter(|fault| finding.span_s.is_none_or(|(from_s, _)| fault.asked_s <= from_s));
    earlier.flat_map(|fault| run.evidence.of(fault.index)).find_map(|row| {
        let is_same_member = finding.members.iter().any(|member| member.id == row.node);
        let what = match (row.what.as_str(), kind) {
            (ACCEPTED, Kind::Crash | Kind::NotRecovered) if is_same_member => "damaged files",
            (ABSOLUTE_WAITS, Kind::Outage | Kind::NotRecovered | Kind::Unavailable)
                if finding.rule != Rule::Restarts =>
            {
                "threads that wait for a time of the shifted clock"
            }
            (UNSHIFTED_TIMERS | UNWATCHED, Kind::Crash) if !is_same_member => return None,
            (UNSHIFTED_TIMERS, Kind::Crash | Kind::Outage | Kind::NotRecovered | Kind::Unavailable) => {
                "timers that ignore the shifted clock"
            }
            (UNWATCHED, Kind::WrongAnswer | Kind::Diverged | Kind::Crash | Kind::NotRecovered) => {
                "a disk that ignored sync_file_range, because its processes could not be traced"
            }
            _ => return None,
        };
        Some(format!("fault {} left {} with {what}", row.fault, row.name))
    })
}

#[cfg(test)]
mod tests;
