//! The table of rules. Each is a function from observations to findings.

pub mod checks;
mod limits;
mod members;
mod outage;
mod plan;
pub mod properties;
mod trials;

use loadgen_record::properties::{Modality, Source};

use crate::{Finding, Kind, Observations, Rule, control, excuses};

/// A line in the table of rules.
pub struct RuleEntry {
    /// The values of `kind` and `rule` that its findings have, for the manual.
    pub findings: &'static str,
    /// What it requires.
    pub about: &'static str,
    find: fn(&Observations) -> Vec<Finding>,
}

/// All that a pass requires.
pub const RULES: [RuleEntry; 10] = [
    RuleEntry {
        findings: "`wrong_answer` or `diverged`, with the check",
        about: "No [built-in check](checks.md) finds a violation, whether or not it is [required](scenarios.md#checks).",
        find: |run| run.violations.iter().map(checks::violation).collect(),
    },
    RuleEntry {
        findings: "`not_recovered/restarts`",
        about: "Every member starts again after a fault.",
        find: members::not_started,
    },
    RuleEntry {
        findings: "`crash/no_crash`, `not_recovered/serves`, `diverged/replicas_agree`",
        about: "No member [exits by itself](verdict.md#exits). After the last heal, every node answers, and those that serve reads agree.",
        find: members::not_back,
    },
    RuleEntry {
        findings: "`outage/no_outage`",
        about: "There is no [outage](verdict.md#service) without a fault.",
        find: |run| Vec::from_iter(outage::longest(run)),
    },
    RuleEntry {
        findings: "`not_recovered/steady`, `undecided/steady`",
        about: "After each trial, every request and flow [serves](verdict.md#service), and every command and check has a result.",
        find: trials::unsteady,
    },
    RuleEntry {
        findings: "`leak/no_leak`",
        about: "No node [leaks file descriptors](scenarios.md#resource-limits).",
        find: members::leaks,
    },
    RuleEntry {
        findings: "`wrong_answer`, `command_failed`, `not_recovered`, `log_match` or `undecided`, with `response`, `check`, `assertion`, `command` or `log`",
        about: "[Your own rules](../testing/rules.md) and [test commands](../testing/commands.md) hold, and have a result.",
        find: properties::find,
    },
    RuleEntry {
        findings: "`crash/no_crash`, `log_match/log`, `wrong_answer/response`",
        about: "No exit, log line or missed deadline has only a doubt as its [excuse](excuses.md).",
        find: excuses::in_doubt,
    },
    RuleEntry {
        findings: "`limit`, `unavailable`, `not_recovered`, `generator_late`, `history_missing` or `undecided`, with the limit or check",
        about: "Every required check is decided, and every [limit](scenarios.md#limits) and [implied limit](verdict.md#implied-limits) is met.",
        find: |run| [checks::undecided(run), limits::not_met(run)].concat(),
    },
    RuleEntry {
        findings: "`incomplete`, `ineffective_fault`, `no_requests` or `not_injected`, with `as_planned`",
        about: "The run has requests and goes on to its end, and every fault is injected, [takes effect](run-directory.md#faults-must-take-effect) and is healed.",
        find: plan::find,
    },
];

/// All findings of a run, the most serious first.
pub fn find(run: &Observations) -> Vec<Finding> {
    let mut findings = Vec::from_iter(RULES.iter().flat_map(|rule| (rule.find)(run)));
    limits::name_the_error(run, &mut findings);
    // Queued work is not done while requests fail, so they come first.
    let has_outage = findings.iter().any(|one| one.rule == Rule::Steady && one.is_failure());
    let is_backlog =
        |one: &Finding| has_outage && one.rule == Rule::Property(Source::Check, Modality::Eventually);
    findings.sort_by_key(|one| if is_backlog(one) { one.kind.max(Kind::CommandFailed) } else { one.kind });
    excuses::cast_doubts(run, &mut findings);
    for finding in findings.iter_mut().filter(|one| one.rule != Rule::AsPlanned) {
        members::add_cause(run, finding);
        trials::attribute(run, finding);
    }
    control::apply(run, &mut findings);
    // Trials that a usual failure has cut short prove nothing.
    if findings.is_empty() {
        let why = "; the trials ended at errors or a latency that a control without faults has too, so raise pass.error_tolerance \
                   or pass.latency_tolerance";
        findings.extend(
            plan::not_injected(run, usize::MAX).map(|one| Finding { text: one.text.clone() + why, ..one }),
        );
    }
    // A crash explains why the run is not complete.
    if findings.iter().any(|finding| finding.kind == Kind::Crash && finding.is_failure()) {
        findings.retain(|finding| finding.kind != Kind::Incomplete);
    }
    // Failures keep their order. A doubtful one ranks with what could not be decided.
    findings.sort_by_key(|finding| match finding.doubt {
        _ if finding.is_failure() => None,
        Some(_) => Some(Kind::Undecided),
        None => Some(finding.kind),
    });
    findings
}
