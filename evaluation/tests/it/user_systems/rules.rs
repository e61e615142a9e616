//! The user's own rules, and commands as the workload.

use std::{fs, os::unix::fs::PermissionsExt as _};

use serde_json::Value;

use super::{Project, Run};

const NODE: &str = r#"
version = 1
vars = { bug = "", token = "hush-hush" }
cluster.nodes = 1
node.command = ["python3", "{{ scenario }}/orders.py", "serve", "{{ data }}", "{{ bind }}", "{{ port.client }}", "{{ vars.bug }}"]
load.stages = [{ for = "1s", rate = 30 }]
pass.implied = []
"#;
const RULES: &str = r#"
logs = { standard = true, patterns = { segment = 'bad \w+$', absent = "never" } }
client.timeouts.convergence = "1s"
client.http.order.request = "GET /order"
client.http.audit.request = "GET /audit"
client.http.audit.responses = [{ when = "not body.balanced", type = "violation", message = "bad books" }]
[check.orders]
command = ["python3", "orders.py", "check", "http://{{ host }}:{{ port.client }}/all"]
history = true
"#;
/// Fails while the node is down.
const ASKS: &str = r#"
workload.name = "commands"
workload.command = ["bash", "-c", "exec 3<> /dev/tcp/$ADDRESS"]
client.env.ADDRESS = "{{ host }}/{{ port.client }}"
"#;
const KILL: [&str; 2] = ["--duration=4s", "--fault=kill:n1@1s+1s"];

fn project(tables: &str) -> Option<Project> {
    let project = Project::with(&[NODE, tables].concat())?;
    fs::write(project.path().join("orders.py"), include_str!("orders.py")).unwrap();
    Some(project)
}

