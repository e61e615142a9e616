//! Faults that follow one another.

use super::*;
use crate::failover::{analysis::analyse_service, service::Service};

#[test]
fn each_of_two_faults_has_its_own_figures_and_the_second_ends_the_first() {
    let events = vec![
        leader(-1.0, 1, 1),
        fault_event(EventKind::Fault, 0, 1, 6.0),
        leader(6.5, 2, 2),
        fault_event(EventKind::Heal, 0, 1, 8.0),
        fault_event(EventKind::Fault, 1, 2, 12.0),
        leader(12.2, 3, 3),
        fault_event(EventKind::Heal, 1, 2, 14.0),
    ];
    let run = run(20, events, |due| match due {
        6_000..6_600 => Some(6_600),
        12_000..12_300 => Some(12_300),
        _ => Some(due + 2),
    });
    let all = analyse(&run);
    assert_eq!(all.len(), 2);
    elected(&all[0], 500.0);
    close(all[0].unavailable.at_least_ms(), 598.0);
    elected(&all[1], 200.0);
    close(all[1].unavailable.at_least_ms(), 298.0);
    assert!(all[0].settled_s.unwrap() < 12.0);
    // Its rate before is taken after the first had settled (8.0 s), so five whole seconds are not there.
    close(all[1].baseline.unwrap().from_s, 8.0);
}

#[test]
fn a_second_fault_before_the_first_has_healed_is_compared_with_service_before_both() {
    let events = vec![
        leader(-1.0, 1, 1),
        fault_event(EventKind::Fault, 0, 1, 6.0),
        fault_event(EventKind::Fault, 1, 2, 7.0),
        fault_event(EventKind::Heal, 0, 1, 9.0),
        fault_event(EventKind::Heal, 1, 2, 9.0),
    ];
    let run = run(20, events, |due| match due {
        6_000..10_000 => None,
        _ => Some(due + 2),
    });
    let all = analyse(&run);
    assert!(matches!(all[0].recover, Recover::Undecided { .. }), "the second fault came first");
    assert_eq!(all[0].lost_work, 100);
    assert_eq!(all[1].baseline, all[0].baseline);
    // Its outage is over at 10.002.
    recovered(&all[1], 3_000.0, 3_002.0);
    assert_eq!(all[1].lost_work, 300);
    // Of both, the stretch without service is the same one: 6.000 to 10.002. The second has only its own part in it, from
    // when it was asked for.
    close(all[0].unavailable.at_least_ms(), 4_000.0);
    close(all[1].unavailable.at_least_ms(), 3_002.0);
}

#[test]
fn what_a_second_fault_does_is_not_charged_to_a_first_that_has_not_settled() {
    let events = vec![
        leader(-1.0, 1, 1),
        fault_event(EventKind::Fault, 0, 1, 6.0),
        fault_event(EventKind::Fault, 1, 2, 9.0),
        fault_event(EventKind::Heal, 1, 2, 12.0),
    ];
    let run = run(20, events, |due| match due {
        6_000..6_300 => Some(6_300),
        9_000..12_000 => Some(12_000),
        _ => Some(due + 2),
    });
    let all = analyse(&run);
    assert_eq!(all[0].settled_s, None);
    close(all[0].unavailable.at_least_ms(), 298.0);
    close(all[1].unavailable.at_least_ms(), 2_998.0);
}

#[test]
fn a_next_fault_that_comes_soon_after_the_healing_leaves_recovery_undecided() {
    // As in a chaos run: all nodes are killed, healed, and the next fault comes 0.8 s later.
    let events = |next_s: f64| {
        let mut events = vec![leader(-1.0, 1, 1)];
        for (index, at_s) in [(0, 6.0), (1, next_s)] {
            events.extend((1..=3).map(|node| fault_event(EventKind::Fault, index, node, at_s)));
            events.extend((1..=3).map(|node| fault_event(EventKind::Heal, index, node, at_s + 2.0)));
        }
        events
    };
    let down = |due: i64| (6_000..8_100).contains(&due) || (8_800..11_000).contains(&due);
    let soon = run(20, events(8.8), |due| (!down(due)).then_some(due + 2));
    let all = analyse(&soon);
    assert!(matches!(all[0].recover, Recover::Undecided { .. }), "{:?}", all[0]);
    assert!(matches!(all[1].recover, Recover::After { .. }), "{:?}", all[1]);
    // In 1.8 s there is a good second, also where one answer is slow.
    let later = run(20, events(9.9), |due| match due {
        6_000..8_100 | 9_900..12_000 => None,
        9_000 => Some(due + 40),
        _ => Some(due + 2),
    });
    let recovered = analyse(&later)[0].recover.ms().unwrap();
    assert!((2_000.0..2_300.0).contains(&recovered), "{recovered}");
}

