//! The numbers of runs over time, as a table for tools that detect changes, such as Apache Otava.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use evaluation_report::{Folder, ReportError};
use loadgen_record::{RecordError, read::escape::cell, untrusted};
use ring::digest::{Context, SHA256};

use crate::runs::{
    Metric, Run, SHORTEST_MS, SetError,
    facts::{FOLDER, Facts},
    identify, run_folders,
};

/// Maximum size of a table, bytes.
const MAX_BYTES: u64 = 64 << 20;
/// The columns before the metrics.
const ABOUT: [&str; 3] = ["time", "run", "commit"];
/// The columns after them. Where the second one changes, so may a metric, without any change in the system.
const VERDICT: &str = "verdict";
const DEFINITIONS: &str = "definitions";

/// A history that cannot be continued.
#[derive(Debug, thiserror::Error)]
pub enum HistoryTableError {
    /// A run cannot be read.
    #[error(transparent)]
    Run(#[from] SetError),
    /// A table cannot be read.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// A table has unexpected content.
    #[error("{path}: {reason}")]
    Table {
        /// The table that cannot be used.
        path: PathBuf,
        /// Why it is invalid.
        reason: String,
    },
    /// A table cannot be written.
    #[error(transparent)]
    Write(#[from] ReportError),
}

/// Adds the results of all complete new runs in `folder` to tables in the same folder. Runs that can be compared with one
/// another share a table. Returns the tables.
///
/// # Errors
/// When a run or a table cannot be read, or a table not be written.
pub fn append(folder: &Path) -> Result<Vec<PathBuf>, HistoryTableError> {
    // For each table, when the runs began and where they are.
    let mut tables: BTreeMap<String, Vec<(String, PathBuf)>> = BTreeMap::new();
    for run in run_folders(folder)? {
        let (manifest, mut facts) = identify(&run)?;
        if manifest.interrupted.is_none() {
            // Runs from all checkouts share a table. One that an earlier release began for a single checkout is continued.
            if !folder.join(file_name(&manifest.scenario, &facts)).exists() {
                facts.remove(FOLDER);
            }
            let table = tables.entry(file_name(&manifest.scenario, &facts)).or_default();
            table.push((manifest.started, run));
        }
    }
    let mut paths = Vec::new();
    for (name, mut runs) in tables {
        runs.sort();
        let path = folder.join(&name);
        let known = if path.exists() { untrusted::read(&path, MAX_BYTES)? } else { Vec::new() };
        let wrong = |reason| HistoryTableError::Table { path: path.clone(), reason };
        let mut table = Table::read(&known).map_err(wrong)?;
        // Reading a run takes a while, so skip those that are there already.
        let new = runs.iter().filter(|(_, run)| !table.names.contains(&name_of(run)));
        let new = new.map(|(_, run)| Run::read(run)).collect::<Result<Vec<_>, _>>()?;
        if !new.is_empty() {
            table.migrate().map_err(|error| wrong(error.to_string()))?;
            Folder::open(folder)?.put(&name, table.extended(&new).as_bytes())?;
        }
        paths.push(path);
    }
    Ok(paths)
}

/// `history-leader-kill-1f0a93c2.csv`. The number stands for scenario, driver and machine.
fn file_name(scenario: &str, facts: &Facts) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() || "-_.".contains(c) { c } else { '-' };
    let scenario: String = scenario.chars().take(100).map(plain).collect();
    let mut hash = Context::new(&SHA256);
    for (name, value) in facts {
        hash.update(format!("{name}={value}\n").as_bytes());
    }
    let number: String = hash.finish().as_ref()[..4].iter().map(|byte| format!("{byte:02x}")).collect();
    format!("history-{scenario}-{number}.csv")
}

/// The name of a run in a table.
fn name_of(run: &Path) -> String {
    cell(&run.file_name().unwrap_or_default().to_string_lossy())
}

/// A table as it is stored.
#[derive(Debug)]
struct Table {
    text: String,
    head: Vec<String>,
    /// The runs that are in it.
    names: BTreeSet<String>,
}

impl Table {
    /// Reads a table, which an editor or a spreadsheet may have saved.
    fn read(bytes: &[u8]) -> Result<Self, String> {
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
    fn migrate(&mut self) -> Result<(), csv::Error> {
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

    /// Its text with further runs. The first run decides which metrics there are; one that a later run lacks is not a
    /// number.
    fn extended(mut self, runs: &[Run]) -> String {
        let mut rows = Vec::new();
        for cells in runs.iter().map(cells) {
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
}

/// The row of a run: each cell with the name of its column.
fn cells(run: &Run) -> Vec<(String, String)> {
    let commit = run.commit.clone().unwrap_or_else(|| "unknown".to_owned());
    let about = ABOUT.map(str::to_owned).into_iter().zip([run.started.clone(), run.folder_name(), commit]);
    let metrics = run.compared().cloned().chain(run.outages().flat_map(|(kind, _)| Metric::outages(kind)));
    let values = metrics.filter_map(|metric| {
        let least = if matches!(metric, Metric::Faults(..)) { SHORTEST_MS } else { 0.0 };
        Some((metric.to_string(), format!("{:.6}", run.value(&metric)?.max(least))))
    });
    let last = [(VERDICT, run.verdict.name().to_owned()), (DEFINITIONS, Metric::DEFINITIONS.to_string())];
    about.chain(values).chain(last.map(|(name, cell)| (name.to_owned(), cell))).collect()
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::{self as synthetic, SyntheticRun};
    use loadgen_record::read::RunDirectory;

    use super::*;

    /// Adds a run to a folder, and gives its tables.
    fn add(folder: &Path, name: &str, change: impl FnOnce(&mut RunDirectory)) -> Vec<PathBuf> {
        let (mut run, records) = SyntheticRun::leader_kill().run_and_records();
        run.manifest.scenario = "leader-kill".to_owned();
        change(&mut run);
        std::fs::create_dir(folder.join(name)).unwrap();
        synthetic::write(&folder.join(name), &run, &records);
        append(folder).unwrap()
    }

    #[test]
    fn a_run_is_appended_once_and_below_the_same_metrics() {
        let folder = tempfile::tempdir().unwrap();
        let add = |name: &str, started: &str| {
            let tables = add(folder.path(), name, |run| run.manifest.started = started.to_owned());
            let [table] = &tables[..] else { panic!("{tables:?}") };
            let name = table.file_name().unwrap().to_str().unwrap();
            assert_eq!(
                name, "history-leader-kill-8b992e6f.csv",
                "users' tables would no longer be continued"
            );
            std::fs::read_to_string(table).unwrap()
        };
        let one = add("one", "2026-11-21T01:55:36Z");
        // What is in the table is not read again.
        std::fs::remove_file(folder.path().join("one/history.bin")).unwrap();
        let two = add("two", "2026-11-22T01:55:36Z");
        assert!(one.starts_with("time,run,commit,throughput,success_rate,p99,"), "{one}");
        assert!(one.lines().next().unwrap().contains(",kill.downtime.p50,"), "{one}");
        assert!(two.starts_with(&one) && two.lines().count() == 3, "{two}");
        assert!(two.lines().last().unwrap().starts_with("2026-11-22T01:55:36Z,two,fcd257a,"), "{two}");
    }

    #[test]
    fn a_fault_without_downtime_is_stored_as_the_shortest_outage() {
        let mut run = Run::with(0, &[]);
        run.set_kills([0.0]);
        assert!(cells(&run).contains(&("kill.downtime.p50".to_owned(), "0.100000".to_owned())));
    }

    #[test]
    fn runs_that_may_not_be_compared_have_tables_of_their_own() {
        let folder = tempfile::tempdir().unwrap();
        let rate = |run: &mut RunDirectory| run.scenario.load.stages[1].rate_from = 900.0;
        let driver = |run: &mut RunDirectory| run.manifest.driver = "docker".to_owned();
        let cut_short = |run: &mut RunDirectory| run.manifest.interrupted = Some("Ctrl-C".to_owned());
        assert_eq!(add(folder.path(), "one", |_| {}).len(), 1);
        assert_eq!(add(folder.path(), "faster", rate).len(), 2);
        assert_eq!(add(folder.path(), "contained", driver).len(), 3);
        assert_eq!(add(folder.path(), "again", |_| {}).len(), 3);
        assert_eq!(add(folder.path(), "half", cut_short).len(), 3);
    }

    #[test]
    fn an_older_table_gets_verdicts_and_tells_its_definitions_from_the_new_ones() {
        let folder = tempfile::tempdir().unwrap();
        let table = add(folder.path(), "one", |_| {}).remove(0);
        let verdict = Run::read(&folder.path().join("one")).unwrap().verdict.name();
        assert!(std::fs::read_to_string(&table).unwrap().ends_with(&format!(",{verdict},2\n")));
        std::fs::write(&table, "time,run,commit,none\nthen,one,abc,1\n").unwrap();
        add(folder.path(), "two", |_| {});
        let text = std::fs::read_to_string(&table).unwrap();
        assert!(text.starts_with("time,run,commit,none,verdict,definitions\nthen,one,abc,1,,1\n"), "{text}");
        assert!(text.ends_with(&format!(",two,fcd257a,nan,{verdict},2\n")), "{text}");
    }

    #[test]
    fn a_table_of_somebody_else_is_left_alone() {
        let refused = Table::read(b"a,b\n1,2\n").unwrap_err();
        assert_eq!(refused, "the first columns are not time, run, commit, separated by commas");
    }

    #[test]
    fn a_table_that_a_spreadsheet_has_saved_is_continued_on_a_new_line() {
        let table = Table::read("\u{feff}time,run,commit\r\nnow,one,abc".as_bytes()).unwrap();
        assert_eq!(table.extended(&[]), "time,run,commit\nnow,one,abc\n");
    }
}
