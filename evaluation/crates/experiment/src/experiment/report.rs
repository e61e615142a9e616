//! The report of an experiment, as text, JSON and tables.

use std::path::PathBuf;

use evaluation_analysis::{curve::Repeated, verdict::Verdict};
use evaluation_report::{
    ci::{Outcome, Suite},
    figure::{self, Line, NodeTasks},
    narrow::{self, digits},
    terminal,
};
use evaluation_run::escape::{self, line};

use super::{
    measure::{Measured, Quantity},
    table::{self, Row},
};

/// Names of the files.
pub(super) mod file {
    /// The report for people.
    pub(crate) const HTML: &str = "experiment.html";
    /// The table for CI summaries.
    pub(crate) const MARKDOWN: &str = "experiment.md";
    /// The figures of each combination.
    pub(crate) const FIGURES: &str = "experiment.csv";
    /// The results of each combination under each load.
    pub(crate) const LOAD: &str = "load.csv";
    /// The figures of each run.
    pub(crate) const RUNS: &str = "runs.csv";
    /// The outage after each fault.
    pub(crate) const OUTAGES: &str = "outages.csv";
    /// The sealing tasks of each node over time.
    pub(crate) const TASKS: &str = "tasks.csv";
}

/// The report of an experiment.
#[derive(Debug)]
pub struct Made {
    /// The report for people.
    pub html: PathBuf,
    /// The worst verdict about a run; inconclusive at best if runs are missing.
    pub verdict: Verdict,
    /// The checks and limits of every run.
    pub suites: Vec<Suite>,
    pub(super) name: String,
    pub(super) measured: Vec<Measured>,
    pub(super) rows: Vec<Row>,
    /// How many runs are still to be executed.
    pub(super) missing: usize,
}

impl Made {
    /// `policies: 6 combinations, 18 runs`.
    pub(super) fn title(&self) -> String {
        let count = |count: usize, what: &str| format!("{count} {what}{}", if count == 1 { "" } else { "s" });
        let (combinations, runs) = (self.rows.len(), self.measured.len());
        format!("{}: {}, {}", self.name, count(combinations, "combination"), count(runs, "run"))
    }

