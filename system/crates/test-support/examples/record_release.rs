//! Records what later versions are tested against, in `released/NAME`: runs and shipped scenarios.
//!
//! ```sh
//! cargo run -p test-support --example record_release -- NAME EXECUTABLES SOURCE
//! ```
//!
//! Runs that are there already are kept.

#![expect(clippy::unwrap_used, reason = "a step that fails ends the recording")]

use std::{fs, path::Path, process::Command};

use serde_json::Value;
use test_support::released::{copy, entries, folder, name};

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [release, executables, source] = &arguments[..] else {
        eprintln!("usage: record_release NAME EXECUTABLES SOURCE");
        std::process::exit(2);
    };
    let (release, executables) = (folder().join(release), fs::canonicalize(executables).unwrap());
    fs::create_dir_all(&release).unwrap();
    fs::write(release.join("scenarios.txt"), scenarios(&Path::new(source).join("loadgen/scenarios")))
        .unwrap();
    for scenario in entries(&folder()).iter().filter(|path| name(path).ends_with(".toml")) {
        let run = release.join("runs").join(scenario.file_stem().unwrap());
        if !run.exists() {
            record(&executables.join("evaluation"), scenario, &run);
        }
    }
}

/// All scenarios in a folder, without comments, each after a line with its name.
fn scenarios(folder: &Path) -> String {
    let one = |path: &Path| {
        if path.is_dir() {
            return scenarios(path);
        }
        let text = fs::read_to_string(path).unwrap();
        let lines = text.lines().map(|line| line.split('#').next().unwrap().trim_end());
        format!(
            "# {}\n{}\n",
            name(path),
            lines.filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
        )
    };
    entries(folder).iter().map(|path| one(path)).collect()
}

/// Runs a scenario, and keeps what was recorded, and the summary with the release's verdict.
fn record(evaluation: &Path, scenario: &Path, to: &Path) {
    let runs = tempfile::tempdir().unwrap();
    Command::new(evaluation).arg("run").arg(scenario).arg("--output").arg(runs.path()).status().unwrap();
    // An early release may not know every key.
    let Some(run) = entries(runs.path()).pop() else { return };
    copy(&run, to, |name| {
        let tables = ["events", "nodes", "stages", "machine", "transitions", "evidence"];
        name == "runs"
            || name.strip_suffix(".csv").is_some_and(|table| tables.contains(&table))
            || name.starts_with("experiment-")
            || [".json", ".toml", ".bin"].iter().any(|end| name.ends_with(end))
    });
    hide_machine(to);
}

fn hide_machine(path: &Path) {
    entries(path).iter().for_each(|inner| hide_machine(inner));
    if name(path) == "scenario.toml" {
        // That of a custom system names the folder that it was read from.
        let text = fs::read_to_string(path).unwrap();
        fs::write(path, text.replace(folder().to_str().unwrap(), ".")).unwrap();
    }
    if name(path).ends_with(".json") {
        let mut text = fs::read_to_string(path).unwrap();
        let json: Value = text.parse().unwrap();
        let machine = json.get("environment").unwrap_or(&json)["machine"].clone();
        for field in ["os", "kernel", "cpu"] {
            text = text
                .replace(&format!("\"{field}\": {}", machine[field]), &format!("\"{field}\": \"unknown\""));
        }
        fs::write(path, text).unwrap();
    }
}
