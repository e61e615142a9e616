//! `evidence.csv`: what each fault did, and why it may prove nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    path::Path,
};

pub use loadgen_cluster::evidence::{ABSOLUTE_WAITS, finding};
use loadgen_cluster::process_name;
use serde::{Deserialize, Serialize};

use crate::{
    Bounds, RecordError,
    events::MAX_FAULTS,
    file,
    quantity::{bytes, thousands, time},
    rows::{self, Row},
};

/// The row that says how long the command of a fault ran. Its effect may have begun at any time meanwhile.
pub const COMMAND_MS: &str = "command_ms";

/// The maximum length of a name, bytes.
const MAX_NAME: usize = 128;
/// The maximum length of a subject, bytes.
const MAX_SUBJECT: usize = 4 << 10;
/// The maximum magnitude of an amount.
const MAX_AMOUNT: f64 = 1e18;
/// How many effects of a fault are put into words.
const MAX_DESCRIBED: usize = 8;

/// The findings that make a run inconclusive, the most specific first, each with its words.
const DOUBTS: [(&str, &str); 5] = [
    (finding::BYPASSED, "was bypassed"),
    (finding::CONTRADICTED, "is contradicted by the history"),
    (finding::UNVERIFIED, "could not be verified"),
    (finding::NO_EFFECT, "touched nothing"),
    (finding::MISSED, "missed its crash point"),
];

/// A row of the file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct EvidenceRow {
    /// The number of the fault in the scenario, from 0.
    pub fault: usize,
    /// The type of the fault.
    pub kind: String,
    /// The ID of the affected node, as in `events.csv`.
    pub node: u64,
    /// Its name: `n1`, or that of a Compose service.
    pub name: String,
    /// What was observed: a measurement such as `dropped_packets`, or a finding such as `bypassed`.
    pub what: String,
    /// The measured value, in the unit with which `what` ends.
    pub amount: Option<f64>,
    /// What the amount refers to, such as a file. Without an amount, an explanation.
    pub subject: Option<String>,
}

impl Row for EvidenceRow {
    const MAX_ROWS: usize = 100_000;
    const MAX_BYTES: u64 = 64 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.most("fault", self.fault as u64, MAX_FAULTS - 1)?;
        bounds.text("kind", &self.kind, MAX_NAME)?;
        bounds.text("name", &self.name, MAX_NAME)?;
        bounds.text("what", &self.what, MAX_NAME)?;
        bounds.number("amount", self.amount.unwrap_or(0.0), -MAX_AMOUNT..=MAX_AMOUNT)?;
        bounds.text("subject", self.subject.as_deref().unwrap_or(""), MAX_SUBJECT)
    }
}

impl EvidenceRow {
    fn is_doubt(&self) -> bool {
        DOUBTS.iter().any(|(what, _)| *what == self.what)
    }

    /// Cuts the row to what can be read back. Returns an upper bound of its size in the file.
    fn clamp(&mut self) -> u64 {
        let amount = self.amount.filter(|amount| !amount.is_nan());
        self.amount = amount.map(|amount| amount.clamp(-MAX_AMOUNT, MAX_AMOUNT));
        let names = [&mut self.kind, &mut self.name, &mut self.what].map(|name| (name, MAX_NAME));
        let subject = self.subject.as_mut().map(|subject| (subject, MAX_SUBJECT));
        // Numbers, separators and the header.
        let mut size = 128;
        for (text, limit) in names.into_iter().chain(subject) {
            text.truncate((0..=limit.min(text.len())).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0));
            // Quotes are doubled.
            size += 2 * text.len() as u64;
        }
        size
    }
}

/// The evidence for all faults of a run.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Evidence {
    /// Sorted by fault and node.
    rows: Vec<EvidenceRow>,
    names: BTreeMap<u64, String>,
    /// The names that sentences have in place of `n1`.
    pub labels: BTreeMap<u64, String>,
}

impl Evidence {
    /// Sorts these rows, and cuts them to the limits of the file. Those that affect the verdict are dropped last.
    pub fn new(mut rows: Vec<EvidenceRow>) -> Self {
        rows.sort_by_key(|row| !row.is_doubt());
        rows.truncate(EvidenceRow::MAX_ROWS);
        let mut size = 0;
        rows.retain_mut(|row| {
            size += row.clamp();
            size <= EvidenceRow::MAX_BYTES
        });
        rows.sort_by_key(|row| (row.fault, row.node));
        Self {
            names: rows.iter().map(|row| (row.node, row.name.clone())).collect(),
            rows,
            labels: BTreeMap::new(),
        }
    }

    /// Reads the evidence in a run directory, if there is any.
    ///
    /// # Errors
    /// If the file cannot be read, or a row is malformed or impossible.
    pub fn read(run: &Path) -> Result<Self, RecordError> {
        let path = run.join(file::EVIDENCE);
        let rows: Vec<EvidenceRow> = match rows::read(&path) {
            Err(RecordError::Io { source, .. }) if source.kind() == ErrorKind::NotFound => Vec::new(),
            rows => rows?,
        };
        rows::check_nodes(&path, "node", rows.iter().map(|row| row.node))?;
        Ok(Self::new(rows))
    }

