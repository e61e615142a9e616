//! Verdicts, figures and schedules stay as a release gave them. Only the executable and the released API are used here.
//!
//! `.ci/make_runs.py` makes the archives:
//!
//! | path | content |
//! | --- | --- |
//! | `pass-*`, `fail-*`, `inconclusive-*` | a run for each way to get that verdict, with its `summary.json` and tables. `fail-hunt*` have a `least.toml`, `fail-hunt-learned` has learned `rules.toml`, and `pass-capacity` is a whole search |
//! | `chaos-*` | `given.toml`, and `drawn/SEED.toml` |
//! | `hunt-*` | `drawn/N.toml`, the runs of a hunt of 0.1.3. A seed need not draw them again |
//! | `search-*` | `printed.json`, what a hunt or a replay has printed about itself |
//! | `*/arguments` | the command that made the folder, unless it was interrupted or edited |
//! | `system` | the folder in which these commands ran |

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use evaluation_analysis::assessment::assess;
use evaluation_report::summary_json;
use evaluation_run::RunDirectory;
use loadgen_scenario::Scenario;
use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::released::{copy, entries, name};

use super::has_python;

const ARCHIVE: &str = "1bb21084.tar.gz";
/// It has the cases that 0.1.4 has added, and a few others.
const WITH_RULES: &str = "23d34971.tar.gz";
/// The same for 0.1.5, with trials and faults at calls.
const WITH_CALLS: &str = "ac55e338.tar.gz";
/// The same for 0.1.6, with learned rules.
const WITH_LEARNED_RULES: &str = "4e641b35.tar.gz";
const LONG_RUN: &str = "1bb21084-long.tar.xz";
/// Each value that a corrected definition has changed, with today's. None is a verdict.
const CORRECTED: &str = include_str!("corrected.txt");
const DERIVED: [&str; 6] =
    ["summary.json", "failover.csv", "timeseries.csv", "waits.csv", "errors.csv", "anomalies.csv"];

/// An unpacked archive, and how today's results differ from it.
struct Recorded {
    archive: &'static str,
    folder: TempDir,
    compared: usize,
    differences: Vec<String>,
}

impl Recorded {
    fn unpack(archive: &'static str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/released").join(archive);
        assert!(Command::new("tar").arg("-xmf").arg(path).current_dir(&folder).status().unwrap().success());
        Self { archive, folder, compared: 0, differences: Vec::new() }
    }

    /// Each archive without what the library's types cannot hold: more than 20 named requests, and the table `hunt`.
    fn for_library() -> [Self; 2] {
        let newer = Self::unpack(WITH_RULES);
        fs::remove_dir_all(newer.at("pass-many-names")).unwrap();
        let least = newer.at("fail-hunt/least.toml");
        fs::write(&least, fs::read_to_string(&least).unwrap().split_once("[hunt.").unwrap().0).unwrap();
        [Self::unpack(ARCHIVE), newer]
    }

    fn at(&self, path: &str) -> PathBuf {
        self.folder.path().join(path)
    }

    /// Repeats the command of a case, in a new folder.
    fn repeat(&self, case: &str) -> (TempDir, Output) {
        let folder = tempfile::tempdir().unwrap();
        copy(&self.at("system"), folder.path(), |_| true);
        let arguments = fs::read_to_string(self.at(case).join("arguments")).unwrap();
        let output = evaluation(folder.path(), arguments.lines().chain(["--json"]));
        (folder, output)
    }

    /// Compares a recorded file with what is made today.
    fn compare(&mut self, file: &Path, now: &Value) {
        let release = self.archive.trim_end_matches(".tar.gz");
        let place = format!("{release}/{} ", file.strip_prefix(&self.folder).unwrap().display());
        self.differences.extend(differences(&place, &corrected(file), now));
        // A key that a scenario gains changes its run.
        if file.extension().is_some_and(|it| it == "toml") {
            self.differences.extend(differences(&format!("{place}(reversed) "), now, &read(file)));
        }
        self.compared += 1;
    }

    fn assert_same(mut self) {
        assert!(self.compared > 0);
        self.differences.retain(|difference| !CORRECTED.lines().any(|line| line == difference));
        assert!(self.differences.is_empty(), "{}", self.differences.join("\n"));
    }
}

