//! Describes the figures in words; the same in every format.

pub use evaluation_analysis::failover::words::{
    beside_noise, bounds, caught_up, elect, fault_name, healed, impact, insignificance, later, noise,
    only_for, or_noise, other_kind, recover, unavailable, with_name,
};
use evaluation_analysis::{
    assessment::{Assessment, Tally},
    check::{CheckReport, CheckResult},
    failover::{Elect, Failover, KindFigures, Unavailable, words::participle},
    growth,
    limit::LimitReport,
};
use loadgen_judge::excuses;
pub use loadgen_record::quantity::{bytes, latency, time};
use loadgen_record::{
    properties::{Modality, Property, Source, Status},
    quantity::{percent, rate, thousands},
    read::{OriginalSummary, RunDirectory},
    statistics::Distribution,
    statuses::StatusCount,
};
use loadgen_scenario::{HistoryCheck, NodeResource, node::Source::Compose};

/// Lists of more faults than this are folded, or left out where nothing can be folded.
pub const MANY_FAULTS: usize = 12;

/// The first thing to say after the verdict's name: why the run does not pass or, if it does, what happened.
pub fn headline(assessment: &Assessment) -> String {
    match assessment.failures().next() {
        Some(failure) => failure.headline(),
        None => assessment.judgement.reasons.first().cloned().unwrap_or_else(|| story(assessment)),
    }
}

/// The first reason, unless the headline is just that.
pub(crate) fn full_reason(assessment: &Assessment) -> Option<&String> {
    assessment.judgement.reasons.first().filter(|reason| **reason != headline(assessment))
}

/// The verdict in one sentence, without the verdict's name.
pub fn sentence(assessment: &Assessment) -> String {
    match assessment.judgement.reasons.first() {
        Some(reason) => format!("{reason}; {}", story(assessment)),
        None => story(assessment),
    }
}

/// What was tested: `system veil, 3 nodes, driver process, scenario leader-kill`.
pub fn subject(run: &RunDirectory) -> String {
    let m = &run.manifest;
    let cluster = &run.scenario.cluster;
    if cluster.is_running() {
        let addresses: Vec<_> = m.nodes.iter().map(|node| node.client_address.as_str()).collect();
        return format!("service at {}, scenario {}", addresses.join(", "), m.scenario);
    }
    if let Some(Compose(project)) = cluster.source() {
        let (file, mut services) =
            (project.files[0].file_name().unwrap_or_default().display(), project.services.clone());
        services.dedup();
        return format!(
            "Compose project {file}, with load on {}, scenario {}",
            services.join(", "),
            m.scenario
        );
    }
    let program = m.server_version.as_deref().or(m.containers.as_ref().map(|containers| &*containers.image));
    let system = program.filter(|_| !run.scenario.system().has_product_name).unwrap_or(cluster.system.name());
    let nodes = if m.nodes.len() == 1 { "node" } else { "nodes" };
    format!("system {system}, {} {nodes}, driver {}, scenario {}", m.nodes.len(), m.driver, m.scenario)
}

/// `1,480 × 200, 20 × 503`; `None` without HTTP responses.
pub(crate) fn statuses<'a>(counts: impl IntoIterator<Item = &'a StatusCount>) -> Option<String> {
    let totals = loadgen_record::statuses::totals(counts).into_iter();
    let each: Vec<_> = totals.map(|(status, count)| format!("{} × {status}", thousands(count))).collect();
    (!each.is_empty()).then(|| each.join(", "))
}

/// How much the machine stalled, and whether limits left that out; `None` if it did not.
pub fn stalls(assessment: &Assessment) -> Option<String> {
    let stalls = &assessment.stalls;
    let length = time(stalls.excluded_s() * 1e3);
    let share = percent(stalls.share());
    let excluded =
        if assessment.excludes_stalls { "; limits with \"@ unstalled\" leave that time out" } else { "" };
    (stalls.excluded_s() > 0.0)
        .then(|| format!("the machine stalled for {length} in total ({share} of the run){excluded}"))
}

/// The verdict that another version of the program gave the run.
pub fn original_verdict(run: &RunDirectory) -> Option<String> {
    let OriginalSummary { verdict, version, .. } = run.original.as_ref()?;
    Some(format!("the verdict of Veil {version} was {verdict}; see {}", OriginalSummary::FILE))
}

