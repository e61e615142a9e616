//! The figures of a single fault.

use super::*;
use crate::failover::service::Service;

#[test]
fn the_four_figures_of_a_leaders_death() {
    // Due from 10.000 s to 10.290 s: 30 operations. The first ten are given up, the rest answered at 10.3 s.
    let events = vec![
        leader(-1.0, 2, 4),
        fault_event(EventKind::Fault, 0, 2, 9.995),
        leader(10.245, 1, 5),
        fault_event(EventKind::Heal, 0, 2, 14.0),
    ];
    let run = run(20, events, |due| match due {
        10_000..10_100 => None,
        10_100..10_300 => Some(10_300),
        _ => Some(due + 2),
    });
    let all = analyse(&run);
    let [f] = all.as_slice() else { panic!("one fault: {all:?}") };
    assert_eq!((f.target.as_str(), f.nodes.as_slice()), ("leader", [2].as_slice()));
    assert_eq!(f.leader_before, Some((2, 4)));
    elected(f, 250.0);
    // Last answer: due 9.990, answered 9.992. The first that had to wait was due at 10.000. Next answer: 10.300,
    // of which 2 ms are the usual latency.
    close(f.unavailable.at_least_ms(), 298.0);
    close(f.unavailable.at_most_ms().unwrap(), 308.0);
    let stretch = f.unavailable.stretch;
    close(stretch.last_answer_s, 9.992);
    close(stretch.from_s, 10.0);
    close(stretch.next_answer_s, 10.3);
    close(f.unavailable_by_operation[&loadgen_scenario::OperationKind::Discover.into()].at_least_ms(), 298.0);
    // Without a fault one of them waits for 2 ms, and they come every 10 ms.
    let noise = f.unavailable.noise.unwrap();
    close(noise.latest.at_least_ms(), 2.0);
    close(noise.worst.at_most_ms().unwrap(), 10.0);
    assert_eq!(f.unavailable.is_distinguishable(), Some(true));
    // From 10.395 on service is as before.
    let healing = f.healing.unwrap();
    close(healing.at_least_ms(), 0.0);
    assert_eq!(healing.is_distinguishable(), Some(false));
    close(f.longest_gap.ms(), 308.0);
    close(f.mean_gap_ms.unwrap(), 10.0);
    // From the fault at 9.995 to the end of the outage.
    recovered(f, 303.0, 305.0);
    assert_eq!(f.lost_work, 10);
    // Healed at 14.0 and good from the next step on: 9.995 + 4.1.
    close(f.settled_s.unwrap(), 14.095);
    let b = f.baseline.unwrap();
    close(b.throughput, 100.0);
    close(b.p99_ms, 2.0);
}

#[test]
fn what_is_seen_while_the_process_dies_is_the_faults_doing() {
    let dying = |mut event: Event| {
        event.invoked_s = event.completed_s - 0.02;
        event
    };
    let events = vec![
        leader(-1.0, 2, 4),
        dying(fault_event(EventKind::Fault, 0, 2, 10.015)),
        leader(10.005, 1, 5),
        fault_event(EventKind::Heal, 0, 2, 14.0),
    ];
    // Nobody is answered between 9.992 and 10.013, before the process is known to be gone.
    let run = run(20, events, |due| Some(if (10_000..10_010).contains(&due) { 10_013 } else { due + 2 }));
    let f = &analyse(&run)[0];
    assert_eq!(f.leader_before, Some((2, 4)));
    assert!(matches!(f.elect, Elect::After { node: 1, term: 5, .. }), "{f:?}");
    // The new leader is the first evidence, 10 ms after the request.
    close(f.injected_s, 10.005);
    close(f.elect_ms().unwrap().0, 0.0);
    close(f.elect_ms().unwrap().1, 10.0);
    // Due at 10.000, answered at 10.013; one due at 10.010 is answered at 10.012 already.
    close(f.unavailable.stretch.last_answer_s, 9.992);
    close(f.unavailable.stretch.from_s, 10.0);
    close(f.unavailable.stretch.next_answer_s, 10.012);
    close(f.longest_gap.ms(), 20.0);
    assert!(f.recover.ms().unwrap() >= 0.0);
}

