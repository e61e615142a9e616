//! Faults that wait for the steady state, in a run and in a hunt.

use super::*;

const SCENARIO: &str = r#"
version = 1
vars.defect = "none"
cluster.nodes = 1
node.command = [
    "python3", "{{ scenario }}/jobs.py", "{{ bind }}", "{{ port.client }}", "{{ data }}", "{{ scenario }}/queue", "{{ vars.defect }}",
]
client.http = { health.request = "GET /", order.request = "POST /orders" }
check.drains.command = [
    "python3", "-Sc", "import sys, time; print('busy' * (max(map(float, open(sys.argv[1]))) > time.time()))", "{{ scenario }}/queue",
]
load.stages = [{ for = "1s", rate = 20 }]
pass.implied = []
fault = [
    { at = "0s", after = "steady", do = "kill", target = "n1", heal = "200ms" },
    { at = "0s", after = "steady", do = "kill", target = "n1", heal = "200ms" },
]
"#;
const IMPATIENT: &str = "--set=client.timeouts.convergence=4s";

fn project() -> Option<Project> {
    let project = Project::with(SCENARIO)?;
    fs::write(project.path().join("jobs.py"), include_str!("jobs.py")).unwrap();
    Some(project)
}

fn states(run: &Run) -> Vec<String> {
    let mut table = csv::Reader::from_path(run.folder.join("trials.csv")).unwrap();
    let column = table.headers().unwrap().iter().position(|name| name == "state").unwrap();
    table.records().map(|row| row.unwrap()[column].to_owned()).collect()
}

#[test]
fn the_load_lasts_until_the_last_trial_and_pauses_for_a_check() {
    let Some(project) = project() else { return };
    assert_eq!(states(project.run(&[]).exits(0)), ["steady"; 3]);
}

#[test]
fn no_fault_follows_one_after_which_a_check_does_not_hold() {
    let Some(project) = project() else { return };
    let run = project.run(&["--set=vars.defect=worker", IMPATIENT]);
    assert_eq!(
        states(run.exits(1).shows("findings.signature", "wrong_answer/check/drains")),
        ["steady", "violated"]
    );
    assert_eq!(run.values("faults.kind").len(), 1);
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_health_check_hides_no_request_that_stops_working_or_never_works() {
    let Some(project) = project() else { return };
    for (defect, expected, words) in
        [("order", 1, "not_recovered/steady/order"), ("always", 3, "order did not work")]
    {
        let defect = format!("--set=vars.defect={defect}");
        let options = ["--only=kill", "--time-limit=1s", "--shrink-limit=0s", IMPATIENT, &defect];
        let (code, text) = project.output(&[&["hunt", "scenario.toml"], &options[..]].concat());
        assert!(code == expected && text.contains(words), "{code}: {text}");
    }
}

#[test]
fn a_hunt_of_a_slow_system_names_the_keys_for_rate_and_timeout() {
    let Some(project) = project() else { return };
    let options = ["--set=vars.defect=slow", "--set=load.timeout=500ms", "--time-limit=1s", IMPATIENT];
    let (code, text) = project.output(&[&["hunt", "scenario.toml"], &options[..]].concat());
    assert!(
        code == 3 && text.contains("raise load.timeout from 500ms") && text.contains("load.stages"),
        "{text}"
    );
}

#[test]
fn a_node_that_has_exited_for_good_ends_the_trials_and_hides_no_invariant() {
    let Some(project) = project() else { return };
    let down = "--set=check.up={ when = 'always', every = '1h', command = ['python3', '-Sc', \
        'import socket, sys; print(\"down\" * socket.socket().connect_ex((sys.argv[1], int(sys.argv[2]))))', \
        '{{ nodes[0].host }}', '{{ nodes[0].port.client }}'] }";
    let patient = "--set=client.timeouts.convergence=1h";
    let options = [
        "--set=vars.defect=exit",
        "--no-faults",
        "--fault=restart:n1@0s,after=steady",
        "--duration=20s",
        down,
        patient,
    ];
    let run = project.run(&options);
    assert_eq!(states(run.exits(1).has_property("up", "fail")), ["steady", "interrupted"]);
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_check_is_run_although_a_request_fails() {
    let Some(project) = project() else { return };
    let run = project.run(&["--set=vars.defect=order,worker", IMPATIENT]);
    assert_eq!(
        run.exits(1).values("findings.signature"),
        ["not_recovered/steady/order", "wrong_answer/check/drains"]
    );
}

#[test]
#[ignore = "slow: two hunts with their controls"]
fn a_hunt_blames_a_fault_for_some_errors_but_not_for_a_quota() {
    let Some(project) = project() else { return };
    for (defect, expected, words) in
        [("fifth", 1, "not_recovered/steady/order"), ("quota", 3, "the load alone causes that")]
    {
        let defect = format!("--set=vars.defect={defect}");
        let fault = if expected == 1 { "--only=kill" } else { "--only=pause" };
        let options = [fault, "--time-limit=1s", "--shrink-limit=0s", IMPATIENT, &defect];
        let (code, text) = project.output(&[&["hunt", "scenario.toml"], &options[..]].concat());
        assert!(code == expected && text.contains(words), "{code}: {text}");
    }
}
