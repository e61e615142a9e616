//! Simulated users: flows, cookies, forms and expectations.

use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    thread,
};

use serde_json::json;

use super::{
    Project,
    load_testing::{files_with, load, project, run},
    server::Server,
};

#[test]
fn users_log_in_pass_values_on_and_stop_at_a_failed_step() {
    let [server, other] = [None, None].map(Server::start);
    let project = project(
        r#"
        node.address = "127.0.0.1:1"
        load = { clients = 100, timeout = "60s" }
        [client]
        redirects = true
        headers.Authorization = "ours"
        flows.login = { steps = ["enter"], once = true }
        flows.visit = { steps = ["page", "item", "away"], think = "1ms", values.tag = "{{ uuid() }}" }
        flows.broken.steps = ["wrong", "never"]
        [client.http]
        enter = { request = "POST /enter", form.password = "hush &", expect = "'/page' in url" }
        page = { request = "GET /page?{{ tag }}", save.link = "text | css('p > a', 'href')" }
        item.request = "GET {{ link }}&{{ tag }}"
        away.request = "GET {{ vars.other }}/away"
        wrong = { request = "GET /", expect = 302 }
        never.request = "GET /never"
        "#,
    );
    let set = format!("--set=vars.other={}", other.url);
    let limits = ["--limit=visit.failed == 0", "--limit=broken.failed == 0"];
    let run = run(&project, &server, &[&set, "--generators=2", limits[0], limits[1]]);
    run.exits(1).shows("errors.example", "200 OK: expected status 302");
    assert_eq!(run.values("limits.holds"), [true, false]);
    assert_eq!(files_with(&run.folder, "hush"), [""; 0]);

    let mut report = std::process::Command::new(env!("CARGO_BIN_EXE_evaluation"));
    // Without -v, the notes about a busy machine leave no room for all rows.
    let text =
        String::from_utf8(report.args(["report", "-v"]).arg(&run.folder).output().unwrap().stdout).unwrap();
    let table = Vec::from_iter(text.split("\n\n").find(|part| part.contains(" not ok ")).unwrap().lines());
    let names = Vec::from_iter(table.iter().skip(1).filter_map(|line| line.split_whitespace().next()));
    assert_eq!(names, ["visit", "page", "item", "away", "broken", "wrong"], "{text}");
    assert_eq!(table[1].find("failed == 0: met"), Some(table[0].find("limits").unwrap()), "{text}");
    let page = fs::read_to_string(run.folder.join("report.html")).unwrap();
    assert!(page.split("<h2").nth(1).unwrap().contains("Flows") && !page.contains("Failover"));

    let seen = server.take();
    let at = |path: &'static str| seen.iter().filter(move |one| one.uri().path() == path);
    assert_eq!(at("/enter").filter(|one| one.body() == "password=hush+%26").count(), 100);
    for item in at("/item") {
        let (number, tag) = item.uri().query().unwrap().split_once('&').unwrap();
        let page = &seen[number.parse::<usize>().unwrap() - 1];
        assert_eq!((page.uri().query(), &page.headers()["cookie"]), (Some(tag), &item.headers()["cookie"]));
    }
    let visits = BTreeSet::from_iter(at("/item").map(|one| &one.headers()["cookie"])).len();
    assert_eq!(
        json!([run.values("flows.ok"), run.values("flows.failed")]),
        json!([[0, visits], [50 - visits, 0]])
    );
    assert_eq!(at("/never").count(), 0);
    assert_eq!(
        other.take().iter().filter(|one| !one.headers().contains_key("authorization")).count(),
        visits
    );

    let address = format!("--set=node.address={}", server.url);
    let (code, printed) =
        project.output(&["try", "-v", &set, &address, "--set=client.flows.broken.weight=0"]);
    assert!(
        code == 0 && printed.contains("flow visit, step 3 of 3: away") && !printed.contains("hush"),
        "{printed}"
    );
}

/// What `try` ends with, prints and sends for this `[client]`.
fn tried(client: &str) -> (i32, String, Vec<String>) {
    let server = Server::start(None);
    let (code, printed) =
        project(&format!("node.address = '{}'\n[client]\n{client}", server.url)).output(&["try", "-v"]);
    let seen = server.take().into_iter().map(|one| {
        let cookie = if one.headers().contains_key("cookie") { " with a cookie" } else { "" };
        format!("{}{cookie} {}", one.uri(), String::from_utf8_lossy(one.body())).trim().to_owned()
    });
    (code, printed, seen.collect())
}

