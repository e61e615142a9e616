//! TCP sockets.

use std::{
    collections::HashMap,
    io,
    net::{SocketAddr, ToSocketAddrs},
    time::Duration,
};

use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::{TcpListener, TcpStream};

use super::{BoxedStream, Listener, Network, NoAddress, Opening, address, opened};

/// Unencrypted TCP. `veil::wire::tls::Tls` adds encryption.
#[derive(Debug, Clone, Default)]
pub struct Tcp {
    /// Lets a supervisor hold the port with its own socket while the node is down (`SO_REUSEPORT`), so that
    /// no other program gets it before a restart.
    pub shared_port: bool,
    /// Addresses that are reached through another one, such as a proxy.
    pub routes: HashMap<String, String>,
}

/// How much unsent data the kernel takes, bytes. With its default of megabytes, a writer would not see a slow link's progress.
#[cfg(target_os = "linux")]
const MAX_UNSENT: u32 = 128 << 10;

fn configure(stream: &TcpStream) -> io::Result<()> {
    // Sandboxes may lack the option.
    #[cfg(target_os = "linux")]
    let _ = socket2::SockRef::from(stream).set_tcp_notsent_lowat(MAX_UNSENT);
    stream.set_nodelay(true)
}

impl Network for Tcp {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
        let address = self.routes.get(address).map_or(address, String::as_str).to_owned();
        Box::pin(async move {
            let stream = match address.parse::<SocketAddr>() {
                Ok(socket) => TcpStream::connect(socket).await?,
                Err(_) => first_of(look_up(&address).await?, TcpStream::connect::<SocketAddr>).await?,
            };
            configure(&stream)?;
            Ok(Box::new(stream) as BoxedStream)
        })
    }

    fn check(&self, address: &str) -> Result<(), NoAddress> {
        address::check_reachable(address)
    }

    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        let (address, shared_port) = (address.to_owned(), self.shared_port);
        Box::pin(async move {
            let socket = bind(resolve(&address)?, shared_port)?;
            socket.listen(1024)?;
            let listener = TcpListener::from_std(socket.into())?;
            Ok(Box::new(listener) as Box<dyn Listener>)
        })
    }
}

/// If a host has several addresses, how long to wait for one before the next one is tried as well.
const STAGGER: Duration = Duration::from_millis(50);

/// Names under `localhost` are this machine (RFC 6761), unless `/etc/hosts` says otherwise. Usually a module of the C library
/// sees to that, which a static executable cannot load.
fn resolvable(address: &str) -> String {
    let is_listed = |host: &str| {
        let hosts = std::fs::read_to_string("/etc/hosts").unwrap_or_default();
        let entries = hosts.lines().filter_map(|line| line.split('#').next());
        entries.flat_map(str::split_whitespace).any(|name| name.eq_ignore_ascii_case(host))
    };
    match address.rsplit_once(':') {
        Some((host, port)) if host.to_ascii_lowercase().ends_with(".localhost") && !is_listed(host) => {
            format!("localhost:{port}")
        }
        _ => address.to_owned(),
    }
}

/// Resolves a host name.
async fn look_up(address: &str) -> io::Result<Vec<SocketAddr>> {
    let unknown = |reason: String| {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        io::Error::new(io::ErrorKind::NotFound, format!("the host name {host} is unknown ({reason})"))
    };
    let found =
        tokio::net::lookup_host(resolvable(address)).await.map_err(|error| unknown(error.to_string()))?;
    let found: Vec<_> = found.collect();
    if found.is_empty() { Err(unknown("it has no address".to_owned())) } else { Ok(found) }
}

/// Connects to the first address that answers. An address that does not answer only delays the next one by 50 ms, and one
/// that refuses does not delay it.
///
/// # Errors
/// The last error, if all fail.
pub async fn first_of<A, T, E: From<io::Error>, F: Future<Output = Result<T, E>>>(
    addresses: Vec<A>,
    connect: impl Fn(A) -> F,
) -> Result<T, E> {
    let (mut addresses, mut connecting) = (addresses.into_iter(), FuturesUnordered::new());
    let mut failure = E::from(io::ErrorKind::NotFound.into());
    loop {
        connecting.extend(addresses.next().map(&connect));
        tokio::select! {
            connected = connecting.next() => match connected {
                Some(Ok(stream)) => return Ok(stream),
                Some(Err(error)) => failure = error,
                None => return Err(failure),
            },
            () = tokio::time::sleep(STAGGER), if addresses.len() > 0 => {}
        }
    }
}

fn resolve(address: &str) -> io::Result<SocketAddr> {
    resolvable(address)
        .to_socket_addrs()?
        .next()
        .ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no such address"))
}

/// Binds a TCP socket without listening. With `shared_port`, this reserves the port, while connections to it
/// are refused.
///
/// # Errors
/// If the address is in use, or does not belong to this machine.
pub fn bind(address: SocketAddr, shared_port: bool) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    // Otherwise, connections in TIME_WAIT would prevent a restarted node from using its port.
    socket.set_reuse_address(true)?;
    if shared_port {
        socket.set_reuse_port(true)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

impl Listener for TcpListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Opening, String)>> {
        Box::pin(async move {
            let (stream, from) = TcpListener::accept(self).await?;
            configure(&stream)?;
            Ok((opened(Box::new(stream)), from.to_string()))
        })
    }

    fn local_address(&self) -> String {
        self.local_addr().map_or_else(|e| format!("unknown ({e})"), |address| address.to_string())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::network::{Pipes, loopback::Loopback};

    #[derive(Debug, Clone, Copy, PartialEq)]
    enum There {
        Silence,
        Refusal,
        Node(u32),
    }

    async fn dial(there: There) -> io::Result<u32> {
        match there {
            There::Silence => std::future::pending().await,
            There::Refusal => Err(io::ErrorKind::ConnectionRefused.into()),
            There::Node(id) => Ok(id),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn of_several_addresses_the_first_that_answers_is_taken_and_a_refusal_holds_up_nobody() {
        use There::{Node, Refusal, Silence};
        let began = tokio::time::Instant::now();
        assert_eq!(first_of(vec![Node(1), Node(2)], dial).await.unwrap(), 1);
        assert_eq!(first_of(vec![Refusal, Refusal, Node(3)], dial).await.unwrap(), 3);
        let refused = first_of(vec![Refusal, Refusal], dial).await.unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
        assert_eq!(first_of(vec![], dial).await.unwrap_err().kind(), io::ErrorKind::NotFound);
        assert_eq!(began.elapsed(), Duration::ZERO);
        assert_eq!(first_of(vec![Silence, Refusal, Node(3)], dial).await.unwrap(), 3);
        assert_eq!(began.elapsed().as_millis(), STAGGER.as_millis());
    }

    #[test]
    fn tcp_says_what_is_an_address_and_so_does_what_is_around_it() {
        let network = Loopback(Arc::new(Tcp::default()));
        network.check("localhost:7101").unwrap();
        assert!(network.check("0.0.0.0:7101").is_err());
        Pipes::default().check("n1:client").unwrap();
    }

    #[tokio::test]
    async fn names_under_localhost_are_this_machine() {
        let found = look_up("Node1.localhost:7101").await.unwrap();
        assert!(found.iter().all(|address| address.ip().is_loopback() && address.port() == 7101));
        assert!(resolve("node1.localhost:0").unwrap().ip().is_loopback());
    }
}