/// What runs record today, and this one did not.
pub fn not_recorded(run: &RunDirectory) -> Option<String> {
    let each = Vec::from_iter(run.not_recorded.iter().map(|what| what.words()));
    (!each.is_empty()).then(|| format!("not recorded: {}", each.join("; ")))
}

/// What an excuse has kept from failing a run. The doubts are among its reasons instead.
pub(crate) fn excused(run: &RunDirectory) -> Vec<String> {
    run.excused.iter().filter(|row| !excuses::is_doubt(row)).map(excuses::describe).collect()
}

/// What happened in a run, with any caveat about its latencies.
pub fn story(assessment: &Assessment) -> String {
    let caveat = assessment.caveat.map(|caveat| format!("; {caveat}"));
    outline(assessment) + &caveat.unwrap_or_default()
}

/// What happened in a run: `leader killed, no request lost, recovered after 13 ms, 13 ms of downtime, no data lost`.
pub(crate) fn outline(assessment: &Assessment) -> String {
    let total = &assessment.total;
    let faults = &assessment.failovers;
    let commands = commands(&assessment.properties);
    let mut parts = vec![match faults.as_slice() {
        [] if commands.is_some() => "no faults".to_owned(),
        [] if total.ok < total.offered => {
            format!(
                "no faults, {} of {} requests did not succeed",
                thousands(total.offered - total.ok),
                thousands(total.offered)
            )
        }
        [] => {
            format!("no faults, {} of {} requests succeeded", thousands(total.ok), thousands(total.offered))
        }
        [fault] if fault.nodes.len() == 1 && fault.elect != Elect::NotLeader && !fault.is_rollout() => {
            format!("leader {}", participle(fault))
        }
        [fault] => format!("{} {}", fault.node_names(), participle(fault)),
        _ => format!("{} faults", faults.len()),
    }];
    // Without requests there is no impact, and after an overload it is not the fault's own.
    let own = worst_impact(faults).filter(|fault| commands.is_none() && !assessment.was_overloaded(fault));
    parts.extend(own.map(|fault| match faults.len() {
        1 => impact(fault),
        _ => format!("at worst {}", impact(fault)),
    }));
    let length = |outage: &Unavailable| match outage.at_most_ms() {
        Some(_) => unavailable(outage),
        None => format!("more than {}", time(outage.at_least_ms())),
    };
    let only = |outage| only_for(outage, assessment.names);
    parts.extend(longest_downtime(faults).map(|outage| {
        let (length, only) = (length(outage), only(outage));
        if follows_overload(assessment, outage) {
            format!("{OVERLOADED} ({length} of downtime)")
        } else if faults.len() == 1 {
            format!("{length} of downtime{only}")
        } else {
            format!("longest downtime {length}{only}")
        }
    }));
    parts.extend(
        longer_later_outage(faults)
            .map(|outage| format!("later outage of {}{}", length(outage), only(outage))),
    );
    let exercised = assessment.checks.iter().filter(|check| !check.is_idle());
    let findings = exercised.filter_map(|check| match (check.check, &check.result) {
        (HistoryCheck::NoLostAck, CheckResult::Pass) => Some("no data lost"),
        (HistoryCheck::NoLostAck, CheckResult::Fail { .. }) => Some("acknowledged writes were lost"),
        (HistoryCheck::NoLostAck, CheckResult::Inconclusive { .. }) => Some("data loss not ruled out"),
        (HistoryCheck::Consistency, CheckResult::Pass) => Some("no consistency violations"),
        _ => None,
    });
    parts.extend(findings.map(str::to_owned));
    parts.extend(commands);
    let mut properties = assessment.properties.iter();
    if properties.clone().any(|one| one.passes > 0)
        && properties.all(|one| one.status() >= Status::NotReached)
    {
        parts.push("no property violated".to_owned());
    }
    parts.join(", ")
}

/// `38 of 40 commands succeeded`; `None` for another workload.
pub(crate) fn commands(all: &[Property]) -> Option<String> {
    let own = all.iter().filter(|one| one.source == Source::Command && one.kind == Modality::Always);
    let (ok, others) =
        own.map(|one| (one.passes, one.failures + one.ignored)).reduce(|a, b| (a.0 + b.0, a.1 + b.1))?;
    Some(format!(
        "{} of {} succeeded",
        thousands(ok),
        loadgen_record::quantity::counted(ok + others, "command")
    ))
}

