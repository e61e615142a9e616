//! Faults at calls, between isolated nodes.

use std::fs;

use super::{Project, isolated::has_namespaces};

const SCENARIO: &str = r#"
version = 1
vars.size = 10
cluster.nodes = 2
load = { timeout = "60s", stages = [{ for = "1s", rate = 30 }] }
client.http.order.request = "PUT /orders/{{ value }}"
client.timeouts.setup = "2m"
pass.implied = []
[node]
network = "isolated"
ports.client = 7000
prepare = ["truncate", "--size=0", "{{ scenario }}/charges", "{{ scenario }}/failures"]
command = ["python3", "{{ scenario }}/charges.py", "{{ id }}", "{{ scenario }}", "{{ vars.size }}"]
[check.charged-once]
when = "always"
command = ["sh", "-c", "sort \"$0\" | uniq -d", "{{ scenario }}/charges"]
"#;
const CALL: &str = "n1 -> n2: POST /charges/*";

fn project() -> Option<Project> {
    let project = Project::with(SCENARIO).filter(|_| has_namespaces())?;
    fs::write(project.path().join("charges.py"), include_str!("charges.py")).unwrap();
    Some(project)
}

fn lines(project: &Project, file: &str) -> Vec<String> {
    fs::read_to_string(project.path().join(file)).unwrap().lines().map(str::to_owned).collect()
}

/// What the caller got instead of each good response.
fn failures(project: &Project) -> Vec<String> {
    lines(project, "failures").iter().map(|line| line.split_once(' ').unwrap().1.to_owned()).collect()
}

/// The option for a fault that waits until the system works.
fn trial(fault: &str) -> String {
    format!("--fault={fault},after=steady")
}

#[test]
fn a_request_that_is_broken_does_not_arrive() {
    let Some(project) = project() else { return };
    let faults = ["reset_call@0s", "lose_call@0s+300ms", "reject_call@0s", "reject_call@0s,status=429"];
    let mut options = Vec::from(faults.map(|fault| trial(&format!("{fault},before_call={CALL}"))));
    // The caller is still sending when it is refused.
    // At the usual rate, bodies of that size take half a core, which a busy machine does not have.
    options.extend(["--set=vars.size=100000", "--rate=8"].map(str::to_owned));
    project.run(&Vec::from_iter(options.iter().map(String::as_str))).exits(0);
    assert_eq!(failures(&project), ["error", "error", "503", "429"]);
}

#[test]
fn a_held_request_arrives_after_later_ones() {
    let Some(project) = project() else { return };
    let run = project.run(&[&trial(&format!("hold_call@0s+2s,before_call={CALL}"))]);
    run.exits(0);
    let calls = loadgen_record::calls::RecordedCalls::read(&run.folder).unwrap().near_faults;
    let held = calls.iter().find(|call| call.fault.is_some()).unwrap();
    assert!(held.ended_s > Some(held.at_s + 2.0) && failures(&project).is_empty(), "{held:?}");
    assert!(
        calls
            .iter()
            .any(|call| call.name == held.name && call.at_s > held.at_s && call.ended_s < held.ended_s)
    );
}

#[test]
fn a_hunt_finds_the_lost_reply_and_its_report_has_the_regression_test() {
    let Some(project) = project() else { return };
    let (code, printed) = project.output(&["hunt", "scenario.toml", "--only=reset_call", "--output=out"]);
    assert!(code == 1 && printed.contains(&format!("reset_call at the reply to `{CALL}`")), "{printed}");
    let folder = fs::read_dir(project.path().join("out")).unwrap().next().unwrap().unwrap().path();
    let [text, page] =
        ["report.md", "report.html"].map(|name| fs::read_to_string(folder.join(name)).unwrap());
    let title = "# ❌ The reply of `n2` to `POST /charges/*` from `n1` was lost in a connection reset, and check \
                 `charged-once` failed: expected no output, got `";
    assert!(text.starts_with(title) && text.contains("```mermaid") && text.contains("uniq -d"), "{text}");
    assert!(page.contains("The calls around the fault"));
    let fault = text.split_once("--fault '").unwrap().1.split_once('\'').unwrap().0;
    project.run(&["--fault", fault]).exits(1);
}

#[test]
fn a_killed_callee_has_executed_the_call_only_if_its_reply_was_due() {
    let Some(project) = project() else { return };
    for (key, charges) in [("before_call", 0), ("before_reply", 1)] {
        let fault = trial(&format!("kill@0s+1s,{key}={CALL}"));
        // One client, so that no other call is in flight.
        project.run(&[&fault, "--set=load.max_in_flight=1"]);
        let failed = lines(&project, "failures").remove(0);
        let is_failed = |order: &&String| failed == format!("{order} error");
        assert_eq!(lines(&project, "charges").iter().filter(is_failed).count(), charges, "{key}");
    }
}

#[test]
fn a_fault_whose_call_does_not_come_is_left_out_and_proves_nothing() {
    let Some(project) = project() else { return };
    let run = project.run(&["--fault=kill:n1@0s+1s,before_call=n1 -> n2: GET /refunds"]);
    assert!(run.exits(3).shows("reasons", "GET /refunds` did not come").values("faults").is_empty());
    let (code, printed) =
        project.output(&["run", "scenario.toml", "--fault=kill:n1@0s,before_call=app -> n2: *"]);
    assert!(code == 2 && printed.contains("\"app\"; expected one of clients, n1, n2"), "{printed}");
}

#[test]
fn only_idempotent_requests_are_sent_twice() {
    let Some(project) = project() else { return };
    for fault in ["duplicate_request@0s+1s", "duplicate_request@0s+1s,together=true"] {
        project.run(&[&trial(fault)]).exits(1).shows("reasons", "charged-once");
    }
    let forbidden = "--set=client.http.order.idempotent=false";
    let (code, printed) =
        project.output(&["run", "scenario.toml", "--fault=duplicate_request@0s", forbidden]);
    assert!(code == 2 && printed.contains("needs an idempotent write"), "{printed}");
}

#[test]
fn a_right_answer_to_one_copy_does_not_hide_a_wrong_answer_to_the_other() {
    let Some(project) = project() else { return };
    let rule = r#"--set=client.http.order.responses=[{ when = "text == 'again'", type = "violation" }]"#;
    let run = project.run(&[
        rule,
        "--set=check.charged-once.command=['true']",
        &trial("duplicate_request@0s+1s,together=false"),
    ]);
    run.exits(1).shows("findings.signature", "wrong_answer/response/order");
}

#[test]
fn try_lists_the_calls_of_a_request_and_large_bodies_pass_unchanged() {
    let Some(project) = project() else { return };
    let (code, printed) = project.output(&["try", "-v", "--set=vars.size=100000000"]);
    assert!(
        code == 0 && printed.contains(&format!("calls for order (PUT /orders/*):\n  {CALL}\n")),
        "{printed}"
    );
    assert_eq!((lines(&project, "charges").len(), failures(&project).len()), (1, 0));
}
