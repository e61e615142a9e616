//! Tests the live view with a run whose data is known.

use std::time::Duration;

use loadgen_record::{Event, EventKind, NodeSample, interval::Interval};
use loadgen_scenario::{OperationKind, OutcomeKind, Scenario};
use loadgen_workload::generator::Counts;
use ratatui::{Terminal, backend::TestBackend};
use veil_types::Member;
use veil_wire::client::Leadership;

use super::*;

const SCENARIO: &str = r#"version = 1
[load]
arrival = "constant"
stages = [{ for = "2s", rate = 50, warmup = true }, { for = "18s", rate = 100 }]
[[fault]]
at = "5s"
do = "kill"
target = "leader"
heal = "3s"
[[fault]]
at = "15s"
do = "pause"
target = "random"
heal = "1s"
[pass]
limits = ["#;

fn scenario(limits: &str) -> Scenario {
    Scenario::parse(&format!("{SCENARIO}{limits}]"), "test").unwrap()
}

fn event(event: EventKind, completed_s: f64) -> Event {
    let detail = "kill".to_owned();
    Event { event, fault: Some(0), node: 1, term: None, invoked_s: completed_s, completed_s, detail }
}

fn node(node: u64, at_s: f64) -> NodeSample {
    NodeSample {
        at_s,
        node,
        cpu_percent: 34.6,
        memory_bytes: 64_000_000,
        health_score: 0.125,
        tasks_active: 0,
        tasks_queued: 0,
        term: 3,
        leader: Some(2),
        applied: 9,
        seal_threads: Some(2),
        seal_latency_ms: Some(0.5),
        elections_won: None,
        election_messages: None,
        election_bytes: None,
        machine_cpu_percent: None,
        machine_memory_percent: None,
        connections: None,
        answer_ms: None,
    }
}

/// Views that were answered after these times in milliseconds, and `lost` ones that were not answered.
fn views(answered_ms: &[u64], lost: u64) -> Interval {
    let mut interval = Interval::default();
    for ms in answered_ms {
        interval.end(OperationKind::View.into(), OutcomeKind::Ok, true, ms * 1_000_000);
    }
    for _ in 0..lost {
        interval.end(OperationKind::View.into(), OutcomeKind::Unknown, true, 2_000_000_000);
    }
    if lost > 0 {
        interval.errors.count("view: a node did not answer in time".to_owned(), lost);
    }
    interval
}

/// n1 was killed at 5 s, and now it is 7.2 s.
fn killed() -> Model {
    let mut model = Model::new("leader-kill", &scenario(""));
    for second in 0..7 {
        let lost = if second == 5 { 12 } else { 0 };
        let interval = views(&[1, 2, 3, 40 + second], lost);
        let at = Duration::from_millis(second * 1_000 + 500);
        model.observe(Observation { at, interval, ..Observation::default() });
    }
    let leader = Member { id: 2, client: String::new(), cluster: String::new() };
    model.observe(Observation {
        at: Duration::from_millis(7_200),
        counts: Counts::new(3, [28, 0, 12, 0]),
        nodes: vec![node(1, 4.0), node(2, 7.0), node(3, 7.0)],
        leadership: Leadership { term: 3, leader: Some(leader) },
        faults: vec![event(EventKind::Fault, 5.003)],
        ..Observation::default()
    });
    model
}

fn drawn(model: &Model, width: u16, height: u16) -> String {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| model.draw(frame)).unwrap();
    let lines = terminal.backend().to_string();
    lines.lines().map(|line| line.trim_matches('"').trim_end().to_owned() + "\n").collect()
}

#[test]
fn sixty_columns_show_everything() {
    let screen = drawn(&killed(), 60, 24);
    for message in [
        "leader-kill",
        "load 7 s of 20 s at 100/s",
        "throughput       4/s",
        "p50           2.0 ms",
        "p99            46 ms",
        "28 ok, 0 failed, 12 unknown, 0 shed, 3 in flight",
        "n1   no answer for 3 s                        kill",
        "n2   leader        3    0.12   35 %    64 MB",
        "n3   follower      3",
        "5.003 s  kill n1",
        "next: pause of random in 8 s",
        "     12  view: a node did not answer in time",
    ] {
        assert!(screen.contains(message), "{message:?} is missing:\n{screen}");
    }
}

#[test]
fn a_wide_terminal_has_nodes_beside_the_rates_and_a_small_one_loses_the_end() {
    let model = killed();
    let wide = drawn(&model, 120, 14);
    let row = wide.lines().find(|line| line.contains("p99")).unwrap();
    assert!(row.contains("n2   leader"), "{wide}");
    assert!(wide.contains("view: a node did not answer") && wide.contains("next: pause"), "{wide}");
    for (width, height) in [(60, 5), (10, 3), (1, 1)] {
        drawn(&model, width, height);
    }
}

