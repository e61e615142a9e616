//! Runs with a Docker engine that has its own network and does not see the user's folder, like one in a virtual machine.
#![cfg(target_os = "linux")]

use std::{
    fs,
    os::unix::{fs::MetadataExt as _, process::CommandExt as _},
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};

const ENGINE: &str = "/run/veil-hosts/h1";
/// A user who is not root.
const USER: u32 = 1234;

fn hosts(args: &[&str]) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docker/hosts.sh");
    assert!(Command::new(path).args(args).stdout(Stdio::null()).status().unwrap().success());
}

fn shell(script: &str, folder: &Path) -> String {
    let mut command = Command::new("sh");
    let output = command
        .args(["-ec", script])
        .env("DOCKER_HOST", format!("unix://{ENGINE}/docker.sock"))
        .current_dir(folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// The engine, and the user's folder. Dropping it removes both.
struct Machine(tempfile::TempDir);

impl Machine {
    fn make() -> Option<Self> {
        if !rustix::process::getuid().is_root() || Command::new("dockerd").arg("--version").output().is_err()
        {
            test_support::announce_skip("a second engine takes root and dockerd");
            return None;
        }
        hosts(&["down"]);
        hosts(&["up", "1"]);
        let this = Self(tempfile::tempdir().unwrap());
        fs::copy(env!("CARGO_BIN_EXE_evaluation"), this.0.path().join("evaluation")).unwrap();
        this.shell(&format!(
            "chown {USER} . {ENGINE}/docker.sock; chmod 711 {ENGINE} {ENGINE}/..
             nsenter --mount --target $(cat {ENGINE}/docker.pid) mount -t tmpfs none $PWD"
        ));
        Some(this)
    }

    fn shell(&self, script: &str) -> String {
        shell(script, self.0.path())
    }

    fn evaluation(&self, args: &[&str]) -> Command {
        let mut command = Command::new(self.0.path().join("evaluation"));
        command
            .args(args)
            .env("DOCKER_HOST", format!("unix://{ENGINE}/docker.sock"))
            .env("HOME", self.0.path());
        command.current_dir(self.0.path()).uid(USER).gid(USER);
        command
    }

    fn until(&self, what: &str, holds: impl Fn(&str) -> bool) {
        let began = Instant::now();
        while !holds(&self.shell("docker ps --all --format '{{.Names}}'; docker volume ls --quiet")) {
            assert!(began.elapsed() < Duration::from_secs(120), "it never came that {what}");
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        hosts(&["down"]);
    }
}

/// One test, since there is one such engine.
#[test]
#[ignore = "slow: starts a Docker engine"]
fn a_command_goes_to_an_engine_that_it_cannot_reach() {
    let Some(machine) = Machine::make() else { return };
    let short = ["run", "short", "--driver", "docker"];
    for (limit, code) in [("success_rate >= 0.5", 0), ("fault[*].downtime <= 1us", 1)] {
        let output = machine.evaluation(&short).args(["--limit", limit, "--json"]).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()["verdict"].is_string());
    }
    for run in fs::read_dir(machine.0.path().join("reports")).unwrap() {
        assert_eq!(run.unwrap().path().join("figures/timeline.png").metadata().unwrap().uid(), USER);
    }

    let refused =
        machine.evaluation(&short).args(["--no-faults", "--fault", "power_cut:n1@1s+1s"]).output().unwrap();
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(refused.status.code() == Some(2) && said.contains("cannot inject power_cut"), "{refused:?}");

    for (signal, code) in [(Signal::INT, Some(3)), (Signal::KILL, None)] {
        let mut child =
            machine.evaluation(&short).args(["--duration", "10m"]).stdout(Stdio::null()).spawn().unwrap();
        machine.until("nodes exist", |all| all.contains("-n3"));
        kill_process(Pid::from_child(&child), signal).unwrap();
        assert_eq!(child.wait().unwrap().code(), code);
        machine.until("nothing is left", str::is_empty);
    }
}
