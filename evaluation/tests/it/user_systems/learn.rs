//! From an application without rules to a finding.

use std::fs;

use serde_json::Value;

use super::{Project, has};

const SCENARIO: &str = r#"
version = 1
vars.bug = ""
cluster.nodes = 1
load = { clients = 32, timeout = "20s", stages = [{ for = "1s", rate = 20 }] }
pass.implied = []
[node]
command = ["python3", "{{ scenario }}/notes.py", "{{ bind }}", "{{ port.client }}", "{{ data }}", "{{ vars.bug }}"]
ports = ["client"]
[client]
connections = "shared"
flows.write.steps = ["note", "comment"]
http.note = { request = "POST /notes", body = '{"title": "private {{ value }}"}', save.note = "body.id" }
http.comment = { request = "POST /comments", body = '{"note": {{ note }}}' }
"#;
const DATABASE: &str = "[database.notes]\nengine = 'sqlite'\nfile = '{{ data }}/notes.db'";
const DOUBLED: &str = "wrong_answer/check/note-writes-one-notes";

fn project(database: &str) -> Option<Project> {
    let project = Project::empty();
    fs::write(project.path().join("scenario.toml"), format!("{SCENARIO}{database}")).unwrap();
    fs::write(project.path().join("notes.py"), include_str!("notes.py")).unwrap();
    has(&["python3"]).then_some(project)
}

#[test]
fn learned_rules_find_a_doubled_write_once_and_one_line_accepts_it() {
    let Some(project) = project(DATABASE) else { return };
    let (code, listed) = project.output(&["learn", "scenario.toml", "--duration=3s"]);
    assert_eq!(code, 0, "{listed}");
    for rule in [
        "each successful note leaves exactly one row in notes",
        "has a row in versions",
        "comments of notes rises with",
    ] {
        assert!(listed.contains(rule), "{listed}");
    }
    // That would only hold because the flow always comments.
    assert!(!listed.contains("has a row in comments"), "{listed}");
    let file = project.path().join("rules.toml");
    let rules = fs::read_to_string(&file).unwrap();
    assert!(!rules.contains("private"), "{rules}");
    let (code, refused) = project.output(&["learn", "scenario.toml"]);
    assert!(code == 2 && refused.contains("rules.toml exists"), "{refused}");

    let fault = "--fault=restart:n1@0s,after=steady";
    project.run(&["--rules=rules.toml", fault]).exits(0);
    project
        .run(&["--rules=rules.toml", fault, "--set=vars.bug=on"])
        .exits(1)
        .shows("reasons", "(learned from");

    let hunt = || {
        let options = [
            "--rules=rules.toml",
            "--set=vars.bug=on",
            "--only=restart",
            "--keep-going",
            "--time-limit=1s",
            "--shrink-limit=0s",
        ];
        let output = project.command(&["hunt", "scenario.toml", "--json"]).args(options).output().unwrap();
        serde_json::from_slice::<Value>(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))["hunt"]["findings"].take()
    };
    // The second note also lacks its version.
    let findings = hunt();
    let [only] = &findings.as_array().unwrap()[..] else { panic!("{findings:#}") };
    assert!(
        only["signature"] == DOUBLED && only["harm"] == "acknowledged" && only["accepted"].is_null(),
        "{only:#}"
    );
    // The first restart only doubles a version.
    let least = only["smallest"]["scenario"].as_str().unwrap();
    let output =
        project.command(&["replay", least, "--json", "--set=vars.bug=late", fault]).output().unwrap();
    let replayed: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(replayed["replay"]["signature"], DOUBLED);

    fs::write(&file, rules.replace("kind = \"acknowledged\"", "kind = \"acknowledged\"\naccept = \"known\""))
        .unwrap();
    let findings = hunt();
    assert!(
        findings
            .as_array()
            .unwrap()
            .iter()
            .any(|one| one["signature"] == DOUBLED && one["accepted"] == "known"),
        "{findings:#}"
    );
}

#[test]
fn a_system_without_a_database_and_a_wrong_file_of_rules_get_advice() {
    let Some(project) = project("") else { return };
    let (code, said) = project.output(&["hunt", "scenario.toml", "--learn"]);
    assert!(code == 2 && said.contains("name one in a table [database.NAME]"), "{said}");
    fs::write(project.path().join("rules.toml"), format!("{DATABASE}\n[rule.mine]\nqeury = 'SELECT 1'"))
        .unwrap();
    let (code, said) = project.output(&["run", "scenario.toml", "--rules=rules.toml"]);
    assert!(
        code == 2 && said.contains("rules.toml:5: rule.mine.qeury: unknown key, perhaps query"),
        "{said}"
    );
}
