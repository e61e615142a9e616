//! Tells the run of wrong answers. They take the way of assertions, because a client may be in another process.

use std::{
    collections::HashMap,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use loadgen_cluster::sdk::{self, MAX_DETAIL};
use loadgen_scenario::custom::Secrets;
use parking_lot::Mutex;
use serde_json::json;

/// How many wrong answers to one operation a client reports.
const MAX_REPORTED: u64 = 10_000;

/// The folder for the assertions of a node's clients. `nodes` is that with the logs.
pub(super) fn folder_of(nodes: &Path, node: usize) -> PathBuf {
    nodes.with_file_name(sdk::ROOT).join(format!("a client of n{}", node + 1))
}

/// The wrong answers of one node.
pub(super) struct Violations {
    node: usize,
    folder: PathBuf,
    secrets: Secrets,
    /// By operation.
    counts: Mutex<HashMap<&'static str, u64>>,
}

impl Violations {
    pub(super) fn new(nodes: &Path, node: usize, secrets: Secrets) -> Self {
        Self { node, folder: folder_of(nodes, node), secrets, counts: Mutex::default() }
    }

    pub(super) fn report(&self, f: &'static str, message: &str) -> io::Result<()> {
        if *self.counts.lock().entry(f).and_modify(|count| *count += 1).or_insert(1) > MAX_REPORTED {
            return Ok(());
        }
        let message: String = self.secrets.redact(message).chars().take(MAX_DETAIL).collect();
        let line = json!({ (sdk::VIOLATION): { "operation": f, "node": self.node + 1, "message": message } });
        fs::create_dir_all(&self.folder)?;
        let mut file =
            File::options().create(true).append(true).open(self.folder.join("sdk-answers.jsonl"))?;
        file.write_all(format!("{line}\n").as_bytes())
    }
}