fn evaluation<'a>(folder: &Path, arguments: impl IntoIterator<Item = &'a str>) -> Output {
    Command::new(env!("CARGO_BIN_EXE_evaluation")).args(arguments).current_dir(folder).output().unwrap()
}

/// All files of this name under a path.
fn find(path: &Path, file: &str) -> Vec<PathBuf> {
    match name(path) == file {
        true => vec![path.to_owned()],
        false => entries(path).iter().flat_map(|inner| find(inner, file)).collect(),
    }
}

/// A file as JSON; `null` if it is missing. A table has the place and the cells of each column.
fn read(file: &Path) -> Value {
    let Ok(text) = fs::read_to_string(file) else { return Value::Null };
    match file.extension().unwrap().to_str().unwrap() {
        "json" => text.parse().unwrap(),
        "toml" => scenario(&text),
        _ => {
            let mut table = csv::Reader::from_reader(text.as_bytes());
            let rows: Vec<_> = table.records().map(Result::unwrap).collect();
            let column =
                |at: usize| json!({ "place": at, "cells": Vec::from_iter(rows.iter().map(|row| &row[at])) });
            table.headers().unwrap().iter().enumerate().map(|(at, name)| (name, column(at))).collect()
        }
    }
}

/// A recorded file without the release's error: `failover.csv` had named requests in the columns of other operations.
/// Two summaries also have today's wording.
fn corrected(file: &Path) -> Value {
    let mut recorded = read(file);
    if file.ends_with("inconclusive-not-exercised/summary.json") {
        recorded = fs::read_to_string(file).unwrap().replace("not exercised: ", "").parse().unwrap();
    }
    // It sheds nearly all requests from the start.
    if file.ends_with("pass-long/summary.json") {
        recorded["sentence"] = json!("n1 paused, overloaded or down before the fault (1.0 s of downtime)");
    }
    if name(file) == "failover.csv" && read(&file.with_file_name("run.json"))["version"] == "0.1.3" {
        let sent = &read(&file.with_file_name("summary.json"))["operations"];
        for other in
            ["register", "seal", "discover", "view", "grant"].iter().filter(|name| sent[name].is_null())
        {
            recorded[format!("unavailable_{other}_ms")]["cells"].as_array_mut().unwrap().fill(json!(""));
        }
    }
    recorded
}

/// A scenario without its folder, which depends on where it was read.
fn scenario(text: &str) -> Value {
    let mut scenario: Value = toml::from_str(text).unwrap();
    if let Some(Value::Object(node)) = scenario.get_mut("node") {
        node.remove("folder");
    }
    scenario
}

/// Every difference other than an added field, or the version of the program that evaluates.
fn differences(place: &str, then: &Value, now: &Value) -> Vec<String> {
    match (then, now) {
        (Value::Object(then), Value::Object(now)) => then
            .iter()
            .flat_map(|(field, then)| match now.get(field) {
                Some(now) => differences(&format!("{place}.{field}"), then, now),
                None => vec![format!("{place}.{field} is gone")],
            })
            .collect(),
        (Value::Array(then), Value::Array(now)) if then.len() == now.len() => (0..then.len())
            .flat_map(|at| differences(&format!("{place}[{at}]"), &then[at], &now[at]))
            .collect(),
        _ if then == now || place.ends_with(".versions.evaluation") => Vec::new(),
        _ => vec![format!("{place} was {then}, and is {now}")],
    }
}

/// The names of the fields, without their values. The first element stands for a list.
fn fields(value: &Value) -> Value {
    match value {
        Value::Object(all) => all.iter().map(|(name, value)| (name, fields(value))).collect(),
        Value::Array(all) if !all.is_empty() => fields(&all[0]),
        _ => json!({}),
    }
}

#[test]
fn only_added_fields_are_tolerated() {
    let then = json!({ "a": [{ "b": 1 }], "c": null });
    for (now, count) in [
        (json!({ "a": [{ "b": 1, "new": 2 }], "c": null }), 0),
        (json!({ "a": [{ "b": 2 }], "c": 0 }), 2),
        (json!({ "a": [{ "b": 1 }, { "b": 1 }] }), 2),
    ] {
        assert_eq!(differences("", &then, &now).len(), count, "{now}");
    }
}

