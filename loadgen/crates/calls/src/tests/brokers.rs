//! The protocols of message brokers.

use super::*;

pub(super) fn amqp() -> Dialogue {
    let frame = |kind: u8, channel: u8, payload: &[u8]| {
        [&[kind, 0, channel], &(payload.len() as u32).to_be_bytes()[..], payload, &[0xce]].concat()
    };
    let method = |class, method, fields: &[u8]| frame(1, 1, &[&[0, class, 0, method], fields].concat());
    let publish = method(60, 40, b"\0\0\x06events\x08order.17\0");
    let deliver =
        |tag: u8, key: &[u8]| method(60, 60, &[b"\x01c\0\0\0\0\0\0\0", &[tag, 0, 0, 4][..], key].concat());
    turns([
        b"AMQP\0\0\x09\x01".into(),
        frame(1, 0, b"\0\x0a\0\x29\0"),
        [
            &*publish,
            &frame(3, 1, &vec![1; 100_000]),
            &method(85, 10, b"\0"),
            &publish,
            &publish,
            &frame(8, 0, b""),
        ]
        .concat(),
        [method(60, 80, b"\0\0\0\0\0\0\0\x02\x01"), deliver(1, b"jobs"), deliver(2, b"mail")].concat(),
        [method(60, 80, b"\0\0\0\0\0\0\0\x01\0"), publish].concat(),
        method(20, 40, b"\x01\x94"),
    ])
}

pub(super) fn kafka() -> Dialogue {
    let sized = |rest: &[u8]| [&(rest.len() as u32).to_be_bytes(), rest].concat();
    let request = |key, version, id, body: &[u8]| {
        sized(&[&[0, key, 0, version, 0, 0, 0, id, 0, 1, b'c'], body].concat())
    };
    let reply = |id, body: &[u8]| sized(&[&[0, 0, 0, id], body].concat());
    // Version 12, with one partition of one topic.
    let fetched = |records: &[u8]| {
        [&[0; 11][..], b"\x02\x02a\x02", &[0; 30], &[1, 0, 0, 0, 0], records, &[0; 3]].concat()
    };
    turns([
        request(12, 4, 1, b"\0"),
        reply(1, b"\0"),
        [
            request(0, 7, 2, b"\xff\xff\xff\xff\0\0\0\0\0\0\0\x01\0\x06orders"),
            request(1, 12, 3, b"\0"),
            request(1, 12, 4, b"\0"),
            request(8, 8, 5, b"\0\x08billing"),
        ]
        .concat(),
        [
            reply(2, b"\0\0\0\x01\0\x06orders\0\0\0\x01\0\0\0\0\0\x06"),
            reply(3, &fetched(b"\x01")),
            reply(4, &fetched(b"\x02r")),
            reply(5, b"\0\0\0\0\0\x02\x02a\x02\0\0\0\0\0\0"),
        ]
        .concat(),
    ])
}

pub(super) fn nats() -> Dialogue {
    turns(
        [
            "CONNECT {}\r\nPING\r\nHPUB orders.17 _INBOX.a1 4 6\r\n\r\n\r\nab\r\nPUB $JS.API.CONSUMER.MSG.NEXT.ORDERS.w _INBOX.b 0\r\n\r\n",
            "PONG\r\nMSG orders.17 2 $JS.ACK.ORDERS.w.1.1.1.9.0 2\r\nab\r\nMSG _INBOX.a1 1 2\r\n{}\r\nHMSG _INBOX.b 2 0 0\r\n\r\n",
            "PUB $JS.ACK.ORDERS.w.1.1.1.9.0 0\r\n\r\n",
        ]
        .map(Vec::from),
    )
}

pub(super) fn subscriber() -> Dialogue {
    turns([
        resp(&["LRANGE a 0 9"]),
        resp(&["message a b"]),
        resp(&["PSUBSCRIBE user:*"]),
        resp(&["psubscribe user:* 1", "pmessage user:* user:17 secret"]),
    ])
}

#[test]
fn amqp_has_publishing_confirmation_delivery_and_acknowledgement() {
    const PUBLISHED: &str = "publish events/order.*: ok";
    let expected = [
        "connect: ok",
        PUBLISHED,
        PUBLISHED,
        PUBLISHED,
        "deliver jobs: ok",
        "deliver mail: ok",
        "ack jobs: ok",
        "publish events/order.*: error 404",
    ];
    check(&amqp(), &expected);
    check(&amqp().split_off(2), &expected[1..]);
}

#[test]
fn a_fetch_from_kafka_is_empty_without_records() {
    check(&kafka(), &["Produce orders: error 6", "Fetch: empty", "Fetch: ok", "OffsetCommit billing: ok"]);
}

#[test]
fn nats_tells_replies_from_deliveries() {
    check(&nats(), &["NEXT ORDERS: ok", "MSG orders.*: ok", "PUB orders.*: reply", "ACK ORDERS: ok"]);
}

#[test]
fn a_message_of_redis_is_a_delivery_but_a_list_is_not() {
    check(&subscriber(), &["LRANGE a: ok", "PSUBSCRIBE: ok", "message user:*: ok"]);
}

#[test]
fn subscribing_to_jetstream_is_no_write() {
    let mut conversation = Conversation::default();
    let seen =
        conversation.read(Request, b"CONNECT {}\r\nPUB $JS.API.CONSUMER.CREATE.ORDERS.w _INBOX.a 0\r\n\r\n");
    assert_eq!(Vec::from_iter(seen.iter().map(|one| one.call.access)), [Access::Session]);
}
