//! Simulated runs: the same scenario files, and the same run again for the same seed.
#![cfg(target_os = "linux")]

mod seeds;
mod verdicts;
mod workload;

use std::{
    path::Path,
    process::{Command, Output},
};

use serde_json::Value;

use crate::printed::summary as json;

/// A few seconds of everything that users do, with these faults.
fn scenario(faults: &str) -> String {
    format!(
        r#"version = 1
[cluster]
disk = "64MiB"
[load]
clients = 8
timeout = "1s"
stages = [{{ for = "6s", rate = 40 }}]
mix = "everything"
{faults}
[pass]
implied = []
"#
    )
}

fn fault(at: &str, kind: &str, target: &str, heal: &str) -> String {
    format!("[[fault]]\nat = \"{at}\"\ndo = \"{kind}\"\ntarget = \"{target}\"\nheal = \"{heal}\"\n")
}

fn evaluation(folder: &Path, scenario: &str, command: &str, arguments: &[&str]) -> Output {
    let path = folder.join("scenario.toml");
    std::fs::write(&path, scenario).unwrap();
    let mut evaluation = Command::new(env!("CARGO_BIN_EXE_evaluation"));
    evaluation.args([command, path.to_str().unwrap(), "--json", "--output"]).arg(folder.join("reports"));
    evaluation.args(arguments).output().unwrap()
}

/// What is told of a seed, with the hash of its history.
fn run_seed(scenario: &str, seed: &str) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let (path, out) = (folder.path().join("scenario.toml"), folder.path().join("out"));
    std::fs::write(&path, scenario).unwrap();
    let mut evaluation = Command::new(env!("CARGO_BIN_EXE_evaluation"));
    let output = evaluation.arg("seed").arg(path).arg(seed).arg(&out).output().unwrap();
    assert!(!out.exists(), "a seed leaves something behind");
    json(&output)
}

#[test]
fn the_same_seed_gives_the_same_history_byte_for_byte() {
    let bad_link = fault("3500ms", "link", "random", "1s\"\ndelay = \"20ms");
    let scenario = scenario(&(fault("1s", "kill", "leader", "1s") + &bad_link));
    let mut earlier = Vec::new();
    for seed in ["1", "2", "3"] {
        let result = run_seed(&scenario, seed);
        assert_eq!(result["findings"], Value::Array(Vec::new()), "{result:#}");
        assert_eq!(run_seed(&scenario, seed), result, "seed {seed} gives another history the second time");
        let history = result["history"].as_str().unwrap().to_owned();
        assert!(history.len() == 64 && !earlier.contains(&history), "seed {seed}: {result:#}");
        earlier.push(history);
    }
}

/// Otherwise, the run directory of a broken seed might not show what broke it.
#[test]
fn a_run_has_the_history_of_its_seed() {
    let (folder, scenario) = (tempfile::tempdir().unwrap(), scenario(&fault("1s", "kill", "leader", "1s")));
    let output = evaluation(folder.path(), &scenario, "run", &["--driver", "simulated", "--seed", "7"]);
    let run = folder.path().join("reports").join(json(&output)["run"].as_str().unwrap());
    let manifest: Value = serde_json::from_slice(&std::fs::read(run.join("run.json")).unwrap()).unwrap();
    assert_eq!(manifest["history"]["blake3"], run_seed(&scenario, "7")["history"]);
}

#[test]
fn a_busy_cluster_is_healthy_although_distant_followers_lag() {
    let scenario = "version = 1
        cluster = { driver = 'simulated', distance = '200ms' }
        fault = [{ at = '2s', when = 'healthy', do = 'pause', target = 'random', heal = '100ms' }]
        [load]
        clients = 64
        timeout = '5s'
        arrival = 'constant'
        stages = [{ for = '6s', rate = 200 }]
        mix = { grant = 1 }";
    let folder = tempfile::tempdir().unwrap();
    let summary = json(&evaluation(folder.path(), scenario, "run", &[]));
    assert_eq!(summary["faults"].as_array().unwrap().len(), 1, "{summary:#}");
    assert_eq!(summary["verdict"], "pass", "{summary:#}");
}

#[test]
fn whatever_breaks_a_real_cluster_breaks_a_simulated_one() {
    let faults = [
        ("500ms", "kill", "all", "300ms"),
        ("1500ms", "partition", "leader", "500ms"),
        ("2500ms", "pause", "leader", "500ms"),
        ("3500ms", "stop", "leader", "300ms"),
        ("4500ms", "disk_full", "leader", "500ms"),
    ];
    let faults: String = faults.map(|(at, kind, target, heal)| fault(at, kind, target, heal)).concat();
    let folder = tempfile::tempdir().unwrap();
    let output = evaluation(folder.path(), &scenario(&faults), "run", &["--driver", "simulated"]);
    let summary = json(&output);
    assert_eq!(summary["verdict"], "pass", "{summary:#}");
    let kinds: Vec<_> = summary["faults"].as_array().unwrap().iter().map(|fault| &fault["kind"]).collect();
    assert_eq!(kinds, ["kill", "partition", "pause", "stop", "disk_full"]);
}

