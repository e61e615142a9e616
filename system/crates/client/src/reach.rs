//! Notices that nodes cannot be reached, or are silent.

use std::time::Duration;

use tokio::{
    sync::watch,
    time::{Instant, timeout},
};
use veil_wire::{connection::CallError, frame::WireError};

use crate::{Client, ClientError, Inner};

/// Round trips until a new client's first change is answered: TCP, TLS, the hello, finding the leader, the request, and
/// replication.
const ROUND_TRIPS: u32 = 6;
/// A connection that takes longer to open has probably lost a packet.
const MAX_ROUND_TRIP: Duration = Duration::from_millis(500);

/// Whether a client has reached its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reach {
    /// No node has been reached so far.
    Not {
        /// Why the last attempt failed; `None` if none has failed. A timeout does not replace an earlier reason.
        failure: Option<String>,
    },
    /// At least one node has been reached.
    Reached,
}

impl Default for Reach {
    fn default() -> Self {
        Self::Not { failure: None }
    }
}

impl Reach {
    /// Whether a node has been reached.
    ///
    /// ```
    /// # use veil::client::Client;
    /// # fn example(client: Client) {
    /// println!("reached: {}", client.reached().borrow().is_reached());
    /// # }
    /// ```
    pub fn is_reached(&self) -> bool {
        *self == Self::Reached
    }

    /// Why the last attempt failed, if no node has been reached.
    ///
    /// ```
    /// # use veil::client::Reach;
    /// # fn example(reach: Reach) {
    /// println!("{}", reach.failure().unwrap_or("no attempt has failed"));
    /// # }
    /// ```
    pub fn failure(&self) -> Option<&str> {
        match self {
            Self::Not { failure } => failure.as_deref(),
            Self::Reached => None,
        }
    }
}

impl Client {
    /// Whether any node has been reached. The receiver is notified of changes.
    ///
    /// ```
    /// # use veil::client::Client;
    /// # async fn example(client: Client) {
    /// if let Some(failure) = client.reached().borrow().failure() {
    ///     println!("no node answers: {failure}");
    /// }
    /// # }
    /// ```
    pub fn reached(&self) -> watch::Receiver<Reach> {
        self.inner.reach.subscribe()
    }

    /// The deadline for a request that may take `limit` if the cluster is near. It is up to 3 s later if the cluster is
    /// distant. A client that knows no leader first waits for one, up to `limit` or half a second, to measure that.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::client::Client;
    /// # async fn example(client: Client) {
    /// let deadline = client.deadline_after(Duration::from_secs(1)).await;
    /// println!("has a leader: {}", client.leader().deadline(deadline).await.is_ok());
    /// # }
    /// ```
    pub async fn deadline_after(&self, limit: Duration) -> Instant {
        let near = Instant::now() + limit;
        drop(self.leader().timeout(limit.min(MAX_ROUND_TRIP)).await);
        near + ROUND_TRIPS * self.inner.links.round_trip().min(MAX_ROUND_TRIP)
    }
}

impl Inner {
    pub(crate) fn note_reach<T>(&self, opened: &Result<T, CallError>) {
        if self.reach.borrow().is_reached() {
            return;
        }
        match opened {
            Ok(_) => drop(self.reach.send_replace(Reach::Reached)),
            Err(error) => drop(self.reach.send_if_modified(|reach| {
                // The last attempt may be cut short by the deadline. That says less than what happened before.
                let is_silent = matches!(error, CallError::Connect { source: WireError::Silent(_), .. });
                if let Reach::Not { failure } = reach
                    && (failure.is_none() || !is_silent)
                {
                    *failure = Some(error.to_string());
                }
                false
            })),
        }
    }

    /// Turns a timeout into [`ClientError::Unreachable`] if no node was ever reached.
    pub(crate) fn explain(&self, error: ClientError) -> ClientError {
        match (error, &*self.reach.borrow()) {
            (ClientError::TimedOut { waited, last }, Reach::Not { failure }) => ClientError::Unreachable {
                waited,
                nodes: self.nodes.clone(),
                last: failure.clone().unwrap_or(last),
            },
            (error, _) => error,
        }
    }
}

/// After twice this time without any answer, the nodes count as silent. Each one that is alive answers a
/// [watch](crate::follow) once a second.
const SILENCE: Duration = Duration::from_millis(2_500);

