//! Checks that a request has one effect, even if there is no room to remember more answers.

use super::{fixture::Fixture, *};
use crate::extension::batch::AcknowledgeBatch;

/// Many small requests of one user, in the same minute.
fn acknowledge(fixture: &mut Fixture, user: &str, number: u128) -> Applied {
    let ack = Action::Acknowledge(Acknowledge { user: name(user), upto: 0 });
    fixture.directory.apply(command(1_000_000 + number, ack))
}

#[test]
fn nobody_fills_the_store_for_others_and_what_is_refused_has_no_effect() {
    let mut fixture = Fixture::of(&["anna", "ben", "carl", "dora", "ella", "fred"]);
    let image = fixture.image("anna", &[("fred", 9)]);
    fixture.sets(Quota::AnswerBytes, 1 << 20);
    let full = |answer: &Applied| matches!(answer, Err(Refusal::AnswersFull { .. }));
    // Each of them gets at most a quarter of the space, and together they get at most three.
    let mut number = 0;
    for user in ["anna", "ben", "carl", "dora", "ella"] {
        let mut taken = 0;
        while !full(&acknowledge(&mut fixture, user, number)) {
            (number, taken) = (number + 1, taken + 1);
            assert!(taken < 3_000, "{user} has all of it");
        }
        number += 1;
        let limits = fixture.directory.limits();
        assert!(limits.answer_bytes < (3 << 18) + (1 << 12), "{user}: {limits:?}");
    }
    // Users with few requests are still served.
    let opened = fixture.directory.apply(command(7, open("fred", image)));
    assert!(matches!(opened, Ok(Effect::Opened { views_left: Some(8), .. })), "{opened:?}");
    // A request that is refused because there is no room has no effect, and is accepted when there is room again.
    let before = fixture.directory.clone();
    let revoke = command(8, grant("anna", image, "fred", 0));
    assert!(full(&fixture.directory.apply(revoke.clone())));
    assert_eq!(fixture.directory, before);
    // A retry of an accepted request gets the first answer.
    assert_eq!(fixture.directory.apply(command(7, open("fred", image))), opened);
    fixture.assert_sound();
    // Operators can solve the problem.
    fixture.directory.apply(command(9, quota(Quota::AnswerBytes, 1 << 30))).unwrap();
    assert!(fixture.directory.apply(revoke).is_ok());
    assert_eq!(fixture.directory.image(image).unwrap().grants[&name("fred")].left, 0);
}

#[test]
fn users_who_keep_to_their_pace_are_never_stopped() {
    for users in [&["anna"][..], &["anna", "ben", "carl", "dora", "ella"]] {
        let mut fixture = Fixture::of(users);
        fixture.sets(Quota::AnswerBytes, 1 << 20);
        let mut elapsed = std::time::Duration::ZERO;
        for (number, user) in (1_000_000..).zip(users.iter().cycle()) {
            let at_ms = NOW + elapsed.as_millis() as u64;
            let ack = command(number, Action::Acknowledge(Acknowledge { user: name(user), upto: 0 }));
            let paces = fixture.directory.paces(ack.actor, &ack.action);
            let answer =
                fixture.directory.apply(Command { request: RequestId::new(at_ms, number), at_ms, ..ack });
            assert!(answer.is_ok(), "{answer:?} after {elapsed:?}");
            let waits = paces.iter().flatten().map(|pace| match pace.share {
                Some(_) => pace.interval / users.len() as u32,
                None => pace.interval,
            });
            elapsed += waits.max().unwrap_or_default().max(std::time::Duration::from_millis(1));
            if at_ms > NOW + 2 * REQUEST_WINDOW_MS {
                let limit = if users.len() == 1 { 1 << 18 } else { 3 << 18 };
                let used = fixture.directory.limits().answer_bytes;
                assert!(used > limit / 10 * 7, "only {used} of {limit} bytes are used");
                break;
            }
        }
    }
}

