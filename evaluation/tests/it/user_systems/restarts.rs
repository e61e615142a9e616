//! Compose's rules for stopping and restarting services.

use std::fs;

use super::{Project, Run, containers::can_cut_containers, has, has_fuse};

const SCENARIO: &str = r#"
version = 1
client.http.read.request = "GET /{{ key }}"
workload.name = "load"
load = { mix = { read = 1 }, stages = [{ for = "8s", rate = 10 }] }
pass.implied = []
[node]
prepare = ["cc", "-static", "-o", "image/fragile", "fragile.c"]
compose = "compose.yaml"
services = ["app"]
ports = { client = 8080 }
ready.timeout = "20s"
"#;

const COMPOSE: &str = "
services:
  db:
    build: image
    image: fragile
    restart: always
    stop_grace_period: 1s
    networks: { default: { ipv4_address: 10.216.1.9 } }
  app: { image: fragile, command: [10.216.1.9], depends_on: [db], restart: always }
  worker: { image: fragile, command: [10.216.1.9], depends_on: [db], restart: on-failure }
  job: { image: fragile, environment: [JOB=1] }
networks:
  default: { internal: true, ipam: { config: [{ subnet: 10.216.1.0/24 }] } }
";

/// Runs the project with these changes to its services.
fn run(services: &str, options: &[&str], check: impl FnOnce(&Run)) {
    with_project(services, |project| check(&project.run(options)));
}

fn with_project(services: &str, test: impl FnOnce(&Project)) {
    if !has(&["cc", "docker-compose"]) || !can_cut_containers() || !has_fuse() {
        return;
    }
    let _shared = crate::ENGINE.blocking_read();
    let project = Project::empty();
    fs::create_dir(project.path().join("image")).unwrap();
    for (name, text) in [
        ("scenario.toml", SCENARIO),
        ("compose.yaml", COMPOSE),
        ("compose.override.yaml", &format!("services: {{ {services} }}")),
        ("fragile.c", include_str!("fragile.c")),
        ("image/Dockerfile", "FROM scratch\nCOPY fragile /\nENTRYPOINT [\"/fragile\"]"),
    ] {
        fs::write(project.path().join(name), text).unwrap();
    }
    test(&project);
}

