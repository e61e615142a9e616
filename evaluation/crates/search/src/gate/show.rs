//! Presents decisions: on a terminal, as Markdown, as JSON and for a CI system.

use evaluation_analysis::verdict::Verdict;
use evaluation_report::{
    ci::{Case, Outcome, Suite},
    document::{self, Document, Format},
    table::{Column, Table},
};
use loadgen_record::quantity::{counted, percent};
use serde_json::json;

use super::{Decision, Finding, Row};
use crate::runs::Run;

/// The verdict in a word.
fn verdict(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "holds",
        Verdict::Fail => "regressed",
        Verdict::Inconclusive => "inconclusive",
    }
}

/// Decisions for people.
pub(crate) fn render(decisions: &[Decision], format: Format) -> String {
    Document::write(format, "", |out| decisions.iter().for_each(|decision| decision.write(out)))
}

impl Decision {
    fn write(&self, out: &mut Document) {
        let why = self.reasons.first().map_or_else(String::new, |reason| format!(": {reason}"));
        let pairs = counted(self.pairs as u64, "pair");
        let is_blocked = self.verdict == Verdict::Inconclusive && !self.can_pass;
        let blocked = if is_blocked { " and cannot pass" } else { "" };
        out.heading(2, &format!("{}: {}{blocked}, after {pairs}{why}", self.name, verdict(self.verdict)));
        let versions = self.versions.iter().map(|[base, head]| format!("base: {base}; head: {head}"));
        let remarks = self.reasons.iter().skip(1).cloned().chain(versions).chain(self.notes.iter().cloned());
        out.list(&Vec::from_iter(remarks));

        let metric = |row: &Row| {
            let [base, head] = [row.base, row.head].map(|value| row.metric.words(value));
            let finding = row.finding.name().to_owned();
            [row.metric.to_string(), base, head, row.change(), percent(row.limit), finding]
        };
        let metrics = Table::default()
            .columns(Column::Short, ["metric"])
            .columns(Column::Number, ["base", "head", "worse by", "limit", ""]);
        out.table("Metrics", &metrics.rows(self.rows.iter().map(metric)));

        let cells = |run: Option<&Run>| match run {
            Some(run) => [run.folder_name(), run.verdict.name().to_owned()],
            None => ["–".to_owned(), "–".to_owned()],
        };
        let pair = |index: usize| {
            let [[base, of_base], [head, of_head]] = self.runs.each_ref().map(|runs| cells(runs.get(index)));
            [(index + 1).to_string(), base, of_base, head, of_head]
        };
        let runs = Table::default().columns(Column::Short, ["pair", "base", "verdict", "head", "verdict"]);
        let runs = runs.rows((0..self.runs[0].len().max(self.runs[1].len())).map(pair));
        out.folded("The verdict of each run", |out| out.table("Runs", &runs));
    }

    /// For a CI system: one case for each metric.
    pub(crate) fn suite(&self) -> Suite {
        let metric = |row: &Row| {
            let told = || format!("worse by {}, the limit is {}", row.change(), percent(row.limit));
            let outcome = match row.finding {
                Finding::Holds => Outcome::Passed,
                Finding::Regressed => Outcome::Failed(told()),
                // The verdict did not need it.
                Finding::Undecided if self.verdict == Verdict::Pass => Outcome::Skipped(told()),
                Finding::Undecided => Outcome::Undecided(told()),
            };
            Case { name: row.metric.to_string(), outcome }
        };
        // For instance, limits that both sides broke.
        let outcome =
            if self.notes.is_empty() { Outcome::Passed } else { Outcome::Skipped(self.notes.join("; ")) };
        let cases =
            self.rows.iter().map(metric).chain([Case { name: "notes".to_owned(), outcome }]).collect();
        Suite { name: self.name.clone(), verdict: Outcome::of(self.verdict, &self.reasons), cases }
    }
}

/// For scripts: one entry for each scenario.
pub(crate) fn json(decisions: &[Decision]) -> String {
    let metric = |row: &Row| {
        let bound = |value: f64| value.is_finite().then(|| row.metric.share_of(value));
        json!({
            "name": row.metric.to_string(),
            "unit": row.metric.unit(),
            "base": row.base,
            "head": row.head,
            "worse": bound(row.worse.value),
            "worse_at_least": bound(row.worse.low),
            "worse_at_most": bound(row.worse.high),
            "p": row.worse.p,
            "limit": row.limit,
            "finding": row.finding.name(),
        })
    };
    let run = |run: &Run| json!({ "path": run.path.to_string_lossy(), "commit": run.commit, "verdict": run.verdict.name() });
    let scenario = |decision: &Decision| {
        let side = |side: usize| {
            let version = decision.versions.as_ref().map(|versions| &versions[side]);
            json!({ "version": version, "runs": Vec::from_iter(decision.runs[side].iter().map(run)) })
        };
        json!({
            "scenario": decision.name,
            "verdict": verdict(decision.verdict),
            "can_pass": decision.can_pass,
            "pairs": decision.pairs,
            "at_once": decision.at_once,
            "reasons": decision.reasons,
            "notes": decision.notes,
            "elections": decision.elections,
            "metrics": Vec::from_iter(decision.rows.iter().map(metric)),
            "base": side(0),
            "head": side(1),
        })
    };
    document::json(&json!({ "format": 1, "scenarios": Vec::from_iter(decisions.iter().map(scenario)) }))
}
