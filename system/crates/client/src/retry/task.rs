//! What a client and the coordinator tell each other about a sealing task while a worker has it.

use std::{future::pending, sync::Arc, time::Duration};

use tokio::time::Instant;
use veil_election::balance::ENDED_MAX;
use veil_env::executor;
use veil_types::{NodeId, RequestId};
use veil_wire::client::{Asked, Reply, Request};

use crate::Inner;

/// Most seals are done before this time, so that the coordinator need not be asked about them.
const HEAD_START: Duration = Duration::from_millis(250);
/// The maximum number of requests that wait for news of a task. A connection must have room for others.
pub(crate) const WAITS: usize = 512;
/// How long acknowledgements are gathered before the next ones are sent.
const GATHER: Duration = Duration::from_millis(20);
/// How long the client tries to send acknowledgements. Without one, the coordinator forgets the task later.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Tasks that have ended.
#[derive(Default)]
pub(crate) struct Ended {
    tasks: Vec<RequestId>,
    /// Whether something will send them.
    is_sending: bool,
}

impl Inner {
    /// Completes when the coordinator has given a task to another worker than this one. `seal` is the request that the
    /// worker has.
    pub(super) async fn is_reassigned(
        self: &Arc<Self>,
        task: RequestId,
        worker: NodeId,
        seal: &Asked,
        deadline: Instant,
    ) {
        tokio::time::sleep(HEAD_START).await;
        let Ok(_place) = self.waits.try_acquire() else { return pending().await };
        let wait = Asked { session: seal.session.clone(), request: Request::AwaitTask { task, worker } };
        loop {
            // Boxed, because it is rarely needed and would make the future of every seal larger.
            match Box::pin(self.ask_leader(&wait, 0, deadline)).await {
                Ok(Reply::Worker(now)) if now.id != worker => return,
                Ok(Reply::Worker(_)) => {}
                // Without news, the timeout of the attempt decides.
                _ => return pending().await,
            }
        }
    }

    /// Tells the coordinator that a task has ended, without waiting for it. Tasks that end in quick succession are
    /// acknowledged together.
    pub(super) fn acknowledge(self: &Arc<Self>, task: RequestId, seal: &Asked) {
        let mut ended = self.ended.lock();
        ended.tasks.push(task);
        if std::mem::replace(&mut ended.is_sending, true) {
            return;
        }
        let (client, session) = (Arc::downgrade(self), seal.session.clone());
        executor::spawn(async move {
            while let Some(client) = client.upgrade() {
                let tasks = client.ended.lock().take();
                if tasks.is_empty() {
                    return;
                }
                let end = Asked { session: session.clone(), request: Request::EndTasks { tasks } };
                // If this fails, the coordinator finds out by itself.
                let _ = client.ask_leader(&end, 0, Instant::now() + TIMEOUT).await;
                drop(client);
                tokio::time::sleep(GATHER).await;
            }
        });
    }
}

impl Ended {
    /// The next tasks to send. If there are none, nothing will send those that end later.
    fn take(&mut self) -> Vec<RequestId> {
        self.is_sending = !self.tasks.is_empty();
        let from = self.tasks.len().saturating_sub(ENDED_MAX);
        self.tasks.split_off(from)
    }
}
