//! Checks how valid files are read, and that the resolved file means the same.

mod bad_files;
mod extensions;
mod round_trip;
mod spellings;

use std::{fs, path::Path, time::Duration};

use super::*;
use crate::fault::{FaultKind, Kill, Pause};

const SECOND: Duration = Duration::from_secs(1);

/// A minimal scenario.
const LEAST: &str = "version = 1\n[load]\nstages = [{ for = \"10s\", rate = 100 }]\n";

fn parse(text: &str) -> Scenario {
    Scenario::parse(text, "a.toml").unwrap()
}

fn shipped(name: &str) -> Scenario {
    Scenario::load(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios").join(name)).unwrap()
}

#[test]
fn defaults_are_filled_in() {
    let scenario = parse(LEAST);
    let others: Vec<String> = OperationKind::NAMES[5..].iter().map(|name| format!("{name} = 0")).collect();
    assert_eq!(
        scenario.to_toml(),
        r#"version = 1
seed = 1

[cluster]
nodes = 3
driver = "process"
tls = true

[load]
clients = 256
generators = 1
from = "outside"
arrival = "poisson"
max_in_flight = 4096
timeout = "2s"
stages = [
    { for = "10s", rate = 100, warmup = false },
]
mix = { register = 5, seal = 10, discover = 20, view = 60, grant = 5, OTHERS }
images = "photos"

[pass]
history = ["no_lost_ack", "quota", "converged", "linearizable", "one_leader_a_term", "stale_reads", "refusals", "sessions", "inbox", "transfers", "stories"]
implied = ["every_stage", "recovered", "half_answered", "few_errors", "whole_history", "in_time"]
limits = [
]
"#
        .replace("OTHERS", &others.join(", "))
    );
}

#[test]
fn another_system_is_written_as_it_was_read() {
    for (cluster, system) in [
        ("system = 'etcd'", BuiltInServer::Etcd(EtcdSettings::DEFAULT)),
        (
            "system = 'etcd'\netcd = { heartbeat = '20ms', election = '100ms', read = 'serializable' }",
            BuiltInServer::Etcd(EtcdSettings {
                heartbeat: Duration::from_millis(20),
                election: Duration::from_millis(100),
                read: EtcdRead::Serializable,
            }),
        ),
        (
            "system = 'mariadb'\nmariadb = { update = 'read_then_write', flush = 'second' }",
            BuiltInServer::MariaDb(MariaDbSettings {
                update: MariaDbUpdate::ReadThenWrite,
                flush: MariaDbFlush::Second,
            }),
        ),
        ("system = 'galera'", BuiltInServer::Galera(GaleraSettings::DEFAULT)),
        (
            "system = 'galera'\ngalera = { suspect_timeout = '1500ms', sync_wait = false, flush = 'second' }",
            BuiltInServer::Galera(GaleraSettings {
                suspect_timeout: Duration::from_millis(1500),
                sync_wait: false,
                flush: MariaDbFlush::Second,
            }),
        ),
    ] {
        let scenario = parse(&format!("{LEAST}[cluster]\n{cluster}\n"));
        assert_eq!(scenario.cluster.system, System::BuiltIn(system));
        assert!(scenario.to_toml().contains("\ntls = false\n"));
        assert_eq!(parse(&scenario.to_toml()), scenario);
    }
}

#[test]
fn another_system_is_not_asked_for_what_it_lacks() {
    let message = |more: &str| {
        let text = LEAST.replace("[load]", "cluster.system = 'etcd'\n[load]") + more;
        Scenario::parse(&text, "a.toml").unwrap_err().to_string()
    };
    let groups = message("mix = { view = 1, group = 1 }");
    assert!(groups.contains("load.mix: group cannot be combined with system = \"etcd\""), "{groups}");
    let replaced = message("[[fault]]\nat = '1s'\ndo = 'replace'\nheal = '1s'");
    let expected = "replace needs nodes of Veil, or of your own system; expected one of kill, stop, restart, pause, \
                    throttle, disk_full, ignore, partition, halves, one_way, bridge, flapping, link";
    assert!(replaced.contains(expected), "{replaced}");
}

#[test]
fn the_kill_of_a_leader_is_read_as_written() {
    let scenario = shipped("leader-kill.toml");
    assert_eq!((scenario.seed, scenario.cluster.nodes), (42, 3));
    assert_eq!((scenario.load.clients, scenario.load.length()), (256, 45 * SECOND));
    assert_eq!(
        scenario.load.stages,
        [
            Stage { length: 5 * SECOND, rate_from: 100.0, rate_to: 100.0, warmup: true },
            Stage { length: 40 * SECOND, rate_from: 400.0, rate_to: 400.0, warmup: false },
        ]
    );
    assert_eq!(
        scenario.faults,
        [Fault {
            at: 15 * SECOND,
            spread: Duration::ZERO,
            when: When::Due,
            trigger: None,
            kind: Kill.into(),
            target: Target::Leader,
            heal: Some(8 * SECOND)
        }]
    );
    assert_eq!(scenario.pass.history, HistoryCheck::ALL);
    let meaning = scenario.pass.limits.iter();
    let meaning: Vec<_> = meaning.map(|l| (l.metric, l.comparison, l.value, l.window)).collect();
    let unavailable = Metric::Fault { index: None, figure: FailoverFigure::Unavailable };
    assert_eq!(
        meaning,
        [
            (unavailable, Comparison::AtMost, 1000.0, Window::Measured),
            (Metric::SuccessRate, Comparison::AtLeast, 0.99, Window::Measured),
            (Metric::Count(OutcomeKind::Shed), Comparison::Equal, 0.0, Window::Measured),
        ]
    );
}

#[test]
fn every_shipped_scenario_is_good_and_resolves_to_itself() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios");
    let inside = |folder: &Path| fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let files = inside(&folder).filter(|path| path.is_file()).chain(inside(&folder.join("mutants")));
    let mut seen = 0;
    for path in files {
        let scenario = Scenario::load(&path).unwrap();
        assert_eq!(parse(&scenario.to_toml()), scenario);
        let all = ScenarioText::open(&path).unwrap().experiment(&[]).unwrap();
        assert!(all.runs() > 0, "{path:?}");
        seen += 1;
    }
    assert!(seen >= 4);
    assert_eq!(shipped("leader-kill-5.toml").cluster.nodes, 5);
    assert_eq!(shipped("leader-pause.toml").faults[0].kind, Pause.into());
    assert_eq!(shipped("short.toml").load.length(), 12 * SECOND);
}

