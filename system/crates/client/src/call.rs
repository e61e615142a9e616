//! A call to the cluster, with its request id and deadline; and reads that may be stale.

use std::{
    future::{Future, IntoFuture},
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::Instant;
use veil_directory::{
    Query, Refusal, UserRequest,
    extension::{ExtensionCommand, ExtensionQuestion},
};
use veil_types::RequestId;
use veil_wire::client::{
    Asked, Change, Consistency, Reply, Request, Stale, Unexpected,
    extension::{ExtensionRequest, unpack},
};

use crate::{Client, ClientError, Inner, batches::Batch};

/// The timeout of a call if none is set.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// A call to the cluster. It is sent when it is awaited.
///
/// The client repeats the request until the outcome is certain or the deadline has passed. All attempts carry the same
/// request id, so the request takes effect at most once.
///
/// ```
/// # use std::time::Duration;
/// # use veil::{client::{Client, ClientError}, types::{ImageId, UserName}};
/// # async fn example(client: Client, ben: UserName, image: ImageId) -> Result<(), ClientError> {
/// let request = client.request_id();
/// let opened = client.open_view(ben.clone(), image).request(request).timeout(Duration::from_secs(1)).await;
/// if let Err(ClientError::OutcomeUnknown { .. }) = opened {
///     // The view may have been taken. The same request gets its answer, and takes no other.
///     client.again().open_view(ben, image).request(request).await?;
/// }
/// # Ok(())
/// # }
/// ```
#[must_use = "nothing is asked before it is awaited"]
pub struct Call<'a, T> {
    client: &'a Client,
    request: Option<RequestId>,
    /// Whether an id that the caller has not set is drawn from a [batch](crate::batches).
    is_batched: bool,
    deadline: Option<Instant>,
    ask: Ask<'a, T>,
}

/// The future keeps the batch of its id until its last attempt has ended.
type Ask<'a, T> =
    Box<dyn FnOnce(Terms, Option<Arc<Batch>>) -> BoxFuture<'a, Result<T, ClientError>> + Send + 'a>;

/// The request id and the deadline of a call.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Terms {
    pub request: RequestId,
    pub deadline: Instant,
}

impl<'a, T> Call<'a, T> {
    pub(crate) fn new<F>(client: &'a Client, ask: impl FnOnce(Terms) -> F + Send + 'a) -> Self
    where
        F: Future<Output = Result<T, ClientError>> + Send + 'a,
    {
        let ask: Ask<'a, T> = Box::new(|terms, _| Box::pin(ask(terms)));
        Self { client, request: None, is_batched: false, deadline: None, ask }
    }

    /// Sets the request id, which must not have been used for another request. By default, a new one is drawn, and
    /// nodes may forget the answer once the call has ended. With an id that is set, they keep it for five minutes.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let request = client.request_id();
    /// client.keys().request(request).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn request(self, request: RequestId) -> Self {
        Self { request: Some(request), ..self }
    }

    /// Sets the deadline. The default is [`DEFAULT_TIMEOUT`] from now.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let deadline = tokio::time::Instant::now() + std::time::Duration::from_secs(5);
    /// client.groups(None).deadline(deadline).await?;
    /// client.keys().deadline(deadline).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn deadline(self, deadline: Instant) -> Self {
        Self { deadline: Some(deadline), ..self }
    }

    pub(crate) fn on(self, Terms { request, deadline }: Terms) -> Self {
        self.request(request).deadline(deadline)
    }

    /// Sets the deadline, counted from now.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// client.keys().timeout(std::time::Duration::from_secs(5)).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn timeout(self, timeout: Duration) -> Self {
        self.deadline(Instant::now() + timeout)
    }
}

impl<'a, T> IntoFuture for Call<'a, T> {
    type Output = Result<T, ClientError>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { client, request, is_batched, deadline, ask } = self;
        let Inner { batches, clock, entropy, .. } = &*client.inner;
        let (request, batch) = match request {
            Some(request) => (request, None),
            None if is_batched => batches.draw(clock(), entropy),
            None => (client.request_id(), None),
        };
        let deadline = deadline.unwrap_or_else(|| Instant::now() + DEFAULT_TIMEOUT);
        ask(Terms { request, deadline }, batch)
    }
}

/// A result that can be read from a reply.
pub(crate) trait FromReply: TryFrom<Reply, Error = Unexpected> + 'static {}
impl<T: TryFrom<Reply, Error = Unexpected> + 'static> FromReply for T {}

