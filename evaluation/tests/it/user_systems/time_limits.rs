//! Slow nodes and clients are waited for, and a limit that runs out names its key.

use std::fs;

use super::Project;

/// One idle node, and `slow.py` as its client.
fn project(behaviour: &str) -> Option<Project> {
    let project = Project::with(&format!(
        r#"
version = 1
cluster.nodes = 1
node.command = ["sh", "-c", "trap '' TERM; exec sleep 600"]
node.ready.command = ["true"]
client.command = ["python3", "slow.py", "{behaviour}"]
client.processes = 1
workload.name = "set"
load.stages = [{{ for = "1s", rate = 20 }}]
pass.implied = []
"#
    ))?;
    fs::write(project.path().join("slow.py"), include_str!("slow.py")).unwrap();
    Some(project)
}

const SHORT_READS: [&str; 4] =
    ["--mix", "add=1", "--set", "client.timeouts={ final_read = '3s', convergence = '3s' }"];

#[test]
fn an_answered_final_read_counts_although_its_repetition_times_out() {
    let Some(project) = project("once") else { return };
    project.run(&SHORT_READS).is_consistent("no element is lost");
}

#[test]
fn an_unanswered_final_read_names_its_key() {
    let Some(project) = project("never") else { return };
    project.run(&SHORT_READS).exits(3).shows("reasons", "client.timeouts.final_read");
}

#[test]
fn a_set_up_that_times_out_names_its_key() {
    let Some(project) = project("mute") else { return };
    for workload in ["workload.name=set", "workload.name=load"] {
        let (code, printed) =
            project.output(&["run", "scenario.toml", "--set", "client.timeouts.setup=1s", "--set", workload]);
        assert!(code == 2 && printed.contains("raise client.timeouts.setup"), "{printed}");
    }
}

#[test]
fn a_stop_that_times_out_names_its_key() {
    let Some(project) = project("prompt") else { return };
    let options = ["--set", "node.stop_timeout=200ms", "--fault", "restart:n1@500ms"];
    project.run(&options).exits(3).shows("reasons", "node.stop_timeout");
}

#[test]
fn a_node_that_exits_during_the_set_up_is_not_waited_for() {
    let Some(project) = project("prompt") else { return };
    let client = "client={ http = { read.request = 'GET /', add.request = 'PUT /' } }";
    let node = "node.command=['sh', '-c', 'sleep 2; exit 7']";
    let (code, printed) = project.output(&["run", "scenario.toml", "--set", client, "--set", node]);
    assert!(code == 2 && printed.contains("exit code 7") && !printed.contains("raise"), "{printed}");
}

#[test]
fn a_slow_status_finds_the_leader() {
    let Some(project) = project("prompt") else { return };
    project
        .run(&["--set", "client.status=true", "--set", "client.route=leader"])
        .is_consistent("no element is lost");
}

#[test]
fn starting_and_restarting_a_client_is_not_latency() {
    let Some(project) = project("restarts") else { return };
    let run = project.run(&["--duration", "6s", "--set", "workload.name=load", "--set", "load.timeout=10s"]);
    run.exits(0).shows("errors.example", "all client processes were restarting");
    // The first process answers eight.
    assert!(run.summary["operations"]["ok"].as_u64().unwrap() > 8);
    let latency = &run.summary["latency_ms"];
    assert!(latency["max"].as_f64().unwrap() < 1500.0, "{latency}");
}
