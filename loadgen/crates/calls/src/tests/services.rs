//! The protocols of services and stores.

use super::*;

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

pub(super) fn grpc() -> Dialogue {
    let (mut client, mut server) = (loona_hpack::Encoder::new(), loona_hpack::Encoder::new());
    let encode = |encoder: &mut loona_hpack::Encoder, headers: &[(&str, &str)]| {
        encoder.encode(headers.iter().map(|(name, value)| (name.as_bytes(), value.as_bytes())))
    };
    let mut call =
        |path, kind| encode(&mut client, &[(":method", "POST"), (":path", path), ("content-type", kind)]);
    let [charge, balance, health] =
        ["/shop.Pay/Charge", "/shop.Pay/GetBalance", "/grpc.health.v1.Health/Check"]
            .map(|path| call(path, "application/grpc"));
    let plain = call("/orders/17", "text/plain");
    let [head, refusal, trailers, missing] = [
        &[(":status", "200")][..],
        &[(":status", "200"), ("grpc-status", "14")],
        &[("grpc-status", "0")],
        &[(":status", "404")],
    ]
    .map(|headers| encode(&mut server, headers));
    turns([
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".into(),
        frame(4, 0, 0, b""),
        [
            frame(1, 0, 1, &charge[..5]),
            frame(9, 4, 1, &charge[5..]),
            frame(0, 1, 1, &vec![0; 100_000]),
            frame(1, 0x2c, 3, &[&[2, 0, 0, 0, 0, 9][..], &balance, &[0, 0]].concat()),
            frame(1, 4, 5, &health),
            frame(6, 0, 0, &[0; 8]),
            frame(1, 5, 7, &plain),
        ]
        .concat(),
        [
            frame(1, 4, 1, &head),
            frame(1, 5, 3, &refusal),
            frame(1, 5, 1, &trailers),
            frame(1, 4, 7, &missing),
        ]
        .concat(),
    ])
}

pub(super) fn fastcgi() -> Dialogue {
    let record = |kind: u8, content: &[u8]| {
        [&[1, kind, 0, 1, 0, content.len() as u8, 2, 0], content, &[0, 0]].concat()
    };
    turns([
        [
            record(1, &[0, 1, 0, 0, 0, 0, 0, 0]),
            record(4, b"\x0e\x04REQUEST_METHODPOST\x0b\x80\0"),
            record(4, b"\0\x0cREQUEST_URI/cart/17?a=b"),
            record(4, b""),
        ]
        .concat(),
        [record(7, b"warning"), record(6, b"Status: 409 Conflict\r\n\r\n"), record(3, &[0; 8])].concat(),
    ])
}

pub(super) fn mongodb() -> Dialogue {
    let sized = |rest: &[u8]| [&(rest.len() as u32 + 4).to_le_bytes(), rest].concat();
    let document = |elements: &[u8]| sized(&[elements, b"\0"].concat());
    let message = |id: u8, answers: u8, sections: &[u8]| {
        sized(&[&[id, 0, 0, 0, answers, 0, 0, 0, 0xdd, 7, 0, 0, 0, 0, 0, 0], sections].concat())
    };
    let body = |elements: &[u8]| [&[0], &*document(elements)].concat();
    let documents = [&[1], &*sized(&[&b"documents\0"[..], &document(b"")].concat())].concat();
    let errors = document(&[&b"\x030\0"[..], &document(b"\x10code\0\xf8\x2a\0\0")].concat());
    turns([
        message(1, 0, &body(b"\x10hello\0\x01\0\0\0")),
        message(9, 1, &body(b"\x10ok\0\x01\0\0\0")),
        message(2, 0, &[documents, body(b"\x02insert\0\x07\0\0\0orders\0")].concat()),
        message(9, 2, &body(&[&b"\x04writeErrors\0"[..], &errors].concat())),
        message(3, 0, &body(b"\x02delete\0\x08\0\0\0jobs_17\0")),
        message(9, 3, &body(b"\x10n\0\0\0\0\0\x10ok\0\x01\0\0\0")),
    ])
}

pub(super) fn memcached() -> Dialogue {
    turns(
        [
            "set cart:17 0 0 8 noreply\r\nget a\r\nb\r\nget cart:17 cart:18\r\nstats\r\nmg hits v\r\nadd a 0 0 0\r\n\r\n",
            "VALUE cart:17 0 5\r\nEND\r\n\r\nVALUE cart:18 0 0\r\n\r\nEND\r\nSTAT pid 1\r\nEND\r\nVA 1\r\n7\r\nNOT_STORED\r\n",
        ]
        .map(Vec::from),
    )
}

#[test]
fn grpc_calls_end_with_their_trailers_in_any_order() {
    check(
        &grpc(),
        &["gRPC shop.Pay/GetBalance: error 14", "gRPC shop.Pay/Charge: ok", "POST /orders/*: 404"],
    );
}

#[test]
fn fastcgi_is_named_like_http() {
    check(&fastcgi(), &["POST /cart/*: 409"]);
}

#[test]
fn mongodb_is_followed_through_sequences_and_errors() {
    check(&mongodb(), &["insert orders: error 11000", "delete jobs_*: empty"]);
}

#[test]
fn memcached_is_followed_as_text_and_binary() {
    check(&memcached(), &["set cart:*: ok", "get cart:*: ok", "mg hits: ok", "add a: empty"]);
    let packet = |magic, status, key: &[u8]| {
        [&[magic, 4, 0, key.len() as u8, 0, 0, 0, status, 0, 0, 0, key.len() as u8], &[0; 12][..], key]
            .concat()
    };
    check(&turns([packet(0x80, 0, b"cart:1"), packet(0x81, 1, b"")]), &["delete cart:*: empty"]);
}

#[test]
fn an_operation_is_named_where_the_path_says_nothing() {
    use Access::{Commit, Read};
    for (target, header, body, operation, access) in [
        ("/graphql", "", r#"{"query":"query Price($a: A = {b: 1}) { price }"}"#, " query Price", Read),
        (
            "/graphql",
            "",
            r##"{"query":"# {\nfragment F on A { a } mutation { charge(a: \"x\") }"}"##,
            " mutation charge",
            Commit,
        ),
        (
            "/graphql",
            "",
            r#"{"query":"query A { a } mutation B { b }","operationName":"B"}"#,
            " mutation B",
            Commit,
        ),
        ("/graphql", "", r#"[{"query":"{ a }"},{"operationName":"Pay"}]"#, " Pay", Commit),
        ("/graphql", "", "secret", "", Commit),
        (
            "/",
            "Content-Type: application/json\r\n",
            r#"{"jsonrpc":"2.0","method":"eth_call"}"#,
            " eth_call",
            Commit,
        ),
        ("/", "Content-Type: application/json\r\n", r#"{"method":"card"}"#, "", Commit),
        ("/", "X-Amz-Target: DynamoDB_20120810.BatchGetItem\r\n", "{}", " BatchGetItem", Read),
        ("/", "X-Amz-Target: Shop.GetOrCreateCart\r\n", "{}", " GetOrCreateCart", Commit),
    ] {
        let head = format!("POST {target} HTTP/1.1\r\n{header}Content-Length: {}\r\n\r\n", body.len());
        let mut conversation = Conversation::default();
        let seen = [&*head, body].map(|part| conversation.read(Request, part.as_bytes())).concat();
        let calls = Vec::from_iter(seen.into_iter().map(|one| (one.call.name, one.call.access)));
        assert_eq!(calls, [(format!("POST {target}{operation}"), access)], "{body}");
    }
}
