//! The labelled rows of the summary.

use evaluation_analysis::{
    assessment::{Assessment, Tally},
    failover::{Elect, Failover, KindFigures, Recover, Unavailable, words::participle},
    verdict::Verdict,
};
use evaluation_check::{CheckReport, CheckResult};
use evaluation_run::RunDirectory;
use loadgen_record::{
    properties::{Property, Status},
    quantity::{counted, thousands, time},
};
use loadgen_scenario::{HistoryCheck, OutcomeKind, custom::OperationNames};

use super::Detail;
use crate::{traffic, words};

/// How many entries of a list a brief summary shows.
const FEW: usize = 3;

/// Each label with its entries. A label without entries is not printed.
pub(super) fn all(
    assessment: &Assessment,
    run: Option<&RunDirectory>,
    detail: Detail,
) -> Vec<(&'static str, Vec<String>)> {
    let failed = run.filter(|_| assessment.judgement.verdict == Verdict::Fail);
    let names = run.map(|run| run.scenario.operation_names()).unwrap_or_default();
    let hit_leader = assessment.failovers.iter().all(|fault| fault.elect != Elect::NotLeader);
    let commands = words::commands(&assessment.properties);
    let mut rows = vec![
        ("reason", Vec::from_iter(words::full_reason(assessment).cloned())),
        ("also", shorten(assessment.judgement.reasons.iter().skip(1).cloned(), detail)),
        (
            "requests",
            vec![requests(&assessment.total, run.and_then(|run| request_rate(run, &assessment.total)))],
        ),
        ("commands", Vec::from_iter(commands.clone())),
        ("status", run.and_then(|run| words::statuses(&run.statuses)).into_iter().collect()),
        ("errors", errors(assessment, detail, names)),
        ("latency", vec![latency(&assessment.total)]),
        ("http", run.map(traffic::totals).unwrap_or_default()),
        ("slowest", slowest(assessment, detail, names)),
        (if hit_leader { "failover" } else { "faults" }, faults(assessment, detail, names)),
        ("evidence", run.map(|run| evidence(run, detail)).unwrap_or_default()),
        ("growth", run.map(|run| growth(run, detail)).unwrap_or_default()),
        ("checks", checks(&assessment.checks, detail)),
        ("properties", properties(&assessment.properties, detail)),
        ("violation", violations(&assessment.checks, detail)),
        ("limits", limits(assessment, false, detail)),
        ("implied", limits(assessment, true, detail)),
        ("data", Vec::from_iter(failed.and_then(crate::finding::data).map(str::to_owned))),
        ("warning", shorten(run.into_iter().flat_map(traffic::warnings), detail)),
        ("note", notes(assessment, failed)),
    ];
    rows.retain(|(label, _)| match *label {
        "requests" | "latency" | "slowest" => commands.is_none(),
        "checks" => traffic::is_unchecked(run, assessment) || !assessment.checks.is_empty(),
        _ => true,
    });
    rows
}

/// The reasons name those that failed.
fn properties(all: &[Property], detail: Detail) -> Vec<String> {
    let listed = all.iter().filter(|one| detail == Detail::Full || one.status() == Status::NotReached);
    let entries =
        listed.map(|one| format!("{} ({}): {}", one.title(), one.kind.name(), one.status().label()));
    crate::properties::counts(all).into_iter().chain(shorten(entries, detail)).collect()
}

/// Requests sent per second after the warm-up; `None` if the run ended before that.
fn request_rate(run: &RunDirectory, total: &Tally) -> Option<f64> {
    let end_s = run.end_s();
    let warmup_s: f64 =
        run.phases().warmups().iter().map(|(from_s, to_s)| to_s.min(end_s) - from_s.min(end_s)).sum();
    let in_warmup = run.rows_in_warmup().filter(|operation| operation.outcome != OutcomeKind::Shed).count();
    // Flows go on after the last stage.
    let late =
        if run.flows.rows().is_empty() { 0 } else { run.rows().due_between(end_s, f64::MAX).iter().count() };
    let sent = (total.ok + total.failed + total.unknown).saturating_sub((in_warmup + late) as u64);
    (sent > 0 && end_s > warmup_s).then(|| sent as f64 / (end_s - warmup_s))
}

fn shorten(entries: impl Iterator<Item = String>, detail: Detail) -> Vec<String> {
    let mut entries: Vec<String> = entries.collect();
    if detail == Detail::Brief && entries.len() > FEW {
        let more = entries.split_off(FEW - 1).len();
        entries.push(format!("and {more} more; -v lists them"));
    }
    entries
}

/// `7 passed`, `1 failed` and so on, without the counts that are zero.
fn nonzero(counts: &[(u64, &str)]) -> Vec<String> {
    let counts = counts.iter().filter(|(count, _)| *count > 0);
    counts.map(|(count, what)| format!("{} {what}", thousands(*count))).collect()
}

