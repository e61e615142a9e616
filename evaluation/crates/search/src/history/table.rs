//! The CSV file of a history. Pure.

use std::collections::{BTreeMap, BTreeSet};

use evaluation_report::figure::MetricHistory;
use loadgen_scenario::client::OperationNames;

use crate::runs::Metric;

/// The columns before the metrics.
const ABOUT: [&str; 3] = ["time", "run", "commit"];
/// The columns after them. Where the second one changes, so may a metric, without any change in the system.
const VERDICT: &str = "verdict";
const DEFINITIONS: &str = "definitions";
/// The commit of a run that has recorded none.
const UNKNOWN: &str = "unknown";
/// The length of a commit's name in a plot.
const SHORT_HASH: usize = 7;

/// A row: each cell after the name of its column.
pub(super) type Cells = Vec<(String, String)>;

/// A table as it is stored.
#[derive(Debug)]
pub(super) struct Table {
    text: String,
    head: Vec<String>,
    /// The runs that are in it.
    pub(super) names: BTreeSet<String>,
}

impl Table {
    /// Reads a table, which an editor or a spreadsheet may have saved.
    pub(super) fn read(bytes: &[u8]) -> Result<Self, String> {
        let decoded = veil_types::text::decode_lines(bytes).map_err(|error| error.to_string())?;
        let text: String = decoded.trim_end().lines().flat_map(|line| [line, "\n"]).collect();
        let mut reader = csv::Reader::from_reader(text.as_bytes());
        let head: Vec<String> =
            reader.headers().map_err(|e| e.to_string())?.iter().map(str::to_owned).collect();
        if !head.is_empty() && !head.iter().take(ABOUT.len()).eq(ABOUT.iter()) {
            return Err(format!("the first columns are not {}, separated by commas", ABOUT.join(", ")));
        }
        let mut names = BTreeSet::new();
        for row in reader.records() {
            names.extend(row.map_err(|e| e.to_string())?.get(1).map(str::to_owned));
        }
        Ok(Self { text, head, names })
    }

    /// Gives the columns today's names, and adds the last ones to a table that was begun without them.
    pub(super) fn migrate(&mut self) -> Result<(), csv::Error> {
        if let Some((_, rows)) = self.text.split_once('\n') {
            self.head = self.head.iter().map(|name| Metric::current_name(name)).collect();
            self.text = evaluation_report::csv::text([&self.head]) + rows;
        }
        for (name, cell) in [(VERDICT, ""), (DEFINITIONS, "1")] {
            if self.head.is_empty() || self.head.iter().any(|column| column == name) {
                continue;
            }
            self.head.push(name.to_owned());
            let mut writer = csv::Writer::from_writer(Vec::new());
            writer.write_record(&self.head)?;
            for row in csv::Reader::from_reader(self.text.as_bytes()).records() {
                writer.write_record(row?.iter().chain([cell]))?;
            }
            writer.flush()?;
            self.text = String::from_utf8_lossy(writer.get_ref()).into_owned();
        }
        Ok(())
    }

    /// Its text with further rows. The first row decides which metrics there are; a metric that a later row lacks is not a
    /// number.
    pub(super) fn extended(mut self, new: Vec<Cells>) -> String {
        let mut rows = Vec::new();
        for cells in new {
            if self.head.is_empty() {
                self.head = cells.iter().map(|(column, _)| column.clone()).collect();
                rows.push(self.head.clone());
            }
            let cells = BTreeMap::from_iter(cells);
            rows.push(
                self.head
                    .iter()
                    .map(|name| cells.get(name).map_or("nan", String::as_str).to_owned())
                    .collect(),
            );
        }
        self.text + &evaluation_report::csv::text(rows)
    }

    /// Its commits in the order in which they first occur, and each metric over them. A run without a commit stands alone.
    pub(super) fn over_commits(&self) -> (Vec<String>, Vec<MetricHistory>) {
        let columns = self.head.iter().enumerate().skip(ABOUT.len());
        let columns =
            Vec::from_iter(columns.filter(|(_, name)| ![VERDICT, DEFINITIONS].contains(&name.as_str())));
        let named = |name: &str| MetricHistory { name: with_unit(name), values: Vec::new() };
        let mut metrics = Vec::from_iter(columns.iter().map(|(_, name)| named(name)));
        let mut commits: Vec<String> = Vec::new();
        for row in csv::Reader::from_reader(self.text.as_bytes()).records().flatten() {
            let (commit, is_known) = (&row[2], &row[2] != UNKNOWN);
            let changed = if commit.ends_with('+') { "+" } else { "" };
            let label = String::from_iter(commit.trim_end_matches('+').chars().take(SHORT_HASH)) + changed;
            let index = commits.iter().position(|known| is_known && *known == label).unwrap_or_else(|| {
                commits.push(label);
                commits.len() - 1
            });
            for ((column, _), metric) in columns.iter().zip(&mut metrics) {
                let value = row[*column].parse().ok().filter(|value: &f64| value.is_finite());
                metric.values.extend(value.map(|value| (index, value)));
            }
        }
        metrics.retain(|metric| !metric.values.is_empty());
        (commits, metrics)
    }
}

/// `get.p50 (ms)`. The names of the user's requests are unknown here, but each has a median.
fn with_unit(name: &str) -> String {
    let unit = Metric::recorded(name, OperationNames::default()).map(|metric| metric.unit());
    match unit.unwrap_or(if name.ends_with(".p50") { "ms" } else { "" }) {
        "" => name.to_owned(),
        unit => format!("{name} ({unit})"),
    }
}

/// A row, from its first columns, its metrics and its verdict.
pub(super) fn row(
    (time, name, commit): (String, String, Option<String>),
    metrics: impl Iterator<Item = (String, f64)>,
    verdict: &str,
) -> Cells {
    let about =
        ABOUT.map(str::to_owned).into_iter().zip([time, name, commit.unwrap_or_else(|| UNKNOWN.to_owned())]);
    let last = [(VERDICT, verdict.to_owned()), (DEFINITIONS, Metric::DEFINITIONS.to_string())];
    let metrics = metrics.map(|(name, value)| (name, format!("{value:.6}")));
    about.chain(metrics).chain(last.map(|(name, cell)| (name.to_owned(), cell))).collect()
}
