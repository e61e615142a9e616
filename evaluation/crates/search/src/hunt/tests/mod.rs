//! Whole searches against a pretended system, without a process or a clock.

mod calls;
mod order;
mod verdicts;

use std::{collections::BTreeSet, time::Duration};

use clap::Parser;
use evaluation_analysis::verdict::Verdict;
use loadgen_cluster::compose::{MissingPart, Part};
use loadgen_record::{
    MemberKind, calls::CallCount, file_operations::FileOperationCount, trials::TrialRecord,
};
use loadgen_run::search::{Members, Status};
use loadgen_scenario::{After, Fault, Inventory, Scenario, Target, client::Route, fault::DropConnections};

use crate::hunt::{
    args::{HuntArgs, Request},
    faults::FaultArgs,
    growth::Growth,
    outcome::{Finding, Hit, Outcome},
    plan::{peak_rate, warmup},
    replay,
    search::Search,
    summary::Summary,
    trial::{self, is_survivable, longest},
};

const STORE: &str =
    "node = { command = ['n'], network = 'shared' }\nworkload.name = 'cas-register'\nclient.command = ['c']";
const APPLICATION: &str = "node = { compose = 'c.yaml', services = ['app', 'app'], ports.client = 80 }\n\
    client.http.order.request = 'POST /orders/{{ key }}'\nload.stages = [{ for = '9s', rate = 20 }]";

/// A fault with the numbers of its nodes.
fn describe(fault: &Fault) -> String {
    static PLAIN: std::sync::LazyLock<Scenario> = std::sync::LazyLock::new(|| {
        Scenario::parse("version = 1\nload.stages = [{ for = '9s', rate = 1 }]", "test").unwrap()
    });
    trial::describe(fault, &PLAIN.cluster)
}

fn request(tables: &str, options: &str) -> Result<(Request, FaultArgs), String> {
    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: HuntArgs,
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("version = 1\n{tables}")).unwrap();
    let line = Line::parse_from(
        ["hunt", file.path().to_str().unwrap()].into_iter().chain(options.split_whitespace()),
    );
    Ok((line.args.request().map_err(|error| error.to_string())?, line.args.faults))
}

/// A steady system. In a project, only `db` has a volume, and the job `seed` ends after 2 s.
fn status(trial: TrialRecord) -> Status {
    let services =
        Vec::from_iter(MemberKind::Service.numbers().zip(["db", "worker", "seed"].map(str::to_owned)));
    let mut missing = Vec::from(
        [1, 2, MemberKind::Service.number(1), MemberKind::Service.number(2)]
            .map(|member| (member, Part::Volume)),
    );
    missing.extend((trial.ended_s > 2.0).then_some((MemberKind::Service.number(2), Part::Process)));
    let missing = missing
        .into_iter()
        .map(|(member, part)| MissingPart { member, part, reason: String::new() })
        .collect();
    let files = [("write", 200.0), ("rename", 0.5)].map(|(operation, per_second)| FileOperationCount {
        member: "db".into(),
        operation: operation.into(),
        files: "*.db".into(),
        count: (per_second * trial.ended_s) as u64,
    });
    Status { trial, members: Members { services, missing }, files: files.into(), ..Status::default() }
}

/// The runs of a hunt of a system that sustains 1,000 operations per second. `system` may spoil the outcome at the start
/// and after each trial, which ends the run.
fn play(tables: &str, options: &str, system: impl Fn(&Scenario, &mut Outcome)) -> (Vec<Scenario>, Summary) {
    play_with(tables, options, |_| Vec::new(), system)
}

