//! What a load generator on another machine needs of this one.

use std::path::{Component, PathBuf};

use toml::Value;

use super::UserSystem;

fn strings<'a>(value: &'a Value, all: &mut Vec<&'a str>) {
    match value {
        Value::String(text) => all.push(text),
        Value::Array(values) => values.iter().for_each(|value| strings(value, all)),
        Value::Table(table) => table.values().for_each(|value| strings(value, all)),
        _ => {}
    }
}

impl UserSystem {
    /// Each text of `[client]` as a path without `..`. Those that exist are the files that the client may read.
    pub fn possible_client_files(&self) -> Vec<PathBuf> {
        let mut all = Vec::new();
        self.verbatim.get("client").into_iter().for_each(|client| strings(client, &mut all));
        let resolve = |text: &str| {
            let mut path = PathBuf::new();
            for part in self.folder.join(text).components() {
                if part == Component::ParentDir { _ = path.pop() } else { path.push(part) }
            }
            path
        };
        all.into_iter().map(resolve).collect()
    }

    /// Whether the client may read the environment variable of this name.
    pub fn names_variable(&self, name: &str) -> bool {
        let mut all = Vec::new();
        ["client", "vars"]
            .into_iter()
            .filter_map(|table| self.verbatim.get(table))
            .for_each(|value| strings(value, &mut all));
        let is_named = |rest: &str| {
            let rest = rest.trim_start_matches(['.', '[', '"', '\'']).strip_prefix(name);
            rest.is_some_and(|rest| !rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_'))
        };
        all.iter().flat_map(|text| text.split("env").skip(1)).any(is_named)
    }
}
