//! Tests who may register, and that an invitation works only once.

use veil_crypto::identity::{InvitationId, InvitationToken};

use super::{fixture::Fixture, *};

const HOUR_MS: u64 = 3_600_000;

fn id(byte: u8) -> InvitationId {
    InvitationToken::from_bytes([byte; 16]).id()
}

fn policy(mode: RegistrationMode) -> Action {
    SetRegistration { mode: Some(mode), ..SetRegistration::default() }.into()
}

fn invite(user: &str, byte: u8, valid_s: Option<u64>) -> Action {
    Invite { user: name(user), invitation: id(byte), valid_s }.into()
}

fn register_with(byte: u8, user: &str) -> Action {
    let register = Register { user: name(user), key: public_key(user), password: None };
    RegisterInvited { register, invitation: id(byte) }.into()
}

/// Anna and Ben, in a cluster in which registration requires an invitation.
fn invited_only() -> Fixture {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    fixture.does(policy(RegistrationMode::Invited)).unwrap();
    fixture
}

#[test]
fn everybody_may_register_until_an_operator_says_otherwise() {
    let mut fixture = Fixture::of(&["anna"]);
    assert_eq!(fixture.does(invite("anna", 1, None)), Ok(Effect::Invited { expires_ms: None }));
    assert!(fixture.directory.invitations.is_empty());
    fixture.does(register("ben")).unwrap();
    fixture.does(register_with(1, "cy")).unwrap();
    fixture.does(policy(RegistrationMode::Invited)).unwrap();
    assert_eq!(fixture.does(register("dora")), Err(Refusal::InvitationNeeded));
    fixture.does(policy(RegistrationMode::Closed)).unwrap();
    assert_eq!(fixture.does(register("dora")), Err(Refusal::RegistrationClosed));
    assert_eq!(fixture.does(invite("anna", 1, None)), Err(Refusal::RegistrationClosed));
    let by_operator = Command { actor: Actor::Operator, ..command(900, register("dora")) };
    assert_eq!(fixture.directory.apply(by_operator), Ok(Effect::Registered));
    fixture.assert_sound();
}

#[test]
fn an_invitation_lets_one_person_in_and_a_retry_gets_the_first_answer() {
    let mut fixture = invited_only();
    fixture.does(invite("anna", 1, None)).unwrap();
    fixture.assert_sound();
    // After a refusal, the user can try again with another name.
    assert_eq!(fixture.does(register_with(1, "ben")), Err(Refusal::NameTaken { user: name("ben") }));
    let first = command(900, register_with(1, "cy"));
    assert_eq!(fixture.directory.apply(first.clone()), Ok(Effect::Registered));
    let after = fixture.directory.clone();
    assert_eq!(fixture.directory.apply(first), Ok(Effect::Registered));
    assert_eq!(fixture.directory, after);
    for user in ["dora", "cy"] {
        assert_eq!(fixture.does(register_with(1, user)), Err(Refusal::InvitationOver));
    }
    assert_eq!(fixture.does(register_with(2, "dora")), Err(Refusal::InvitationOver));
    assert_eq!(fixture.directory.invitations(&name("anna"), NOW), []);
    fixture.assert_sound();
}

#[test]
fn an_invitation_is_taken_back_by_who_gave_it() {
    let mut fixture = invited_only();
    fixture.does(invite("anna", 1, None)).unwrap();
    let revoke = |user| RevokeInvitation { user: name(user), invitation: id(1) };
    assert_eq!(fixture.does(revoke("ben").into()), Err(Refusal::InvitationOver));
    assert_eq!(fixture.does(revoke("anna").into()), Ok(Effect::Done));
    assert_eq!(fixture.does(register_with(1, "cy")), Err(Refusal::InvitationOver));
    fixture.assert_sound();
}

