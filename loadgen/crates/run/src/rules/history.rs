//! The history so far, as checks read it.

use std::{
    collections::{BTreeMap, HashMap},
    fs,
    path::Path,
};

use loadgen_record::{Call, HistoryReader, HistoryRecord, NamedCall, Outcome, Reply, file};
use loadgen_scenario::client::OperationNames;
use serde::Serialize;
use serde_json::Value;

/// What the generators have recorded, before their histories are merged.
pub(crate) fn records(run: &Path) -> impl Iterator<Item = HistoryRecord> + use<> {
    let parts = fs::read_dir(run.join(file::PARTS)).into_iter().flatten().flatten();
    let folders = parts.map(|part| part.path()).chain([run.to_owned()]);
    let histories = folders.filter_map(|folder| HistoryReader::open(&folder.join(file::HISTORY)).ok());
    histories.flat_map(|history| history.map_while(Result::ok))
}

/// An operation with its outcome.
#[derive(Serialize)]
struct Line {
    f: &'static str,
    r#type: &'static str,
    key: Option<u32>,
    value: Value,
    result: Value,
    error: Option<String>,
    node: String,
    from_s: f64,
    to_s: Option<f64>,
}

/// A JSON line for each operation that was sent.
pub(super) fn json_lines(records: impl Iterator<Item = HistoryRecord>, names: OperationNames) -> Vec<u8> {
    let mut lines: BTreeMap<u64, Line> = BTreeMap::new();
    for record in records {
        let (op, at_s) = (record.op(), record.at_ns() as f64 / 1e9);
        let NamedCall { node, kind, key, value } = match record {
            HistoryRecord::InvokeNamed { call, .. } => call,
            HistoryRecord::Invoke { call: Call::Standard { node, kind, key, value }, .. } => {
                NamedCall { node, kind: kind.into(), key, value }
            }
            HistoryRecord::Complete { outcome, .. } => {
                lines.entry(op).and_modify(|line| line.complete(outcome, at_s));
                continue;
            }
            _ => continue,
        };
        let (f, value) = (names.of(kind), value.parse().unwrap_or_default());
        lines.insert(
            op,
            Line {
                f,
                r#type: "info",
                key,
                value,
                result: Value::Null,
                error: None,
                node,
                from_s: at_s,
                to_s: None,
            },
        );
    }
    let mut text = Vec::new();
    for line in lines.into_values() {
        serde_json::to_writer(&mut text, &line).expect("a line can be written as JSON");
        text.push(b'\n');
    }
    text
}

impl Line {
    fn complete(&mut self, outcome: Outcome, at_s: f64) {
        self.to_s = Some(at_s);
        match outcome {
            Outcome::Ok(Reply::Value(result)) => {
                (self.r#type, self.result) = ("ok", result.parse().unwrap_or_default());
            }
            Outcome::Ok(_) | Outcome::Refused(_) => self.r#type = "fail",
            Outcome::Failed(error) => (self.r#type, self.error) = ("fail", Some(error)),
            Outcome::Unknown(error) => self.error = Some(error),
        }
    }
}

/// How often each operation was answered.
pub(super) fn answers(
    records: impl Iterator<Item = HistoryRecord>,
    names: OperationNames,
) -> HashMap<&'static str, u64> {
    let (mut in_flight, mut counts) = (HashMap::new(), HashMap::new());
    for record in records {
        in_flight.extend(record.sent().map(|sent| (record.op(), sent.kind)));
        if let HistoryRecord::Complete { op, outcome, .. } = record
            && let (Some(kind), Outcome::Ok(_)) = (in_flight.remove(&op), outcome)
        {
            *counts.entry(names.of(kind)).or_default() += 1;
        }
    }
    counts
}
