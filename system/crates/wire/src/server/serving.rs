//! Serves one connection, from the handshake to its end.

use std::{
    future::Future,
    io::Cursor,
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, future::OptionFuture, stream::FuturesUnordered};
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    sync::{Semaphore, mpsc},
    time::{Instant, sleep, timeout},
};
use tokio_util::codec::FramedRead;
use veil_env::{executor, network::Standing};
use veil_types::codec::{
    CodecError,
    untrusted::{self, Malformed},
};

use super::{Caller, HELLO_TIMEOUT, Opened, Service};
use crate::{
    budget::{Account, Charge},
    connections::Entering,
    frame::{Envelope, Link, PING, UNSUPPORTED, Unsupported, WireError, from_frame, handshake, to_frame},
    intake::{Arrived, Intake, UNASKED},
    outflow::{Outgoing, write_frames},
};

/// How long a client may take to read a piece of an answer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// A connection without requests is closed after this time.
const IDLE_LIMIT: Duration = Duration::from_secs(300);
/// Maximum number of requests in flight on a connection. Further ones are not read until some are answered.
const REQUESTS_PER_CONNECTION: usize = 2048;
/// How long a request may wait for memory. Clients do not wait much longer for an answer.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(1);
/// Approximate memory of a request in addition to its frame, bytes.
const REQUEST: usize = 512;
/// Larger requests are decoded on another thread.
const LARGE: usize = 64 << 10;
/// Answers that may be larger are encoded on another thread. For a page of a list, getting there costs more than encoding.
const LARGE_ANSWER: usize = 1 << 20;
/// Limits how many of these run at the same time.
static AT_WORK: Semaphore = Semaphore::const_new(2);

/// Does the handshake, and then answers requests until the connection ends.
pub(super) async fn serve_stream<S: Service>(
    (stream, standing): Opened,
    address: Arc<str>,
    mut entering: Entering,
    link: Link,
    service: Arc<S>,
) -> Result<(), WireError> {
    let frames = tokio::select! {
        greeted = timeout(HELLO_TIMEOUT, handshake(stream, link)) => {
            greeted.map_err(|_| WireError::Silent(HELLO_TIMEOUT))??
        }
        () = entering.given_up() => return Err(WireError::GivenUp),
    };
    let Some(mut slot) = entering.enter() else {
        tracing::warn!(%address, "connection refused: too many are open");
        return Err(WireError::Crowded);
    };
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let connection = NEXT.fetch_add(1, Ordering::Relaxed);
    let caller = Caller { address, standing, connection, conduct: slot.conduct() };
    if matches!(standing, Standing::Operator | Standing::Node) {
        caller.vouch();
    }
    // Notifies the service when the connection and all its requests have ended, however that happens.
    let _connected = Connected { service: service.clone(), caller: caller.clone() };
    let mut parts = frames.into_parts();
    parts.codec.set_limit(link.request_limit());
    let unsupported = Unsupported { speaks: link.protocols() };
    let unasked = match link {
        Link::Client | Link::Peer => UNASKED,
        // Other nodes are trusted.
        Link::Cluster => usize::MAX,
    };
    let (from, to) = tokio::io::split(parts.io);
    // Start with what was received together with the hello.
    let from = Cursor::new(parts.read_buf).chain(from);
    let stream = FramedRead::new(from, Intake::new(parts.codec, unasked));
    let (answers, queue) = mpsc::channel(64);
    let asking = Asking { service, caller, account: slot.account(), answers, unsupported };

    // The connection ends as soon as either direction does.
    tokio::select! {
        ended = write_frames(to, queue, WRITE_TIMEOUT, drop) => Ok(ended?),
        ended = asking.read(stream) => ended,
        () = slot.given_up() => Err(WireError::GivenUp),
    }
}

/// Notifies the service when it is dropped.
struct Connected<S: Service> {
    service: Arc<S>,
    caller: Caller,
}

impl<S: Service> Drop for Connected<S> {
    fn drop(&mut self) {
        self.service.gone(&self.caller);
    }
}

/// An encoded answer, and the memory reserved for it.
struct Leaving {
    frame: Bytes,
    _charge: Charge,
}

impl Outgoing for Leaving {
    fn frame(&self) -> &Bytes {
        &self.frame
    }
}