#[test]
fn an_invitation_expires_and_is_forgotten() {
    let mut fixture = invited_only();
    let Ok(Effect::Invited { expires_ms: Some(expires_ms) }) = fixture.does(invite("anna", 1, Some(3_600)))
    else {
        panic!("no invitation")
    };
    let began_ms = fixture.directory.clock_ms();
    assert_eq!(expires_ms, began_ms + HOUR_MS);
    assert_eq!(fixture.directory.invitations(&name("anna"), expires_ms - 1).len(), 1);
    assert_eq!(fixture.directory.invitations(&name("anna"), expires_ms), []);
    let late = |at_ms: u64, number, user| {
        let request = RequestId::new(at_ms, number);
        Command { request, at_ms, ..command(0, register_with(1, user)) }
    };
    assert_eq!(fixture.directory.clone().apply(late(expires_ms - 1, 1, "cy")), Ok(Effect::Registered));
    assert_eq!(fixture.directory.apply(late(expires_ms, 1, "cy")), Err(Refusal::InvitationOver));
    assert!(fixture.directory.invitations.is_empty());
    fixture.assert_sound();
}

#[test]
fn invitations_are_limited_as_the_policy_says() {
    let mut fixture = invited_only();
    let set = |valid_s, longest_s, per_user| SetRegistration { mode: None, valid_s, longest_s, per_user };
    // The default validity never exceeds the maximum.
    fixture.does(set(None, Some(60), Some(2)).into()).unwrap();
    let expected =
        RegistrationPolicy { mode: RegistrationMode::Invited, valid_s: 60, longest_s: 60, per_user: 2 };
    assert_eq!(fixture.directory.registration(), expected);
    for (set, message) in [
        (set(Some(61), None, None), "usual validity of invitations in s is 61, the limit is 60"),
        (set(Some(0), None, None), "usual validity of invitations in s is 0, the minimum is 1"),
        (set(None, Some(u64::MAX), None), "the limit is 31536000"),
        (set(None, None, Some(1_001)), "number of open invitations of a user is 1001, the limit is 1000"),
    ] {
        let refused = fixture.does(set.into()).unwrap_err().to_string();
        assert!(refused.contains(message), "{message:?} is not in {refused:?}");
    }
    assert_eq!(fixture.directory.registration(), expected);

    for valid_s in [0, 61, u64::MAX] {
        assert!(fixture.does(invite("anna", 9, Some(valid_s))).is_err(), "{valid_s} s");
    }
    fixture.does(invite("anna", 1, None)).unwrap();
    assert!(matches!(fixture.does(invite("ben", 1, None)), Err(Refusal::OtherRecord { .. })));
    fixture.does(invite("anna", 2, None)).unwrap();
    let refused = fixture.does(invite("anna", 3, None)).unwrap_err().to_string();
    assert_eq!(refused, "number of your open invitations is 3, the limit is 2");
    fixture.does(invite("ben", 3, None)).unwrap();
    fixture.does(register_with(1, "cy")).unwrap();
    fixture.does(invite("anna", 4, None)).unwrap();
    fixture.assert_sound();
}

#[test]
fn many_that_expire_together_are_forgotten_a_few_at_a_time() {
    let mut fixture = invited_only();
    fixture.does(SetRegistration { per_user: Some(100), ..SetRegistration::default() }.into()).unwrap();
    for byte in 0..100 {
        fixture.does(invite("anna", byte, Some(60))).unwrap();
    }
    let late = fixture.directory.clock_ms() + HOUR_MS;
    let mut left = 100;
    for number in 0.. {
        let request = RequestId::new(late, number);
        let ack = Action::Acknowledge(Acknowledge { user: name("anna"), upto: 0 });
        fixture.directory.apply(Command { request, at_ms: late, ..command(0, ack) }).unwrap();
        let before = std::mem::replace(&mut left, fixture.directory.invitations.len());
        assert!(left < before && before <= left + 16, "{left} after {before}");
        if left == 0 {
            break;
        }
    }
    fixture.assert_sound();
}