    /// A caveat about latencies, if those of any run are easily misunderstood.
    pub(super) fn caveat(&self) -> Option<&'static str> {
        self.measured.iter().find_map(|run| run.caveat)
    }

    /// Why the runs do not pass, most serious first: the name of each such run, and its first reason.
    pub(super) fn reasons(&self) -> Vec<String> {
        let mut reasons: Vec<(bool, String)> = Vec::new();
        for Suite { name, verdict, .. } in &self.suites {
            if let Outcome::Failed(why) | Outcome::Undecided(why) = verdict {
                let first = why.lines().next().unwrap_or_default();
                reasons.push((matches!(verdict, Outcome::Undecided(_)), format!("{name}: {first}")));
            }
        }
        reasons.sort_by_key(|(is_undecided, _)| *is_undecided);
        reasons.into_iter().map(|(_, reason)| reason).collect()
    }

    /// What the plots show of each combination.
    pub(super) fn lines(&self) -> Vec<Line> {
        self.rows.iter().map(|row| row.line.clone()).collect()
    }

    /// The name of the plot that answers the experiment's question, and that answer.
    pub(super) fn answer(&self) -> Option<(&'static str, String)> {
        figure::answer(&self.lines())
    }

    /// What readers of the table must know.
    pub(super) fn legend(&self) -> &'static str {
        match self.rows.iter().any(Row::has_losses) {
            true => "The warm-up is left out. Latency is that of the successful requests.",
            false => "The warm-up is left out.",
        }
    }

    /// The title, after the first reason why the runs do not pass.
    pub(super) fn headline(&self) -> String {
        match &self.reasons()[..] {
            [] => self.title(),
            [reason] => format!("{reason}; {}", self.title()),
            [reason, others @ ..] => format!("{reason}; {} more do not pass; {}", others.len(), self.title()),
        }
    }

    /// Notes that readers need before they read the figures.
    pub(super) fn warnings(&self) -> Vec<String> {
        let missing = (self.missing > 0).then(|| format!("{} runs are still missing", self.missing));
        let incomplete = self.measured.iter().filter_map(|run| {
            Some(format!("{} is not complete, and does not count: {}", run.name, run.interrupted.as_ref()?))
        });
        missing.into_iter().chain(incomplete).chain(self.caveat().map(str::to_owned)).collect()
    }

    /// The report as text for a terminal.
    pub(super) fn text(&self) -> String {
        let columns = table::columns(&self.rows);
        // The first column is repeated in each block of a wide table, so it is short.
        let head = ["", "combination", "runs", "verdict"].map(str::to_owned).into_iter();
        let mut cells: Vec<Vec<String>> = vec![head.chain(columns.iter().map(ToString::to_string)).collect()];
        cells.extend(self.rows.iter().zip(1..).map(|(row, number): (_, u32)| {
            let name = if self.rows.len() > 26 { number.to_string() } else { row.line.letter.to_string() };
            let values = columns.iter().map(|quantity| row.value(quantity));
            [name, row.line.label.clone(), row.runs.to_string(), row.verdicts.clone()]
                .into_iter()
                .chain(values)
                .collect()
        }));
        let warnings: String =
            self.warnings().iter().map(|warning| format!("  - {}\n", line(warning))).collect();
        let verdict = self.verdict.name();
        let (plot, answer) = self.answer().unzip();
        format!(
            "{verdict}: {}\n{warnings}\n{}{}\n  {}\n{}",
            line(&self.headline()),
            answer.map(|answer| terminal::labelled(&[("result", answer)]) + "\n").unwrap_or_default(),
            terminal::table(&cells),
            self.legend(),
            terminal::files(plot, file::FIGURES, &self.html),
        )
    }

    /// The report as JSON for scripts.
    pub(super) fn json(&self) -> String {
        let combinations = self.rows.iter().map(|row| {
            let figures = row.narrow().map(|narrow::Row { figure, unit, value, low, high, runs, note, .. }| {
                serde_json::json!({
                    "figure": figure, "unit": unit, "value": value, "low": low, "high": high, "runs": runs, "note": note,
                })
            });
            let figures: Vec<_> = figures.collect();
            serde_json::json!({ "name": row.line.label, "runs": row.runs, "verdicts": row.verdicts, "figures": figures })
        });
        let told = serde_json::json!({
            "format": 1,
            "experiment": self.name,
            "verdict": self.verdict.name(),
            "reasons": self.reasons(),
            "html": self.html.to_string_lossy(),
            "missing": self.missing,
            "combinations": combinations.collect::<Vec<_>>(),
        });
        escape::json(&format!("{told:#}\n"))
    }

    pub(super) fn figures(&self) -> String {
        narrow::csv(&Vec::from_iter(self.rows.iter().flat_map(Row::narrow)))
    }

    pub(super) fn load(&self) -> String {
        let head = [
            "combination",
            "offered",
            "answered",
            "low",
            "high",
            "p50_ms",
            "p99_ms",
            "p50_low_ms",
            "p50_high_ms",
            "p99_low_ms",
            "p99_high_ms",
            "throughput",
            "throughput_low",
            "throughput_high",
            "errors_percent",
            "scheduled",
        ];
        let cells = |figure: Option<&Repeated>| {
            let (low, high) = figure.and_then(|figure| figure.interval.bounds).unzip();
            [figure.map(Repeated::value), low, high].map(digits)
        };
        let rows = self.rows.iter().flat_map(|row| {
            row.line.curve.points.iter().map(move |point| {
                let [answered, low, high] = cells(Some(&point.answered));
                let [p50, p50_low, p50_high] = cells(point.p50_ms.as_ref());
                let [p99, p99_low, p99_high] = cells(point.p99_ms.as_ref());
                let [throughput, throughput_low, throughput_high] = cells(Some(&point.throughput));
                let [errors, ..] = cells(point.errors.as_ref());
                let [offered, scheduled] = [Some(point.offered), Some(point.rate)].map(digits);
                [
                    row.line.label.clone(),
                    offered,
                    answered,
                    low,
                    high,
                    p50,
                    p99,
                    p50_low,
                    p50_high,
                    p99_low,
                    p99_high,
                    throughput,
                    throughput_low,
                    throughput_high,
                    errors,
                    scheduled,
                ]
            })
        });
        csv(head, rows)
    }

    pub(super) fn runs(&self) -> String {
        let rows = self.measured.iter().flat_map(|run| {
            let is_new = |quantity: &Quantity| matches!(quantity, Quantity::Peak | Quantity::Median);
            run.values
                .iter()
                .filter(move |(quantity, _)| !(run.has_first_definitions && is_new(quantity)))
                .map(move |(quantity, value)| {
                    let (name, unit) = (table::name(&run.settings), quantity.unit().to_owned());
                    [
                        run.name.clone(),
                        name,
                        quantity.to_string(),
                        unit,
                        digits(Some(*value)),
                        run.verdict.name().to_owned(),
                    ]
                })
        });
        csv(["run", "combination", "figure", "unit", "value", "verdict"], rows)
    }

    pub(super) fn outages(&self) -> String {
        let rows = self.measured.iter().flat_map(|run| {
            run.outages.iter().flat_map(move |(fault, outages)| {
                outages.iter().map(move |outage| {
                    let name = table::name(&run.settings);
                    [run.name.clone(), name, fault.clone(), digits(Some(*outage))]
                })
            })
        });
        csv(["run", "combination", "fault", "unavailable_ms"], rows)
    }

    pub(super) fn tasks(&self) -> String {
        let rows = self.rows.iter().flat_map(|row| {
            row.line.tasks.iter().flat_map(move |NodeTasks { node, tasks }| {
                tasks.iter().map(move |(at_s, tasks)| {
                    [row.line.label.clone(), node.to_string(), digits(Some(*at_s)), digits(Some(*tasks))]
                })
            })
        });
        csv(["combination", "node", "at_s", "tasks"], rows)
    }
}

fn csv<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    evaluation_report::csv::text([head.map(str::to_owned)].into_iter().chain(rows))
}
