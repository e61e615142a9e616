//! Makes the reports of scripted runs, and reads them.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use evaluation_calibration::{Ledger, Script};
use evaluation_report::terminal::{Detail, render};
use loadgen_scenario::Scenario;
use serde_json::{Value, json};
use tempfile::TempDir;

/// A row of a table.
#[derive(Debug, Clone)]
pub struct Row(BTreeMap<String, String>);

impl Row {
    pub fn text(&self, column: &str) -> &str {
        &self.0[column]
    }

    #[track_caller]
    pub fn number(&self, column: &str) -> f64 {
        self.text(column).parse().unwrap_or_else(|_| panic!("no {column} in {self:?}"))
    }

    pub fn bounds(&self) -> (f64, f64) {
        (self.number("low"), self.number("high"))
    }
}

/// The folder of a run or an experiment.
pub struct Outputs {
    pub folder: PathBuf,
    /// The summary for a terminal, on one line. Of an experiment, its table in Markdown.
    pub summary: String,
    pub ledgers: Vec<Ledger>,
    narrow: &'static str,
    _root: TempDir,
}

impl Outputs {
    pub fn of_run(script: &Script, scenario: Scenario) -> Self {
        let root = TempDir::new().unwrap();
        let (folder, ledger) = evaluation_calibration::run(script, scenario, root.path()).unwrap();
        let made = evaluation_report::make(&folder).unwrap();
        assert_eq!(made.run.manifest.interrupted, None);
        let summary = render(&made.run, &made.assessment, &made.html, Detail::Full);
        let summary = Vec::from_iter(summary.split_whitespace()).join(" ");
        Self { folder, summary, ledgers: vec![ledger], narrow: "summary.csv", _root: root }
    }

    /// An experiment with one combination.
    pub fn of_experiment(runs: impl IntoIterator<Item = (Script, Scenario)>) -> Self {
        let root = TempDir::new().unwrap();
        let folder = root.path().to_owned();
        let run = |(script, scenario): (Script, Scenario)| {
            let text = scenario.to_toml();
            let (run, ledger) = evaluation_calibration::run(&script, scenario, &folder.join("runs")).unwrap();
            (
                json!({ "combination": 0, "settings": {}, "scenario": text, "folder": run.file_name().unwrap().to_str() }),
                ledger,
            )
        };
        let (runs, ledgers): (Vec<_>, _) = runs.into_iter().map(run).unzip();
        let machine = loadgen_run::describe_machine();
        let index =
            json!({ "format": 1, "name": "scripted", "program": "", "machine": machine, "runs": runs });
        fs::write(folder.join("experiment.json"), index.to_string()).unwrap();
        evaluation_search::experiment::make(&folder).unwrap();
        let summary = fs::read_to_string(folder.join("experiment.md")).unwrap();
        Self { folder, summary, ledgers, narrow: "experiment.csv", _root: root }
    }

    pub fn table(&self, name: impl AsRef<Path>) -> Vec<Row> {
        csv::Reader::from_path(self.folder.join(name))
            .unwrap()
            .deserialize()
            .map(|row| Row(row.unwrap()))
            .collect()
    }

    /// A row of the narrow table.
    pub fn find(&self, figure: &str) -> Option<Row> {
        self.table(self.narrow).into_iter().find(|row| row.text("figure") == figure)
    }

    #[track_caller]
    pub fn figure(&self, figure: &str) -> Row {
        self.find(figure).unwrap_or_else(|| panic!("there is no figure {figure}: {}", self.summary))
    }

    #[track_caller]
    pub fn value(&self, figure: &str) -> f64 {
        self.figure(figure).number("value")
    }

    pub fn json(&self) -> Value {
        serde_json::from_slice(&fs::read(self.folder.join("summary.json")).unwrap()).unwrap()
    }

    /// Asserts that a plot and the summary both have these words.
    #[track_caller]
    pub fn assert_shown(&self, plot: &str, words: &str) {
        let svg = fs::read_to_string(self.folder.join(format!("figures/{plot}.svg"))).unwrap();
        let texts = svg.split("</text>").filter_map(|text| Some(text.rsplit_once('>')?.1.trim()));
        let text = Vec::from_iter(texts).join(" ");
        assert!(text.contains(words), "{words:?} is not in the plot {plot}: {text}");
        assert!(self.summary.contains(words), "{words:?} is not in the summary: {}", self.summary);
    }
}
