//! What whoever watches a run sees and decides, with real processes.

use std::{path::Path, process::Command};

use serde_json::Value;

const SCENARIO: &str = r#"version = 1
[load]
clients = 16
timeout = "10s"
stages = [{ for = "60s", rate = 40 }]
[pass]
history = []
# Without "in_time": a busy machine may stall for more than a second.
implied = ["every_stage", "recovered", "half_answered", "whole_history"]
"#;

/// Runs the scenario with these options. Gives the exit code, the summary and what was said beside it.
fn run(folder: &Path, options: &[&str]) -> (Option<i32>, Value, String) {
    let path = folder.join("scenario.toml");
    std::fs::write(&path, SCENARIO).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_evaluation"))
        .args([Path::new("run"), &path, Path::new("--json"), Path::new("--output")])
        .arg(folder.join("reports"))
        .arg(crate::SMALL_PHOTO)
        .args(options)
        .output()
        .unwrap();
    let summary = crate::printed::summary(&output);
    (output.status.code(), summary, String::from_utf8(output.stderr).unwrap())
}

#[test]
fn a_run_whose_limit_is_broken_ends_at_once_and_fails() {
    let folder = tempfile::tempdir().unwrap();
    let (code, summary, _) = run(folder.path(), &["--abort-on-fail", "--limit", "max < 1us"]);
    assert_eq!((code, &summary["verdict"]), (Some(1), &"fail".into()), "{summary:#}");
    let reasons = summary["reasons"].as_array().unwrap();
    let told = |reason: &Value| reason.as_str().is_some_and(|reason| reason.contains("--abort-on-fail"));
    assert!(reasons.iter().any(told), "{reasons:#?}");
    let offered = summary["operations"]["offered"].as_u64().unwrap();
    assert!(offered < 1_200, "half of the load at most: {offered}");
}

#[test]
fn faults_are_told_when_they_happen_and_a_closed_loop_says_that_it_is_one() {
    let folder = tempfile::tempdir().unwrap();
    let options = ["--arrival", "closed", "--duration", "3", "--fault", "pause:n2@1s+1s"];
    let (code, summary, printed) = run(folder.path(), &options);
    assert_eq!(code, Some(0), "{summary:#}\n{printed}");
    let faults: Vec<&str> = printed.lines().filter(|line| line.ends_with("pause n2")).collect();
    assert!(faults.len() == 2 && faults[1].contains("healed: "), "{printed}");
    assert!(summary["sentence"].as_str().unwrap().contains("coordinated omission"), "{summary:#}");
    assert!(summary["operations"]["ok"].as_u64().unwrap() > 16, "{summary:#}");
}