/// One whose workload is a folder of these shell scripts.
fn folder(scripts: &[(&str, &str)]) -> Option<Project> {
    let project =
        project("workload = { name = 'commands', folder = 'tests' }\nclient.env.TOKEN = '{{ vars.token }}'")?;
    fs::create_dir(project.path().join("tests")).unwrap();
    for (name, script) in scripts {
        let path = project.path().join("tests").join(name);
        fs::write(&path, format!("#!/bin/sh -e\n{script}")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    Some(project)
}

impl Run {
    #[track_caller]
    pub(super) fn has_property(&self, name: &str, result: &str) -> &Self {
        let all = self.values("properties");
        assert!(all.iter().any(|one| one["name"] == name && one["result"] == result), "{name}: {all:#?}");
        self
    }
}

#[test]
fn every_kind_of_rule_finds_a_bug_that_takes_a_restart() {
    let Some(project) = project(RULES) else { return };
    let run = project.run(&[
        "--duration=5s",
        "--fault=kill:n1@1s+100ms",
        "--set=vars.bug=forgets",
        "--junit=junit.xml",
    ]);
    for signature in [
        "wrong_answer/response/audit",
        "wrong_answer/check/orders",
        "wrong_answer/assertion/a restart keeps the orders",
        "log_match/log/panic",
        "log_match/log/segment",
    ] {
        run.exits(1).shows("findings.signature", signature);
    }
    run.has_property("the first start", "pass").has_property("absent", "pass").shows("reasons", "got `lost ");
    for path in
        [run.folder.join("report.md"), run.folder.join("report.html"), project.path().join("junit.xml")]
    {
        assert!(fs::read_to_string(path).unwrap().contains("in n1: bad books"));
    }
}

#[test]
fn errors_during_a_fault_violate_no_rule() {
    let Some(project) = project(&format!("{RULES}when = 'always'\nevery = '100ms'")) else { return };
    let run = project.run(&KILL);
    run.exits(0).has_property("orders", "pass").has_property("audit", "pass");
    fs::remove_file(run.folder.join("properties.csv")).unwrap();
    assert_eq!(project.output(&["report", run.folder.to_str().unwrap()]).0, 3);
}

#[test]
fn a_check_holds_is_violated_or_cannot_tell() {
    let checks = r#"
        client.timeouts.convergence = "100ms"
        client.http.order.request = "GET /order"
        [check]
        expected = { command = ["echo", "5"], expect = 5 }
        late = { command = ["sh", "-c", "test -e flag || echo not yet; touch flag"] }
        unreachable = { command = ["sh", "-c", "echo refused; exit 1"] }
        missing = { command = ["no-such-program"] }
        hangs = { command = ["sleep", "1000"], timeout = "100ms" }"#;
    let Some(project) = project(checks) else { return };
    let run = project.run(&[]);
    run.exits(3).has_property("expected", "pass").has_property("late", "pass");
    for name in ["unreachable", "missing", "hangs"] {
        run.has_property(name, "inconclusive");
    }
    let (code, printed) = project.output(&["try", "--set=check.unreachable.violation_codes=[1]"]);
    assert!(code == 1 && printed.contains("check \"unreachable\": fail"), "{printed}");
}

#[test]
fn a_client_program_has_its_own_operations_and_reports_violations() {
    let client = "client = { command = ['python3', 'orders.py', 'client'], processes = 1, operations = { pay = 1, audit = 1 } }";
    let Some(project) = project(client) else { return };
    let run = project.run(&["--set=load.timeout=1m"]);
    run.exits(1)
        .shows("reasons", "3 cents are missing")
        .has_property("audit", "fail")
        .has_property("pay", "pass");
    run.has_property("a client retries", "not_reached");
}

#[test]
fn mistakes_in_rules_are_named() {
    for (tables, expected) in [
        ("logs.patterns.a = '(b'", "logs.patterns.a: unclosed group"),
        ("logs.ignore = ['a|']", "matches every line"),
        ("check.a.expect = 't'", "check.a.command: missing"),
        ("check.a = { command = ['true'], service = 'db' }", "check.a.service: the run has no containers"),
        ("workload.folder = 'tests'", "cannot be combined with workload.command"),
        ("workload.setup = ['false']", "workload.setup has failed: exit code 1"),
    ] {
        let Some(project) = project(&[ASKS, tables].concat()) else { return };
        let (code, printed) = project.output(&["run", "scenario.toml"]);
        assert!(code == 2 && printed.contains(expected), "{printed}");
    }
}

#[test]
fn a_command_may_fail_during_a_fault_unless_the_scenario_says_otherwise() {
    let Some(project) = project(ASKS) else { return };
    let kill = ["--duration=2500ms", "--fault=kill:n1@200ms+2s"];
    project.run(&kill).exits(0).has_property("bash", "pass");
    let strict = project.run(&[&kill[..], &["--set=workload.exit_during_fault=fail"]].concat());
    strict.exits(1).shows("findings.signature", "command_failed/command/bash").shows("reasons", "refused");
}

#[test]
fn commands_run_as_their_prefixes_say() {
    let scripts = [
        ("first_a", "echo first >> order"),
        ("first_b", "echo first >> order"),
        ("parallel_driver_a", "test ! -e alone; sleep 0.1; test ! -e alone; echo driver >> order"),
        ("serial_driver_a", "mkdir alone; sleep 0.1; rmdir alone; echo driver >> order"),
        ("anytime_a", "true"),
        ("finally_a", "echo finally >> order"),
        ("eventually_a", "echo eventually >> order"),
        ("helper_a", "false"),
        ("unrelated", "false"),
    ];
    let Some(project) = folder(&scripts) else { return };
    project.run(&["--duration=2s"]).exits(0).has_property("anytime_a", "pass");
    let order = fs::read_to_string(project.path().join("order")).unwrap();
    let mut order = Vec::from_iter(order.lines());
    order.dedup_by(|a, b| a == b && *a == "driver");
    assert_eq!(order, ["first", "driver", "finally", "eventually"]);
}

#[test]
fn a_command_that_is_not_executable_is_refused() {
    let Some(project) = folder(&[("parallel_driver_a", "true")]) else { return };
    fs::create_dir(project.path().join("tests/fixtures")).unwrap();
    for other in ["tests/fixtures/first_user.json", "tests/parallel_driver_a.go"] {
        fs::write(project.path().join(other), "").unwrap();
    }
    project.run(&["--duration=1s"]).exits(0);
    fs::write(project.path().join("tests/finally_a"), "#!/bin/sh\nfalse").unwrap();
    let (code, printed) = project.output(&["run", "scenario.toml"]);
    assert!(code == 2 && printed.contains("finally_a is not executable"), "{printed}");
}

#[test]
fn a_command_that_never_ends_is_killed_and_proves_nothing() {
    let Some(project) =
        folder(&[("parallel_driver_a", "setsid tail -f \"$0\" & wait"), ("finally_a", "false")])
    else {
        return;
    };
    let run = project.run(&["--set=workload.grace=0s"]);
    run.exits(3).shows("reasons", "never ran to its end").has_property("finally_a", "inconclusive");
}

#[test]
fn a_singleton_that_ends_before_the_faults_proves_nothing() {
    let Some(project) = folder(&[("singleton_driver_a", "true")]) else { return };
    project
        .run(&["--duration=6s", "--fault=pause:n1@5s+100ms"])
        .exits(3)
        .shows("reasons", "before the first fault");
}

#[test]
fn a_secret_of_the_environment_or_in_a_long_line_is_removed() {
    let script = r#"echo "sent $SHOP_API_TOKEN"; printf '%05000d {"password": "open-sesame"}' 0"#;
    let Some(project) = folder(&[("singleton_driver_a", script)]) else { return };
    project.command(&["run", "scenario.toml"]).env("SHOP_API_TOKEN", "inherited-1").output().unwrap();
    let run = test_support::run_in(project.path().join("reports")).unwrap();
    let text = fs::read_to_string(run.join("commands/output.txt")).unwrap();
    assert!(text.contains("sent [redacted]") && text.contains("\"password\": \"[redacted]"), "{text}");
}

#[test]
fn output_is_bounded_and_redacted_and_a_malformed_line_names_its_source() {
    let script = r#"printf '{"event": 1}\nnot json %s\n' "$TOKEN" > "$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"
        seq 1000000; printf '<script>bad\033[2J\377 %s\n' "$TOKEN"; exit 7"#;
    let Some(project) = folder(&[("singleton_driver_a", script)]) else { return };
    let run = project.run(&[]);
    run.exits(1).shows("reasons", "exit code 7").shows("reasons", "malformed line 2 from singleton_driver_a");
    for name in ["commands/output.txt", "commands.csv", "properties.csv", "summary.json", "report.html"] {
        let text = fs::read_to_string(run.folder.join(name)).unwrap();
        assert!(
            text.contains("[redacted]") && !text.contains("hush-hush") && !text.contains('\x1b'),
            "{name}"
        );
        assert!(text.len() < 1 << 20 && (name != "report.html" || !text.contains("<script>bad")), "{name}");
    }
    assert!(!run.folder.join("sdk").exists());
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_hunt_judges_rules_and_lists_what_it_never_reached() {
    let limits = "client.http.audit.request = 'GET /audit'\npass.limits = ['failed == 0']";
    let client = "client.command = ['python3', 'orders.py', 'client', 'http://{{ host }}:{{ port.client }}/audit']\n\
                  client.operations.pay = 1";
    for (tables, option, code, path, expected) in [
        (RULES, "--set=vars.bug=forgets", 1, "/findings", "wrong_answer/"),
        (limits, "--set=workload.assertions=false", 3, "/reasons", "violation"),
        (client, "--seed=1", 0, "/hunt/properties", "not_reached"),
        (ASKS, "--seed=1", 0, "/hunt/properties", "bash"),
    ] {
        let Some(project) = project(tables) else { return };
        let hunt = [
            "hunt",
            "scenario.toml",
            "--json",
            "--only=kill",
            "--time-limit=8s",
            "--shrink-limit=0s",
            option,
        ];
        let output = project.command(&hunt).output().unwrap();
        let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(code), "{summary:#}");
        assert!(summary.pointer(path).unwrap().to_string().contains(expected), "{summary:#}");
    }
}