#[test]
fn repeated_faults_are_written_out_in_order_of_time() {
    let scenario = parse(
        r#"
version = 1
load.stages = [{ for = "60s", rate = 100 }]
[[fault]]
every = "15s"
between = ["20s", "50s"]
do = "pause"
target = "random"
heal = "5s"
[[fault]]
at = "30s"
do = "kill"
"#,
    );
    let faults: Vec<_> =
        scenario.faults.iter().map(|f| (f.at.as_secs(), f.kind.clone(), f.target.clone())).collect();
    assert_eq!(
        faults,
        [
            (20, Pause.into(), Target::Random),
            (30, Kill.into(), Target::Leader),
            (35, Pause.into(), Target::Random),
        ]
    );
    assert_eq!(scenario.faults[1].heal, None);
}

#[test]
fn what_may_be_injected_later_is_drawn_from_the_seed_and_stays_in_order() {
    let text = r#"
version = 1
load.stages = [{ for = "60s", rate = 100 }]
[[fault]]
every = "2s"
between = ["5s", "55s"]
spread = "2s"
when = "healthy"
do = "kill"
[[fault]]
at = "30s"
do = "pause"
target = "n1"
"#;
    let settled = |seed| {
        let scenario = Scenario { seed, ..parse(text) };
        assert_eq!(scenario.faults[0].spread, 2 * SECOND);
        scenario.settle().unwrap().faults
    };
    let faults = settled(1);
    assert_eq!(faults, settled(1));
    assert_ne!(faults, settled(2));
    assert!(faults.is_sorted_by_key(|fault| fault.at));
    let kills: Vec<_> = faults.iter().filter(|fault| fault.kind == Kill.into()).collect();
    assert_eq!(kills.len(), 25);
    for (due, kill) in (5..).step_by(2).zip(&kills) {
        assert!((due * SECOND..(due + 2) * SECOND).contains(&kill.at), "{kill:?} is not due at {due} s");
        assert_eq!((kill.spread, kill.when), (Duration::ZERO, When::Healthy));
    }
    let late: Duration = (5..).step_by(2).zip(&kills).map(|(due, kill)| kill.at - due * SECOND).sum();
    assert!((15 * SECOND..35 * SECOND).contains(&late), "of 25 s expected: {late:?}");
    assert!(faults.iter().any(|fault| fault.at == 30 * SECOND && fault.when == When::Due));
}

