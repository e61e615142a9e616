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
pub mod doubt;
mod finding;
mod limits;
mod members;
mod outage;
mod plan;
pub mod properties;
mod trials;

use evaluation_check::CheckReport;
use evaluation_run::RunDirectory;
use loadgen_scenario::Implied;

pub use self::finding::{Doubt, Finding, Kind, Member, Rule, Variant};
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
        findings.extend(trials::unsteady(run, failovers));
        findings.extend(members::leaks(run));
        findings.extend(properties::find(run, failovers));
    }
    findings.extend(checks::undecided(run, checks));
    findings.extend(limits.iter().filter_map(|limit| limits::not_met(run, failovers, limit)));
    if edition >= Edition::Current {
        limits::name_the_error(run, &mut findings);
        findings.sort_by_key(|finding| finding.kind);
        for finding in &mut findings {
            finding.doubt = doubt::of(run, failovers, finding);
        }
    }
    for finding in &mut findings {
        members::add_cause(run, failovers, finding);
        trials::attribute(run, finding);
    }
    // A crash explains why the run is not complete.
    if !findings.iter().any(|finding| finding.kind == Kind::Crash && finding.is_failure()) {
        findings.extend(plan::incomplete(run));
    }
    findings.extend(
        plan::ineffective_faults(run).chain(plan::no_requests(run)).chain(plan::not_injected(run, failovers)),
    );
    // Failures keep their order. A doubtful one ranks with what could not be decided.
    findings.sort_by_key(|finding| match finding.doubt {
        _ if finding.is_failure() => None,
        Some(_) => Some(Kind::Undecided),
        None => Some(finding.kind),
    });
    findings
}

#[cfg(test)]
mod tests;
