//! A listening port that represents another node for one node.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    os::fd::AsFd as _,
    sync::atomic::{AtomicBool, Ordering},
};

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::{
    io::Interest,
    net::{
        TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    task::JoinSet,
};

use super::{Ending, Lane, OpenConnection, Port, pump::pump, reset};

/// A running proxy. Dropping it closes its port and its connections.
#[derive(Debug)]
pub struct Proxy {
    address: SocketAddr,
    _accepting: JoinSet<()>,
}

impl Proxy {
    /// Listens on a free port of `at`, and forwards every connection to `target`. `there` shapes the data from the
    /// caller, `back` the data to it. `seed` determines jitter, loss and resets.
    ///
    /// # Errors
    /// If no port is free, or `at` is not an address of this machine.
    pub async fn start(
        at: IpAddr,
        target: SocketAddr,
        there: Lane,
        back: Lane,
        seed: u64,
    ) -> io::Result<Self> {
        let port = Port::open((at, 0).into(), vec![there.clone()])?;
        let address = port.address();
        let mut accepting = JoinSet::new();
        accepting.spawn(accept(port, target, there, back, ChaCha8Rng::seed_from_u64(seed)));
        Ok(Self { address, _accepting: accepting })
    }

    /// The address at which it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

async fn accept(mut port: Port, target: SocketAddr, there: Lane, back: Lane, mut rng: ChaCha8Rng) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        let (caller, _) = port.accept().await;
        let rng = ChaCha8Rng::from_rng(&mut rng);
        connections.spawn(lead_to(caller, target, (there.clone(), back.clone()), rng, drop));
    }
}

/// Forwards one connection until both ends have closed it, or something breaks it. `on_connect` gets the address from
/// which the target is called.
pub async fn lead_to(
    mut caller: TcpStream,
    target: SocketAddr,
    (mut there, mut back): (Lane, Lane),
    mut rng: ChaCha8Rng,
    on_connect: impl FnOnce(SocketAddr),
) {
    let mut connection = OpenConnection::along(&there, &back);
    let opened = tokio::select! {
        opened = open(target, there.clone(), back.clone()) => opened,
        () = reset(&mut there, &mut back) => Err(io::ErrorKind::ConnectionRefused.into()),
    };
    let Ok(mut callee) = opened else {
        // The connection is already established, so a reset is the closest thing to a refusal.
        let _ = caller.set_zero_linger();
        return;
    };
    let _ = caller.set_nodelay(true);
    if let Ok(source) = callee.local_addr() {
        on_connect(source);
    }
    let (caller_reads, caller_writes) = caller.split();
    let (callee_reads, callee_writes) = callee.split();
    let is_half_closed = AtomicBool::new(false);
    let rng_there = ChaCha8Rng::from_rng(&mut rng);
    let mut ending = Ending::Reset;
    let is_broken = tokio::select! {
        dropped = connection.dropped() => {
            ending = dropped;
            true
        }
        ended = forward(caller_reads, callee_writes, there.clone(), rng_there, &is_half_closed) => ended.is_err(),
        ended = forward(callee_reads, caller_writes, back.clone(), rng, &is_half_closed) => ended.is_err(),
        () = reset(&mut there, &mut back) => true,
    };
    if let Ending::Silent(mute) = ending {
        if let Err(error) = mute(caller.as_fd()).and(mute(callee.as_fd())) {
            tracing::warn!(%error, "a dropped connection still answers TCP keepalives");
        }
        connection.discard(&mut caller, &mut callee).await;
    }
    if is_broken {
        let _ = (caller.set_zero_linger(), callee.set_zero_linger());
    }
}

/// Forwards one direction. Returns only when the whole connection is over.
async fn forward(
    mut from: ReadHalf<'_>,
    to: WriteHalf<'_>,
    mut lane: Lane,
    rng: ChaCha8Rng,
    is_half_closed: &AtomicBool,
) -> io::Result<()> {
    pump(&mut from, to, lane.clone(), rng).await?;
    if is_half_closed.swap(true, Ordering::Relaxed) {
        return Ok(());
    }
    // This end may still read. If it is gone, it answers the next data with a reset.
    from.ready(Interest::ERROR).await?;
    lane.passable().await;
    Err(io::ErrorKind::ConnectionReset.into())
}

