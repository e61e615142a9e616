//! `init har`, and `try --recording`.

use std::fs;

use serde_json::{Value, json};

use super::{Project, server::Server};

/// Converts a recording of these request lines, each with its response.
fn converted(server: &Server, exchanges: &[(&str, &str)]) -> Project {
    let entries = exchanges.iter().map(|(line, response)| {
        let (method, path) = line.split_once(' ').unwrap();
        let request = json!({ "method": method, "url": format!("{}{path}", server.url) });
        json!({ "request": request, "response": { "status": 200, "content": { "text": response } } })
    });
    let project = Project::empty();
    fs::write(
        project.path().join("a.har"),
        json!({ "log": { "entries": Value::from_iter(entries) } }).to_string(),
    )
    .unwrap();
    let (code, printed) = project.output(&["init", "har", "a.har"]);
    assert_eq!(code, 0, "{printed}");
    project
}

#[test]
fn a_flow_is_played_four_times_and_the_step_with_a_broken_link_is_named() {
    let server = Server::start(None);
    let project = converted(
        &server,
        &[("POST /login", r#"{"token": "token-9999"}"#), ("GET /once?token=token-9999", "null")],
    );
    let (code, printed) = project.output(&["try", "--recording=a.har"]);
    assert_eq!((code, server.take().len()), (0, 8), "{printed}");

    let file = project.path().join("scenario.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("{{ token }}", "token-9999")).unwrap();
    let (code, printed) = project.output(&["try", "--recording=a.har"]);
    let expected =
        "step 2 of 2: get_once differs from the recording: it does not send what POST /login has handed out";
    assert!(code == 1 && printed.contains(expected), "{printed}");
}

#[test]
fn what_works_only_once_passes_try_but_not_the_comparison() {
    let server = Server::start(None);
    let project = converted(&server, &[("GET /once?coupon=SPRING-2026", "null")]);
    assert_eq!(project.output(&["try"]).0, 0);
    server.take();
    let (code, printed) = project.output(&["try", "--recording=a.har"]);
    for part in
        ["user 1, round 2: ", "it got 401, but 200 in the recording", "recorded values: coupon = SPRING-2026"]
    {
        assert!(code == 1 && printed.split_once("error: ").unwrap().1.contains(part), "{printed}");
    }
}

#[test]
fn a_new_scenario_aims_at_another_host_only_if_it_is_named() {
    let project = Project::empty();
    let request = json!({ "method": "POST", "url": "https://shop.invalid/orders" });
    let entries = json!([{ "request": request, "response": { "status": 200, "content": { "text": "{}" } } }]);
    fs::write(project.path().join("a.har"), json!({ "log": { "entries": entries } }).to_string()).unwrap();
    let (code, printed) = project.output(&["init", "har", "a.har"]);
    assert!(code == 2 && printed.contains("add `--origin https://shop.invalid`"), "{printed}");
    assert!(!project.path().join("scenario.toml").exists());
    assert_eq!(project.output(&["init", "har", "a.har", "--origin=shop.invalid"]).0, 0);
}
