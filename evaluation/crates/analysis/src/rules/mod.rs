//! What a pass requires, of Veil and of any other system:
//!
//! 1. Every answer is right.
//! 2. Every node is back after the last heal, and none has crashed.
//! 3. There is no outage without a fault.
//! 4. Nothing leaks.
//! 5. Every limit is met.

mod outage;

use evaluation_check::{CheckReport, CheckResult};
use evaluation_run::RunDirectory;
use loadgen_record::{Manifest, problems::Symptom};
use loadgen_scenario::{HistoryCheck, Implied};

use crate::{failover::Failover, limit::LimitReport};

/// The ways to fail, the most serious first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A check found a violation.
    WrongAnswer {
        /// The check that found it.
        check: HistoryCheck,
        /// The name of the first anomaly, such as `lost`, or else that of the check.
        anomaly: String,
    },
    /// A node exited, and no fault explains that.
    Crash,
    /// The nodes disagree after the last heal.
    Diverged,
    /// Almost nothing was answered, although there was no fault.
    Outage,
    /// A node or the service did not come back.
    NotRecovered,
    /// A node's use of a resource grows without bound.
    Leak,
    /// A limit of the scenario is not met.
    Limit,
    /// Too little was answered, which faults may explain.
    Unavailable,
}

impl Kind {
    /// Its name for people.
    pub fn name(&self) -> &str {
        match self {
            Self::WrongAnswer { anomaly, .. } => anomaly,
            Self::Crash => "crash",
            Self::Diverged => "diverged",
            Self::Outage => "outage without a fault",
            Self::NotRecovered => "not recovered",
            Self::Leak => "leak",
            Self::Limit => "limit",
            Self::Unavailable => "unavailable",
        }
    }
}

/// A reason why a run fails.
#[derive(Debug, Clone, PartialEq)]
pub struct Finding {
    /// Which rule is broken.
    pub kind: Kind,
    /// What was seen.
    pub text: String,
    /// The node, if it concerns one.
    pub node: Option<u64>,
    /// When it began and ended, s, if that is known.
    pub span_s: Option<(f64, f64)>,
}

impl Finding {
    fn new(kind: Kind, node: Option<u64>, text: String) -> Self {
        Self { kind, text, node, span_s: None }
    }
}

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

/// Returns the findings, the most serious first, and the texts of those that the test itself may have caused.
pub(crate) fn apply(
    edition: Edition,
    run: &RunDirectory,
    failovers: &[Failover],
    checks: &[CheckReport],
    limits: &[LimitReport],
) -> (Vec<Finding>, Vec<String>) {
    let mut findings = Vec::new();
    for check in checks {
        if let CheckResult::Fail { examples, .. } = &check.result {
            let text = crate::anomalies::headline(run, failovers, check);
            findings.push(Finding::new(violation(check.check, examples), None, text));
        }
    }
    if edition >= Edition::Restarts {
        findings.extend(run.manifest.failed_restarts().into_iter().map(|node| {
            let text = format!("{} did not start again", run.evidence.name(node));
            Finding::new(Kind::NotRecovered, Some(node), text)
        }));
    }
    let broken = limits.iter().filter_map(broken_limit);
    if edition < Edition::Current {
        findings.extend(broken);
        return (findings, Vec::new());
    }
    findings.extend(nodes_not_back(run));
    // A scenario that overloads or breaks the system on purpose turns this off.
    if run.scenario.pass.implied.contains(&Implied::Recovered) {
        findings.extend(outage::longest(run, failovers).map(|outage| Finding {
            span_s: Some((outage.from_s, outage.to_s)),
            ..Finding::new(Kind::Outage, None, outage.describe(run))
        }));
    }
    findings.extend(crate::growth::leaks(run).into_iter().map(|text| Finding::new(Kind::Leak, None, text)));
    findings.extend(broken);
    name_the_error(run, &mut findings);
    findings.sort_by(|a, b| a.kind.cmp(&b.kind));
    let mut doubts = Vec::new();
    findings.retain(|finding| {
        let Some(why) = side_effect(run, failovers, finding) else { return true };
        doubts.push(format!("{}, but {why}", finding.text));
        false
    });
    (findings, doubts)
}

