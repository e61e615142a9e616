//! The connections to one server: HTTP/1.1 or 2, with or without TLS.

use std::{
    error::Error,
    future::poll_fn,
    io,
    net::SocketAddr,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::Poll,
    time::Duration,
};

use hyper::{
    HeaderMap, Method, Uri,
    body::Incoming,
    client::conn::{TrySendError, http1, http2},
    header::{COOKIE, HOST, HeaderValue},
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use loadgen_cluster::spec::FOR_CLIENTS;
use loadgen_sandbox::network::Namespace;
use loadgen_scenario::client::HttpVersion;
use parking_lot::Mutex;
use rustix::io::Errno;
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{
    net::{TcpSocket, lookup_host},
    task::spawn_blocking,
};
use tokio_rustls::TlsConnector;
use veil_env::network::{BoxedStream, Network as _, Tcp, first_of};

use super::{payload::Payload, trace::Trace};

/// The maximum number of headers in a response, and their size with HTTP/2 in bytes.
const MAX_HEADERS: usize = 1000;
const MAX_HEAD: u32 = 400 << 10;
/// Users who share connections have at least this many with HTTP/2. One would only load one of a server's threads.
const HTTP2_CONNECTIONS: usize = 16;
/// How often a request is tried that servers have provably not processed.
const MAX_ATTEMPTS: u32 = 8;

/// A request, ready to be sent to any server.
#[derive(Debug, Clone)]
pub(super) struct Message {
    pub(super) method: Method,
    /// Its path and query.
    pub(super) target: Uri,
    pub(super) headers: HeaderMap,
    pub(super) body: Payload,
    pub(super) follows_redirects: bool,
    /// Whether it uses its user's cookie jar.
    pub(super) takes_cookies: bool,
}

/// How connections are made.
#[derive(Clone)]
pub(super) struct Dialer {
    pub(super) version: Option<HttpVersion>,
    /// The network namespace from which the nodes are reached, if they are isolated.
    pub(super) namespace: Option<String>,
    /// An HTTP/2 connection that is silent for this long is probed, and then given up.
    pub(super) timeout: Duration,
    /// How many users have connections of their own; 1 if all share them.
    pub(super) pools: usize,
    /// Other bodies are small, and are copied behind their headers: `send` costs less than `writev`.
    pub(super) sends_files: bool,
    /// Ends the load if this machine cannot make a connection.
    pub(super) defect: crate::Defect,
}

/// A server, and the connections to it.
pub(super) struct Origin {
    /// `host:port`.
    address: String,
    /// Its host.
    pub(super) name: String,
    /// The value of the header `Host`.
    host: HeaderValue,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    dialer: Dialer,
    /// Users whose numbers differ by this share a pool.
    pool_count: AtomicUsize,
    pools: Mutex<Vec<Pool>>,
}

/// The connections of a user, or of those who share them.
#[derive(Default)]
struct Pool {
    idle: Vec<http1::SendRequest<Payload>>,
    multiplexed: Vec<Arc<Multiplexed>>,
}

type Http2Driver = http2::Connection<TokioIo<BoxedStream>, Payload, TokioExecutor>;

/// An HTTP/2 connection. Its pool has one reference to it, and so has each open stream.
pub(super) struct Multiplexed {
    sender: http2::SendRequest<Payload>,
    /// Only this knows the server's limit on streams. `None` once it has ended.
    driver: Arc<Mutex<Option<Pin<Box<Http2Driver>>>>>,
}

impl Multiplexed {
    fn start(sender: http2::SendRequest<Payload>, driver: Http2Driver) -> Arc<Self> {
        let driver = Arc::new(Mutex::new(Some(Box::pin(driver))));
        let shared = Arc::new(Self { sender, driver: driver.clone() });
        tokio::spawn(poll_fn(move |context| {
            let ended = driver.lock().take_if(|driver| driver.as_mut().poll(context).is_ready());
            if ended.is_some() { Poll::Ready(()) } else { Poll::Pending }
        }));
        shared
    }

    fn has_room(self: &Arc<Self>) -> bool {
        self.driver
            .lock()
            .as_ref()
            .is_some_and(|driver| Arc::strong_count(self) <= driver.current_max_send_streams().max(1))
    }
}

impl Pool {
    fn take(&mut self) -> Option<Connection> {
        self.multiplexed.retain(|shared| !shared.sender.is_closed());
        let shared = self.multiplexed.iter().find(|shared| shared.has_room()).cloned();
        shared.map(Connection::Http2).or_else(|| self.idle.pop().map(Connection::Http1))
    }
}

/// A connection that a request is using.
pub(super) enum Connection {
    Http1(http1::SendRequest<Payload>),
    Http2(Arc<Multiplexed>),
}

impl Origin {
    /// `name` is the one that its certificate must have; by default, its host.
    pub(super) fn new(
        address: String,
        tls: Option<Arc<ClientConfig>>,
        name: Option<&str>,
        dialer: Dialer,
    ) -> Result<Self, String> {
        let (host, port) = address.rsplit_once(':').unwrap_or((&address, ""));
        let is_default_port = port == if tls.is_some() { "443" } else { "80" };
        let name = name.unwrap_or(host.trim_matches(['[', ']']));
        let invalid = |error: &dyn Error| format!("{name}: {error}");
        let name = || ServerName::try_from(name.to_owned()).map_err(|error| invalid(&error));
        Ok(Self {
            host: if is_default_port { host } else { &address }.parse().map_err(|error| invalid(&error))?,
            name: host.trim_matches(['[', ']']).to_owned(),
            pool_count: dialer.pools.into(),
            tls: tls.map(|config| name().map(|name| (config.into(), name))).transpose()?,
            address,
            dialer,
            pools: Mutex::default(),
        })
    }

    /// Its URL, without a path.
    pub(super) fn url(&self) -> String {
        format!("{}://{}", self.scheme(), self.address)
    }

    pub(super) fn has_tls(&self) -> bool {
        self.tls.is_some()
    }

    fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }

    /// Sends a request. The connection is to be [released](Self::release) after the body of the response.
    pub(super) async fn send(
        &self,
        message: &Message,
        cookie: Option<&HeaderValue>,
        trace: &mut Trace,
    ) -> Result<(hyper::Response<Incoming>, Connection), String> {
        let (mut attempts, mut is_repeat) = (0, false);
        loop {
            attempts += 1;
            let open = if is_repeat { None } else { self.reuse(trace.client).await };
            let may_repeat = open.is_some() && trace.may_repeat && message.method.is_idempotent();
            let mut connection = match open {
                Some(connection) => connection,
                None => {
                    // Boxed, so that requests that find a connection do not carry its size.
                    let connection = Box::pin(self.connect(trace.client)).await?;
                    trace.timing.connections += 1;
                    trace.timing.repeats += u64::from(is_repeat);
                    trace.end(|timing| &mut timing.connecting_ms);
                    connection
                }
            };
            let mut request = self.request(message, &connection)?;
            if let Some(cookie) = cookie {
                request.headers_mut().insert(COOKIE, cookie.clone());
            }
            let was_sent = std::mem::replace(&mut trace.is_sent, true);
            trace.timing.sent_bytes += message.body.len() as u64;
            let sent = match &mut connection {
                Connection::Http1(sender) => sender.try_send_request(request).await,
                Connection::Http2(shared) => shared.sender.clone().try_send_request(request).await,
            };
            trace.end(|timing| &mut timing.first_byte_ms);
            let error = match sent {
                Ok(response) => return Ok((response, connection)),
                Err(error) => error,
            };
            let is_lost = !is_unprocessed(&error);
            trace.is_sent = was_sent || is_lost;
            is_repeat = is_lost && may_repeat && is_closed(error.error());
            if (is_lost && !is_repeat) || attempts == MAX_ATTEMPTS {
                return Err(describe(error.error()));
            }
        }
    }

    fn request(&self, message: &Message, connection: &Connection) -> Result<hyper::Request<Payload>, String> {
        let mut request = hyper::Request::new(message.body.clone());
        *request.method_mut() = message.method.clone();
        *request.headers_mut() = message.headers.clone();
        *request.uri_mut() = match connection {
            Connection::Http1(_) => {
                request.headers_mut().entry(HOST).or_insert_with(|| self.host.clone());
                message.target.clone()
            }
            Connection::Http2(_) => {
                let host = request.headers_mut().remove(HOST).unwrap_or_else(|| self.host.clone());
                let target = message.target.path_and_query().cloned();
                let uri = Uri::builder().scheme(self.scheme()).authority(host.as_bytes());
                target
                    .into_iter()
                    .fold(uri, |uri, target| uri.path_and_query(target))
                    .build()
                    .map_err(|error| error.to_string())?
            }
        };
        Ok(request)
    }

    fn with_pool<T>(&self, client: u32, change: impl FnOnce(&mut Pool) -> T) -> T {
        let index = (client & !crate::VISITOR) as usize % self.pool_count.load(Ordering::Relaxed);
        let mut pools = self.pools.lock();
        if pools.len() <= index {
            pools.resize_with(index + 1, Pool::default);
        }
        change(&mut pools[index])
    }

    /// Closes the idle connections of a user, unless all share them.
    pub(super) fn disconnect(&self, client: u32) {
        if self.pool_count.load(Ordering::Relaxed) > 1 {
            self.with_pool(client, std::mem::take);
        }
    }

    /// An open connection that can take a request of this user at once.
    async fn reuse(&self, client: u32) -> Option<Connection> {
        loop {
            let mut connection = self.with_pool(client, Pool::take)?;
            // The server may have closed it while it was not in use.
            if let Connection::Http1(sender) = &mut connection
                && sender.ready().await.is_err()
            {
                continue;
            }
            return Some(connection);
        }
    }

    /// Keeps a connection for later requests.
    pub(super) fn release(&self, client: u32, connection: Connection) {
        if let Connection::Http1(sender) = connection {
            self.with_pool(client, |pool| pool.idle.push(sender));
        }
    }

    pub(super) async fn connect(&self, client: u32) -> Result<Connection, String> {
        let mut stream = self.dial(client).await.map_err(|error| {
            let namespace = self.dialer.namespace.as_ref().and_then(|namespace| namespace.parse().ok());
            if let Some(lack) = lack(&error, namespace) {
                self.dialer.defect.report(format!("the load generator's machine has run out of {lack}"));
            }
            format!("cannot connect to {}: {}", self.address, veil_env::os_error::plain(&error.to_string()))
        })?;
        let mut is_http2 = self.dialer.version == Some(HttpVersion::Two);
        if let Some((connector, name)) = &self.tls {
            let secure =
                connector.connect(name.clone(), stream).await.map_err(|error| super::tls::explain(&error))?;
            let has_http2 = secure.get_ref().1.alpn_protocol() == Some(b"h2");
            if is_http2 && !has_http2 {
                return Err("the server does not offer HTTP/2".to_owned());
            }
            is_http2 = has_http2;
            stream = Box::new(secure);
        }
        // The tasks end with their connections.
        let handshake = async {
            if is_http2 {
                let mut builder = http2::Builder::new(TokioExecutor::new());
                let timeout = self.dialer.timeout;
                builder.timer(TokioTimer::new()).keep_alive_interval(timeout).keep_alive_timeout(timeout);
                // Until the server has told its limit, a second stream might have to wait.
                builder.initial_max_send_streams(1).max_header_list_size(MAX_HEAD);
                let (sender, driving) = builder.handshake(TokioIo::new(stream)).await?;
                let shared = Multiplexed::start(sender, driving);
                self.pool_count.fetch_max(HTTP2_CONNECTIONS, Ordering::Relaxed);
                self.with_pool(client, |pool| pool.multiplexed.push(shared.clone()));
                return Ok(Connection::Http2(shared));
            }
            // Some servers wrongly depend on the case of header names, and expect this one.
            let (mut sender, driving) = http1::Builder::new()
                .title_case_headers(true)
                .writev(self.dialer.sends_files)
                .max_headers(MAX_HEADERS)
                .allow_obsolete_multiline_headers_in_responses(true)
                .allow_spaces_after_header_name_in_responses(true)
                .handshake(TokioIo::new(stream))
                .await?;
            tokio::spawn(driving);
            sender.ready().await.map(|()| Connection::Http1(sender))
        };
        handshake.await.map_err(|error| describe(&error))
    }

    async fn dial(&self, client: u32) -> io::Result<BoxedStream> {
        let address = self.address.parse::<SocketAddr>();
        let (socket, address) = match (address, &self.dialer.namespace) {
            (Ok(proxy), _) if proxy.ip() == FOR_CLIENTS => {
                let socket = TcpSocket::new_v4()?;
                // When closed connections have used up the ports of this address, the kernel still finds one for another.
                let _ = socket.bind((FOR_CLIENTS, 0).into());
                (socket, proxy)
            }
            (Ok(address), Some(namespace)) => {
                let namespace: Namespace = namespace.parse().map_err(io::Error::other)?;
                // Another process creates the socket, and other operations must not wait for that.
                let socket = spawn_blocking(move || namespace.tcp_socket()).await??;
                (TcpSocket::from_std_stream(socket.into()), address)
            }
            // `Tcp` knows these names.
            (Err(_), _) if !self.name.ends_with(".localhost") => return self.dial_name(client).await,
            _ => return Tcp::default().dial(&self.address).await,
        };
        let stream = socket.connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }

    async fn dial_name(&self, client: u32) -> io::Result<BoxedStream> {
        let found = lookup_host(&self.address).await;
        let unknown = |error| io::Error::other(format!("the host name {} is unknown ({error})", self.name));
        let (addresses, choices) = spread(found.map_err(unknown)?.collect(), client);
        self.pool_count.fetch_max(choices, Ordering::Relaxed);
        first_of(addresses, |address| Tcp::default().dial(&address.to_string())).await
    }
}

