mod brokers;
mod services;

use proptest::{collection::vec, prelude::*, sample::Index};

use crate::{
    Phase::{Reply, Request},
    protocols::sql::{self, Dialect},
    *,
};

type Dialogue = Vec<(Phase, Vec<u8>)>;

/// Each call with its outcome. All writes but the first arrive in pieces of this size.
fn calls(dialogue: &Dialogue, piece: usize) -> Vec<String> {
    let (mut conversation, mut seen) = (Conversation::default(), Vec::new());
    for (index, (phase, bytes)) in dialogue.iter().enumerate() {
        for piece in bytes.chunks(if index == 0 { usize::MAX } else { piece }) {
            seen.extend(conversation.read(*phase, piece));
        }
    }
    seen.into_iter().filter_map(|one| Some(format!("{}: {}", one.call.name, one.outcome?))).collect()
}

#[track_caller]
fn check(dialogue: &Dialogue, expected: &[&str]) {
    for piece in [1, 7, 1448, usize::MAX] {
        assert_eq!(calls(dialogue, piece), expected, "in pieces of {piece}");
    }
}

fn turns<const N: usize>(writes: [Vec<u8>; N]) -> Dialogue {
    [Request, Reply].into_iter().cycle().zip(writes).collect()
}

fn http() -> Dialogue {
    let body = "GET /inner HTTP/1.1\r\n\r\n".repeat(4000);
    turns(
        [
            &format!("POST /charges/17?card=4 HTTP/1.1\r\nContent-Length: {}\r\n\r\n", body.len()),
            "HTTP/1.1 100 Continue\r\n\r\n",
            &format!("{body}HEAD /a HTTP/1.1\r\n\r\nGET /ws HTTP/1.1\r\n\r\n"),
            "HTTP/1.1 201 Created\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nA: b\r\n\r\n\
             HTTP/1.1 404 No\r\nContent-Length: 9\r\n\r\nHTTP/1.1 101 Switching\r\n\r\n",
            "\x01\x02hi",
            "\x01\x02ho",
        ]
        .map(Vec::from),
    )
}

/// Messages, each with its type as the first letter.
fn pg(messages: &[&str]) -> Vec<u8> {
    let frame = |text: &[u8]| [&text[..1], &(text.len() as u32 + 3).to_be_bytes(), &text[1..]].concat();
    messages.iter().flat_map(|text| frame(text.as_bytes())).collect()
}

fn postgres() -> Dialogue {
    turns([
        b"\0\0\0\x08\x04\xd2\x16\x2f".into(),
        b"N".into(),
        b"\0\0\0\x10\0\x03\0\0user\0a\0\0".into(),
        pg(&["R\0\0\0\0", "ZI"]),
        pg(&["Ps1\0insert into orders values ($1)\0", "S"]),
        pg(&["1", "ZI", "Aa notification"]),
        pg(&["B\0s1\0", "E\0", "B\0s1\0", "E\0", "B\0s2\0", "E\0", "S"]),
        pg(&["CINSERT 0 0\0", "ESERROR\0C23505\0Mkey 17 exists\0", "ZI"]),
        pg(&["P\0COPY items FROM STDIN\0", "B\0\0", "E\0", "S"]),
        pg(&["G"]),
        pg(&[&"d".repeat(100_000), "c", "S", "QCOMMIT\0"]),
        pg(&["CCOPY 1\0", "ZT", "CROLLBACK\0", "ZI"]),
    ])
}

fn mysql() -> Dialogue {
    let packet = |sequence: u8, body: &[u8]| [&[body.len() as u8, 0, 0, sequence], body].concat();
    let rows = Vec::from_iter((1..600).flat_map(|sequence| packet(sequence as u8, b"\x01a")));
    let mut dialogue = turns([
        packet(1, b"\0\x02\0\0root"),
        packet(2, b"\0\0"),
        packet(0, b"\x16UPDATE `shop`.`items` SET a = ?"),
        packet(1, b"\0\x07\0\0\0"),
        [packet(0, b"\x03\0\x01SELECT * FROM items"), packet(0, b"\x17\x07\0\0\0")].concat(),
        [rows, packet(1, b"\xff\xbd\x04deadlock")].concat(),
    ]);
    dialogue.insert(0, (Reply, packet(0, b"\x0a8.0.1\0")));
    dialogue
}

fn resp(commands: &[&str]) -> Vec<u8> {
    let encode = |command: &&str| {
        let words = Vec::from_iter(command.split(' ').map(|word| format!("${}\r\n{word}\r\n", word.len())));
        format!("*{}\r\n{}", words.len(), words.concat())
    };
    String::from_iter(commands.iter().map(encode)).into()
}