#[test]
fn steps_repeat_are_skipped_and_follow_links_of_their_page() {
    let (code, printed, seen) = tried(
        r#"
        flows.a.values.n = "0"
        flows.a.steps = [{ request = "count", until = "n == 2" }, { request = "count", when = "n > 2" }, "list", "more"]
        http.count = { request = "GET /{{ n }}", save.n = "n | int + 1" }
        http.list = { request = "GET /shop/list", expect = "text | css('a') == 'é'", save.link = "text | css('a', 'href')" }
        http.more = { request = "POST {{ link }}", form = { z = "1", a = "2" } }
        "#,
    );
    assert_eq!(
        (code, seen.join(", ").as_str()),
        (0, "/0, /1, /shop/list, /shop/list?page=2 z=1&a=2"),
        "{printed}"
    );
}

#[test]
fn a_user_logs_in_again_and_keeps_a_renewed_token() {
    let client = r#"
        http.login = { request = "POST /login", save.token = "body.token" }
        http.renew = { request = "POST /login?again", save.token = "body.token" }
        http.spend.request = "GET /once?{{ token[-1] }}"
        flows.start = { steps = ["login"], once = true, again_on = 401 }
        flows.a.steps = ["spend", "spend", "renew"]
        flows.b.steps = ["spend"]
        "#;
    assert!(tried(client).1.contains("keep = [\"token\"]"));
    let (code, printed, seen) = tried(&format!("{client}flows.a.keep = ['token']"));
    assert_eq!(
        (code, seen.join(" ").as_str()),
        (0, "/login /once?1 /once?1 /login /once?4 /login?again /once?6"),
        "{printed}"
    );
}

#[test]
fn a_new_visitor_lacks_the_cookies_that_its_user_keeps() {
    let (_, printed, seen) = tried(
        r#"
        http = { enter = { request = "POST /enter", expect = 302 }, home.request = "GET /" }
        flows.start = { steps = ["enter"], once = true }
        flows.a = { steps = ["home"], new_visitor = true }
        flows.b.steps = ["home"]
        "#,
    );
    assert_eq!(seen, ["/enter", "/", "/ with a cookie"], "{printed}");
}

#[test]
fn flows_that_are_cut_off_are_counted_and_leave_their_limit_undecided() {
    let project = project(
        r#"
        load = { clients = 50, timeout = "60s" }
        [client]
        timeouts.convergence = "6s"
        flows.buy.steps = [{ request = "home", when = "client is odd" }, { think = "1h" }, "home"]
        http.home.request = "GET /"
        "#,
    );
    let run = run(&project, &Server::start(None), &["--limit=buy.p99 < 1m"]);
    run.exits(3).shows("warnings", "cut off 25 flows");
    assert_eq!(["flows.started", "flows.finished"].map(|path| run.values(path)), [[50], [25]]);
}

#[test]
fn a_flow_that_never_ends_is_no_pass_even_without_a_limit() {
    let project = project(
        r#"
        load = { clients = 50, timeout = "60s" }
        [client]
        timeouts.convergence = "3s"
        flows.buy.steps = ["home", { think = "1h" }, "home"]
        http.home.request = "GET /"
        "#,
    );
    run(&project, &Server::start(None), &["--set=pass.implied=['half_answered']"])
        .exits(3)
        .shows("reasons", "50 of 50 flows buy did not end");
}

#[test]
fn a_missed_deadline_is_a_violation_an_empty_list_a_failure_and_a_mistake_neither() {
    let server = Server::start(None);
    let project = project(
        r#"
        load = { clients = 100, timeout = "60s" }
        [client]
        flows.job.steps = [{ request = "poll", until = "body.done", timeout = "200ms", otherwise = "violation" }]
        flows.pick.steps = ["list", "item"]
        http.poll.request = "GET /"
        http.list = { request = "GET /", save.ids = "text | regex_all('[0-9]')" }
        http.item.request = "GET /{{ ids | random }}"
        "#,
    );
    let ran = run(&project, &server, &[]);
    ran.exits(1).shows("errors.example", "not empty").shows("reasons", "expected body.done within 200ms");
    let (code, printed) = project.output(&[
        "run",
        "scenario.toml",
        "--url",
        &server.url,
        "--rate=20",
        "--duration=9s",
        "--set=client.flows.job.weight=0",
        "--set=client.http.list.expect=text | lenght",
    ]);
    assert!(code > 1 && printed.contains("unknown filter"), "{code}: {printed}");
}

