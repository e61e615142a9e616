//! Presents a decision: on a terminal, as Markdown, and as JSON.

use std::{borrow::Cow, fmt::Write};

use evaluation_analysis::verdict::Verdict;
use evaluation_report::{
    ci::{Case, Outcome, Suite},
    markdown, terminal,
};
use evaluation_run::escape::{self, line};
use loadgen_record::quantity::{bytes, percent, time};
use serde::Serialize;

use super::{Comparison, Decision, Finding, Row, comparison::Listed};

/// The verdict in a word.
pub fn verdict(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "holds",
        Verdict::Fail => "regressed",
        Verdict::Inconclusive => "inconclusive",
    }
}

const HEAD: [&str; 6] = ["metric", "base", "head", "worse by", "limit", ""];
const RUNS_HEAD: [&str; 5] = ["pair", "base", "verdict", "head", "verdict"];

/// A number with its unit.
pub(crate) fn number(value: f64, unit: &str) -> String {
    match unit {
        "ms" if value.is_infinite() => "no end".to_owned(),
        "ms" => time(value),
        "MB" => bytes((value * 1e6) as u64),
        "%" => format!("{value:.2} %"),
        "/s" => format!("{value:.1}/s"),
        _ => format!("{value:.3}"),
    }
}

impl Comparison {
    fn heading(&self) -> String {
        let Self { name, decision, .. } = self;
        let pairs = if decision.pairs == 1 { "pair" } else { "pairs" };
        let why = decision.reasons.first().map_or_else(String::new, |reason| format!(": {reason}"));
        format!("{name}: {}, after {} {pairs}{why}", verdict(decision.verdict), decision.pairs)
    }

    /// The list below the heading.
    fn remarks(&self) -> impl Iterator<Item = String> {
        let versions = self.versions.iter().map(|[base, head]| format!("base: {base}; head: {head}"));
        self.decision
            .reasons
            .iter()
            .skip(1)
            .cloned()
            .chain(versions)
            .chain(self.decision.notes.iter().cloned())
    }

    fn metric_rows(&self) -> impl Iterator<Item = [String; 6]> {
        self.decision.rows.iter().map(|row| {
            let unit = row.metric.unit();
            [
                row.metric.name(self.names),
                number(row.base, unit),
                number(row.head, unit),
                row.interval(),
                percent(row.limit),
                row.finding.name().to_owned(),
            ]
        })
    }

    /// Each pair with the verdicts that its runs have on their own.
    fn run_rows(&self) -> Vec<[String; 5]> {
        let cells = |run: Option<&Listed>| match run {
            Some(run) => [
                line(&run.path.file_name().unwrap_or_default().to_string_lossy()),
                run.verdict.name().to_owned(),
            ],
            None => ["–".to_owned(), "–".to_owned()],
        };
        let row = |index: usize| {
            let [[base, of_base], [head, of_head]] = self.runs.each_ref().map(|runs| cells(runs.get(index)));
            [(index + 1).to_string(), base, of_base, head, of_head]
        };
        (0..self.runs[0].len().max(self.runs[1].len())).map(row).collect()
    }

    /// As text for a terminal.
    pub(crate) fn text(&self) -> String {
        let mut out = String::new();
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{}", line(&self.heading()));
        for remark in self.remarks() {
            let _ = writeln!(out, "  - {}", line(&remark));
        }
        let rows: Vec<_> = std::iter::once(HEAD.map(str::to_owned)).chain(self.metric_rows()).collect();
        let _ = writeln!(out, "\n{}", terminal::table(&rows));
        let mut runs = self.run_rows();
        if !runs.is_empty() {
            runs.insert(0, RUNS_HEAD.map(str::to_owned));
            let _ = writeln!(out, "\n{}", terminal::table(&runs));
        }
        out
    }

    /// For the summary of a CI job.
    pub(crate) fn markdown(&self) -> String {
        let mut out = String::new();
        // Writing to a string cannot fail.
        let _ = writeln!(out, "## {}\n", markdown::plain(&self.heading()));
        for remark in self.remarks() {
            let _ = writeln!(out, "- {}", markdown::plain(&remark));
        }
        out.push('\n');
        markdown::table(&mut out, &HEAD, 1);
        for row in self.metric_rows() {
            markdown::row(&mut out, &row.map(|cell| markdown::plain(&cell)));
        }
        out.push('\n');
        let runs = self.run_rows();
        if !runs.is_empty() {
            out.push_str("<details><summary>The verdict of each run</summary>\n\n");
            markdown::table(&mut out, &RUNS_HEAD, RUNS_HEAD.len());
            for row in runs {
                markdown::row(&mut out, &row.map(|cell| markdown::plain(&cell)));
            }
            out.push_str("\n</details>\n\n");
        }
        out
    }