    /// Writes the evidence into a run directory, if there is any.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, run: &Path) -> Result<(), RecordError> {
        if self.rows.is_empty() { Ok(()) } else { rows::write(&run.join(file::EVIDENCE), &self.rows) }
    }

    /// The rows of a fault.
    pub fn of(&self, fault: usize) -> &[EvidenceRow] {
        let rest = &self.rows[self.rows.partition_point(|row| row.fault < fault)..];
        &rest[..rest.partition_point(|row| row.fault == fault)]
    }

    /// The name of a node, a Compose service or another process.
    pub fn name(&self, node: u64) -> String {
        self.names.get(&node).cloned().unwrap_or_else(|| process_name(node))
    }

    /// `kill of n1, n2`, from the rows of one fault.
    fn title(&self, rows: &[EvidenceRow]) -> String {
        let names: BTreeSet<&str> =
            rows.iter().map(|row| self.labels.get(&row.node).unwrap_or(&row.name).as_str()).collect();
        format!("{} of {}", rows[0].kind, Vec::from_iter(names).join(", "))
    }

    fn doubt(&self, rows: &[EvidenceRow]) -> Option<String> {
        let mut nodes = rows.chunk_by(|a, b| a.node == b.node);
        let has_effect = nodes.any(|rows| rows.iter().all(|row| row.what != finding::NO_EFFECT));
        let mut doubts = DOUBTS.iter().filter(|(what, _)| !(has_effect && *what == finding::NO_EFFECT));
        doubts.find_map(|(what, words)| {
            let row = rows.iter().find(|row| row.what == *what)?;
            let why = row.subject.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
            Some(format!("fault {} ({}) {words}{why}", row.fault, self.title(rows)))
        })
    }

    fn by_fault(&self) -> impl Iterator<Item = &[EvidenceRow]> {
        self.rows.chunk_by(|a, b| a.fault == b.fault)
    }

    /// Why the run cannot pass: a reason, with the remedy, for each fault that did not take effect.
    pub fn doubts(&self) -> Vec<String> {
        self.by_fault().filter_map(|rows| self.doubt(rows)).collect()
    }

    /// The rows of each such fault, with that reason.
    pub fn doubtful(&self) -> impl Iterator<Item = (&[EvidenceRow], String)> {
        self.by_fault().filter_map(|rows| Some((rows, self.doubt(rows)?)))
    }

    /// Each fault with its effects, in words: `kill of n2` and `1 process killed`.
    pub fn descriptions(&self) -> impl Iterator<Item = (usize, String, String)> {
        self.by_fault().map(|rows| (rows[0].fault, self.title(rows), describe(rows)))
    }

    /// A line for each kind of fault, over all its nodes: `2 × kill of n1, n2: 4 processes killed`.
    pub fn totals(&self) -> Vec<String> {
        let kinds = grouped(&self.rows, |row| &row.kind).into_iter().map(|rows| {
            let faults = rows.chunk_by(|a, b| a.fault == b.fault).count();
            let times = if faults > 1 { format!("{faults} × ") } else { String::new() };
            let effects: Vec<_> = grouped(&rows, |row| &row.what).iter().map(|rows| total(rows)).collect();
            format!("{times}{}: {}", self.title(&rows), effects.join(", "))
        });
        kinds.collect()
    }
}

/// The rows with each key, in the order in which the keys first appear.
fn grouped(rows: &[EvidenceRow], key: fn(&EvidenceRow) -> &str) -> Vec<Vec<EvidenceRow>> {
    let mut places = BTreeMap::new();
    let mut groups = BTreeMap::<usize, Vec<_>>::new();
    for (place, row) in rows.iter().enumerate() {
        groups.entry(*places.entry(key(row)).or_insert(place)).or_default().push(row.clone());
    }
    groups.into_values().collect()
}

/// Rows of one effect in words: the sum of counts, or the largest of other measurements.
fn total(rows: &[EvidenceRow]) -> String {
    let [first, _, ..] = rows else { return effect(&rows[0]) };
    let amounts = rows.iter().filter_map(|row| row.amount);
    let words = |amount| effect(&EvidenceRow { amount, subject: None, ..first.clone() });
    if first.amount.is_none() {
        format!("{} ({} times)", words(None), rows.len())
    } else if first.what.ends_with('s') && !first.what.ends_with("_ms") {
        words(Some(amounts.sum()))
    } else {
        words(amounts.max_by(|a, b| a.abs().total_cmp(&b.abs()))) + " (max)"
    }
}

/// The rows of one fault in words. Nodes are listed separately, because their links may overlap.
fn describe(rows: &[EvidenceRow]) -> String {
    let has_several = rows.iter().any(|row| row.node != rows[0].node);
    let shown = &rows[..rows.len().min(MAX_DESCRIBED)];
    let mut parts = Vec::new();
    for rows in shown.chunk_by(|a, b| a.node == b.node) {
        let effects = rows.iter().map(effect).collect::<Vec<_>>().join(", ");
        parts.push(if has_several { format!("{}: {effects}", rows[0].name) } else { effects });
    }
    if rows.len() > shown.len() {
        parts.push(format!("{} more in {}", rows.len() - shown.len(), file::EVIDENCE));
    }
    parts.join("; ")
}

