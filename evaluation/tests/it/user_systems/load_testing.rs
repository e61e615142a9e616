//! Services that are already running: `--url`, named requests, and secrets.

use std::{collections::BTreeSet, fs, path::Path};

use hyper::Version;
use serde_json::{Value, json};

use super::{
    Project, Run,
    examples::example,
    has,
    server::{Identity, Server},
};

/// Fifty requests. How fast they are answered is not tested.
const SHORT: [&str; 4] = ["--rate=50", "--duration=1s", "--arrival=constant", "--set=pass.implied=[]"];

pub(super) fn load(project: &Project, url: &str, options: &[&str]) -> Run {
    project.run_file(&format!("--url={url}"), &[&SHORT, options].concat())
}

pub(super) fn project(scenario: &str) -> Project {
    let project = Project::empty();
    fs::write(project.path().join("scenario.toml"), format!("version = 1\n{scenario}")).unwrap();
    project
}

pub(super) fn run(project: &Project, server: &Server, options: &[&str]) -> Run {
    project.run(&[&SHORT[..], &["--url", &server.url], options].concat())
}

impl Run {
    #[track_caller]
    fn got_only_200(&self) {
        let mut statuses = self.exits(0).values("statuses.status");
        statuses.dedup();
        assert_eq!(statuses, [200]);
    }
}

#[track_caller]
fn refuses(project: &Project, arguments: &[&str], why: &str) {
    let (code, printed) = project.output(&[&["run"], arguments].concat());
    assert!(code == 2 && printed.contains(why), "{code}: {printed}");
}

#[test]
fn a_url_gets_exactly_the_requests_that_curl_would_send() {
    let server = Server::start(None);
    let project = Project::empty();
    let options =
        ["-X", "put", "-H", "x-a: {{ 1 }}", "-H", "HOST: shop", "-d", "{% a=\"é b\"", "-u", "anna:a b"];
    load(&project, &format!("{}/a b?c=d", server.url), &options).got_only_200();
    let seen = server.take();
    assert_eq!(seen.len(), 50);
    let headers = ["x-a", "host", "authorization", "content-type"].map(|name| &seen[0].headers()[name]);
    assert_eq!(headers, ["{{ 1 }}", "shop", "Basic YW5uYTphIGI=", "application/x-www-form-urlencoded"]);
    assert_eq!(
        format!("{} {} {:?}", seen[0].method(), seen[0].uri(), seen[0].body()),
        r#"PUT /a%20b?c=d b"{% a=\"\xc3\xa9 b\"""#
    );

    load(&project, &server.url, &["-X", "POST"]).exits(0).shows("statuses.operation", "post");
    assert_eq!(server.take()[0].headers()["content-length"], "0");
}

#[test]
fn two_hundred_requests_each_have_their_own_figures() {
    let server = Server::start(None);
    let requests: String = (0..200).map(|n| format!("client.http.r{n}.request = 'GET /r{n}'\n")).collect();
    let project = project(&requests);
    let options = [
        "--url",
        &server.url,
        "--rate=600",
        "--duration=4s",
        "--set=load.timeout=60s",
        "--set=pass.implied=[]",
        "--limit=r199.ok > 0",
    ];
    let run = project.run(&options);
    run.exits(0);
    let seen = server.take();
    let count = |name: &str| seen.iter().filter(|request| request.uri().path()[1..] == *name).count();
    for name in (0..200).map(|n| format!("r{n}")) {
        assert_eq!(run.summary["operations"][&name]["ok"], count(&name), "{name}");
        assert!(run.summary["latency_ms"][&name]["p50"].is_number(), "{name}");
    }
    assert_eq!(run.summary["limits"][0]["value"], count("r199") as f64);
}

#[test]
fn errors_and_timeouts_count_as_failed_and_only_timeouts_as_slow() {
    let server = Server::start(None);
    let project = Project::empty();
    let limits = ["--limit", "failed == 0", "--limit", "p99 < 9s"];
    let run = load(&project, &format!("{}/flaky", server.url), &limits);
    run.exits(1).shows("reasons", "is not met: 10 of 50").shows("errors.example", "503 Service Unavailable");
    assert_eq!(run.summary["limits"][1]["holds"], true);
    let statuses = fs::read_to_string(run.folder.join("statuses.csv")).unwrap();
    assert_eq!(statuses, "operation,status,count\nget,200,40\nget,500,5\nget,503,5\n");

    let run = load(&project, &format!("{}/silent", server.url), &[&limits[..], &["-m", "3"]].concat());
    run.exits(1).shows("reasons", "with an unknown outcome").shows("limits.shown", "timed out");
}

#[test]
fn errors_of_a_checked_workload_count_as_failed_and_keep_their_unknown_outcome() {
    let server = Server::start(None);
    let project = project(
        "workload.name = 'cas-register'\nload.mix = { read = 1 }\nload.timeout = '20s'\nclient.http.read.request = 'GET /flaky'",
    );
    let run = run(&project, &server, &["--limit", "failed == 0", "--limit", "p99 < 19s"]);
    run.exits(1).shows("reasons", "10 of 50, 10 of them with an unknown outcome");
    assert_eq!(run.summary["limits"][1]["holds"], true);
}