#[test]
fn nothing_that_was_acknowledged_is_lost_with_a_machine_that_breaks() {
    let faults = [
        ("500ms", "power_cut", "leader", "300ms"),
        ("1500ms", "disk_error", "leader", "300ms"),
        ("2500ms", "clock", "leader", "500ms\"\nstopped = true\nbehind = \"1s"),
        ("3500ms", "disk_hang", "leader", "300ms\"\nstall = \"200ms"),
        ("4500ms", "bit_rot", "leader", "300ms"),
    ];
    let faults: String = faults.map(|(at, kind, target, heal)| fault(at, kind, target, heal)).concat();
    let folder = tempfile::tempdir().unwrap();
    let output = evaluation(folder.path(), &scenario(&faults), "run", &["--driver", "simulated"]);
    let summary = json(&output);
    assert_eq!(summary["verdict"], "pass", "{summary:#}");
    let kinds: Vec<_> = summary["faults"].as_array().unwrap().iter().map(|fault| &fault["kind"]).collect();
    assert_eq!(kinds, ["power_cut", "disk_error", "clock", "disk_hang", "bit_rot"]);
}

/// What the nodes have logged in the simulations of three seeds, with ten times as much load. Every run must pass.
fn logged(faults: &str) -> String {
    let (folder, scenario) =
        (tempfile::tempdir().unwrap(), scenario(faults).replace("rate = 40", "rate = 400"));
    let mut logged = String::new();
    for seed in ["1", "2", "3"] {
        let output = evaluation(folder.path(), &scenario, "run", &["--driver", "simulated", "--seed", seed]);
        let summary = json(&output);
        assert_eq!(summary["verdict"], "pass", "seed {seed}: {summary:#}");
        let run = folder.path().join("reports").join(summary["run"].as_str().unwrap());
        for node in ["n1", "n2", "n3"] {
            logged += &std::fs::read_to_string(run.join("nodes").join(node).join("log.txt")).unwrap();
        }
    }
    logged
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_few_seconds_are_enough_for_snapshots_to_be_made_and_sent() {
    let logged = logged(&fault("3s", "replace", "random", "500ms"));
    let count = |message: &str| logged.matches(message).count();
    let (made, sent) = (count("a snapshot was made"), count("a snapshot from the leader was installed"));
    assert!(made >= 3 * 3 * 2 && sent >= 3, "{made} were made, {sent} were sent");
}

/// It takes a while to end, and the space is often free again by then. A run does not pass if a node is missing at its end.
#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_node_that_ends_because_its_disk_is_full_is_always_started_again() {
    let logged = logged(&fault("1s", "disk_full", "leader", "1500ms"));
    assert!(logged.contains("this node cannot continue"), "no disk was full for long enough");
}

/// `loadgen` and `veil` have tests that they do not.
#[test]
fn this_program_replaces_the_source_of_random_numbers() {
    assert!(test_support::symbols::replaces(env!("CARGO_BIN_EXE_evaluation"), "getrandom"));
}

#[test]
fn nodes_without_a_vote_join_before_the_load_begins() {
    let folder = tempfile::tempdir().unwrap();
    let text = scenario(&fault("2s", "kill", "random", "1s"));
    let text = text.replace("[cluster]", "[cluster]\ndriver = \"simulated\"\nworkers = 2");
    let summary = json(&evaluation(folder.path(), &text, "run", &[]));
    assert_eq!(summary["nodes"], 5, "{summary:#}");
    assert_ne!(summary["verdict"], "fail", "{summary:#}");
}