fn longest<'a>(outages: impl Iterator<Item = &'a Unavailable>) -> Option<&'a Unavailable> {
    outages.filter(|outage| !outage.nobody_waited()).max_by(|a, b| a.figure_ms().total_cmp(&b.figure_ms()))
}

/// The fault that lost the most requests. Of equals, the one from which service recovered last.
pub(crate) fn worst_impact<'a>(faults: impl IntoIterator<Item = &'a Failover>) -> Option<&'a Failover> {
    let length = |fault: &Failover| fault.impact.map_or(0.0, |(_, to_s)| to_s - fault.asked_s);
    faults.into_iter().max_by(|a, b| a.lost_work.cmp(&b.lost_work).then(length(a).total_cmp(&length(b))))
}

/// The longest downtime of any fault.
pub(crate) fn longest_downtime(faults: &[Failover]) -> Option<&Unavailable> {
    longest(faults.iter().map(|fault| &fault.unavailable))
}

/// The longest later outage, if it is longer than that.
pub(crate) fn longer_later_outage(faults: &[Failover]) -> Option<&Unavailable> {
    let downtime_ms = longest_downtime(faults).map_or(0.0, Unavailable::figure_ms);
    longest(faults.iter().filter_map(Failover::later_outage))
        .filter(|outage| outage.figure_ms() > downtime_ms)
}

/// A share of requests, which is never rounded up to 100 %.
pub fn success_rate(share: f64) -> String {
    let digits = format!("{:.2}", (share * 1e4 + 1e-9).floor() / 1e2);
    format!("{} %", digits.trim_end_matches('0').trim_end_matches('.'))
}

/// `p50 1.2 ms, p99 8 ms, max 20 ms`. If requests were lost, it says that this is about the others.
pub(crate) fn percentiles(tally: &Tally) -> String {
    let [Some(p50), Some(p99), Some(max)] =
        [0.5, 0.99, 1.0].map(|q| tally.latencies.quantile_ms(q).map(time))
    else {
        return "no request succeeded".to_owned();
    };
    format!("p50 {p50}, p99 {p99}, max {max}{}", of_successes(tally))
}

/// What follows a latency if not all requests have one.
pub(crate) fn of_successes(tally: &Tally) -> &'static str {
    if tally.ok < tally.offered { " (successful requests only)" } else { "" }
}

/// `995/s of 1,000/s offered`, or the peak and the knee if there were several rates; `None` if the run ended in its warm-up.
pub(crate) fn throughput(assessment: &Assessment) -> Option<String> {
    let (curve, all) = (assessment.curve(), &assessment.load.all);
    let succeeded = success_rate(all.due.success_rate().filter(|_| all.seconds > 0.0)?);
    Some(match curve.peak().zip(curve.knee) {
        Some((peak, knee)) => {
            format!(
                "peak {} at {} offered; knee {knee}; {succeeded} succeeded",
                rate(peak.throughput.value()),
                rate(peak.rate)
            )
        }
        None => format!("{} of {} offered; {succeeded} succeeded", rate(all.throughput), rate(all.offered)),
    })
}

/// Throughput and latency after the warm-up.
pub(crate) fn performance(assessment: &Assessment) -> String {
    match throughput(assessment) {
        Some(throughput) => {
            format!("throughput {throughput}; latency {}", percentiles(&assessment.load.all.due))
        }
        None => "no request was due after the warm-up".to_owned(),
    }
}

/// What is said in the place of a fault's downtime if the trouble began earlier.
pub(crate) const OVERLOADED: &str = "overloaded or down before the fault";

/// Whether that applies to the fault of this outage.
pub(crate) fn follows_overload(assessment: &Assessment, outage: &Unavailable) -> bool {
    assessment
        .failovers
        .iter()
        .any(|fault| fault.stretches().any(|one| one == outage) && assessment.was_overloaded(fault))
}

/// What readers of a table of downtimes must know, if that applies to any fault.
pub(crate) fn overload_note(assessment: &Assessment) -> Option<String> {
    let first = assessment.failovers.iter().find(|fault| assessment.was_overloaded(fault))?;
    Some(format!(
        "The system was {OVERLOADED} at {:.1} s, so the downtime from then on may have another cause.",
        first.injected_s
    ))
}

