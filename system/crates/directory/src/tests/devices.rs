//! Devices, lock-outs and recovery keys.

use veil_crypto::identity::KeyPair;

use super::{fixture::Fixture, *};
use crate::extension::{
    device::{Enrol, MAX_DEVICES},
    lock_out::{LockOut, SetRecoveryKey},
};

fn token(byte: u8) -> SessionToken {
    SessionToken::from_bytes([byte; 32])
}

fn pair(byte: u8) -> KeyPair {
    KeyPair::from_seed([byte; 32])
}

fn enrol(fixture: &mut Fixture, secret: u8) -> Applied {
    let user = name("anna");
    let session = session(&user);
    fixture.extends(Actor::Session(session), Enrol { user, secret: token(secret), session })
}

/// Gives anna device 200 and recovery key 1.
pub(super) fn add_examples(fixture: &mut Fixture) {
    enrol(fixture, 200).unwrap();
    fixture
        .extends(Actor::Operator, SetRecoveryKey::new(request(0), name("anna"), pair(1).public(), None))
        .unwrap();
}

fn anna() -> Fixture {
    let mut fixture = Fixture::of(&["anna"]);
    fixture.directory.cluster_version = 3;
    add_examples(&mut fixture);
    fixture
}

fn next_request(fixture: &Fixture) -> RequestId {
    RequestId(fixture.last().0 + 1)
}

#[test]
fn a_session_belongs_to_one_device_even_after_a_renewal() {
    let mut fixture = anna();
    let user = name("anna");
    fixture.does(Renew { session: session(&user), user, lifetime_ms: 60_000 }.into()).unwrap();
    assert_eq!(enrol(&mut fixture, 201), Err(Refusal::SessionTaken));
    assert_eq!(fixture.directory.account(&name("anna"), NOW).devices.len(), 1);
}

#[test]
fn expired_sessions_stay_listed_and_displace_no_enrolled_device() {
    let mut fixture = anna();
    for number in 0..70 {
        let session = token(number).id();
        let login =
            LogIn { user: name("anna"), session, device: "old".to_owned(), lifetime_ms: 1, credentials: 0 };
        fixture.does(login.into()).unwrap();
        let listed = fixture.directory.account(&name("anna"), NOW + 1_000).devices;
        assert!(listed.iter().any(|device| device.id == session && device.sessions.is_empty()));
    }
    assert_eq!(fixture.directory.devices.len(), MAX_DEVICES);
    assert!(fixture.directory.devices.contains_key(&(name("anna"), token(200).id())));
}

#[test]
fn a_recovery_key_signs_one_lock_out_for_one_request() {
    let mut fixture = anna();
    let mut lock_out = |signer, other_request: Option<RequestId>| {
        let request = other_request.unwrap_or_else(|| next_request(&fixture));
        fixture.extends(
            Actor::Unauthenticated,
            LockOut::new(request, name("anna"), &pair(signer), &pair(2), Vec::new()),
        )
    };
    let refused = Err(Refusal::CredentialsChanged { user: name("anna") });
    assert_eq!(lock_out(9, None), refused);
    assert_eq!(lock_out(1, Some(request(0))), refused);
    assert_eq!(lock_out(1, None), Ok(Effect::Done));
    assert_eq!(lock_out(1, None), refused);
    assert!(fixture.directory.account(&name("anna"), NOW).devices.is_empty());
}

#[test]
fn a_session_without_the_key_sets_no_recovery_key() {
    let mut fixture = anna();
    for own in [None, Some(pair(9))] {
        let set = SetRecoveryKey::new(next_request(&fixture), name("anna"), pair(3).public(), own.as_ref());
        fixture.extends(Actor::Session(session(&name("anna"))), set).unwrap_err();
    }
    assert_eq!(fixture.directory.recovery_keys[&name("anna")], pair(1).public());
}
