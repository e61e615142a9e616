//! The distances of a scenario, with real nodes.

use std::process::Command;

const SCENARIO: &str = r#"version = 1
[cluster]
distance = { nodes = "80ms", clients = "40ms" }
[load]
clients = 2
timeout = "20s"
stages = [{ for = "2s", rate = 10 }]
mix = { discover = 50, register = 50 }
"#;

fn assert_operations_take_both_round_trips(driver: &str) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("far.toml"), SCENARIO).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_evaluation"))
        .args(["run", "far.toml", "--json", "--driver", driver, crate::SMALL_PHOTO])
        .current_dir(folder.path())
        .output()
        .unwrap();
    let summary = crate::printed::summary(&output);
    assert_eq!(summary["operations"]["ok"], summary["operations"]["offered"], "{summary:#}");
    for kind in ["discover", "register"] {
        let median = summary["latency_ms"][kind]["p50"].as_f64().unwrap();
        assert!(median >= 120.0, "{kind}: {median} ms");
    }
}

#[test]
fn processes_are_as_far_apart_as_the_scenario_says() {
    assert_operations_take_both_round_trips("process");
}

#[test]
fn containers_are_as_far_apart_as_the_scenario_says() {
    if crate::containers::engine_answers() {
        let _shared = crate::ENGINE.blocking_read();
        assert_operations_take_both_round_trips("docker");
    }
}