/// The same for a system that has made these calls after these faults.
fn play_with(
    tables: &str,
    options: &str,
    calls: impl Fn(&[Fault]) -> Vec<CallCount>,
    system: impl Fn(&Scenario, &mut Outcome),
) -> (Vec<Scenario>, Summary) {
    let (mut request, faults) = request(tables, options).unwrap();
    request.settings.free_bytes = 16 << 30;
    let inventory = Inventory::new(&request.base.cluster);
    let nodes = Vec::from_iter(inventory.members().iter().map(|info| info.member.to_string()));
    let (mut search, mut runs) = (Search::new(request, faults, inventory).unwrap(), Vec::new());
    while !search.left().is_zero() || search.planner.queue.iter().any(|(purpose, _)| purpose.is_follow_up()) {
        let mut run = search.planner.next_run().unwrap();
        Scenario::parse(&search.planner.provisions(&run).to_toml(), "a.toml").unwrap().settle().unwrap();
        run.start = Duration::from_secs(1);
        let (began_s, load) = (search.summary.seconds + 1.0, run.plan.scenario.load.clone());
        let sustained = if load.stages[0].warmup { (1000.0 / load.stages[0].rate_to).min(1.0) } else { 0.0 };
        let mut outcome =
            Outcome { sustained, is_fast: true, load_s: load.length().as_secs_f64(), ..Outcome::default() };
        let mut record = TrialRecord::default();
        outcome.trials.push(record.clone());
        loop {
            outcome.operations = (outcome.load_s * peak_rate(&load)) as u64;
            search.summary.seconds = began_s + outcome.load_s;
            system(&run.scenario(), &mut outcome);
            if !outcome.is_clean() {
                break;
            }
            let recent = |row: CallCount| {
                let is_recent = row.last_fault.is_none_or(|number| record.fault_numbers().contains(&number));
                CallCount { last_s: if is_recent { record.ended_s } else { 0.0 }, ..row }
            };
            let status = Status {
                calls: calls(&run.faults).into_iter().map(recent).collect(),
                elapsed_s: if run.faults.is_empty() { 0.0 } else { outcome.load_s },
                has_last_rules: tables.contains("eventually_"),
                ..status(record.clone())
            };
            let Some(trial) = search.next_trial(&mut run, &status).unwrap() else { break };
            if trial.is_empty() {
                outcome.load_s += 2.0;
                continue;
            }
            for (index, fault) in (record.fault_numbers().end..).zip(&trial) {
                let members = if fault.target.members().is_empty() {
                    nodes.clone()
                } else {
                    vec![fault.target.to_string()]
                };
                outcome.effective.push(Hit { index, kind: fault.kind.name().to_owned(), members });
            }
            let healed_s = outcome.load_s + longest(&trial).as_secs_f64() + 1.0;
            let noticed = Some(trial[0].target.to_string() != "worker");
            let (first_fault, faults) = (record.fault_numbers().end, trial.len());
            record = TrialRecord {
                first_fault,
                faults,
                began_s: outcome.load_s,
                healed_s,
                ended_s: healed_s + 1.0,
                noticed,
                ..record
            };
            outcome.load_s = record.ended_s;
            outcome.trials.push(record.clone());
        }
        search.add(&mut run, &mut outcome);
        let scenario = run.scenario();
        assert!(is_survivable(&scenario.faults, &search.planner.known.inventory), "{}", scenario.to_toml());
        assert_eq!(Scenario::parse(&scenario.to_toml(), "b.toml").unwrap().settle().unwrap(), scenario);
        runs.push(scenario);
    }
    (runs, search.summary)
}

fn correct(_: &Scenario, _: &mut Outcome) {}

fn faults(runs: &[Scenario]) -> impl Iterator<Item = &Fault> {
    runs.iter().flat_map(|run| &run.faults)
}

/// A request that no longer works, if the last trial was one of these faults alone.
fn stuck_after(triggers: &[&str], run: &Scenario, outcome: &Outcome) -> Option<Finding> {
    let last = describe(run.faults.last().filter(|last| last.begins_trial())?);
    triggers.iter().any(|trigger| last.starts_with(trigger)).then(|| Finding {
        signature: "stuck".to_owned(),
        other_signatures: vec!["released".to_owned()],
        is_lateness: true,
        trial: Some(outcome.trials.len() - 1),
        ..Finding::default()
    })
}

#[test]
fn every_system_gets_every_type_of_fault_in_runs_that_can_be_replayed() {
    let built_in = [
        "",
        "cluster.driver = 'simulated'",
        "cluster.system = 'etcd'\nload.mix = { view = 1 }",
        "cluster.workers = 1",
    ];
    let own = [1, 2, 3, 5].into_iter().flat_map(|nodes| {
        [true, false].map(|status| format!("{STORE}\ncluster.nodes = {nodes}\nclient.status = {status}"))
    });
    for tables in own.chain(built_in.map(str::to_owned)) {
        let (runs, summary) = play(&tables, "--time-limit 8m", correct);
        let (kinds, _) = FaultArgs::default().choose(&Inventory::new(&runs[0].cluster), true).unwrap();
        let tried = BTreeSet::from_iter(faults(&runs).map(|fault| fault.kind.name()));
        assert_eq!(tried, kinds.iter().map(|kind| kind.name()).collect(), "{tables}");
        assert_eq!(
            (summary.verdict().0, tried.contains("partition")),
            (Verdict::Pass, runs[0].cluster.nodes > 1)
        );
    }
}