#[test]
fn the_pace_slows_near_the_limit_and_a_full_share_takes_no_turn_of_others() {
    let mut fixture = Fixture::of(&["anna"]);
    fixture.sets(Quota::AnswerBytes, 1 << 20);
    let ack = command(1, Action::Acknowledge(Acknowledge { user: name("anna"), upto: 0 }));
    let action = ack.action;
    let mut paces = Vec::new();
    while acknowledge(&mut fixture, "anna", paces.len() as u128).is_ok() {
        paces.push(fixture.directory.paces(ack.actor, &action));
    }
    let [[Some(halfway), _], [Some(full), of_all]] = [paces[paces.len() / 2], paces[paces.len() - 1]] else {
        panic!("anna is not throttled");
    };
    assert!(full.interval > 15 * halfway.interval, "{full:?} after {halfway:?}");
    assert!(paces[paces.len() - 2][1].is_some() && of_all.is_none());
}

#[test]
fn what_nodes_do_for_a_user_counts_for_that_user() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    fixture.sets(Quota::AnswerBytes, 1 << 20);
    let full = |answer: &Applied| matches!(answer, Err(Refusal::AnswersFull { .. }));
    let (key, password, keep) = (public_key("ben"), PasswordHash::of_nobody(), None);
    let set_key = || Action::SetKey(SetKey { user: name("ben"), key, credentials: 9, keep });
    let set_password = || {
        let (user, password) = (name("ben"), password.clone());
        Action::SetPassword(SetPassword { user, password, credentials: 9, keep })
    };
    let mut number = 1_000_000;
    let mut done = |action: Action| {
        number += 1;
        fixture.directory.apply(command(number, action))
    };
    // None of these has an effect, and each answer is remembered.
    let taken = (0..3_000).find(|_| full(&done(log_in("ben"))));
    assert!(taken.is_some_and(|taken| taken > 1_000), "{taken:?}");
    for action in [log_in("ben"), set_key(), set_password()] {
        assert!(full(&done(action)));
    }
    assert!(!full(&done(log_in("anna"))));
}

#[test]
fn when_nothing_more_can_be_remembered_nobody_but_an_operator_is_served() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    fixture.sets(Quota::AnswerBytes, 8 << 20);
    let full = |answer: &Applied| matches!(answer, Err(Refusal::AnswersFull { .. }));
    let mut number = 0;
    while !full(&acknowledge(&mut fixture, "anna", number)) {
        number += 1;
    }
    // Now the answers take more space than allowed.
    fixture.sets(Quota::AnswerBytes, 1 << 20);
    assert!(fixture.directory.limits().answer_bytes > 1 << 20);
    let bens = acknowledge(&mut fixture, "ben", number + 1);
    assert!(matches!(bens, Err(Refusal::AnswersFull { limit: 0x10_0000, .. })), "{bens:?}");
    assert!(full(&fixture.directory.apply(command(7, register("carl")))));
    fixture.sets(Quota::AnswerBytes, 8 << 20);
    acknowledge(&mut fixture, "ben", number + 1).unwrap();
}

fn quota(quota: Quota, limit: u64) -> Action {
    Action::SetQuotas(SetQuotas { set: vec![(quota, limit)], founding: false })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    /// Invariant 3, while time passes and the store is sometimes full: an accepted request takes effect once, and all
    /// of its retries get the first answer, as long as they are in time.
    #[test]
    fn every_retry_gets_the_first_answer(
        steps in prop::collection::vec((0u64..60_000, 0usize..3, 0usize..40, 0u8..8), 1..60)
    ) {
        let mut fixture = Fixture::of(&["anna", "ben"]);
        let image = fixture.image("anna", &[("ben", 1_000)]);
        fixture.sets(Quota::AnswerBytes, 1 << 20);
        let mut given: BTreeMap<RequestId, Applied> = BTreeMap::new();
        let (mut now, mut number, mut opened) = (NOW, 0, 0);
        for (later, what, which, crowd) in steps {
            now += later / 4;
            if crowd == 0 {
                // Enough to fill Ben's share.
                for _ in 0..2_000 {
                    number += 1;
                    let ack = Action::Acknowledge(Acknowledge { user: name("ben"), upto: 0 });
                    let request = RequestId::new(now, 1 << 70 | number);
                    let _ = fixture.directory.apply(Command { request, at_ms: now, ..command(0, ack) });
                }
            }
            let old = given.keys().nth_back(which).copied();
            let request = match old {
                Some(old) if what > 0 => old,
                _ => {
                    number += 1;
                    RequestId::new(now, number)
                }
            };
            let answer = fixture.directory.apply(Command { request, at_ms: now, ..command(0, open("ben", image)) });
            match (given.get(&request), &answer) {
                (_, Err(Refusal::RequestOutOfTime { off_ms, .. })) => prop_assert!(*off_ms > REQUEST_WINDOW_MS),
                (Some(first), answer) => prop_assert_eq!(first, answer),
                (None, Err(Refusal::AnswersFull { .. })) => {}
                (None, answer) => {
                    opened += u64::from(answer.is_ok());
                    given.insert(request, answer.clone());
                }
            }
            prop_assert_eq!(fixture.directory.image(image).unwrap().grants[&name("ben")].used, opened);
        }
        fixture.assert_sound();
    }
}

