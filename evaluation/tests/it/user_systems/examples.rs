//! Each shipped example finds its anomaly, and passes with the setting that it names.

use std::fs;

use super::{Project, containers::can_cut_containers, has};

/// Leaves out the limits on speed, which depend on the machine.
const ANY_SPEED: [&str; 2] = ["--set", "pass.implied=[]"];

pub(super) fn example(name: &str) -> Project {
    let project = Project::empty();
    assert_eq!(project.output(&["init", name, "."]).0, 0);
    project
}

fn options<'a>(own: &[&'a str]) -> Vec<&'a str> {
    [&ANY_SPEED, own].concat()
}

#[test]
fn init_replaces_nothing() {
    let project = Project::empty();
    fs::write(project.path().join("client.py"), "mine").unwrap();
    let (code, printed) = project.output(&["init", "postgres", "."]);
    assert!(code == 2 && printed.contains("client.py exists"), "{printed}");
    assert_eq!(fs::read_dir(project.path()).unwrap().count(), 1);
}

#[test]
fn the_http_service_loses_an_update_unless_it_locks() {
    if !has(&["python3"]) {
        return;
    }
    let project = example("http-service");
    project.run(&options(&["--duration", "6s"])).is_inconsistent("too low");
    let templates = r#"client={ http = { add = { request = "POST /counter", body = "{{ value }}" }, read = { request = "GET /counter" } } }"#;
    for client in [&[][..], &["--set", templates]] {
        let locked = [&["--duration", "6s", "--set", "vars.locked=true"], client].concat();
        project.run(&options(&locked)).is_consistent("every read is within its bounds");
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn redis_loses_writes_in_a_failover_and_none_on_one_server() {
    if !has(&["python3", "redis-server"]) {
        return;
    }
    let project = example("redis-sentinel");
    project.run(&options(&["--duration", "17s"])).is_inconsistent("set: lost (");
    project.run_file("single.toml", &options(&["--duration", "6s"])).is_consistent("no element is lost");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn postgres_is_only_serializable_at_that_level() {
    if !has(&["python3", "/usr/lib/postgresql"]) {
        return;
    }
    let project = example("postgres");
    for (level, code, text) in [
        ("read committed", 1, "G-single ("),
        ("repeatable read", 1, "G2 ("),
        ("serializable", 0, "list-append: serializable"),
    ] {
        project
            .run(&options(&["--duration", "8s", "--set", &format!("vars.isolation={level}")]))
            .exits(code)
            .concludes(if code == 0 { "pass" } else { "fail" }, text);
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn etcd_under_compose_has_stale_reads_only_if_they_are_serializable() {
    if !has(&["etcd", "docker-compose"]) || !can_cut_containers() {
        return;
    }
    let _shared = crate::ENGINE.blocking_read();
    let project = example("etcd-compose");
    fs::write(project.path().join("compose.override.yaml"), "networks: { default: { internal: true } }")
        .unwrap();
    let short = ["--duration", "9s", "--set", "fault[0].at=2s", "--set", "fault[0].heal=5s"];
    project.run(&options(&short)).is_inconsistent("not linearizable").has_removed_its_containers();
    project
        .run(&options(&[&short[..], &["--set", "vars.serializable=false"]].concat()))
        .is_consistent("cas-register: linearizable");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn databases_lose_writes_in_a_power_cut_unless_they_sync() {
    if !has(&["python3", "redis-server", "/usr/lib/postgresql", "etcd"]) || !super::has_fuse() {
        return;
    }
    let cuts =
        "fault=[{ every = '4s', between = ['2s', '8s'], do = 'power_cut', target = 'all', heal = '200ms' }]";
    for (name, file, unsafe_setting, safe_setting, anomaly) in [
        (
            "redis-sentinel",
            "power-cut.toml",
            "vars.appendfsync=no",
            "vars.appendfsync=always",
            Some("lost ("),
        ),
        (
            "postgres",
            "power-cut.toml",
            "vars.synchronous_commit=off",
            "vars.synchronous_commit=on",
            Some("list-append: not "),
        ),
        ("etcd", "scenario.toml", "vars.fsync=false", "vars.fsync=true", None),
    ] {
        let project = example(name);
        // PostgreSQL syncs every file after a crash, and the second cut waits for that.
        let duration = if name == "postgres" { "30s" } else { "12s" };
        let run = |setting| {
            project.run_file(file, &options(&["--duration", duration, "--set", cuts, "--set", setting]))
        };
        let unsynced = run(unsafe_setting);
        unsynced.has_evidence("lost_bytes");
        match anomaly {
            Some(anomaly) => unsynced.is_inconsistent(anomaly),
            // The damage decides whether enough members of etcd come back for a read to show the loss.
            None => {
                let signatures = unsynced.exits(1).values("findings.signature");
                let kind = signatures[0].as_str().unwrap().split('/').next().unwrap();
                assert!(["wrong_answer", "crash"].contains(&kind), "{signatures:?}");
                &unsynced
            }
        };
        run(safe_setting).is_consistent("operations checked").shows("faults.kind", "power_cut");
    }
}

#[test]
fn the_buggy_store_survives_a_crash_of_all_nodes_unless_a_bug_is_switched_on() {
    if !has(&["python3"]) {
        return;
    }
    let project = example("buggy-store");
    let run =
        |bug| project.run(&options(&["--duration", "3s", "--fault", "kill:all@1s+100ms", "--set", bug]));
    run("vars.bug=none").is_consistent("cas-register: linearizable");
    run("vars.bug=stale-lock").exits(1).shows("reasons", "did not start again");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn replicated_servers_show_their_known_anomalies_only_with_the_unsafe_setting() {
    if !has(&["python3"]) || !super::has_fuse() || !super::isolated::has_namespaces() {
        return;
    }
    for (name, server, module, anomaly, safe_setting) in [
        ("mongodb", "mongod", "pymongo", "lost (", "vars.w=majority"),
        ("zookeeper", "/usr/share/java/zookeeper.jar", "kazoo", "not linearizable", "vars.read=quorum"),
        ("nats", "nats-server", "socket", "lost (", "fault[0].do=kill"),
        ("rabbitmq", "rabbitmq-server", "pika", "lost (", "vars.queue=quorum"),
    ] {
        let probe = format!("{{ command -v {server} || test -e {server}; }} && python3 -c 'import {module}'");
        if !std::process::Command::new("sh").args(["-c", &probe]).output().unwrap().status.success() {
            test_support::skip(format_args!("{name} needs {server} and Python's {module}"));
            continue;
        }
        let project = example(name);
        project.run(&ANY_SPEED).is_inconsistent(anomaly);
        project.run(&options(&["--set", safe_setting])).is_consistent("operations checked");
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn the_balances_of_pgbench_survive_power_cuts() {
    if has(&["pgbench", "/usr/lib/postgresql"]) && super::has_fuse() {
        let run = example("postgres").run_file("pgbench.toml", &[]);
        run.exits(0).has_property("balances", "pass").has_property("pgbench", "pass");
    }
}

/// The tests of the example `etcd-tests` pass, and those of both SDKs fail with serializable reads.
fn sdk_tests_find_stale_reads(project: &Project, file: &str) {
    for (serializable, code, result) in [(false, 0, "pass"), (true, 1, "fail")] {
        let run = project.run_file(file, &[&format!("--set=vars.serializable={serializable}")]);
        run.exits(code).has_property("all members recover", "pass");
        run.has_property("a read sees an acknowledged write", result)
            .has_property("the revision never goes back", result);
    }
}

/// It is one test, because only those that need Docker can reach the registries of the SDKs.
#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn etcd_under_compose_and_as_processes_runs_the_same_sdk_tests() {
    if !has(&["etcd", "cargo", "pip3"]) {
        return;
    }
    let project = example("etcd-tests");
    sdk_tests_find_stale_reads(&project, "scenario.toml");
    if has(&["docker-compose"]) && can_cut_containers() {
        let _shared = crate::ENGINE.blocking_read();
        sdk_tests_find_stale_reads(&project, "compose.toml");
    }
}