#[test]
fn a_fault_that_did_not_settle_lasts_no_longer_than_the_next_one_that_did() {
    let events = |first_healed_s: f64| {
        vec![
            leader(-1.0, 1, 1),
            fault_event(EventKind::Fault, 0, 1, 6.0),
            fault_event(EventKind::Heal, 0, 1, first_healed_s),
            fault_event(EventKind::Fault, 1, 2, 8.5),
            fault_event(EventKind::Heal, 1, 2, 9.5),
            fault_event(EventKind::Fault, 2, 3, 16.0),
            fault_event(EventKind::Heal, 2, 3, 17.0),
        ]
    };
    let answered = |due: i64| match due {
        6_000..6_200 | 7_900..8_000 => Some(8_000),
        16_000..16_100 => Some(16_100),
        _ => Some(due + 2),
    };
    let all = analyse(&run(20, events(8.0), answered));
    assert_eq!((all[0].settled_s, all[1].settled_s.is_some()), (None, true), "{all:#?}");
    let latest = all[2].unavailable.noise.unwrap().latest;
    assert!(latest.from_s > 15.0, "{latest:?}");
    // One that still stood then disturbs what follows.
    let all = analyse(&run(20, events(18.0), answered));
    let latest = all[2].unavailable.noise.unwrap().latest;
    assert!(latest.from_s < 6.0, "{latest:?}");
}

#[test]
fn without_service_before_nothing_is_seen_of_a_recovery_and_the_next_fault_has_its_own_before() {
    let events = vec![
        leader(-1.0, 1, 1),
        fault_event(EventKind::Fault, 0, 1, 5.0),
        fault_event(EventKind::Heal, 0, 1, 5.5),
        fault_event(EventKind::Fault, 1, 1, 20.0),
        fault_event(EventKind::Heal, 1, 1, 21.0),
    ];
    let run = run(30, events, |due| (due >= 6_000).then_some(due + 2));
    let all = analyse(&run);
    assert_eq!(all[0].recover, Recover::Undecided { seen_ms: 0.0 });
    assert!(all[1].baseline.is_some() && matches!(all[1].recover, Recover::After { .. }), "{all:#?}");
}

/// However many faults are injected at one moment, of which service never recovers: the seconds that they are looked
/// at in are the same for all.
#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn two_hundred_faults_at_one_moment_are_no_more_work_than_one() {
    let looks = |faults: usize| {
        let mut plan = SyntheticRun::leader_kill();
        plan.outages = vec![(15.0, 1e6)];
        let (fault, heal) = (plan.events[1].clone(), plan.events.last().unwrap().clone());
        let injected = |index: usize| {
            let heal = Event { completed_s: heal.completed_s + index as f64 * 1e-6, ..heal.clone() };
            [fault.clone(), heal].map(|event| Event { fault: Some(index), ..event })
        };
        plan.events.truncate(1);
        plan.events.extend((0..faults).flat_map(injected));
        let run = plan.run();
        let service = Service::of(&run);
        assert_eq!(analyse_service(&run, &service).len(), faults);
        service.looks.get()
    };
    let (one, many) = (looks(1), looks(200));
    assert!(one > 200, "{one} seconds");
    assert!(many < 3 * one, "{many} seconds for two hundred faults, {one} for one");
}

#[test]
fn a_fault_during_another_on_the_same_node_neither_hides_its_election_nor_takes_its_blame() {
    let events = vec![
        leader(-1.0, 1, 1),
        fault_event(EventKind::Fault, 0, 1, 6.0),
        fault_event(EventKind::Fault, 1, 1, 7.0),
        leader(7.5, 2, 2),
        fault_event(EventKind::Heal, 1, 1, 8.0),
        fault_event(EventKind::Heal, 0, 1, 20.0),
    ];
    let all = analyse(&run(20, events, |due| (due < 6_000).then_some(due + 2)));
    elected(&all[0], 1_500.0);
    assert!(matches!(all[1].settle, Recover::Undecided { .. }), "{:?}", all[1].settle);
}