/// Connects to the target. Across a silent cut, the connection is neither established nor refused.
async fn open(target: SocketAddr, mut there: Lane, mut back: Lane) -> io::Result<TcpStream> {
    if !there.passable().await || !back.passable().await {
        return Err(io::Error::other("the run is over"));
    }
    let stream = TcpStream::connect(target).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;
    use tokio::{net::TcpListener, time::sleep};

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use crate::link::{DirectedLink, Links, Quality, Shape};

    const LOOPBACK: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);
    const BOTH: [DirectedLink; 2] = [(1, 2), (2, 1)];

    /// A server that sends everything back.
    async fn echo() -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (mut reads, mut writes) = stream.into_split();
                tokio::spawn(async move { tokio::io::copy(&mut reads, &mut writes).await });
            }
        });
        address
    }

    async fn proxy(links: &Links) -> Proxy {
        let (there, back) = (links.lane((1, 2)).unwrap(), links.lane((2, 1)).unwrap());
        Proxy::start(LOOPBACK, echo().await, there, back, 1).await.unwrap()
    }

    async fn ask(stream: &mut TcpStream) -> u8 {
        stream.write_all(&[7]).await.unwrap();
        tokio::time::timeout(Duration::from_secs(60), stream.read_u8()).await.expect("an answer").unwrap()
    }

    async fn is_silent(stream: &mut TcpStream) -> bool {
        tokio::time::timeout(Duration::from_millis(300), ask(stream)).await.is_err()
    }

    /// The two ends of a connection through a proxy.
    async fn connection(links: &Links) -> ([TcpStream; 2], Proxy) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (there, back) = links.lanes((1, 2)).unwrap();
        let proxy = Proxy::start(LOOPBACK, listener.local_addr().unwrap(), there, back, 1).await.unwrap();
        let near = TcpStream::connect(proxy.address()).await.unwrap();
        ([near, listener.accept().await.unwrap().0], proxy)
    }

    #[tokio::test]
    async fn a_dropped_connection_stays_silent_until_it_is_reset_and_new_ones_work() {
        let links = Links::between(&[1, 2]);
        let proxy = proxy(&links).await;
        let mut old = TcpStream::connect(proxy.address()).await.unwrap();
        ask(&mut old).await;
        links.drop_connections((2, 1), Ending::Silent(|_| Ok(())));
        let mut new = TcpStream::connect(proxy.address()).await.unwrap();
        assert_eq!(ask(&mut new).await, 7);
        assert!(is_silent(&mut old).await);
        links.drop_connections((1, 2), Ending::Reset);
        for mut stream in [old, new] {
            assert_eq!(stream.read_u8().await.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
        }
        assert_eq!(links.traffic((1, 2)).unwrap().dropped_connections, 2);
    }

    #[tokio::test]
    async fn either_end_still_reads_after_it_has_closed_its_sending_side() {
        let links = Links::between(&[1, 2]);
        for order in [[0, 1], [1, 0]] {
            let (mut ends, _proxy) = connection(&links).await;
            for sender in order {
                ends[sender].write_all(b"all").await.unwrap();
                ends[sender].shutdown().await.unwrap();
                let mut received = String::new();
                ends[1 - sender].read_to_string(&mut received).await.unwrap();
                assert_eq!(received, "all");
            }
        }
    }

    #[tokio::test]
    async fn the_first_write_to_an_end_that_is_gone_resets_the_connection() {
        let links = Links::between(&[1, 2]);
        let ([mut near, far], _proxy) = connection(&links).await;
        drop(far);
        assert_eq!(near.read(&mut [0]).await.unwrap(), 0);
        near.write_all(&[7]).await.unwrap();
        let ready = tokio::time::timeout(Duration::from_secs(30), near.ready(Interest::ERROR)).await;
        assert!(ready.unwrap().unwrap().is_error());
    }

    #[tokio::test]
    async fn one_way_cuts_silence_a_connection_that_stays_open() {
        let links = Links::between(&[1, 2]);
        let proxy = proxy(&links).await;
        let mut stream = TcpStream::connect(proxy.address()).await.unwrap();
        assert_eq!(ask(&mut stream).await, 7);
        for (from, to) in [(1, 2), (2, 1)] {
            links.change(&[(from, to)], &|shape| shape.cuts += 1);
            assert!(is_silent(&mut stream).await, "cut {from} to {to}");
            links.change(&BOTH, &|shape| *shape = Shape::default());
            // First the answer that was held up, then a new one.
            let mut late = [0];
            stream.read_exact(&mut late).await.unwrap();
            assert_eq!(ask(&mut stream).await, 7);
        }
    }

    #[tokio::test]
    async fn across_a_cut_a_new_connection_is_neither_made_nor_refused() {
        let links = Links::between(&[1, 2]);
        let proxy = proxy(&links).await;
        links.change(&BOTH, &|shape| shape.cuts += 1);
        let mut stream = TcpStream::connect(proxy.address()).await.unwrap();
        assert!(is_silent(&mut stream).await);
        links.change(&BOTH, &|shape| shape.cuts -= 1);
        let mut late = [0];
        stream.read_exact(&mut late).await.unwrap();
        assert_eq!(late, [7]);
    }

    #[tokio::test]
    async fn a_cut_that_resets_ends_what_is_open_and_what_is_opened() {
        for link in BOTH {
            let links = Links::between(&[1, 2]);
            let proxy = proxy(&links).await;
            let mut open = TcpStream::connect(proxy.address()).await.unwrap();
            assert_eq!(ask(&mut open).await, 7);
            // Held up by a silent cut, and then reset.
            links.change(&[link], &|shape| shape.cuts += 1);
            let mut waiting = TcpStream::connect(proxy.address()).await.unwrap();
            assert!(is_silent(&mut waiting).await);
            links.change(&[link], &|shape| shape.resets += 1);
            let mut late = TcpStream::connect(proxy.address()).await.unwrap();
            for stream in [&mut open, &mut waiting, &mut late] {
                let ended = stream.read(&mut [0]).await.unwrap_err();
                assert_eq!(ended.kind(), io::ErrorKind::ConnectionReset, "{link:?}");
            }
            links.change(&[link], &|shape| *shape = Shape::default());
            let mut again = TcpStream::connect(proxy.address()).await.unwrap();
            assert_eq!(ask(&mut again).await, 7);
        }
    }

    #[tokio::test]
    async fn a_line_that_breaks_connections_resets_both_ends() {
        let links = Links::between(&[1, 2]);
        let ([mut near, mut far], _proxy) = connection(&links).await;
        let breaks = Quality { resets: 1.0, ..Quality::default() };
        links.change(&[(1, 2)], &|shape| shape.worsen(breaks));
        near.write_all(&[7]).await.unwrap();
        for stream in [&mut near, &mut far] {
            let ended = stream.read(&mut [0]).await.unwrap_err();
            assert_eq!(ended.kind(), io::ErrorKind::ConnectionReset);
        }
    }

    #[tokio::test]
    async fn whom_nobody_listens_to_is_told() {
        // Bound but not listening: it refuses connections, and no other test gets the port.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind((LOOPBACK, 0).into()).unwrap();
        let nobody = socket.local_addr().unwrap();
        let links = Links::between(&[1, 2]);
        let (there, back) = (links.lane((1, 2)).unwrap(), links.lane((2, 1)).unwrap());
        let proxy = Proxy::start(LOOPBACK, nobody, there, back, 1).await.unwrap();
        let mut stream = TcpStream::connect(proxy.address()).await.unwrap();
        let ended = stream.read(&mut [0]).await.unwrap_err();
        assert_eq!(ended.kind(), io::ErrorKind::ConnectionReset);
    }

    #[tokio::test]
    async fn a_node_that_is_down_refuses_connections_unless_its_link_is_cut() {
        let links = Links::between(&[1, 2]);
        let proxy = proxy(&links).await;
        // The proxy runs on this thread, so it has followed each change after a pause.
        let connect = async || {
            sleep(Duration::from_millis(1)).await;
            TcpStream::connect(proxy.address()).await
        };
        links.set_down(2, true);
        assert_eq!(connect().await.unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
        links.change(&[(1, 2)], &|shape| shape.cuts = 1);
        assert!(is_silent(&mut connect().await.unwrap()).await);
        links.change(&[(1, 2)], &|shape| shape.cuts = 0);
        assert!(connect().await.is_err());
        links.set_down(2, false);
        assert_eq!(ask(&mut connect().await.unwrap()).await, 7);
    }
}
