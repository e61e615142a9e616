//! One cluster that is there already, and the same scenario again and again.
#![cfg(unix)]

use std::{
    path::Path,
    process::{Child, Command, Output, Stdio},
};

use loadgen_cluster::{Cluster as _, LinkNeeds, NodeLimits};
use loadgen_veil::{StartOptions, VeilNodes};
use veil_node::{RaftConfig, SealingConfig};

const FILE: &str = "again.toml";
const SCENARIO: &str = r#"version = 1
[load]
clients = 8
timeout = "10s"
stages = [{ for = "2s", rate = 40 }]
mix = { register = 1, seal = 1, view = 2 }
[pass]
limits = ["success_rate >= 0.99", "failed == 0"]
# Without "in_time": a busy machine may stall for more than a second.
implied = ["every_stage", "recovered", "half_answered", "whole_history"]
"#;

fn start(folder: &Path, nodes: &str) -> Child {
    let path = folder.join(FILE);
    Command::new(env!("CARGO_BIN_EXE_evaluation"))
        .args([Path::new("run"), &path, Path::new("--plain"), Path::new("--nodes"), Path::new(nodes)])
        .arg("--output")
        .arg(folder.join("reports"))
        .arg(crate::SMALL_PHOTO)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
}

fn check(child: Child, which: &str) {
    let Output { status, stdout, stderr } = child.wait_with_output().unwrap();
    let (stdout, stderr) = (String::from_utf8_lossy(&stdout), String::from_utf8_lossy(&stderr));
    assert_eq!(status.code(), Some(0), "{which}: {stdout}\n{stderr}");
    assert!(stderr.contains("test users in the running cluster"), "{stderr}");
}

#[test]
fn a_scenario_is_run_three_times_against_one_cluster_and_then_twice_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let options = StartOptions {
        nodes: 3,
        founders: 3,
        folder: folder.path().join("nodes"),
        program: env!("CARGO_BIN_EXE_evaluation").into(),
        raft: RaftConfig::default(),
        sealing: SealingConfig::default(),
        links: LinkNeeds::None,
        tls: false,
        seed: 1,
        operations: 0,
        limits: NodeLimits::default(),
        slow_disk: None,
        coordinator: Default::default(),
        store: None,
        keep_data: false,
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let cluster = runtime.block_on(VeilNodes::start_processes(options)).unwrap();
    let nodes: Vec<&str> = cluster.members().iter().map(|member| member.client.as_str()).collect();
    let nodes = nodes.join(",");
    std::fs::write(folder.path().join(FILE), SCENARIO).unwrap();
    for which in ["the first", "the second", "the third"] {
        check(start(folder.path(), &nodes), which);
    }
    let both = [start(folder.path(), &nodes), start(folder.path(), &nodes)];
    both.into_iter().for_each(|child| check(child, "one of two"));
    assert_eq!(std::fs::read_dir(folder.path().join("reports")).unwrap().count(), 5);
    drop(cluster);
}
