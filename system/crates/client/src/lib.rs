//! The client of a cluster. It finds the leader through any node, follows changes of leadership, and repeats each
//! request under the same id until the outcome is certain or the deadline has passed.
//!
//! ```no_run
//! use veil::client::{AuthorityCertificate, Client, Trust};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let authority = AuthorityCertificate::from_pem(&std::fs::read("ca.pem")?)?;
//! let client = Client::connect("localhost:7101", Trust::Authority(authority)).await?;
//! for group in client.groups(None).await? {
//!     println!("{group}");
//! }
//! # Ok(())
//! # }
//! ```
//!
//! Methods of [`Client`] return a [`Call`], on which you can set a request id and a deadline. [`Operator`] has the
//! requests that need an operator's certificate, and [`OneNode`] those that one particular node answers about itself.
//! `system/examples` has complete programs.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod account;
mod batches;
mod call;
mod connect;
mod error;
mod follow;
mod group;
mod image;
mod inbox;
mod one_node;
mod operator;
mod presence;
mod reach;
mod rendezvous;
mod retry;

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize},
    },
};

use parking_lot::Mutex;
use tokio::{
    sync::{Semaphore, watch},
    task::AbortHandle,
};

pub use self::{
    account::{Credential, Keys, NewSession},
    call::{Call, DEFAULT_TIMEOUT, Staleness},
    connect::{ConnectError, Environment},
    error::{AskError, ClientError},
    image::Sealed,
    one_node::OneNode,
    operator::Operator,
    presence::Online,
    reach::Reach,
};
use veil_crypto::identity::SessionToken;
pub use veil_directory::Opened;
use veil_env::{Entropy, UnixClock, executor};
use veil_types::RequestId;
pub use veil_wire::{
    client::Unexpected,
    tls::{AuthorityCertificate, Trust},
};
use veil_wire::{
    client::{Answer, Asked, Leadership, Request},
    frame::Link,
    links::Links,
};

/// A client of a cluster. Clones share their connections and what is known about the leader.
#[derive(Clone)]
pub struct Client {
    inner: Arc<Inner>,
    /// The background tasks, which keep `inner` alive, end when the leadership has no subscriber.
    _subscription: watch::Receiver<Leadership>,
    /// The session in which requests are sent.
    session: Option<SessionToken>,
    /// Set if reads may be stale: records how old the answers were.
    stale: Option<Staleness>,
    /// How many earlier attempts of the next request may still take effect.
    open: u32,
    on_change: Option<OnChange>,
}

type OnChange = Arc<dyn Fn(&Asked) + Send + Sync>;

struct Inner {
    /// The addresses that the client was given.
    nodes: Vec<String>,
    /// The addresses that it has learned since then, each with the task that follows the node.
    met: Mutex<HashMap<String, AbortHandle>>,
    links: Links<Asked, Answer>,
    leadership: watch::Sender<Leadership>,
    /// The last known leader, if nothing listens at its address any more. Locked before `leadership`.
    gone: Mutex<Option<Leadership>>,
    /// The last known leader, if it denies leading.
    denial: Mutex<Option<follow::Denial>>,
    latency: Mutex<retry::Latency>,
    /// One permit for each request that may be sent to a second node while the first one is still working.
    hedges: Semaphore,
    /// Whether requests are sent to all nodes at once.
    multicast: AtomicBool,
    /// One permit for each request that waits for news of a sealing task.
    waits: Semaphore,
    /// Sealing tasks that have ended, and that the coordinator does not know of yet.
    ended: Mutex<retry::Ended>,
    /// Selects the next node to ask if no leader is known.
    turn: AtomicUsize,
    /// Whether any node was ever reached.
    reach: watch::Sender<Reach>,
    /// Notified whenever a node answers a watch.
    heard: watch::Sender<()>,
    batches: batches::Batches,
    clock: UnixClock,
    entropy: Arc<Entropy>,
}