#[test]
fn a_job_whose_state_is_unknown_at_its_deadline_is_no_pass() {
    let project = project(
        r#"
        load = { clients = 100, timeout = "3s" }
        pass.implied = []
        [client]
        flows.job.steps = [{ request = "poll", until = "text == 'null'", timeout = "200ms", otherwise = "violation" }]
        http.poll.request = "GET /job/{{ client % 10 }}"
        "#,
    );
    run(&project, &Server::start(None), &[]).exits(3).shows("reasons", "no response");
}

#[test]
fn a_rule_that_never_matched_is_undecided_and_a_grpc_error_fails() {
    let server = Server::start(None);
    let project = project(
        "load.timeout = '60s'\n[client.http]\na = { request = 'GET /', responses = [{ status = 302 }] }\nb.request = 'POST /grpc'",
    );
    run(&project, &server, &[])
        .shows("findings.text", "client.http.a.responses[0] never matched")
        .shows("errors.example", "200 gRPC NOT_FOUND");
}

#[test]
fn a_failure_with_cookies_that_nobody_asked_for_names_their_setting() {
    let server = Server::start(None);
    let project = project(
        "load = { clients = 2, timeout = '60s' }\nclient.http.a = { request = 'POST /enter', expect = 200 }",
    );
    run(&project, &server, &[]).shows("warnings", "client.cookies = false");
    let asked = run(&project, &server, &["--set=client.cookies=true"]);
    assert!(!asked.summary["warnings"].to_string().contains("client.cookies"));
}

#[test]
fn curls_options_upload_a_file_read_cookies_and_remove_a_header() {
    let server = Server::start(None);
    let project = Project::empty();
    fs::write(project.path().join("a.png"), "pixels").unwrap();
    fs::write(project.path().join("jar"), "127.0.0.1\tFALSE\t/\tFALSE\t0\ta\t1\n").unwrap();
    load(&project, &server.url, &["-F", "t={{ 1 }}", "-F", "f=@a.png", "-b", "jar", "-H", "Accept:"])
        .exits(0);
    let (head, body) = server.take().remove(0).into_parts();
    assert!(head.headers["cookie"] == "a=1" && !head.headers.contains_key("accept"), "{head:?}");
    let boundary =
        head.headers["content-type"].to_str().unwrap().strip_prefix("multipart/form-data; boundary=");
    assert_eq!(
        String::from_utf8_lossy(&body).replace(boundary.unwrap(), "B"),
        "--B\r\nContent-Disposition: form-data; name=\"t\"\r\n\r\n{{ 1 }}\r\n--B\r\nContent-Disposition: form-data; \
         name=\"f\"; filename=\"a.png\"\r\nContent-Type: image/png\r\n\r\npixels\r\n--B--\r\n"
    );
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn only_an_idempotent_request_is_repeated_when_its_idle_connection_closes() {
    for (method, repeats) in [("GET", 1), ("POST", 0)] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        thread::spawn(move || {
            let is_first = &std::sync::atomic::AtomicBool::new(true);
            let head = &format!("HTTP/1.1 204 -\r\nFolded: a\r\n b\r\n{}\r\n", "Many: 1\r\n".repeat(150));
            thread::scope(|scope| {
                for stream in listener.incoming().map_while(Result::ok) {
                    scope.spawn(move || {
                        let requests =
                            BufReader::new(&stream).lines().map_while(Result::ok).filter(String::is_empty);
                        for _ in requests
                            .take_while(|_| !is_first.swap(false, std::sync::atomic::Ordering::Relaxed))
                        {
                            (&stream).write_all(head.as_bytes()).unwrap();
                        }
                    });
                }
            });
        });
        // The first request takes the connection that was opened before the load.
        let options =
            ["-X", method, "--clients=1", "--arrival=closed", "--duration=3s", "--set=pass.implied=[]"];
        let run = Project::empty().run_file(&format!("--url={url}"), &options);
        assert_eq!(run.values("timings.repeats"), [repeats]);
        assert_eq!(run.summary["operations"][method.to_lowercase()]["failed"], 1 - repeats);
    }
}
