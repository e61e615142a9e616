//! The load reaches an application that has a name of its own, and starts later than its proxy.

use std::fs;

use super::Project;

const SCENARIO: &str = r#"
version = 1
load.stages = [{ for = "1s", rate = 20 }]
pass.implied = []    # How fast the machine is, is not tested.
[node]
prepare = ["cc", "-o", "proxy", "proxy.c"]
command = ["./proxy"]
env = { BIND = "{{ bind }}", PORT = "{{ port.client }}" }
ports = ["client"]
ready = { http = "/health" }
[client]
headers.Host = "localhost:1"
redirects = true
"#;

fn project(request: &str) -> Project {
    let project = Project::empty();
    fs::write(project.path().join("scenario.toml"), format!("{SCENARIO}http.probe = {request}")).unwrap();
    fs::write(project.path().join("proxy.c"), include_str!("virtual_host.c")).unwrap();
    project
}

#[test]
fn the_load_waits_for_the_upstream_and_redirects_stay_at_the_node() {
    let project = project("{ request = 'GET /' }");
    let run = project.run(&[]);
    let statuses = fs::read_to_string(run.exits(0).folder.join("statuses.csv")).unwrap();
    assert!(statuses.lines().count() == 2 && statuses.contains("probe,200,"), "{statuses}");
}

#[test]
fn a_load_that_accepts_404_and_gets_nothing_else_is_inconclusive() {
    let run = project("{ request = 'GET /absent', responses = [{ status = [404] }] }").run(&[]);
    run.exits(3).shows("reasons", "only answered 404");
}

#[test]
fn a_referer_has_the_name_of_the_application_and_not_the_address_of_its_node() {
    let project = project(
        "{ request = 'GET /back', headers.Referer = '{{ page }}' }\n\
         http.home = { request = 'GET /', save.page = 'url' }\nflows.visit.steps = ['home', 'probe']",
    );
    let statuses = fs::read_to_string(project.run(&[]).exits(0).folder.join("statuses.csv")).unwrap();
    assert!(statuses.contains("probe,200,"), "{statuses}");
}
