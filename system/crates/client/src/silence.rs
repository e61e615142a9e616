//! Notices when no node answers any more, for requests that are meant to wait for a long time.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use crate::{ClientError, Inner};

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
        sync::{
            Arc,
            atomic::{AtomicBool, Ordering},
        },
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
