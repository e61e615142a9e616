//! What a failed run leaves for a bug report.

use std::{collections::BTreeMap, fs};

use serde_json::Value;

use super::{Project, STORE};

#[test]
fn a_failed_run_names_and_lists_its_lost_writes_and_keeps_the_evidence() {
    // Without forwarding, each node lacks the other's elements.
    let Some(project) = Project::with(&STORE.replace("id > 1", "id > 2")) else { return };
    let run = project.run(&["--fault", "pause:n1@1s+300ms", "--set", "client.timeouts.convergence=1s"]);
    run.exits(1)
        .shows("reasons", "writes that n1, n2 acknowledged")
        .shows("reasons", "the pause of n1")
        .shows("environment.server_version", "store.py (BLAKE3");
    let listed = fs::read_to_string(run.folder.join("anomalies.csv")).unwrap().lines().count() - 1;
    assert_eq!(run.summary["checks"][0]["violations"], listed);
    assert!(run.folder.join("nodes/n1/data").is_dir() && run.folder.join("sources/store.py").is_file());
}

#[test]
fn a_passing_run_keeps_no_data_and_exports_its_faults_and_clients() {
    let Some(project) = Project::with(STORE) else { return };
    let run = project.run(&["--fault", "pause:n1@1s+300ms"]);
    run.exits(0).shows("verdict", "pass");
    assert!(!run.folder.join("nodes/n1/data").exists() && run.folder.join("clients.bin").exists());

    let (_, history) = project.output(&["export", run.folder.to_str().unwrap(), "--format", "json"]);
    let mut nodes = BTreeMap::new();
    let mut faults = Vec::new();
    for event in history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
        match event["process"].as_u64() {
            Some(process) => {
                assert_eq!(*nodes.entry(process).or_insert(event["node"].clone()), event["node"]);
            }
            None => faults.push(event["f"].clone()),
        }
    }
    assert_eq!(faults, ["start-pause", "start-pause", "stop-pause", "stop-pause"]);
}