/// As long as the list of faults stays the same, a seed always gives the same schedule. So a seed is enough to report a
/// problem.
#[test]
fn golden_schedule_of_a_seed() {
    const FAULTS: &str =
        "kill stop restart pause throttle replace ignore partition halves one_way bridge flapping link";
    let faults = FAULTS.split(' ').map(|name| FaultKind::named(name).unwrap());
    let mut scenario = Scenario { seed: 2, ..shipped("chaos.toml") };
    scenario.chaos.as_mut().unwrap().faults = Some(faults.collect());
    let drawn = scenario.settle().unwrap().to_toml();
    let (_, faults) = drawn.split_at(drawn.find("[[fault]]").unwrap());
    let (faults, _) = faults.split_at(faults.find("[pass]").unwrap());
    assert_eq!(faults, include_str!("chaos_of_seed_2.toml"));
}

#[test]
fn quantiles_over_faults_are_read() {
    let meaning = |text| {
        let limit = Limit::parse(text, 3, Default::default()).unwrap();
        (limit.metric, limit.comparison, limit.value)
    };
    let faults = |figure, quantile| Metric::Faults { figure, quantile };
    for (text, metric, value) in [
        ("fault[*].downtime.p50 <= 25ms", faults(FailoverFigure::Unavailable, 0.5), 25.0),
        ("fault[*].elect.p99 <= 1s", faults(FailoverFigure::Elect, 0.99), 1000.0),
        ("fault[*].lost_work.max <= 7", faults(FailoverFigure::LostWork, 1.0), 7.0),
    ] {
        assert_eq!(meaning(text), (metric, Comparison::AtMost, value), "{text}");
    }
}

#[test]
fn a_slow_disk_is_read_as_written() {
    let scenario = parse(&format!("{LEAST}[cluster]\nslow_disk = {{ node = 2, sync = \"20ms\" }}\n"));
    assert_eq!(scenario.cluster.slow_disk(), Some(SlowDisk { node: 2, sync: Duration::from_millis(20) }));
    assert!(scenario.to_toml().contains("\nslow_disk = { node = 2, sync = \"20ms\" }\n"));
}

#[test]
fn a_policy_and_a_coordinator_are_written_only_if_they_are_not_the_default() {
    let scenario = |policy: &str| parse(&format!("{LEAST}[cluster]\npolicy = \"{policy}\"\n")).to_toml();
    assert!(scenario("two_choices").contains("\npolicy = \"two_choices\"\n"));
    let default = scenario("health");
    assert!(!default.contains("policy") && !default.contains("coordinator"), "{default}");
}

#[test]
fn a_coordinator_is_a_strategy_or_a_table_and_written_with_all_timeouts() {
    use veil_types::settings::{Detection, ElectionTiming};

    let coordinator = |value: &str| {
        let scenario = parse(&format!("{LEAST}[cluster]\ncoordinator = {value}\n"));
        assert_eq!(parse(&scenario.to_toml()), scenario);
        (scenario.cluster.veil().unwrap().coordinator, scenario.to_toml())
    };
    for strategy in Coordinator::STRATEGIES {
        let (read, _) = coordinator(&format!("\"{strategy}\""));
        assert_eq!(read, Coordinator { strategy, ..Coordinator::default() });
    }
    let (read, written) =
        coordinator("{ strategy = \"next_in_line\", detect = \"suspicion\", heartbeat = \"20ms\" }");
    let expected = Coordinator {
        strategy: "next_in_line",
        detect: Detection::Suspicion,
        timing: ElectionTiming { heartbeat: Duration::from_millis(20), ..ElectionTiming::default() },
    };
    assert_eq!(read, expected);
    let line = "\ncoordinator = { strategy = \"next_in_line\", detect = \"suspicion\", heartbeat = \"20ms\", \
                failure_timeout = \"3s\", answer_timeout = \"2s\" }\n";
    assert!(written.contains(line), "{written}");
}

#[test]
fn a_database_for_the_log_is_written_if_it_is_given() {
    let scenario = parse(&format!("{LEAST}[cluster]\nstore = \"mysql://root@127.0.0.1/veil\"\n"));
    assert_eq!(parse(&scenario.to_toml()), scenario);
    assert_eq!(scenario.cluster.store(), Some(&Database::Existing("mysql://root@127.0.0.1/veil".to_owned())));
    assert!(!parse(LEAST).to_toml().contains("store"));
}

