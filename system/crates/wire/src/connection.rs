//! The client side of a connection. It can have many requests in flight.

use std::{
    any::type_name,
    collections::HashMap,
    io::{self, Cursor, ErrorKind},
    marker::PhantomData,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use parking_lot::Mutex;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    sync::{mpsc, oneshot},
    task::AbortHandle,
    time::Instant,
};
use tokio_util::codec::{Decoder, FramedRead};
use veil_env::{executor, network::Network};
use veil_types::{
    codec::{
        CodecError,
        untrusted::{self, Malformed},
    },
    mutant::{Mutant, is_planted},
};

use crate::{
    activity::Activity,
    frame::{
        Envelope, Link, PING, UNSUPPORTED, Unsupported, WireError, from_frame, handshake, ping_frame,
        to_frame,
    },
    framing::FrameCodec,
    outflow::{Outgoing, write_frames},
};

/// Maximum number of requests that wait to be written. Further callers have to wait.
const WRITE_QUEUE: usize = 1024;
/// Callers set their own time limits.
const FOR_EVER: Duration = Duration::from_secs(1 << 20);

/// Why a request got no answer.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The connection could not be opened. The request was not sent.
    #[error("cannot reach {address}: {source}")]
    Connect {
        /// The node that was called.
        address: String,
        /// Why the connection failed.
        source: WireError,
    },
    /// The request exceeds the limit of the other side. It was not sent.
    #[error("request not sent: it is {bytes} bytes long, the limit is {limit}")]
    TooLarge {
        /// Its size, bytes.
        bytes: u64,
        /// The limit, bytes.
        limit: u64,
    },
    /// The request cannot be encoded. It was not sent.
    #[error("request not sent: cannot encode {what}")]
    NotEncoded {
        /// The type of the request.
        what: &'static str,
    },
    /// The connection closed before the answer arrived. The request may have been carried out.
    #[error("connection to {address} lost before the answer came")]
    Lost {
        /// The node that was called.
        address: String,
    },
    /// The other side is too old for the request. It was not carried out.
    #[error("{address}: {source}")]
    Unsupported {
        /// The node that was called.
        address: String,
        /// The versions that it speaks.
        source: Unsupported,
    },
}

impl CallError {
    /// If something other than the expected node answers at the address, a description of it.
    pub fn somebody_else(&self) -> Option<String> {
        let Self::Connect { source, .. } = self else { return None };
        match source {
            WireError::Link { theirs: Link::Cluster, .. } => {
                Some("that address is for nodes, not clients: are the two addresses swapped?".to_owned())
            }
            WireError::Link { theirs: Link::Client, .. } => {
                Some("that address is for clients, not nodes: are the two addresses swapped?".to_owned())
            }
            WireError::NotVeil => Some("another program answers there, not a node".to_owned()),
            WireError::TooOld { .. } | WireError::TooNew { .. } => Some(source.to_string()),
            WireError::Dial(error) => match error.kind() {
                ErrorKind::PermissionDenied | ErrorKind::InvalidData => {
                    Some(format!("no node of this cluster answers there: {error}"))
                }
                _ => None,
            },
            _ => None,
        }
    }
}

type Waiting<A> = Arc<Mutex<Option<HashMap<u64, oneshot::Sender<Result<A, Unsupported>>>>>>;

/// An open connection that sends requests of type `Q` and receives answers of type `A`. It closes when the
/// last clone is dropped.
#[derive(Debug)]
pub struct Connection<Q, A> {
    address: Arc<str>,
    link: Link,
    next: Arc<AtomicU64>,
    /// See [`round_trip`](Self::round_trip). In microseconds.
    fastest: Arc<AtomicU64>,
    activity: Arc<Mutex<Activity>>,
    /// The writer and the reader.
    tasks: Arc<[AbortHandle; 2]>,
    outgoing: mpsc::Sender<Queued>,
    /// The requests in flight. `None` once the connection has ended.
    waiting: Waiting<A>,
    asks: PhantomData<fn(Q)>,
}

impl<Q, A> Clone for Connection<Q, A> {
    fn clone(&self) -> Self {
        Self {
            address: self.address.clone(),
            link: self.link,
            next: self.next.clone(),
            fastest: self.fastest.clone(),
            activity: self.activity.clone(),
            tasks: self.tasks.clone(),
            outgoing: self.outgoing.clone(),
            waiting: self.waiting.clone(),
            asks: PhantomData,
        }
    }
}

