//! The run directories, experiments, scenarios and scripts of every release still work.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use evaluation_analysis::assessment::assess;
use evaluation_report::summary_json;
use loadgen_record::{formats, read::RunDirectory};
use loadgen_scenario::ScenarioText;
use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::released::{copy, entries, folder, name, releases};

const EVALUATION: &str = env!("CARGO_BIN_EXE_evaluation");

pub fn read(path: &Path) -> Value {
    fs::read_to_string(path).unwrap().parse().unwrap()
}

/// Every recorded run of a release, also those of its experiments.
fn runs(release: &Path) -> Vec<PathBuf> {
    let all = entries(&release.join("runs")).into_iter();
    all.flat_map(|run| if run.join("run.json").exists() { vec![run] } else { runs(&run) }).collect()
}

/// Asserts that today's summary has the requests, faults and checks of the release's, and its verdict.
fn assert_whole(run: &Path, then: &Value, now: &Value) {
    assert_eq!(now["operations"], then["operations"], "{run:?}");
    let faults = |summary| each(summary, "faults", &["kind", "nodes", "healed_at_s"]);
    assert_eq!(faults(now), faults(then), "{run:?}");
    // There may be more checks today.
    let [checks, earlier] = [now, then].map(|summary| each(summary, "checks", &["name", "result"]));
    assert!(earlier.iter().all(|check| checks.contains(check)), "{run:?}: {earlier:?} became {checks:?}");
    assert_eq!(now["original"]["verdict"], then["verdict"], "{run:?}");
}

/// These fields of each element of a list in a summary.
fn each(summary: &Value, list: &str, fields: &[&str]) -> Vec<Value> {
    let all = summary[list].as_array().unwrap().iter();
    all.map(|one| fields.iter().map(|field| one.get(field).unwrap().clone()).collect()).collect()
}

/// Returns today's summary of a stored run.
pub fn assert_opens_whole(path: &Path) -> Value {
    let run = RunDirectory::open(path).unwrap();
    let now = summary_json(&run, &assess(&run)).parse().unwrap();
    assert_whole(path, &read(&path.join("summary.json")), &now);
    now
}

/// Reports a stored run in place, and returns what that has printed.
pub fn assert_is_reported(run: &Path) -> String {
    let (bytes, then) = (fs::read(run.join("summary.json")).unwrap(), read(&run.join("summary.json")));
    let output = report(run);
    assert_eq!(fs::read(run.join("summary.original.json")).ok(), Some(bytes), "{output:?}");
    let now = read(&run.join("summary.json"));
    assert_whole(run, &then, &now);
    let code = match now["verdict"].as_str().unwrap() {
        "pass" => 0,
        "fail" => 1,
        _ => 3,
    };
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(printed.contains(&format!(" was {}; ", then["verdict"].as_str().unwrap())), "{printed}");
    printed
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
fn the_runs_of_every_release_open_whole() {
    for release in releases() {
        let all = runs(&release);
        assert!(all.len() >= 3, "{release:?}");
        all.iter().for_each(|run| drop(assert_opens_whole(run)));
    }
}

#[test]
fn a_run_of_the_first_release_is_inconclusive_for_what_it_did_not_record() {
    let printed = assert_is_reported(copy_of("fcad41b/runs/pass").path());
    assert!(printed.starts_with("inconclusive: "), "{printed}");
    assert!(printed.contains("not recorded: the size of the history"), "{printed}");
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
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(printed.contains("2 combinations, 2 runs"), "{output:?}");
        assert!(release != "facbc0a" || printed.contains("not recorded: crashes"), "{printed}");
    }
}

#[test]
fn a_released_run_of_a_custom_system_is_reported_whole() {
    assert_is_reported(copy_of("23ee089/runs/custom").path());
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
    let checks = |summary| each(summary, "checks", &["name", "result"]);
    let then = read(&run.path().join("summary.json"));
    assert_eq!(checks(&now), checks(&then), "{now}");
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
