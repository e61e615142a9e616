//! Any bytes on a connection that has begun in one of the known protocols: calls get short, printable names, and end once.
#![no_main]

use std::collections::BTreeSet;

use libfuzzer_sys::fuzz_target;
use loadgen_calls::{Conversation, Outcome, Phase, name::MAX_LENGTH};

const OPENINGS: [&[u8]; 13] = [
    b"",
    b"GET / HTTP/1.1\r\n",
    b"POST /graphql HTTP/1.1\r\nContent-Length: 60\r\n\r\n{\"query\":\"",
    b"*2\r\n$3\r\nGET\r\n",
    b"Q\0\0\0\x0aBEGIN\0",
    b"\x06\0\0\0\x03BEGIN",
    b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    b"\x01\x01\0\x01\0\x08\0\0\0\x01",
    b"\x40\0\0\0\x01\0\0\0\0\0\0\0\xdd\x07\0\0",
    b"get a\r\n",
    b"AMQP\0\0\x09\x01",
    b"\0\0\0\x0b\0\x01\0\x04\0\0\0\x01\0\x01c",
    b"CONNECT {}\r\n",
];

fuzz_target!(|data: &[u8]| {
    let Some((first, mut rest)) = data.split_first() else { return };
    let mut conversation = Conversation::default();
    let mut seen = conversation.read(Phase::Request, OPENINGS[usize::from(*first) % OPENINGS.len()]);
    // Each packet follows a byte with its direction and its length.
    while let [head, tail @ ..] = rest {
        let (packet, later) = tail.split_at(tail.len().min(usize::from(head / 2)));
        seen.extend(conversation.read(if head % 2 == 0 { Phase::Request } else { Phase::Reply }, packet));
        rest = later;
    }
    seen.extend(conversation.abandon(&Outcome::Closed));
    let mut open = BTreeSet::new();
    for one in seen {
        assert!(one.call.name.len() <= MAX_LENGTH && !one.call.name.contains(char::is_control));
        assert!(if one.outcome.is_none() { open.insert(one.number) } else { open.remove(&one.number) });
    }
    assert!(open.is_empty());
});