#[test]
fn redirects_are_followed_on_request() {
    let server = Server::start(None);
    let project = Project::empty();
    let url = format!("{}/moved", server.url);
    load(&project, &url, &["--limit", "failed == 0"])
        .exits(1)
        .shows("errors.example", "--location or client.redirects follows it");
    server.take();
    load(&project, &url, &["--limit", "failed == 0", "-L", "-d", "a"]).got_only_200();
    let seen: BTreeSet<_> =
        server.take().iter().map(|one| format!("{} {} {:?}", one.method(), one.uri(), one.body())).collect();
    assert_eq!(Vec::from_iter(seen), [r#"GET / b"""#, r#"POST /moved b"a""#]);
}

#[test]
fn https_verifies_the_server_presents_a_certificate_and_negotiates_the_version() {
    let [own, client] = [true, false].map(Identity::new);
    let server = Server::start(Some(own.serving(&client)));
    let project = Project::empty();
    for (file, identity) in [("server.pem", &own), ("client.pem", &client)] {
        fs::write(project.path().join(file), identity.pem()).unwrap();
    }
    let url = ["--url", &server.url];
    refuses(&project, &url, "certificate is not trusted");
    refuses(&project, &[&url[..], &["--cacert", "client.pem"]].concat(), "certificate is not trusted");
    let other_name = ["--cacert", "server.pem", "--set", "client.server_name=shop.example"];
    refuses(&project, &[&url[..], &other_name].concat(), "not valid for name");
    let limit = "--limit=failed == 0";
    load(&project, &server.url, &[limit, "--cacert=server.pem"]).exits(1).shows("reasons", "50 of 50");
    for (options, version) in
        [(&["--cacert=server.pem"][..], Version::HTTP_2), (&["-k", "--http1.1"], Version::HTTP_11)]
    {
        load(&project, &server.url, &[&[limit, "--cert=client.pem"], options].concat()).got_only_200();
        assert_eq!(server.take()[0].version(), version);
    }
}

#[test]
fn each_client_logs_in_and_requests_keep_their_names_and_values() {
    let server = Server::start(None);
    let project = project(
        r#"
        [client]
        data.users = { file = "users.csv", order = "client" }
        headers.Authorization = "Bearer {{ token }}"
        [client.http.login]
        request = "POST /login"
        body = '{"user": "{{ users.name }}"}'
        save = { token = "body.token", shard = "headers['X-Shard']" }
        weight = 0
        [client.http.view]
        request = "GET /{{ shard }}?user={{ users.name }}"
        [client.http.list]
        request = "GET /list"
        headers.authorization = "none"
        [client.http.status]
        request = "GET /status"
        weight = 1
        "#,
    );
    fs::write(project.path().join("users.csv"), "\u{feff}Name;Age\r\n\"a\"\"b\";1\r\nc&d;2\r\n").unwrap();
    let options = [
        "--clients=4",
        "--generators=2",
        "--mix=view=3,list=2",
        "--limit=view.failed == 0",
        "--limit=List.p50 < 9s",
    ];
    let run = run(&project, &server, &options);
    run.exits(0).shows("limits.text", "view.failed");
    let seen = server.take();
    let (logins, rest) = seen.split_at(4);
    let users: BTreeSet<_> =
        logins.iter().map(|one| serde_json::from_slice::<Value>(one.body()).unwrap().to_string()).collect();
    assert_eq!(
        users,
        [json!({ "user": "a\"b" }), json!({ "user": "c&d" })].map(|user| user.to_string()).into()
    );
    assert!(logins.iter().all(|one| !one.headers().contains_key("authorization")));
    let targets: BTreeSet<_> = rest.iter().map(|one| one.uri().to_string()).collect();
    assert_eq!(Vec::from_iter(targets), ["/7?user=a%22b", "/7?user=c%26d", "/list"]);
    let tokens: BTreeSet<_> =
        rest.iter().map(|one| one.headers()["authorization"].to_str().unwrap()).collect();
    assert_eq!(tokens.len(), 5, "one for each client, and that of `list`: {tokens:?}");
    let lists = rest.iter().filter(|one| one.uri() == "/list").count();
    assert_eq!(run.summary["operations"]["list"]["ok"], lists);
    assert_eq!(run.summary["operations"]["view"]["ok"], 50 - lists);
    assert!(fs::read_to_string(run.folder.join("latency.hlog")).unwrap().contains("Tag=list.ok"));
    assert!(run.folder.join("figures/requests.png").exists());
}

#[test]
fn sequential_rows_are_used_once_each_beside_other_requests() {
    let server = Server::start(None);
    let project = project(
        "client.data.ids = { file = 'ids.csv', order = 'sequential' }\n\
         client.http.a.request = 'GET /{{ ids.id }}'\nclient.http.b.request = 'GET /b'",
    );
    let rows: Vec<_> = (0..50).map(|id| id.to_string()).collect();
    fs::write(project.path().join("ids.csv"), format!("id\n{}", rows.join("\n"))).unwrap();
    run(&project, &server, &[]).got_only_200();
    let mut ids: Vec<usize> =
        server.take().iter().filter_map(|one| one.uri().path()[1..].parse().ok()).collect();
    ids.sort_unstable();
    assert!(ids.len() > 10 && ids.iter().copied().eq(0..ids.len()), "{ids:?}");
}

#[test]
fn a_response_that_a_rule_cannot_read_is_an_error_and_the_verdict_names_it() {
    let server = Server::start(None);
    let project =
        project("[client.http.a]\nrequest = 'GET /'\nresponses = [{ when = 'body.items | length == 0' }]");
    let run = project.run(&[&SHORT[..3], &["--url", &server.url]].concat());
    run.exits(1).shows("reasons", "too many requests failed, 50 of a with: the response was `200 OK: null`");
    assert_eq!(server.take().len(), 50);
}

pub(super) fn files_with(folder: &Path, text: &str) -> Vec<String> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let found = paths.flat_map(|path| match fs::read(&path) {
        Ok(bytes) => {
            Vec::from_iter(String::from_utf8_lossy(&bytes).contains(text).then(|| path.display().to_string()))
        }
        Err(_) => files_with(&path, text),
    });
    found.collect()
}

#[test]
fn secrets_are_sent_and_not_written_even_if_the_service_quotes_them() {
    let server = Server::start(None);
    let project = project(
        r#"
        [vars]
        token = ""
        [client.http.echo]
        request = "POST /echo?api_key=hush-1&t={{ vars.token }}"
        body = '{"password": "hush-3"}'
        [node]
        address = "127.0.0.1:1"
        faults.tell.inject = ["echo", "{{ vars.token }}"]
        "#,
    );
    let run = run(
        &project,
        &server,
        &["--set=vars.token=hush 2", "-H", "X-Api-Key: hush-4", "--fault=tell:n1@100ms"],
    );
    run.exits(0).shows("errors.example", "[redacted]");
    assert_eq!(files_with(&run.folder, "hush"), [""; 0]);
    let first = format!("{:?}", server.take()[0]);
    assert!(
        ["hush-1", "hush%202", "hush-3", "hush-4"].iter().all(|secret| first.contains(secret)),
        "{first}"
    );

    let copy = run.folder.join("scenario.toml");
    refuses(
        &project,
        &[copy.to_str().unwrap()],
        "vars.token: the environment variable VEIL_SECRET_TOKEN is not set",
    );
    let names = ["API_KEY", "TOKEN", "PASSWORD", "X_API_KEY"].map(|name| format!("VEIL_SECRET_{name}"));
    let variables = names.into_iter().zip(["hush-1", "hush 2", "hush-3", "hush-4"]);
    assert!(
        project.command(&["run", copy.to_str().unwrap()]).envs(variables).output().unwrap().status.success()
    );
    assert_eq!(format!("{:?}", server.take()[0]), first);
}

#[test]
fn a_marked_secret_is_in_no_file_and_other_values_are_only_in_the_scenario() {
    let server = Server::start(None);
    let project = project("[client.http.a]\nrequest = 'POST /'\nbody = 'pin=hush-1&note=unmarked'");
    let run = run(&project, &server, &["--secret=pin", "-H", "X-Tenant: unmarked"]);
    assert!(format!("{:?}", server.take()[0]).contains("pin=hush-1"));
    assert_eq!(files_with(&run.folder, "hush"), [""; 0]);
    let files = files_with(&run.folder, "unmarked");
    assert!(files.len() == 1 && files[0].ends_with("scenario.toml"), "{files:?}");
    assert!(files_with(&run.folder, "x-tenant").iter().any(|file| file.ends_with("report.html")));
}

#[test]
fn what_cannot_work_with_running_nodes_is_refused() {
    let project = Project::empty();
    let url = format!("--url=127.0.0.1:{}", test_support::ports::reserve());
    refuses(&project, &[&url], "cannot connect to 127.0.0.1:");
    refuses(&project, &[&url, "--fault=kill:n1@1s"], "needs nodes that the run starts");
    refuses(&project, &[&url, "--limit=memory < 1GB"], "are not measured");
    refuses(&project, &[&url, "--limit=view.p99 < 1s"], "the requests are get");
    refuses(&project, &["-H", "a: b"], "--url");
    fs::write(project.path().join("rules.toml"), "# Nothing was learned.\n").unwrap();
    refuses(&project, &[&url, "--rules=rules.toml"], "the file has no rule");
}

#[test]
fn the_example_logs_in_and_meets_its_limit_on_errors() {
    if !has(&["python3"]) {
        return;
    }
    let project = example("http-load");
    project
        .run(&[&SHORT[..], &["--set", "pass.limits=['failed == 0']"]].concat())
        .exits(0)
        .shows("statuses.operation", "search");
    let (code, printed) = project.output(&["try", "-v"]);
    assert!(code == 0 && printed.contains("POST /orders") && !printed.contains("correct horse"), "{printed}");
}
