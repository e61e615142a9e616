//! Sends requests to an engine. Each one fails if no byte moves for a time, so a long transfer succeeds and a stalled one
//! does not hang. The timeout of `bollard` covers all of an upload, and nothing of a download.
//!
//! Each request has its own connection. An interrupted run cleans up on a new runtime, which could not use the
//! connections of the old one.

use std::{
    io,
    path::PathBuf,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use bollard::{BollardRequest, ClientVersion, Docker, errors::Error};
use hyper::{
    Response, StatusCode, Uri,
    body::Incoming,
    client::conn::http1::handshake,
    header::{HOST, HeaderValue},
};
use hyper_util::rt::TokioIo;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::{TcpStream, UnixStream},
    time::{Instant, Sleep, sleep, timeout},
};

use super::secure::SecureEngine;

/// As good as no limit, but it can be added to an instant.
const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

/// How an engine is reached.
#[derive(Debug, Clone)]
pub(super) enum Transport {
    Unix(PathBuf),
    Tcp(String),
    Tls(SecureEngine),
}

impl Transport {
    /// An engine without TLS, at an address as in `DOCKER_HOST`.
    pub(super) fn plain(host: &str) -> Result<Self, Error> {
        match (host.split_once("://"), host.parse::<Uri>()) {
            (Some(("unix", path)), _) => Ok(Self::Unix(path.into())),
            (Some(("tcp" | "http", _)), Ok(uri)) => {
                Ok(Self::Tcp(format!("{}:{}", uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(80))))
            }
            _ => Err(Error::UnsupportedURISchemeError { uri: host.to_owned() }),
        }
    }

    /// A client whose requests may make no progress for so long. Nothing is sent yet.
    pub(super) fn client(&self, idle: Duration, version: &ClientVersion) -> Result<Docker, Error> {
        let this = self.clone();
        let send = move |request| this.clone().send(request, idle.min(YEAR));
        Docker::connect_with_custom_transport(
            send,
            Some(format!("tcp://{}", self.host())),
            YEAR.as_secs(),
            version,
        )
    }

    fn host(&self) -> &str {
        match self {
            Self::Unix(_) => "localhost",
            Self::Tcp(address) | Self::Tls(SecureEngine { address, .. }) => address,
        }
    }

    async fn connect(&self) -> io::Result<Box<dyn Socket>> {
        if let Self::Unix(path) = self {
            return Ok(Box::new(UnixStream::connect(path).await?));
        }
        let stream = TcpStream::connect(self.host()).await?;
        // Load generators get short messages, and the round-trip time limits how precisely their clocks can be
        // compared.
        stream.set_nodelay(true)?;
        match self {
            Self::Tls(engine) => Ok(Box::new(engine.handshake(stream).await?)),
            _ => Ok(Box::new(stream)),
        }
    }

    async fn send(self, mut request: BollardRequest, idle: Duration) -> Result<Response<Incoming>, Error> {
        let socket = timeout(idle, self.connect()).await.map_err(|_| stalled(idle))??;
        request.headers_mut().insert(HOST, HeaderValue::from_str(self.host()).map_err(io::Error::other)?);
        let path = request.uri().path_and_query().cloned();
        *request.uri_mut() = path.map(Uri::from).unwrap_or_default();
        let is_attached = Arc::new(AtomicBool::new(false));
        let socket =
            Timed { socket, idle, deadline: Box::pin(sleep(idle)), is_attached: is_attached.clone() };
        let (mut sender, connection) = handshake(TokioIo::new(socket)).await?;
        let answer = sender.send_request(request);
        // This task ends with the connection. Its errors are also returned to the caller that waits for the answer.
        tokio::spawn(connection.with_upgrades());
        let answer = answer.await?;
        is_attached.store(answer.status() == StatusCode::SWITCHING_PROTOCOLS, Ordering::SeqCst);
        Ok(answer)
    }
}

fn stalled(idle: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("the Docker engine has not responded for {idle:?}"))
}

/// A socket with an idle timeout.
struct Timed {
    socket: Box<dyn Socket>,
    idle: Duration,
    deadline: Pin<Box<Sleep>>,
    /// Whether it now carries the streams of a process, which may be silent. The caller limits that.
    is_attached: Arc<AtomicBool>,
}

impl Timed {
    fn transfer<T>(&mut self, cx: &mut Context<'_>, polled: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if polled.is_ready() {
            self.deadline.as_mut().reset(Instant::now() + self.idle);
        }
        self.limit(cx, polled)
    }

    fn limit<T>(&mut self, cx: &mut Context<'_>, polled: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if polled.is_ready() || self.is_attached.load(Ordering::SeqCst) {
            return polled;
        }
        ready!(self.deadline.as_mut().poll(cx));
        Poll::Ready(Err(stalled(self.idle)))
    }
}

impl AsyncRead for Timed {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let polled = Pin::new(&mut self.socket).poll_read(cx, to);
        self.transfer(cx, polled)
    }
}

impl AsyncWrite for Timed {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.socket).poll_write(cx, bytes);
        self.transfer(cx, polled)
    }

    /// Otherwise, `hyper` would copy a whole image into its buffer.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.socket).poll_write_vectored(cx, parts);
        self.transfer(cx, polled)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let polled = Pin::new(&mut self.socket).poll_flush(cx);
        self.limit(cx, polled)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let polled = Pin::new(&mut self.socket).poll_shutdown(cx);
        self.limit(cx, polled)
    }
}

#[cfg(test)]
mod tests {
    use bollard::API_DEFAULT_VERSION;
    use futures_util::StreamExt as _;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::UnixListener,
    };

    use super::*;
    use crate::docker::error::failed;

    const IDLE: Duration = Duration::from_millis(500);
    const HEAD: &str = "HTTP/1.1 200 OK\r\ncontent-length: 20\r\n\r\n";

    /// An engine that sends a head, then so many newlines, each after a gap, and then nothing.
    fn engine(head: &'static str, count: usize, gap: Duration) -> Docker {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("socket");
        let listener = UnixListener::bind(&path).unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            drop(folder);
            stream.read_u8().await.unwrap();
            stream.write_all(head.as_bytes()).await.unwrap();
            for _ in 0..count {
                sleep(gap).await;
                stream.write_all(b"\n").await.unwrap();
            }
            sleep(60 * IDLE).await;
        });
        Transport::Unix(path).client(IDLE, API_DEFAULT_VERSION).unwrap()
    }

    #[tokio::test]
    async fn a_request_fails_if_the_engine_stalls_before_or_within_its_response() {
        for head in ["", HEAD] {
            let error = engine(head, 0, IDLE).ping().await.map_err(failed("ping")).unwrap_err().to_string();
            assert!(error.ends_with("the Docker engine has not responded for 500ms"), "{error}");
        }
    }

    #[tokio::test]
    async fn a_transfer_that_makes_progress_may_take_longer() {
        assert_eq!(engine(HEAD, 20, IDLE / 10).ping().await.unwrap().len(), 20);
    }

    #[tokio::test]
    async fn an_attached_process_may_be_silent() {
        let docker = engine(
            "HTTP/1.1 101 UPGRADED\r\nconnection: Upgrade\r\nupgrade: tcp\r\n\
                content-type: application/vnd.docker.raw-stream\r\n\r\n",
            1,
            2 * IDLE,
        );
        let mut attached = docker.attach_container("n1", None).await.unwrap();
        assert_eq!(attached.output.next().await.unwrap().unwrap().into_bytes(), "\n");
    }
}