#[test]
fn the_servers_of_a_database_that_the_run_starts_are_targets() {
    let read = |store: &str, kind: &str, target: &str| {
        let fault = format!("[[fault]]\nat = '0s'\ndo = '{kind}'\ntarget = '{target}'\n");
        Scenario::parse(&format!("{LEAST}[cluster]\nstore = '{store}'\n{fault}"), "test.toml")
    };
    let scenario = read("galera", "partition", "d3").unwrap();
    assert_eq!(scenario.faults[0].target, Member::Database(3).into());
    assert_eq!(parse(&scenario.to_toml()), scenario);
    for (store, kind, target, message) in [
        ("galera", "kill", "d4", "n1 to n3, d1 to d3"),
        ("mariadb", "kill", "d2", "n1 to n3, d1"),
        ("mariadb", "partition", "d1", "cannot be combined with partition"),
        ("galera", "replace", "d1", "cannot be combined with replace"),
        ("mysql://127.0.0.1/veil", "kill", "d1", "\"d1\" is unknown"),
    ] {
        let error = read(store, kind, target).unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn a_mix_that_is_given_leaves_out_what_it_does_not_name() {
    let scenario = parse(&format!("{LEAST}mix = {{ view = 3 }}\n"));
    assert_eq!(scenario.load.mix[&OperationKind::View.into()], 3);
    assert_eq!(scenario.load.mix[&OperationKind::Seal.into()], 0);
    assert_eq!(scenario.load.mix.len(), OperationKind::ALL.len());
}

#[test]
fn everything_is_a_mix_of_all_operations_and_is_written_out() {
    let scenario = parse(&format!("{LEAST}mix = \"everything\"\n"));
    let with_peers = [OperationKind::Fetch, OperationKind::Story, OperationKind::Thumbnail];
    let without_peers = |kind: &&OperationKind| !with_peers.contains(kind) && **kind != OperationKind::Album;
    assert!(
        OperationKind::ALL.iter().filter(without_peers).all(|kind| scenario.load.mix[&(*kind).into()] > 0)
    );
    assert_eq!(scenario.load.mix.values().sum::<u32>(), 100);
    assert!(scenario.to_toml().contains("\nmix = { register = 2, seal = 7, discover = 10, "));
}

#[test]
fn every_operation_has_a_row_on_the_page_about_scenarios() {
    let page = include_str!("../../../../../docs/reference/scenarios.md");
    for name in OperationKind::NAMES {
        let row = format!("| `{name}` |");
        assert!(page.lines().any(|line| line.starts_with(&row)), "{name} has no row");
    }
}

#[test]
fn folders_are_those_beside_the_scenario() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("mine.toml");
    fs::write(&path, format!("{LEAST}images = \"pictures\"\n")).unwrap();
    let scenario = Scenario::load(&path).unwrap();
    assert_eq!(scenario.load.images, Images::Folder(folder.path().join("pictures")));
    let host = r#"{ engine = "tcp://10.0.0.2:2376", certificates = "certs", address = "10.0.0.2" }"#;
    let cluster = format!("[cluster]\ndriver = \"hosts\"\nhosts = [{host}]\n");
    fs::write(&path, format!("{LEAST}{cluster}")).unwrap();
    let scenario = Scenario::load(&path).unwrap();
    assert_eq!(scenario.cluster.hosts[0].certificates, Some(folder.path().join("certs")));
}

#[test]
fn a_file_that_cannot_be_read_is_named() {
    let error = Scenario::load(Path::new("no/such.toml")).unwrap_err().to_string();
    assert!(error.starts_with("no/such.toml: cannot be read: "), "{error}");

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("long.toml");
    fs::write(&path, "#".repeat((4 << 20) + 1)).unwrap();
    let error = Scenario::load(&path).unwrap_err().to_string();
    assert!(error.ends_with("larger than the limit of 4194304 bytes"), "{error}");
}

#[test]
fn the_rate_at_a_time_is_that_of_its_stage() {
    let load =
        parse("version = 1\nload.stages = [{ for = \"2s\", rate = 10 }, { for = \"4s\", rate = [10, 30] }]")
            .load;
    let rates = [0, 1, 2, 4, 6].map(|second| load.rate_at(second * SECOND));
    assert_eq!(rates, [10.0, 10.0, 10.0, 20.0, 0.0]);
    assert_eq!(load.stages[1].operations(), 80.0);
    let (stage, into) = load.stage_at(3 * SECOND).unwrap();
    assert_eq!((stage, into), (&load.stages[1], SECOND));
    assert!(load.stage_at(6 * SECOND).is_none());
}