/// Explains `@ unstalled`, if a limit has it.
pub(crate) fn unstalled_note(assessment: &Assessment) -> Option<&'static str> {
    (assessment.excludes_stalls)
        .then_some("Limits with \"@ unstalled\" leave out the time in which the test machine itself stalled.")
}

/// The resources that grow steadily, each with a description that tells a likely leak from other growth.
pub(crate) fn growth(run: &RunDirectory) -> impl Iterator<Item = (NodeResource, String)> {
    let leaks = growth::leaks(run);
    growth::steady(run).into_iter().map(move |growth| {
        let is_leak = leaks.iter().any(|leak| leak.resource == growth.resource);
        let doubt = if is_leak { "" } else { "; this need not be a leak: stored data and caches grow too" };
        (growth.resource, format!("{growth}{doubt}"))
    })
}

/// The result of a check.
pub(crate) fn status(check: &CheckReport) -> &'static str {
    if check.is_idle() { "nothing to check" } else { check.result.name() }
}

/// The quantiles of tables over faults: their names and parts.
pub const OVER_FAULTS: [(&str, f64); 4] = [("median", 0.5), ("p90", 0.9), ("p99", 0.99), ("worst", 1.0)];

/// A quantile over faults in words.
pub fn spread(values: &Distribution, q: f64) -> String {
    match values.supported_quantile(q) {
        Some(value) if value.is_infinite() => "never ended".to_owned(),
        None => "–".to_owned(),
        Some(value) => time(value),
    }
}

/// The table of kinds: one row for each kind and figure. Kinds that were injected once are left out, because the list
/// of faults has
/// their figures.
pub fn kinds(kinds: &[KindFigures]) -> Vec<[String; 7]> {
    let several = kinds.iter().filter(|kind| kind.faults > 1);
    let rows = several.flat_map(|kind| {
        let figures = [
            ("recovery, lower bound", &kind.recover),
            ("election, upper bound", &kind.elect),
            (DOWNTIME[0], &kind.unavailable),
            (DOWNTIME[1], &kind.downtime_at_most),
            ("noise", &kind.noise),
            ("later outage, lower bound", &kind.healing),
        ];
        figures.into_iter().filter(|(_, values)| values.count() > 0).map(|(figure, values)| {
            let [median, p90, p99, worst] = OVER_FAULTS.map(|(_, q)| spread(values, q));
            [kind.kind.clone(), figure.to_owned(), thousands(values.count() as u64), median, p90, p99, worst]
        })
    });
    rows.collect()
}

/// The metrics in [`kinds`] that matter most.
pub(crate) const DOWNTIME: [&str; 2] = ["downtime, lower bound", "downtime, upper bound"];

/// The names of the columns of [`kinds`].
pub const KINDS: [&str; 7] = ["fault", "metric", "n", "median", "p90", "p99", "worst"];

/// How punctual the load generator was.
pub fn send_error(total: &Tally) -> Option<String> {
    let told = |q| total.send_errors.quantile_ms(q).map(time);
    let (p50, p99, max) = (told(0.5)?, told(0.99)?, told(1.0)?);
    Some(format!("Load generator lag: p50 {p50}, p99 {p99}, max {max}"))
}

/// The text, or a dash.
pub fn or_dash(text: Option<&str>) -> &str {
    text.unwrap_or("–")
}

/// The quantiles of tables: their names and parts.
pub const QUANTILES: [(&str, f64); 6] =
    [("p50", 0.5), ("p90", 0.9), ("p95", 0.95), ("p99", 0.99), ("p999", 0.999), ("max", 1.0)];

/// The number of violations, in words.
pub fn violations(count: u64) -> String {
    match count {
        1 => "1 violation".to_owned(),
        n => format!("{} violations", thousands(n)),
    }
}

/// Why checks are inconclusive, and the names of those for which this is the reason.
pub fn inconclusive<'a>(
    checks: impl IntoIterator<Item = &'a CheckReport>,
) -> Vec<(&'a str, Vec<&'static str>)> {
    let mut reasons: Vec<(&str, Vec<&str>)> = Vec::new();
    for check in checks {
        let CheckResult::Inconclusive { reason } = &check.result else { continue };
        match reasons.iter_mut().find(|known| known.0 == reason) {
            Some((_, names)) => names.push(check.check.name()),
            None => reasons.push((reason.as_str(), vec![check.check.name()])),
        }
    }
    reasons
}