fn requests(total: &Tally, rate: Option<f64>) -> String {
    let sent = total.ok + total.failed + total.unknown;
    let mut parts = vec![format!("{} sent, {} failed", thousands(sent), thousands(total.failed))];
    parts.extend(nonzero(&[(total.unknown, "with unknown outcome"), (total.shed, "shed (not sent)")]));
    parts.extend(rate.map(|rate| {
        if rate < 10.0 { format!("{rate:.1}/s") } else { format!("{}/s", thousands(rate.round() as u64)) }
    }));
    parts.join(", ")
}

fn errors(assessment: &Assessment, detail: Detail, names: OperationNames) -> Vec<String> {
    let entries = assessment.errors.iter().map(|error| {
        format!(
            "{} × {} ({}): {}",
            thousands(error.count),
            names.of(error.operation),
            error.outcome.name(),
            error.example
        )
    });
    shorten(entries, detail)
}

fn latency(total: &Tally) -> String {
    let [Some(p50), Some(p99), Some(max)] =
        [0.5, 0.99, 1.0].map(|q| total.latencies.quantile_ms(q).map(time))
    else {
        return "no request succeeded".to_owned();
    };
    let scope = if total.ok < total.offered { " (successful requests only)" } else { "" };
    format!("p50 {p50}, p99 {p99}, max {max}{scope}")
}

/// The slowest requests and their causes. A brief summary has one only if it may explain a missed limit.
fn slowest(assessment: &Assessment, detail: Detail, names: OperationNames) -> Vec<String> {
    let count = match detail {
        Detail::Brief => usize::from(assessment.limits.iter().any(|limit| !limit.holds)),
        Detail::Full => FEW,
    };
    let entries = assessment.waits.iter().take(count).map(|wait| {
        format!(
            "{} ({} request), {}: {}",
            time(wait.longest_ms),
            names.of(wait.operation),
            wait.cause.words(),
            wait.evidence
        )
    });
    entries.collect()
}

fn faults(assessment: &Assessment, detail: Detail, names: OperationNames) -> Vec<String> {
    // Without requests, downtime is not measured.
    if words::commands(&assessment.properties).is_some() {
        return shorten(assessment.failovers.iter().map(injection), detail);
    }
    if detail == Detail::Full || assessment.failovers.len() <= FEW {
        return assessment.failovers.iter().map(|one| fault(assessment, one, names)).collect();
    }
    let longest = |kind: &KindFigures| kind.unavailable.quantile(1.0).unwrap_or(0.0);
    let mut kinds: Vec<&KindFigures> = assessment.kinds.iter().collect();
    kinds.sort_by(|a, b| longest(b).total_cmp(&longest(a)));
    let entries = kinds.into_iter().map(|kind| {
        let own = assessment.failovers.iter().filter(|fault| fault.kind == kind.kind);
        let (overloaded, own): (Vec<_>, Vec<_>) = own.partition(|fault| assessment.was_overloaded(fault));
        let (endless, ended): (Vec<_>, Vec<_>) =
            own.iter().map(|fault| fault.unavailable.figure_ms()).partition(|ms| ms.is_infinite());
        let mut parts = Vec::new();
        if !ended.is_empty() {
            let is_all = endless.is_empty() && overloaded.is_empty();
            let finite = ended.into_iter().collect();
            let [median, max] =
                [0.5, 1.0].map(|q| words::spread(if is_all { &kind.unavailable } else { &finite }, q));
            let noise = if kind.distinguishable + kind.unknown == 0 { " (may be chance)" } else { "" };
            parts.push(format!("downtime median {median}, max {max}{noise}"));
        }
        parts.extend(nonzero(&[
            (endless.len() as u64, "still down at the end"),
            (overloaded.len() as u64, words::OVERLOADED),
        ]));
        format!("{} × {}: {}", kind.faults, kind.kind, parts.join("; "))
    });
    shorten(entries, detail)
}

fn injection(fault: &Failover) -> String {
    format!("{} {} at {:.1} s", fault.node_names(), participle(fault), fault.injected_s)
}

fn fault(assessment: &Assessment, fault: &Failover, names: OperationNames) -> String {
    let mut parts = vec![injection(fault)];
    match fault.elect {
        Elect::After { ms, node, .. } => {
            parts.push(format!("{} elected after {}", fault.label(node), time(ms)));
        }
        Elect::Never => parts.push("no new leader".to_owned()),
        Elect::NotLeader => {}
    }
    if assessment.was_overloaded(fault) {
        parts.push(format!("{}, so its own downtime is unknown", words::OVERLOADED));
    } else {
        parts.push(downtime(&fault.unavailable, names));
        parts.extend(
            words::healing_outage(fault).map(|outage| format!("during healing, {}", downtime(outage, names))),
        );
    }
    if fault.recover == Recover::Never {
        parts.push("not recovered".to_owned());
    }
    parts.join("; ")
}

