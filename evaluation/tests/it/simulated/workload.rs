//! What the simulated users do.

use serde_json::Value;

use super::{evaluation, fault, json, scenario};

/// The summary of a run without faults.
fn run(driver: &str, load: &str) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let scenario = format!("version = 1\n[cluster]\ndriver = \"{driver}\"\n[load]\n{load}");
    json(&evaluation(folder.path(), &scenario, "run", &[]))
}

fn assert_none_fails(driver: &str, clients: u32, mix: &str) {
    let stages = r#"stages = [{ for = "1s", rate = 60 }]"#;
    let summary = run(driver, &format!("clients = {clients}\ntimeout = \"20s\"\n{stages}\nmix = {mix}"));
    let operations = &summary["operations"];
    assert_eq!(operations["ok"], operations["offered"], "{clients} clients, {mix}: {operations:#}");
    let checks = summary["checks"].as_array().unwrap();
    assert!(checks.iter().all(|check| check["result"] == "pass"), "{clients} clients, {mix}: {checks:#?}");
}

#[test]
fn one_client_has_somebody_to_share_with() {
    for mix in
        [r#""everything""#, "{ view = 1 }", "{ revoke = 1 }", "{ request = 1, approve = 1 }", "{ album = 1 }"]
    {
        assert_none_fails("simulated", 1, mix);
    }
}

#[test]
fn views_of_albums_are_counted_while_leaders_fail() {
    let faults = fault("1s", "kill", "leader", "1s") + &fault("3500ms", "partition", "leader", "1s");
    let scenario = scenario(&faults).replace(r#""everything""#, "{ album = 4, view = 1 }");
    let folder = tempfile::tempdir().unwrap();
    let summary = json(&evaluation(folder.path(), &scenario, "run", &["--driver", "simulated"]));
    assert_eq!(summary["verdict"], "pass", "{summary:#}");
    assert_eq!(summary["faults"].as_array().unwrap().len(), 2);
}

#[test]
fn there_is_something_to_fetch_although_users_change_their_keys() {
    for clients in [1, 16] {
        assert_none_fails("process", clients, "{ fetch = 1, thumbnail = 1, session = 2 }");
    }
}

#[test]
fn operations_of_the_default_mix_meet_on_a_grant() {
    let summary = run("simulated", "arrival = \"constant\"\nstages = [{ for = \"2s\", rate = 400 }]");
    let checks = summary["checks"].as_array().unwrap();
    let check = checks.iter().find(|check| check["name"] == "linearizable").unwrap();
    let examined = check["examined"].as_str().unwrap();
    let (before, _) = examined.split_once(" overlapped another").expect(examined);
    let overlapped: u32 = before.rsplit(' ').next().unwrap().parse().unwrap();
    assert!(check["result"] == "pass" && overlapped >= 120, "{check:#}");
}
