//! From a Compose project to a finding, and from there to a confirmed fix.

use std::fs;

use serde_json::Value;

use super::{Project, containers::can_cut_containers, has};

const SCENARIO: &str = r#"
version = 1
vars.broken = 0
load.stages = [{ for = "5s", rate = 20 }]
[node]
prepare = ["cc", "-static", "-o", "image/two_tier", "two_tier.c"]
compose = "compose.yaml"
services = ["web"]
ports = { client = 8080 }
env.BROKEN = "{{ vars.broken }}"
[client.http.order]
request = "POST /orders"
responses = [{ status = 409, type = "violation", message = "nothing conflicts" }]
"#;

const COMPOSE: &str = "
services:
  db: { build: image, image: two-tier }
  web: { image: two-tier, command: [db], environment: [BROKEN], dns: 127.0.0.1, depends_on: [db] }
networks: { default: { internal: true } }
";

fn project() -> Option<Project> {
    let project = Project::empty();
    fs::create_dir(project.path().join("image")).unwrap();
    for (name, text) in [
        ("scenario.toml", SCENARIO),
        ("compose.yaml", COMPOSE),
        ("two_tier.c", include_str!("two_tier.c")),
        ("image/Dockerfile", "FROM scratch\nCOPY two_tier /\nENTRYPOINT [\"/two_tier\"]"),
    ] {
        fs::write(project.path().join(name), text).unwrap();
    }
    (has(&["cc", "docker-compose"]) && can_cut_containers()).then_some(project)
}

/// Runs a command that must end with this exit code, and returns its own part of the JSON.
#[track_caller]
fn json(project: &Project, arguments: &[&str], code: i32) -> Value {
    let output = project.command(arguments).arg("--json").output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    serde_json::from_slice::<Value>(&output.stdout).unwrap()[arguments[0]].take()
}

#[test]
fn a_hunt_finds_and_shrinks_a_bug_and_a_replay_confirms_its_fix() {
    let Some(project) = project() else { return };
    let _shared = crate::ENGINE.blocking_read();
    let hunt = json(&project, &["hunt", "scenario.toml", "--only=kill", "--set=vars.broken=409"], 1);
    assert_eq!(hunt["findings"][0]["signature"], "wrong_answer/response/order");
    let faults = hunt["smallest"]["faults"].as_array().unwrap();
    assert!(faults.len() == 1 && faults[0].as_str().unwrap().starts_with("kill of db"), "{hunt:#}");

    let least = hunt["smallest"]["scenario"].as_str().unwrap();
    assert_eq!(json(&project, &["replay", least], 1)["signature"], "wrong_answer/response/order");
    assert_eq!(json(&project, &["replay", least, "--runs=1", "--set=vars.broken=0"], 0)["passed"], 1);
}

#[test]
fn a_hunt_passes_a_correct_project() {
    let Some(project) = project() else { return };
    let _shared = crate::ENGINE.blocking_read();
    let hunt = json(
        &project,
        &["hunt", "scenario.toml", "--only=kill", "--time-limit=15s", "--watch-crashes=3s"],
        0,
    );
    let kills = hunt["coverage"].as_array().unwrap().iter().map(|member| member["faults"]["kill"].as_u64());
    assert_eq!(kills.filter(|count| *count > Some(0)).count(), 2, "{hunt:#}");
}