impl Client {
    /// Creates a client of the cluster to which the nodes at these addresses belong, with a number of connections to
    /// each node. Connections are opened when they are needed. Must be called within a tokio runtime.
    ///
    /// A network is enough as the environment: `Client::new(network, nodes, 1)`. See also [`Client::connect`].
    ///
    /// ```
    /// # use std::sync::Arc;
    /// # use veil::{client::{Client, ClientError}, env::network::Tcp};
    /// # async fn example() -> Result<(), ClientError> {
    /// let client = Client::new(Arc::new(Tcp::default()), vec!["localhost:7101".to_owned()], 1)?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`ClientError::NoNodes`] if `nodes` is empty.
    pub fn new(
        environment: impl Into<Environment>,
        nodes: Vec<String>,
        connections: usize,
    ) -> Result<Self, ClientError> {
        if nodes.is_empty() {
            return Err(ClientError::NoNodes);
        }
        let Environment { network, clock, entropy } = environment.into();
        let (batches, ended) = batches::Batches::new();
        let inner = Arc::new(Inner {
            links: Links::new(network, Link::Client, connections),
            leadership: watch::Sender::default(),
            gone: Mutex::default(),
            denial: Mutex::default(),
            latency: Mutex::default(),
            hedges: Semaphore::new(retry::HEDGES),
            multicast: AtomicBool::new(false),
            waits: Semaphore::new(retry::WAITS),
            ended: Mutex::default(),
            turn: AtomicUsize::new(0),
            reach: watch::Sender::default(),
            heard: watch::Sender::default(),
            batches,
            clock,
            entropy,
            nodes,
            met: Mutex::default(),
        });
        let client = Self::of(inner.clone());
        for address in &inner.nodes {
            executor::spawn(follow::follow_leadership(Arc::downgrade(&inner), address.clone()));
        }
        executor::spawn(batches::acknowledge(Arc::downgrade(&inner), ended));
        Ok(client)
    }

    fn of(inner: Arc<Inner>) -> Self {
        let _subscription = inner.leadership.subscribe();
        Self { inner, _subscription, session: None, stale: None, open: 0, on_change: None }
    }

    /// Returns a client for repeating a request whose outcome is unknown, for instance one that another process has
    /// sent. Use the same request id. The next request fails with a refusal or a timeout only if no earlier attempt
    /// took effect.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::CreateGroup};
    /// # async fn example(client: Client, create: CreateGroup) -> Result<(), ClientError> {
    /// let request = client.request_id();
    /// if let Err(ClientError::OutcomeUnknown { .. }) = client.create_group(create.clone()).request(request).await {
    ///     client.again().create_group(create).request(request).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn again(&self) -> Self {
        Self { open: 1, ..self.clone() }
    }

    /// Draws a new request id. Keep it to repeat the request with [`again`](Self::again) after
    /// [`ClientError::OutcomeUnknown`].
    ///
    /// ```
    /// # use veil::{client::Client, types::RequestId};
    /// # fn example(client: Client) {
    /// let request: RequestId = client.request_id();
    /// # }
    /// ```
    pub fn request_id(&self) -> RequestId {
        RequestId::new((self.inner.clock)(), self.inner.entropy.bits())
    }

    /// A client that calls this function with each change that the cluster has made for it.
    #[must_use]
    pub fn on_change(&self, call: impl Fn(&Asked) + Send + Sync + 'static) -> Self {
        Self { on_change: Some(Arc::new(call)), ..self.clone() }
    }

    fn asked(&self, request: Request) -> Asked {
        Asked { session: self.session.clone(), request }
    }

    /// The addresses that this client was given.
    ///
    /// ```
    /// # use veil::client::Client;
    /// # fn example(client: Client) {
    /// println!("{}", client.nodes().join(", "));
    /// # }
    /// ```
    pub fn nodes(&self) -> &[String] {
        &self.inner.nodes
    }
}
