//! Any bytes on a connection that has begun in one of the known protocols: calls get short, printable names, and end once.
#![no_main]

use std::collections::BTreeSet;

use libfuzzer_sys::fuzz_target;
use loadgen_calls::{Conversation, Outcome, Phase, name::MAX_LENGTH};

const OPENINGS: [&[u8]; 5] =
    [b"", b"GET / HTTP/1.1\r\n", b"*2\r\n$3\r\nGET\r\n", b"Q\0\0\0\x0aBEGIN\0", b"\x06\0\0\0\x03BEGIN"];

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
