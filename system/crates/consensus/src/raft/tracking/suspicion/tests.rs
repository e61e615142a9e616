use super::*;

const LEASE: Duration = Duration::from_millis(150);
const TERM: u64 = 3;

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

#[test]
fn death_takes_every_connection_and_a_refusal() {
    let now = Instant::now();
    let mut evidence = Evidence::default();
    evidence.hear(1, 10, now);
    evidence.hear(1, 11, now);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
    // It is not enough that an incoming connection has closed, that outgoing ones are refused, or both, while
    // another connection is open.
    assert!(evidence.end(10));
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
    assert!(evidence.refuse(1));
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
    assert!(evidence.end(11));
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Dead);
    // A new connection from there or to there is a sign of life.
    evidence.hear(1, 12, now);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
    evidence.end(12);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Dead);
    evidence.reach(1);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
}

#[test]
fn closed_connections_alone_are_silence_after_the_lease_and_no_earlier() {
    let now = Instant::now();
    let mut evidence = Evidence::default();
    evidence.hear(1, 10, now);
    assert!(evidence.end(10));
    assert!(!evidence.end(10), "the same end twice");
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + LEASE), Verdict::Alive);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + LEASE + ms(1)), Verdict::Silent);
}

#[test]
fn the_death_of_another_says_nothing_of_the_leader() {
    let now = Instant::now();
    let mut evidence = Evidence::default();
    evidence.hear(1, 10, now);
    evidence.refuse(2);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
    assert_eq!(evidence.verdict(2, TERM, LEASE, now), Verdict::Dead);
}

#[test]
fn candidates_take_turns_and_everybody_has_one() {
    assert_eq!(until_next_try(0, 2, ms(0), ms(1)), ms(0));
    assert_eq!(until_next_try(0, 2, ms(19), ms(1)), ms(0));
    assert_eq!(until_next_try(0, 2, ms(25), ms(1)), ms(15));
    assert_eq!(until_next_try(1, 2, ms(0), ms(1)), ms(20));
    assert_eq!(until_next_try(1, 2, ms(39), ms(1)), ms(0));
    assert_eq!(until_next_try(1, 2, ms(40), ms(1)), ms(20));
    for (pace, waited) in [1, 70].into_iter().flat_map(|pace| (0..400).map(move |by| (ms(pace), ms(by)))) {
        let ready = (0..4).filter(|rank| until_next_try(*rank, 4, waited, pace).is_zero()).count();
        assert_eq!(ready, 1, "after {waited:?}");
    }
    // With a slow disk, each turn lasts until two votes are written.
    assert_eq!(until_next_try(0, 2, ms(399), ms(200)), ms(0));
    assert_eq!(until_next_try(1, 2, ms(399), ms(200)), ms(1));
    assert_eq!(election_timeout(LEASE, ms(200)), ms(950));
}

#[test]
fn a_leader_that_has_resigned_is_given_up_for_a_lease_although_it_is_heard() {
    let now = Instant::now();
    let mut evidence = Evidence::default();
    evidence.hear(1, 10, now);
    evidence.resign(1, TERM, now);
    evidence.hear(1, 10, now + LEASE);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + LEASE), Verdict::Resigned);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + LEASE + ms(1)), Verdict::Alive);
    assert_eq!(evidence.verdict(2, TERM, LEASE, now + RESIGN_GRACE_PERIOD), Verdict::Silent, "another one");
    // A repeated announcement takes effect at once, without another delay.
    let again = now + LEASE + ms(1);
    evidence.resign(1, TERM, again);
    assert_eq!(evidence.verdict(1, TERM, LEASE, again), Verdict::Resigned);
}