fn evidence(run: &RunDirectory, detail: Detail) -> Vec<String> {
    let evidence = &run.evidence;
    match detail {
        Detail::Brief => shorten(evidence.totals().into_iter(), detail),
        Detail::Full => {
            evidence.descriptions().map(|(_, fault, effects)| format!("{fault}: {effects}")).collect()
        }
    }
}

/// Every store fills its disk, so a brief summary leaves that out.
fn growth(run: &RunDirectory, detail: Detail) -> Vec<String> {
    let is_shown = |resource| detail != Detail::Brief || resource != loadgen_scenario::NodeResource::Disk;
    words::growth(run).filter_map(|(resource, text)| is_shown(resource).then_some(text)).collect()
}

fn downtime(outage: &Unavailable, names: OperationNames) -> String {
    match words::insignificance(outage) {
        _ if outage.nobody_waited() => words::unavailable(outage),
        Some(why) => format!("downtime {} ({why})", words::unavailable(outage)),
        _ => format!("downtime {}", words::with_name(outage, names)),
    }
}

fn checks(checks: &[CheckReport], detail: Detail) -> Vec<String> {
    if checks.is_empty() {
        return vec!["none: the responses were not checked".to_owned()];
    }
    let count = |status: &str| checks.iter().filter(|check| check.status() == status).count() as u64;
    let counts = nonzero(&[
        (count("fail"), "failed"),
        (count("inconclusive"), "inconclusive"),
        (count("pass"), "passed"),
        (checks.iter().filter(|check| check.is_idle()).count() as u64, "had nothing to check in this load"),
    ]);
    let entries = checks.iter().filter_map(|check| match detail {
        Detail::Full => Some(statistics(check)),
        // A custom system has only this check, so say which model it applied.
        Detail::Brief if check.check == HistoryCheck::Consistency && check.operations > 0 => {
            check.effort.as_ref().map(|result| format!("workload {result}"))
        }
        Detail::Brief => None,
    });
    std::iter::once(counts.join(", ")).chain(entries).collect()
}

fn statistics(check: &CheckReport) -> String {
    let examined = check.effort.clone().unwrap_or_else(|| counted(check.operations, "record"));
    let why = match &check.result {
        CheckResult::Inconclusive { reason } => format!(" ({reason})"),
        _ => String::new(),
    };
    format!("{}: {}{why}; examined {examined}", check.check.name(), words::status(check))
}

/// The first counter-example of each failed check, without its drawing.
fn violations(checks: &[CheckReport], detail: Detail) -> Vec<String> {
    let examples = checks.iter().filter_map(|check| match &check.result {
        CheckResult::Fail { examples, .. } => examples.first()?.lines().next().map(str::to_owned),
        _ => None,
    });
    examples.take(if detail == Detail::Full { checks.len() } else { 1 }).collect()
}

/// The limits that the scenario sets, or those that every run has.
fn limits(assessment: &Assessment, are_implied: bool, detail: Detail) -> Vec<String> {
    let limits =
        Vec::from_iter(assessment.limits.iter().filter(|limit| limit.implied.is_some() == are_implied));
    if limits.is_empty() || (are_implied && detail == Detail::Brief && limits.iter().all(|limit| limit.holds))
    {
        return Vec::new();
    }
    let count = |result: &str| limits.iter().filter(|limit| words::holds(limit).0 == result).count() as u64;
    let mut counts = vec![format!("{} of {} met", count("pass"), limits.len())];
    counts.extend(nonzero(&[(count("fail"), "not met"), (count("inconclusive"), "undecided")]));
    let mut entries = vec![if are_implied {
        format!("limits that every run has: {}", counts.join(", "))
    } else {
        counts.join(", ")
    }];
    if detail == Detail::Full {
        entries.extend(
            limits.iter().map(|limit| format!("{}: {}: {}", words::holds(limit).1, limit.text, limit.shown)),
        );
    }
    entries
}

/// `failed` is the run, if that is its verdict.
fn notes(assessment: &Assessment, failed: Option<&RunDirectory>) -> Vec<String> {
    let inconclusive = (assessment.judgement.verdict == Verdict::Inconclusive)
        .then(|| "no check or limit failed, but there is too little evidence for a pass".to_owned());
    // Otherwise a limit's count seems to contradict the total.
    let in_warmup = failed.filter(|_| assessment.total.failed > 0).and_then(|run| {
        let count =
            run.rows_in_warmup().filter(|operation| operation.outcome == OutcomeKind::Failed).count() as u64;
        (count > 0).then(|| format!("{} of the failed requests were in the warm-up", thousands(count)))
    });
    [inconclusive, in_warmup, words::stalls(assessment), assessment.caveat.map(str::to_owned)]
        .into_iter()
        .flatten()
        .collect()
}
