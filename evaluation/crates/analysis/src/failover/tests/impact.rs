//! The impact of a fault beside other faults, errors and latencies.

use super::*;

fn kill(index: usize, from_s: f64, to_s: f64) -> Vec<Event> {
    vec![fault_event(EventKind::Fault, index, 3, from_s), fault_event(EventKind::Heal, index, 3, to_s)]
}

#[test]
fn requests_that_the_next_fault_hits_in_flight_are_not_charged_to_this_one() {
    // Those in flight at 9.2 s are answered long after their timeout.
    let answered = |due| Some(if (8_700..9_500).contains(&due) { 19_000 } else { due + 500 });
    let all = analyse(&run(30, [kill(0, 6.0, 8.0), kill(1, 9.2, 9.5)].concat(), answered));
    assert_eq!([all[0].lost_work, all[1].lost_work], [0, 80]);
}

#[test]
fn an_outage_at_the_heal_is_part_of_the_impact() {
    let answered = |due| Some(if (12_000..12_500).contains(&due) { 12_500 } else { due + 2 });
    recovered(&analyse(&run(20, kill(0, 8.0, 12.0), answered))[0], 4_498.0, 4_500.0);
}

#[test]
fn slowness_after_a_good_second_is_part_of_the_impact() {
    let is_slow = |due| (10_000..13_000).contains(&due) && due % 20 == 0;
    let all = analyse(&run(20, kill(0, 8.0, 13.0), |due| Some(due + if is_slow(due) { 500 } else { 6 })));
    let least = all[0].recover.ms().unwrap();
    assert!(least > 4_900.0 && least <= 5_000.0 && least + all[0].recover_doubt_ms >= 5_000.0, "{all:#?}");
}

#[test]
fn the_wait_for_the_first_answer_of_a_load_is_no_noise() {
    let all =
        analyse(&run(20, kill(0, 8.0, 9.0), |due| (!(8_000..8_300).contains(&due)).then_some(due + 500)));
    assert!(all[0].unavailable.noise_ms().unwrap() < 11.0, "{all:#?}");
}

#[test]
fn steady_errors_are_no_impact() {
    let has_impact = |seed: &u64| {
        let mut rng = evaluation_synthetic::Noise(*seed);
        let fails = Vec::from_iter((0..4_000).map(|_| rng.uniform() < 0.02));
        let run = run(40, kill(0, 6.0, 36.0), |due| (!fails[due as usize / 10]).then_some(due + 2));
        let fault = analyse(&run).remove(0);
        assert!(words::impact(&fault).contains(" without a fault)"), "{fault:#?}");
        fault.recover.ms().is_some_and(|ms| ms > 5_000.0)
    };
    assert_eq!(Vec::from_iter((0..30).filter(has_impact)), [0_u64; 0]);
}