    /// For a CI system: one case for each metric.
    pub(crate) fn suite(&self) -> Suite {
        let Self { name, decision, .. } = self;
        let metric = |row: &Row| {
            let told = || format!("worse by {}, the limit is {}", row.interval(), percent(row.limit));
            let outcome = match row.finding {
                Finding::Holds => Outcome::Passed,
                Finding::Regressed => Outcome::Failed(told()),
                // The verdict did not need it.
                Finding::Undecided if decision.verdict == Verdict::Pass => Outcome::Skipped(told()),
                Finding::Undecided => Outcome::Undecided(told()),
            };
            Case { name: row.metric.name(self.names), outcome }
        };
        // For instance, limits that both sides broke.
        let notes = if decision.notes.is_empty() {
            Outcome::Passed
        } else {
            Outcome::Skipped(decision.notes.join("; "))
        };
        Suite {
            name: name.clone(),
            verdict: Outcome::of(decision.verdict, &decision.reasons),
            cases: decision
                .rows
                .iter()
                .map(metric)
                .chain([Case { name: "notes".to_owned(), outcome: notes }])
                .collect(),
        }
    }
}

/// The decision as text for a terminal.
pub fn text(name: &str, decision: &Decision) -> String {
    Comparison::bare(name, decision).text()
}

/// For a summary of a CI.
pub fn as_markdown(name: &str, decision: &Decision) -> String {
    Comparison::bare(name, decision).markdown()
}

/// For a CI system: one case for each metric.
pub fn suite(name: &str, decision: &Decision) -> Suite {
    Comparison::bare(name, decision).suite()
}

/// For scripts: one entry for each scenario.
pub fn json(decisions: &[(String, Decision)]) -> String {
    all_as_json(
        &decisions.iter().map(|(name, decision)| Comparison::bare(name, decision)).collect::<Vec<_>>(),
    )
}

#[derive(Serialize)]
struct DecisionJson<'a> {
    scenario: &'a str,
    verdict: &'static str,
    pairs: usize,
    reasons: &'a [String],
    notes: &'a [String],
    elections: [u64; 2],
    metrics: Vec<RowJson>,
    base: SideJson<'a>,
    head: SideJson<'a>,
}

#[derive(Serialize)]
struct SideJson<'a> {
    version: Option<&'a str>,
    runs: Vec<RunJson<'a>>,
}

impl<'a> SideJson<'a> {
    fn of(comparison: &'a Comparison, side: usize) -> Self {
        let run = |run: &'a Listed| RunJson {
            path: run.path.to_string_lossy(),
            commit: run.commit.as_deref(),
            verdict: run.verdict.name(),
        };
        Self {
            version: comparison.versions.as_ref().map(|versions| versions[side].as_str()),
            runs: comparison.runs[side].iter().map(run).collect(),
        }
    }
}

#[derive(Serialize)]
struct RunJson<'a> {
    path: Cow<'a, str>,
    commit: Option<&'a str>,
    verdict: &'static str,
}

#[derive(Serialize)]
struct RowJson {
    name: String,
    unit: &'static str,
    base: f64,
    head: f64,
    /// How much worse, as a part of the base: 0.1 is 10 %. `null` if there is no bound.
    worse: f64,
    worse_at_least: Option<f64>,
    worse_at_most: Option<f64>,
    p: f64,
    limit: f64,
    finding: &'static str,
}

/// For scripts: one entry for each scenario.
pub(crate) fn all_as_json(comparisons: &[Comparison]) -> String {
    let bound = |value: f64| value.is_finite().then(|| value.exp_m1());
    let row = |row: &Row, names| RowJson {
        name: row.metric.name(names),
        unit: row.metric.unit(),
        base: row.base,
        head: row.head,
        worse: row.worse.value.exp_m1(),
        worse_at_least: bound(row.worse.low),
        worse_at_most: bound(row.worse.high),
        p: row.worse.p,
        limit: row.limit,
        finding: row.finding.name(),
    };
    let shown: Vec<DecisionJson<'_>> = comparisons
        .iter()
        .map(|comparison @ Comparison { name, decision, names, .. }| DecisionJson {
            scenario: name,
            verdict: verdict(decision.verdict),
            pairs: decision.pairs,
            reasons: &decision.reasons,
            notes: &decision.notes,
            elections: decision.elections,
            metrics: decision.rows.iter().map(|one| row(one, *names)).collect(),
            base: SideJson::of(comparison, 0),
            head: SideJson::of(comparison, 1),
        })
        .collect();
    let shown = serde_json::json!({ "format": 1, "scenarios": shown });
    escape::json(&format!("{shown:#}\n"))
}
