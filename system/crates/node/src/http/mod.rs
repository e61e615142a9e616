//! Serves health, status and metrics over HTTP. Anybody may ask, so nothing that they send is kept, and every
//! connection is short.

mod exposition;
mod hosts;
mod pages;

use std::{convert::Infallible, fmt, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{FutureExt as _, future::BoxFuture};
use http_body_util::Full;
use hyper::{Method, Response, StatusCode, server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};

pub(crate) use self::{hosts::Hosts, pages::Pages};
use veil_env::network::{Listener, Opening};
use veil_wire::{
    connections::{Connections, Entering},
    limits::Limits,
    server::accept,
};

use crate::limits::FILES_OF_HTTP;

/// Maximum number of open connections. A further one closes the oldest.
const CONNECTIONS: usize = 64;
/// How long a client may take to send the headers of a request.
const HEAD_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum lifetime of a connection. It serves one request.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of the headers, bytes. This is the smallest limit that hyper accepts.
const HEAD_LIMIT: usize = 8192;
/// Maximum number of header fields.
const FIELDS_LIMIT: usize = 64;

type Page = Response<Full<Bytes>>;

/// Serves the pages that `answer` returns for a method and a path. Requests for other hosts than `hosts` are
/// refused. Never returns.
pub(crate) async fn serve<F: Future<Output = Page> + Send + 'static>(
    listener: Box<dyn Listener>,
    hosts: Hosts,
    answer: impl Fn(Method, String) -> F + Clone + Send + Sync + 'static,
) {
    let limits =
        Limits { connections: CONNECTIONS, connections_per_address: CONNECTIONS, ..Limits::default() };
    let hosts = Arc::new(hosts);
    accept(listener, Connections::within(limits.within_open_files(FILES_OF_HTTP)), |opening, _, entering| {
        serve_connection(opening, entering, hosts.clone(), answer.clone())
    })
    .await;
}

/// Serves the metrics of another program than a node, at `/metrics` and given as OpenMetrics. Requests for other
/// hosts than `names`, `localhost` and IP addresses are refused. Never returns.
pub fn serve_metrics(
    listener: Box<dyn Listener>,
    names: Vec<String>,
    metrics: Arc<dyn Fn() -> Result<String, fmt::Error> + Send + Sync>,
) -> BoxFuture<'static, ()> {
    let answer = move |_, path: String| {
        let page = match path.as_str() {
            "/metrics" => pages::open_metrics(metrics()),
            _ => pages::text(StatusCode::NOT_FOUND, "There is /metrics."),
        };
        async { page }
    };
    serve(listener, Hosts::new(names), answer).boxed()
}

async fn serve_connection<F: Future<Output = Page>>(
    opening: Opening,
    entering: Entering,
    hosts: Arc<Hosts>,
    answer: impl Fn(Method, String) -> F,
) -> Result<(), HttpError> {
    let service = service_fn(|request: hyper::Request<hyper::body::Incoming>| {
        let known = hosts.check(request.headers());
        // The body of the request is not read.
        let page = known.map(|()| answer(request.method().clone(), request.uri().path().to_owned()));
        let wants_open_metrics = exposition::prefers_open_metrics(request.headers());
        async move {
            Ok::<_, Infallible>(match page {
                Ok(page) if wants_open_metrics => page.await,
                Ok(page) => exposition::for_prometheus(page.await).await,
                Err(unknown) => pages::text(StatusCode::MISDIRECTED_REQUEST, &unknown.to_string()),
            })
        }
    });
    let connection = async {
        let (stream, _) = opening.await?;
        let Some(mut slot) = entering.enter() else { return Err(HttpError::Crowded) };
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .keep_alive(false)
            .header_read_timeout(HEAD_TIMEOUT)
            .max_headers(FIELDS_LIMIT)
            .max_buf_size(HEAD_LIMIT)
            .serve_connection(TokioIo::new(stream), service);
        tokio::select! {
            ended = connection => Ok::<_, HttpError>(ended?),
            // The oldest connection has had enough time for an honest request.
            () = slot.given_up() => Err(HttpError::Crowded),
        }
    };
    let ended = tokio::time::timeout(CONNECTION_TIMEOUT, connection).await;
    ended.map_err(|_| HttpError::Slow(CONNECTION_TIMEOUT))?
}