#[test]
fn every_type_is_tried_within_a_few_minutes() {
    let (runs, _) = play(STORE, "--time-limit 6m", correct);
    let (kinds, _) = FaultArgs::default().choose(&Inventory::new(&runs[0].cluster), true).unwrap();
    let tried = BTreeSet::from_iter(faults(&runs).map(|fault| fault.kind.name()));
    assert_eq!(tried, kinds.iter().map(|kind| kind.name()).collect());
}

#[test]
fn an_application_is_started_once_and_gets_the_common_trials_first() {
    let (runs, summary) = play(APPLICATION, "--time-limit 9m", correct);
    let [run] = &runs[..] else { panic!("{} runs", runs.len()) };
    let first = BTreeSet::from_iter(
        run.faults[..8].iter().map(|fault| (fault.kind.name(), fault.target.to_string())),
    );
    assert!(
        first.len() == 8 && first.iter().all(|(kind, _)| ["restart", "kill"].contains(kind)),
        "{first:?}"
    );
    assert!(run.faults.windows(3).any(|three| three[0] == three[1] && three[1] == three[2]));
    assert!(run.faults.iter().any(|fault| fault.trigger.unwrap().after == After::Injection));
    assert_eq!(longest(&run.faults), Duration::from_secs(60));
    // Neither the episodes of a cluster, nor faults at the job.
    assert!(
        run.faults
            .iter()
            .all(|fault| !fault.target.members().is_empty() && fault.target.to_string() != "seed")
    );
    assert_eq!(
        (summary.verdict().0, Vec::from_iter(summary.coverage.unexercised())),
        (Verdict::Pass, vec!["worker"])
    );
}

#[test]
fn every_service_gets_every_fault_and_rare_file_operations_most_crashes() {
    let (runs, summary) = play(APPLICATION, "--time-limit 1h", correct);
    let table = summary.coverage.table();
    assert!(table.len() > 15 && table.iter().all(|row| !row.contains(" 0")), "{table:#?}");
    let [rare, common] = ["rename", "write"].map(|name| {
        faults(&runs)
            .filter(|fault| fault.kind.crash_point().before.as_ref().is_some_and(|at| at.kind == name))
            .count()
    });
    assert!(common > 0 && rare > 5 * common, "{rare} and {common}");
    assert!(
        runs.len() >= 5 && runs.iter().all(|run| run.load == runs[0].load && run.cluster == runs[0].cluster)
    );
    assert_eq!(peak_rate(&runs[0].load), 20.0);
}

#[test]
fn nothing_is_tried_that_the_scenario_does_not_promise() {
    let tables = format!("{STORE}\nclient.status = true\nclient.route = 'leader'\nworkload.keys = 3");
    let (runs, _) = play(&tables, "--one-node --time-limit 15m", correct);
    for system in runs.iter().flat_map(|run| run.cluster.user_system()) {
        assert_eq!((system.client.route, system.workload.keys), (Route::Leader, 3));
    }
    assert!(faults(&runs).all(|fault| fault.target.count(3) == 1 && fault.target != Target::Others));
    let kinds = BTreeSet::from_iter(faults(&runs).map(|fault| fault.kind.name()));
    assert!(kinds.len() > 12 && !kinds.contains("bit_rot") && !kinds.contains("replace"), "{kinds:?}");
}

#[test]
fn the_power_never_fails_after_a_restart_from_a_failed_sync() {
    let survives = |error: &str, cut: &str| {
        let faults = format!(
            "fault = [{{ at = '1s', do = 'disk_error'{error} }}, {{ at = '3s', heal = '1s', {cut} }}]"
        );
        let text = format!("version = 1\nload.stages = [{{ for = '9s', rate = 50 }}]\n{faults}");
        let scenario = Scenario::parse(&text, "a.toml").unwrap();
        is_survivable(&scenario.faults, &Inventory::new(&scenario.cluster))
    };
    assert!(survives("", "do = 'power_cut', after = 'injection', target = 'same'"));
    assert!(survives(", heal = '1s'", "do = 'kill'"));
    assert!(!survives(", heal = '1s'", "do = 'power_cut', after = 'injection', target = 'same'"));
    assert!(!survives("", "do = 'power_cut', target = 'random'"));
}

