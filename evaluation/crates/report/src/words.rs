//! Describes the figures in words; the same in every format.

pub use evaluation_analysis::failover::words::{
    at_fault, caught_up, elect, fault_name, healed, healing, noise, recover, unavailable, with_operation,
};
use evaluation_analysis::{
    assessment::{Assessment, Tally},
    failover::{
        Failover, KindFigures, Unavailable,
        words::{longest_noise, not_answered, what_happened},
    },
    limit::LimitReport,
};
use evaluation_check::{CheckReport, CheckResult};
use evaluation_run::RunDirectory;
pub use loadgen_record::quantity::{bytes, latency, time};
use loadgen_record::{
    quantity::{percent, thousands},
    statistics::Distribution,
};
use loadgen_scenario::HistoryCheck;

/// Lists of more faults than this are folded, or left out where nothing can be folded.
pub const MANY_FAULTS: usize = 12;

/// The first thing to say after the verdict's name: why the run does not pass or, if it does, what happened.
pub fn headline(assessment: &Assessment) -> String {
    assessment.judgement.reasons.first().cloned().unwrap_or_else(|| story(assessment))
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
    let (system, m) = (run.scenario.cluster.system.name(), &run.manifest);
    let nodes = if m.nodes.len() == 1 { "node" } else { "nodes" };
    format!("system {system}, {} {nodes}, driver {}, scenario {}", m.nodes.len(), m.driver, m.scenario)
}

/// How much the machine stalled, and whether limits left that out; `None` if it did not.
pub fn stalls(assessment: &Assessment) -> Option<String> {
    let stalls = &assessment.stalls;
    let (length, share) = (time(stalls.excluded_s() * 1e3), percent(stalls.share()));
    (stalls.excluded_s() > 0.0).then(|| {
        format!(
            "the machine stalled for {length}, {share} of the measured load; limits @ unstalled exclude that"
        )
    })
}

/// By which rules a run of an earlier release is judged, and what they do not check; `None` for other runs.
pub fn earlier_rules(run: &RunDirectory, assessment: &Assessment) -> Option<String> {
    evaluation_analysis::released::note(run, &assessment.failovers, &assessment.checks)
}

/// What happened in a run, in one sentence.
pub fn story(assessment: &Assessment) -> String {
    let mut parts = Vec::new();
    match assessment.failovers.as_slice() {
        [] => {
            let total = &assessment.total;
            parts.push(format!(
                "no fault was injected; {} of {} operations were answered",
                thousands(total.ok),
                thousands(total.offered)
            ));
        }
        [fault] => {
            parts.push(format!("{} at {:.1} s", what_happened(fault), fault.injected_s));
            parts.push(at_the_fault(&fault.unavailable));
            parts.extend(at_the_healing(fault));
        }
        faults => {
            parts.push(format!("{} faults were injected", faults.len()));
            let of = |told: Option<bool>| -> Vec<(&Failover, &Unavailable)> {
                let alike = faults.iter().filter(|fault| fault.is_distinguishable() == told);
                alike.map(|fault| (fault, fault.worst_stretch())).collect()
            };
            let (mut told, unknown) = (of(Some(true)), of(None));
            if told.is_empty() && unknown.len() < faults.len() {
                parts.push("none of them is distinguishable from no fault".to_owned());
            } else if !told.is_empty() && told.len() < faults.len() {
                let are = if told.len() == 1 { "is" } else { "are" };
                parts.push(format!("{} of them {are} distinguishable from no fault", told.len()));
            }
            if !unknown.is_empty() {
                parts.push(format!("there is nothing to compare {} of them with", unknown.len()));
            }
            if told.is_empty() {
                told = unknown;
            }
            if faults.len() > MANY_FAULTS {
                let all: Distribution = faults.iter().map(|fault| fault.unavailable.figure_ms()).collect();
                parts.push(format!(
                    "in the median the worst kind of operation was not answered for at least {}",
                    spread(&all, 0.5)
                ));
            }
            told.retain(|(_, stretch)| !stretch.nobody_waited());
            let worst = told.into_iter().max_by(|a, b| a.1.figure_ms().total_cmp(&b.1.figure_ms()));
            if let Some((fault, stretch)) = worst {
                let when = if fault.is_at_healing(stretch) { ", during healing" } else { "" };
                parts.push(format!(
                    "in the longest outage {} ({} at {:.1} s{when})",
                    not_answered(stretch),
                    what_happened(fault),
                    fault.injected_s
                ));
            }
        }
    }
    let lost = assessment.checks.iter().find(|c| c.check == HistoryCheck::NoLostAck);
    if let Some(lost) = lost {
        parts.push(match &lost.result {
            CheckResult::Pass if lost.is_idle() => "nothing was acknowledged that could be lost".to_owned(),
            CheckResult::Pass => "nothing acknowledged was lost".to_owned(),
            CheckResult::Fail { violations, .. } => {
                format!("acknowledged writes were lost ({} times)", thousands(*violations))
            }
            CheckResult::Inconclusive { .. } => {
                "whether anything acknowledged was lost could not be seen".to_owned()
            }
        });
    }
    let judged = assessment.checks.iter().find(|c| c.check == HistoryCheck::Consistency);
    parts.extend(judged.and_then(|judged| judged.effort.clone()).filter(|effort| effort != "nothing"));
    parts.extend(assessment.caveat.map(str::to_owned));
    parts.join("; ")
}