#[test]
fn service_that_never_comes_back_is_not_recovered_and_its_gap_stays_open() {
    let events = vec![leader(-1.0, 1, 1), fault_event(EventKind::Fault, 0, 1, 5.0)];
    let run = run(10, events, |due| (due < 5_000).then_some(due + 2));
    let f = &analyse(&run)[0];
    assert_eq!(f.elect, Elect::Never);
    assert_eq!(f.recover, Recover::Never);
    assert_eq!(f.settled_s, None);
    assert!(f.unavailable.stretch.open_ended && f.unavailable.at_most_ms().is_none());
    // From the first that had to wait, 5.000, to the end of the load, 10.
    close(f.unavailable.at_least_ms(), 5_000.0);
    close(f.longest_gap.ms(), 5_008.0);
    assert_eq!(f.healing, None, "there is nothing that healed");
    assert_eq!(f.lost_work, 500);
    close(f.until_s, 10.0);
}

#[test]
fn a_fault_that_spares_the_leader_elects_nobody() {
    let events = vec![
        leader(-1.0, 1, 1),
        fault_event(EventKind::Fault, 0, 3, 5.0),
        fault_event(EventKind::Heal, 0, 3, 6.0),
    ];
    let run = run(10, events, |due| Some(due + 2));
    let f = &analyse(&run)[0];
    assert_eq!(f.elect, Elect::NotLeader);
    close(f.recover.ms().unwrap(), 0.0);
    close(f.unavailable.at_least_ms(), 0.0);
    close(f.longest_gap.ms(), 10.0);
    assert_eq!(f.is_distinguishable(), Some(false));
    assert_eq!(f.lost_work, 0);
}

#[test]
fn without_a_success_before_there_is_nothing_to_recover_to() {
    let events = vec![leader(-1.0, 1, 1), fault_event(EventKind::Fault, 0, 1, 5.0)];
    let run = run(10, events, |due| (due >= 6_000).then_some(due + 2));
    let f = &analyse(&run)[0];
    assert_eq!(f.baseline, None);
    assert!(matches!(f.recover, Recover::Undecided { .. }));
    assert_eq!(f.mean_gap_ms, None);
    close(f.unavailable.stretch.from_s, 4.998);
    close(f.unavailable.stretch.next_answer_s, 6.002);
}

#[test]
fn one_fault_may_affect_several_nodes_and_begins_with_the_first() {
    let events = vec![
        leader(-1.0, 3, 1),
        fault_event(EventKind::Fault, 0, 1, 5.0),
        fault_event(EventKind::Fault, 0, 2, 5.001),
        fault_event(EventKind::Fault, 0, 3, 5.002),
        fault_event(EventKind::Heal, 0, 1, 6.0),
        fault_event(EventKind::Heal, 0, 2, 6.2),
        fault_event(EventKind::Heal, 0, 3, 6.1),
        leader(6.4, 1, 2),
    ];
    let run = run(12, events, |due| Some(if (4_990..6_500).contains(&due) { 6_500 } else { due + 2 }));
    let all = analyse(&run);
    assert_eq!(all.len(), 1);
    assert_eq!(all[0].nodes, [1, 2, 3]);
    close(all[0].healed_s.unwrap(), 6.2);
    elected(&all[0], 1_400.0);
}

#[test]
fn the_made_up_leader_kill_shows_the_outage_that_was_put_in() {
    let all = analyse(&SyntheticRun::leader_kill().run());
    assert_eq!(all.len(), 1);
    let ms = all[0].unavailable.at_least_ms();
    assert!((350.0..365.0).contains(&ms), "{ms}");
    elected(&all[0], 298.0);
    let recover = all[0].recover.ms().unwrap();
    assert!((300.0..1_500.0).contains(&recover), "{recover}");
    assert!(all[0].settled_s.unwrap() >= 23.2);
}

#[test]
fn an_election_after_the_loads_end_is_still_one() {
    let events = vec![leader(-1.0, 1, 1), fault_event(EventKind::Fault, 0, 1, 9.9), leader(10.1, 2, 2)];
    let run = run(10, events, |due| (due < 9_900).then_some(due + 2));
    elected(&analyse(&run)[0], 200.0);
}