impl<Q, A> Connection<Q, A>
where
    Q: Serialize,
    A: DeserializeOwned + Send + 'static,
{
    /// Connects to `address` and does the handshake, within `timeout`.
    ///
    /// # Errors
    /// If the connection cannot be opened in time, or the other side is not the expected kind of node.
    pub async fn open(
        network: &dyn Network,
        address: &str,
        link: Link,
        timeout: Duration,
    ) -> Result<Self, CallError> {
        let timeout =
            if is_planted(Mutant::FixedConnectTimeout) { Duration::from_millis(300) } else { timeout };
        let connecting = async {
            let stream = network.dial(address).await.map_err(WireError::Dial)?;
            let dialled = Instant::now();
            Ok((handshake(stream, link).await?, dialled.elapsed()))
        };
        let opened = match tokio::time::timeout(timeout, connecting).await {
            Ok(opened) => opened,
            Err(_) => Err(WireError::Silent(timeout)),
        };
        let (frames, greeting) =
            opened.map_err(|source| CallError::Connect { address: address.to_owned(), source })?;
        let parts = frames.into_parts();
        let (from, to) = tokio::io::split(parts.io);
        // Start with what was received together with the hello.
        let activity = Arc::<Mutex<Activity>>::default();
        let answers = Answers { frames: parts.codec, activity: activity.clone() };
        let stream = FramedRead::new(Cursor::new(parts.read_buf).chain(from), answers);
        let (outgoing, queue) = mpsc::channel(WRITE_QUEUE);
        let waiting: Waiting<A> = Arc::new(Mutex::new(Some(HashMap::new())));
        // When the last clone is dropped, the writer ends and closes the stream. The other side then closes
        // it, too, which ends the reader. If the stream breaks, the reader ends all requests.
        let sending = activity.clone();
        let expect = move |by| sending.lock().transfers_until = Some(by);
        let writer = executor::spawn(write_frames(to, queue, FOR_EVER, expect));
        let reader = executor::spawn(read_answers(stream, waiting.clone()));
        Ok(Self {
            address: address.into(),
            link,
            next: Arc::new(AtomicU64::new(0)),
            fastest: Arc::new(AtomicU64::new(greeting.as_micros() as u64)),
            activity,
            tasks: Arc::new([writer.abort_handle(), reader.abort_handle()]),
            outgoing,
            waiting,
            asks: PhantomData,
        })
    }

    /// Sends a request and waits for its answer.
    ///
    /// If the future is dropped, the answer is ignored. The request may still be carried out.
    ///
    /// # Errors
    /// If the request cannot be sent, or the connection closes before the answer arrives.
    pub async fn call(&self, request: &Q) -> Result<A, CallError> {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        let limit = self.link.request_limit() as u64;
        let frame = to_frame(&Envelope { id, body: request }).map_err(|error| match error {
            CodecError::TooLarge { size, .. } => CallError::TooLarge { bytes: size as u64, limit },
            _ => CallError::NotEncoded { what: type_name::<Q>() },
        })?;
        let bytes = frame.len() as u64;
        if bytes > limit {
            return Err(CallError::TooLarge { bytes, limit });
        }
        let (sender, answer) = oneshot::channel();
        match self.waiting.lock().as_mut() {
            Some(waiting) => waiting.insert(id, sender),
            None => return Err(self.lost()),
        };
        let _forget = Forget { waiting: &self.waiting, id };
        let sent = Instant::now();
        self.activity.lock().ask(id, frame.len(), sent);
        self.outgoing.send(Queued { frame, _written: None }).await.map_err(|_| self.lost())?;
        let answer = answer.await.map_err(|_| self.lost())?;
        self.fastest.fetch_min(sent.elapsed().as_micros() as u64, Ordering::Relaxed);
        answer.map_err(|source| CallError::Unsupported { address: self.address.to_string(), source })
    }

    /// The distance of the other side: the shortest time in which it has answered, its hello included.
    pub fn round_trip(&self) -> Duration {
        Duration::from_micros(self.fastest.load(Ordering::Relaxed))
    }

    /// Until when a large request or answer counts as making progress. A request that waits behind such a transfer, or is
    /// one, should not time out before.
    pub fn transfers_until(&self) -> Option<Instant> {
        self.activity().transfers_until
    }

    pub(crate) fn activity(&self) -> Activity {
        *self.activity.lock()
    }

    /// Sends a ping, and waits until it is written. Its answer only shows in the [activity](Self::activity).
    pub(crate) async fn ping(&self) {
        let Ok(frame) = ping_frame(self.link, self.next.fetch_add(1, Ordering::Relaxed)) else { return };
        let (sender, written) = oneshot::channel();
        if self.outgoing.send(Queued { frame, _written: Some(sender) }).await.is_ok() {
            let _ = written.await;
        }
    }

    /// Opens another connection to the same address.
    pub(crate) async fn open_another(
        &self,
        network: &dyn Network,
        timeout: Duration,
    ) -> Result<Self, CallError> {
        Self::open(network, &self.address, self.link, timeout).await
    }

    /// Closes a dead connection for all clones. Its requests fail with [`CallError::Lost`].
    pub(crate) fn abort(&self) {
        tracing::debug!(address = %self.address, "dead connection closed");
        self.tasks.iter().for_each(AbortHandle::abort);
        self.waiting.lock().take();
    }

    /// Whether the connection has ended.
    pub fn is_closed(&self) -> bool {
        self.outgoing.is_closed() || self.waiting.lock().is_none()
    }

    /// Completes when the other side has closed the connection, or it has broken.
    pub async fn closed(&self) {
        // Like a request that is never sent, and so never answered.
        let (id, (sender, answer)) = (self.next.fetch_add(1, Ordering::Relaxed), oneshot::channel());
        match self.waiting.lock().as_mut() {
            Some(waiting) => waiting.insert(id, sender),
            None => return,
        };
        let _forget = Forget { waiting: &self.waiting, id };
        let _ = answer.await;
    }

    fn lost(&self) -> CallError {
        CallError::Lost { address: self.address.to_string() }
    }
}