/// Whether a limit holds: `pass`, `fail` or `inconclusive`, and the word for it.
pub fn holds(limit: &LimitReport) -> (&'static str, &'static str) {
    match (limit.holds, limit.undecided) {
        (true, _) => ("pass", "met"),
        (false, true) => ("inconclusive", "undecided"),
        (false, false) => ("fail", "not met"),
    }
}

#[cfg(test)]
mod tests {
    use evaluation_analysis::assessment::assess;
    use evaluation_synthetic::SyntheticRun;

    use super::*;

    #[test]
    fn a_fault_without_a_baseline_is_not_called_within_noise() {
        let mut plan = SyntheticRun::leader_kill();
        plan.outages.clear();
        let run = plan.run();
        let mut assessment = assess(&run);
        let summary = |assessment: &Assessment| crate::tests::brief(&run, assessment);
        assert!(summary(&assessment).contains("within noise"));
        assessment.failovers[0].unavailable.noise = None;
        assert!(!summary(&assessment).contains("within noise"));
    }

    #[test]
    fn a_downtime_above_the_baseline_is_not_called_within_noise() {
        let mut outage = assess(&SyntheticRun::leader_kill().run()).failovers[0].unavailable;
        let baseline_ms = outage.noise.unwrap().worst.at_most_ms().unwrap();
        for (factor, start) in [(0.9, "within noise"), (1.1, "may be chance")] {
            outage.stretch.to_s = outage.stretch.from_s + factor * baseline_ms / 1e3;
            assert!(insignificance(&outage).unwrap().starts_with(start) && noise(&outage).starts_with(start));
        }
    }

    #[test]
    fn an_outage_that_began_earlier_is_not_charged_to_the_fault() {
        let mut plan = SyntheticRun::leader_kill();
        plan.outages = vec![(13.5, 16.0)];
        let run = plan.run();
        let assessment = assess(&run);
        let text = outline(&assessment);
        assert!(text.starts_with("leader killed, overloaded or down before the fault"), "{text}");
        for page in pages(&run, &assessment) {
            assert!(page.contains("overloaded or down before the fault at 15.0 s"));
        }
        assert_eq!(overload_note(&assess(&SyntheticRun::leader_kill().run())), None);
    }

    fn pages(run: &RunDirectory, assessment: &Assessment) -> [String; 2] {
        [crate::markdown::render(run, assessment), crate::html::render(run, assessment, &[], &[], &[], None)]
    }

    #[test]
    fn unstalled_is_explained_only_where_a_limit_has_it() {
        let run = SyntheticRun::leader_kill().run();
        for excludes_stalls in [false, true] {
            for page in pages(&run, &Assessment { excludes_stalls, ..assess(&run) }) {
                assert_eq!(page.contains("the test machine itself stalled"), excludes_stalls);
            }
        }
    }

    #[test]
    fn the_headline_has_a_later_outage_beside_the_downtime_if_that_is_longer() {
        let mut plan = SyntheticRun::leader_kill();
        plan.outages = vec![(15.003, 15.053), (23.2, 23.7)];
        let assessment = assess(&plan.run());
        let fault = &assessment.failovers[0];
        let [downtime, later] =
            [fault.unavailable, fault.healing.unwrap()].map(|outage| unavailable(&outage));
        assert_eq!(
            outline(&assessment),
            format!(
                "leader killed, {}, {downtime} of downtime, later outage of {later}, no data lost",
                impact(fault)
            )
        );
    }

    #[test]
    fn the_first_line_of_every_format_gives_the_reason() {
        let mut run = SyntheticRun::leader_kill().run();
        run.readback.as_mut().unwrap().nodes[0].images.clear();
        let assessment = assess(&run);
        let reason = &assessment.judgement.reasons[0];
        let terminal = crate::tests::brief(&run, &assessment);
        assert!(reason.contains("check no_lost_ack"), "{reason}");
        assert!(
            terminal.lines().next().unwrap().contains(" violations of no_lost_ack: n1 does not hold image"),
            "{terminal}"
        );
        assert!(terminal.contains(reason), "{terminal}");
        assert!(crate::summary::Summary::of(&run, &assessment).sentence.starts_with(reason));
    }
}
