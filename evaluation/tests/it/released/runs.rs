//! The run directories, experiments, scenarios and scripts of every release still work.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use evaluation_analysis::assessment::assess;
use evaluation_report::summary_json;
use evaluation_run::RunDirectory;
use loadgen_record::formats;
use loadgen_scenario::ScenarioText;
use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::released::{copy, entries, folder, name, releases};

const EVALUATION: &str = env!("CARGO_BIN_EXE_evaluation");

fn read(path: PathBuf) -> Value {
    fs::read_to_string(path).unwrap().parse().unwrap()
}

/// Every recorded run of a release, also those of its experiments.
fn runs(release: &Path) -> Vec<PathBuf> {
    let all = entries(&release.join("runs")).into_iter();
    all.flat_map(|run| if run.join("run.json").exists() { vec![run] } else { runs(&run) }).collect()
}

/// The summary that its release wrote, and today's.
fn summaries(path: &Path) -> (Value, Value) {
    let run = RunDirectory::open(path).unwrap();
    (read(path.join("summary.json")), summary_json(&run, &assess(&run)).parse().unwrap())
}

fn copy_of(recorded: &str) -> TempDir {
    let run = tempfile::tempdir().unwrap();
    copy(&folder().join(recorded), run.path(), |_| true);
    run
}

fn report(run: &Path) -> Output {
    Command::new(EVALUATION).arg("report").arg(run).output().unwrap()
}

#[test]
fn released_runs_keep_their_verdicts_and_the_values_of_their_limits() {
    for release in releases() {
        let mut verdicts = BTreeSet::new();
        for run in runs(&release) {
            let (then, now) = summaries(&run);
            assert_eq!(now["verdict"], then["verdict"], "{run:?}: {}", now["sentence"]);
            assert_eq!(now["operations"], then["operations"], "{run:?}");
            let limits = |summary: &Value| -> Vec<Value> {
                let written =
                    summary["limits"].as_array().unwrap().iter().filter(|one| one["implied"].is_null());
                let rounded = |limit: &Value| limit["value"].as_f64().map(|value| format!("{value:.2}"));
                written.map(|limit| json!([limit["text"], limit["holds"], rounded(limit)])).collect()
            };
            assert_eq!(limits(&now), limits(&then), "{run:?}");
            verdicts.insert(then["verdict"].as_str().unwrap().to_owned());
        }
        assert!(verdicts.contains("pass") && verdicts.contains("fail"), "{release:?}: {verdicts:?}");
    }
}

#[test]
fn the_deprecated_fields_have_the_values_that_the_first_release_gave_them() {
    let mut compared = 0;
    for run in runs(&folder().join("fcad41b")) {
        let (then, now) = summaries(&run);
        for list in ["faults", "fault_kinds"] {
            let Some(fields) = then[list][0].as_object() else { continue };
            for (field, value) in fields.iter().filter(|(field, _)| field.starts_with("unavailable_")) {
                assert_eq!(&now[list][0][field], value, "{run:?}: {field}");
                compared += 1;
            }
        }
    }
    assert_eq!(compared, 12);
}

#[test]
fn every_report_says_what_earlier_rules_do_not_check() {
    for release in ["fcad41b", "facbc0a"] {
        let run = copy_of(&format!("{release}/runs/timeouts"));
        let output = report(run.path());
        assert_eq!(output.status.code(), Some(0), "{output:?}");
        let files =
            ["report.html", "report.md", "summary.json"].map(|name| fs::read(run.path().join(name)).unwrap());
        for text in files.iter().chain([&output.stdout]).map(|bytes| String::from_utf8_lossy(bytes)) {
            for printed in
                [&format!("the release that made it, {release}"), "Not checked: ", "the verdict would be "]
            {
                assert!(text.contains(printed), "{printed:?} is not in {text}");
            }
        }
    }
}

#[test]
fn an_old_run_that_lost_a_write_fails() {
    for release in releases() {
        let mut run = RunDirectory::open(&release.join("runs/pass")).unwrap();
        run.readback.as_mut().unwrap().nodes[0].users.clear();
        assert_eq!(assess(&run).judgement.verdict.name(), "fail", "{release:?}");
    }
}