/// The effect of a fault, as a part of a sentence.
fn at_the_fault(stretch: &Unavailable) -> String {
    match (stretch.is_distinguishable(), stretch.noise) {
        _ if stretch.nobody_waited() => "nobody waited then".to_owned(),
        (Some(false), Some(noise)) => {
            let is_longer = noise.worst.at_most_ms().is_some_and(|worst_ms| stretch.at_least_ms() > worst_ms);
            // With few intervals, such a difference is normal.
            let of = if is_longer { format!(", of {} such times", noise.times) } else { String::new() };
            format!(
                "{}, which is not distinguishable from no fault (at worst {} before it{of})",
                not_answered(stretch),
                longest_noise(&noise),
            )
        }
        _ => not_answered(stretch),
    }
}

/// The effect of the healing, as a part of a sentence; `None` if it is not distinguishable from noise.
fn at_the_healing(fault: &Failover) -> Option<String> {
    let stretch = fault
        .healing
        .as_ref()
        .filter(|stretch| stretch.is_distinguishable() != Some(false) && !stretch.nobody_waited())?;
    let until = match fault.settled_s {
        Some(_) => "until the cluster had settled",
        None => "while it had not settled yet",
    };
    Some(format!("later, {until}, for {}", with_operation(stretch)))
}

/// The quantiles of tables over faults: their names and parts.
pub const OVER_FAULTS: [(&str, f64); 4] = [("median", 0.5), ("p90", 0.9), ("p99", 0.99), ("worst", 1.0)];

/// A quantile over faults in words.
pub fn spread(values: &Distribution, q: f64) -> String {
    match values.quantile(q) {
        Some(value) if value.is_infinite() => "no end".to_owned(),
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
        kind.figures().into_iter().filter(|(_, values)| values.count() > 0).map(|(figure, values)| {
            let [median, p90, p99, worst] = OVER_FAULTS.map(|(_, q)| spread(values, q));
            [kind.kind.clone(), figure.to_owned(), thousands(values.count() as u64), median, p90, p99, worst]
        })
    });
    rows.collect()
}

/// The names of the columns of [`kinds`].
pub const KINDS: [&str; 7] = ["fault", "figure", "n", "median", "p90", "p99", "worst"];

/// How punctual the load generator was.
pub fn send_error(total: &Tally) -> Option<String> {
    let told = |q| total.send_errors.quantile_ms(q).map(time);
    let (p50, p99, max) = (told(0.5)?, told(0.99)?, told(1.0)?);
    Some(format!("Operations were sent {p50} after they were due (p50), {p99} (p99), at most {max}"))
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
        (true, _) => ("pass", "yes"),
        (false, true) => ("inconclusive", "not seen"),
        (false, false) => ("fail", "no"),
    }
}

#[cfg(test)]
mod tests {
    use evaluation_analysis::assessment::assess;
    use evaluation_run::synthetic::SyntheticRun;

    use super::*;

    #[test]
    fn faults_without_anything_to_compare_with_are_not_told_from_none() {
        let mut assessment = assess(&SyntheticRun::many_kills(3).run());
        let alone = |fault: &mut Failover| {
            fault.unavailable.noise = None;
            fault.healing = None;
        };
        alone(&mut assessment.failovers[0]);
        let text = sentence(&assessment);
        assert!(text.contains("there is nothing to compare 1 of them with"), "{text}");
        assert!(!text.contains("3 of them are distinguishable"), "{text}");
        assessment.failovers.iter_mut().for_each(alone);
        let text = sentence(&assessment);
        assert!(
            !text.contains("distinguishable from no fault") && text.contains("compare 3 of them"),
            "{text}"
        );
        // A single one that was not seen to settle was not healed and settled.
        let mut plan = SyntheticRun::leader_kill();
        plan.outages = vec![(15.003, 15.053), (23.2, 23.7)];
        let mut single = assess(&plan.run());
        assert!(sentence(&single).contains("until the cluster had settled"), "{}", sentence(&single));
        single.failovers[0].settled_s = None;
        assert!(!sentence(&single).contains("until the cluster had settled"), "{}", sentence(&single));
    }

    #[test]
    fn the_first_line_of_every_format_gives_the_reason() {
        let mut run = SyntheticRun::leader_kill().run();
        run.readback.as_mut().unwrap().nodes[0].images.clear();
        let assessment = assess(&run);
        let reason = &assessment.judgement.reasons[0];
        let terminal = crate::terminal::render(&assessment, std::path::Path::new("report.html"));
        assert!(reason.starts_with("check "), "{reason}");
        assert_eq!(terminal.lines().next(), Some(format!("fail: {reason}").as_str()));
        assert!(crate::summary::Summary::of(&run, &assessment).sentence.starts_with(reason));
    }
}