#[test]
fn nodes_are_isolated_if_a_run_without_faults_shows_that_it_works() {
    let is_isolated = |run: &Scenario| run.cluster.is_isolated();
    for works in [true, false] {
        let (runs, summary) = play(&STORE.replace(", network = 'shared'", ""), "", |run, outcome| {
            let outage = Finding { is_lateness: true, ..Finding::default() };
            outcome.findings.extend((is_isolated(run) && !works).then_some(outage));
        });
        assert_eq!(Vec::from_iter(runs[..4].iter().map(is_isolated)), [false, true, works, works]);
        assert_eq!(
            (summary.verdict().0, summary.not_tried.contains_key("isolated nodes")),
            (Verdict::Pass, !works)
        );
    }
}

#[test]
fn a_pass_says_whether_data_was_checked() {
    for (tables, expected) in [(STORE, "checked by the workload"), (APPLICATION, "not checked")] {
        let text = play(tables, "", correct).1.to_string();
        assert!(text.contains(&format!("\ndata        {expected}")), "{text}");
    }
}

#[test]
fn a_pass_needs_half_of_the_runs_and_a_kill_of_every_member() {
    let reason = |(_, summary): (_, Summary)| summary.verdict().1.unwrap();
    let gives_up = |run: &Scenario, outcome: &mut Outcome| {
        outcome.undecided = (!run.seed.is_multiple_of(4) && !run.faults.is_empty()).then(String::new);
    };
    assert!(reason(play(STORE, "", gives_up)).ends_with("runs were undecided"));
    let short = reason(play(APPLICATION, "--time-limit 3s --watch-crashes 0s", correct));
    assert!(short.starts_with("no fault took effect on app (n1), app (n2)"), "{short}");
    let (_, watched) = play(APPLICATION, "--time-limit 3s", correct);
    assert!(watched.verdict().0 == Verdict::Pass && watched.success().contains(" types tried"), "{watched}");
}

#[test]
fn aged_runs_approach_the_capacity_and_grow_with_the_time_limit() {
    let [short, long] = ["--time-limit 3m", "--time-limit 1h"].map(|options| {
        let (runs, _) = play(STORE, options, correct);
        Vec::from_iter(runs.iter().map(|run| run.load.stages[0]).filter(|stage| stage.warmup))
    });
    let [short_age, long_age] =
        [&short, &long].map(|stages| stages.iter().map(|stage| stage.length).max().unwrap());
    assert!(long_age > 5 * short_age, "{short:?} {long:?}");
    assert!((900.0..1400.0).contains(&long.last().unwrap().rate_to), "{long:?}");
}

#[test]
fn a_violation_at_a_raised_rate_is_tried_at_the_usual_one_and_never_passes() {
    for (is_at_any_rate, expected) in [(true, Verdict::Fail), (false, Verdict::Inconclusive)] {
        let (_, summary) = play(STORE, "--time-limit 10m", |run, outcome| match run.load.stages[0] {
            stage if stage.warmup && stage.rate_to > 300.0 => outcome.doubts.push(Finding::default()),
            stage if stage.warmup && is_at_any_rate => outcome.findings.push(Finding::default()),
            _ => {}
        });
        assert_eq!(summary.verdict().0, expected);
    }
}

#[test]
fn a_doubtful_outage_is_only_cleared_if_its_trial_then_passes() {
    for (times, expected, label) in [(1, Verdict::Pass, "cleared"), (2, Verdict::Inconclusive, "in doubt")] {
        let left = std::cell::Cell::new(times);
        let (_, summary) = play(APPLICATION, "--time-limit 5m", |run, outcome| {
            let doubt = stuck_after(&["pause of db"], run, outcome);
            outcome.doubts.extend(doubt.filter(|_| left.replace(left.get() - 1) > 0));
        });
        assert_eq!((summary.verdict().0, summary.remarks()[0].0), (expected, label));
    }
}