fn violation(check: HistoryCheck, examples: &[String]) -> Kind {
    let named = examples.first().and_then(|example| example.split_once(':'));
    match (check, named) {
        (HistoryCheck::Converged, _) => Kind::Diverged,
        (HistoryCheck::Consistency, Some((anomaly, _))) => {
            Kind::WrongAnswer { check, anomaly: anomaly.to_owned() }
        }
        _ => Kind::WrongAnswer { check, anomaly: check.name().to_owned() },
    }
}

fn broken_limit(limit: &LimitReport) -> Option<Finding> {
    let kind = match limit.implied {
        _ if limit.holds || limit.undecided => return None,
        Some(Implied::WholeHistory | Implied::InTime) => return None,
        Some(Implied::EveryStage | Implied::HalfAnswered) => Kind::Unavailable,
        Some(Implied::Recovered) => Kind::NotRecovered,
        None => Kind::Limit,
    };
    Some(Finding::new(kind, None, format!("limit {:?} is not met: {}", limit.text, limit.shown)))
}

/// In a load test without faults, the error says more than the implied limits that it breaks.
fn name_the_error(run: &RunDirectory, findings: &mut Vec<Finding>) {
    let has_names = run.scenario.cluster.custom.as_ref().is_some_and(|custom| custom.client.named.is_some());
    let is_implied = |finding: &Finding| {
        finding.node.is_none() && matches!(finding.kind, Kind::Unavailable | Kind::NotRecovered)
    };
    let Some(error) = run.history.errors.first().filter(|_| has_names && run.scenario.faults.is_empty())
    else {
        return;
    };
    if findings.iter().any(is_implied) {
        findings.retain(|finding| !is_implied(finding));
        let name = run.scenario.operation_name(error.operation);
        let text = format!("too many requests failed, {} of {name} with: {}", error.count, error.example);
        findings.push(Finding::new(Kind::Unavailable, None, text));
    }
}

fn nodes_not_back(run: &RunDirectory) -> Vec<Finding> {
    let recorded = run.problems.iter().map(|problem| (problem.node, problem.symptom, &problem.detail));
    // Somebody else may have stopped a node of an existing cluster.
    let is_own = run.manifest.driver != Manifest::EXISTING;
    let readback = run.readback.iter().filter(|readback| is_own && !readback.needs_operator());
    let silent = readback.flat_map(|readback| &readback.silent);
    let silent = silent.map(|(node, why)| (Some(*node), Symptom::NotServing, why));
    let failed_restarts = run.manifest.failed_restarts();
    let findings = recorded.chain(silent).filter_map(|(node, symptom, detail)| {
        let name = node.map_or_else(|| "a process".to_owned(), |node| run.evidence.name(node));
        let (kind, text) = match symptom {
            _ if node.is_some_and(|node| failed_restarts.contains(&node)) => return None,
            Symptom::Crashed => {
                let said = detail.strip_prefix(&format!("{name} exited unexpectedly: ")).unwrap_or(detail);
                (Kind::Crash, format!("{name} crashed: {said}"))
            }
            // A fault may not have been healed.
            _ if !run.manifest.complete => return None,
            Symptom::NotServing if node.is_none() => (Kind::NotRecovered, detail.clone()),
            Symptom::NotServing => (Kind::NotRecovered, format!("{name} no longer serves: {detail}")),
            Symptom::Diverged => (Kind::Diverged, format!("the replicas diverged: {detail}")),
        };
        Some(Finding::new(kind, node, text))
    });
    findings.collect()
}

/// What a healed fault has left behind that may explain a finding. Nothing explains a wrong answer.
fn side_effect(run: &RunDirectory, failovers: &[Failover], finding: &Finding) -> Option<String> {
    let is_failed_restart = finding.node.is_some_and(|node| run.manifest.failed_restarts().contains(&node));
    let earlier =
        failovers.iter().filter(|fault| finding.span_s.is_none_or(|(from_s, _)| fault.asked_s <= from_s));
    earlier.flat_map(|fault| run.evidence.of(fault.index)).find_map(|row| {
        let what = match (row.what.as_str(), &finding.kind) {
            ("accepted", Kind::Crash | Kind::NotRecovered) if finding.node == Some(row.node) => {
                "damaged files"
            }
            ("absolute_waits", Kind::Outage | Kind::NotRecovered | Kind::Unavailable)
                if !is_failed_restart =>
            {
                "threads that wait for a time of the shifted clock"
            }
            _ => return None,
        };
        Some(format!("fault {} left {} with {what}", row.fault, row.name))
    })
}

#[cfg(test)]
mod tests;
