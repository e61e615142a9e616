//! `replace`, `upgrade`, and the faults that a scenario defines.

use std::{
    fs,
    process::{Command, Stdio},
};

use test_support::processes::wait_until;

use super::{Project, STORE, examples::example, has};

const ACTIONS: &str = r#"
[node.replace]
remove = ["sh", "-c", "echo remove {{ name }} >> steps"]
add = ["sh", "-c", "echo add >> steps"]
init = ["sh", "-c", 'echo init >> "$0/steps"', "{{ scenario }}"]
join = ["sh", "-c", "echo join >> steps"]
[node.faults.drain]
inject = ["sh", "-c", "sleep 600 & touch drained; echo '<b>{{ name }}'"]
heal = ["rm", "drained"]
[node.faults]
broken.inject = ["sh", "-c", "echo no quorum; exit 7"]
stuck = { inject = ["sleep", "600"], timeout = "500ms" }
"#;

fn project() -> Option<Project> {
    Project::with(&format!("{STORE}{ACTIONS}"))
}

#[test]
fn commands_run_in_order_and_their_output_is_reported() {
    let Some(project) = project() else { return };
    let run = project.run(&["--fault", "drain:n1@1s+500ms", "--fault", "replace:n2@1s+100ms"]);
    run.exits(0).shows("faults.kind", "drain");
    assert_eq!(fs::read_to_string(project.path().join("steps")).unwrap(), "remove n2\nadd\ninit\njoin\n");
    let report = fs::read_to_string(run.folder.join("report.html")).unwrap();
    assert!(report.contains("heal exit code 0") && report.contains("inject output (&"));
    assert!(!report.contains("<b>n1"));
}

#[test]
fn a_command_that_fails_or_hangs_makes_the_run_inconclusive() {
    let Some(project) = project() else { return };
    project
        .run(&["--fault", "broken:n1@1s", "--fault", "stuck:n1@1s"])
        .exits(3)
        .shows("reasons", "node.faults.broken.inject for n1 exited with code 7: no quorum")
        .shows("reasons", "raise node.faults.stuck.timeout");
}

#[test]
fn ctrl_c_heals_a_fault() {
    let Some(project) = project() else { return };
    let options = ["run", "scenario.toml", "--duration", "100s", "--fault", "drain:n1@1s"];
    let mut run = project.command(&options).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let marker = project.path().join("drained");
    wait_until("the fault is injected", || marker.exists());
    Command::new("sh").args(["-c", &format!("kill -INT {}", run.id())]).status().unwrap();
    assert_eq!(run.wait().unwrap().code(), Some(3));
    assert!(!marker.exists());
}

#[test]
fn a_fault_is_healed_after_the_run_was_killed() {
    let Some(project) = project() else { return };
    let options = ["run", "scenario.toml", "--duration", "100s", "--fault", "drain:n1@1s"];
    let mut run = project.command(&options).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let marker = project.path().join("drained");
    wait_until("the fault is injected", || marker.exists());
    run.kill().and_then(|()| run.wait()).unwrap();
    wait_until("the fault is healed", || !marker.exists());
}

#[test]
fn the_last_line_gives_the_command_of_a_heal_that_has_failed() {
    let Some(project) = project() else { return };
    let heal = r#"--set=node.faults.drain.heal=["sh", "-c", "test -e repaired && rm drained"]"#;
    let (code, printed) = project.output(&["run", "scenario.toml", "--fault=drain:n1@1s+100ms", heal]);
    let command = printed.lines().last().unwrap().split_once("its heal has failed. To heal it, type: ");
    assert!(code == 3 && command.is_some(), "{printed}");
    let regress =
        ["regress", "scenario.toml", "--base=vars.defect=a", "--head=vars.defect=b", "--allow-same", heal];
    let fault = r#"--set=fault=[{ at = "1s", do = "drain", target = "n1", heal = "100ms" }]"#;
    let (code, compared) = project.output(&[&regress[..], &[fault]].concat());
    assert!(code == 2 && compared.lines().last() == printed.lines().last(), "{compared}");
    fs::write(project.path().join("repaired"), "").unwrap();
    assert!(Command::new("sh").args(["-c", command.unwrap().1]).status().unwrap().success());
    assert!(!project.path().join("drained").exists());
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn etcd_stays_linearizable_while_it_is_administered() {
    if has(&["etcd", "etcdctl"]) {
        let project = example("etcd");
        let run = project.run(&["--set", "pass.implied=[]"]);
        run.exits(0).shows("faults.kind", "move_leader");
        let output = fs::read_to_string(run.folder.join("evidence.csv")).unwrap();
        assert!(
            output.contains("removed from cluster") && output.contains("Leadership transferred"),
            "{output}"
        );
    }
}