fn redis() -> Dialogue {
    turns([
        resp(&["AUTH sesame"]),
        b"-WRONGPASS sesame\r\n".into(),
        resp(&[
            &format!("set cart:alice {} EX 1", "*".repeat(100_000)),
            "EVALSHA 3f2a99 0 secret",
            "BLPOP jobs 0",
        ]),
        b"+OK\r\n*2\r\n%1\r\n+a\r\n$2\r\n\r\n\r\n:1\r\n>1\r\n+invalidate\r\n*-1\r\n".into(),
    ])
}

#[test]
fn http_is_followed_through_bodies_pipelining_and_an_upgrade() {
    check(&http(), &["POST /charges/*: 201", "HEAD /a: 404", "GET /ws: 101", "TCP: reply"]);
}

#[test]
fn postgres_is_followed_through_prepared_statements_a_failed_pipeline_and_copy() {
    let expected = [
        "connect: ok",
        "INSERT orders: empty",
        "INSERT orders: error 23505",
        "EXECUTE: error earlier in the pipeline",
        "COPY items: ok",
        "COMMIT: rolled back",
    ];
    check(&postgres(), &expected);
    check(&postgres().split_off(4), &expected[1..]);
}

#[test]
fn mysql_is_followed_through_prepared_statements_and_long_results() {
    check(&mysql(), &["connect: ok", "SELECT items: ok", "UPDATE items: error 1213"]);
}

#[test]
fn redis_is_followed_through_nested_replies_and_pushes() {
    check(&redis(), &["AUTH: error WRONGPASS", "SET cart:*: ok", "EVALSHA-3f2a: ok", "BLPOP jobs: empty"]);
    check(&turns([resp(&["EVAL x 1 lock:1"]), b"$-1\r\n".into()]), &["EVAL lock:*: nil"]);
}

#[test]
fn tls_only_has_turns() {
    let dialogue =
        turns([&b"\0\0\0\x08\x04\xd2\x16\x2f"[..], b"S", b"\x16\x03\x01 hello", b"\x16\x03"].map(Vec::from));
    assert_eq!(calls(&dialogue, 4), ["TLS: reply"]);
}

#[test]
fn a_commit_is_known_by_its_last_statement_and_stands_for_its_packet() {
    let seen = Conversation::default().read(Request, &resp(&["MULTI", "INCR a", "PING", "EXEC", "GET a"]));
    let facts = Vec::from_iter(
        seen.iter().map(|Seen { call, .. }| (&*call.previous, call.access, call.is_pipelined)),
    );
    assert_eq!(facts[1], ("", Access::Write, true));
    assert_eq!(facts[3..], [("INCR a", Access::Commit, false), ("", Access::Read, true)]);
}

#[test]
fn without_autocommit_a_transaction_needs_no_begin() {
    let queries =
        pg(&["QSET AUTOCOMMIT = 0", "QDELETE FROM a", "QCOMMIT", "QDELETE FROM b", "QSELECT now()"]);
    let accesses =
        Vec::from_iter(Conversation::default().read(Request, &queries).iter().map(|one| one.call.access));
    assert_eq!(accesses[1..], [Access::Write, Access::Commit, Access::Write, Access::Read]);
}

