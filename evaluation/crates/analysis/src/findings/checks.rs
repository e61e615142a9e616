//! The findings of the checks.

use std::collections::BTreeSet;

use evaluation_check::{CheckReport, CheckResult, diagnosed};
use evaluation_run::RunDirectory;
use loadgen_record::{
    Readback, process_name,
    quantity::{counted, thousands},
};
use loadgen_scenario::HistoryCheck;

use super::{Finding, Kind, Member, Rule, Variant};
use crate::{
    anomalies::{Episode, episodes},
    failover::Failover,
};

/// How many counter-examples of an anomaly are its evidence.
const MAX_EXAMPLES: usize = 3;

/// A finding for each check that has failed; for `consistency`, one for each name of an anomaly.
pub fn violations(run: &RunDirectory, failovers: &[Failover], checks: &[CheckReport]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for report in checks {
        let CheckResult::Fail { violations, examples } = &report.result else { continue };
        let check = report.check;
        let mut found =
            if check == HistoryCheck::Consistency { anomalies(run, failovers) } else { Vec::new() };
        if found.is_empty() {
            let kind = if check == HistoryCheck::Converged { Kind::Diverged } else { Kind::WrongAnswer };
            let text = report.symptom().to_owned();
            found
                .push(Finding { evidence: examples.clone(), ..Finding::new(kind, Rule::Check(check), text) });
        }
        for mut finding in found {
            finding.violations = *violations;
            finding.text += &format!(" (check {}: {})", check.name(), counted(*violations, "violation"));
            findings.push(finding);
        }
    }
    findings
}

/// In the order of their largest episodes.
fn anomalies(run: &RunDirectory, failovers: &[Failover]) -> Vec<Finding> {
    if diagnosed(run).is_empty() {
        return Vec::new();
    }
    let episodes = episodes(run, failovers);
    let mut names = BTreeSet::new();
    let largest = episodes.iter().filter(|episode| names.insert(episode.anomalies[0].anomaly.name));
    largest.map(|largest| anomaly(run, largest, &episodes, !failovers.is_empty())).collect()
}

fn anomaly(run: &RunDirectory, largest: &Episode<'_>, all: &[Episode<'_>], has_faults: bool) -> Finding {
    let name = largest.name();
    let alike = all.iter().filter(|episode| episode.name() == name);
    // A wrong value is read again and again, so its onset points to the cause.
    let earliest = alike.clone().min_by(|a, b| a.span_s().0.total_cmp(&b.span_s().0));
    let first = earliest.filter(|_| !largest.anomalies[0].is_loss()).unwrap_or(largest);
    let onset = if first.fault.is_none() && has_faults { ", before any fault" } else { "" };
    let count: usize = alike.map(|episode| episode.anomalies.len()).sum();
    let more = match (count - first.anomalies.len()) as u64 {
        0 => String::new(),
        more => format!(", and {} more at other times", thousands(more)),
    };
    let symptom = first.anomalies[0].symptom();
    let name = if symptom.contains(&name) { String::new() } else { format!(" ({name})") };
    let text = format!("{symptom}{name}: {}{onset}{more}", first.describe());
    let nodes = first.nodes();
    let members = run.node_ids().into_iter().map(|id| Member::of(run, id));
    Finding {
        variant: Some(Variant::Anomaly(first.anomalies[0].anomaly.name)),
        members: members.filter(|member| nodes.contains(&*process_name(member.id))).collect(),
        span_s: Some(first.span_s()),
        fault: first.fault.map(|(_, fault)| fault.index),
        evidence: first.anomalies.iter().take(MAX_EXAMPLES).map(|one| one.anomaly.to_string()).collect(),
        ..Finding::new(Kind::WrongAnswer, Rule::Check(HistoryCheck::Consistency), text)
    }
}

/// A finding for each required check that could not see everything. Those that lack the same share their text.
pub fn undecided(run: &RunDirectory, checks: &[CheckReport]) -> Vec<Finding> {
    let needs_operator = run.readback.as_ref().is_some_and(Readback::needs_operator);
    let open = checks.iter().filter(|report| report.required).filter_map(|report| {
        let CheckResult::Inconclusive { reason } = &report.result else { return None };
        Some((report.check, if needs_operator { Readback::OPERATORS_ONLY } else { reason }))
    });
    let findings = open.clone().map(|(check, reason)| {
        let names =
            Vec::from_iter(open.clone().filter(|other| other.1 == reason).map(|other| other.0.name()));
        let text = match names[..] {
            [name] => format!("check {name} could not be completed: {reason}"),
            _ => format!("{} checks could not be completed ({}): {reason}", names.len(), names.join(", ")),
        };
        Finding {
            evidence: vec![reason.to_owned()],
            ..Finding::new(Kind::Undecided, Rule::Check(check), text)
        }
    });
    findings.collect()
}
