//! Network faults between an application and its database.

use std::{
    fs,
    os::unix::{
        fs::{MetadataExt as _, chown},
        process::CommandExt as _,
    },
    process::Command,
};

use super::{Project, Run, has};

const NOBODY: u32 = 65_534;

const SCENARIO: &str = r#"
version = 1
[node]
prepare = ["cc", "-static", "-o", "image/pool", "pool.c"]
compose = "compose.yaml"
services = ["app"]
ports = { client = 8080 }
[client.http]
read = { request = "GET /{{ key }}" }
[workload]
name = "load"
[load]
mix = { read = 1 }
stages = [{ for = "6s", rate = 5 }]
[pass]
implied = []
"#;

/// Each test has its own subnet. A timeout of 0 is none.
fn project(subnet: u8, is_ipv6: bool, timeout_ms: u32) -> Option<Project> {
    if !has(&["cc", "docker-compose"]) || !crate::containers::engine_answers() {
        return None;
    }
    let db = if is_ipv6 { format!("fd65:216:{subnet}::9") } else { format!("::ffff:10.216.{subnet}.9") };
    let compose = format!(
        r#"
services:
  app: {{ build: image, command: ["/pool", "{db}", "{timeout_ms}"], depends_on: [db] }}
  db:
    build: image
    command: ["/pool"]
    networks: {{ default: {{ ipv4_address: 10.216.{subnet}.9, ipv6_address: "fd65:216:{subnet}::9" }} }}
networks:
  default:
    internal: true
    enable_ipv6: true
    ipam: {{ config: [{{ subnet: 10.216.{subnet}.0/24 }}, {{ subnet: "fd65:216:{subnet}::/64" }}] }}
"#
    );
    let project = Project::empty();
    fs::create_dir(project.path().join("image")).unwrap();
    for (name, text) in [
        ("scenario.toml", SCENARIO),
        ("compose.yaml", &compose),
        ("pool.c", include_str!("pool.c")),
        ("image/Dockerfile", "FROM scratch\nCOPY pool /"),
    ] {
        fs::write(project.path().join(name), text).unwrap();
    }
    Some(project)
}

/// Root runs it as a user who only has the group of the engine's socket.
fn run_without_root(project: &Project, options: &[&str]) -> Run {
    let home = project.path();
    if home.metadata().unwrap().uid() != 0 {
        return project.run(options);
    }
    // That user may have no access to the build. If this process wrote the copy, a concurrent fork could keep it busy.
    assert!(Command::new("cp").arg(env!("CARGO_BIN_EXE_evaluation")).arg(home).status().unwrap().success());
    for folder in [home, &home.join("image")] {
        chown(folder, Some(NOBODY), None).unwrap();
    }
    let output = Command::new(home.join("evaluation"))
        .args(["run", "scenario.toml", "--json", "--output=out"])
        .args(options)
        .current_dir(home)
        .env("HOME", home)
        .uid(NOBODY)
        .gid(fs::metadata("/var/run/docker.sock").unwrap().gid())
        .output()
        .unwrap();
    let summary = crate::printed::summary(&output);
    let folder = test_support::run_in(home.join("out")).unwrap();
    Run { code: output.status.code().unwrap(), summary, folder }
}

/// How long each query of the application took, ms; `None` if it failed.
fn queries(run: &Run) -> Vec<Option<u32>> {
    fs::read_to_string(run.folder.join("nodes/n1/log.txt"))
        .unwrap()
        .lines()
        .map(|line| line.parse().ok())
        .collect()
}

#[test]
fn a_database_is_delayed_partitioned_and_disconnected_without_root() {
    let Some(project) = project(1, false, 0) else { return };
    let _shared = crate::ENGINE.blocking_read();
    // Each fault needs queries, although the time that its injection takes counts as part of it.
    let options = [
        "--duration=14s",
        "--arrival=constant",
        "--fault=link:db@500ms+3s,delay=50ms,with=app",
        "--fault=partition:db@2s+2s,after=heal",
        "--fault=drop_connections:db@3s+100ms,reset=true,after=heal",
    ];
    let run = run_without_root(&project, &options);
    run.exits(0).has_evidence("delayed_bytes").has_evidence("dropped_packets");
    assert_eq!(run.evidence("dropped_connections"), [1.0]);
    let queries = queries(&run);
    assert!(queries.iter().filter(|took| **took >= Some(100)).count() >= 2, "{queries:?}");
    assert!(queries.contains(&None) && queries.last().unwrap().is_some(), "{queries:?}");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_delay_outlasts_the_restart_of_either_end() {
    let Some(project) = project(2, true, 500) else { return };
    let _shared = crate::ENGINE.blocking_read();
    let options = [
        "--duration=25s",
        "--fault=link:db@0s,delay=30ms",
        "--fault=kill:db@2s+500ms",
        "--fault=kill:app@3s+500ms,after=heal,wait=2s",
    ];
    let queries = queries(run_without_root(&project, &options).exits(0));
    // The very last ones may follow the heal.
    assert!(queries.iter().rev().skip(5).take(10).all(|took| *took >= Some(60)), "{queries:?}");
    assert!(queries.len() > 30 && queries.contains(&None), "{queries:?}");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn only_a_pool_with_a_timeout_recovers_from_a_silent_drop() {
    // A system gets a minute to notice a dead connection.
    for (timeout_ms, duration, code) in [(500, "--duration=15s", 0), (0, "--duration=75s", 1)] {
        let Some(project) = project(3, true, timeout_ms) else { return };
        let _shared = crate::ENGINE.blocking_read();
        let options = [
            duration,
            "--set=pass.implied=['recovered']",
            "--set=client.timeouts={ convergence = '5s', final_read = '5s' }",
            "--fault=drop_connections:db@2s+1s",
        ];
        assert_eq!(project.run(&options).exits(code).evidence("dropped_connections"), [1.0]);
    }
}