/// A request that waits to be written.
struct Queued {
    frame: Bytes,
    /// Dropped once it is.
    _written: Option<oneshot::Sender<()>>,
}

impl Outgoing for Queued {
    fn frame(&self) -> &Bytes {
        &self.frame
    }
}

/// Splits answers, and notes the progress of incomplete ones.
struct Answers {
    frames: FrameCodec,
    activity: Arc<Mutex<Activity>>,
}

impl Decoder for Answers {
    type Item = BytesMut;
    type Error = io::Error;

    fn decode(&mut self, arrived: &mut BytesMut) -> io::Result<Option<BytesMut>> {
        let frame = self.frames.decode(arrived)?;
        if frame.is_none() && !arrived.is_empty() {
            self.activity.lock().receive(arrived.len(), Instant::now());
        }
        Ok(frame)
    }
}

/// Removes a request from those in flight when it is dropped.
struct Forget<'a, A> {
    waiting: &'a Waiting<A>,
    id: u64,
}

impl<A> Drop for Forget<'_, A> {
    fn drop(&mut self) {
        if let Some(waiting) = self.waiting.lock().as_mut() {
            waiting.remove(&self.id);
        }
    }
}

/// The number of a request, and its answer.
fn read_answer<A: DeserializeOwned>(mut frame: &[u8]) -> Result<(u64, Result<A, Unsupported>), Malformed> {
    let id: u64 = untrusted::decode_first(&mut frame)?;
    let answer = if id & UNSUPPORTED == 0 { Ok(from_frame(frame)?) } else { Err(from_frame(frame)?) };
    Ok((id & !UNSUPPORTED, answer))
}

async fn read_answers<A: DeserializeOwned>(
    mut stream: FramedRead<impl AsyncRead + Unpin, Answers>,
    waiting: Waiting<A>,
) {
    while let Some(Ok(frame)) = stream.next().await {
        match read_answer(&frame) {
            Ok((id, body)) => {
                let asked = waiting.lock().as_mut().and_then(|waiting| {
                    let asked = waiting.remove(&id);
                    // Under the lock, so that a request that begins now is not missed.
                    stream.decoder().activity.lock().answer(id & !PING, !waiting.is_empty(), Instant::now());
                    asked
                });
                if let Some(asked) = asked {
                    // The caller may just have given up.
                    let _ = asked.send(body);
                }
            }
            Err(error) => {
                tracing::warn!(%error, "answer not understood, connection dropped");
                break;
            }
        }
    }
    // This drops the senders, so every caller learns that no answer will come.
    waiting.lock().take();
}
