use super::{fixture::Fixture, *};

#[test]
fn a_request_waits_until_the_owner_grants_another_number_or_refuses() {
    let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
    let image = fixture.image("anna", &[]);
    fixture.asks_for("ben", image, 3).unwrap();
    fixture.asks_for("carl", image, 1).unwrap();
    fixture.asks_for("ben", image, 5).unwrap();
    let waiting = fixture.directory.requests(&name("anna"), None, 10);
    let seen: Vec<_> = waiting.iter().map(|(_, user, ask)| (user.as_str(), ask.views)).collect();
    assert_eq!(seen, [("ben", 5), ("carl", 1)], "asking again replaces");
    assert_eq!(fixture.directory.requests(&name("anna"), Some(&(image, name("ben"))), 10), waiting[1..]);
    assert_eq!(fixture.directory.requests(&name("anna"), Some(&(ImageId(u128::MAX), name("zoe"))), 10), []);

    let granted = fixture.settles("anna", image, "ben", Some(2));
    assert_eq!(granted, Ok(Effect::Granted { views_left: 2, revision: 1 }));
    assert_eq!(fixture.settles("anna", image, "carl", None), Ok(Effect::Done));
    assert_eq!(fixture.inbox("ben"), [Notice::Granted { image, owner: name("anna"), views_left: 2 }]);
    assert_eq!(fixture.inbox("carl"), [Notice::Refused { image, owner: name("anna") }]);
    assert_eq!(fixture.inbox("anna"), [], "what is settled waits no more");
    let none = Refusal::NoRequest { image, user: name("ben") };
    assert_eq!(fixture.settles("anna", image, "ben", Some(9)), Err(none));
    assert!(fixture.does(open("ben", image)).is_ok() && fixture.does(open("carl", image)).is_err());
    fixture.assert_sound();
}

#[test]
fn a_grant_settles_a_request_and_a_revocation_does_not() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    let image = fixture.image("anna", &[("ben", 1)]);
    fixture.asks_for("ben", image, 3).unwrap();
    fixture.does(grant("anna", image, "ben", 0)).unwrap();
    assert_eq!(fixture.directory.requests(&name("anna"), None, 10).len(), 1);
    fixture.does(grant("anna", image, "ben", 1)).unwrap();
    assert_eq!(fixture.directory.requests(&name("anna"), None, 10), []);
    assert_eq!(fixture.inbox("anna"), []);
}

#[test]
fn requests_have_their_limits_and_say_them() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    let image = fixture.image("anna", &[]);
    assert_eq!(fixture.asks_for("anna", image, 1), Err(Refusal::OwnImage { image }));
    let message = |answer: Applied| answer.unwrap_err().to_string();
    assert_eq!(message(fixture.asks_for("ben", image, 0)), "views asked for is 0, the minimum is 1");
    let text = "views asked for is 1000001, the limit is 1000000";
    assert_eq!(message(fixture.asks_for("ben", image, MAX_VIEWS + 1)), text);
    let note = "x".repeat(MAX_NOTE_LEN + 1);
    let ask = Action::AskForViews(AskForViews { user: name("ben"), image, views: 1, note });
    assert_eq!(message(fixture.does(ask)), "length of the note in characters is 201, the limit is 200");
    for _ in 0..MAX_ASKS_OF_ONE {
        let image = fixture.image("anna", &[]);
        fixture.asks_for("ben", image, 1).unwrap();
    }
    let (last, one_more) = (ImageId(fixture.last().0 - 1), fixture.image("anna", &[]));
    let text = "number of your requests that wait for the owner is 101, the limit is 100";
    assert_eq!(message(fixture.asks_for("ben", one_more, 1)), text);
    fixture.asks_for("ben", last, 2).unwrap();
    fixture.settles("anna", last, "ben", None).unwrap();
    fixture.asks_for("ben", one_more, 1).unwrap();
}

/// Two requests of one user for one image have the same place in the index when the clock has not moved between them.
#[test]
fn a_request_that_replaces_another_within_a_millisecond_is_counted() {
    let mut fixture = Fixture::of(&["anna", "carl"]);
    let image = fixture.image("anna", &[]);
    let at_ms = fixture.directory.clock_ms();
    for number in [5_000, 5_001] {
        let (user, note) = (name("carl"), String::new());
        let ask = Action::AskForViews(AskForViews { user, image, views: 3, note });
        fixture.directory.apply(Command { at_ms, ..command(number, ask) }).unwrap();
    }
    fixture.assert_sound();
}