#[test]
fn a_silence_in_which_nobody_asked_is_no_outage_however_long_after_the_fault() {
    // The issue's: 6.5 s after the kill nobody asks for 22.9 ms, and who asks then is answered in 0.6 ms.
    let at_s = |ns: i64| ns as f64 / 1e9;
    let due_ns: Vec<i64> = (0..8000i64)
        .map(|i| i * 2_500_000)
        .filter(|due| !(16_500_000_000..16_522_900_000).contains(due))
        .collect();
    let record = |(op, &due_ns): (usize, &i64)| {
        let op = op as u64;
        let call = Call::Discover { user: "ben".into() };
        let outcome = Outcome::Ok(Reply::Listed { images: 1 });
        [
            HistoryRecord::Invoke { op, due_ns, at_ns: due_ns, call },
            HistoryRecord::Complete { op, at_ns: due_ns + 600_000, outcome },
        ]
    };
    let records: Vec<HistoryRecord> = due_ns.iter().enumerate().flat_map(record).collect();
    let events = vec![
        leader(-1.0, 2, 1),
        fault_event(EventKind::Fault, 0, 2, 10.0),
        leader(10.1, 1, 2),
        fault_event(EventKind::Heal, 0, 2, 18.0),
    ];
    let run = RunDirectory::from_parts(
        scenario(vec![stage(20, 400.0, false)], vec![fault(10, Target::Leader)]),
        manifest(),
        History::join(records).unwrap(),
        events,
        vec![],
        None,
    );
    let f = &analyse(&run)[0];
    assert!(f.longest_gap.ms() > 24.0 && f.longest_gap.from_s > at_s(16_490_000_000), "{:?}", f.longest_gap);
    close(f.unavailable.at_least_ms(), 0.0);
    close(f.healing.unwrap().at_least_ms(), 0.0);
    assert_eq!(f.is_distinguishable(), Some(false));
    assert_eq!(f.recover, Recover::After { ms: 0.0 });
}

/// Real runs without faults, whose folders `VEIL_QUIET_RUNS` names, separated by colons: of all their seconds at
/// most one in fifty is not as good as the five before it.
#[test]
#[ignore = "needs runs without faults"]
fn seconds_of_real_runs_without_a_fault_are_good() {
    let folders = std::env::var("VEIL_QUIET_RUNS").unwrap();
    let (mut seconds, mut bad) = (0, Vec::new());
    for folder in folders.split(':') {
        let run = RunDirectory::open(std::path::Path::new(folder)).unwrap();
        let service = Service::of(&run);
        let warm_s = run.phases().warmups().last().map_or(0.0, |warmup| warmup.1);
        let stages = run.phases().stages().into_iter().filter(|stage| stage.0 >= warm_s);
        // What was good at another rate says nothing.
        for second in stages.flat_map(|(from_s, to_s)| from_s as u64 + 5..to_s as u64) {
            let second = second as f64;
            let before = service.baseline(second - 5.0, second).unwrap();
            seconds += 1;
            if service.first_good_second(&before, second, second, second + 1.0).is_none() {
                bad.push((folder, second));
            }
        }
    }
    println!("{} of {seconds} seconds are not good: {bad:?}", bad.len());
    assert!(seconds >= 50 && bad.len() * 50 <= seconds, "{bad:?}");
}

#[test]
fn what_is_compared_with_is_what_the_fault_has_not_touched() {
    let events = vec![
        leader(-1.0, 2, 1),
        fault_event(EventKind::Fault, 0, 2, 10.0),
        fault_event(EventKind::Heal, 0, 2, 16.0),
    ];
    // Those who had asked just before it wait for two seconds. After it, for five, one in five waits for 40 ms.
    let run = run(25, events, |due| match due {
        9_900..10_000 => Some(11_900),
        10_000..15_000 if due % 50 == 0 => Some(due + 40),
        _ => Some(due + 2),
    });
    let f = &analyse(&run)[0];
    close(f.baseline.unwrap().p99_ms, 2.0);
    assert!(f.recover.ms().unwrap() > 4_000.0, "{f:?}");
    // It ends when the fault was asked for.
    close(f.baseline.unwrap().to_s, 9.998);
}

#[test]
fn a_leader_that_a_poll_has_found_may_have_led_since_the_poll_before() {
    let polled = Event { invoked_s: 5.003, ..leader(5.1, 2, 2) };
    let events = vec![leader(-1.0, 1, 1), fault_event(EventKind::Fault, 0, 1, 5.0), polled];
    let (least, most) = analyse(&run(10, events, |due| Some(due + 2)))[0].elect_ms().unwrap();
    close(least, 3.0);
    close(most, 102.0);
}
