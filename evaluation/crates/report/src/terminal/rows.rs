//! The labelled rows of the summary.

use evaluation_analysis::{
    assessment::Assessment,
    check::{CheckReport, CheckResult},
    failover::{Elect, Failover, KindFigures, words::participle},
    verdict::Verdict,
};
use loadgen_record::{
    process_name,
    properties::{Property, Status},
    quantity::{counted, percent, thousands, time},
    read::RunDirectory,
    statistics::Distribution,
};
use loadgen_scenario::{HistoryCheck, client::OperationNames};

use super::Detail;
use crate::{traffic, words};

/// How many entries of a list a brief summary shows.
const FEW: usize = 3;

/// Each label with its entries. A label without entries is not printed.
pub(super) fn all(
    assessment: &Assessment,
    run: &RunDirectory,
    detail: Detail,
) -> Vec<(&'static str, Vec<String>)> {
    let failed = (assessment.judgement.verdict == Verdict::Fail).then_some(run);
    let names = assessment.names;
    let hit_leader = assessment.failovers.iter().all(|fault| fault.elect != Elect::NotLeader);
    let commands = words::commands(&assessment.properties);
    let mut rows = vec![
        ("reason", Vec::from_iter(words::full_reason(assessment).cloned())),
        ("also", shorten(assessment.judgement.reasons.iter().skip(1).cloned(), detail)),
        // Two labels, so that a full screen drops neither.
        ("original", Vec::from_iter(words::original_verdict(run))),
        ("missing", Vec::from_iter(words::not_recorded(run))),
        ("requests", vec![requests(assessment)]),
        ("commands", Vec::from_iter(commands.clone())),
        ("status", Vec::from_iter(words::statuses(&run.statuses))),
        ("errors", errors(assessment, detail, names)),
        ("throughput", Vec::from_iter(words::throughput(assessment))),
        ("latency", vec![latency(assessment)]),
        ("seals", Vec::from_iter(seals(assessment, detail))),
        ("http", traffic::totals(run)),
        ("slowest", slowest(assessment, detail, names)),
        (if hit_leader { "failover" } else { "faults" }, faults(assessment, detail, names)),
        ("evidence", evidence(run, detail)),
        ("excused", shorten(words::excused(run).into_iter(), detail)),
        ("growth", growth(run, detail)),
        ("checks", checks(&assessment.checks, detail)),
        ("properties", properties(&assessment.properties, detail)),
        ("violation", violations(&assessment.checks, detail)),
        ("limits", limits(assessment, false, detail)),
        ("implied", limits(assessment, true, detail)),
        ("data", Vec::from_iter(failed.and_then(crate::finding::data).map(str::to_owned))),
        ("warning", shorten(traffic::warnings(run).into_iter(), detail)),
        ("note", notes(assessment)),
    ];
    rows.retain(|(label, _)| match *label {
        "requests" | "throughput" | "latency" | "slowest" => commands.is_none(),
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

/// All requests. The other rows leave out the warm-up.
fn requests(assessment: &Assessment) -> String {
    let total = &assessment.total;
    let sent = total.ok + total.failed + total.unknown;
    let mut parts = vec![format!("{} sent, {} failed", thousands(sent), thousands(total.failed))];
    parts.extend(nonzero(&[(total.unknown, "with unknown outcome"), (total.shed, "shed (not sent)")]));
    let warmup = match total.offered - assessment.load.all.due.offered {
        0 => String::new(),
        count => format!("; {} in the warm-up, left out below", thousands(count)),
    };
    parts.join(", ") + &warmup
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

fn latency(assessment: &Assessment) -> String {
    match &assessment.load.all.due {
        due if due.offered == 0 && assessment.total.ok > 0 => {
            format!("in the warm-up: {}", words::percentiles(&assessment.total))
        }
        due => words::percentiles(due),
    }
}

/// Each node's share. A brief summary has it if seals are most of the load.
fn seals(assessment: &Assessment, detail: Detail) -> Option<String> {
    let load = &assessment.load;
    let evenness = load.evenness().filter(|_| detail == Detail::Full || load.is_mostly_tasks())?;
    let shares = load.shares().map(|(node, share)| format!("{} {}", process_name(node), percent(share)));
    Some(format!("evenness {evenness:.3}; {}", Vec::from_iter(shares).join(", ")))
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
        let own = assessment.failovers.iter().filter(|fault| fault.group == kind.kind);
        let (overloaded, own): (Vec<_>, Vec<_>) = own.partition(|fault| assessment.was_overloaded(fault));
        let (endless, ended): (Vec<_>, Vec<_>) =
            own.iter().map(|fault| fault.unavailable.figure_ms()).partition(|ms| ms.is_infinite());
        let worst = words::worst_impact(own.iter().copied());
        let mut parts = Vec::from_iter(worst.map(|fault| format!("at worst {}", words::impact(fault))));
        if !ended.is_empty() {
            let is_all = endless.is_empty() && overloaded.is_empty();
            let finite = ended.into_iter().collect();
            let [median, max] =
                [0.5, 1.0].map(|q| words::spread(if is_all { &kind.unavailable } else { &finite }, q));
            let noise: Distribution = own.iter().filter_map(|fault| fault.unavailable.noise_ms()).collect();
            let noise = match noise.quantile(0.5) {
                _ if kind.distinguishable + kind.unknown == 0 => " (may be chance)".to_owned(),
                Some(ms) => format!(" (noise: median {})", time(ms)),
                None => String::new(),
            };
            parts.push(format!("downtime median {median}, max {max}{noise}"));
        }
        let later = own.iter().filter_map(|fault| fault.later_outage()).map(|outage| outage.figure_ms());
        parts.extend(
            later.reduce(f64::max).map(|ms| {
                format!("longest later outage {}", words::spread(&[ms].into_iter().collect(), 1.0))
            }),
        );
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
    let mut parts = vec![injection(fault), words::impact(fault)];
    match fault.elect {
        Elect::After { node, .. } => {
            parts.push(format!("{} elected after {}", fault.label(node), words::bounds(fault.elect_ms())));
        }
        Elect::Never => parts.push("no new leader".to_owned()),
        Elect::NotLeader => {}
    }
    let downtime = &fault.unavailable;
    let (length, only) = (words::unavailable(downtime), words::only_for(downtime, names));
    parts.push(match assessment.was_overloaded(fault) {
        _ if downtime.nobody_waited() => length,
        true => format!("downtime {length}{only}, but {}", words::OVERLOADED),
        false => format!("downtime {length}{only} ({})", words::beside_noise(downtime)),
    });
    parts.extend(words::other_kind(fault, names));
    parts.extend(fault.later_outage().map(|outage| words::later(fault, outage, names)));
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

fn notes(assessment: &Assessment) -> Vec<String> {
    let inconclusive = (assessment.judgement.verdict == Verdict::Inconclusive)
        .then(|| "no check or limit failed, but there is too little evidence for a pass".to_owned());
    // Otherwise a limit's count seems to contradict the total.
    let count = assessment.total.failed - assessment.load.all.due.failed;
    let in_warmup = (assessment.judgement.verdict == Verdict::Fail && count > 0)
        .then(|| format!("{} of the failed requests were in the warm-up", thousands(count)));
    [inconclusive, in_warmup, words::stalls(assessment), assessment.caveat.map(str::to_owned)]
        .into_iter()
        .flatten()
        .collect()
}