/// Why a connection ended early.
#[derive(Debug, thiserror::Error)]
enum HttpError {
    #[error(transparent)]
    Opening(#[from] std::io::Error),
    #[error(transparent)]
    Broken(#[from] hyper::Error),
    #[error("too many connections are open")]
    Crowded,
    #[error("not done after {0:?}")]
    Slow(Duration),
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use veil_env::network::{Network, Pipes};

    use super::*;

    /// A server whose only page repeats the request.
    async fn echo() -> (Pipes, tokio::task::JoinHandle<()>) {
        let network = Pipes::default();
        let listener = network.listen("node").await.unwrap();
        let answer = |method: Method, path: String| async move {
            Response::new(Full::from(format!("{method} of {path}")))
        };
        (network, tokio::spawn(serve(listener, Hosts::new(["n".to_owned()]), answer)))
    }

    /// Sends `request`, and reads until the server closes the connection.
    async fn ask(network: &Pipes, request: &[u8]) -> String {
        let mut stream = network.dial("node").await.unwrap();
        // The server may close before it has read everything.
        let _ = stream.write_all(request).await;
        let mut answer = Vec::new();
        let _ = stream.read_to_end(&mut answer).await;
        String::from_utf8(answer).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn one_request_a_connection() {
        let (network, _serving) = echo().await;
        let twice = b"GET /a?b=c HTTP/1.1\r\nHost: n\r\n\r\n".repeat(2);
        let answer = ask(&network, &twice).await;
        assert!(answer.starts_with("HTTP/1.1 200 OK\r\n"), "{answer}");
        assert!(answer.ends_with("\r\n\r\nGET of /a"), "{answer}");
        assert!(answer.contains("\r\nconnection: close\r\n"), "{answer}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stranger_who_dawdles_is_cut_off() {
        let (network, _serving) = echo().await;
        let began = tokio::time::Instant::now();
        assert_eq!(ask(&network, b"GET / HTTP/1.1\r\nHost: n\r\nX: ").await, "");
        assert_eq!(began.elapsed().as_secs(), HEAD_TIMEOUT.as_secs());
        assert_eq!(ask(&network, b"").await, "");
        assert_eq!(began.elapsed().as_secs(), 2 * HEAD_TIMEOUT.as_secs());
    }

    #[tokio::test(start_paused = true)]
    async fn a_stranger_who_takes_no_answer_is_cut_off() {
        let network = Pipes::default();
        let listener = network.listen("node").await.unwrap();
        // More than fits into a pipe.
        let answer = |_, _| async { Response::new(Full::from(vec![b'.'; 4 << 20])) };
        let _serving = tokio::spawn(serve(listener, Hosts::new(["n".to_owned()]), answer));
        let mut stream = network.dial("node").await.unwrap();
        stream.write_all(b"GET / HTTP/1.1\r\nHost: n\r\n\r\n").await.unwrap();
        tokio::time::sleep(CONNECTION_TIMEOUT + Duration::from_millis(1)).await;
        let mut taken = Vec::new();
        stream.read_to_end(&mut taken).await.unwrap();
        assert!(taken.len() < 4 << 20, "{} bytes", taken.len());
    }

    #[tokio::test(start_paused = true)]
    async fn a_head_that_is_too_large_is_refused() {
        let (network, _serving) = echo().await;
        let long = format!("GET /{} HTTP/1.1\r\nHost: n\r\n\r\n", "a".repeat(10 * HEAD_LIMIT));
        let many = format!("GET / HTTP/1.1\r\nHost: n\r\n{}\r\n", "X: y\r\n".repeat(FIELDS_LIMIT + 1));
        for request in [long, many] {
            let answer = ask(&network, request.as_bytes()).await;
            assert!(answer.starts_with("HTTP/1.1 4"), "{answer}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn however_many_are_slow_whoever_comes_is_served_at_once() {
        let (network, _serving) = echo().await;
        let mut slow = Vec::new();
        for _ in 0..3 * CONNECTIONS {
            slow.push(network.dial("node").await.unwrap());
        }
        let began = tokio::time::Instant::now();
        let request = b"GET / HTTP/1.1\r\nHost: n\r\n\r\n";
        assert!(ask(&network, request).await.ends_with("GET of /"));
        // To make room, the oldest connections are really closed.
        assert_eq!(slow[0].read(&mut [0; 1]).await.unwrap(), 0);
        assert!(began.elapsed() < HEAD_TIMEOUT, "it waited for the slow ones");
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_was_led_here_by_another_name_is_told_nothing() {
        let (network, _serving) = echo().await;
        let answer = ask(&network, b"GET /status HTTP/1.1\r\nHost: evil.example:7301\r\n\r\n").await;
        assert!(answer.starts_with("HTTP/1.1 421 Misdirected Request\r\n"), "{answer}");
        assert!(
            answer.contains("\"evil.example\" is not a name of this node: listen.http_hosts"),
            "{answer}"
        );
    }
}
