//! The figures of runs and comparisons over time: a plot, and a table for tools that detect changes, such as Apache Otava.

mod source;
mod table;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use evaluation_report::{Folder, ReportError, figure, write_files};
use loadgen_record::{RecordError, read::escape::cell, untrusted};
use ring::digest::{Context, SHA256};

use self::{source::Source, table::Table};
use crate::runs::{
    SetError,
    facts::{FOLDER, Facts},
};

/// Maximum size of a table, bytes.
const MAX_BYTES: u64 = 64 << 20;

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

/// Adds the results of all complete new runs and comparisons in `folder` to tables in the same folder, and plots each table.
/// Runs that can be compared with one another share a table. Returns the tables.
///
/// # Errors
/// When a run or a table cannot be read, or a table not be written.
pub fn append(folder: &Path) -> Result<Vec<PathBuf>, HistoryTableError> {
    let mut tables: BTreeMap<String, Vec<Source>> = BTreeMap::new();
    for mut source in Source::all(folder)? {
        // Runs from all checkouts share a table. One that an earlier release began for a single checkout is continued.
        if !folder.join(file_name(&source.manifest.scenario, &source.facts)).exists() {
            source.facts.remove(FOLDER);
        }
        tables.entry(file_name(&source.manifest.scenario, &source.facts)).or_default().push(source);
    }
    let mut paths = Vec::new();
    for (name, sources) in tables {
        let path = folder.join(&name);
        let known = if path.exists() { untrusted::read(&path, MAX_BYTES)? } else { Vec::new() };
        let wrong = |reason| HistoryTableError::Table { path: path.clone(), reason };
        let mut table = Table::read(&known).map_err(wrong)?;
        let new = sources.into_iter().filter(|source| !table.names.contains(&cell(&source.name)));
        let new = new.map(Source::cells).collect::<Result<Vec<_>, _>>()?;
        if !new.is_empty() {
            table.migrate().map_err(|error| wrong(error.to_string()))?;
            let text = table.extended(new);
            Folder::open(folder)?.put(&name, text.as_bytes())?;
            table = Table::read(text.as_bytes()).map_err(wrong)?;
        }
        let (commits, metrics) = table.over_commits();
        let figures =
            figure::commits(name.trim_end_matches(".csv"), &commits, &metrics).map_err(ReportError::from)?;
        write_files(folder, &figures, [])?;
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

#[cfg(test)]
mod tests {
    use evaluation_synthetic::{self as synthetic, SyntheticRun};
    use loadgen_record::read::RunDirectory;

    use super::*;
    use crate::runs::Run;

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
        assert!(source::metrics(&run).any(|metric| metric == ("kill.downtime.p50".to_owned(), 0.1)));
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
    fn each_metric_is_plotted_over_the_commits_in_their_order() {
        let text = "time,run,commit,get.p50,cpu,verdict\n1,a,bbbbbbbbbb,3,nan,\n2,b,aaaaaaaaaa+,4,nan,fail\n3,c,bbbbbbbbbb,5,nan,\n";
        let (commits, metrics) = Table::read(text.as_bytes()).unwrap().over_commits();
        assert_eq!(commits, ["bbbbbbb", "aaaaaaa+"]);
        let values = vec![(0, 3.0), (1, 4.0), (0, 5.0)];
        assert_eq!(metrics, [figure::MetricHistory { name: "get.p50 (ms)".to_owned(), values }]);
    }

    #[test]
    fn a_table_of_somebody_else_is_left_alone() {
        let refused = Table::read(b"a,b\n1,2\n").unwrap_err();
        assert_eq!(refused, "the first columns are not time, run, commit, separated by commas");
    }

    #[test]
    fn a_table_that_a_spreadsheet_has_saved_is_continued_on_a_new_line() {
        let table = Table::read("\u{feff}time,run,commit\r\nnow,one,abc".as_bytes()).unwrap();
        assert_eq!(table.extended(Vec::new()), "time,run,commit\nnow,one,abc\n");
    }
}
