//! The report of an experiment, for people and as JSON.

use std::{collections::BTreeSet, path::PathBuf};

use evaluation_analysis::verdict::Verdict;
use evaluation_report::{
    ci::{Outcome, Suite},
    document::{self, Document, Format},
    figure::{self, Figure, Line, MAX_TRACES, Setting},
    file, link, narrow,
    page::inline,
    table::{Cell, Column, Table},
    terminal,
};
use loadgen_record::quantity::counted;
use maud::html;

use super::table::{self, Measured, Row};
use crate::runs::{Run, facts};

/// The file with the figures of each combination.
pub(super) const FIGURES: &str = "experiment.csv";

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
    fn title(&self) -> String {
        let (combinations, runs) = (self.rows.len() as u64, self.measured.len() as u64);
        format!("{}: {}, {}", self.name, counted(combinations, "combination"), counted(runs, "run"))
    }

    /// How the runs were made. All had the same machine.
    pub(super) fn setting(&self) -> Setting {
        let runs = || self.measured.iter().map(|one| &one.run);
        let drivers = Vec::from_iter(self.drivers()).join(", ");
        let words = match runs().all(Run::is_simulated) {
            true => {
                "Simulated: these figures follow from a model, and were not measured on a machine".to_owned()
            }
            false => format!("Driver {drivers}, on {}", self.machine()),
        };
        let caveat = runs().find_map(|run| run.caveat);
        Setting { words, is_simulated: runs().any(Run::is_simulated), caveat }
    }

    fn drivers(&self) -> BTreeSet<String> {
        self.measured.iter().map(|one| facts::value(&one.run.facts, facts::DRIVER)).collect()
    }

    fn machine(&self) -> String {
        let first = self.measured.first();
        first.map(|one| facts::value(&one.run.circumstances, facts::MACHINE)).unwrap_or_default()
    }

    /// Why the runs do not pass, most serious first: the name of each such run, and its first reason.
    fn reasons(&self) -> Vec<String> {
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

    /// What readers of the table must know.
    fn legend(&self) -> String {
        let losses =
            self.rows.iter().any(Row::has_losses).then_some(" Latency is that of the successful requests.");
        format!("{}. The warm-up is left out.{}", self.setting().words, losses.unwrap_or_default())
    }

    /// The title, after the first reason why the runs do not pass.
    fn headline(&self) -> String {
        match &self.reasons()[..] {
            [] => self.title(),
            [reason] => format!("{reason}; {}", self.title()),
            [reason, others @ ..] => format!("{reason}; {} more do not pass; {}", others.len(), self.title()),
        }
    }

    /// Notes that readers need before they read the figures.
    fn warnings(&self) -> Vec<String> {
        let missing = (self.missing > 0).then(|| format!("{} runs are still missing", self.missing));
        let incomplete = self.measured.iter().filter_map(|Measured { run, .. }| {
            Some(format!("{} is not complete, and does not count: {}", run.name, run.interrupted.as_ref()?))
        });
        let remarks = crate::runs::remarks(self.measured.iter().map(|measured| &measured.run));
        missing
            .into_iter()
            .chain(incomplete)
            .chain(self.setting().caveat.map(str::to_owned))
            .chain(remarks)
            .collect()
    }

    /// The report as text for a terminal.
    pub(super) fn text(&self) -> String {
        let plot = figure::answer(&self.lines()).map(|(plot, _)| plot);
        self.render(Format::Terminal, &[]) + &terminal::files(plot, FIGURES, &self.html)
    }

    /// The report for people. A page begins with the first of the `figures`.
    pub(super) fn render(&self, format: Format, figures: &[Figure]) -> String {
        let (title, verdict) = (self.title(), self.verdict.name());
        Document::write(format, &title, |out| {
            if format != Format::Html {
                out.heading(1, &format!("{verdict}: {}", self.headline()));
                out.list(&self.warnings());
                figure::answer(&self.lines()).inspect(|(_, answer)| out.result(answer));
                out.table("Metrics by combination", &self.combinations());
                return out.note(&self.legend());
            }
            let warnings = [self.reasons(), self.warnings()].concat();
            out.heading(1, &title);
            out.html(&html! {
                div class={ "verdict " (verdict) } {
                    b { (verdict) }
                    @if !warnings.is_empty() { ul { @for warning in &warnings { li { (warning) } } } }
                }
                @if let Some(lead) = figures.first() { div.lead { (inline(lead)) } }
            });
            out.heading(2, "Combinations");
            out.table("Metrics by combination", &self.combinations());
            out.html(&html! { p.quiet {
                (self.legend()) " Every combination ran once, in random order, before any ran again. Ranges are 95 % confidence "
                "intervals, which assume independent runs. A single run has none."
                @if self.rows.len() > MAX_TRACES {
                    " Plots with a colour for each combination show the first " (MAX_TRACES) ", because more cannot be told apart."
                }
            } });
            if figures.len() > 1 {
                out.heading(2, "Figures");
                out.figures(&figures[1..]);
            }
            out.heading(2, "Runs");
            out.table("Runs", &self.runs());
        })
    }

    fn combinations(&self) -> Table {
        let columns = table::columns(&self.rows);
        let rows = self.rows.iter().enumerate().map(|(place, row)| {
            // A terminal repeats the first column in each block of a wide table, so it is short.
            let letter = if self.rows.len() > 26 { (place + 1).to_string() } else { row.line.letter.into() };
            let about = [row.line.label.clone(), row.runs.to_string(), row.verdicts.clone()].map(Cell::from);
            let values = columns.iter().map(|metric| Cell::interval(row.value(metric), row.interval(metric)));
            [Cell::trace(letter, place)].into_iter().chain(about).chain(values)
        });
        Table::default()
            .columns(Column::Short, [""])
            .columns(Column::Text, ["combination"])
            .columns(Column::Number, ["runs"])
            .columns(Column::Short, ["verdict"])
            .columns(Column::Number, &columns)
            .rows(rows)
    }

    fn runs(&self) -> Table {
        let rows = self.measured.iter().map(|Measured { run, settings, .. }| {
            let report = self.html.parent().and_then(|folder| link(folder, &run.path.join(file::HTML)));
            [
                Cell::link(&run.name, report),
                table::name(settings).into(),
                Cell::mark(run.verdict.name(), run.verdict),
            ]
        });
        Table::default().columns(Column::Text, ["run", "combination", "verdict"]).rows(rows)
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
        document::json(&serde_json::json!({
            "format": 1,
            "experiment": self.name,
            "drivers": self.drivers(),
            "machine": self.machine(),
            "verdict": self.verdict.name(),
            "reasons": self.reasons(),
            "html": self.html.to_string_lossy(),
            "missing": self.missing,
            "combinations": combinations.collect::<Vec<_>>(),
        }))
    }
}
