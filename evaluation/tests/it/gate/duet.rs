//! Whether base and head run at once, and what becomes of the result.

use std::net::TcpListener;

use loadgen_record::{Manifest, file};

use super::*;

const COMPARE: &str = "regress --base main --head HEAD perf/load.toml --at-most 1";

/// Compares two versions that both execute this line of Python for each request.
fn with_line(project: &Project, line: &str) -> Value {
    let build =
        format!("sed \"s|^        time.sleep|        {line}; time.sleep|\" ../service.py > ../built.py");
    fs::write(project.path("shop/perf/build.sh"), build).unwrap();
    project.json(COMPARE)
}

#[test]
fn copies_that_share_nothing_get_their_load_at_once() {
    let project = Project::new();
    let result = with_line(&project, "open(__file__ + '.log', 'a').close()");
    assert_eq!((&result["at_once"], &result["pairs"]), (&true.into(), &2.into()), "{result:#}");
    for pair in 0..2 {
        let [base, head] = ["base", "head"].map(|side| {
            let run = project.path("shop").join(result[side]["runs"][pair]["path"].as_str().unwrap());
            humantime::parse_rfc3339(&Manifest::read(&run.join(file::MANIFEST)).unwrap().load_began.unwrap())
                .unwrap()
        });
        // Half a period is 8.3 ms, and each time is cut to milliseconds.
        let apart = base.max(head).duration_since(base.min(head)).unwrap();
        assert!((6..=11).contains(&apart.as_millis()), "{apart:?}");
    }

    let table = String::from_utf8(project.run("history reports").stdout).unwrap();
    let table = project.path("shop").join(table.trim());
    assert_eq!(String::from_utf8(project.run("history reports").stdout).unwrap().lines().count(), 1);
    let text = fs::read_to_string(&table).unwrap();
    let commits = Vec::from_iter(text.lines().skip(1).map(|row| row.split(',').nth(2).unwrap()));
    assert_eq!(commits, [project.git("rev-parse main"), project.git("rev-parse HEAD")]);
    let points =
        fs::read_to_string(project.path("shop/reports/figures").join(table.file_name().unwrap())).unwrap();
    assert_eq!(points.matches("list_orders.p50 (ms),median,").count(), 2, "{points}");
}

#[test]
fn copies_that_write_one_file_alternate() {
    let project = Project::new();
    let file = project.path("orders.db");
    let result = with_line(&project, &format!("database = open('{}', 'a')", file.display()));
    assert_eq!(result["at_once"], false);
    let note = format!("base and head ran alternately, because both use {}", file.display());
    assert_eq!(result["notes"][0], note);
}

#[test]
fn copies_that_call_one_server_alternate() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap();
    std::thread::spawn(move || server.incoming().for_each(drop));
    let line =
        format!("import socket; database = socket.create_connection(('127.0.0.1', {}))", address.port());
    let result = with_line(&Project::new(), &line);
    assert_eq!(result["notes"][0], format!("base and head ran alternately, because both use {address}"));
}

#[test]
fn a_crash_that_only_the_other_copy_causes_is_no_regression() {
    let project = Project::new();
    // No sample shows a name in Linux's abstract namespace.
    let hook = "import os, socket\nheld = socket.socket(socket.AF_UNIX)\ntry: held.bind('\\0' + __file__)\nexcept OSError: os._exit(1)";
    fs::write(project.path("hook.py"), hook).unwrap();
    let result = with_line(
        &project,
        &format!(
            "sys.path.append('{}'); sys.seen = getattr(sys, 'seen', 0) + 1; sys.seen > 9 and __import__('hook')",
            project.0.path().display()
        ),
    );
    assert_eq!(result["verdict"], "inconclusive", "{result:#}");
    assert_eq!(
        result["notes"][0],
        "base and head ran alternately, because a check failed while they ran beside each other"
    );
}