/// The state of a connection that its requests share.
struct Asking<S: Service> {
    service: Arc<S>,
    caller: Caller,
    account: Account,
    answers: mpsc::Sender<Leaving>,
    /// The answer to an unknown request.
    unsupported: Unsupported,
}

impl<S: Service> Clone for Asking<S> {
    fn clone(&self) -> Self {
        Self {
            service: self.service.clone(),
            caller: self.caller.clone(),
            account: self.account.clone(),
            answers: self.answers.clone(),
            unsupported: self.unsupported,
        }
    }
}

/// What to do with a received frame.
enum Task<S: Service> {
    /// Answer this request. In addition to `charge`, the answer may need `weight` bytes of memory.
    Small { id: u64, request: S::Request, charge: Charge, weight: usize },
    /// Decode this frame first.
    Large { frame: BytesMut, charge: Charge },
    /// Send this answer. The request was not read.
    Refused { id: u64, answer: S::Answer },
    /// Say that the request is unknown.
    Unknown(Envelope<Unsupported>),
}

/// Decodes a request, or gives the answer that it is unknown.
fn read_request<Q: serde::de::DeserializeOwned>(
    frame: &[u8],
    unsupported: Unsupported,
) -> Result<Result<Envelope<Q>, Envelope<Unsupported>>, Malformed> {
    match from_frame(frame) {
        Err(error) => {
            let id: u64 = untrusted::decode_first(&mut &frame[..])?;
            if !error.is_unknown_variant() && id & PING == 0 {
                return Err(error);
            }
            Ok(Err(Envelope { id: id | UNSUPPORTED, body: unsupported }))
        }
        Ok(request) => Ok(Ok(request)),
    }
}

/// A large frame that waits for memory.
struct Waiting<A> {
    id: u64,
    length: usize,
    /// The reserved memory, or an answer that refuses the request. `Err(None)` closes the connection.
    admitted: Pin<Box<dyn Future<Output = Result<Charge, Option<A>>> + Send>>,
}

impl<S: Service> Asking<S> {
    /// Reads and answers requests until the connection ends.
    async fn read(self, mut stream: FramedRead<impl AsyncRead + Unpin, Intake>) -> Result<(), WireError> {
        // Requests run in this task instead of tasks of their own: most of them only wait, and waking a task costs more
        // than the rest of their work. When the connection ends, they are dropped with it.
        let mut requests = FuturesUnordered::new();
        let mut waiting: Option<Waiting<S::Answer>> = None;
        // The memory reserved for the large frame that is arriving.
        let mut granted: Option<Charge> = None;
        let mut last_frame = Instant::now();
        let mut idle = pin!(sleep(IDLE_LIMIT));
        loop {
            self.caller.conduct.requests.store(requests.len(), Ordering::Relaxed);
            // If requests are not read, only their sender has to wait.
            let free = waiting.is_none() && requests.len() < REQUESTS_PER_CONNECTION;
            let room = granted.is_some() || self.account.has_room();
            let arrived = tokio::select! {
                arrived = stream.next(), if free && room => match arrived {
                    Some(arrived) => arrived?,
                    None => return Ok(()),
                },
                () = self.account.room(), if free && !room => continue,
                Some(ended) = requests.next() => {
                    ended?;
                    continue;
                }
                Some(admitted) = OptionFuture::from(waiting.as_mut().map(|waiting| &mut waiting.admitted)),
                    if waiting.is_some() =>
                {
                    let Some(Waiting { id, length, .. }) = waiting.take() else { continue };
                    match admitted {
                        Ok(charge) => {
                            granted = Some(charge);
                            stream.decoder_mut().read();
                        }
                        Err(answer) => {
                            let answer = answer.ok_or(WireError::Crowded)?;
                            stream.decoder_mut().skip(length);
                            requests.push(self.clone().carry_out(Task::Refused { id, answer }));
                        }
                    }
                    wake_by(&mut idle, stream.decoder().deadline());
                    continue;
                }
                () = &mut idle => {
                    let (now, arriving) = (Instant::now(), stream.decoder().deadline());
                    if waiting.is_none() && arriving.is_some_and(|by| by <= now) {
                        return Err(WireError::Slow);
                    }
                    let busy = waiting.is_some() || !requests.is_empty();
                    if !busy && now >= last_frame + IDLE_LIMIT {
                        return Ok(());
                    }
                    idle.as_mut().reset(if busy { now } else { last_frame } + IDLE_LIMIT);
                    if waiting.is_none() {
                        wake_by(&mut idle, arriving);
                    }
                    continue;
                }
            };
            last_frame = Instant::now();
            let task = match arrived {
                Arrived::Whole(frame) => match granted.take() {
                    Some(charge) if frame.len() > LARGE => Task::Large { frame, charge },
                    granted => match read_request::<S::Request>(&frame, self.unsupported)? {
                        Ok(Envelope { id, body: request }) => {
                            // The reserved memory includes the answer.
                            let weight = if granted.is_some() { 0 } else { self.service.weigh(&request) };
                            let charge =
                                granted.unwrap_or_else(|| self.account.charge(REQUEST + frame.len()));
                            Task::Small { id, request, charge, weight }
                        }
                        Err(unknown) => Task::Unknown(unknown),
                    },
                },
                Arrived::Announced { length, beginning } => {
                    let mut rest = &beginning[..];
                    let id = untrusted::decode_first(&mut rest)?;
                    let admitted = Box::pin(self.clone().admit(beginning.slice_ref(rest), length));
                    waiting = Some(Waiting { id, length, admitted });
                    continue;
                }
            };
            requests.push(self.clone().carry_out(task));
        }
    }

