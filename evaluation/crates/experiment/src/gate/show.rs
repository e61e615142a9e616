//! Presents a decision: on a terminal, as Markdown, and as JSON.

use std::fmt::Write;

use evaluation_analysis::verdict::Verdict;
use evaluation_report::{
    ci::{Case, Outcome, Suite},
    markdown, terminal,
};
use evaluation_run::escape::{self, line};
use loadgen_record::quantity::{bytes, percent, time};
use serde::Serialize;

use super::{Decision, Finding, Row};

/// The verdict in a word.
pub fn verdict(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "holds",
        Verdict::Fail => "regressed",
        Verdict::Inconclusive => "inconclusive",
    }
}

const HEAD: [&str; 6] = ["metric", "base", "head", "worse by", "limit", ""];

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

fn cells(row: &Row) -> [String; 6] {
    let unit = row.metric.unit();
    [
        row.metric.to_string(),
        number(row.base, unit),
        number(row.head, unit),
        row.interval(),
        percent(row.limit),
        row.finding.name().to_owned(),
    ]
}

fn heading(name: &str, decision: &Decision) -> String {
    let pairs = if decision.pairs == 1 { "pair" } else { "pairs" };
    let why = decision.reasons.first().map_or_else(String::new, |reason| format!(": {reason}"));
    format!("{name}: {}, after {} {pairs}{why}", verdict(decision.verdict), decision.pairs)
}

/// The decision as text for a terminal.
pub fn text(name: &str, decision: &Decision) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = writeln!(out, "{}", line(&heading(name, decision)));
    for reason in decision.reasons.iter().skip(1).chain(&decision.notes) {
        let _ = writeln!(out, "  - {}", line(reason));
    }
    let rows: Vec<_> =
        std::iter::once(HEAD.map(str::to_owned)).chain(decision.rows.iter().map(cells)).collect();
    let _ = writeln!(out, "\n{}", terminal::table(&rows));
    out
}

/// For a summary of a CI.
pub fn as_markdown(name: &str, decision: &Decision) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = writeln!(out, "## {}\n", markdown::plain(&heading(name, decision)));
    for reason in decision.reasons.iter().skip(1).chain(&decision.notes) {
        let _ = writeln!(out, "- {}", markdown::plain(reason));
    }
    out.push('\n');
    markdown::table(&mut out, &HEAD, 1);
    for row in &decision.rows {
        markdown::row(&mut out, &cells(row).map(|cell| markdown::plain(&cell)));
    }
    out.push('\n');
    out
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
pub fn json(decisions: &[(String, Decision)]) -> String {
    let bound = |value: f64| value.is_finite().then(|| value.exp_m1());
    let row = |row: &Row| RowJson {
        name: row.metric.to_string(),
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
    let shown: Vec<DecisionJson<'_>> = decisions
        .iter()
        .map(|(scenario, decision)| DecisionJson {
            scenario,
            verdict: verdict(decision.verdict),
            pairs: decision.pairs,
            reasons: &decision.reasons,
            notes: &decision.notes,
            elections: decision.elections,
            metrics: decision.rows.iter().map(row).collect(),
        })
        .collect();
    let shown = serde_json::json!({ "format": 1, "scenarios": shown });
    escape::json(&format!("{shown:#}\n"))
}

/// For a CI system: one case for each metric.
pub fn suite(name: &str, decision: &Decision) -> Suite {
    let metric = |row: &Row| {
        let told = || format!("worse by {}, the limit is {}", row.interval(), percent(row.limit));
        let outcome = match row.finding {
            Finding::Holds => Outcome::Passed,
            Finding::Regressed => Outcome::Failed(told()),
            Finding::Undecided => Outcome::Undecided(told()),
        };
        Case { name: row.metric.to_string(), outcome }
    };
    // For instance, limits that both sides broke.
    let notes =
        if decision.notes.is_empty() { Outcome::Passed } else { Outcome::Skipped(decision.notes.join("; ")) };
    Suite {
        name: name.to_owned(),
        verdict: Outcome::of(decision.verdict, &decision.reasons),
        cases: decision
            .rows
            .iter()
            .map(metric)
            .chain([Case { name: "notes".to_owned(), outcome: notes }])
            .collect(),
    }
}
