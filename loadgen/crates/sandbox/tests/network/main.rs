//! Real packets in real namespaces.

#![cfg(test)]

use std::{
    io::{ErrorKind, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream, UdpSocket},
    os::fd::AsFd as _,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use loadgen_sandbox::network::{Conditions, Counters, Cut, Host, Namespace, Network, mute};
use test_support::processes::wait_until;

const A: Host = Host(1);
const B: Host = Host(2);
const C: Host = Host(3);
const DELAY: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(30);

fn start() -> Option<Network> {
    let started = Network::start(Command::new(env!("CARGO_BIN_EXE_test-keeper")), &[A, B, C], 1, None);
    match started {
        Err(error) if error.to_string().contains("restricts user namespaces") => {
            test_support::skip(error);
            None
        }
        started => Some(started.unwrap()),
    }
}

fn fault() -> Conditions {
    Conditions { is_counted: true, ..Conditions::default() }
}

/// Listens at B, on a port that usually needs root.
fn listen(network: &Network) -> TcpListener {
    let socket = network.namespace(B).tcp_socket().unwrap();
    socket.set_nonblocking(false).unwrap();
    socket.bind(&SocketAddr::from((B.address(), 80)).into()).unwrap();
    socket.listen(8).unwrap();
    socket.into()
}

/// Both ends of a connection from A.
fn connect(network: &Network, listener: &TcpListener) -> std::io::Result<[TcpStream; 2]> {
    let socket = network.namespace(A).tcp_socket()?;
    socket.connect_timeout(&listener.local_addr()?.into(), TIMEOUT)?;
    let ends = [socket.into(), listener.accept()?.0];
    ends.iter().try_for_each(|end| end.set_read_timeout(Some(TIMEOUT)))?;
    Ok(ends)
}

fn udp(network: &Network) -> [UdpSocket; 2] {
    let [a, b] = [A, B].map(|host| network.namespace(host).udp_socket().unwrap());
    for (near, far) in [(&a, &b), (&b, &a)] {
        near.connect(far.local_addr().unwrap()).unwrap();
        near.set_read_timeout(Some(TIMEOUT)).unwrap();
    }
    [a, b]
}

fn receive(socket: &UdpSocket) -> Vec<u8> {
    let mut buffer = [0; 1 << 16];
    let length = socket.recv(&mut buffer).unwrap();
    buffer[..length].to_vec()
}

/// Times a transfer, which has to arrive intact.
fn transfer([mut a, mut b]: [TcpStream; 2], bytes: usize) -> Duration {
    let data = &Vec::from_iter(0..250).repeat(bytes / 250);
    let mut received = Vec::new();
    let start = Instant::now();
    thread::scope(|scope| {
        scope.spawn(move || a.write_all(data).unwrap());
        b.read_to_end(&mut received).unwrap();
    });
    assert!(received == *data);
    start.elapsed()
}

#[test]
fn a_cut_drops_one_direction_of_one_link_and_tcp_survives_it() {
    let Some(network) = start() else { return };
    let [a, b] = udp(&network);
    let [mut client, mut server] = connect(&network, &listen(&network)).unwrap();
    network.set([((A, B), Conditions { cut: Some(Cut::Silent), ..fault() })]).unwrap();
    assert_eq!(network.probe((A, B), DELAY).unwrap(), None);
    assert!(network.probe((A, C), TIMEOUT).unwrap().is_some());
    assert_eq!(network.counters((A, B)).unwrap(), Counters::default());
    a.send(b"lost").unwrap();
    client.write_all(b"late").unwrap();
    b.send(b"back").unwrap();
    assert_eq!(receive(&a), b"back");
    wait_until("both are dropped", || network.counters((A, B)).unwrap().dropped_packets >= 2);

    network.set([((A, B), Conditions::default())]).unwrap();
    a.send(b"healed").unwrap();
    assert_eq!(receive(&b), b"healed");
    assert_eq!(server.read(&mut [0; 8]).unwrap(), 4);
}

#[test]
fn resets_reach_both_ends() {
    for conditions in [Conditions { cut: Some(Cut::Reset), ..fault() }, Conditions { resets: 1.0, ..fault() }]
    {
        let Some(network) = start() else { return };
        let mut ends = connect(&network, &listen(&network)).unwrap();
        network.set([((A, B), conditions)]).unwrap();
        ends[0].write_all(b"hello").unwrap();
        for mut end in ends {
            assert_eq!(end.read(&mut [0]).unwrap_err().kind(), ErrorKind::ConnectionReset);
        }
        assert_eq!(network.counters((A, B)).unwrap().reset_connections, 1);
    }
}

#[test]
fn dropped_connections_stay_silent_until_they_are_reset_and_new_ones_work() {
    let Some(network) = start() else { return };
    let listener = listen(&network);
    let mut old = connect(&network, &listener).unwrap();
    network.drop_connections((B, A), Cut::Silent).unwrap();
    for conditions in [Conditions { delay: DELAY, ..fault() }, Conditions::default()] {
        network.set([((A, B), conditions)]).unwrap();
    }
    old.iter_mut().for_each(|end| end.write_all(b"lost").unwrap());
    transfer(connect(&network, &listener).unwrap(), 100_000);
    assert!(old.iter().all(|end| end.take_error().unwrap().is_none()));

    let idle = connect(&network, &listener).unwrap();
    network.drop_connections((B, A), Cut::Reset).unwrap();
    for mut end in old.into_iter().chain(idle) {
        assert_eq!(end.read(&mut [0]).unwrap_err().kind(), ErrorKind::ConnectionReset);
    }
    assert_eq!(network.counters((B, A)).unwrap().dropped_connections, 2);
}

#[test]
fn a_muted_socket_acknowledges_nothing() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let server = listener.accept().unwrap().0;
    mute(server.as_fd()).unwrap();
    socket2::SockRef::from(&client).set_tcp_user_timeout(Some(DELAY)).unwrap();
    client.set_read_timeout(Some(TIMEOUT)).unwrap();
    client.write_all(b"hello").unwrap();
    assert_eq!(client.read(&mut [0]).unwrap_err().kind(), ErrorKind::TimedOut);
}

