//! The archived runs of releases open whole, their findings replay, and their seeds draw the same schedules.
//!
//! `.ci/make_runs.py` makes the archives:
//!
//! | path | content |
//! | --- | --- |
//! | `pass-*`, `fail-*`, `inconclusive-*` | a run for each way to get that verdict, with its `summary.json`. `fail-hunt*` have a `least.toml`, `fail-hunt-learned` has learned `rules.toml`, and `pass-capacity` is a whole search |
//! | `chaos-*` | `given.toml`, and `drawn/SEED.toml` |
//! | `hunt-*` | `drawn/N.toml`, the runs of a hunt of 0.1.3. A seed need not draw them again |
//! | `search-*` | `printed.json`, what a hunt or a replay has printed about itself |
//! | `*/arguments` | the command that made the folder, unless it was interrupted or edited |
//! | `system` | the folder in which these commands ran |

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use loadgen_scenario::{Implied, Scenario};
use serde_json::Value;
use tempfile::TempDir;
use test_support::released::{copy, entries, name};

use super::{
    has_python,
    runs::{assert_is_reported, assert_opens_whole, read},
};

const ARCHIVE: &str = "1bb21084.tar.gz";
/// It has the cases that 0.1.4 has added, and a few others.
const WITH_RULES: &str = "23d34971.tar.gz";
/// The same for 0.1.5, with trials and faults at calls.
const WITH_CALLS: &str = "ac55e338.tar.gz";
/// The same for 0.1.6, with learned rules.
const WITH_LEARNED_RULES: &str = "4e641b35.tar.gz";
const LONG_RUN: &str = "1bb21084-long.tar.xz";
const ARCHIVES: [&str; 4] = [ARCHIVE, WITH_RULES, WITH_CALLS, WITH_LEARNED_RULES];

/// An unpacked archive.
struct Recorded {
    folder: TempDir,
}

impl Recorded {
    fn unpack(archive: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/released").join(archive);
        assert!(Command::new("tar").arg("-xmf").arg(path).current_dir(&folder).status().unwrap().success());
        Self { folder }
    }

    /// All files of this name. There must be one.
    fn all(&self, file: &str) -> Vec<PathBuf> {
        let found = find(self.folder.path(), file);
        assert!(!found.is_empty(), "{file}");
        found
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

/// A scenario without its folder, which depends on where it was read.
fn scenario(text: &str) -> Value {
    let mut scenario: Value = toml::from_str(text).unwrap();
    if let Some(Value::Object(node)) = scenario.get_mut("node") {
        node.remove("folder");
    }
    scenario
}

/// The paths of the fields of JSON. The first element stands for a list.
fn fields(value: &Value) -> BTreeSet<String> {
    let within = |(name, value): (&String, &Value)| {
        Vec::from_iter(fields(value).iter().map(|inner| format!("{name}.{inner}")).chain([name.clone()]))
    };
    match value {
        Value::Object(all) => all.iter().flat_map(within).collect(),
        Value::Array(all) => all.first().map(fields).unwrap_or_default(),
        _ => BTreeSet::new(),
    }
}

/// The fields or columns of a file.
fn names_in(file: &Path) -> BTreeSet<String> {
    let text = fs::read_to_string(file).unwrap();
    match file.extension().unwrap().to_str().unwrap() {
        "json" => fields(&text.parse().unwrap()),
        "toml" => fields(&scenario(&text)),
        _ => text.lines().next().unwrap().split(',').map(str::to_owned).collect(),
    }
}

/// A key that a scenario gains or loses changes its run.
fn assert_same(recorded: &Path, now: &Scenario) {
    let mut then = scenario(&fs::read_to_string(recorded).unwrap());
    // The finding in a `least.toml` is no part of its scenario.
    then.as_object_mut().unwrap().remove("hunt");
    assert_eq!(scenario(&now.to_toml()), then, "{recorded:?}");
}

#[test]
fn every_archived_run_opens_whole_and_has_its_verdict() {
    for recorded in ARCHIVES.map(Recorded::unpack) {
        for summary in recorded.all("summary.json") {
            let now = assert_opens_whole(summary.parent().unwrap());
            assert_eq!(now["verdict"], now["original"]["verdict"], "{summary:?}");
        }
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
        let summary = assert_opens_whole(&recorded.at(case));
        let first = &summary["findings"][0];
        assert!(first["headline"].as_str().unwrap().starts_with(headline), "{first}");
        assert_eq!(first["signature"], signature);
    }
}

#[test]
fn a_run_of_each_verdict_is_reported() {
    for (archive, cases) in [
        (ARCHIVE, &["pass-named", "fail-queue", "inconclusive-killed"][..]),
        (WITH_RULES, &["pass-flows"]),
        (WITH_CALLS, &["fail-hunt-calls"]),
        (WITH_LEARNED_RULES, &["fail-hunt-learned"]),
    ] {
        let recorded = Recorded::unpack(archive);
        cases.iter().for_each(|case| drop(assert_is_reported(&recorded.at(case))));
    }
}

#[test]
#[ignore = "slow: draws the figures of eighty runs, and reads two million requests"]
fn every_archived_run_is_reported() {
    for archive in ARCHIVES.into_iter().chain([LONG_RUN]) {
        let recorded = Recorded::unpack(archive);
        for summary in recorded.all("summary.json") {
            assert_is_reported(summary.parent().unwrap());
        }
    }
}

#[test]
fn flows_that_were_cut_off_are_not_counted_as_none_if_they_were_not_recorded() {
    let now = assert_opens_whole(&Recorded::unpack(WITH_RULES).at("pass-flows"));
    assert!(now["not_recorded"].as_array().unwrap().contains(&"flow_ends".into()), "{now}");
    assert_eq!(now["flows"][0].get("cut_off"), Some(&Value::Null));
}

#[test]
fn recorded_scenarios_are_written_as_they_were_read() {
    for recorded in [ARCHIVE, WITH_RULES].map(Recorded::unpack) {
        for file in ["scenario.toml", "least.toml"].map(|file| recorded.all(file)).concat() {
            assert_same(&file, &Scenario::load(&file).unwrap());
        }
    }
}

#[test]
fn seeds_draw_the_recorded_schedules() {
    for recorded in [ARCHIVE, WITH_RULES].map(Recorded::unpack) {
        for given in recorded.all("given.toml") {
            for drawn in entries(&given.with_file_name("drawn")) {
                let seed = scenario(&fs::read_to_string(&drawn).unwrap())["seed"].as_u64().unwrap();
                let mut now = Scenario { seed, ..Scenario::load(&given).unwrap() }.settle().unwrap();
                // The only default that is meant to differ.
                now.pass.implied.retain(|implied| *implied != Implied::FewErrors);
                assert_same(&drawn, &now);
            }
        }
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
        let now = fields(&serde_json::from_slice(&output.stdout).unwrap());
        assert_eq!(&names_in(&recorded.at(case).join("printed.json")) - &now, BTreeSet::new(), "{case}");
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
            // As the changelog says.
            let renamed = |name: String| name.replace("ok_ratio", "success_rate_percent");
            let then = BTreeSet::from_iter(names_in(&recorded.at(case).join(file)).into_iter().map(renamed));
            let mut gone = &then - &names_in(&run.join(file));
            // The changelog names the first. The second is data: a single node has no leader to aim at.
            gone.retain(|name| name != "rules" && name != "hunt.not_tried.aiming at the leader");
            assert_eq!(gone, BTreeSet::new(), "{file}");
        }
    }
}
