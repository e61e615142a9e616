//! Puts what the checkers have found into words.

use std::collections::BTreeSet;

use crate::check::{CheckReport, CheckResult, Located, diagnosed};
use loadgen_judge::{HEADLINE_WIDTH, Member, Violation};
use loadgen_record::{
    Readback, process_name,
    quantity::{counted, thousands},
    read::RunDirectory,
};
use loadgen_scenario::HistoryCheck;

use crate::{
    anomalies::{Episode, episodes, node_label},
    failover::Failover,
};

/// How many counter-examples of an anomaly are its evidence.
const MAX_EXAMPLES: usize = 3;

/// One for each check that has failed; for `consistency`, one for each name of an anomaly.
pub fn violations(run: &RunDirectory, failovers: &[Failover], checks: &[CheckReport]) -> Vec<Violation> {
    let mut all = Vec::new();
    for report in checks {
        let &CheckResult::Fail { violations: count, ref examples } = &report.result else { continue };
        let check = report.check;
        let mut found =
            if check == HistoryCheck::Consistency { anomalies(run, failovers, count) } else { Vec::new() };
        if found.is_empty() {
            let text = report.symptom().to_owned();
            let first = examples.first().and_then(|example| example.lines().next()).unwrap_or(&text);
            found.push(Violation {
                title: Some(format!("{} of {}: {first}", counted(count, "violation"), check.name())),
                evidence: examples.clone(),
                check,
                count,
                text,
                anomaly: None,
                members: Vec::new(),
                span_s: None,
                fault: None,
            });
        }
        all.extend(found.into_iter().map(|one| Violation { count, ..one }));
    }
    all
}

/// In the order of their largest episodes.
fn anomalies(run: &RunDirectory, failovers: &[Failover], violations: u64) -> Vec<Violation> {
    if diagnosed(run).is_empty() {
        return Vec::new();
    }
    let episodes = episodes(run, failovers);
    let mut names = BTreeSet::new();
    let largest = episodes.iter().filter(|episode| names.insert(episode.anomalies[0].class()));
    let findings = largest.map(|largest| {
        let alike = Vec::from_iter(
            episodes.iter().filter(|one| one.anomalies[0].class() == largest.anomalies[0].class()),
        );
        // Not all that were counted are listed.
        let listed: usize = alike.iter().map(|episode| episode.anomalies.len()).sum();
        let total = if alike.len() == episodes.len() { violations } else { listed as u64 };
        let mut finding = anomaly(run, largest, &episodes, !failovers.is_empty());
        attribute(run, &mut finding, &alike, total);
        finding
    });
    findings.collect()
}

/// Says who gave the wrong answers of these episodes, and when.
fn attribute(run: &RunDirectory, finding: &mut Violation, episodes: &[&Episode<'_>], total: u64) {
    let all = episodes.iter().flat_map(|episode| episode.anomalies.iter().map(move |one| (one, *episode)));
    let is_certain = |one: &Located<'_>| !one.anomaly.diagnosis.wrong_answers.is_empty();
    let has_culprit = all.clone().any(|(one, _)| is_certain(one));
    let mut answers = Vec::new();
    for (one, episode) in all.filter(|(one, _)| is_certain(one) == has_culprit) {
        answers.extend(one.answers().into_iter().map(|(node, at_s)| (at_s, node, one, episode)));
    }
    answers.sort_by(|a, b| a.0.total_cmp(&b.0));
    let Some(&(at_s, node, first, episode)) = answers.first() else { return };
    let nodes = BTreeSet::from_iter(answers.iter().map(|answer| answer.1));
    let label = |name: &str| node_label(run, name).to_owned();
    let others = Vec::from_iter(nodes.iter().copied().filter(|other| *other != node).map(label)).join(", ");
    let fails_over = run.scenario.cluster.fails_over();
    let who = if fails_over {
        format!("a client saw the first at {at_s:.1} s")
    } else if has_culprit || others.is_empty() {
        let ids = run.node_ids().into_iter().filter(|id| nodes.contains(&*process_name(*id)));
        finding.members = ids.map(|id| Member { id, name: run.member_name(id) }).collect();
        let then = if others.is_empty() { "" } else { ", then " };
        // Either this answer is wrong, or the acknowledgement was.
        let what = if first.is_loss() { "lacked a write" } else { "answered wrongly" };
        format!("{} {what} at {at_s:.1} s{then}{others}", label(node))
    } else {
        let involved = BTreeSet::from_iter(first.answers().into_iter().map(|answer| label(answer.0)));
        format!("answers of {} conflict at {at_s:.1} s", Vec::from_iter(involved).join(", "))
    };
    let name = if first.noun().contains(&first.kind())
        || first.kind() == "not linearizable"
        || (first.is_loss() && !fails_over)
    {
        String::new()
    } else {
        format!(" ({})", first.kind())
    };
    let title = format!("{}{name}: {who}", counted(total, first.noun()));
    // The fault of a loss is the one near the write, not near the answer.
    let longer = match episode.fault {
        _ if first.is_loss() => {
            let by = episode
                .nodes()
                .first()
                .filter(|_| episode.nodes().len() == 1 && !fails_over)
                .map(|node| format!(" by {}", label(node)));
            Some(format!("{title}; acknowledged{} at {:.1} s", by.unwrap_or_default(), first.at_s))
        }
        fault => fault.map(|_| format!("{title}, {}", episode.context())),
    };
    finding.title = longer.filter(|text| text.chars().count() <= HEADLINE_WIDTH).or(Some(title));
    finding.span_s = answers.last().map(|last| (at_s, last.0));
    let example = first.anomaly.to_string();
    finding.evidence.retain(|other| *other != example);
    finding.evidence.insert(0, example);
    finding.evidence.truncate(MAX_EXAMPLES);
}

fn anomaly(run: &RunDirectory, largest: &Episode<'_>, all: &[Episode<'_>], has_faults: bool) -> Violation {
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
    let text = format!("{symptom}{name}: {}{onset}{more}", first.describe(run));
    Violation {
        check: HistoryCheck::Consistency,
        anomaly: Some(first.anomalies[0].class()),
        count: count as u64,
        members: Vec::new(),
        title: None,
        span_s: Some(first.span_s()),
        fault: first.fault.map(|(_, fault)| fault.index),
        evidence: first.anomalies.iter().take(MAX_EXAMPLES).map(|one| one.anomaly.to_string()).collect(),
        text,
    }
}

/// The required checks that could not see everything, and why.
pub fn open<'a>(run: &RunDirectory, checks: &'a [CheckReport]) -> Vec<(HistoryCheck, &'a str)> {
    let needs_operator = run.readback.as_ref().is_some_and(Readback::needs_operator);
    let open = checks.iter().filter(|report| report.required).filter_map(|report| {
        let CheckResult::Inconclusive { reason } = &report.result else { return None };
        Some((report.check, if needs_operator { Readback::OPERATORS_ONLY } else { reason }))
    });
    open.collect()
}
