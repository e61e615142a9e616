//! Nodes with `network = "isolated"`.

use std::{
    fs,
    process::{Command, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};
use test_support::processes::{processes, wait_until};

use super::{Project, STORE, examples::example, has};

/// Whether this machine allows all namespaces that a node gets.
pub(super) fn has_namespaces() -> bool {
    let tried = Command::new("unshare").args(["-Urnpf", "--mount-proc", "true"]).output();
    let works = tried.is_ok_and(|output| output.status.success());
    if !works {
        test_support::skip(format_args!("user namespaces are forbidden"));
    }
    works
}

fn isolated(scenario: &str) -> Option<Project> {
    let keys = "[node]\nnetwork = 'isolated'\nports = { client = 7000 }\n";
    Project::with(&scenario.replace("[node]\n", keys)).filter(|_| has_namespaces())
}

#[test]
fn nodes_with_the_same_port_find_each_other_by_name_and_are_partitioned() {
    let Some(project) = isolated(&STORE.replace("nodes[0].host", "nodes[0].name")) else { return };
    let ready = r#"node.ready.command=["python3", "-c", "from socket import *; create_connection((gethostname(), 7000))"]"#;
    let run = project.run(&["--set", ready, "--generators", "2", "--fault", "partition:n2@1s+1s"]);
    run.is_consistent("no element is lost");
}

#[test]
fn a_network_fault_isolates_the_nodes_unless_the_scenario_says_otherwise() {
    let Some(project) = Project::with(STORE).filter(|_| has_namespaces()) else { return };
    let run = project.run(&["--fault", "partition:n2@1s+1s"]);
    run.is_consistent("no element is lost");
    let scenario = fs::read_to_string(run.folder.join("scenario.toml")).unwrap();
    assert!(scenario.contains("network = \"isolated\""), "{scenario}");
}

#[test]
fn a_daemon_ends_when_the_run_and_its_supervisors_are_killed() {
    let daemon = STORE.replace("command = [\n", "command = [\n'setsid', '--fork',");
    let Some(project) = isolated(&daemon) else { return };
    let mut command = project.command(&["run", "scenario.toml", "--duration", "100s"]);
    let mut run = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    wait_until("clients run", || !processes(project.path(), |line| line.contains("ask\0")).is_empty());
    let parent = format!("\nPPid:\t{}\n", run.id());
    let all = fs::read_dir("/proc").unwrap().flatten();
    let mut victims = vec![Pid::from_child(&run)];
    victims.extend(all.filter_map(|entry| {
        let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        fs::read_to_string(entry.path().join("status")).ok()?.contains(&parent).then_some(pid)
    }));
    assert!(victims.len() > 2);
    // All stop first, and the run dies last, so that none can clean up.
    for signal in [Signal::STOP, Signal::KILL] {
        for victim in victims.iter().rev() {
            let _ = kill_process(*victim, signal);
        }
    }
    run.wait().unwrap();
    project.wait_until_nothing_is_left();
}

#[test]
fn init_isolates_only_where_that_works_and_try_names_the_remedy() {
    if !has(&["python3"]) || !has_namespaces() {
        return;
    }
    let project = example("http-service");
    let isolates = |file| fs::read_to_string(project.path().join(file)).unwrap().contains("\"isolated\"");
    assert!(isolates("scenario.toml"));
    let forbidden = |arguments: &[&str]| {
        // These limits are those of the new user namespace, not the machine's.
        let script = r#"for kind in user net; do echo 0 > /proc/sys/user/max_${kind}_namespaces; done; exec "$@" 2>&1"#;
        let mut command = Command::new("unshare");
        command.args(["-Ur", "sh", "-ec", script, "-", env!("CARGO_BIN_EXE_evaluation")]);
        let output = command.args(arguments).current_dir(project.path()).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    let (code, printed) = forbidden(&["try"]);
    assert!(code == 2 && printed.contains("sysctl") && printed.contains("node.network"), "{printed}");
    assert_eq!(forbidden(&["init", "http-service", "plain"]).0, 0);
    assert!(!isolates("plain/scenario.toml"));
    let (code, printed) = forbidden(&["try", "plain"]);
    assert!(code == 0 && printed.contains("faults: kill"), "{printed}");
}