#[test]
fn names_hold_no_values() {
    for (text, expected) in [
        ("/* FROM a */ select extract(day from b), ' FROM c' from public.\"Orders\"", "SELECT Orders"),
        (r"SELECT E'\' FROM secret', $x$ FROM secret $x$", "SELECT"),
        ("SELECT count(*) FROM (SELECT 1 FROM events_2027_01) a", "SELECT events_*_*"),
        ("WITH a AS (SELECT 1 FROM b FOR UPDATE) DELETE FROM ONLY jobs", "DELETE jobs"),
        ("BEGIN; UPDATE items SET a = 'x", "UPDATE items"),
        ("SELECT unnest(fetch_job_v2('secret'))", "SELECT fetch_job_v2"),
        ("ROLLBACK TO SAVEPOINT s17", "ROLLBACK TO"),
        ("secret", "query"),
    ] {
        assert_eq!(sql::request(text.as_bytes(), Dialect::Postgres).name, expected);
    }
    assert_eq!(sql::request(br#"SELECT "\" FROM secret" FROM `from`"#, Dialect::MySql).name, "SELECT from");
    assert_eq!(
        name::path("http://a:b@c/api/v1/users/alice/a%40b/deadbeef/XkQzPw/"),
        "/api/v1/users/*/*/*/*/"
    );
    let keys = ["task-meta-3f2a-beef", "user:alice:cart", "ann.lee@example.org", "rq:job:a:b"];
    assert_eq!(keys.map(name::key), ["task-meta-*", "user:*:*", "*", "rq:job:*"]);
}

#[test]
fn when_in_doubt_a_statement_is_a_write() {
    use crate::protocols::Kind::{Commit, Read, Session, Write};
    for (text, name, kind, former) in [
        ("SET STATEMENT max_statement_time=1 FOR INSERT INTO a VALUES (1)", "INSERT a", Write, "SET"),
        ("SET LOCAL role = a; SELECT 1 FROM b", "SELECT b", Read, "SET"),
        ("RELEASE SAVEPOINT a; COMMIT", "COMMIT", Commit, "RELEASE"),
        ("WITH a AS (SELECT 1 FROM b) MERGE INTO c USING a ON true", "MERGE c", Write, "SELECT b"),
        ("SELECT id, debit(id, 5) FROM accounts", "SELECT accounts", Write, "SELECT accounts"),
        ("SELECT pg_notify('a', 'b')", "SELECT pg_notify", Write, "SELECT pg_notify"),
        ("SET @id = next_ticket()", "SET", Write, "SET"),
        ("XA COMMIT 'a'", "XA", Write, "query"),
        (
            "SELECT count(*), coalesce(max(a), 0) FROM b WHERE c IN(1) AND NOT(d)",
            "SELECT b",
            Read,
            "SELECT b",
        ),
        ("SET autocommit=0; INSERT INTO a VALUES (1)", "INSERT a", Write, "SET"),
        ("SET names utf8", "SET", Session, "SET"),
        ("/* ping */ ;", "query", Session, "query"),
    ] {
        let request = sql::request(text.as_bytes(), Dialect::Postgres);
        assert_eq!(
            (&*request.name, request.kind, &*request.former.unwrap().0),
            (name, kind, former),
            "{text}"
        );
    }
}

#[test]
fn statements_in_one_message_may_begin_a_transaction() {
    let seen =
        Conversation::default().read(Request, &pg(&["QSET a = 1; BEGIN; UPDATE b SET c = 1", "QCOMMIT"]));
    let facts = Vec::from_iter(
        seen.iter()
            .map(|one| (one.call.access, &*one.call.previous, &*one.call.former.as_ref().unwrap().previous)),
    );
    assert_eq!(facts, [(Access::Write, "", ""), (Access::Commit, "UPDATE b", "")]);
}

#[test]
fn the_attributes_of_a_mysql_query_are_skipped() {
    let body =
        b"\x03\x02\x01\x00\x01\xfe\x00\x05trace\x03\x00\x01n\x08SELECT a\x01\x00\x00\x00DELETE FROM jobs";
    let seen = Conversation::default().read(Request, &[&[body.len() as u8, 0, 0, 0], &body[..]].concat());
    assert_eq!(seen[0].call.name, "DELETE jobs");
}

#[test]
fn what_only_looks_like_a_protocol_keeps_its_unnamed_calls() {
    let dialogue = turns(["delete 17\r\n", "DELETED\r\n", "reserve\r\n", "TIMED_OUT\r\n"].map(Vec::from));
    assert_eq!(calls(&dialogue, usize::MAX), ["delete *: ok", "TCP: reply"]);
}

#[test]
fn a_topic_holds_no_values() {
    let topics = ["notify.anna.smith@example.com", "$KV.coupons.QXZKTRWPLM", "orders.17.created"];
    assert_eq!(
        topics.map(|topic| name::topic(topic.as_bytes())),
        ["notify.*", "$KV.coupons.*", "orders.*.created"]
    );
}

#[test]
fn a_route_is_no_item_of_a_collection() {
    let paths = ["/account/debit", "/users/reset-password", "/account/alice"];
    assert_eq!(paths.map(name::path), ["/account/debit", "/users/reset-password", "/account/*"]);
}

#[test]
fn a_star_stands_for_one_segment_of_a_path() {
    let patterns = ["*", "get *", "GET /*/*/items", "GET /orders/*", "GET /orders", "POST *"];
    assert_eq!(
        patterns.map(|one| name::matches(one, "GET /orders/*/items")),
        [true, true, true, false, false, false]
    );
}

#[test]
fn an_endless_head_or_pipeline_is_given_up() {
    let head = ["GET / HTTP/1.1\r\nA: ", &"a".repeat(100_000)].concat().into();
    for flood in [head, resp(&["PING"; 5000])] {
        let dialogue = turns([flood, b"+".into(), b"a".into(), b"b".into()]);
        assert_eq!(calls(&dialogue, 1).last().unwrap(), "TCP: reply");
    }
}

proptest! {
    #[test]
    fn damaged_traffic_only_gets_short_printable_names(
        protocol in 0..12_usize,
        damage in vec((any::<Index>(), 0..60_usize, any::<u8>()), 1..6),
        piece in 20..2000_usize,
    ) {
        let mut dialogue = [
            http, postgres, mysql, redis, services::grpc, services::fastcgi, services::mongodb, services::memcached,
            brokers::amqp, brokers::kafka, brokers::nats, brokers::subscriber,
        ][protocol]();
        for (write, at, byte) in damage {
            let bytes = &mut write.get_mut(&mut dialogue).1;
            let at = at % bytes.len();
            bytes[at] = byte;
        }
        for call in calls(&dialogue, piece) {
            prop_assert!(call.len() < 2 * name::MAX_LENGTH && !call.contains(char::is_control), "{call:?}");
        }
    }
}
