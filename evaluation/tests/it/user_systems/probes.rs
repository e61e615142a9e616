//! From a request that is not all or nothing to its report, its replay and its fix.

use std::{fs, path::Path};

use serde_json::{Value, json};

use super::{Project, isolated::has_namespaces};

const SCENARIO: &str = r#"
version = 1
vars.bug = ""
cluster.nodes = 2
load = { timeout = "30s", stages = [{ for = "1s", rate = 20 }] }
database.app = { engine = "sqlite", file = "{{ scenario }}/app.db" }
[node]
network = "isolated"
ports.client = 7000
command = ["python3", "{{ scenario }}/sign_up.py", "{{ scenario }}", "{{ vars.bug }}"]
[client]
timeouts = { convergence = "1s", setup = "2m" }
flows.visit.steps = ["form", "sign_up"]
http.form.request = "GET /"
http.sign_up.request = "POST /users/{{ uuid() }}"
"#;

fn project(more: &str) -> Option<Project> {
    let project = Project::with(&format!("{SCENARIO}{more}")).filter(|_| has_namespaces())?;
    fs::write(project.path().join("sign_up.py"), include_str!("sign_up.py")).unwrap();
    Some(project)
}

fn json(project: &Project, arguments: &[&str], code: i32) -> Value {
    let output = project.command(arguments).arg("--json").output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    project.wait_until_nothing_is_left();
    serde_json::from_slice(&output.stdout).unwrap()
}

fn hunt(project: &Project, bug: &str) -> Value {
    let bug = format!("--set=vars.bug={bug}");
    json(project, &["hunt", "scenario.toml", "--learn", "--time-limit=10m", "--only=reset_call", &bug], 1)["hunt"].take()
}

#[test]
fn a_half_done_request_is_reported_with_its_traceback_and_replayed_until_it_is_fixed() {
    let Some(project) = project("") else { return };
    let finding = &hunt(&project, "crash")["findings"][0];
    assert_eq!(finding["probe"]["probe"], "reset_call at `n1 -> n2: POST /vouchers/*`");
    let report = project.path().join(finding["folder"].as_str().unwrap()).join("report.md");
    let report = fs::read_to_string(report).unwrap();
    for expected in [
        "| status in new rows of users | active | pending |",
        "| new rows of vouchers | 1 | 0 |",
        "in sign_up",
    ] {
        assert!(report.contains(expected), "{report}");
    }
    let least = finding["smallest"]["scenario"].as_str().unwrap();
    assert_eq!(Path::new(least).file_name().unwrap(), "least.toml");
    assert_eq!(json(&project, &["replay", least], 1)["replay"]["signature"], finding["signature"]);
    assert_eq!(json(&project, &["replay", least, "--set=vars.bug=none"], 0)["replay"]["passed"], 1);
}

#[test]
fn a_mail_that_was_never_sent_is_a_finding_and_a_cancelled_user_is_not() {
    let Some(project) = project("") else { return };
    let hunt = hunt(&project, "no-mail");
    assert_eq!(hunt["findings"][0]["signature"], "half_done/sign_up/n2: POST /mails", "{hunt:#}");
    let review = &hunt["probes"]["broken"][0]["deviation"];
    let cancelled = json!(["status in new rows of users", "active", "cancelled"]);
    assert!(
        review["judgement"] == "review" && review["differences"].as_array().unwrap().contains(&cancelled),
        "{hunt:#}"
    );
}

#[test]
fn a_probe_that_changed_nothing_saves_the_next_its_steps_unless_the_form_works_only_once() {
    let Some(project) = project("") else { return };
    let options = ["--learn", "--time-limit=10m", "--only=reset_call", "--set=vars.bug=one-time-form"];
    let (code, printed) = project.output(&[&["hunt", "scenario.toml"], &options[..]].concat());
    assert!(project.path().join("refused").exists(), "{printed}");
    assert!(
        code == 1 && printed.contains("half done after reset_call at `n1 -> n2: POST /vouchers/*`"),
        "{printed}"
    );
    assert!(printed.contains(" s: probing"), "{printed}");
}

#[test]
fn try_ends_with_what_works_what_does_not_and_the_next_command() {
    let Some(project) = project("") else { return };
    let (code, printed) = project.output(&["try"]);
    let calls = "  calls from n1 to n2: POST /vouchers/*, POST /mails\n";
    assert!(
        code == 0 && printed.contains("  requests: form, sign_up\n") && printed.contains(calls),
        "{printed}"
    );
    assert!(printed.lines().count() < 24 && !printed.contains("POST /users/"), "{printed}");
    assert!(printed.lines().last().unwrap().starts_with("next: `evaluation run"), "{printed}");

    let (code, printed) = project.output(&["try", "--set=client.http.sign_up.expect=200"]);
    assert!(
        code == 1 && printed.contains("  requests: form\n") && printed.contains("POST /users/"),
        "{printed}"
    );
    assert!(printed.lines().last().unwrap().starts_with("next: fix that"), "{printed}");
    fs::remove_dir_all(printed.rsplit(" are in ").next().unwrap().lines().next().unwrap()).unwrap();
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_write_that_is_done_twice_can_be_accepted() {
    let Some(project) = project("") else { return };
    let finding = &hunt(&project, "new-key")["findings"][0];
    assert_eq!(finding["signature"], "done_twice/sign_up/vouchers");
    let least = project.path().join(finding["smallest"]["scenario"].as_str().unwrap());
    let accept = "\n[[hunt.accept]]\nsignature = 'done_twice/sign_up/vouchers'\nreason = 'known'\n";
    fs::write(&least, fs::read_to_string(&least).unwrap() + accept).unwrap();
    json(&project, &["replay", least.to_str().unwrap()], 0);
}

#[test]
fn the_report_and_a_replay_name_the_secrets_that_a_finding_needs() {
    let Some(project) = project("http.sign_up.form.password = 'correct horse'") else { return };
    let finding = &hunt(&project, "crash")["findings"][0];
    let report = project.path().join(finding["folder"].as_str().unwrap()).join("report.md");
    assert!(fs::read_to_string(report).unwrap().contains("VEIL_SECRET_PASSWORD=… evaluation replay"));
    let (code, printed) = project.output(&["replay", finding["smallest"]["scenario"].as_str().unwrap()]);
    assert!(
        code == 2 && printed.contains("set VEIL_SECRET_PASSWORD") && !printed.contains("starting"),
        "{printed}"
    );
}

#[test]
fn a_request_that_is_stated_to_be_idempotent_is_sent_twice() {
    let Some(project) = project("http.sign_up.idempotent = true") else { return };
    let arguments = ["hunt", "scenario.toml", "--learn", "--time-limit=10m"];
    let finding = &json(&project, &arguments, 1)["hunt"]["findings"][0];
    assert_eq!(finding["signature"], "done_twice/sign_up/users", "{finding:#}");
    assert_eq!(finding["probe"]["probe"], "duplicate_request in a row");
}
