use std::collections::BTreeSet;

use loadgen_scenario::{Inventory, Target};

use super::{
    attempt::{Hit, Outcome},
    faults::is_survivable,
    *,
};

const HOUR: Duration = Duration::from_secs(3600);

fn parse(tables: &str) -> Scenario {
    let text =
        format!("version = 1\nload.stages = [{{ for = '9s', rate = 50 }}]\npass.implied = []\n{tables}");
    Scenario::parse(&text, "a.toml").unwrap()
}

fn custom(nodes: u32, client: &str) -> Scenario {
    parse(&format!(
        "cluster.nodes = {nodes}\nnode.command = ['n']\nworkload.name = 'cas-register'\n[client]\ncommand = ['c']\n{client}"
    ))
}

fn planner(base: Scenario, settings: Settings) -> Planner {
    let inventory = Inventory::new(&base.cluster);
    let (kinds, _) = FaultArgs::default().choose(&inventory).unwrap();
    Planner::new(base, inventory, kinds, settings)
}

fn draw(base: Scenario, settings: Settings) -> Vec<Scenario> {
    let mut planner = planner(base, settings);
    (0..60).map(|_| planner.next(HOUR).unwrap().settle().unwrap()).collect()
}

#[test]
fn every_cluster_gets_valid_schedules_that_can_be_replayed() {
    let built_in = [
        "",
        "cluster.driver = 'simulated'",
        "cluster.system = 'etcd'\nload.mix = { view = 1 }",
        "cluster.workers = 1",
    ];
    let own = [1, 2, 3, 5].into_iter().flat_map(|nodes| [custom(nodes, ""), custom(nodes, "status = true")]);
    for drawn in own.chain(built_in.map(parse)).flat_map(|base| draw(base, Settings::default())) {
        assert!(is_survivable(&drawn.faults), "{}", drawn.to_toml());
        let is_alone = drawn.cluster.nodes == 1;
        assert!(!is_alone || drawn.faults.iter().all(|fault| fault.kind.name() != "partition"));
        assert_eq!(Scenario::parse(&drawn.to_toml(), "b.toml").unwrap(), drawn);
    }
}

#[test]
fn nothing_is_tried_that_the_scenario_does_not_promise() {
    let base = custom(3, "status = true\nroute = 'leader'\ntimeouts.convergence = '1h'");
    let mut kinds = BTreeSet::new();
    for drawn in draw(base, Settings { one_node: true, ..Settings::default() }) {
        let client = drawn.cluster.custom.unwrap().client;
        assert_eq!((client.route, client.timeouts.convergence), (Route::Leader, HOUR));
        assert!(
            drawn.faults.iter().all(|fault| fault.target.count(3) == 1 && fault.target != Target::Others)
        );
        kinds.extend(drawn.faults.iter().map(|fault| fault.kind.name()));
    }
    assert!(kinds.len() > 12 && !kinds.contains("bit_rot") && !kinds.contains("replace"), "{kinds:?}");
}

#[test]
fn the_power_never_fails_after_a_restart_from_a_failed_sync() {
    let survives = |error: &str, cut: &str| {
        let faults = format!("fault = [{{ at = '1s', do = 'disk_error'{error} }}, {{ at = '3s', {cut} }}]");
        is_survivable(&parse(&faults).faults)
    };
    assert!(survives("", "do = 'power_cut', after = 'injection', target = 'same'"));
    assert!(survives(", heal = '1s'", "do = 'kill'"));
    assert!(!survives(", heal = '1s'", "do = 'power_cut', after = 'injection', target = 'same'"));
    assert!(!survives("", "do = 'power_cut', target = 'random'"));
}

#[test]
fn a_run_that_ends_in_an_outage_is_repeated_once_with_time_to_recover() {
    let mut planner = planner(parse(""), Settings::default());
    let stuck = Outcome { outage_s: 30.0, ..Outcome::default() };
    let first = planner.next(HOUR).unwrap();
    planner.learn(&first, Some(&stuck));
    let second = planner.next(HOUR).unwrap();
    assert_eq!(second.faults, first.faults);
    assert_eq!(second.load.length(), first.load.length() + pace::MIN_PATIENCE);
    planner.learn(&second, Some(&stuck));
    assert_ne!(planner.next(HOUR).unwrap().faults, first.faults);
}