impl Client {
    /// Changes the directory.
    pub(crate) fn change<C>(&self, change: C) -> Call<'_, C::Reply>
    where
        C: UserRequest<Reply: FromReply> + Into<Change>,
    {
        let change = change.into();
        // These name an image or an album by the request id, whose time has to be exact.
        let is_batched = !matches!(change, Change::RecordImage(_) | Change::Describe(_));
        let ask: Ask<'_, C::Reply> = Box::new(move |Terms { request, deadline }, batch| {
            Box::pin(async move {
                let mut asked = self.asked(Request::Execute { request, change });
                loop {
                    let answer = self.send_asked(&asked, deadline).await;
                    match (&mut asked.request, answer) {
                        // The id has the time of its batch. If only that is wrong, it had no effect, and a new one helps.
                        (
                            Request::Execute { request: id, .. },
                            Err(ClientError::Refused(
                                Refusal::RequestForgotten { .. } | Refusal::RequestOutOfTime { .. },
                            )),
                        ) if batch.is_some() && *id == request => *id = self.request_id(),
                        (_, answer) => return Ok(C::Reply::try_from(answer?)?),
                    }
                }
            })
        });
        Call { client: self, request: None, is_batched, deadline: None, ask }
    }

    /// Makes any change, and drops its result.
    pub fn repeat(&self, change: Change) -> Call<'_, ()> {
        Call::new(self, move |Terms { request, deadline }| async move {
            self.ask_leader(Request::Execute { request, change }, deadline).await.map(drop)
        })
    }

    /// Reads from the directory.
    pub(crate) fn read<Q>(&self, question: Q) -> Call<'_, Q::Reply>
    where
        Q: UserRequest<Reply: FromReply> + Into<Query>,
    {
        let query = question.into();
        Call::new(self, move |Terms { deadline, .. }| async move {
            let reply = match &self.stale {
                Some(staleness) => self.read_stale(query, staleness, deadline).await?,
                None => {
                    let query = Request::Read { query, consistency: Consistency::Linearizable };
                    self.ask_leader(query, deadline).await?
                }
            };
            Ok(Q::Reply::try_from(reply)?)
        })
    }

    /// Gives a command of `extension`. If the cluster is too old for it, the error [says so](ClientError::needs_upgrade).
    pub fn execute<C>(&self, command: C) -> Call<'_, C::Reply>
    where
        C: UserRequest<Reply: TryFrom<Reply, Error = Unexpected> + 'static> + Into<ExtensionCommand>,
    {
        let command = command.into();
        Call::new(self, move |Terms { request, deadline }| async move {
            let request = Request::Extension(ExtensionRequest::Execute(request, command));
            Ok(C::Reply::try_from(self.ask_leader(request, deadline).await?)?)
        })
    }

    /// The same for a question. The answer is never stale.
    pub fn query<Q: ExtensionQuestion + 'static>(&self, question: Q) -> Call<'_, Q::Reply> {
        let request = Request::Extension(ExtensionRequest::Read(question.into()));
        Call::new(self, move |Terms { deadline, .. }| async move {
            Ok(unpack::<Q>(&self.ask_leader(request, deadline).await?)?)
        })
    }

    /// Sends a request to the leader.
    pub(crate) fn ask<T: FromReply>(&self, request: Request) -> Call<'_, T> {
        Call::new(self, move |Terms { deadline, .. }| async move {
            Ok(T::try_from(self.ask_leader(request, deadline).await?)?)
        })
    }

    pub(crate) async fn ask_leader(&self, request: Request, deadline: Instant) -> Result<Reply, ClientError> {
        self.send_asked(&self.asked(request), deadline).await
    }

    async fn send_asked(&self, asked: &Asked, deadline: Instant) -> Result<Reply, ClientError> {
        let answer = self.inner.ask_leader(asked, self.open, deadline).await;
        if let Some(call) = self.on_change.as_ref().filter(|_| answer.is_ok() && asked.request.has_effect()) {
            call(asked);
        }
        answer.map_err(|error| self.inner.explain(error))
    }
}

/// How old the answers to stale reads may have been.
///
/// Any node answers such reads from its own copy of the directory, even one that is cut off, and reports how old the copy
/// may be.
#[derive(Debug, Clone, Default)]
pub struct Staleness(Arc<Mutex<Read>>);

#[derive(Debug, Clone, Copy, Default)]
struct Read {
    oldest: Duration,
    /// Whether an answer came from a node that has not heard of a leader yet.
    unknown: bool,
}

impl Staleness {
    /// The maximum age of the answers: they reflect everything that was acknowledged this long before. `None` if a node
    /// did not know the age.
    ///
    /// ```
    /// # use veil::client::Staleness;
    /// # fn example(staleness: Staleness) {
    /// println!("as of {:?} ago", staleness.at_most());
    /// # }
    /// ```
    pub fn at_most(&self) -> Option<Duration> {
        let read = *self.0.lock();
        (!read.unknown).then_some(read.oldest)
    }

    fn note(&self, age_ms: Option<u64>) {
        let mut read = self.0.lock();
        match age_ms {
            Some(age) => read.oldest = read.oldest.max(Duration::from_millis(age)),
            None => read.unknown = true,
        }
    }
}

impl Client {
    /// A client whose reads may be stale, and a handle that reports how old they are.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::UserName};
    /// # async fn example(client: Client, ben: UserName) -> Result<(), ClientError> {
    /// let (client, staleness) = client.reading_stale();
    /// client.list(ben, None).await?;
    /// println!("as of {:?} ago", staleness.at_most());
    /// # Ok(())
    /// # }
    /// ```
    pub fn reading_stale(&self) -> (Self, Staleness) {
        let staleness = Staleness::default();
        (Self { stale: Some(staleness.clone()), ..self.clone() }, staleness)
    }

    pub(crate) async fn read_stale(
        &self,
        query: Query,
        staleness: &Staleness,
        deadline: Instant,
    ) -> Result<Reply, ClientError> {
        let read = self.asked(Request::Read { query, consistency: Consistency::Stale });
        let answer = self.inner.ask_anybody(&read, deadline).await;
        let answer = answer.map_err(|error| self.inner.explain(error))?;
        let Stale { age_ms, reply } = Stale::try_from(answer)?;
        staleness.note(age_ms);
        Ok(reply)
    }
}
