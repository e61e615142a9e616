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
const RULE: &str = "[rule.mine]\nkind = 'acknowledged'\nrequest = 'note'\nfield = 'body.title'\nquery = 'SELECT title AS value FROM notes'";
const DOUBLED: &str = "wrong_answer/check/note-writes-one-notes";

fn project(database: &str) -> Option<Project> {
    let project = Project::empty();
    fs::write(project.path().join("scenario.toml"), format!("{SCENARIO}{database}")).unwrap();
    fs::write(project.path().join("notes.py"), include_str!("notes.py")).unwrap();
    has(&["python3"]).then_some(project)
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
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
        .shows("reasons", "a rule learned from");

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

#[test]
fn what_a_clean_restart_purges_is_no_rule_and_a_pass_names_the_writes_without_one() {
    let Some(project) = project(DATABASE) else { return };
    let (code, listed) = project.output(&["learn", "scenario.toml", "--duration=3s", "--set=vars.bug=purge"]);
    assert!(
        code == 0 && listed.contains("one row in notes") && !listed.contains("has a row in versions"),
        "{listed}"
    );

    fs::write(project.path().join("rules.toml"), RULE).unwrap();
    let options = ["--rules=rules.toml", "--only=restart", "--time-limit=1s"];
    let (code, said) = project.output(&[&["hunt", "scenario.toml"], &options[..]].concat());
    let said = Vec::from_iter(said.split_whitespace()).join(" ");
    assert!(
        code == 0
            && said.contains("no rule follows the writes of comment")
            && said.contains("; data of comment not checked"),
        "{said}"
    );
}

#[test]
fn what_the_page_after_a_redirect_creates_is_no_rule() {
    let Some(project) = project(DATABASE) else { return };
    let note = "--set=client.http.note={ request = 'POST /{{ uuid() }}', redirects = true }";
    let changes =
        [note, "--set=client.http.comment={ request = 'GET /0' }", "--set=client.flows.write.steps=['note']"];
    let (code, listed) = project.output(
        &[&["learn", "scenario.toml", "--duration=3s", "--set=vars.bug=on-demand"], &changes[..]].concat(),
    );
    assert!(
        code == 0 && listed.contains("one row in notes") && !listed.contains("has a row in versions"),
        "{listed}"
    );
}

#[test]
fn a_report_lists_the_fault_before_the_wrong_write_and_not_only_later_ones() {
    let Some(project) = project(&format!("{DATABASE}\n{RULE}")) else { return };
    let pauses = (0..11).map(|number| format!("--fault=pause:n1@{}ms+20ms", 4000 + 200 * number));
    let own = [
        "--duration=7s",
        "--set=vars.bug=on",
        "--set=client.timeouts.convergence=3s",
        "--fault=restart:n1@1s",
    ];
    let options = Vec::from_iter(own.map(str::to_owned).into_iter().chain(pauses));
    let run = project.run(&Vec::from_iter(options.iter().map(String::as_str)));
    let report = fs::read_to_string(run.exits(1).folder.join("report.md")).unwrap();
    assert!(report.lines().any(|line| line.contains(". At 1.") && line.contains("restart")), "{report}");
}

#[test]
fn a_restart_that_doubles_a_write_does_not_remove_its_rule() {
    let Some(project) = project(DATABASE) else { return };
    let (code, listed) = project.output(&["learn", "scenario.toml", "--duration=3s", "--set=vars.bug=on"]);
    assert!(
        code == 0 && listed.contains("without a restart") && listed.contains("one row in notes"),
        "{listed}"
    );
}