#[test]
fn a_released_experiment_is_reported() {
    for release in ["facbc0a", "23ee089", "1bb21084", "23d34971", "ac55e338", "4e641b35"] {
        let experiment = copy_of(&format!("{release}/runs/experiment"));
        let output = report(experiment.path());
        assert_eq!(output.status.code(), Some(0), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stdout).contains("2 combinations, 2 runs"), "{output:?}");
    }
}

/// These fields of each check in a summary.
fn checks(summary: &Value, fields: &[&str]) -> Vec<Value> {
    let all = summary["checks"].as_array().unwrap().iter();
    all.flat_map(|check| fields.iter().map(|field| check.get(field).unwrap().clone())).collect()
}

#[test]
fn a_released_run_of_a_custom_system_is_reported_whole() {
    let run = copy_of("23ee089/runs/custom");
    let then = read(run.path().join("summary.json"));
    let output = report(run.path());
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let now = read(run.path().join("summary.json"));
    let fields = ["name", "result", "operations"];
    assert_eq!(checks(&now, &fields), checks(&then, &fields));
    assert_eq!(now["faults"][0]["kind"], "kill");
}

#[test]
fn the_released_scenario_of_a_custom_system_runs_again() {
    if !super::has_python() {
        return;
    }
    let run = copy_of("23ee089/runs/custom");
    let arguments = ["run", "scenario.toml", "--json"];
    let output = Command::new(EVALUATION).args(arguments).current_dir(&run).output().unwrap();
    let now = crate::printed::summary(&output);
    // Not the verdict, which a busy machine makes inconclusive.
    let fields = ["name", "result"];
    assert_eq!(checks(&now, &fields), checks(&read(run.path().join("summary.json")), &fields), "{now}");
}

#[test]
fn the_scenarios_of_every_release_are_accepted() {
    let folder = tempfile::tempdir().unwrap();
    for release in releases() {
        let all = fs::read_to_string(release.join("scenarios.txt")).unwrap();
        assert!(all.matches("# ").count() > 20, "{release:?}");
        for (file, text) in all.split("# ").filter_map(|scenario| scenario.split_once('\n')) {
            let path = folder.path().join(format!("{}-{file}", name(&release)));
            fs::write(&path, text).unwrap();
            let experiment = ScenarioText::open(&path).and_then(|text| text.experiment(&[])).unwrap();
            for scenario in experiment.combinations.iter().map(|combination| &combination.scenario) {
                scenario
                    .pass
                    .limits
                    .iter()
                    .for_each(|limit| limit.check(&scenario.load, scenario.operation_names()).expect(file));
            }
        }
    }
}

#[test]
fn a_newer_file_is_refused_by_name_and_nothing_is_written() {
    // `evaluation report` does not read a calibration.
    for format in formats::ALL.iter().filter(|format| **format != formats::CALIBRATION) {
        let recorded = if *format == formats::EXPERIMENT { "experiment" } else { "pass" };
        let run = copy_of(&format!("facbc0a/runs/{recorded}"));
        let (path, newer) = (run.path().join(format.file), format.written + 1);
        let bytes = match path.extension().unwrap().to_str().unwrap() {
            "json" => json!({ "format": newer }).to_string().into_bytes(),
            "toml" => format!("version = {newer}").into_bytes(),
            _ => [&fs::read(&path).unwrap()[..8], &[newer]].concat(),
        };
        fs::write(&path, bytes).unwrap();
        let content =
            || entries(run.path()).into_iter().map(|path| (fs::read(&path).ok(), path)).collect::<Vec<_>>();
        let (before, output) = (content(), report(run.path()));
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{format:?}: {printed}");
        let names_it = ["format is", "version", "version:"]
            .iter()
            .any(|word| printed.contains(&format!("{word} {newer}")));
        assert!(printed.contains(format.file) && names_it, "{printed}");
        assert!(content() == before, "{format:?}");
    }
}