#[test]
fn an_application_is_shown_under_its_own_names_and_without_the_columns_of_raft() {
    let text = "version = 1
        node = { compose = 'compose.yaml', services = ['app'], ports.http = 80 }
        client.http = { search.request = 'GET /s', buy.request = 'GET /b' }
        load.stages = [{ for = '9s', rate = 5 }]
        pass.limits = ['buy.p99 < 1s']";
    let mut model = Model::new("shop", &Scenario::parse(text, "test").unwrap());
    assert!(!drawn(&model, 120, 24).contains("memory"));
    let mut interval = Interval::default();
    model.names.own().for_each(|(kind, _)| interval.end(kind, OutcomeKind::Ok, true, 2_000_000));
    let (nodes, faults) = (vec![NodeSample { term: 0, ..node(1, 0.0) }], vec![event(EventKind::Fault, 0.0)]);
    model.observe(Observation { interval, nodes, faults, ..Observation::default() });
    let screen = drawn(&model, 120, 24);
    let table = "search   1       0  2.0 ms  2.0 ms\nbuy      1       0  2.0 ms  2.0 ms  p99 < 1s\n";
    assert!(
        ["app     35 %    64 MB  kill", "kill app", table].iter().all(|part| screen.contains(part)),
        "{screen}"
    );
    assert!(!["n1", "leader", "term"].iter().any(|part| screen.contains(part)), "{screen}");
}

#[test]
fn a_healed_fault_affects_nobody_and_the_end_has_no_next_one() {
    let mut model = killed();
    assert_eq!(model.active(1), ["kill"]);
    let faults = vec![event(EventKind::Heal, 8.0), Event { fault: Some(1), ..event(EventKind::Fault, 15.0) }];
    model.observe(Observation { at: Duration::from_secs(16), faults, ..Observation::default() });
    assert_eq!((model.active(1).len(), model.next_fault()), (1, None));
}

#[test]
fn a_line_tells_the_last_second() {
    let message = "load 7 s of 20 s at 100/s: 4/s ok, p50 2.0 ms, p99 46 ms; 3 in flight, 12 errors so \
                far; n2 leads term 3";
    assert_eq!(killed().line(), message);
    let silent = Model::new("leader-kill", &scenario("")).line();
    assert!(silent.contains("0/s ok, p50 -, p99 -;"), "{silent}");
}

#[test]
fn metrics_count_what_has_ended() {
    let metrics = killed().metrics().unwrap();
    for line in [
        "loadgen_operations_total{operation=\"view\",outcome=\"ok\"} 28",
        "loadgen_operations_total{operation=\"view\",outcome=\"unknown\"} 12",
        "loadgen_operation_duration_seconds_bucket{le=\"0.005\",operation=\"view\"} 21",
        "loadgen_operation_duration_seconds_bucket{le=\"+Inf\",operation=\"view\"} 28",
        "loadgen_in_flight 3.0",
        "loadgen_scheduled_rate 100.0",
        "loadgen_nodes_with_faults 1.0",
        "# EOF",
    ] {
        assert!(metrics.lines().any(|told| told == line), "{line} is missing:\n{metrics}");
    }
}

/// The dashboard in `docker/` shows the metrics of load and cluster together.
#[test]
fn the_dashboard_asks_for_metrics_that_there_are() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docker/grafana-dashboard.json");
    let (dashboard, metrics) = (std::fs::read_to_string(path).unwrap(), killed().metrics().unwrap());
    let words = dashboard.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let asked: Vec<&str> = words.filter(|word| word.starts_with("loadgen_")).collect();
    assert!(asked.len() > 3, "{asked:?}");
    for metric in asked {
        let is_it = |line: &str| line.split(['{', ' ']).next() == Some(metric);
        assert!(metrics.lines().any(is_it), "no metric {metric}");
    }
}

#[test]
fn a_limit_is_given_up_when_nothing_can_save_it() {
    // 1800 operations are measured, of which about 60 % are views.
    let slow = |count| views(&vec![60; count], 0);
    for (limit, holds, broken) in [
        ("p99 < 50ms", slow(18), slow(19)),
        ("view.max < 50ms", slow(0), slow(1)),
        ("view.p50 < 50ms", slow(400), slow(700)),
        ("unknown == 0", slow(9), views(&[], 1)),
        ("unknown <= 3", views(&[], 3), views(&[], 4)),
        ("success_rate >= 0.99", views(&[], 18), views(&[], 19)),
        ("ok > 1790", views(&[], 9), views(&[], 10)),
        // Only known at the end.
        ("fault[*].downtime < 1ms", slow(0), Interval::default()),
    ] {
        let scenario = scenario(&format!("{limit:?}"));
        let outlook = Outlook::of(&scenario);
        let after = |interval| {
            let mut model = Model::new("test", &scenario);
            model.observe(Observation { interval, ..Observation::default() });
            outlook.broken(&model).map(|limit| limit.text.clone())
        };
        assert_eq!(after(holds), None, "{limit}");
        let is_seen = !limit.starts_with("fault");
        assert_eq!(after(broken).as_deref(), is_seen.then_some(limit));
    }
}

#[test]
fn a_slow_step_of_a_story_ends_no_run() {
    // All operations are due as steps of stories, and none as a view.
    let text = format!("{SCENARIO}'view.p99 < 50ms']").replace("[load]", "[load]\nmix = { story = 1 }");
    let scenario = Scenario::parse(&text, "test").unwrap();
    let mut model = Model::new("test", &scenario);
    model.observe(Observation { interval: views(&[60], 0), ..Observation::default() });
    assert_eq!(Outlook::of(&scenario).broken(&model), None);
}

#[test]
fn a_load_generator_that_was_late_itself_breaks_no_limit() {
    let scenario = scenario("'max < 50ms'");
    let mut interval = views(&[60], 0);
    interval.late.add(20_000_000);
    let mut model = Model::new("test", &scenario);
    model.observe(Observation { interval, ..Observation::default() });
    assert_eq!(Outlook::of(&scenario).broken(&model), None);
}