fn starts(run: &Run, name: &str) -> usize {
    fs::read_to_string(run.folder.join("nodes").join(name).join("log.txt")).unwrap().lines().count()
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn services_with_a_policy_come_back_with_their_database_whatever_hits_them_meanwhile() {
    let options = [
        "--duration=36s",
        "--fault=stop:db@1s+14s",
        "--fault=kill:n1@5s+1s",
        "--fault=pause:worker@6s+1s",
        "--fault=throttle:worker@9s+1s",
        "--fault=pause:n1@11s+1s",
        "--fault=disk_error:n1@27s+2s",
    ];
    run("app: { volumes: [/store] }", &options, |run| {
        run.exits(0).has_evidence("restarted_processes").has_evidence("failed_operations");
        run.shows("faults.evidence.subject", "it has not exited 1s after SIGTERM");
        assert_eq!([starts(run, "db"), starts(run, "job")], [2, 1]);
        assert!(starts(run, "n1") > 2 && starts(run, "worker") > 1);
    });
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn an_exit_without_a_fault_or_without_a_policy_is_a_crash() {
    run("app: { environment: [REQUESTS=30] }", &[], |run| {
        run.exits(1).shows("reasons", "app crashed: it exited unexpectedly: exit code 6");
    });
    run("worker: { restart: 'no' }", &["--fault=kill:db@1s+1s"], |run| {
        assert_eq!(run.exits(1).values("findings.signature"), ["crash/no_crash@worker"]);
    });
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_service_that_keeps_exiting_after_the_heal_has_not_recovered() {
    run("worker: { environment: [ONCE=1] }", &["--fault=kill:db@1s+1s"], |run| {
        run.exits(1).shows("findings.signature", "not_recovered/restarts@worker");
    });
}

#[test]
fn pauses_heal_although_checks_and_health_checks_keep_starting() {
    let pauses = Vec::from_iter((0..6).map(|n| format!("--fault=pause:db@{}ms+200ms", 500 + 1013 * n)));
    let check = r#"--set=check.often={ when = "always", every = "100ms", service = "db", command = ["/fragile", "-"] }"#;
    let options = Vec::from_iter(pauses.iter().map(String::as_str).chain([check]));
    run("db: { healthcheck: { test: [CMD, /fragile, '-'], interval: 100ms } }", &options, |run| {
        let events = fs::read_to_string(run.exits(0).folder.join("events.csv")).unwrap();
        assert_eq!(events.lines().filter(|line| line.starts_with("heal,")).count(), pauses.len());
    });
}

#[test]
fn a_service_that_is_never_healthy_or_whose_assertions_would_be_lost_ends_the_run() {
    for (services, why) in [
        ("worker: { healthcheck: { test: [CMD, /absent] } }", "worker does not start: it is not healthy"),
        (
            "broken: { image: fragile, command: [127.0.0.1], depends_on: [db] }",
            "broken does not start: it exited with code 3",
        ),
        ("app: { command: [127.0.0.1] }", "it keeps exiting, and was restarted"),
        ("worker: { volumes: ['./fragile.c:/usr/lib/libvoidstar.so:ro'] }", "cannot be collected"),
    ] {
        with_project(services, |project| {
            let (code, text) = project.output(&["run", "scenario.toml", "--set=node.ready.timeout='5s'"]);
            assert!(code == 2 && text.contains(why), "{text}");
        });
    }
}

#[test]
#[ignore = "slow: a run with its control"]
fn both_reports_quote_the_services_if_a_check_fails_without_faults_too() {
    let options = [
        "--duration=4s",
        "--fault=kill:worker@1s+500ms",
        "--set=check.never.command=['echo', 'wrong']",
        "--set=client.timeouts.convergence='2s'",
    ];
    run("worker: { environment: [GREETING=ERROR refused] }", &options, |run| {
        for report in ["report.md", "report.html"] {
            let text = fs::read_to_string(run.exits(3).folder.join(report)).unwrap();
            assert!(text.contains(" s  worker  ERROR refused"), "{text}");
        }
    });
}

#[test]
fn neither_a_start_nor_a_heal_waits_for_the_interval_of_a_health_check() {
    let services = "db: { environment: [DELAY=1], healthcheck: &check { test: [CMD, /fragile, '?'], interval: 1h } }, \
                    app: &after { depends_on: { db: { condition: service_healthy } } }, \
                    worker: { <<: *after, healthcheck: *check }";
    let options = ["--duration=3s", "--fault=kill:worker@1s+200ms", "--set=node.compose_timeout='2m'"];
    run(services, &options, |run| {
        assert_eq!([starts(run.exits(0), "n1"), starts(run, "worker")], [1, 2]);
    });
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_project_that_relies_on_the_interval_of_a_health_check_still_starts() {
    let services = "db: { environment: [DELAY=5], healthcheck: { test: [CMD, /fragile, '-'], interval: 7s } }, \
                    worker: { restart: 'no', depends_on: { db: { condition: service_healthy } } }";
    run(services, &["--duration=3s", "--fault=kill:worker@1s+200ms"], |run| {
        assert_eq!(starts(run.exits(0), "worker"), 2);
    });
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_job_that_completes_during_a_fault_does_not_run_again() {
    let services = "job: { environment: [DELAY=15], stop_grace_period: 1m }";
    run(services, &["--duration=22s", "--fault=stop:job@1s+1s", "--fault=partition:job@500ms+18s"], |run| {
        let events = fs::read_to_string(run.folder.join("events.csv")).unwrap();
        assert_eq!(events.lines().filter(|line| line.starts_with("heal,")).count(), 2, "{events}");
        assert_eq!(starts(run, "job"), 1);
    });
}
