//! The outputs, files and metrics of `loadgen` and `evaluation`.

use std::{fs, path::PathBuf};

use serde_json::Value;

use super::{
    copy, entries, name,
    place::{Answer, Place},
    releases,
};
use crate::ports;

/// Writes `scenario.toml`, with a load of this length.
fn scenario(place: &Place<'_>, length: &str, rest: &str) {
    let text = format!(
        "version = 1\n[load]\nclients = 4\ntimeout = '30s'\narrival = 'constant'\nstages = [{{ for = '{length}', rate = 25 }}]\n\
         mix = {{ register = 1, discover = 1, view = 1, grant = 1 }}\n[pass]\nlimits = ['ok_ratio > 0.5']\n{rest}"
    );
    fs::write(place.at("scenario.toml"), text).unwrap();
}

/// The only folder in a folder.
fn inside(place: &Place<'_>, folder: &str) -> PathBuf {
    entries(&place.at(folder)).pop().expect(&place.failures)
}

pub(super) fn loadgen(place: &mut Place<'_>) {
    place.see("faults");
    scenario(place, "1s", "");
    // The first release has no `--json`.
    if place.see("run: scenario.toml --out runs").is_null() {
        place.run("run scenario.toml --out runs");
    }
    entries(&inside(place, "runs")).iter().for_each(|path| place.seen.add_file("a run", path));
}

pub(super) fn metrics(place: &mut Place<'_>) {
    if !place.printed("run --help").unwrap().contains("--prometheus") {
        return;
    }
    scenario(place, "10m", "");
    let address = format!("127.0.0.1:{}", ports::reserve());
    let mut text = String::new();
    place.start(&format!("run scenario.toml --prometheus {address}")).wait_until(
        "an operation is counted",
        || {
            text = Answer::to(&address, "GET /metrics", "", "").map(|answer| answer.body).unwrap_or_default();
            let mut counts =
                text.lines().filter(|line| line.starts_with("loadgen_operation_duration_seconds_count"));
            counts.any(|line| !line.ends_with(" 0"))
        },
    );
    place.seen.add_metrics(&text);
}

/// The content of a new run depends on the machine, so [`reports`] looks at that of recorded ones.
pub(super) fn evaluation(place: &mut Place<'_>) {
    scenario(place, "1s", "");
    let printed = place.json("run: scenario.toml --out runs");
    let run = inside(place, "runs");
    entries(&run).iter().for_each(|path| place.seen.add("files of a run", name(path)));
    note_summary(place, "run", &printed, &run.join("summary.json"));
}

fn note_summary(place: &mut Place<'_>, command: &str, printed: &Value, path: &std::path::Path) {
    if fs::read_to_string(path).is_ok_and(|text| text.parse::<Value>().unwrap() == *printed) {
        place.seen.add(&format!("output of evaluation {command}"), "summary.json");
    }
}

/// What is derived from recorded runs of each release that the program can read.
pub(super) fn reports(place: &mut Place<'_>) {
    let runs = releases()
        .into_iter()
        .flat_map(|release| ["fail", "timeouts"].map(|run| release.join("runs").join(run)));
    for (run, original) in runs.enumerate() {
        let path = place.at(&run.to_string());
        copy(&original, &path, |name| name != "summary.json");
        let recorded = entries(&path);
        let printed = place.json(&format!("report: {run}"));
        note_summary(place, "report", &printed, &path.join("summary.json"));
        let derived = entries(&path).into_iter().filter(|path| !recorded.contains(path));
        derived.for_each(|path| place.seen.add_file("a run", &path));
        if !printed.is_null() && !place.at("overlay").exists() {
            place.see(&format!("overlay: {run} {run} --out overlay"));
        }
    }
    entries(&place.at("overlay")).iter().for_each(|path| place.seen.add_file("an overlay", path));
}

/// The commands that need several runs. Simulated ones are quick, and the same every time.
pub(super) fn simulated(place: &mut Place<'_>) {
    if !place.has_command("simulate") {
        return;
    }
    scenario(place, "1s", "");
    place.see("simulate: scenario.toml --seeds 1..1");
    scenario(place, "1s", "[matrix]\ncluster.policy = ['health', 'random']\n");
    let printed = place.json("run: scenario.toml --driver simulated --out experiments");
    place.note("run, of an experiment", &printed);
    let experiment = inside(place, "experiments");
    entries(&experiment).iter().for_each(|path| place.seen.add_file("an experiment", path));
    let runs = entries(&experiment.join("runs"));
    copy(&runs[0], &place.at("base/run"), |_| true);
    place.run("run base/run/scenario.toml --out head");
    place.see("compare: base head");
    let table = place.printed("history base").unwrap_or_default();
    place
        .seen
        .add_columns("a history of runs", &fs::read_to_string(place.at(table.trim())).unwrap_or_default());
}
