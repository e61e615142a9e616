//! The server side of connections.

mod serving;

#[cfg(test)]
mod tests;

use std::{
    future::Future,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    runtime::Handle,
    task::{JoinHandle, JoinSet},
    time::sleep,
};
use veil_env::network::{BoxedStream, Listener, Opening, Standing};

use self::serving::serve_stream;
use crate::{
    connections::{Conduct, Connections, Entering},
    frame::{Link, WireError},
    origin::Origin,
};

/// How long a client may take to open the stream and say hello.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// Answers the requests of a connection.
pub trait Service: Send + Sync + 'static {
    /// The type of requests.
    type Request: DeserializeOwned + Send + 'static;
    /// The type of answers.
    type Answer: Serialize + Send + 'static;

    /// Answers a request. Many of these calls run concurrently.
    fn answer(
        self: Arc<Self>,
        caller: Caller,
        request: Self::Request,
    ) -> impl Future<Output = Self::Answer> + Send;

    /// Decides whether to read a large request, of which only the `beginning` is known. Returns how much
    /// memory it and its answer need, bytes.
    ///
    /// # Errors
    /// The answer, if the request is refused and will not be read.
    fn admit(
        self: Arc<Self>,
        _caller: Caller,
        _beginning: Bytes,
        length: usize,
    ) -> impl Future<Output = Result<usize, Self::Answer>> + Send {
        std::future::ready(Ok(length))
    }

    /// How much memory the answer to a small request may need, bytes; 0 if it is small as well.
    fn weigh(&self, _request: &Self::Request) -> usize {
        0
    }

    /// The answer if there is no memory for a request: `used` of `limit` bytes are in use. Without an answer,
    /// the connection is closed.
    fn crowded(&self, _used: usize, _limit: usize) -> Option<Self::Answer> {
        None
    }

    /// A connection has ended.
    fn gone(&self, _caller: &Caller) {}
}

/// The client of a connection, as far as the connection tells.
#[derive(Debug, Clone)]
pub struct Caller {
    /// The address from which it connects.
    pub address: Arc<str>,
    /// The role that its certificate proves.
    pub standing: Standing,
    /// The number of the connection, unique within this process.
    pub connection: u64,
    conduct: Arc<Conduct>,
}

impl Caller {
    /// Whether the client has identified itself on this connection.
    pub fn is_known(&self) -> bool {
        self.conduct.known.load(Ordering::Relaxed)
    }

    /// Marks the client as identified. When there are too many connections, this one is then closed later than
    /// those of unidentified clients.
    pub fn vouch(&self) {
        self.conduct.known.store(true, Ordering::Relaxed);
    }
}

/// Accepts connections and answers their requests. Never returns.
pub async fn serve<S: Service>(
    listener: Box<dyn Listener>,
    link: Link,
    service: Arc<S>,
    connections: Connections,
) {
    serve_among(Vec::new(), listener, link, service, connections).await;
}

/// Like [`serve`], but only accepts connections and does handshakes on this runtime. Requests are answered on
/// `runtime`, which connections without a handshake can therefore not disturb.
pub async fn serve_on<S: Service>(
    runtime: Handle,
    listener: Box<dyn Listener>,
    link: Link,
    service: Arc<S>,
    connections: Connections,
) {
    serve_among(vec![runtime], listener, link, service, connections).await;
}

/// Like [`serve_on`], with each connection on the runtime that has the fewest tasks; on this one if there is none.
pub async fn serve_among<S: Service>(
    runtimes: Vec<Handle>,
    listener: Box<dyn Listener>,
    link: Link,
    service: Arc<S>,
    connections: Connections,
) {
    let runtimes: Arc<[Handle]> = runtimes.into();
    let serve_one = |opening, from: &str, entering| {
        let address: Arc<str> = from.into();
        let service = service.clone();
        let runtimes = runtimes.clone();
        async move {
            let (entering, (mut stream, standing)) = open(opening, entering).await?;
            let Some(runtime) = runtimes.iter().min_by_key(|runtime| runtime.metrics().num_alive_tasks())
            else {
                return or_closed(serve_stream((stream, standing), address, entering, link, service).await);
            };
            let serving = runtime.spawn(async move {
                stream.move_here()?;
                or_closed(serve_stream((stream, standing), address, entering, link, service).await)
            });
            Moved(serving).ended().await
        }
    };
    accept(listener, connections, serve_one).await;
}

/// A task that ends when this is dropped.
struct Moved(JoinHandle<Result<(), WireError>>);

impl Moved {
    async fn ended(mut self) -> Result<(), WireError> {
        (&mut self.0).await.unwrap_or(Err(WireError::Ended))
    }
}

impl Drop for Moved {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// A connection that was closed by the other side has ended normally.
fn or_closed(ended: Result<(), WireError>) -> Result<(), WireError> {
    match ended {
        Err(WireError::Closed) => Ok(()),
        ended => ended,
    }
}

/// An open stream, and the role of the other side.
type Opened = (BoxedStream, Standing);

/// Waits until the stream is open, unless the connection has to make room for others.
async fn open(opening: Opening, mut entering: Entering) -> Result<(Entering, Opened), WireError> {
    let opened = tokio::select! {
        opened = tokio::time::timeout(HELLO_TIMEOUT, opening) => opened,
        () = entering.given_up() => return Err(WireError::GivenUp),
    };
    Ok((entering, opened.map_err(|_| WireError::Silent(HELLO_TIMEOUT))??))
}

/// Accepts connections and serves each one in its own task. Never returns.
pub async fn accept<F, E>(
    mut listener: Box<dyn Listener>,
    connections: Connections,
    serve_one: impl Fn(Opening, &str, Entering) -> F,
) where
    F: Future<Output = Result<(), E>> + Send + 'static,
    E: std::fmt::Display,
{
    // Dropping this ends all connections.
    let mut served = JoinSet::new();
    let most = connections.limits.connections.saturating_add(connections.limits.half_open);
    loop {
        reap(&mut served);
        // An evicted connection keeps its file descriptor until its task has run. New ones wait in the backlog.
        while served.len() > most {
            served.join_next().await;
        }
        let (opening, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                // The usual reason is a lack of file descriptors. Existing connections continue.
                tracing::warn!(%error, "cannot accept a connection");
                sleep(Duration::from_millis(50)).await;
                continue;
            }
        };
        let serving = serve_one(opening, &from, connections.begin(Origin::of(&from)));
        served.spawn(async move {
            if let Err(error) = serving.await {
                tracing::debug!(%from, %error, "connection ended");
            }
        });
    }
}

/// Removes finished tasks.
fn reap(tasks: &mut JoinSet<()>) {
    while tasks.try_join_next().is_some() {}
}
