//! The main job on several hosts: the verdict, and that nothing is left on any of them, however a run ends. They are made
//! on this machine by `docker/hosts.sh`, which takes root. One of their engines is reached with TLS.
#![cfg(target_os = "linux")]

use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use loadgen_record::{Manifest, file};
use rustix::process::{Pid, Signal, kill_process};

/// How long something that has to come may take.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The load comes from the hosts, too.
const LOAD: &str = r#"version = 1
seed = 7
[load]
clients = 16
generators = 2
from = "inside"
timeout = "10s"
stages = [{ for = "16s", rate = 40 }]
"#;

/// A kill, which an engine carries out, a cut, and a new node, which has to be sent its files.
const FAULTS: &str = r#"
[[fault]]
at = "1s"
do = "kill"
target = "leader"
heal = "1s"
[[fault]]
at = "6s"
do = "partition"
target = "leader"
heal = "2s"
[[fault]]
at = "9s"
do = "replace"
target = "n3"
heal = "1s"
[pass]
limits = ["success_rate >= 0.9"]
"#;

/// A generator that has recorded so much has loaded the cluster for some time, bytes.
const SOME_RECORDS: usize = 8 << 10;

/// Three hosts. Dropping them removes them.
struct Hosts {
    /// The value of `cluster.hosts`.
    list: String,
}

/// Calls the script that makes hosts. What it says on standard error is for people.
fn script(args: &[&str]) -> Option<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docker/hosts.sh");
    let output = Command::new(path).args(args).stderr(Stdio::inherit()).output().unwrap();
    output.status.success().then(|| String::from_utf8(output.stdout).unwrap().trim().to_owned())
}

impl Hosts {
    /// `None`, loudly, where there is no root or no `dockerd`.
    fn make() -> Option<Self> {
        let has_engine = Command::new("dockerd").arg("--version").output().is_ok();
        if !rustix::process::getuid().is_root() || !has_engine {
            test_support::announce_skip("several hosts take root and dockerd");
            return None;
        }
        // Those of a test that was killed.
        script(&["down"]).unwrap();
        Some(Self { list: script(&["up"]).unwrap() })
    }

    /// Asks the engine of each host.
    fn ask(&self, args: &[&str]) -> Vec<String> {
        let ask = |number| {
            let engine = format!("unix:///run/veil-hosts/h{number}/docker.sock");
            let output = Command::new("docker").args(["--host", &engine]).args(args).output().unwrap();
            String::from_utf8_lossy(&output.stdout).into_owned()
        };
        (1..=3).map(ask).collect()
    }

    fn containers(&self) -> Vec<String> {
        let listed = self.ask(&["ps", "--all", "--format", "{{.Names}}"]).concat();
        listed.lines().map(str::to_owned).collect()
    }

    /// Waits until there are containers with these endings.
    fn wait_for(&self, endings: &[&str]) -> Vec<String> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let containers = self.containers();
            if endings.iter().all(|ending| containers.iter().any(|name| name.ends_with(ending))) {
                return containers;
            }
            assert!(Instant::now() < deadline, "not all of {endings:?} are there: {containers:?}");
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Waits until a load generator is at work.
    fn wait_for_records(&self, generator: &str) {
        let deadline = Instant::now() + TIMEOUT;
        let history = format!("{generator}:/data/{}", file::HISTORY);
        while self.ask(&["cp", &history, "-"]).concat().len() < SOME_RECORDS {
            assert!(Instant::now() < deadline, "{generator} does not begin");
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    fn wait_until_nothing_is_left(&self) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let left = [self.containers().concat(), self.ask(&["volume", "ls", "--quiet"]).concat()];
            if left.iter().all(String::is_empty) {
                return;
            }
            assert!(Instant::now() < deadline, "{left:?} are left");
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    fn start(&self, folder: &Path, scenario: &str) -> Child {
        let path = folder.join("scenario.toml");
        std::fs::write(&path, scenario).unwrap();
        Command::new(env!("CARGO_BIN_EXE_evaluation"))
            .args(["run", path.to_str().unwrap(), "--driver", "hosts", "--json", "--output"])
            .arg(folder.join("reports"))
            .args(["--set", &format!("cluster.hosts={}", self.list)])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap()
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        script(&["down"]);
    }
}

/// The only run in this folder.
fn manifest(folder: &Path) -> (PathBuf, Manifest) {
    let run = test_support::run_in(folder.join("reports")).unwrap();
    let manifest = Manifest::read(&run.join(file::MANIFEST)).unwrap();
    (run, manifest)
}

/// One test, because there is one set of hosts.
#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_run_on_three_hosts_is_judged_and_leaves_nothing_however_it_ends() {
    let Some(hosts) = Hosts::make() else { return };

    let whole = tempfile::tempdir().unwrap();
    let output = hosts.start(whole.path(), &format!("{LOAD}{FAULTS}")).wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stdout));
    let (run, found) = manifest(whole.path());
    let addresses: Vec<&str> = found.nodes.iter().map(|node| node.client_address.as_str()).collect();
    assert_eq!(addresses, ["10.214.0.11:7101", "10.214.0.12:7102", "10.214.0.13:7103"]);
    // They share a kernel, so this is what the comparison cannot tell.
    assert!(found.clock_error_s.is_some_and(|error| error < 0.1), "{:?}", found.clock_error_s);
    assert!(run.join("nodes/n3/log.txt").exists());
    hosts.wait_until_nothing_is_left();

    // Without one of its load generators, a run proves nothing.
    let endless = LOAD.replace("for = \"16s\"", "for = \"10m\"");
    let robbed = tempfile::tempdir().unwrap();
    let child = hosts.start(robbed.path(), &endless);
    let containers = hosts.wait_for(&["-g1", "-g2"]);
    let generator = containers.iter().find(|name| name.ends_with("-g2")).unwrap();
    hosts.wait_for_records(generator);
    hosts.ask(&["kill", generator]);
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{}", String::from_utf8_lossy(&output.stdout));
    let interrupted = manifest(robbed.path()).1.interrupted.unwrap();
    assert!(interrupted.contains("load generator g2"), "{interrupted}");
    hosts.wait_until_nothing_is_left();

    // Nobody is left to heal what was done to a node but the watchdogs.
    let killed = tempfile::tempdir().unwrap();
    let mut child = hosts.start(killed.path(), &endless);
    let containers = hosts.wait_for(&["-n1", "-n2", "-n3", "-watchdog", "-g1"]);
    let node = containers.iter().find(|name| name.ends_with("-n2")).unwrap();
    hosts.ask(&["pause", node]);
    kill_process(Pid::from_raw(child.id() as i32).unwrap(), Signal::KILL).unwrap();
    child.wait().unwrap();
    hosts.wait_until_nothing_is_left();
}