/// What this machine lacked, if that is why it could not connect. An isolated network has ports of its own.
fn lack(error: &io::Error, namespace: Option<Namespace>) -> Option<&'static str> {
    // An address of a protocol that the machine does not have gives the same error.
    let has_no_port = || {
        let socket = match namespace {
            Some(namespace) => namespace.tcp_socket().map(|socket| TcpSocket::from_std_stream(socket.into())),
            None => TcpSocket::new_v4(),
        };
        let bound = socket.and_then(|socket| socket.bind(([0, 0, 0, 0], 0).into()));
        bound.is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
    };
    // The errors of a name lookup and of reaching an isolated network have no code, so a new descriptor has to tell.
    let new_descriptor = || Errno::from_io_error(&TcpSocket::new_v4().err()?);
    match Errno::from_io_error(error).or_else(new_descriptor)? {
        Errno::MFILE | Errno::NFILE => Some("file descriptors; raise `ulimit -n`"),
        Errno::ADDRNOTAVAIL if has_no_port() => Some(
            "local ports; let the service keep connections open, lower the rate, or widen net.ipv4.ip_local_port_range",
        ),
        _ => None,
    }
}

/// The order in which a user tries the addresses of a name, and how many such orders there are. The resolver's choice
/// between IPv4 and IPv6 stays.
fn spread(mut addresses: Vec<SocketAddr>, client: u32) -> (Vec<SocketAddr>, usize) {
    let prefers_ipv4 = addresses.first().is_some_and(SocketAddr::is_ipv4);
    addresses.sort_by_key(|address| (address.is_ipv4() != prefers_ipv4, *address));
    addresses.dedup();
    let mut choices = 1;
    for family in addresses.chunk_by_mut(|a, b| a.is_ipv4() == b.is_ipv4()) {
        choices = choices.max(family.len());
        family.rotate_left(client as usize % family.len());
    }
    (addresses, choices)
}