#[test]
fn a_resetting_cut_in_either_direction_refuses_connections() {
    for link in [(A, B), (B, A)] {
        let Some(network) = start() else { return };
        network.set([(link, Conditions { cut: Some(Cut::Reset), ..fault() })]).unwrap();
        assert_eq!(connect(&network, &listen(&network)).unwrap_err().kind(), ErrorKind::ConnectionRefused);
    }
}

#[test]
fn a_slow_link_carries_fragmented_datagrams_and_bulk_data() {
    let Some(network) = start() else { return };
    network.set([((A, B), Conditions { delay: DELAY, jitter: DELAY, ..fault() })]).unwrap();
    assert!(network.probe((A, B), TIMEOUT).unwrap().unwrap() >= DELAY);
    let [a, b] = udp(&network);
    a.send(&[7; 20_000]).unwrap();
    assert_eq!(receive(&b), [7; 20_000]);
    transfer(connect(&network, &listen(&network)).unwrap(), 4_000_000);
    assert!(network.counters((A, B)).unwrap().delayed_bytes > 4_000_000);
}

#[test]
fn a_probe_that_arrives_too_late_is_not_counted() {
    let Some(network) = start() else { return };
    let links = [(A, B), (B, A)];
    network.set(links.map(|link| (link, Conditions { delay: DELAY, ..fault() }))).unwrap();
    network.probe((A, B), Duration::ZERO).unwrap();
    assert!(network.probe((A, B), TIMEOUT).unwrap().is_some());
    assert_eq!(links.map(|link| network.counters(link).unwrap()), [Counters::default(); 2]);
}

#[test]
fn tcp_keeps_to_the_rate_and_recovers_from_loss() {
    let Some(network) = start() else { return };
    let listener = listen(&network);
    network.set([((A, B), Conditions { loss: 0.05, ..fault() })]).unwrap();
    transfer(connect(&network, &listener).unwrap(), 4_000_000);
    assert!(network.counters((A, B)).unwrap().dropped_packets > 0);
    network.set([((A, B), Conditions { rate: Some(1_000_000), ..fault() })]).unwrap();
    assert!(transfer(connect(&network, &listener).unwrap(), 300_000) >= Duration::from_millis(300));
}

#[test]
fn healing_keeps_the_order() {
    let Some(network) = start() else { return };
    let [a, b] = udp(&network);
    for (number, delay) in [(0, 10 * TIMEOUT), (1, Duration::ZERO)] {
        network.set([((A, B), Conditions { delay, ..Conditions::default() })]).unwrap();
        a.send(&[number]).unwrap();
    }
    assert_eq!([receive(&b), receive(&b)], [[0], [1]]);
}

#[test]
fn a_namespace_needs_its_secret_and_ends_with_its_network() {
    let Some(network) = start() else { return };
    let text = network.namespace(A).to_string();
    let namespace: Namespace = text.parse().unwrap();
    namespace.tcp_socket().unwrap();
    let wrong: Namespace = format!("{}-0-1", text.split_once('-').unwrap().0).parse().unwrap();
    assert_eq!(wrong.tcp_socket().unwrap_err().kind(), ErrorKind::PermissionDenied);
    drop(network);
    namespace.tcp_socket().unwrap_err();
}

#[test]
#[ignore = "slow: a measurement, which --nocapture shows"]
fn isolation_adds_little_to_the_start_and_to_a_round_trip() {
    let began = Instant::now();
    let Some(network) = start() else { return };
    let start_up = began.elapsed();
    let listener = listen(&network);
    let local = TcpListener::bind("127.0.0.1:0").unwrap();
    let loopback = [TcpStream::connect(local.local_addr().unwrap()).unwrap(), local.accept().unwrap().0];
    let mut paths = [loopback, connect(&network, &listener).unwrap()].map(|ends| (ends, Vec::new()));
    for _ in 0..10_000 {
        for (ends, times) in &mut paths {
            let began = Instant::now();
            for side in [0, 1] {
                ends[side].write_all(&[0]).unwrap();
                ends[1 - side].read_exact(&mut [0]).unwrap();
            }
            times.push(began.elapsed());
        }
    }
    let [loopback, isolated] = paths.map(|(_, mut times)| *times.select_nth_unstable(5_000).1);
    network.set([((A, B), Conditions { delay: Duration::from_millis(1), ..fault() })]).unwrap();
    let bulk = transfer(connect(&network, &listener).unwrap(), 50_000_000);
    println!(
        "start {start_up:?}; round trip {isolated:?}, on loopback {loopback:?}; 50 MB, delayed: {bulk:?}"
    );
    assert!(isolated < loopback + Duration::from_micros(100));
}
