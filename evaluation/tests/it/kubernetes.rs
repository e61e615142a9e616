//! Runs on the two nodes of `docker/kubernetes.sh`, which `.ci/run kubernetes` starts.
#![cfg(target_os = "linux")]

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::{Mutex, MutexGuard, OnceLock, PoisonError},
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

const IMAGE: &str = "veil-evaluation:test";
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

fn script(name: &str) -> Command {
    Command::new(Path::new(ROOT).join("docker").join(name))
}

fn inside(words: &[&str]) -> Command {
    let mut command = script("kubernetes.sh");
    command.arg("run").args(words);
    command
}

fn printed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn until<T>(what: &str, find: impl Fn() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = find() {
            return found;
        }
        assert!(began.elapsed() < Duration::from_secs(180), "it never came that {what}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

fn namespaces() -> String {
    printed(&mut inside(&[
        "kubectl",
        "get",
        "namespaces",
        "--selector=veil.run",
        "--output=jsonpath={..metadata.name}",
    ]))
}

/// The cluster for one test at a time, and a folder with the example.
struct Turn {
    folder: tempfile::TempDir,
    _lock: MutexGuard<'static, ()>,
}

impl Turn {
    fn take() -> Option<Self> {
        static LOCK: Mutex<()> = Mutex::new(());
        static IS_LOADED: OnceLock<()> = OnceLock::new();
        if !inside(&["kubectl", "get", "nodes"]).output().unwrap().status.success() {
            test_support::announce_skip("docker/kubernetes.sh has not started a cluster");
            return None;
        }
        let turn = Self {
            _lock: LOCK.lock().unwrap_or_else(PoisonError::into_inner),
            folder: tempfile::tempdir().unwrap(),
        };
        IS_LOADED.get_or_init(|| {
            printed(
                script("build.sh")
                    .args(["--tag", IMAGE, env!("CARGO_BIN_EXE_evaluation")])
                    .env_remove("DOCKER_HOST"),
            );
            printed(script("kubernetes.sh").args(["load", IMAGE]).env_remove("DOCKER_HOST"));
        });
        printed(
            Command::new(env!("CARGO_BIN_EXE_evaluation"))
                .args(["init", "rolling-update"])
                .arg(turn.folder.path()),
        );
        until("earlier namespaces are gone", || namespaces().is_empty().then_some(()));
        Some(turn)
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = inside(&[env!("CARGO_BIN_EXE_evaluation"), "run", "--driver=kubernetes", "--json"]);
        command.arg(format!("--set=cluster.image={IMAGE}")).args(args).current_dir(self.folder.path());
        command
    }

    /// Returns the summary, and the run directory.
    fn run(&self, args: &[&str], code: i32) -> (Value, PathBuf) {
        let output = self.command(args).output().unwrap();
        let said = [&output.stderr, &output.stdout].map(|bytes| String::from_utf8_lossy(bytes));
        assert_eq!(output.status.code(), Some(code), "{}{:.3000}", said[0], said[1]);
        let runs =
            fs::read_dir(self.folder.path().join("reports")).unwrap().map(|entry| entry.unwrap().path());
        (serde_json::from_slice(&output.stdout).unwrap(), runs.max().unwrap())
    }

    fn refusal(&self, args: &[&str]) -> String {
        let output = self.command(args).output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    fn change(&self, from: &str, to: &str) {
        let text =
            fs::read_to_string(Path::new(ROOT).join("loadgen/examples/rolling-update/naive.yaml")).unwrap();
        assert!(text.contains(from));
        fs::write(self.folder.path().join("naive.yaml"), text.replace(from, to)).unwrap();
    }
}

fn has_evidence(run: &Path, all: &[&str]) {
    let evidence = fs::read_to_string(run.join("evidence.csv")).unwrap();
    assert!(all.iter().all(|what| evidence.contains(what)), "{evidence}");
}

#[test]
#[ignore = "slow: needs Kubernetes"]
fn veils_nodes_survive_each_fault_of_pods() {
    let Some(turn) = Turn::take() else { return };
    let faults = [
        "kill:leader@2s+2s",
        "partition:leader@10s+2s",
        "pause:leader@15s+2s",
        "stop:n1@20s+1s",
        "link:n2@27s+2s,delay=30ms",
    ];
    let mut args = vec![
        "--generators=2",
        "--rate=20",
        "--clients=8",
        "--warmup=0s",
        "--duration=36s",
        "--mix=discover=1,register=1",
    ];
    args.extend(faults.iter().flat_map(|fault| ["--fault", fault]));
    let (_, run) = turn.run(&args, 0);
    has_evidence(
        &run,
        &["killed_processes", "dropped_packets", "paused_processes", "stopped_processes", "delayed_bytes"],
    );
    assert!(run.join("figures/fault-0.png").exists());
}

#[test]
#[ignore = "slow: needs Kubernetes"]
fn a_deploy_loses_requests_until_its_pods_are_probed_and_drained() {
    let Some(turn) = Turn::take() else { return };
    for (manifests, code) in [("naive.yaml", 1), ("draining.yaml", 0)] {
        let (summary, run) = turn.run(&["scenario.toml", &format!("--set=node.manifests={manifests}")], code);
        has_evidence(&run, &["replaced_pods"]);
        let served = |node| {
            fs::read_to_string(run.join(format!("nodes/n{node}/log.txt")))
                .unwrap()
                .matches("response:200")
                .count()
        };
        let (ok, served) = (summary["operations"]["ok"].as_u64().unwrap() as usize, served(1) + served(2));
        // The run sends a few requests of its own before and after the load.
        assert!((ok..ok + 10).contains(&served), "{ok} succeeded, and {served} were served");
        assert_eq!(summary["operations"]["failed"] == 0, code == 0);
        let report = fs::read_to_string(run.join("report.md")).unwrap();
        assert_eq!([1, 2].map(|node| report.matches(&format!("](nodes/n{node}/log.txt), ")).count()), [1, 1]);
    }
}

#[test]
#[ignore = "slow: needs Kubernetes"]
fn a_pod_that_is_replaced_stays_the_same_member() {
    let Some(turn) = Turn::take() else { return };
    let mut args = vec![
        "scenario.toml",
        "--set=node.manifests=draining.yaml",
        "--set=fault=[]",
        "--set=pass.limits=[]",
        "--duration=45s",
    ];
    let faults = ["kill:n1@2s+1s", "pause:n1@16s+1s", "ignore:n1@20s+2s", "stop:n1@26s+1s"];
    args.extend(faults.iter().flat_map(|fault| ["--fault", fault]));
    has_evidence(
        &turn.run(&args, 0).1,
        &["killed_processes", "deleted_pods", "paused_processes", "dropped_packets"],
    );
}

#[test]
#[ignore = "slow: needs Kubernetes"]
fn what_cannot_work_is_refused_with_its_cause() {
    let Some(turn) = Turn::take() else { return };
    for (option, expected) in [
        ("--set=node.egress=false", "does not enforce network policies"),
        ("--fault=throttle:n1@1s+1s", "throttle"),
    ] {
        let said = turn.refusal(&["scenario.toml", option]);
        assert!(said.contains(expected), "{said}");
    }
    for (from, to, expected) in [
        ("busybox:1.37", "localhost/missing:1", "cannot pull localhost/missing:1"),
        ("      containers:", "      nodeSelector: { disk: none }\n      containers:", "cannot be scheduled"),
        ("      containers:", "      hostNetwork: true\n      containers:", "Deployment web: hostNetwork"),
        (
            "      containers:",
            "      serviceAccountName: missing\n      containers:",
            "refuses to create a pod",
        ),
    ] {
        turn.change(from, to);
        let said = turn.refusal(&["scenario.toml"]);
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
#[ignore = "slow: needs Kubernetes"]
fn no_namespace_outlives_a_signal() {
    let Some(turn) = Turn::take() else { return };
    for signal in [Signal::INT, Signal::KILL] {
        let mut child =
            turn.command(&["scenario.toml", "--duration=10m"]).stdout(Stdio::null()).spawn().unwrap();
        until("there is a namespace", || (!namespaces().is_empty()).then_some(()));
        kill_process(Pid::from_child(&child), signal).unwrap();
        child.wait().unwrap();
        until("it is gone", || namespaces().is_empty().then_some(()));
    }
}
