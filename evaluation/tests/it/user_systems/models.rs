//! Queues, locks, IDs and transactions on registers, from `try` to the verdict.

use std::fs;

use super::Project;

const SCENARIO: &str = r#"
version = 1
vars.mode = "correct"
cluster.nodes = 1
node.command = ["python3", "{{ scenario }}/models.py", "serve", "{{ bind }}", "{{ port.client }}", "{{ vars.mode }}"]
load.stages = [{ for = "2s", rate = 80 }]
pass.implied = []
client.timeouts.convergence = "5s"
"#;
const PROGRAM: &str = r#"
client.command = ["python3", "{{ scenario }}/models.py", "ask", "{{ host }}", "{{ port.client }}"]
client.processes = 2
"#;
const HTTP: &str = r#"
client.http.enqueue = { request = "POST /enqueue", body = "{{ value }}" }
client.http.dequeue = { request = "POST /dequeue", body = "null" }
load.mix = { enqueue = 2, dequeue = 1 }
pass.limits = ["enqueue.p50 < 4s"]
"#;

fn only_the_buggy_service_fails(client: &str, workload: &str, operation: &str, field: &str, finding: &str) {
    let Some(project) = Project::with(&format!("{SCENARIO}{client}workload = {{ {workload} }}")) else {
        return;
    };
    fs::write(project.path().join("models.py"), include_str!("models.py")).unwrap();
    let (code, text) = project.output(&["try"]);
    assert_eq!(code, 0, "{text}");
    let run = project.run(&[]);
    assert!(run.is_consistent("operations checked").summary["operations"][operation].is_object());
    let (_, history) = project.output(&["export", run.folder.to_str().unwrap()]);
    assert!(history.contains(&format!(":f :{operation}")), "{history}");
    project.run(&["--set", "vars.mode=buggy"]).is_inconsistent("operations checked").shows(field, finding);
}

#[test]
#[ignore = "slow: waits for the lost messages"]
fn queue() {
    only_the_buggy_service_fails(
        HTTP,
        r#"name = "queue", duplicates = false"#,
        "dequeue",
        "checks.details",
        "never delivered",
    );
}

#[test]
fn mutex() {
    only_the_buggy_service_fails(PROGRAM, r#"name = "mutex""#, "acquire", "checks.examined", "two holders");
}

#[test]
fn unique_ids() {
    only_the_buggy_service_fails(
        PROGRAM,
        r#"name = "unique-ids""#,
        "generate",
        "checks.details",
        "generated twice",
    );
}

#[test]
fn the_headline_blames_no_fault_for_anomalies_that_began_before_it() {
    let Some(project) = Project::with(&format!("{SCENARIO}{PROGRAM}workload.name = 'unique-ids'")) else {
        return;
    };
    fs::write(project.path().join("models.py"), include_str!("models.py")).unwrap();
    // Most anomalies come after the fault.
    let stages = "--set=load.stages=[{ for = '4s', rate = 40 }, { for = '2s', rate = 200 }]";
    project
        .run(&["--set=vars.mode=buggy", stages, "--fault=pause:n1@4s+100ms"])
        .exits(1)
        .shows("reasons", " s, before any fault, and ");
}

#[test]
fn rw_register() {
    only_the_buggy_service_fails(
        PROGRAM,
        r#"name = "rw-register", isolation = "strong-session-serializable""#,
        "txn",
        "checks.examined",
        "not strong-session-serializable",
    );
}