#[test]
fn a_resignation_may_be_taken_back_before_anybody_acts_on_it_and_after() {
    let now = Instant::now();
    let mut evidence = Evidence::default();
    evidence.hear(1, 10, now);
    evidence.resign(1, TERM, now);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + RESIGN_GRACE_PERIOD - ms(1)), Verdict::Alive);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + RESIGN_GRACE_PERIOD), Verdict::Resigned);
    evidence.lead_on(1, TERM - 1);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + RESIGN_GRACE_PERIOD), Verdict::Resigned, "an old word");
    evidence.lead_on(1, TERM);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + RESIGN_GRACE_PERIOD), Verdict::Alive);
    // After that, a new resignation counts from its own time.
    evidence.resign(1, TERM, now + ms(50));
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + ms(50)), Verdict::Alive);
}

#[test]
fn a_resignation_counts_in_its_term_alone() {
    let now = Instant::now();
    let mut evidence = Evidence::default();
    evidence.resign(1, TERM, now);
    evidence.hear(1, 10, now + ms(20));
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + ms(20)), Verdict::Resigned);
    assert_eq!(evidence.verdict(1, TERM + 1, LEASE, now + ms(20)), Verdict::Alive, "elected again");
}

#[test]
fn a_majority_is_heard_as_long_as_enough_have_answered() {
    let now = Instant::now();
    let mut evidence = Evidence::default();
    let heard = |evidence: &Evidence, voters: &[NodeId]| evidence.heard_majority(1, voters, now + ms(90));
    assert_eq!(heard(&evidence, &[1]), Some(now + ms(90)), "alone");
    assert_eq!(heard(&evidence, &[1, 2, 3]), None);
    assert_eq!(heard(&evidence, &[]), None);
    evidence.answer(2, now + ms(10));
    assert_eq!(heard(&evidence, &[1, 2, 3]), Some(now + ms(10)));
    assert_eq!(heard(&evidence, &[1, 2]), Some(now + ms(10)));
    assert_eq!(heard(&evidence, &[1, 2, 3, 4]), None);
    assert_eq!(heard(&evidence, &[2, 3]), None, "without a vote of its own");
    evidence.answer(3, now + ms(20));
    evidence.answer(4, now + ms(30));
    assert_eq!(heard(&evidence, &[1, 2, 3]), Some(now + ms(20)));
    assert_eq!(heard(&evidence, &[1, 2, 3, 4]), Some(now + ms(20)));
    assert_eq!(heard(&evidence, &[1, 2, 3, 4, 5]), Some(now + ms(20)));
    assert_eq!(heard(&evidence, &[2, 3, 4]), Some(now + ms(20)));
}

#[test]
fn who_slept_has_not_listened() {
    let began = Instant::now();
    let mut attention = Attention::new(began);
    assert_eq!(attention.look(Some(began), began + ms(10)), ms(10));
    assert_eq!(attention.look(Some(began), began + ms(20)), ms(20));
    // One second without processor time.
    assert_eq!(attention.look(Some(began), began + ms(1_020)), ms(40));
    assert_eq!(attention.look(Some(began), began + ms(1_030)), ms(50));
    // A message ends the silence.
    assert_eq!(attention.look(Some(began + ms(1_035)), began + ms(1_040)), ms(5));
}

#[test]
fn a_rest_excuses_silence_in_its_term_but_no_unanswered_ping() {
    let now = Instant::now();
    let (mut evidence, until) = (Evidence::default(), now + ms(1_000));
    evidence.hear(1, 10, now);
    evidence.allow_quiescence(1, TERM, until);
    assert_eq!(evidence.verdict(1, TERM, LEASE, until + LEASE), Verdict::Alive);
    assert_eq!(evidence.verdict(1, TERM, LEASE, until + LEASE + ms(1)), Verdict::Silent);
    assert_eq!(evidence.verdict(1, TERM + 1, LEASE, until), Verdict::Silent);
    evidence.set_overdue(Some((1, TERM)));
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Overdue);
    assert_eq!(evidence.verdict(1, TERM + 1, LEASE, now), Verdict::Alive);
    evidence.hear(1, 10, now);
    assert_eq!(evidence.verdict(1, TERM, LEASE, now), Verdict::Alive);
    evidence.end_quiescence(now + ms(500));
    assert_eq!(evidence.verdict(1, TERM, LEASE, now + ms(500) + LEASE), Verdict::Alive);
    assert_eq!(evidence.verdict(1, TERM, LEASE, until), Verdict::Silent);
}

