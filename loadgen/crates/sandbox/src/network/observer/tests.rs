use std::time::{Duration, UNIX_EPOCH};

use super::*;

const GET: &str = "GET /a HTTP/1.1\r\n\r\n";
const OK: &str = "HTTP/1.1 204 -\r\n\r\n";
const POP: &str = "*2\r\n$4\r\nLPOP\r\n$4\r\njobs\r\n";

/// An observer with one breakpoint, and the next sequence numbers of each connection.
struct Bench(Observer, BTreeMap<u16, [u32; 2]>);

impl Bench {
    fn new(phase: Phase, skip: u32, is_for_rejection: bool) -> Self {
        Self::named("*", phase, skip, is_for_rejection)
    }

    fn named(name: &str, phase: Phase, skip: u32, is_for_rejection: bool) -> Self {
        let mut observer = Observer::new([(Host(1), 1), (Host(2), 2)].into(), None);
        observer.add_server(Host(2), 80);
        let breakpoint = Breakpoint {
            callers: vec![1],
            callees: vec![2],
            name: name.into(),
            is_exact: false,
            previous: None,
            follows: None,
            phase,
            skip,
            skips_empty_for: Duration::from_secs(1),
            is_for_rejection,
        };
        observer.execute(Command::Set(0, breakpoint), UNIX_EPOCH);
        Self(observer, BTreeMap::new())
    }

    fn send(&mut self, port: u16, phase: Phase, data: &str) -> Vec<String> {
        let (ends, own) = ([(Host(1), port), (Host(2), 80)], phase as usize);
        let [from, to] = [ends[own], ends[1 - own]].map(|(host, port)| (host.address(), port).into());
        let next = self.1.entry(port).or_default();
        let packet = Packet::write((from, to), next[own], next[1 - own], data.as_bytes());
        next[own] += data.len() as u32;
        shown(self.0.admit((ends[own].0, ends[1 - own].0), packet, UNIX_EPOCH))
    }

    fn execute(&mut self, command: Command) -> Vec<String> {
        shown(self.0.execute(command, UNIX_EPOCH).1)
    }
}

fn shown(out: Vec<Output>) -> Vec<String> {
    let show = |(Output::Pass(_, packet) | Output::Forged(packet))| match packet.segment().unwrap() {
        segment if segment.is_reset() => format!("reset {}", segment.flow.1.port()),
        _ => String::from_utf8_lossy(packet.data()).into(),
    };
    out.into_iter().map(show).collect()
}

#[test]
fn a_held_call_keeps_its_order_while_other_connections_go_on() {
    let mut bench = Bench::new(Phase::Request, 1, false);
    let passed = [(1, GET), (1, GET), (1, "GET"), (2, GET)]
        .map(|(port, data)| bench.send(port, Phase::Request, data).len());
    assert_eq!(passed, [1, 0, 0, 1]);
    assert_eq!(bench.execute(Command::Clear(0)), [GET, "GET"]);
}

#[test]
fn a_lost_reply_is_one_with_a_job_and_never_arrives() {
    let mut bench = Bench::new(Phase::Reply, 0, false);
    for (reply, passed) in [("$-1\r\n", 1), ("$1\r\n7\r\n", 0)] {
        assert_eq!(bench.send(1, Phase::Request, POP), [POP]);
        assert_eq!(bench.send(1, Phase::Reply, reply).len(), passed);
    }
    assert!(bench.execute(Command::Apply(0, Action::Lose, 1)).is_empty());
    assert!(bench.send(1, Phase::Request, POP).is_empty());
    assert_eq!(bench.execute(Command::Clear(0)), ["reset 1", "reset 80"]);
    assert_eq!(bench.send(1, Phase::Reply, "+"), ["reset 1", "reset 80"]);
}

#[test]
fn only_an_http_request_that_is_next_in_line_is_rejected() {
    let mut bench = Bench::new(Phase::Request, 0, true);
    let writes = [(1, POP), (2, &GET.repeat(2)), (3, GET)];
    assert_eq!(writes.map(|(port, data)| bench.send(port, Phase::Request, data).len()), [1, 1, 0]);
    let answer = bench.execute(Command::Apply(0, Action::Reject(429), 2));
    assert!(answer[0].starts_with("HTTP/1.1 429 ") && answer[2] == "reset 80", "{answer:?}");
    assert_eq!(bench.send(4, Phase::Request, GET), answer);
    assert_eq!(bench.send(5, Phase::Request, GET), [GET]);
}

#[test]
fn connections_and_events_are_bounded_but_a_held_call_is_not_forgotten() {
    let mut bench = Bench::new(Phase::Request, 0, false);
    (100..21_000).for_each(|port| drop(bench.send(port, Phase::Request, GET)));
    assert!(bench.0.connections.len() <= MAX_CONNECTIONS && bench.0.events.len() == MAX_EVENTS);
    assert_eq!(bench.execute(Command::Clear(0)), [GET]);
}

#[test]
fn a_fault_that_was_stored_with_an_earlier_name_hits_the_same_message() {
    let post = |path: &str, body: &str| {
        format!("POST {path} HTTP/1.1\r\nContent-Length: {}\r\n\r\n{body}", body.len())
    };
    let graphql = ["query Price { a }", "mutation Charge { b }"]
        .map(|text| post("/graphql", &format!(r#"{{"query":"{text}"}}"#)));
    let account = ["/account/debit", "/account/credit"].map(|path| post(path, ""));
    let nats = ["PUB a 0\r\n\r\nPUB a 0\r\n\r\n", "PING\r\n"].map(str::to_owned);

    for (name, skip, [first, second], reply) in [
        ("POST /graphql", 1, &graphql, OK),
        ("POST /graphql mutation Charge", 0, &graphql, OK),
        ("POST /account/*", 1, &account, OK),
        ("TCP", 1, &nats, "+OK\r\n"),
        ("*", 1, &nats, "+OK\r\n"),
    ] {
        let mut bench = Bench::named(name, Phase::Request, skip, false);
        let writes = [(Phase::Request, &**first), (Phase::Reply, reply), (Phase::Request, second)];
        assert_eq!(writes.map(|(phase, data)| bench.send(1, phase, data).len()), [1, 1, 0], "{name}");
    }
}

#[test]
fn a_delivery_counts_once_for_either_half() {
    for phase in [Phase::Request, Phase::Reply] {
        let mut bench = Bench::named("MSG jobs", phase, 1, false);
        assert_eq!([(); 2].map(|()| bench.send(1, Phase::Reply, "MSG jobs 1 0\r\n\r\n").len()), [1, 0]);
    }
}

#[test]
fn a_call_follows_one_that_has_just_ended_on_any_connection() {
    for (gap, expected) in [(Duration::ZERO, &[][..]), (MAX_GAP, &[GET])] {
        let mut bench = Bench::new(Phase::Request, 0, false);
        bench.0.breakpoints.get_mut(&0).unwrap().breakpoint.follows = Some("GET /a".into());
        assert_eq!(bench.send(1, Phase::Request, GET), [GET]);
        bench.send(1, Phase::Reply, OK);
        bench.0.last_calls.values_mut().for_each(|last| last.at -= gap);
        assert_eq!(bench.send(2, Phase::Request, GET), expected);
    }
}