#[test]
fn growth_is_followed_until_it_levels_off_or_exceeds_a_limit() {
    let verdict = |options, cache: f64| {
        let (_, summary) = play(STORE, options, |run, outcome| {
            let operations = outcome.operations as f64;
            let bytes = 65536.0 * operations;
            let growth = Growth { operations, bytes: Some((0.0, bytes)), text: String::new() };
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
    let tables = format!("{STORE}\nvars = {{ a = 0, b = 0 }}\nhunt.vars = {{ a = [1, 2], b = [1, 2] }}");
    let options =
        "--time-limit 10m --warmup 7s --rate 30 --mix read=1,write=3 --set workload.keys=5 --set vars.b=9";
    let mut drawn = BTreeSet::new();
    for Scenario { load, faults, cluster, .. } in play(&tables, options, correct).0 {
        let system = cluster.user_system().unwrap();
        assert!(warmup(&load).as_secs() >= 7 && faults.iter().all(|fault| fault.at >= warmup(&load)));
        assert!(load.stages.iter().all(|stage| stage.rate_to == 30.0));
        assert_eq!((load.mix.values().sum::<u32>(), system.workload.keys), (4, 5));
        drawn.insert(["a", "b"].map(|name| system.vars()[name].as_integer().unwrap()));
    }
    assert_eq!(Vec::from_iter(drawn), [[0, 9], [1, 9], [2, 9]]);
}

#[test]
fn a_hunt_that_lasts_only_a_few_starts_still_draws_the_listed_variables() {
    let tables = format!("{STORE}\nvars.a = 0\nhunt.vars.a = [1]");
    let runs = play(&tables, "--time-limit 8s --only kill --watch-crashes 0s", correct).0;
    assert!(runs.iter().any(|run| run.cluster.user_system().unwrap().vars()["a"].as_integer() == Some(1)));
}

#[test]
fn a_hunt_steers_away_from_what_it_has_found() {
    let [usual, steered] = [&[][..], &["kill of db"]].map(|triggers| {
        let (runs, _) = play(APPLICATION, "--time-limit 40m", |run, outcome| {
            outcome.findings.extend(stuck_after(triggers, run, outcome));
        });
        faults(&runs).filter(|fault| describe(fault).starts_with("kill of db")).count()
    });
    assert!(steered > 1 && 2 * steered < usual, "{steered} of {usual}");
}

#[test]
fn triggers_are_listed_apart_and_an_accepted_one_hides_no_other() {
    let tables = format!(
        "{APPLICATION}\nhunt.accept = [{{ signature = 'released', reason = 'by design', faults = ['power_cut'] }}]"
    );
    let triggers = ["restart of db", "kill of db", "power_cut of db", "silent drop_connections of db"];
    let (_, summary) = play(&tables, "--time-limit 10m", |run, outcome| {
        outcome.findings.extend(stuck_after(&triggers, run, outcome));
    });
    let listed =
        summary.findings.all.iter().map(|entry| {
            (entry.trial.as_ref().unwrap().split(' ').next().unwrap(), entry.accepted.is_some())
        });
    assert_eq!(Vec::from_iter(listed), [("restart", false), ("silent", false), ("power_cut", true)]);
}

#[test]
fn all_connections_of_a_cluster_are_dropped_silently_and_those_of_veils_clients_too() {
    for (tables, includes_clients) in [("", true), (STORE, false)] {
        let (runs, _) = play(tables, "--time-limit 5m", correct);
        let silent = DropConnections { reset: false, includes_clients };
        assert!(
            faults(&runs).any(|fault| fault.target == Target::All && fault.kind.downcast() == Some(&silent))
        );
    }
}

#[test]
fn wrong_settings_of_a_hunt_are_refused() {
    for (tables, options, expected) in [
        ("hunt.vars.a = [1]", "", "hunt.vars.a: is not in [vars]"),
        ("hunt.accept = [{ signature = 'a' }]", "", "reason: missing"),
        ("hunt.accept = [{ signature = 'a', reason = 'b', faults = ['kil'] }]", "", "is unknown"),
    ] {
        let error = request(&format!("{STORE}\n{tables}"), options).err().unwrap();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn options_that_a_hunt_cannot_honour_are_refused() {
    let base = |options| request(STORE, &format!("--seed 1 --limit memory<1GB {options}")).unwrap().0.base;
    assert_eq!(base("").pass.limits.len(), 1);
    assert_eq!(base("--no-faults").to_toml(), base("").to_toml());
    for options in [
        "--fault kill:n1@1s+1s",
        "--limit failed==0",
        "--set pass.limits=['failed==0']",
        "--prometheus 127.0.0.1:1",
        "--set pass.implied=['recovered']",
    ] {
        let refused = request(STORE, options).err().unwrap();
        assert!(refused.starts_with(options.split(' ').next().unwrap()), "{refused}");
        assert!(refused.contains(" would have no effect: "), "{refused}");
    }
    let (alone, faults) = request(STORE, "--set cluster.nodes=1 --only kill,partition").unwrap();
    let refused = faults.choose(&Inventory::new(&alone.base.cluster), true).unwrap_err().to_string();
    assert!(refused.starts_with("cannot inject partition: "), "{refused}");
}

#[test]
fn a_rarer_finding_takes_more_runs_to_be_called_fixed() {
    let needed =
        [(10, 10), (5, 10), (2, 10), (0, 0), (0, 10)].map(|(failed, runs)| replay::needed(failed, runs));
    assert_eq!(needed, [5, 6, 18, 19, 209]);
}