#[test]
fn a_vote_is_split_when_nobody_can_win_without_the_former_leader() {
    let is_split = |size: u64, votes: &[(NodeId, NodeId)], given_up| {
        let mut evidence = Evidence::default();
        votes.iter().for_each(|(voter, candidate)| evidence.note_vote(TERM, *voter, *candidate));
        let voters: Vec<_> = (1..=size).collect();
        assert!(!evidence.is_split(TERM + 1, 1, &voters, given_up), "another term");
        evidence.is_split(TERM, 1, &voters, given_up)
    };
    assert!(is_split(3, &[(2, 2)], Some(3)));
    assert!(is_split(3, &[(2, 2), (3, 3)], None));
    assert!(is_split(5, &[(2, 2), (3, 1), (4, 2)], Some(5)));
    assert!(!is_split(3, &[(2, 2)], None), "the third decides");
    assert!(!is_split(3, &[(2, 1)], Some(3)), "won");
    assert!(!is_split(3, &[(2, 2), (3, 2)], Some(3)), "lost");
    assert!(!is_split(5, &[(2, 2), (3, 1)], Some(5)), "the fourth decides");
}

#[test]
fn a_pre_vote_that_crosses_the_own_one_is_refused_once_a_term() {
    let (mut evidence, now) = (Evidence::default(), Instant::now());
    assert!(!evidence.contests(TERM, now));
    assert!(evidence.stand(TERM, now, now + ms(2)));
    assert!(!evidence.contests(TERM, now + ms(3)) && !evidence.contests(TERM + 1, now));
    assert!(evidence.contests(TERM, now));
    assert!(evidence.stand(TERM, now, now + ms(2)));
    assert!(!evidence.contests(TERM, now));
}

#[test]
fn another_candidate_goes_first_for_one_turn_a_term() {
    let (mut evidence, now) = (Evidence::default(), Instant::now());
    evidence.defer(TERM, now, ms(1));
    assert!(!evidence.stand(TERM, now + ms(19), now + ms(30)));
    assert!(evidence.stand(TERM + 1, now, now + ms(30)));
    evidence.defer(TERM, now + ms(19), ms(1));
    assert!(evidence.stand(TERM, now + ms(20), now + ms(30)));
    evidence.hear(1, 1, now + ms(40));
    evidence.defer(TERM, now + ms(50), ms(1));
    assert!(!evidence.stand(TERM, now + ms(50), now + ms(60)), "the leader was back in between");
}

#[test]
fn one_pause_is_no_distance_but_two_late_answers_in_a_row_are() {
    let mut evidence = Evidence::default();
    let mut smoothed_after = |measured| {
        evidence.measure(1, Some(ms(measured)));
        evidence.round_trip().smoothed
    };
    assert_eq!([2, 600, 2, 600].map(&mut smoothed_after), [ms(2); 4]);
    assert!(smoothed_after(600) > ms(50));
}

#[test]
fn a_distant_candidate_is_passed_over_only_if_a_majority_does_not_need_it() {
    let mut evidence = Evidence::default();
    for (node, ms) in [(2, 200), (4, 1), (5, 9)] {
        evidence.measure(node, Some(Duration::from_millis(ms)));
    }
    assert_eq!(evidence.nearby(&[2, 3, 4, 5], 2), [3, 4, 5]);
    assert_eq!(evidence.nearby(&[2, 3], 1), [2, 3]);
    evidence.measure(5, None);
    assert_eq!(evidence.nearby(&[2, 3, 4, 5], 2), [2, 3, 4, 5]);
}