/// A row in words. They follow from its name, so that new kinds of effects need no code here.
fn effect(row: &EvidenceRow) -> String {
    let what = row.what.replace('_', " ").replace("cpu", "CPU");
    let Some(amount) = row.amount else {
        // The verdict has the explanation of a doubt.
        let text = row.subject.as_ref().filter(|_| !row.is_doubt());
        return text.map_or_else(|| what.clone(), |text| format!("{what} ({text})"));
    };
    let count = amount as u64;
    let measured = match what.rsplit_once(' ') {
        Some((verb, "bytes")) => format!("{} {verb}", bytes(count)),
        Some((name, "ms")) => format!("{name} {}{}", if amount < 0.0 { "-" } else { "" }, time(amount.abs())),
        Some((name, "percent")) => format!("{name} {amount:.1} %"),
        Some((verb, "processes")) if count == 1 => format!("1 process {verb}"),
        Some((verb, plural)) if plural.ends_with('s') => {
            let noun = plural.strip_suffix('s').filter(|_| count == 1).unwrap_or(plural);
            format!("{} {noun} {verb}", thousands(count))
        }
        _ => format!("{what} {amount}"),
    };
    match &row.subject {
        Some(subject) => format!("{measured} ({subject})"),
        None => measured,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(node: u64, what: &str, amount: Option<f64>, subject: Option<&str>) -> EvidenceRow {
        let subject = subject.map(str::to_owned);
        EvidenceRow {
            fault: 0,
            kind: "partition".into(),
            node,
            name: process_name(node),
            what: what.into(),
            amount,
            subject,
        }
    }

    #[test]
    fn faults_of_one_kind_share_a_line() {
        let rows = (0..50).flat_map(|fault| {
            [row(1, "lost_bytes", Some(1024.0), Some("wal")), row(2, "clock_rate", Some(2.0), None)]
                .map(|row| EvidenceRow { fault, ..row })
        });
        let totals = Evidence::new(rows.collect()).totals();
        assert_eq!(totals, ["50 × partition of n1, n2: 50 KiB lost, clock rate 2 (max)"]);
    }

    #[test]
    fn words_follow_from_the_name_of_an_effect() {
        for (what, amount, subject, words) in [
            ("dropped_packets", Some(1200.0), None, "1,200 packets dropped"),
            ("reset_connections", Some(1.0), None, "1 connection reset"),
            ("killed_processes", Some(1.0), None, "1 process killed"),
            ("lost_bytes", Some(2048.0), Some("wal/1"), "2 KiB lost (wal/1)"),
            ("clock_offset_ms", Some(-1500.0), None, "clock offset -1.5 s"),
            ("clock_rate", Some(0.5), None, "clock rate 0.5"),
            ("cpu_percent", Some(9.96), None, "CPU 10.0 %"),
            ("output", None, Some("done"), "output (done)"),
        ] {
            assert_eq!(effect(&row(1, what, amount, subject)), words);
        }
    }

    #[test]
    fn an_effect_at_one_node_is_enough_unless_the_fault_was_bypassed() {
        let mut rows = vec![row(1, finding::NO_EFFECT, None, Some("add load"))];
        assert_eq!(
            Evidence::new(rows.clone()).doubts(),
            ["fault 0 (partition of n1) touched nothing: add load"]
        );
        rows.push(row(2, "dropped_packets", Some(3.0), None));
        assert!(Evidence::new(rows.clone()).doubts().is_empty());
        rows.push(row(2, finding::BYPASSED, None, Some("isolate")));
        assert_eq!(Evidence::new(rows).doubts(), ["fault 0 (partition of n1, n2) was bypassed: isolate"]);
    }

    #[test]
    fn whatever_a_driver_reports_can_be_read_back_with_its_doubts() {
        let folder = tempfile::tempdir().unwrap();
        let mut rows = vec![row(1, "output", Some(f64::NAN), Some(&"€\"\n".repeat(MAX_SUBJECT)))];
        rows.resize(EvidenceRow::MAX_ROWS, row(1, "lost_bytes", Some(f64::INFINITY), None));
        rows.push(row(1, finding::UNVERIFIED, None, None));
        let evidence = Evidence::new(rows);
        evidence.write(folder.path()).unwrap();
        assert!(Evidence::read(folder.path()).unwrap() == evidence);
        assert_eq!(evidence.doubts().len(), 1);
    }

    #[test]
    fn the_file_may_be_missing_but_not_impossible_or_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(file::EVIDENCE);
        let error = || Evidence::read(folder.path()).unwrap_err().to_string();
        assert_eq!(Evidence::read(folder.path()).unwrap(), Evidence::default());
        rows::write(&path, &[row(1, "lost_bytes", Some(f64::NAN), None)]).unwrap();
        assert!(error().contains("row 1: amount is NaN"), "{}", error());
        std::fs::remove_file(&path).unwrap();
        std::os::unix::fs::symlink("missing", &path).unwrap();
        assert!(error().contains("is a link"), "{}", error());
    }
}
