//! Checks that the work of each command is bounded, however many records it makes obsolete.

use super::{
    fixture::{Fixture, group},
    *,
};

/// Applies commands until all obsolete records are deleted, and checks the work of each. Returns their number.
fn clear(fixture: &mut Fixture) -> usize {
    let mut commands = 0;
    while fixture.directory.is_clearing_away() {
        fixture.acknowledges("zoe", 0);
        commands += 1;
        assert!(commands <= MAX_GROUP_IMAGES, "it never ends");
    }
    commands
}

#[test]
fn a_group_of_many_images_ends_at_once_and_is_cleared_away_bit_by_bit() {
    const IMAGES: usize = 1_000;
    let mut fixture = Fixture::of(&["anna", "ben", "zoe"]);
    fixture.create("anna", "choir").unwrap();
    let images: Vec<ImageId> = (0..IMAGES).map(|_| fixture.image("anna", &[])).collect();
    for image in &images {
        fixture.grants_group("anna", *image, "choir", 2).unwrap();
        assert!(fixture.work < 8, "{}", fixture.work);
    }
    fixture.joins("ben", "choir", "anna");
    for number in 0..100 {
        fixture.add_user(&format!("u{number}"));
        fixture.asks(&format!("u{number}"), "choir").unwrap();
    }
    fixture.leaves("anna", "choir").unwrap();
    assert_eq!(fixture.list("ben").len(), IMAGES);
    fixture.leaves("ben", "choir").unwrap();
    assert!(fixture.work < 200, "{}", fixture.work);
    // The records are already invisible, although most of them still exist.
    assert!(fixture.directory.is_clearing_away());
    assert_eq!((fixture.list("ben"), fixture.directory.group(&group("choir"))), (vec![], None));
    assert_eq!(fixture.directory.groups(None, 10), []);
    let none = Refusal::NoGrant { image: images[IMAGES - 1], viewer: name("ben") };
    assert_eq!(fixture.does(open("ben", images[IMAGES - 1])), Err(none));
    let owners = fixture.directory.details(&name("anna"), images[IMAGES - 1]).unwrap();
    assert_eq!(owners.group_grants, []);
    assert_eq!(fixture.create("ben", "choir"), Err(Refusal::GroupEnding { group: group("choir") }));
    fixture.assert_sound();
    let commands = clear(&mut fixture);
    assert!((IMAGES / CLEARED_AT_ONCE / 4..IMAGES).contains(&commands), "{commands} commands");
    assert!(images.iter().all(|id| fixture.directory.image(*id).unwrap().group_grants.is_empty()));
    assert_eq!(fixture.inbox("u7"), [Notice::JoinRefused { group: group("choir") }]);
    fixture.create("ben", "choir").unwrap();
    assert_eq!(fixture.list("ben"), []);
    fixture.assert_sound();
}

#[test]
fn an_image_that_a_thousand_ask_for_is_withdrawn_at_once() {
    let mut fixture = Fixture::of(&["anna", "ben", "zoe"]);
    let viewers: Vec<String> = (0..MAX_GRANTS).map(|number| format!("v{number}")).collect();
    viewers.iter().for_each(|viewer| fixture.add_user(viewer));
    let image = fixture.image("anna", &[("ben", 300)]);
    for viewer in &viewers[1..] {
        fixture.does(grant("anna", image, viewer, 1)).unwrap();
    }
    for _ in 0..2 * VIEWS_KEPT {
        fixture.does(open("ben", image)).unwrap();
    }
    for number in 0..MAX_ASKS {
        fixture.add_user(&format!("u{number}"));
        fixture.asks_for(&format!("u{number}"), image, 1).unwrap();
    }
    fixture.withdraws("anna", image).unwrap();
    assert!(fixture.work < 600, "{}", fixture.work);
    assert_eq!(fixture.directory.requests(&name("anna"), None, PAGE_LIMIT), []);
    fixture.assert_sound();
    clear(&mut fixture);
    let gone = Notice::Withdrawn { image, owner: name("anna") };
    assert_eq!((fixture.inbox("u7"), fixture.inbox("v7")), (vec![gone.clone()], vec![gone]));
    assert_eq!(fixture.inbox("anna"), []);
    assert_eq!(fixture.directory.usage(&name("u7")).requests, 0);
    fixture.assert_sound();
}

