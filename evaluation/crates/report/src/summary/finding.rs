//! The findings in `summary.json`.

use evaluation_analysis::findings::{self, Variant};
use serde::Serialize;

use super::rounded;

/// A reason why the run does not pass.
#[derive(Debug, Serialize)]
pub(crate) struct Finding {
    /// What was found, such as `wrong_answer`, `crash` or `undecided`.
    kind: &'static str,
    /// What it makes of the run: `fail` or `inconclusive`.
    verdict: &'static str,
    /// The check, limit or rule that is broken, or could not be decided.
    rule: String,
    /// What tells findings of one rule apart, such as the name of an anomaly.
    variant: Option<String>,
    /// Equal for two occurrences of the same failure, whatever their times, faults, values and nodes.
    signature: String,
    /// The names of the nodes, services or other processes that it concerns, as far as they are known.
    members: Vec<String>,
    /// When it began.
    from_s: Option<f64>,
    /// When it ended.
    to_s: Option<f64>,
    /// The index of the fault that it concerns, or that was nearest. Nearness is no proof of cause.
    fault: Option<usize>,
    /// Counter-examples, measurements, errors or lines of a log.
    evidence: Vec<String>,
    /// Why a failure is not charged to the system.
    excuse: Option<String>,
    /// The finding in a sentence, whose wording may change.
    text: String,
    /// The same in one short line, with the total, the member and the time.
    headline: String,
}

impl Finding {
    pub(crate) fn of(finding: &findings::Finding) -> Self {
        Self {
            kind: finding.kind.name(),
            verdict: finding.verdict().name(),
            rule: finding.rule.name().to_owned(),
            variant: finding.variant.as_ref().map(Variant::name),
            signature: finding.signature(),
            members: finding.members.iter().map(|member| member.name.clone()).collect(),
            from_s: finding.span_s.map(|span| rounded(span.0)),
            to_s: finding.span_s.map(|span| rounded(span.1)),
            fault: finding.fault,
            evidence: finding.evidence.clone(),
            excuse: finding.doubt.as_ref().map(|doubt| doubt.text.clone()),
            text: finding.reason(),
            headline: finding.headline(),
        }
    }
}

#[cfg(test)]
mod tests {
    use evaluation_analysis::assessment::assess;
    use evaluation_synthetic::SyntheticRun;
    use loadgen_record::problems::{NodeProblem, Symptom};
    use serde_json::{Value, json};

    #[test]
    fn the_summary_has_each_finding_as_data() {
        let mut run = SyntheticRun::leader_kill().run();
        run.problems.push(NodeProblem::new(Some(2), Symptom::Crashed, "bad checksum"));
        let summary: Value = serde_json::from_str(&crate::summary_json(&run, &assess(&run))).unwrap();
        let expected = json!([{
            "kind": "crash", "verdict": "fail", "rule": "no_crash", "variant": null, "signature": "crash/no_crash",
            "members": ["n2"], "from_s": null, "to_s": null, "fault": null, "evidence": ["bad checksum"],
            "excuse": null, "text": "n2 crashed: bad checksum", "headline": "n2 crashed: bad checksum",
        }]);
        assert_eq!(summary["findings"], expected);
    }
}