#[test]
fn nodes_are_isolated_if_a_control_run_passes() {
    let clean = Outcome::default();
    let broken = Outcome { undecided: Some("no write succeeded".to_owned()), ..Outcome::default() };
    for (control, works) in [(Some(&Outcome::default()), true), (Some(&broken), false), (None, false)] {
        let mut planner = planner(custom(3, ""), Settings::default());
        let isolated = [Some(&clean), control, Some(&clean), None].map(|outcome| {
            let drawn = planner.next(HOUR).unwrap();
            assert_eq!(planner.isolation.is_control(&drawn), drawn.faults.is_empty());
            planner.learn(&drawn, outcome);
            drawn.cluster.custom.unwrap().node.is_isolated()
        });
        assert_eq!(isolated, [false, true, works, works]);
    }
}

#[test]
fn a_pass_needs_half_of_the_runs_to_be_decided() {
    let mut summary = Summary::default();
    assert_eq!(summary.verdict().0, Verdict::Inconclusive);
    summary.add(&Outcome { undecided: Some("the checker gave up".to_owned()), ..Outcome::default() });
    assert_eq!(summary.verdict().0, Verdict::Inconclusive);
    summary.add(&Outcome {
        effective: vec![Hit { kind: "kill".to_owned(), ..Hit::default() }],
        ..Outcome::default()
    });
    assert_eq!(summary.verdict().0, Verdict::Pass);
    assert!(summary.to_string().contains("the checker gave up"));
}

#[test]
fn every_service_of_an_application_gets_every_type_of_fault() {
    let base = parse(
        "node = { compose = 'c.yaml', services = ['app'], ports.client = 80 }\nworkload.name = 'set'\nclient.command = ['c']",
    );
    let services = Vec::from_iter((loadgen_record::FIRST_SERVICE..).zip(["db", "worker"].map(str::to_owned)));
    let inventory = Inventory::new(&base.cluster).with_services(&services, &[]).unwrap();
    let (kinds, _) = FaultArgs::default().choose(&inventory).unwrap();
    let mut summary = Summary::default();
    summary.coverage = Coverage::new(&inventory, &kinds);
    let hit = |kind: &str, member| Hit { kind: kind.to_owned(), members: vec![member] };
    summary.add(&Outcome { effective: vec![hit("kill", "n1".to_owned())], ..Outcome::default() });
    assert!(summary.verdict().1.unwrap().starts_with("no fault took effect on db, worker"));

    let mut planner = Planner::new(base, inventory, kinds, Settings::default());
    for drawn in (0..14).map(|_| planner.next(HOUR).unwrap()) {
        assert!(is_survivable(&drawn.faults), "{}", drawn.to_toml());
        let effective =
            drawn.faults.iter().map(|fault| hit(fault.kind.name(), fault.target.to_string())).collect();
        summary.add(&Outcome { effective, ..Outcome::default() });
    }
    assert_eq!(summary.verdict().0, Verdict::Pass);
    let table = summary.coverage.table();
    assert!(table.len() > 15 && table.iter().all(|row| !row.contains(" 0")), "{table:#?}");
}

#[test]
fn only_lasting_cpu_pressure_explains_an_outage() {
    let metric = loadgen_record::MachineMetric::CpuPressurePercent;
    let machine = [(0.0, 60.0), (10.0, 99.0), (20.0, 94.0)]
        .map(|(from_s, value)| loadgen_record::MachineSample { from_s, to_s: from_s + 10.0, metric, value });
    let is_starved = [0.0..30.0, 10.0..30.0, 40.0..50.0].map(|span_s| attempt::is_starved(&machine, span_s));
    assert_eq!(is_starved, [false, true, false]);
}
