//! What the healing of a fault does, and when it is over.

use super::*;

#[test]
fn what_a_fault_does_and_what_its_healing_does_are_told_apart() {
    let events = vec![
        leader(-1.0, 2, 1),
        fault_event(EventKind::Fault, 0, 2, 10.0),
        fault_event(EventKind::Heal, 0, 2, 14.0),
    ];
    let run = run(20, events, |due| match due {
        10_000..10_100 => Some(10_100),
        14_050..14_350 => Some(14_350),
        _ => Some(due + 2),
    });
    let f = &analyse(&run)[0];
    close(f.unavailable.at_least_ms(), 98.0);
    let healing = f.healing.unwrap();
    close(healing.at_least_ms(), 298.0);
    close(healing.stretch.from_s, 14.05);
    assert_eq!([f.unavailable, healing].map(|u| u.is_distinguishable()), [Some(true); 2]);
    assert!(f.settled_s.unwrap() >= 14.35);
}

#[test]
fn a_fault_that_was_felt_has_not_recovered_before_its_outage_was_over() {
    // A short outage between few and slow answers: the second as a whole is as good as those before.
    let events = vec![
        leader(-1.0, 2, 1),
        fault_event(EventKind::Fault, 0, 2, 10.0),
        fault_event(EventKind::Heal, 0, 2, 14.0),
    ];
    let run = run(20, events, |due| match due {
        10_000..10_050 => Some(10_050),
        _ if due % 100 == 0 => Some(due + 20),
        _ => Some(due + 2),
    });
    let f = &analyse(&run)[0];
    close(f.unavailable.at_least_ms(), 48.0);
    assert_eq!(f.is_distinguishable(), Some(true));
    recovered(f, 48.0, 50.0);
}

#[test]
fn service_that_does_not_come_back_after_a_healing_is_never_recovered_and_not_undecided() {
    let events = vec![
        leader(-1.0, 1, 1),
        fault_event(EventKind::Fault, 0, 1, 5.0),
        fault_event(EventKind::Heal, 0, 1, 7.0),
    ];
    let run = run(15, events, |due| (due < 5_000 || due % 100 == 0).then_some(due + 2));
    let f = &analyse(&run)[0];
    assert_eq!((f.recover, f.settle), (Recover::Never, Recover::Never));
}

#[test]
fn a_fault_that_is_healed_when_the_load_is_over_is_not_seen_to_settle() {
    // As without `heal`: it stands until the load has ended. Somebody else leads soon.
    let events = vec![
        leader(-1.0, 1, 1),
        fault_event(EventKind::Fault, 0, 1, 5.0),
        fault_event(EventKind::Heal, 0, 1, 20.5),
    ];
    let run = run(20, events, |due| Some(if (5_000..5_300).contains(&due) { 5_300 } else { due + 2 }));
    let f = &analyse(&run)[0];
    assert!(matches!(f.recover, Recover::After { .. }), "{f:?}");
    assert!(matches!(f.settle, Recover::Undecided { .. }), "{f:?}");
}

#[test]
fn a_load_that_pauses_after_a_healing_says_nothing_about_service() {
    let events = || {
        vec![
            leader(-1.0, 1, 1),
            fault_event(EventKind::Fault, 0, 1, 19.0),
            fault_event(EventKind::Heal, 0, 1, 21.0),
        ]
    };
    let until_20 = |due: i64| due < 20_000;
    // Nobody was served from the fault on, for the second in which somebody asked.
    let dead = asked(80, events(), until_20, |due| (due < 19_000).then_some(due + 2));
    let f = &analyse(&dead)[0];
    assert!(matches!(f.settle, Recover::Undecided { .. }), "{f:?}");
    match f.recover {
        Recover::Undecided { seen_ms } => assert!(seen_ms <= 1_000.0, "{f:?}"),
        _ => panic!("{f:?}"),
    }
    assert!(f.unavailable.figure_ms() < 3_001.0 && f.unavailable.at_most_ms().is_none(), "{f:?}");
    // One operation is not answered, and then nobody asks.
    let one = asked(80, events(), until_20, |due| (due != 19_990).then_some(due + 2));
    let f = &analyse(&one)[0];
    assert!(matches!(f.settle, Recover::Undecided { .. }), "{f:?}");
    assert!(f.unavailable.figure_ms().is_finite(), "{f:?}");
    // Somebody asks again a minute later and is served: since when, nobody has seen.
    let later = asked(
        80,
        events(),
        |due| !(20_000..75_000).contains(&due),
        |due| (!(19_000..20_000).contains(&due)).then_some(due + 2),
    );
    let f = &analyse(&later)[0];
    assert!(matches!(f.settle, Recover::After { .. }), "{f:?}");
    assert!(matches!(f.recover, Recover::Undecided { seen_ms } if seen_ms <= 3_001.0), "{f:?}");
    // Who asks and is refused to the end is not served.
    let refused = run(30, events(), |due| (due < 19_000).then_some(due + 2));
    let f = &analyse(&refused)[0];
    assert_eq!((f.settle, f.recover), (Recover::Never, Recover::Never));
    assert!(f.unavailable.figure_ms().is_infinite());
}

#[test]
fn an_outage_in_the_good_second_is_the_faults_and_recovery_comes_after_it() {
    let events = vec![
        leader(-1.0, 2, 1),
        fault_event(EventKind::Fault, 0, 2, 10.0),
        fault_event(EventKind::Heal, 0, 2, 10.2),
    ];
    // Of a hundred operations eight wait: the second is about as good as others.
    let run = run(20, events, |due| Some(if (10_500..10_580).contains(&due) { 10_580 } else { due + 2 }));
    let f = &analyse(&run)[0];
    close(f.unavailable.at_least_ms(), 0.0);
    close(f.later_outage().unwrap().at_least_ms(), 78.0);
    assert_eq!(f.is_distinguishable(), Some(true), "{f:?}");
    recovered(f, 578.0, 580.0);
    close(f.settled_s.unwrap(), 10.6);
}