/// The latest epoch of a coordinator that the nodes have logged, and the node that coordinated in it.
fn latest_epoch(run: &Path) -> (u64, u64) {
    let logs =
        ["n1", "n2", "n3"].map(|node| std::fs::read_to_string(run.join("nodes").join(node).join("log.txt")));
    let epochs =
        logs.iter().flat_map(|log| log.as_ref().unwrap().split("the coordinator has changed: epoch "));
    let epochs = epochs.filter_map(|told| {
        let (number, rest) = told.split_once(" of node ")?;
        Some((number.parse().ok()?, rest.split_whitespace().next()?.parse().ok()?))
    });
    epochs.max().unwrap()
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn seals_go_on_without_the_coordinator_however_it_is_elected() {
    let brisk = "heartbeat = \"50ms\", answer_timeout = \"100ms\", failure_timeout = \"300ms\"";
    for strategy in ["raft", "load_bully", "next_in_line"] {
        let cluster = format!("[cluster]\ncoordinator = {{ strategy = \"{strategy}\", {brisk} }}");
        let text = scenario(&fault("2s", "kill", "coordinator", "1s")).replace("[cluster]", &cluster);
        let text = text.replace("mix = \"everything\"", "mix = { seal = 1 }");
        let folder = tempfile::tempdir().unwrap();
        let summary = json(&evaluation(folder.path(), &text, "run", &["--driver", "simulated"]));
        assert_eq!(summary["verdict"], "pass", "{strategy}: {summary:#}");
        let killed = &summary["faults"][0];
        assert_eq!(killed["downtime"]["open_ended"], false, "{strategy}: {summary:#}");
        if strategy != "raft" {
            let run = folder.path().join("reports").join(summary["run"].as_str().unwrap());
            let (_, successor) = latest_epoch(&run);
            assert_ne!(killed["nodes"][0], successor, "{strategy}: {summary:#}");
        }
    }
}

/// How many seals are answered, and how many are not, if they take longer than an attempt or than clients wait. Each node has
/// one thread, and the load lasts 10 s.
fn overloaded(nodes: u32, work: &str, clients: u32, timeout: &str) -> (u64, u64) {
    let scenario = format!(
        r#"version = 1
[cluster]
nodes = {nodes}
simulated_work = "{work}"
[load]
clients = {clients}
arrival = "closed"
timeout = "{timeout}"
stages = [{{ for = "10s" }}]
mix = {{ seal = 100 }}
[pass]
implied = []
"#
    );
    let folder = tempfile::tempdir().unwrap();
    let summary = json(&evaluation(folder.path(), &scenario, "run", &["--driver", "simulated"]));
    let count = |outcome: &str| summary["operations"][outcome].as_u64().unwrap();
    (count("ok"), count("offered") - count("ok"))
}

#[test]
fn patient_clients_are_all_served_however_long_the_queue_or_the_seal() {
    // The nodes can do 166, 150 and 9 seals while the load lasts.
    for (nodes, work, clients, at_least) in [(1, "60ms", 48, 160), (3, "200ms", 36, 140), (1, "1100ms", 1, 8)]
    {
        let (ok, others) = overloaded(nodes, work, clients, "10s");
        assert!(ok >= at_least && others == 0, "{nodes} nodes, {work}: {ok} answered, {others} not");
    }
}

#[test]
fn a_node_does_not_fill_its_queue_with_images_whose_clients_will_have_given_up() {
    // The node can do 166 and 33 seals.
    for (work, clients, at_least) in [("60ms", 32, 150), ("300ms", 8, 25)] {
        let (ok, others) = overloaded(1, work, clients, "1s");
        assert!(ok >= at_least, "{work}: {ok} answered, {others} not");
    }
}

#[test]
fn an_experiment_is_a_folder_of_runs_with_one_report_and_can_be_continued() {
    let folder = tempfile::tempdir().unwrap();
    let text = r#"version = 1
repeat = 2
[matrix]
cluster.policy = ["random", "round_robin"]
[cluster]
driver = "simulated"
[load]
clients = 8
stages = [{ for = "3s", rate = 20 }, { for = "3s", rate = 40 }]
mix = { seal = 1 }
[pass]
implied = []
"#;
    let told = json(&evaluation(folder.path(), text, "run", &[]));
    assert_eq!((&told["missing"], &told["combinations"][1]["runs"]), (&0.into(), &2.into()), "{told}");
    assert_eq!(told["combinations"][1]["name"], "cluster.policy = round_robin");
    let experiment = Path::new(told["html"].as_str().unwrap()).parent().unwrap();
    let tables = ["experiment.csv", "load.csv", "runs.csv", "tasks.csv"];
    for name in ["experiment.html", "experiment.md"].into_iter().chain(tables) {
        assert!(experiment.join(name).metadata().unwrap().len() > 50, "{name}");
    }
    assert!(experiment.join("figures/experiment-load.svg").exists());

    // As if it had been interrupted before the last run.
    let index = experiment.join("experiment.json");
    let mut runs: Value = serde_json::from_str(&std::fs::read_to_string(&index).unwrap()).unwrap();
    runs["runs"][3].as_object_mut().unwrap().remove("folder").unwrap();
    std::fs::write(&index, runs.to_string()).unwrap();
    let continued = |command: &str| {
        let mut evaluation = Command::new(env!("CARGO_BIN_EXE_evaluation"));
        json(&evaluation.args([command, "--json"]).arg(experiment).output().unwrap())
    };
    assert_eq!(continued("report")["missing"], 1);
    let junit = folder.path().join("junit.xml");
    let resumed = Command::new(env!("CARGO_BIN_EXE_evaluation"))
        .args(["resume", "--json", "--junit"])
        .arg(&junit)
        .arg(experiment)
        .output();
    assert_eq!(json(&resumed.unwrap())["missing"], 0);
    assert_eq!(std::fs::read_to_string(junit).unwrap().matches("<testsuite ").count(), 4);
    assert_eq!(std::fs::read_dir(experiment.join("runs")).unwrap().count(), 5);

    // Another program may not continue it.
    runs["program"] = "another".into();
    std::fs::write(&index, runs.to_string()).unwrap();
    let mut evaluation = Command::new(env!("CARGO_BIN_EXE_evaluation"));
    let refused = evaluation.arg("resume").arg(experiment).output().unwrap();
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("another build"));
}