#[test]
fn what_was_read_is_gone_at_once_and_a_full_inbox_makes_room_of_it_first() {
    let mut fixture = Fixture::of(&["anna", "ben", "zoe"]);
    let posted = |fixture: &mut Fixture, from: u64, to: u64| {
        for number in from..to {
            let (image, owner) = (ImageId(u128::from(number)), name(&format!("u{}", number % 10)));
            fixture.directory.notify(&name("ben"), Notice::Refused { image, owner });
        }
    };
    posted(&mut fixture, 0, MAX_NOTICES);
    fixture.acknowledges("ben", MAX_NOTICES - 1);
    assert!(fixture.work < 200, "{}", fixture.work);
    assert_eq!(fixture.inbox("ben").len(), 1);
    // Notices arrive faster than read ones are deleted. Read ones make room, so nothing is lost.
    posted(&mut fixture, MAX_NOTICES, MAX_NOTICES + 200);
    let page = fixture.directory.inbox(&name("ben"), None, PAGE_LIMIT);
    assert_eq!((page.notices.len(), page.dropped), (201, 0));
    fixture.assert_sound();
    clear(&mut fixture);
    assert_eq!(fixture.inbox("ben").len(), 201);
    fixture.assert_sound();
}

#[test]
fn what_was_read_makes_room_before_anything_of_whoever_has_most_in_an_inbox() {
    let mut fixture = Fixture::of(&["ben"]);
    let ben = name("ben");
    let refuse = |fixture: &mut Fixture, number: u64, owner: String| {
        let (image, owner) = (ImageId(u128::from(number)), name(&owner));
        fixture.directory.notify(&ben, Notice::Refused { image, owner });
    };
    (0..1_000).for_each(|number| refuse(&mut fixture, number, format!("u{}", number % 100)));
    let read = Acknowledge { user: ben.clone(), upto: 1_000 };
    read.execute(&mut fixture.directory, request(1)).unwrap();
    (1_000..2_500).for_each(|number| refuse(&mut fixture, number, format!("loud{}", number % 5)));
    let page = fixture.directory.inbox(&ben, None, PAGE_LIMIT);
    assert_eq!((page.notices[0].0, page.dropped), (1_001, 0));
    assert_eq!(fixture.directory.notices_of(&ben, 1_001).count(), 1_500);
}

#[test]
fn expired_answers_are_forgotten_a_few_at_a_time() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    for number in 0..500 {
        fixture.does(register(&format!("u{number}"))).unwrap();
    }
    let held = fixture.directory.limits().answers;
    // After a period without requests.
    let late = NOW + MAX_SESSION_MS / 2;
    let mut answers = vec![held];
    for number in 0..200 {
        let request = RequestId::new(late + number, 1);
        let ack = Action::Acknowledge(Acknowledge { user: name("anna"), upto: 0 });
        let command = Command { request, at_ms: late + number, ..command(0, ack) };
        fixture.directory.apply(command).unwrap();
        assert!(fixture.directory.work() < 64, "{}", fixture.directory.work());
        answers.push(fixture.directory.limits().answers);
        // A request that is out of time gets the same refusal, whether or not its answer was forgotten.
        let old = Command { at_ms: late, ..self::command(1_001, register("anna")) };
        let refused = fixture.directory.clone().apply(old);
        assert!(matches!(refused, Err(Refusal::RequestOutOfTime { .. })), "{refused:?}");
    }
    assert!(answers.windows(2).all(|two| two[0] <= two[1] + 8), "{answers:?}");
    assert_eq!(answers.last(), Some(&200), "only those of this hour");
}

#[test]
fn sessions_that_have_ended_are_forgotten_a_few_at_a_time() {
    let mut fixture = Fixture::of(&[]);
    for number in 0..200 {
        fixture.add_user(&format!("u{number}"));
    }
    // After a period without requests, in which all of them have expired.
    let late = NOW + 2 * MAX_SESSION_MS;
    let mut left = fixture.directory.sessions.len();
    assert_eq!(left, 200);
    for number in 0.. {
        let request = RequestId::new(late, number);
        let register = register(&format!("v{number}"));
        fixture.directory.apply(Command { request, at_ms: late, ..command(0, register) }).unwrap();
        let before = std::mem::replace(&mut left, fixture.directory.sessions.len());
        assert!(fixture.directory.work() < 64, "{}", fixture.directory.work());
        assert!(left < before && before <= left + 16, "{left} after {before}");
        if left == 0 {
            break;
        }
    }
    fixture.assert_sound();
}
