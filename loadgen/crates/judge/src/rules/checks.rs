//! The findings of the checkers of the history.

use loadgen_record::quantity::counted;
use loadgen_scenario::HistoryCheck;

use crate::{Finding, Kind, Observations, Rule, Variant, Violation};

/// The finding that a violation is.
pub fn violation(found: &Violation) -> Finding {
    let Violation { check, anomaly, count, members, span_s, fault, evidence, text, title } = found.clone();
    let kind = if check == HistoryCheck::Converged { Kind::Diverged } else { Kind::WrongAnswer };
    let text = format!("{text} (check {}: {})", check.name(), counted(count, "violation"));
    Finding {
        variant: anomaly.map(Variant::Anomaly),
        violations: count,
        members,
        span_s,
        fault,
        evidence,
        title,
        ..Finding::new(kind, Rule::Check(check), text)
    }
}

/// Checks that lack the same share their text.
pub(super) fn undecided(run: &Observations) -> Vec<Finding> {
    let findings = run.open_checks.iter().map(|&(check, reason)| {
        let alike = run.open_checks.iter().filter(|other| other.1 == reason);
        let names = Vec::from_iter(alike.map(|other| other.0.name()));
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
