//! The outputs, files and metrics of `loadgen` and `evaluation`.

use std::{fs, path::PathBuf};

use serde_json::Value;

use super::{
    copy, entries, name, releases,
    sandbox::{Answer, Sandbox},
};
use crate::ports;

/// Writes `scenario.toml`, with a load of this length.
fn scenario(sandbox: &Sandbox<'_>, length: &str, rest: &str) {
    let text = format!(
        "version = 1\n[load]\nclients = 4\ntimeout = '30s'\narrival = 'constant'\nstages = [{{ for = '{length}', rate = 25 }}]\n\
         mix = {{ register = 1, discover = 1, view = 1, grant = 1 }}\n[pass]\nlimits = ['ok_ratio > 0.5']\n{rest}"
    );
    fs::write(sandbox.at("scenario.toml"), text).unwrap();
}

/// The only folder in a folder.
fn inside(sandbox: &Sandbox<'_>, folder: &str) -> PathBuf {
    entries(&sandbox.at(folder)).pop().expect(&sandbox.failures)
}

pub(super) fn loadgen(sandbox: &mut Sandbox<'_>) {
    sandbox.see("faults");
    scenario(sandbox, "1s", "");
    // The first release has no `--json`.
    if sandbox.see("run: scenario.toml --out runs").is_null() {
        sandbox.run("run scenario.toml --out runs");
    }
    entries(&inside(sandbox, "runs")).iter().for_each(|path| sandbox.seen.add_file("a run", path));
}

pub(super) fn metrics(sandbox: &mut Sandbox<'_>) {
    if !sandbox.printed("run --help").unwrap().contains("--prometheus") {
        return;
    }
    scenario(sandbox, "10m", "");
    let address = format!("127.0.0.1:{}", ports::reserve());
    let mut text = String::new();
    sandbox.start(&format!("run scenario.toml --prometheus {address}")).wait_until(
        "an operation is counted",
        || {
            text = Answer::to(&address, "GET /metrics", "", "").map(|answer| answer.body).unwrap_or_default();
            let mut counts =
                text.lines().filter(|line| line.starts_with("loadgen_operation_duration_seconds_count"));
            counts.any(|line| !line.ends_with(" 0"))
        },
    );
    sandbox.seen.add_metrics(&text);
}

/// The content of a new run depends on the machine, so [`reports`] looks at that of recorded ones.
pub(super) fn evaluation(sandbox: &mut Sandbox<'_>) {
    scenario(sandbox, "1s", "");
    let printed = sandbox.json("run: scenario.toml --out runs");
    let run = inside(sandbox, "runs");
    entries(&run).iter().for_each(|path| sandbox.seen.add("files of a run", name(path)));
    note_summary(sandbox, "run", &printed, &run.join("summary.json"));
}

fn note_summary(sandbox: &mut Sandbox<'_>, command: &str, printed: &Value, path: &std::path::Path) {
    if fs::read_to_string(path).is_ok_and(|text| text.parse::<Value>().unwrap() == *printed) {
        sandbox.seen.add(&format!("output of evaluation {command}"), "summary.json");
    }
}

/// What is derived from recorded runs of each release that the program can read.
pub(super) fn reports(sandbox: &mut Sandbox<'_>) {
    let runs = releases()
        .into_iter()
        .flat_map(|release| ["fail", "timeouts"].map(|run| release.join("runs").join(run)));
    for (run, original) in runs.enumerate() {
        let path = sandbox.at(&run.to_string());
        copy(&original, &path, |name| name != "summary.json");
        let recorded = entries(&path);
        let printed = sandbox.json(&format!("report: {run}"));
        note_summary(sandbox, "report", &printed, &path.join("summary.json"));
        let derived = entries(&path).into_iter().filter(|path| !recorded.contains(path));
        derived.for_each(|path| sandbox.seen.add_file("a run", &path));
        if !printed.is_null() && !sandbox.at("overlay").exists() {
            sandbox.see(&format!("overlay: {run} {run} --out overlay"));
        }
    }
    let lost_write = "{:type :invoke, :process 0, :f :add, :value 1}\n{:type :ok, :process 0, :f :add, :value 1}\n\
                      {:type :invoke, :process 0, :f :read}\n{:type :ok, :process 0, :f :read, :value []}\n";
    fs::write(sandbox.at("history.edn"), lost_write).unwrap();
    sandbox.see("check: history.edn --model set");
    entries(&sandbox.at("overlay")).iter().for_each(|path| sandbox.seen.add_file("an overlay", path));
}

/// The commands that need several runs. Simulated ones are quick, and the same every time.
pub(super) fn simulated(sandbox: &mut Sandbox<'_>) {
    if !sandbox.has_command("simulate") {
        return;
    }
    scenario(sandbox, "1s", "");
    sandbox.see("simulate: scenario.toml --seeds 1..1");
    scenario(sandbox, "1s", "[matrix]\ncluster.policy = ['health', 'random']\n");
    let printed = sandbox.json("run: scenario.toml --driver simulated --out experiments");
    sandbox.note("run, of an experiment", &printed);
    let experiment = inside(sandbox, "experiments");
    entries(&experiment).iter().for_each(|path| sandbox.seen.add_file("an experiment", path));
    let runs = entries(&experiment.join("runs"));
    copy(&runs[0], &sandbox.at("base/run"), |_| true);
    sandbox.run("run base/run/scenario.toml --out head");
    sandbox.see("compare: base head");
    let table = sandbox.printed("history base").unwrap_or_default();
    sandbox
        .seen
        .add_columns("a history of runs", &fs::read_to_string(sandbox.at(table.trim())).unwrap_or_default());
}