/// Whether the server has closed the connection instead of answering.
fn is_closed(error: &hyper::Error) -> bool {
    let is_io = |cause: &(dyn Error + 'static)| {
        cause.is::<io::Error>() || cause.downcast_ref().is_some_and(h2::Error::is_io)
    };
    error.is_incomplete_message() || error.is_canceled() || error.source().is_some_and(is_io)
}

/// Whether a request was never sent, or an HTTP/2 server has said that it will not process it.
fn is_unprocessed(error: &TrySendError<hyper::Request<Payload>>) -> bool {
    let is_refused = |error: &h2::Error| {
        error.is_remote()
            && match error.reason() {
                Some(h2::Reason::REFUSED_STREAM) => true,
                // Only the streams after the last one that it accepts get this.
                Some(h2::Reason::NO_ERROR) => error.is_go_away(),
                _ => false,
            }
    };
    error.message().is_some()
        || error.error().source().and_then(|cause| cause.downcast_ref()).is_some_and(is_refused)
}

/// An error with its causes.
pub(super) fn describe(error: &(dyn Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |error| (*error).source()).map(ToString::to_string);
    veil_env::os_error::plain(&causes.collect::<Vec<_>>().join(": ")).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_this_machine_lacks_is_its_own_failure() {
        assert!(lack(&Errno::MFILE.into(), None).unwrap().starts_with("file descriptors"));
        // There are free ports.
        assert_eq!(
            [Errno::ADDRNOTAVAIL, Errno::CONNREFUSED].map(|error| lack(&error.into(), None)),
            [None; 2]
        );
        assert_eq!(lack(&io::Error::other("the host name is unknown"), None), None);
    }

    #[test]
    fn users_take_turns_with_the_addresses_of_a_name() {
        let found = ["127.0.0.2:1", "[::1]:1", "127.0.0.1:1"].map(|address| address.parse().unwrap());
        let [second, other, first] = found;
        assert_eq!(spread(found.to_vec(), 4), (vec![first, second, other], 2));
        assert_eq!(spread(found.to_vec(), 5), (vec![second, first, other], 2));
    }
}
