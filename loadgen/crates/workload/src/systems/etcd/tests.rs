//! Answers of etcd 3.4, byte for byte.

use super::*;

const HEADER: &[u8] = b"\x08\xb9\xae\xc4\xab\xb9\x89\xe5\xf7\xa7\x01\x10\xfb\xfa\x8b\xa3\x92\xe6\x9e\xeb\xdd\x01\x18\x02\x20\x02";

fn answer(rest: &[u8]) -> Answer {
    Answer::read(&[Message::default().bytes(1, HEADER).as_bytes(), rest].concat())
}

#[test]
fn the_answer_to_a_transaction_is_read() {
    let done = answer(b"\x10\x01\x1a\x06\x12\x04\x0a\x02\x18\x02\x1a\x06\x12\x04\x0a\x02\x18\x02");
    assert_eq!(done, Answer { revision: 2, succeeded: true, pairs: Vec::new(), more: false });
    assert!(!answer(b"").succeeded);
    let read = answer(
        b"\x1a\x1d\x0a\x1b\x0a\x02\x18\x02\x12\x13\x0a\x08answer/7\x10\x02\x18\x02\x20\x01\x2a\x015\x20\x01",
    );
    let pair = Pair { key: b"answer/7".into(), revision: 2, value: b"5".into() };
    assert_eq!(read, Answer { revision: 2, succeeded: false, pairs: vec![pair], more: false });
}

#[test]
fn the_answer_to_a_range_is_read() {
    let read = answer(b"\x12\x14\x0a\x09grant/a/1\x10\x02\x18\x02\x20\x01\x2a\x015\x18\x01\x20\x01");
    let pair = Pair { key: b"grant/a/1".into(), revision: 2, value: b"5".into() };
    assert_eq!((read.pairs, read.more), (vec![pair], true));
}

#[test]
fn what_is_stored_is_read_back() {
    let (image, digest) = (ImageId(7), [3; 32]);
    let hex = blake3::Hash::from_bytes(digest).to_hex();
    let mut held = Held::default();
    for (key, value) in [
        ("user/anna".to_owned(), String::new()),
        (format!("image/{image}"), format!("anna {hex}")),
        (grant_key("anna", image), OWN.to_owned()),
        (grant_key("ben", image), "2".to_owned()),
        (format!("used/ben/{image}"), "5".to_owned()),
    ] {
        Pair { key: key.into_bytes(), revision: 1, value: value.into_bytes() }.add_to(&mut held).unwrap();
    }
    let grant = (image, "ben".to_owned());
    let expected = Held {
        version: 0,
        users: ["anna".to_owned()].into(),
        images: [(image, ("anna".to_owned(), digest))].into(),
        left: [(grant.clone(), 2)].into(),
        used: [(grant, 5)].into(),
    };
    assert_eq!(held, expected);
}