#[test]
fn the_library_gives_the_recorded_summaries() {
    for mut recorded in Recorded::for_library() {
        for summary in find(recorded.folder.path(), "summary.json") {
            let run = RunDirectory::open(summary.parent().unwrap()).unwrap();
            recorded.compare(&summary, &summary_json(&run, &assess(&run)).parse().unwrap());
        }
        recorded.assert_same();
    }
}

#[test]
fn headlines_name_the_member_that_failed_and_signatures_the_cause() {
    let recorded = Recorded::unpack(ARCHIVE);
    for (case, headline, signature) in [
        ("fail-diverged", "26 lost writes: n", "wrong_answer/consistency/lost"),
        ("fail-crash", "n1 crashed at ", "crash/no_crash/exit code 7"),
        ("fail-crash-before-fault", "n1 crashed at ", "crash/no_crash/exit code 7"),
        ("fail-no-restart", "n1 did not start again at ", "crash/no_crash/the data folder is locked"),
    ] {
        let run = RunDirectory::open(&recorded.at(case)).unwrap();
        let summary: Value = summary_json(&run, &assess(&run)).parse().unwrap();
        let first = &summary["findings"][0];
        assert!(first["headline"].as_str().unwrap().starts_with(headline), "{first}");
        assert_eq!(first["signature"], signature);
    }
}

fn assert_reports_as_recorded(archive: &'static str, cases: &[&str]) {
    let mut recorded = Recorded::unpack(archive);
    for summary in Vec::from_iter(cases.iter().flat_map(|case| find(&recorded.at(case), "summary.json"))) {
        let (then, now) = (summary.parent().unwrap(), tempfile::tempdir().unwrap());
        copy(then, now.path(), |name| !DERIVED.contains(&name));
        let output = evaluation(now.path(), ["report", "."]);
        let code = match read(&summary)["verdict"].as_str().unwrap() {
            "pass" => 0,
            "fail" => 1,
            _ => 3,
        };
        assert_eq!(output.status.code(), Some(code), "{}: {output:?}", name(then));
        for file in DERIVED {
            recorded.compare(&then.join(file), &read(&now.path().join(file)));
        }
    }
    recorded.assert_same();
}

#[test]
fn a_report_of_each_verdict_has_the_recorded_tables() {
    assert_reports_as_recorded(ARCHIVE, &["pass-named", "fail-queue", "inconclusive-killed"]);
    assert_reports_as_recorded(WITH_RULES, &["pass-flows"]);
    assert_reports_as_recorded(WITH_CALLS, &["fail-hunt-calls"]);
    assert_reports_as_recorded(WITH_LEARNED_RULES, &["fail-hunt-learned"]);
}

#[test]
#[ignore = "slow: draws the figures of eighty runs"]
fn every_report_has_the_recorded_tables() {
    for archive in [ARCHIVE, WITH_RULES, WITH_CALLS, WITH_LEARNED_RULES] {
        assert_reports_as_recorded(archive, &[""]);
    }
}

#[test]
#[ignore = "slow: two million requests"]
fn the_report_of_a_long_run_has_the_recorded_tables() {
    assert_reports_as_recorded(LONG_RUN, &[""]);
}

#[test]
fn recorded_scenarios_are_written_as_they_were_read() {
    for mut recorded in Recorded::for_library() {
        for file in ["scenario.toml", "least.toml"].map(|file| find(recorded.folder.path(), file)).concat() {
            recorded.compare(&file, &scenario(&Scenario::load(&file).unwrap().to_toml()));
        }
        recorded.assert_same();
    }
}

#[test]
fn seeds_draw_the_recorded_schedules() {
    for mut recorded in Recorded::for_library() {
        for given in find(recorded.folder.path(), "given.toml") {
            for drawn in entries(&given.with_file_name("drawn")) {
                let seed = read(&drawn)["seed"].as_u64().unwrap();
                let now = Scenario { seed, ..Scenario::load(&given).unwrap() }.settle().unwrap();
                recorded.compare(&drawn, &scenario(&now.to_toml()));
            }
        }
        recorded.assert_same();
    }
}

