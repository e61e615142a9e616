use std::{collections::BTreeSet, time::Duration};

use clap::Parser;
use evaluation_analysis::verdict::Verdict;
use loadgen_scenario::{Fault, Inventory, Scenario, Target};

use super::{
    attempt::{Finding, Hit, Outcome},
    faults::{FaultArgs, is_survivable},
    plan::Settings,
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

/// What a hunt of three nodes makes of these further tables and options.
fn request(tables: &str, options: &str) -> Result<Request, String> {
    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: HuntArgs,
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    let system = "node = { command = ['n'], network = 'shared' }\nworkload.name = 'cas-register'\nclient.command = ['c']";
    std::fs::write(&file, format!("version = 1\n{system}\n{tables}")).unwrap();
    let line = Line::parse_from(
        ["hunt", file.path().to_str().unwrap()].into_iter().chain(options.split_whitespace()),
    );
    line.args.request().map_err(|error| error.to_string())
}

/// The outcome of a run in which all these faults took effect.
fn outcome(faults: &[Fault], signatures: &[&str]) -> Outcome {
    let members = Vec::from(["n1", "n2", "n3"].map(str::to_owned));
    let finding = |name: &&str| Finding {
        signature: name.to_string(),
        is_anomaly: *name == "lost",
        ..Finding::default()
    };
    Outcome {
        findings: signatures.iter().map(finding).collect(),
        effective: faults
            .iter()
            .map(|fault| Hit { kind: fault.kind.name().to_owned(), members: members.clone() })
            .collect(),
        injected_s: (0..faults.len()).map(|index| (index, 1.0)).collect(),
        is_fast: true,
        ..Outcome::default()
    }
}

fn faults(names: &str) -> Vec<Fault> {
    names.split(' ').map(|name| Fault::new(FaultKind::named(name).unwrap(), Target::All)).collect()
}

/// The runs of a hunt of a system that sustains 1,000 operations per second. `system` completes each outcome.
fn play(tables: &str, options: &str, system: impl Fn(&Scenario, &mut Outcome)) -> (Vec<Scenario>, Summary) {
    let Request { base, settings, accept, .. } = request(tables, options).unwrap();
    let mut left = settings.time_limit;
    let mut planner = planner(base, Settings { free_bytes: 16 << 30, ..settings });
    let (mut runs, mut summary) = (Vec::new(), Summary::default());
    summary.findings = Findings::new(accept);
    while !left.is_zero() {
        planner.steer(&summary.findings);
        let run = planner.next(left).unwrap().settle().unwrap();
        assert!(is_survivable(&run.faults), "{}", run.to_toml());
        let mut outcome = outcome(&run.faults, &[]);
        outcome.sustained = (1000.0 / run.load.stages[0].rate_to).min(1.0);
        outcome.operations = run.load.stages.iter().map(|stage| stage.operations() as u64).sum();
        system(&run, &mut outcome);
        planner.excuse(&run, &mut outcome);
        planner.learn(&run, Some(&outcome));
        summary.add(&outcome);
        summary.findings.add(&outcome, &run.faults, 0.0);
        left = left.saturating_sub(run.load.length());
        runs.push(run);
    }
    summary.growth = planner.leak.suspicion;
    (runs, summary)
}

#[test]
fn aged_runs_approach_the_capacity_and_grow_with_the_time_limit() {
    let [short, long] = ["--time-limit 3m", "--time-limit 30m"].map(|options| {
        let (runs, _) = play("", options, |_, _| {});
        assert!(runs.iter().all(|run| run.faults.iter().all(|fault| fault.at > pace::warmup(&run.load))));
        Vec::from_iter(runs.iter().map(|run| run.load.stages[0]).filter(|stage| stage.warmup))
    });
    let [short_age, long_age] =
        [&short, &long].map(|stages| stages.iter().map(|stage| stage.length).max().unwrap());
    assert!(long_age > 5 * short_age, "{short:?} {long:?}");
    assert!((900.0..1400.0).contains(&long.last().unwrap().rate_to), "{long:?}");
}

#[test]
fn a_backlog_from_aging_is_no_finding() {
    let (_, summary) = play("", "--time-limit 10m", |run, outcome| {
        let late = Finding { depends_on_load: true, ..Finding::default() };
        outcome.findings.extend((run.load.stages[0].rate_to > 300.0).then_some(late));
    });
    assert_eq!((summary.verdict().0, summary.undecided), (Verdict::Pass, 1));
}

#[test]
fn growth_is_followed_until_it_levels_off_or_exceeds_a_limit() {
    let verdict = |options, cache: f64| {
        let (_, summary) = play("", options, |run, outcome| {
            let operations = outcome.operations as f64;
            let bytes = 65536.0 * operations;
            let growth = leak::Growth { operations, bytes: Some((0.0, bytes)), text: String::new() };
            outcome.growth = (run.faults.is_empty() && bytes < cache).then_some(growth);
            let exceeds = bytes.min(cache) > 1.074e9 && run.faults.is_empty() && !run.pass.limits.is_empty();
            outcome.findings.extend(exceeds.then(|| Finding { takes_time: true, ..Finding::default() }));
        });
        summary.verdict().0
    };
    assert_eq!(verdict("--time-limit 10m --limit memory<1GiB", f64::MAX), Verdict::Fail);
    assert_eq!(verdict("--time-limit 10m", 5e8), Verdict::Pass);
    assert_eq!(verdict("--time-limit 10m", 1.1e9), Verdict::Pass);
    assert_eq!(verdict("--time-limit 10m", f64::MAX), Verdict::Inconclusive);
}

#[test]
fn options_hold_in_every_run_and_listed_variables_are_drawn() {
    let tables = "vars = { a = 0, b = 0 }\nhunt.vars = { a = [1, 2], b = [1, 2] }";
    let options =
        "--time-limit 10m --warmup 7s --rate 30 --mix read=1,write=3 --set workload.keys=5 --set vars.b=9";
    let mut drawn = BTreeSet::new();
    for Scenario { load, faults, cluster, .. } in play(tables, options, |_, _| {}).0 {
        let custom = cluster.custom.unwrap();
        assert!(load.stages[0].warmup && faults.iter().all(|fault| fault.at.as_secs() >= 7));
        assert!(load.stages.iter().all(|stage| stage.rate_to == 30.0));
        assert_eq!((load.mix.values().sum::<u32>(), custom.workload.keys), (4, 5));
        drawn.insert(["a", "b"].map(|name| custom.vars()[name].as_integer().unwrap()));
    }
    assert_eq!(Vec::from_iter(drawn), [[0, 9], [1, 9], [2, 9]]);
}

#[test]
fn wrong_settings_of_a_hunt_are_refused() {
    for (tables, options, expected) in [
        ("hunt.vars.a = [1]", "", "hunt.vars.a: is not in [vars]"),
        ("hunt.accept = [{ signature = 'a' }]", "", "reason: missing"),
        ("hunt.accept = [{ signature = 'a', reason = 'b', faults = ['kil'] }]", "", "is unknown"),
    ] {
        let error = request(tables, options).err().unwrap();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn options_that_a_hunt_cannot_honour_change_nothing() {
    let base = |options| request("", &format!("--seed 1 --limit memory<1GB {options}")).unwrap().base;
    assert_eq!(base("").pass.limits.len(), 1);
    for options in [
        "--no-faults",
        "--fault kill:n1@1s+1s",
        "--limit failed==0",
        "--prometheus 127.0.0.1:1",
        "--set pass.implied=['recovered']",
    ] {
        assert_eq!(base(options).to_toml(), base("").to_toml(), "{options}");
    }
}

#[test]
fn a_hunt_steers_away_from_what_it_has_found() {
    let cuts_power = |run: &Scenario| run.faults.iter().any(|fault| fault.kind.name() == "power_cut");
    let [usual, steered] = [false, true].map(|is_buggy| {
        let (runs, _) = play("", "--time-limit 40m", |run, outcome| {
            outcome.findings.extend((is_buggy && cuts_power(run)).then(Finding::default));
        });
        runs.iter().filter(|run| cuts_power(run)).count()
    });
    assert!(steered > 1 && 2 * steered < usual, "{steered} of {usual}");
}

#[test]
fn findings_are_grouped_and_an_accepted_one_hides_no_other() {
    let accept = "hunt.accept = [{ signature = 'torn', reason = 'by design', faults = ['power_cut'] }]";
    let mut findings = Findings::new(request(accept, "").unwrap().accept);
    let runs: [(_, &[_]); 5] = [
        ("power_cut pause", &["torn", "torn", "lost"]),
        ("kill", &["lost"]),
        ("kill", &["torn"]),
        ("partition", &["lost", "torn"]),
        ("power_cut", &["torn"]),
    ];
    let new =
        runs.map(|(names, found)| findings.add(&outcome(&faults(names), found), &faults(names), 0.0).len());
    assert_eq!(new, [1, 0, 1, 1, 0]);
    let listed = findings.all.iter().map(|entry| (&*entry.signature, entry.runs, entry.accepted.is_some()));
    assert_eq!(
        Vec::from_iter(listed),
        [("torn", 2, true), ("lost", 2, false), ("torn", 2, false), ("lost", 1, false)]
    );
}

#[test]
fn a_hunt_that_missed_most_types_says_how_long_it_needs() {
    let kinds = Vec::from_iter(faults("kill pause stop partition").into_iter().map(|fault| fault.kind));
    let mut summary = Summary::default();
    (summary.seconds, summary.coverage) =
        (60.0, Coverage::new(&Inventory::new(&custom(3, "").cluster), &kinds));
    summary.add(&outcome(&faults("kill"), &[]));
    assert_eq!(
        summary.verdict().1.unwrap(),
        "only 1 of 4 types of faults took effect; raise --time-limit to about 4m"
    );
    summary.add(&outcome(&faults("pause"), &[]));
    assert_eq!(summary.verdict().0, Verdict::Pass);
}

#[test]
fn a_rarer_finding_takes_more_runs_to_be_called_fixed() {
    let needed =
        [(10, 10), (5, 10), (2, 10), (0, 0), (0, 10)].map(|(failed, runs)| replay::needed(failed, runs));
    assert_eq!(needed, [5, 6, 18, 19, 209]);
}

#[test]
fn every_type_is_tried_within_a_few_minutes() {
    let (runs, _) = play("", "--time-limit 6m", |_, _| {});
    let (kinds, _) = FaultArgs::default().choose(&Inventory::new(&runs[0].cluster)).unwrap();
    let tried = BTreeSet::from_iter(runs.iter().flat_map(|run| &run.faults).map(|fault| fault.kind.name()));
    assert_eq!(tried, kinds.iter().map(|kind| kind.name()).collect());
}

#[test]
fn one_run_only_drops_all_connections_silently_and_those_of_veils_clients_too() {
    for (base, includes_clients) in [(parse(""), true), (custom(3, ""), false)] {
        let silent = loadgen_scenario::fault::DropConnections { reset: false, includes_clients };
        assert!(draw(base, Settings::default()).iter().any(|drawn| {
            matches!(&drawn.faults[..], [only] if only.target == Target::All && only.kind.downcast() == Some(&silent))
        }));
    }
}