/// Ben opens an image under the ids of a batch. Returns the commands.
fn open_in_batch(fixture: &mut Fixture, batch: AcknowledgeBatch, count: u128) -> Vec<Command> {
    let image = fixture.image("anna", &[("ben", 2_000)]);
    let opening =
        |number| Command { request: RequestId(batch.id().0 + number), ..command(0, open("ben", image)) };
    let commands: Vec<_> = (1..=count).map(opening).collect();
    for command in &commands {
        fixture.directory.apply(command.clone()).unwrap();
    }
    commands
}

fn acknowledge_batch(fixture: &mut Fixture, batch: AcknowledgeBatch) {
    let action = Action::Extension(batch.into());
    let entry = Command { request: request(5), at_ms: NOW, actor: Actor::Unauthenticated, action };
    assert_eq!(fixture.directory.apply(entry), Ok(Effect::Done));
    assert!(fixture.directory.work() <= MAX_WORK);
}

const BATCH: AcknowledgeBatch = AcknowledgeBatch { unix_ms: NOW, secret: 7 };

#[test]
fn an_acknowledged_batch_takes_the_space_of_one_answer_and_its_duplicates_have_no_effect() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    let commands = open_in_batch(&mut fixture, BATCH, 1_022);
    let before = fixture.directory.limits().answer_bytes;
    acknowledge_batch(&mut fixture, BATCH);
    assert!(fixture.directory.limits().answer_bytes < before / 100);
    fixture.assert_sound();

    let mut restored = sections::copy(&fixture.directory);
    // The last one was given up by its client before it arrived.
    let straggler = Command { request: RequestId(BATCH.id().0 + 1_023), ..commands[0].clone() };
    for late in [&commands[0], &commands[1_021], &straggler] {
        assert_eq!(restored.apply(late.clone()), Err(Refusal::AnsweredBefore { request: late.request }));
    }
    acknowledge_batch(&mut fixture, BATCH);
    assert_eq!(restored, fixture.directory);

    // The tombstone expires, and then the clock is set back.
    let later = NOW + 2 * REQUEST_WINDOW_MS;
    let at = |at_ms, number, action| Command {
        request: RequestId::new(at_ms, number),
        at_ms,
        ..command(0, action)
    };
    for number in 0..3 {
        let _ = restored.apply(at(later, number, quota(Quota::AnswerBytes, 1 << 30)));
    }
    assert!(!restored.has_answered(BATCH.id()));
    restored.apply(at(NOW + 1_000, 9, Action::SetClock(SetClock { clock_ms: NOW + 1_000 }))).unwrap();
    assert!(matches!(restored.apply(commands[0].clone()), Err(Refusal::RequestForgotten { .. })));
}

#[test]
#[cfg(debug_assertions)]
fn planted_bugs_are_found() {
    veil_types::mutant::assert_found_by(
        veil_types::mutant::Mutant::AcknowledgedAgain,
        an_acknowledged_batch_takes_the_space_of_one_answer_and_its_duplicates_have_no_effect,
    );
}

#[test]
fn only_the_secret_acknowledges_a_batch_and_it_does_so_when_the_space_is_full() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    open_in_batch(&mut fixture, BATCH, 1_023);
    fixture.sets(Quota::AnswerBytes, 1 << 20);
    let taken = (0..).find(|number| acknowledge(&mut fixture, "ben", *number).is_err()).unwrap();
    let full = fixture.directory.clone();
    for secret in [8, BATCH.id().0] {
        acknowledge_batch(&mut fixture, AcknowledgeBatch { secret, ..BATCH });
    }
    assert_eq!(fixture.directory, full);
    acknowledge_batch(&mut fixture, BATCH);
    acknowledge(&mut fixture, "ben", taken).unwrap();
}
