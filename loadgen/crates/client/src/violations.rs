//! Tells the run of wrong answers. They take the way of assertions, because a client may be in another process.

use std::{
    collections::HashMap,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use loadgen_cluster::sdk::{self, MAX_DETAIL, MAX_REPORTED};
use loadgen_scenario::secrets::Secrets;
use parking_lot::Mutex;
use serde_json::{Value, json};

/// The folder for the assertions of a node's clients. `nodes` is that with the logs.
pub(super) fn folder_of(nodes: &Path, node: usize) -> PathBuf {
    sdk::root(nodes.parent().unwrap_or(nodes)).join(format!("a client of n{}", node + 1))
}

/// The wrong answers of one node.
pub(super) struct Violations {
    node: usize,
    folder: PathBuf,
    secrets: Secrets,
    /// By operation.
    counts: Mutex<HashMap<&'static str, u64>>,
    /// The lowest latency of the polls of each request, s.
    fastest_s: Mutex<HashMap<&'static str, f64>>,
}

impl Violations {
    pub(super) fn new(nodes: &Path, node: usize, secrets: Secrets) -> Self {
        Self {
            node,
            folder: folder_of(nodes, node),
            secrets,
            counts: Mutex::default(),
            fastest_s: Mutex::default(),
        }
    }

    /// Takes note of a poll that was answered. Returns the lowest latency so far, s.
    pub(super) fn note_poll(&self, f: &'static str, latency_s: f64) -> f64 {
        *self.fastest_s.lock().entry(f).and_modify(|least| *least = least.min(latency_s)).or_insert(latency_s)
    }

    pub(super) fn report(&self, f: &'static str, message: &str) -> io::Result<()> {
        self.report_with(f, message, &Value::Null)
    }

    /// For a missed deadline, `polls` says how the last polls were answered.
    pub(super) fn report_with(&self, f: &'static str, message: &str, polls: &Value) -> io::Result<()> {
        if *self.counts.lock().entry(f).and_modify(|count| *count += 1).or_insert(1) > MAX_REPORTED {
            return Ok(());
        }
        let message: String = self.secrets.redact(message).chars().take(MAX_DETAIL).collect();
        let line = json!({ (sdk::VIOLATION): { "operation": f, "node": self.node + 1, "message": message, "polls": polls } });
        fs::create_dir_all(&self.folder)?;
        let mut file =
            File::options().create(true).append(true).open(self.folder.join("sdk-answers.jsonl"))?;
        file.write_all(format!("{line}\n").as_bytes())
    }
}
