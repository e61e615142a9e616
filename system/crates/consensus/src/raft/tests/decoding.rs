//! The decoder for untrusted input, on the messages of clients and nodes.

use std::collections::BTreeMap;

use proptest::prelude::*;
use serde::{Serialize, de::DeserializeOwned};
use veil_directory::{Hex, MAX_GRANTS, MAX_RECORDS, Record, Restore, UserRecord};
use veil_types::{
    ImageId, Member, RequestId, UserName,
    codec::{
        self,
        untrusted::{DEPTH, Malformed, decode},
    },
};
use veil_wire::{
    client::{Answer, Asked, Change, MemberRole, NewImage, Reply, Request},
    frame::{Envelope, from_frame},
};

use crate::raft::{ClusterAnswer, ClusterRequest};

/// The kinds of fields that no message has.
type Mixed =
    ((u8, i8, bool, ()), (u16, u128), (i16, i32, i64, i128), (f32, f64), BTreeMap<String, Box<[u8; 3]>>);

proptest! {
    #[test]
    fn bytes_mean_what_they_mean_to_bincode(bytes in likely()) {
        alike::<Mixed>(&bytes)?;
        alike::<Envelope<Asked>>(&bytes)?;
        alike::<Envelope<Answer>>(&bytes)?;
        alike::<Envelope<ClusterRequest>>(&bytes)?;
        alike::<Envelope<ClusterAnswer>>(&bytes)?;
    }
}

/// Bytes that resemble messages: small numbers, and sometimes the marker of a larger one.
fn likely() -> impl Strategy<Value = Vec<u8>> {
    let byte = prop_oneof![9 => 0..40u8, 1 => 251..=254u8, 1 => any::<u8>()];
    proptest::collection::vec(byte, 0..200)
}

/// Checks that bincode and the codec accept the same bytes, with the same result.
fn alike<T: DeserializeOwned + Serialize + std::fmt::Debug>(bytes: &[u8]) -> Result<(), TestCaseError> {
    let config = bincode::config::standard().with_limit::<0x10_0000>();
    let theirs = bincode::serde::borrow_decode_from_slice::<T, _>(bytes, config).ok();
    let theirs =
        theirs.filter(|(_, used)| *used == bytes.len()).map(|(value, _)| codec::encode(&value).unwrap());
    let trusted = codec::decode::<T>(bytes);
    prop_assert_eq!(theirs, trusted.as_ref().ok().map(|value| codec::encode(value).unwrap()));
    match (trusted, decode::<T>(bytes)) {
        (Ok(theirs), Ok(ours)) => {
            prop_assert_eq!(codec::encode(&theirs).unwrap(), codec::encode(&ours).unwrap());
        }
        (Err(_), Err(_))
        | (Ok(_), Err(Malformed::Grows { .. } | Malformed::Nested | Malformed::Value(_))) => {}
        (theirs, ours) => prop_assert!(false, "{theirs:?} and {ours:?}"),
    }
    Ok(())
}

#[test]
fn answers_within_answers_end_before_the_stack_does() {
    // `Stale` without an age, around another one, and so on.
    let nested = |levels: usize| [&[0][..], &[34, 0].repeat(levels), &[23]].concat();
    let once = decode::<Answer>(&nested(1)).unwrap();
    assert_eq!(once, Ok(Reply::Stale { age_ms: None, reply: Box::new(Reply::Done) }));
    for levels in [DEPTH, 1_000, 10_000_000] {
        assert_eq!(decode::<Answer>(&nested(levels)), Err(Malformed::Nested));
    }
    // The decoder for frames has the same limits.
    let frame = [&[1][..], &nested(1_000)].concat();
    assert!(matches!(from_frame::<Envelope<Answer>>(&frame), Err(Malformed::Nested)));
}

#[test]
fn a_list_is_refused_at_its_limit_and_before_it_has_grown() {
    let avoid = |count| codec::encode(&Request::AssignWorker { avoid: vec![0; count] }).unwrap();
    assert!(decode::<Request>(&avoid(64)).is_ok());
    let refused = decode::<Request>(&avoid(65)).unwrap_err().to_string();
    assert_eq!(refused, "a list of more than 64 elements");
    // Lists without their own limit have that of the whole message.
    let role = MemberRole { member: Member::default(), voter: true };
    let members: Answer = Ok(Reply::Members(vec![role; 10_000]));
    let refused = decode::<Answer>(&codec::encode(&members).unwrap()).unwrap_err();
    assert!(matches!(refused, Malformed::Grows { .. }), "{refused}");
}

#[test]
fn every_list_and_map_in_a_request_has_a_limit_of_its_own() {
    let request = RequestId(1);
    let (owner, original): (UserName, _) = ("anna".parse().unwrap(), bytes::Bytes::new());
    let seal = |count: usize| {
        let grants = (0..count).map(|number| (format!("u{number}").parse().unwrap(), 1)).collect();
        let image = NewImage { grants, ..NewImage::of(owner.clone()) };
        Request::Seal { request, image, original: original.clone(), time_left_ms: 0 }
    };
    let seal_for_groups = |count: usize| {
        let group_grants = (0..count).map(|number| (format!("g{number}").parse().unwrap(), 1)).collect();
        let image = NewImage { group_grants, ..NewImage::of(owner.clone()) };
        Request::Seal { request, image, original: original.clone(), time_left_ms: 0 }
    };
    let announce = |count| Request::Announce { address: "h:1".to_owned(), offers: vec![ImageId(1); count] };
    let restore = |count| {
        // A long message, which may therefore use this much memory.
        let record = UserRecord {
            user: owner.clone(),
            registered_ms: 1,
            key: Hex(vec![1; 200]),
            password_hash: None,
            credentials: 0,
            blocked: Vec::new(),
        };
        let change = Change::Restore(Restore { records: vec![Record::User(record); count] });
        Request::Execute { request, change }
    };
    let check = |at_limit: Request, beyond: Request, message: &str| {
        let read = |request: &Request| decode::<Request>(&codec::encode(request).unwrap());
        assert_eq!(read(&at_limit), Ok(at_limit));
        assert_eq!(read(&beyond), Err(Malformed::Value(message.to_owned())));
    };
    check(seal(4 * MAX_GRANTS), seal(4 * MAX_GRANTS + 1), "a map of more than 192 entries");
    check(
        seal_for_groups(4 * MAX_GRANTS),
        seal_for_groups(4 * MAX_GRANTS + 1),
        "a map of more than 192 entries",
    );
    check(announce(4_096), announce(4_097), "a list of more than 4096 elements");
    check(restore(2 * MAX_RECORDS), restore(2 * MAX_RECORDS + 1), "a list of more than 1000 elements");
}