impl Inner {
    /// Waits for an answer, but gives up when the nodes are silent.
    pub(crate) async fn unless_silent<T>(
        &self,
        answer: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        let began = Instant::now();
        tokio::select! {
            answer = answer => answer,
            () = self.silence() => {
                let last = "no node answers any more".to_owned();
                Err(self.explain(ClientError::TimedOut { waited: began.elapsed(), last }))
            }
        }
    }

    /// Completes when the nodes are silent.
    async fn silence(&self) {
        let mut heard = self.heard.subscribe();
        // If this process itself was paused, the first timeout expires at once. It then hears answers within the second
        // one.
        while timeout(SILENCE, heard.changed()).await.is_ok()
            || timeout(SILENCE, heard.changed()).await.is_ok()
        {}
    }
}

#[cfg(test)]
mod tests {
    use std::{
        future::pending,
        io,
        sync::{
            Arc,
            atomic::{AtomicBool, Ordering},
        },
        time::Duration,
    };

    use tokio::time::sleep;
    use veil_env::network::{Network, Pipes};
    use veil_types::Member;
    use veil_wire::{
        client::{Answer, Asked, Leadership, NEWS_TIMEOUT_MS, Reply, Request, WATCH_TIMEOUT_MS},
        connections::Connections,
        frame::Link,
        server::{Caller, Service, serve},
    };

    use super::*;
    use crate::Client;

    #[tokio::test(start_paused = true)]
    async fn an_attempt_that_runs_out_of_time_does_not_hide_why_the_others_failed() {
        let client = Client::new(Arc::new(Pipes::default()), vec!["n1".to_owned()], 1).unwrap();
        let refused = WireError::Dial(io::Error::other("another authority"));
        for source in [refused, WireError::Silent(Duration::from_millis(1))] {
            client.inner.note_reach::<()>(&Err(CallError::Connect { address: "n1".to_owned(), source }));
        }
        let reach = client.inner.reach.borrow().clone();
        assert!(reach.failure().is_some_and(|failure| failure.contains("another authority")), "{reach:?}");
    }

    /// A leader without news. While it is paused, it answers nothing.
    #[derive(Default)]
    struct Node {
        is_paused: AtomicBool,
    }

    impl Service for Node {
        type Request = Asked;
        type Answer = Answer;

        async fn answer(self: Arc<Self>, _caller: Caller, Asked { request, .. }: Asked) -> Answer {
            let leader = Member { id: 1, client: "n1".to_owned(), cluster: String::new() };
            let now = Leadership { term: 1, leader: Some(leader) };
            match request {
                Request::WatchLeadership { seen } => {
                    if seen == now {
                        sleep(Duration::from_millis(WATCH_TIMEOUT_MS)).await;
                    }
                    match self.is_paused.load(Ordering::SeqCst) {
                        true => pending().await,
                        false => Ok(Reply::Leadership(now)),
                    }
                }
                _ => pending().await,
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_of_several_nodes_is_freed_with_its_last_subscriber() {
        let network = Pipes::default();
        let nodes = vec!["n1".to_owned(), "n2".to_owned()];
        for address in &nodes {
            let listener = network.listen(address).await.unwrap();
            tokio::spawn(serve(listener, Link::Client, Arc::new(Node::default()), Connections::default()));
        }
        let client = Client::new(Arc::new(network), nodes, 1).unwrap();
        client.leader().await.unwrap();
        let inner = Arc::downgrade(&client.inner);
        let subscriber = client.leadership();
        drop(client);
        sleep(Duration::from_secs(60)).await;
        assert!(subscriber.has_changed().is_ok());
        drop(subscriber);
        sleep(Duration::from_secs(60)).await;
        assert_eq!(inner.strong_count(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_waits_for_news_soon_notices_that_no_node_answers() {
        let (network, node) = (Pipes::default(), Arc::new(Node::default()));
        let listener = network.listen("n1").await.unwrap();
        tokio::spawn(serve(listener, Link::Client, node.clone(), Connections::default()));
        let client = Client::new(Arc::new(network), vec!["n1".to_owned()], 1).unwrap();
        // There may be no news for long.
        let quiet = Duration::from_millis(NEWS_TIMEOUT_MS);
        let waited = timeout(quiet, client.await_news(None).into_future()).await;
        assert!(waited.is_err(), "{waited:?}");
        node.is_paused.store(true, Ordering::SeqCst);
        let began = Instant::now();
        let lost = client.await_news(None).await;
        assert!(matches!(lost, Err(ClientError::TimedOut { .. })), "{lost:?}");
        assert!(began.elapsed() < 3 * SILENCE, "{:?}", began.elapsed());
    }
}
