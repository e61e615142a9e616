//! The connections to one server: HTTP/1.1 or 2, with or without TLS.

use std::{
    error::Error,
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    HeaderMap, Method, Uri,
    body::Incoming,
    client::conn::{TrySendError, http1, http2},
    header::{HOST, HeaderValue},
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use loadgen_cluster::spec::FOR_CLIENTS;
use loadgen_sandbox::network::Namespace;
use loadgen_scenario::custom::HttpVersion;
use parking_lot::Mutex;
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{net::TcpSocket, task::spawn_blocking};
use tokio_rustls::TlsConnector;
use veil_env::network::{BoxedStream, Network as _, Tcp};

/// Clients share this many HTTP/2 connections. One would only load one of a server's threads, and servers limit the
/// streams of each.
const HTTP2_CONNECTIONS: usize = 16;
/// How often a request is tried that servers have provably not processed.
const MAX_ATTEMPTS: u32 = 8;

type Body = Full<Bytes>;

/// A request, ready to be sent to any server.
#[derive(Debug, Clone)]
pub(super) struct Message {
    pub(super) method: Method,
    /// Its path and query.
    pub(super) target: Uri,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

/// How connections are made.
#[derive(Clone)]
pub(super) struct Dialer {
    pub(super) version: Option<HttpVersion>,
    /// The network namespace from which the nodes are reached, if they are isolated.
    pub(super) namespace: Option<String>,
    /// An HTTP/2 connection that is silent for this long is probed, and then given up.
    pub(super) timeout: Duration,
}

/// A server, and the connections to it.
pub(super) struct Origin {
    /// `host:port`.
    address: String,
    /// The value of the header `Host`.
    host: HeaderValue,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    dialer: Dialer,
    /// Whether the server is known to be asked in HTTP/1.1.
    is_http1: AtomicBool,
    idle: Mutex<Vec<http1::SendRequest<Body>>>,
    shared: [tokio::sync::Mutex<Option<http2::SendRequest<Body>>>; HTTP2_CONNECTIONS],
}

/// A connection that a request is using.
pub(super) enum Connection {
    Http1(http1::SendRequest<Body>),
    Http2(http2::SendRequest<Body>),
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
            is_http1: dialer.version.map_or(tls.is_none(), |version| version == HttpVersion::One).into(),
            tls: tls.map(|config| name().map(|name| (config.into(), name))).transpose()?,
            address,
            dialer,
            idle: Mutex::default(),
            shared: Default::default(),
        })
    }

    /// Its URL, without a path.
    pub(super) fn url(&self) -> String {
        format!("{}://{}", self.scheme(), self.address)
    }

    fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }

    /// Sends a request, which a server processes at most once. `is_sent` says whether it may have. The connection is to be
    /// [released](Self::release) after the body of the response.
    pub(super) async fn send(
        &self,
        client: u32,
        message: &Message,
        is_sent: &mut bool,
    ) -> Result<(hyper::Response<Incoming>, Connection), String> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let mut connection = self.acquire(client).await?;
            let request = self.request(message, &connection)?;
            *is_sent = true;
            let sent = match &mut connection {
                Connection::Http1(sender) => sender.try_send_request(request).await,
                Connection::Http2(sender) => sender.try_send_request(request).await,
            };
            let error = match sent {
                Ok(response) => return Ok((response, connection)),
                Err(error) => error,
            };
            *is_sent = !is_unprocessed(&error);
            if *is_sent || attempts == MAX_ATTEMPTS {
                return Err(describe(error.error()));
            }
        }
    }

    fn request(&self, message: &Message, connection: &Connection) -> Result<hyper::Request<Body>, String> {
        let mut request = hyper::Request::new(Full::new(message.body.clone()));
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

    /// A connection that can take a request of this client.
    pub(super) async fn acquire(&self, client: u32) -> Result<Connection, String> {
        if !self.is_http1.load(Ordering::Relaxed) {
            let mut shared = self.shared[client as usize % HTTP2_CONNECTIONS].lock().await;
            if let Some(sender) = shared.as_ref().filter(|sender| !sender.is_closed()) {
                return Ok(Connection::Http2(sender.clone()));
            }
            if !self.is_http1.load(Ordering::Relaxed) {
                // Boxed, so that requests that find a connection do not carry its size.
                let connection = Box::pin(self.connect()).await?;
                match &connection {
                    Connection::Http1(_) => self.is_http1.store(true, Ordering::Relaxed),
                    Connection::Http2(sender) => *shared = Some(sender.clone()),
                }
                return Ok(connection);
            }
        }
        loop {
            let Some(mut sender) = self.idle.lock().pop() else { return Box::pin(self.connect()).await };
            // Otherwise the server has closed it while it was not in use.
            if sender.ready().await.is_ok() {
                return Ok(Connection::Http1(sender));
            }
        }
    }

    /// Keeps a connection for later requests.
    pub(super) fn release(&self, connection: Connection) {
        if let Connection::Http1(sender) = connection {
            self.idle.lock().push(sender);
        }
    }

    async fn connect(&self) -> Result<Connection, String> {
        let mut stream = self.dial().await.map_err(|error| {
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
                let (sender, driving) = builder.handshake(TokioIo::new(stream)).await?;
                tokio::spawn(driving);
                return Ok(Connection::Http2(sender));
            }
            // Some servers wrongly depend on the case of header names, and expect this one.
            let (mut sender, driving) =
                http1::Builder::new().title_case_headers(true).handshake(TokioIo::new(stream)).await?;
            tokio::spawn(driving);
            sender.ready().await.map(|()| Connection::Http1(sender))
        };
        handshake.await.map_err(|error| describe(&error))
    }

    async fn dial(&self) -> io::Result<BoxedStream> {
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
                let socket =
                    spawn_blocking(move || namespace.tcp_socket()).await?.map_err(io::Error::other)?;
                (TcpSocket::from_std_stream(socket.into()), address)
            }
            _ => return Tcp::default().dial(&self.address).await,
        };
        let stream = socket.connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }
}

/// Whether a request was never sent, or an HTTP/2 server has said that it will not process it.
fn is_unprocessed(error: &TrySendError<hyper::Request<Body>>) -> bool {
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
