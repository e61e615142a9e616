//! The examples `shop` and `checkout`, on stand-ins for their images.

use std::{fs, process::Command, sync::Mutex};

use serde_json::Value;

use super::{Project, containers::can_cut_containers, examples::example, has, has_fuse};

fn shop() -> Option<Project> {
    with_images("shop", &["/usr/lib/postgresql", "redis-server"])
}

fn with_images(name: &str, servers: &[&str]) -> Option<Project> {
    static BUILDING: Mutex<()> = Mutex::new(());
    if !has(&[servers, &["/usr/bin/pip3", "docker-compose"]].concat()) || !can_cut_containers() || !has_fuse()
    {
        return None;
    }
    let project = example(name);
    let _alone = BUILDING.lock();
    let built = Command::new("sh").arg(project.path().join("local-images.sh")).output().unwrap();
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
    fs::write(project.path().join(".env"), built.stdout).unwrap();
    fs::write(project.path().join("compose.override.yaml"), "networks: { default: { internal: true } }")
        .unwrap();
    Some(project)
}

/// Hunts, and returns the summary if the shop can run here.
#[track_caller]
fn hunt(options: &[&str], code: i32) -> Option<Value> {
    // Several shops at once starve a small machine, and their runs are undecided.
    let _alone = crate::ENGINE.blocking_write();
    let project = shop()?;
    let mut command = project.command(&["hunt", "scenario.toml", "--json", "--shrink-limit=0s"]);
    let output = command.args(options).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    Some(serde_json::from_slice(&output.stdout).unwrap())
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_hunt_finds_nothing_in_the_correct_shop() {
    let options = ["--time-limit=10m"];
    let Some(summary) = hunt(&options, 0) else { return };
    assert!(summary["hunt"]["faults"].as_object().unwrap().len() > 12, "{summary:#}");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_hunt_finds_the_orders_that_asynchronous_commits_lose() {
    let options = ["--time-limit=10m", "--set=vars.synchronous_commit=off"];
    let Some(summary) = hunt(&options, 1) else { return };
    assert!(summary["checks"].to_string().contains("lost ("), "{:#}", summary["reasons"]);
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_hunt_finds_the_pool_without_a_timeout() {
    let options = ["--time-limit=10m", "--set=vars.bug=pool-without-timeout"];
    let Some(summary) = hunt(&options, 1) else { return };
    assert!(summary["faults"].to_string().contains("drop_connections"), "{:#}", summary["faults"]);
    let trial = summary["hunt"]["findings"][0]["trial"].as_str().unwrap();
    // Every service has such a pool. Only the application's is behind requests.
    let symptom = if ["worker", "payments"].iter().any(|name| trial.contains(name)) {
        "every-order-has-an-invoice"
    } else {
        "keeps failing"
    };
    assert!(trial.starts_with("silent drop_connections"), "{trial}");
    assert!(summary["reasons"].to_string().contains(symptom), "{:#}", summary["reasons"]);
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn each_way_to_break_a_call_shows_its_bug() {
    let _shared = crate::ENGINE.blocking_read();
    let Some(project) = shop() else { return };
    let (charge, commit) = ("worker -> payments: POST /charges/*", "app -> db: COMMIT,previous=UPDATE items");
    for (bug, fault, check) in [
        ("blind-retry", format!("reset_call@0s,before_reply={commit}"), "stock"),
        ("timeout-as-success", format!("lose_call@0s+5s,before_call={charge}"), "every-invoice-is-paid"),
        ("outbox-cursor", format!("hold_call@0s+1500ms,before_call={commit}"), "every-order-has-an-invoice"),
        ("keys-in-memory", format!("kill@0s+1s,before_reply={charge}"), "no-order-is-charged-twice"),
        ("ack-on-shutdown", format!("stop:worker@0s+1s,before_call={charge}"), "every-order-has-an-invoice"),
        (
            "any-4xx-as-charged",
            format!("reject_call@0s,status=429,before_call={charge}"),
            "every-invoice-is-paid",
        ),
        ("check-then-insert", "duplicate_request@0s+2s,together=true".to_owned(), "stock"),
    ] {
        // In every fifth turn, the worker's jobs come from the outbox. Redis still has those, so a stop loses none.
        let trials = if bug == "ack-on-shutdown" { 10 } else { 1 };
        let (bug, fault) = (format!("--set=vars.bug={bug}"), format!("--fault={fault},after=steady"));
        let options = [vec!["--no-faults", bug.as_str()], vec![fault.as_str(); trials]].concat();
        project.run(&options).exits(1).has_property(check, "fail");
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn the_scenario_that_init_writes_for_the_shop_runs() {
    let _shared = crate::ENGINE.blocking_read();
    let Some(project) = shop() else { return };
    let (code, printed) = project.output(&["init", "compose", "--scenario=own.toml"]);
    assert!(code == 0 && printed.contains("GET /health at app:8080"), "{printed}");
    project.run_file("own.toml", &["--duration=3s", "--limit=failed == 0"]).exits(0);
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn checks_in_a_service_find_the_dead_consumer() {
    let _shared = crate::ENGINE.blocking_read();
    let Some(project) = shop() else { return };
    let history =
        "--set=check.history={ service = 'db', history = true, command = ['sh', '-c', 'grep -c add >&2'] }";
    // It holds once its first execution has been killed.
    let killed = "--set=check.killed={ service = 'redis', timeout = '5s', command = ['sh', '-c', \
        'read -r pid < /tmp/pid || { echo $$ > /tmp/pid; exec sleep 999; }; test ! -e /proc/$pid'] }";
    let run = project.run(&[
        "--set=vars.bug=dead-consumer",
        "--set=client.timeouts.convergence=10s",
        "--set=node.observe_calls=true",
        history,
        killed,
    ]);
    run.exits(1).has_property("every-order-has-an-invoice", "fail");
    run.has_property("killed", "pass").has_property("stock", "pass").has_property("history", "pass");
    let report = fs::read_to_string(run.folder.join("report.md")).unwrap();
    for text in
        ["# ❌ `db` was killed, and check", "`worker` has gone silent", " s  worker ", "| db | add | "]
    {
        assert!(report.contains(text), "no {text:?} in {report}");
    }
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_hunt_finds_the_bugs_at_a_grpc_reply_and_at_an_acknowledgement() {
    let _alone = crate::ENGINE.blocking_write();
    let Some(project) = with_images("checkout", &["/usr/sbin/nats-server"]) else { return };
    project.run(&[]).exits(0);
    for (bug, check, call) in [
        ("retry-with-new-key", "no-order-is-charged-twice", "gRPC checkout.Bank/Charge"),
        ("trust-the-broker", "no-order-is-rewarded-twice", "ACK ORDERS"),
    ] {
        let bug = format!("--set=vars.bug={bug}");
        let (code, printed) = project.output(&["hunt", "scenario.toml", "--time-limit=3m", &bug]);
        let smallest = printed.split_once("\nsmallest").map_or("", |(_, rest)| rest);
        assert!(code == 1 && printed.contains(check) && smallest.contains(call), "{printed}");
    }
}

/// As in the tutorial.
#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_learned_rule_and_a_probe_each_find_the_two_transactions() {
    let _alone = crate::ENGINE.blocking_write();
    let Some(project) = shop() else { return };
    let file = project.path().join("scenario.toml");
    fs::remove_file(&file).unwrap();
    assert_eq!(project.output(&["init", "compose", "compose.yaml"]).0, 0);
    let request = "[client.http.order]\nrequest = 'PUT /orders/{{ value }}'";
    fs::write(&file, format!("{}\n{request}", fs::read_to_string(&file).unwrap())).unwrap();
    let run =
        |arguments: &[&str]| project.command(arguments).env("BUG", "two-transactions").output().unwrap();
    let learned = run(&["learn", "scenario.toml"]);
    assert!(learned.status.success(), "{learned:?}");
    for (rules, signature) in [
        ("--rules=rules.toml", "wrong_answer/check/items-stock-adds-up"),
        ("--learn", "half_done/order/items"),
    ] {
        let output = run(&["hunt", "scenario.toml", rules, "--json", "--time-limit=7m", "--shrink-limit=0s"]);
        let summary: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        assert_eq!(summary["hunt"]["findings"][0]["signature"], signature, "{output:?}");
    }
}