    /// Carries out a request and queues its answer.
    async fn carry_out(self, task: Task<S>) -> Result<(), WireError> {
        let Self { service, caller, account, answers, unsupported } = self;
        let leaving = match task {
            Task::Refused { id, answer } => leaving(id, answer, account.charge(0)),
            Task::Unknown(Envelope { id, body }) => leaving(id, body, account.charge(0)),
            Task::Large { frame, charge } => {
                match off_thread(move || read_request::<S::Request>(&frame, unsupported)).await?? {
                    Ok(Envelope { id, body }) => {
                        let answer = service.answer(caller, body).await;
                        off_thread(move || leaving(id, answer, charge)).await?
                    }
                    Err(Envelope { id, body }) => leaving(id, body, charge),
                }
            }
            Task::Small { id, request, mut charge, weight } => {
                let reserved = match weight {
                    0 => Some(None),
                    weight => timeout(MEMORY_TIMEOUT, account.reserve(weight)).await.ok().map(Some),
                };
                let answer = match reserved {
                    Some(reserved) => {
                        if let Some(reserved) = reserved {
                            charge = reserved;
                        }
                        service.answer(caller, request).await
                    }
                    None => service.crowded(account.used(), account.share()).ok_or(WireError::Crowded)?,
                };
                match weight > LARGE_ANSWER {
                    true => off_thread(move || leaving(id, answer, charge)).await?,
                    false => leaving(id, answer, charge),
                }
            }
        };
        match leaving {
            // The connection may have closed in the meantime.
            Ok(leaving) => drop(answers.send(leaving).await),
            Err(error) => tracing::error!(%error, "answer cannot be encoded"),
        }
        Ok(())
    }

    /// Reserves memory for a large request. Otherwise returns the answer that refuses it, if there is one.
    async fn admit(self, beginning: Bytes, length: usize) -> Result<Charge, Option<S::Answer>> {
        let Self { service, caller, account, .. } = self;
        let weight = service.clone().admit(caller, beginning, length).await.map_err(Some)?;
        let reserved = timeout(MEMORY_TIMEOUT, account.reserve(weight)).await;
        reserved.map_err(|_| service.crowded(account.used(), account.share()))
    }
}

/// Encodes an answer, and reduces the reserved memory to its size.
fn leaving<A: serde::Serialize>(id: u64, answer: A, mut charge: Charge) -> Result<Leaving, CodecError> {
    let frame = to_frame(&Envelope { id, body: answer })?;
    charge.resize(frame.len());
    Ok(Leaving { frame, _charge: charge })
}

/// Runs slow work on another thread, a few at a time.
async fn off_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, WireError> {
    let _turn = AT_WORK.acquire().await.map_err(|_| WireError::Ended)?;
    executor::spawn_blocking(work).await.map_err(|_| WireError::Ended)
}

/// Makes the timer expire at `by`, unless it expires earlier anyway.
fn wake_by(idle: &mut Pin<&mut tokio::time::Sleep>, by: Option<Instant>) {
    if let Some(by) = by.filter(|by| *by < idle.deadline()) {
        idle.as_mut().reset(by);
    }
}
