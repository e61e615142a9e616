//! Other systems than Veil under the same load, faults and checks. They must pass where they keep their promises, and fail
//! where they are told not to.

use std::{
    path::Path,
    process::{Command, Output},
};

use serde_json::Value;

/// A closed loop in which everybody looks at what others have just changed.
const CROWDED: &str = r#"
clients = 32
arrival = "closed"
stages = [{ for = "5s" }]
mix = { discover = 50, view = 30, grant = 20 }
"#;

/// Nodes that stand still for a moment, and then answer whoever has waited. Before they have caught up, they know old things
/// only.
const HICCUPS: &str = r#"
[[fault]]
every = "700ms"
between = ["1s", "5s"]
do = "pause"
target = "random"
heal = "300ms"
"#;

/// Whether a server is installed, or there is a file at an absolute path.
fn is_installed(server: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut folders = std::env::split_paths(&path).chain(["/usr/sbin".into()]);
    let found = folders.any(|folder| folder.join(server).is_file());
    if !found {
        test_support::skip(format_args!("there is no {server}"));
    }
    found
}

/// Runs a scenario with this `[cluster]` and this `[load]`.
fn run(folder: &Path, cluster: &str, load: &str, faults: &str) -> (Output, Value) {
    // How fast a system is on a busy machine is not tested here.
    let pass = "[pass]\nimplied = []";
    let scenario = format!("version = 1\n[cluster]\n{cluster}\n[load]\n{load}\n{faults}\n{pass}\n");
    let path = folder.join("scenario.toml");
    std::fs::write(&path, scenario).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_evaluation"))
        .args(["run", path.to_str().unwrap(), "--json", "--output"])
        .arg(folder.join("reports"))
        .arg(crate::SMALL_PHOTO)
        .output()
        .unwrap();
    let summary = crate::printed::summary(&output);
    (output, summary)
}

fn result<'a>(summary: &'a Value, check: &str) -> &'a Value {
    let checks = summary["checks"].as_array().unwrap();
    &checks.iter().find(|found| found["name"] == check).unwrap()["result"]
}

