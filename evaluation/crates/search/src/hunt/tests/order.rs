//! The order of trials, on a simulated clock on which each wait for a call and each restart takes its time.

use std::collections::BTreeMap;

use loadgen_calls::{Access, Protocol};
use loadgen_run::search::CallSequence;
use loadgen_scenario::fault::CallPoint;

use super::*;

const SCENARIO: &str = "node = { compose = 'c.yaml', services = ['app'], ports.client = 80 }\n\
    client.http.order.request = 'POST /orders'\nload.stages = [{ for = '9s', rate = 20 }]";
/// How long the system takes to work again after a trial, s.
const RECOVERY_S: f64 = 3.0;

/// An application. `app` and the worker call the database, the worker also calls the bank, and nobody the idle service.
#[derive(Clone, Copy)]
struct Application {
    /// The names of the database, the worker, the bank and the idle service.
    services: [&'static str; 4],
    /// How many tables each caller reads and writes.
    tables: usize,
    /// How often each call comes in a second.
    rate: f64,
    /// A service that takes this long to stop gracefully, s.
    slow_stop: (&'static str, f64),
    /// A call that no longer comes once the first trial has begun.
    vanished: &'static str,
    /// Probes have reset the writes to this many tables.
    probed: usize,
}

const USUAL: Application = Application {
    services: ["db", "worker", "bank", "admin"],
    tables: 8,
    rate: 8.0,
    slow_stop: ("", 0.0),
    vanished: "",
    probed: 0,
};

/// The faults that took effect, each with the time at which its trial began, s.
type Played = Vec<(f64, Fault)>;

impl Application {
    fn calls(self, now_s: f64) -> Vec<CallCount> {
        let [db, worker, bank, _] = self.services;
        let row = |caller: &str, callee: &str, name: String, access| {
            let last_s = if name == self.vanished { now_s.min(5.0) } else { now_s };
            let protocol = if callee == db { Protocol::Postgres } else { Protocol::Http };
            let (caller, callee, count) = (caller.into(), callee.into(), (self.rate * last_s) as u64);
            CallCount { caller, callee, name, protocol, access, count, last_s, ..CallCount::default() }
        };
        let mut rows = vec![row(worker, bank, "POST /charges".into(), Access::Commit)];
        for (caller, table) in
            ["app", worker].into_iter().flat_map(|one| (0..self.tables).map(move |n| (one, n)))
        {
            rows.push(row(caller, db, format!("SELECT t{table}"), Access::Read));
            rows.push(row(caller, db, format!("INSERT t{table}"), Access::Commit));
        }
        rows
    }

    /// From the first fault to the last heal, s, and for each fault whether its call did not come.
    fn inject(self, trial: &[Fault]) -> (f64, Vec<bool>) {
        let (mut ends_s, mut missed) = (Vec::<f64>::new(), Vec::new());
        for fault in trial {
            let follows = fault.trigger.is_some_and(|trigger| trigger.after == After::Heal);
            let point = fault.kind.crash_point();
            let is_missed = point.call().is_some_and(|point| point.call.name == self.vanished);
            let is_slow = fault.target.to_string() == self.slow_stop.0
                && ["restart", "stop"].contains(&fault.kind.name());
            let own_s = if is_missed {
                point.longest_wait().as_secs_f64()
            } else {
                point.call().map_or(0.0, |_| 0.1 + 1.0 / self.rate)
                    + fault.heal.unwrap_or_default().as_secs_f64()
                    + if fault.kind.ends_process() { 1.5 } else { 0.0 }
                    + if is_slow { self.slow_stop.1 } else { 0.0 }
            };
            ends_s.push(ends_s.last().filter(|_| follows).unwrap_or(&0.0) + own_s);
            missed.push(is_missed);
        }
        (ends_s.into_iter().fold(0.0, f64::max), missed)
    }

    fn hunt(self, limit: &str) -> Played {
        let (request, faults) = request(SCENARIO, &format!("--seed 1 --time-limit {limit}")).unwrap();
        let inventory = Inventory::new(&request.base.cluster);
        let mut search = Search::new(request, faults, inventory).unwrap();
        let probed = self
            .calls(0.0)
            .into_iter()
            .skip(1)
            .filter(|row| (0..self.probed).any(|table| row.name == format!("INSERT t{table}")));
        search.planner.known.probed =
            probed.map(|row| format!("{} -> {}: {}", row.caller, row.callee, row.name)).collect();
        let mut names = self.services;
        names.sort_unstable();
        let services = Vec::from_iter(MemberKind::Service.numbers().zip(names.map(str::to_owned)));
        let stateless =
            services.iter().filter(|(_, name)| name != self.services[0]).map(|(id, _)| *id).chain([1]);
        let missing =
            stateless.map(|member| MissingPart { member, part: Part::Volume, reason: String::new() });
        let members = Members { missing: missing.collect(), services };
        let (mut played, mut start_s) = (Vec::new(), 0.0);
        while !search.left().is_zero() {
            let mut run = search.planner.next_run().unwrap();
            let (mut trial, mut missed) =
                (TrialRecord { ended_s: 5.0, ..TrialRecord::default() }, Vec::new());
            loop {
                let now_s = trial.ended_s;
                search.summary.seconds = start_s + now_s;
                let (calls, members) = (self.calls(now_s), members.clone());
                let status = Status { trial, elapsed_s: now_s, members, calls, missed, ..Status::default() };
                let Some(faults) = search.next_trial(&mut run, &status).unwrap() else { break };
                let active_s;
                (active_s, missed) = self.inject(&faults);
                let hit = faults.iter().zip(&missed).filter(|(_, missed)| !**missed);
                played.extend(hit.map(|(fault, _)| (start_s + now_s - 5.0, fault.clone())));
                trial = TrialRecord {
                    first_fault: status.trial.fault_numbers().end,
                    faults: faults.len(),
                    began_s: now_s,
                    healed_s: now_s + active_s,
                    ended_s: now_s + active_s + RECOVERY_S,
                    ..TrialRecord::default()
                };
            }
            start_s = search.summary.seconds;
        }
        played
    }
}

/// The points of writes that were broken until this time.
fn broken_writes(played: &Played, until_s: f64) -> BTreeSet<CallPoint> {
    let points = played
        .iter()
        .filter(|(at_s, _)| *at_s < until_s)
        .filter_map(|(_, fault)| fault.kind.crash_point().call());
    points.filter(|point| !point.call.name.starts_with("SELECT")).collect()
}

fn hit_by(played: &Played, kind: &str) -> BTreeSet<String> {
    played
        .iter()
        .filter(|(_, fault)| fault.kind.name() == kind)
        .map(|(_, fault)| fault.target.to_string())
        .collect()
}

#[test]
fn three_minutes_restart_and_kill_every_service_and_break_every_write_whatever_the_names() {
    let mut services = ["a", "b", "c", "d"];
    for turn in 0..8 {
        services.rotate_left(1);
        if turn == 4 {
            services.reverse();
        }
        let played = Application { services, ..USUAL }.hunt("3m");
        let all = BTreeSet::from(["a", "b", "c", "d", "n1"].map(str::to_owned));
        assert_eq!([hit_by(&played, "restart"), hit_by(&played, "kill")], [all.clone(), all], "{services:?}");
        assert_eq!(broken_writes(&played, 60.0).len(), 2 * (2 * USUAL.tables + 1), "{services:?}");
    }
}

#[test]
fn a_slow_application_first_has_the_writes_broken_that_the_probes_have_left() {
    let played = Application { tables: 40, probed: 37, rate: 0.4, ..USUAL }.hunt("2m");
    let first = BTreeSet::from_iter(broken_writes(&played, 1.0).iter().map(|point| point.call.to_string()));
    let left = ["app", "worker"]
        .into_iter()
        .flat_map(|caller| (37..40).map(move |n| format!("{caller} -> db: INSERT t{n}")));
    assert_eq!(first, left.chain(["worker -> bank: POST /charges".to_owned()]).collect());
}

#[test]
fn the_order_does_not_depend_on_the_time_limit_while_there_is_time() {
    let [short, long] = ["4m", "6m"]
        .map(|limit| Vec::from_iter(USUAL.hunt(limit).into_iter().take_while(|(at_s, _)| *at_s < 120.0)));
    assert!(short.len() > 100 && short == long, "{} and {}", short.len(), long.len());
}

#[test]
fn every_service_gets_its_share_of_the_timed_faults() {
    let mut counts = BTreeMap::<String, u32>::new();
    for (_, fault) in USUAL.hunt("10m --watch-crashes 0s").iter().filter(|(_, fault)| !trial::is_aimed(fault))
    {
        *counts.entry(fault.target.to_string()).or_default() += 1;
    }
    let (least, all) = (counts.values().min().unwrap(), counts.values().sum::<u32>());
    assert!(counts.len() == 5 && 15 * least >= all && counts["db"] > counts["admin"], "{counts:?}");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn a_service_that_is_slow_to_stop_is_restarted_less_often() {
    let [usual, slow] = [0.0, 20.0].map(|seconds| {
        let played = Application { slow_stop: ("worker", seconds), ..USUAL }.hunt("10m");
        played.iter().filter(|(_, fault)| describe(fault).starts_with("restart of worker")).count()
    });
    assert!(slow > 0 && 2 * slow < usual, "{slow} and {usual}");
}

#[test]
fn a_call_that_no_longer_comes_costs_little() {
    let [usual, with_waits] = ["", "INSERT t0"].map(|vanished| Application { vanished, ..USUAL }.hunt("3m"));
    assert_eq!(broken_writes(&with_waits, 180.0).len(), broken_writes(&usual, 180.0).len() - 4);
    assert!(4 * with_waits.len() > 3 * usual.len(), "{} and {}", with_waits.len(), usual.len());
}

/// A caller that repeats a call once would meet both faults, and so not show that it writes twice after a lost reply.
#[test]
fn a_rare_call_and_its_reply_are_not_broken_at_the_same_time() {
    let played = Application { rate: 0.6, tables: 2, ..USUAL }.hunt("2m");
    for trial in played.chunk_by(|a, b| a.0 == b.0) {
        let first = trial
            .iter()
            .filter(|(_, fault)| fault.trigger.is_none_or(|trigger| trigger.after != After::Heal));
        let calls =
            Vec::from_iter(first.filter_map(|(_, fault)| Some(fault.kind.crash_point().call()?.call)));
        assert_eq!(BTreeSet::from_iter(&calls).len(), calls.len(), "{calls:#?}");
    }
    assert_eq!(broken_writes(&played, 60.0).len(), 2 * (2 * 2 + 1));
}

#[test]
fn a_large_application_has_its_writes_broken_before_its_reads() {
    let application = Application { tables: 32, ..USUAL };
    let played = application.hunt("5m");
    let first_read = played.iter().find(|(_, fault)| describe(fault).contains("SELECT")).unwrap().0;
    assert_eq!(broken_writes(&played, first_read + 0.1).len(), 2 * (2 * application.tables + 1));
}

#[test]
fn two_calls_of_one_name_are_two_points_if_the_second_usually_follows_something() {
    // With the number of charges, and of those that follow a charge and a check. There are 100 checks.
    for (count, after_charge, after_check, expected) in [
        (200, 100, 0, &[None, Some("POST /charge")][..]),
        (200, 0, 95, &[None, Some("GET /check")]),
        // One place, which is at times late.
        (100, 0, 60, &[None]),
        (100, 0, 95, &[None]),
        // Two requests that meet by chance.
        (200, 9, 0, &[None]),
        (1000, 220, 0, &[None]),
    ] {
        let row = |name: &str, access, count| CallCount {
            name: name.into(),
            protocol: Protocol::Http,
            access,
            count,
            ..CallCount::default()
        };
        let calls = vec![row("POST /charge", Access::Commit, count), row("GET /check", Access::Read, 100)];
        let call = calls[0].point(loadgen_calls::Phase::Request).call;
        let sequences = [("POST /charge", after_charge), ("GET /check", after_check)]
            .map(|(follows, count)| CallSequence { call: call.clone(), follows: follows.into(), count });
        let mut points = crate::hunt::calls::CallPoints::default();
        points.learn(
            &Status { calls, sequences: sequences.into(), elapsed_s: 100.0, ..Status::default() },
            &[],
            false,
        );
        let places = points.0.keys().filter(|point| point.call == call).map(|point| point.follows.as_deref());
        assert_eq!(BTreeSet::from_iter(places), expected.iter().copied().collect(), "{count} {after_check}");
    }
}

#[test]
fn a_rare_call_needs_no_cause_once_it_has_come_in_trials_without_errors() {
    let trial = USUAL.hunt("1s").remove(0).1;
    for had_errors in [true, false] {
        let mut points = crate::hunt::calls::CallPoints::default();
        for count in 1..=2 {
            let (began_s, last_s) = (10.0 * count as f64, 10.0 * count as f64 + 1.0);
            let calls =
                vec![CallCount { name: "INSERT refunds".into(), count, last_s, ..CallCount::default() }];
            let record = TrialRecord { faults: 1, began_s, ended_s: last_s + 1.0, ..TrialRecord::default() };
            points.learn(
                &Status { trial: record, calls, ..Status::default() },
                std::slice::from_ref(&trial),
                had_errors,
            );
        }
        assert!(points.0.len() == 2 && points.0.values().all(|known| known.cause.is_some() == had_errors));
    }
}