#[test]
#[ignore = "slow: real runs"]
fn the_recorded_finding_of_a_hunt_is_reproduced() {
    if !has_python() {
        return;
    }
    for (archive, command) in [(ARCHIVE, "run"), (WITH_RULES, "replay")] {
        let recorded = Recorded::unpack(archive);
        fs::copy(recorded.at("fail-hunt/least.toml"), recorded.at("system/least.toml")).unwrap();
        let output = evaluation(&recorded.at("system"), [command, "least.toml", "--json"]);
        let now: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        assert_eq!(now["reasons"][0], read(&recorded.at("fail-hunt/summary.json"))["reasons"][0]);
    }
}

#[test]
#[ignore = "slow: real runs"]
fn the_recorded_finding_with_faults_at_calls_is_reproduced() {
    if !has_python() {
        return;
    }
    let recorded = Recorded::unpack(WITH_CALLS);
    fs::copy(recorded.at("fail-hunt-calls/least.toml"), recorded.at("system/least.toml")).unwrap();
    let now =
        crate::printed::summary(&evaluation(&recorded.at("system"), ["replay", "least.toml", "--json"]));
    let then = read(&recorded.at("fail-hunt-calls/summary.json"));
    assert_eq!(now["findings"][0]["signature"], then["findings"][0]["signature"]);
}

#[test]
fn recorded_learned_rules_and_their_finding_still_run() {
    if !has_python() {
        return;
    }
    let recorded = Recorded::unpack(WITH_LEARNED_RULES);
    let then = read(&recorded.at("fail-hunt-learned/summary.json"));
    for file in ["least.toml", "rules.toml"] {
        fs::copy(recorded.at("fail-hunt-learned").join(file), recorded.at("system").join(file)).unwrap();
    }
    for command in [
        "replay least.toml --json",
        "run notes.toml --rules rules.toml --set vars.bug=on --fault restart:n1@0s,after=steady --json",
    ] {
        let now = crate::printed::summary(&evaluation(&recorded.at("system"), command.split(' ')));
        assert_eq!(now["findings"][0]["signature"], then["findings"][0]["signature"], "{command}");
    }
}

#[test]
#[ignore = "slow: a hunt and a replay"]
fn an_accepted_finding_stays_accepted_and_searches_print_the_recorded_fields() {
    if !has_python() {
        return;
    }
    let recorded = Recorded::unpack(WITH_RULES);
    for (case, fails) in [("search-accept", false), ("search-replay", true)] {
        let (_folder, output) = recorded.repeat(case);
        assert_eq!(output.status.code() == Some(1), fails, "{output:?}");
        let now: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        let then = read(&recorded.at(case).join("printed.json"));
        assert_eq!(differences(case, &fields(&then), &fields(&now)), [""; 0]);
    }
}

#[test]
#[ignore = "slow: five runs"]
fn recorded_flows_checks_and_commands_find_the_same_again() {
    if !has_python() {
        return;
    }
    let recorded = Recorded::unpack(WITH_RULES);
    for case in ["fail-flow-limit", "fail-violation", "fail-check", "fail-command", "fail-assertion"] {
        let now = crate::printed::summary(&recorded.repeat(case).1);
        let then = read(&recorded.at(case).join("summary.json"));
        assert_eq!(now["findings"][0]["signature"], then["findings"][0]["signature"], "{case}");
    }
}

#[test]
#[ignore = "slow: a capacity search, a hunt and two runs"]
fn searches_and_runs_write_the_recorded_fields_and_columns() {
    if !has_python() {
        return;
    }
    let recorded = Recorded::unpack(ARCHIVE);
    for (case, files) in [
        ("pass-capacity", &["capacity.json", "capacity.csv"][..]),
        ("fail-hunt", &["hunt.json", "least.toml"]),
        ("pass-named", &["run.json", "evidence.csv", "resources.csv", "statuses.csv"]),
        ("fail-crash", &["problems.csv"]),
    ] {
        let (folder, output) = recorded.repeat(case);
        let run = entries(&folder.path().join("reports")).pop().unwrap_or_else(|| panic!("{output:?}"));
        fs::write(run.join("hunt.json"), output.stdout).unwrap();
        for file in files {
            let [mut then, now] = [&recorded.at(case), &run].map(|run| fields(&read(&run.join(file))));
            // These keys are data: a single node has no leader to aim at.
            if let Some(Value::Object(not_tried)) = then.pointer_mut("/hunt/not_tried") {
                not_tried.remove("aiming at the leader");
            }
            assert_eq!(differences(file, &then, &now), [""; 0]);
        }
    }
}