#[test]
fn etcd_keeps_its_promises_when_its_leader_is_killed_and_paused() {
    if !is_installed("etcd") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let load = r#"
clients = 16
timeout = "10s"
stages = [{ for = "24s", rate = 60 }]
mix = { view = 50, discover = 20, seal = 10, grant = 10, register = 5, revoke = 5 }
"#;
    let faults = r#"
[[fault]]
at = "4s"
do = "kill"
target = "leader"
heal = "2s"
[[fault]]
at = "12s"
do = "pause"
target = "leader"
heal = "5s"
"#;
    let (output, summary) = run(folder.path(), "system = \"etcd\"", load, faults);
    assert_eq!(output.status.code(), Some(0), "{summary:#}");
    assert_eq!(summary["environment"]["system"], "etcd");
    let version = summary["environment"]["server_version"].as_str().unwrap();
    assert!(version.starts_with("etcd Version: 3."), "{version}");
    for fault in summary["faults"].as_array().unwrap() {
        assert!(fault["elect_at_most_ms"].as_f64().is_some_and(|elect_ms| elect_ms > 100.0), "{fault:#}");
    }
    assert!(summary["operations"]["ok"].as_u64().unwrap() > 600, "{summary:#}");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn etcd_replaces_a_leader_that_is_cut_off() {
    if !is_installed("etcd") {
        return;
    }
    let load = r#"
clients = 16
timeout = "10s"
stages = [{ for = "10s", rate = 60 }]
mix = { view = 50, discover = 20, seal = 10, grant = 10, register = 5, revoke = 5 }
"#;
    // From the other members, and from everybody. One fault a run, because a member that returns starts another election.
    for cut in ["partition", "ignore"] {
        let folder = tempfile::tempdir().unwrap();
        let fault = format!("[[fault]]\nat = '1s'\ndo = '{cut}'\ntarget = 'leader'\nheal = '6s'");
        let (output, summary) = run(folder.path(), "system = \"etcd\"", load, &fault);
        assert_eq!(output.status.code(), Some(0), "{cut}: {summary:#}");
        let took = &summary["faults"][0]["elect_at_most_ms"];
        assert!(took.as_f64().is_some_and(|took| took > 100.0), "{cut}: {summary:#}");
        assert!(summary["operations"]["ok"].as_u64().unwrap() > 100, "{cut}: {summary:#}");
    }
}

#[test]
fn serializable_reads_of_etcd_are_found_to_be_stale() {
    if !is_installed("etcd") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let cluster = "system = \"etcd\"\netcd = { read = \"serializable\" }";
    // A member that is cut off goes on answering, while the others go on writing.
    let cut = "[[fault]]\nat = '500ms'\ndo = 'partition'\ntarget = 'random'";
    let (output, summary) = run(folder.path(), cluster, CROWDED, cut);
    assert_eq!(
        (output.status.code(), result(&summary, "linearizable")),
        (Some(1), &"fail".into()),
        "{summary:#}"
    );
    assert_eq!(result(&summary, "no_lost_ack"), "pass", "{summary:#}");
}

#[test]
fn linearizable_reads_of_etcd_are_found_to_be_right() {
    if !is_installed("etcd") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let (output, summary) = run(folder.path(), "system = \"etcd\"", CROWDED, HICCUPS);
    assert_eq!(output.status.code(), Some(0), "{summary:#}");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn plain_puts_to_etcd_are_linearizable_when_its_leader_is_paused() {
    if !is_installed("etcd") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let load = "request_ids = false\nclients = 4\ntimeout = '10s'\nmix = { grant = 1, discover = 1 }\n\
                stages = [{ for = '8s', rate = 20 }]";
    let pause = "[[fault]]\nat = '1s'\ndo = 'pause'\ntarget = 'leader'\nheal = '3s'";
    let (output, summary) = run(folder.path(), "system = 'etcd'", load, pause);
    assert_eq!(output.status.code(), Some(0), "{summary:#}");
    assert_eq!(result(&summary, "linearizable"), "pass", "{summary:#}");
}

#[test]
fn a_server_that_is_not_installed_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_evaluation"))
        .args(["run", "--system", "etcd", "--output"])
        .arg(folder.path())
        .env("PATH", "/nowhere")
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{printed}");
    assert!(
        printed.contains("etcd is not installed: on Debian, it is in the package etcd-server"),
        "{printed}"
    );
}

#[cfg(feature = "sql")]
mod mariadb {
    use super::*;

    /// Kills the only server while everybody writes.
    const KILL: &str = r#"
[[fault]]
at = "3s"
do = "kill"
heal = "500ms"
"#;
    /// Nobody lists images here: a list may show what is committed and not on disk yet, and is then lost with the server.
    pub(super) const WRITES: &str = r#"
clients = 32
arrival = "closed"
timeout = "10s"
stages = [{ for = "8s" }]
mix = { register = 30, grant = 30, view = 40 }
"#;

    #[test]
    fn it_keeps_its_promises_also_when_it_is_killed() {
        if !is_installed("mariadbd") {
            return;
        }
        for (load, faults) in [(CROWDED, ""), (WRITES, KILL)] {
            let folder = tempfile::tempdir().unwrap();
            let (_, summary) = run(folder.path(), "system = \"mariadb\"", load, faults);
            for check in ["no_lost_ack", "quota", "converged", "linearizable", "refusals"] {
                assert_eq!(result(&summary, check), "pass", "{check}: {summary:#}");
            }
            assert!(summary["operations"]["ok"].as_u64().unwrap() > 100, "{summary:#}");
        }
    }

    #[test]
    fn a_view_that_is_taken_without_a_condition_is_found() {
        if !is_installed("mariadbd") {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        let cluster = "system = \"mariadb\"\nmariadb = { update = \"read_then_write\" }";
        let (output, summary) = run(folder.path(), cluster, CROWDED, "");
        assert_eq!(
            (output.status.code(), result(&summary, "linearizable")),
            (Some(1), &"fail".into()),
            "{summary:#}"
        );
    }

    #[test]
    fn veil_keeps_its_promises_when_the_server_with_its_log_is_killed_and_silenced() {
        if !is_installed("mariadbd") {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        let faults = "[[fault]]\nat = '1s'\ndo = 'ignore'\ntarget = 'd1'\nheal = '2s'\n\
                      [[fault]]\nat = '5s'\ndo = 'kill'\ntarget = 'd1'\nheal = '500ms'";
        let load = WRITES.replace("32", "4").replace("10s", "30s");
        let (_, summary) = run(folder.path(), "store = \"mariadb\"", &load, faults);
        for check in ["no_lost_ack", "quota", "converged", "one_leader_a_term"] {
            assert_eq!(result(&summary, check), "pass", "{check}: {summary:#}");
        }
        assert_eq!(summary["faults"].as_array().unwrap().len(), 2, "{summary:#}");
    }

    #[test]
    fn writes_that_are_lost_with_the_log_are_missed() {
        if !is_installed("mariadbd") {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        let cluster = "system = \"mariadb\"\nmariadb = { flush = \"rarely\" }";
        let (output, summary) = run(folder.path(), cluster, WRITES, KILL);
        assert_eq!(
            (output.status.code(), result(&summary, "no_lost_ack")),
            (Some(1), &"fail".into()),
            "{summary:#}"
        );
    }
}

#[cfg(feature = "sql")]
mod galera {
    use super::{mariadb::WRITES, *};

    fn is_there() -> bool {
        is_installed("mariadbd") && is_installed("/usr/lib/galera/libgalera_smm.so")
    }

    /// Makes sure that a run has broken no promise.
    fn assert_right(summary: &Value) {
        for check in ["no_lost_ack", "quota", "converged", "linearizable", "one_leader_a_term", "refusals"] {
            assert_eq!(result(summary, check), "pass", "{check}: {summary:#}");
        }
        assert!(summary["operations"]["ok"].as_u64().unwrap() > 100, "{summary:#}");
    }

    /// With jitter, nodes learn of a commit at different times. Without it, they lag so little that all reads may be right.
    fn run_with_lag(settings: &str) -> (Output, Value) {
        let jitter = r#"
[[fault]]
at = "0s"
do = "link"
target = "n3"
links = "nodes"
delay = "20ms"
jitter = "20ms"
"#;
        let cluster = format!("system = \"galera\"\n{settings}");
        run(tempfile::tempdir().unwrap().path(), &cluster, &CROWDED.replace("5s", "15s"), jitter)
    }

    #[test]
    fn reads_from_all_nodes_are_right_if_they_wait() {
        if !is_there() {
            return;
        }
        let (_, summary) = run_with_lag("");
        assert_right(&summary);
    }

    #[test]
    fn reads_that_do_not_wait_are_found_to_be_stale() {
        if !is_there() {
            return;
        }
        let (output, summary) = run_with_lag("galera = { sync_wait = false }");
        assert_eq!(
            (output.status.code(), result(&summary, "linearizable")),
            (Some(1), &"fail".into()),
            "{summary:#}"
        );
    }

    #[test]
    #[ignore = "slow: .ci/run --all runs it"]
    fn it_survives_the_loss_of_the_node_that_is_written_to() {
        if !is_there() {
            return;
        }
        // A closed loop, so that no more than four operations wait while nobody can write.
        let load = r#"
clients = 4
arrival = "closed"
timeout = "15s"
stages = [{ for = "16s" }]
mix = { view = 50, discover = 20, seal = 10, grant = 10, register = 5, revoke = 5 }
"#;
        // The others exclude it after 5 s, and it returns later.
        for lost in ["kill", "partition"] {
            let folder = tempfile::tempdir().unwrap();
            let fault =
                format!("[[fault]]\nat = \"2s\"\ndo = \"{lost}\"\ntarget = \"leader\"\nheal = \"11s\"");
            let (_, summary) = run(folder.path(), "system = \"galera\"", load, &fault);
            assert_right(&summary);
            let took = &summary["faults"][0]["elect_at_most_ms"];
            assert!(took.as_f64().is_some_and(|took| took > 1000.0), "{lost}: {summary:#}");
        }
    }

    #[test]
    #[ignore = "slow: .ci/run --all runs it"]
    fn writes_move_to_another_node_when_only_clients_are_cut_off_from_the_writer() {
        if !is_there() {
            return;
        }
        // The writer stays in the cluster. The cut outlasts the timeout, so a write that waited for it would not succeed.
        let load = "clients = 4\narrival = 'closed'\ntimeout = '8s'\nstages = [{ for = '12s' }]\n\
                    mix = { register = 1 }";
        let cut = "[[fault]]\nat = '1s'\ndo = 'partition'\ntarget = 'leader'\nwith = 'clients'";
        let (_, summary) = run(tempfile::tempdir().unwrap().path(), "system = \"galera\"", load, cut);
        assert_right(&summary);
        assert_eq!(summary["verdict"], "pass", "{summary:#}");
        assert_eq!(summary["operations"]["ok"], summary["operations"]["offered"], "{summary:#}");
    }

    #[test]
    #[ignore = "slow: .ci/run --all runs it"]
    fn veil_goes_on_with_a_spare_when_the_server_with_its_log_is_lost() {
        if !is_there() {
            return;
        }
        // The server is away until the load is over. Without a spare, operations would time out.
        let load = "clients = 4\narrival = 'closed'\ntimeout = '20s'\nstages = [{ for = '24s' }]\n\
                    mix = { view = 60, discover = 20, grant = 20 }";
        for lost in ["kill", "partition"] {
            let folder = tempfile::tempdir().unwrap();
            let fault = format!("[[fault]]\nat = '2s'\ndo = '{lost}'\ntarget = 'd1'");
            let (_, summary) = run(folder.path(), "store = \"galera\"", load, &fault);
            assert_right(&summary);
            assert_eq!(summary["operations"]["ok"], summary["operations"]["offered"], "{lost}: {summary:#}");
        }
    }

    #[test]
    #[ignore = "slow: .ci/run --all runs it"]
    fn writes_are_missed_only_if_all_nodes_have_lost_them() {
        if !is_there() {
            return;
        }
        let kill = r#"
[[fault]]
at = "3s"
do = "kill"
target = "all"
heal = "500ms"
"#;
        for (flush, found) in [("commit", "pass"), ("rarely", "fail")] {
            let folder = tempfile::tempdir().unwrap();
            let cluster = format!("system = \"galera\"\ngalera = {{ flush = \"{flush}\" }}");
            let (_, summary) = run(folder.path(), &cluster, WRITES, kill);
            assert_eq!(result(&summary, "no_lost_ack"), found, "{flush}: {summary:#}");
        }
    }
}
