//! No panel of the dashboard in `docker/` is empty while a run goes on: a real Prometheus answers what they ask.
#![cfg(target_os = "linux")]

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use rustix::process::Signal;
use serde_json::Value;
use tempfile::NamedTempFile;
use test_support::processes::signal;

/// The port of the nodes' metrics in their containers.
const NODE_PORT: u16 = 7301;
/// What Grafana makes of it if Prometheus asks every 2 s.
const RATE_INTERVAL: &str = "8s";
/// How long a step may take. The first one builds an image.
const TIMEOUT: Duration = Duration::from_secs(300);
/// The pause between queries. Each starts a process, which takes CPU time from the run.
const POLL: Duration = Duration::from_millis(500);

/// Whether everything is installed, and a Docker engine answers. In CI it has to be so.
fn can_be_asked() -> bool {
    let lacks = |(program, argument): &(&str, &str)| {
        let asked = Command::new(program).arg(argument).stdout(Stdio::null()).stderr(Stdio::null()).status();
        !asked.is_ok_and(|status| status.success())
    };
    let missing = [("docker", "version"), ("prometheus", "--version"), ("promtool", "--version")];
    let missing: Vec<_> = missing.into_iter().filter(lacks).map(|(program, _)| program).collect();
    if !missing.is_empty() {
        test_support::skip(format_args!("there is no {missing:?}"));
    }
    missing.is_empty()
}

/// A program that is asked to end when this is dropped.
struct Running(Child, NamedTempFile);

impl Running {
    fn start(command: &mut Command) -> Self {
        let log = NamedTempFile::new().unwrap();
        let command = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log.reopen().unwrap());
        Self(command.spawn().unwrap(), log)
    }

    /// Waits for a condition that needs this program.
    fn wait_until(&mut self, what: &str, mut condition: impl FnMut() -> bool) {
        let began = Instant::now();
        while !condition() {
            let exit = self.0.try_wait().unwrap();
            assert_eq!(exit, None, "it exited before {what}: {}", fs::read_to_string(&self.1).unwrap());
            assert!(began.elapsed() < TIMEOUT, "still waiting: {what}");
            std::thread::sleep(POLL);
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Ok(None) = self.0.try_wait() {
            signal(self.0.id() as i32, Signal::INT);
        }
        let _ = self.0.wait();
    }
}

/// An address where nobody listens.
fn free() -> String {
    format!("127.0.0.1:{}", test_support::ports::reserve())
}

/// Whether the answer to a query has a number in it.
fn has_number(prometheus: &str, query: &str) -> bool {
    let asked = Command::new("promtool").args(["query", "instant", prometheus, query]).output().unwrap();
    let told = String::from_utf8(asked.stdout).unwrap();
    let number = |line: &str| line.split_once("=> ")?.1.split(' ').next()?.parse::<f64>().ok();
    told.lines().filter_map(number).any(f64::is_finite)
}

#[test]
fn no_panel_of_the_dashboard_is_empty_during_a_run() {
    if !can_be_asked() {
        return;
    }
    let _shared = crate::ENGINE.blocking_read();
    let (folder, load, prometheus) = (tempfile::tempdir().unwrap(), free(), free());
    let reports = folder.path().join("reports");
    let mut run = Running::start(
        Command::new(env!("CARGO_BIN_EXE_evaluation"))
            .args(["run", "--driver", "docker", "--rate", "40", "--duration", "1h", "--prometheus", &load])
            .args([crate::SMALL_PHOTO, "--set=load.timeout=30s", "--output"])
            .arg(&reports),
    );
    let nodes = || -> Option<PathBuf> { Some(test_support::run_in(&reports)?.join("nodes")) };
    let read_members = || {
        let text = fs::read_to_string(nodes()?.join("n1/node.toml")).ok()?;
        text.parse::<toml::Table>().ok()?.remove("member")
    };
    // The file exists before it has its content.
    let mut members = None;
    run.wait_until("a node is configured", || {
        members = read_members();
        members.is_some()
    });

    // The configuration of docker/, with the addresses of this run.
    let docker = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docker");
    let mut asked = fs::read_to_string(docker.join("prometheus.yml")).unwrap().replace("load:7300", &load);
    for member in members.unwrap().as_array().unwrap() {
        let (host, _) = member["client"].as_str().unwrap().rsplit_once(':').unwrap();
        asked = asked.replace(&format!("n{}:7300", member["id"]), &format!("{host}:{NODE_PORT}"));
    }
    fs::write(folder.path().join("prometheus.yml"), asked).unwrap();
    fs::copy(docker.join("alerts.yml"), folder.path().join("alerts.yml")).unwrap();
    let server = Running::start(
        Command::new("prometheus")
            .args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"])
            .arg(format!("--web.listen-address={prometheus}"))
            .current_dir(folder.path()),
    );

    let dashboard = fs::read_to_string(docker.join("grafana-dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&dashboard).unwrap();
    for panel in dashboard["panels"].as_array().unwrap() {
        for target in panel["targets"].as_array().unwrap() {
            let query = target["expr"].as_str().unwrap().replace("$__rate_interval", RATE_INTERVAL);
            let what = format!("{} shows {query}", panel["title"]);
            run.wait_until(&what, || has_number(&format!("http://{prometheus}"), &query));
        }
    }
    drop((server, run));
}
