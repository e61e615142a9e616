//! `run --capacity`. The choice of rates has unit tests; these cover the ends that do not depend on speed.

use std::{fs, path::Path};

use serde_json::{Value, json};

use super::{Project, STORE, server::Server};

/// Searches with short steps, and checks that all outputs agree with the exit code.
fn search(project: &Project, options: &[&str], code: i32) -> Value {
    let fixed = ["run", "--capacity", "--duration=1s", "--warmup=0s", "--json", "--junit=junit.xml"];
    let output = project.command(&fixed).args(options).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{printed}");
    let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
    let verdict = if code == 0 { "pass" } else { "fail" };
    assert_eq!(summary["verdict"], verdict);
    assert!(read(&summary, "capacity.html").contains(&format!("class=\"verdict {verdict}\"")));
    assert_eq!(
        read(&summary, "capacity.csv").lines().count(),
        1 + summary["steps"].as_array().unwrap().len()
    );
    let junit = fs::read_to_string(project.path().join("junit.xml")).unwrap();
    assert!(junit.contains(&format!("failures=\"{code}\" errors=\"0\"")), "{junit}");
    summary
}

fn folder(summary: &Value) -> &Path {
    Path::new(summary["report"].as_str().unwrap()).parent().unwrap()
}

fn read(summary: &Value, file: &str) -> String {
    fs::read_to_string(folder(summary).join(file)).unwrap()
}

#[test]
fn a_service_with_quick_errors_has_no_capacity_and_its_secret_is_not_written() {
    let server = Server::start(None);
    let url = format!("--url={}/echo", server.url);
    let project = Project::empty();
    let summary = search(&project, &[&url, "--rate=10..20", "-H", "X-Api-Key: hunter22"], 1);
    let reason = summary["reason"].as_str().unwrap();
    assert!(reason.contains("lowest rate, 10 requests/s") && reason.contains("400"), "{reason}");
    assert_eq!(summary["capacity"], Value::Null);
    assert!(server.take().iter().all(|request| request.headers()["x-api-key"] == "hunter22"));
    for file in ["capacity.html", "capacity.csv", "capacity.json"] {
        assert!(!read(&summary, file).contains("hunter22"), "{file}");
    }
}

#[test]
#[ignore = "slow: three runs, each with its own nodes"]
fn limits_that_are_met_at_the_top_of_the_range_give_a_lower_bound_and_prepare_runs_once() {
    let Some(project) = Project::with(STORE) else { return };
    let prepare = "--set=node.prepare=['sh', '-c', 'echo once >> prepared']";
    let summary = search(&project, &["scenario.toml", "--rate=10..20", prepare], 0);
    assert_eq!([&summary["capacity"], &summary["upper_bound"]], [&json!(20.0), &Value::Null]);
    assert!(summary["reason"].as_str().unwrap().contains("at least 20 requests/s"));
    assert_eq!(fs::read_to_string(project.path().join("prepared")).unwrap(), "once\n");
    assert_eq!(fs::read_dir(folder(&summary).join("steps")).unwrap().count(), 1);
    assert!(folder(&summary).join("figures/capacity.png").is_file());
}

#[test]
fn a_limit_on_a_request_that_no_step_sends_is_not_a_failure() {
    let server = Server::start(None);
    let project = Project::empty();
    let scenario = format!(
        "version = 1\nnode.address = '{}'\n[client.http]\n\
         usual = {{ request = 'GET /echo', weight = 10000, expect = 400 }}\n\
         rare = {{ request = 'GET /echo' }}\n[load]\nstages = [{{ for = '1s', rate = 10 }}]",
        server.url
    );
    fs::write(project.path().join("rare.toml"), scenario).unwrap();
    let options = ["--capacity", "--rate=10..20", "--duration=1s", "--warmup=0s", "--limit=rare.p99 < 1s"];
    let (code, printed) = project.output(&[&["run", "rare.toml"][..], &options].concat());
    assert!(code == 3 && printed.contains("no rare was due in this window; raise --duration"), "{printed}");
}

#[test]
fn a_lost_write_is_a_failure_and_no_capacity() {
    let Some(project) = Project::with(STORE) else { return };
    let summary = search(&project, &["scenario.toml", "--set=vars.defect=forget"], 1);
    let step = &summary["steps"][0];
    assert_eq!([&step["verdict"], &summary["capacity"]], [&json!("violation"), &Value::Null]);
    assert!(folder(&summary).join(step["run"].as_str().unwrap()).join("report.html").is_file());
}

#[test]
fn a_search_that_cannot_start_leaves_nothing() {
    let project = Project::empty();
    for (options, why) in [
        (["--arrival=closed", "--capacity"], "closed loop"),
        (["--rate=fast", "--capacity"], "--rate fast"),
        (["--fault=kill:leader", "--once"], "@TIME"),
    ] {
        let (code, printed) = project.output(&[&["run"][..], &options].concat());
        assert!(code == 2 && printed.contains(why), "{code}: {printed}");
    }
    assert!(!project.path().join("reports").exists());
}
