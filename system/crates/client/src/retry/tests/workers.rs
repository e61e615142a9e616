//! Tests seals, which go to the worker that the coordinator assigns.

use tokio::sync::Notify;
use veil_directory::Refusal;
use veil_types::ImageId;

use super::*;

/// A leader that assigns a seal to itself, and never answers it. After that, it reports that the user's session has
/// ended.
struct Worker {
    sealing: AtomicU32,
}

impl Service for Worker {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, Asked { request, .. }: Asked) -> Answer {
        match request {
            Request::WatchLeadership { seen } if seen == leads(1, 1) => pending().await,
            Request::WatchLeadership { .. } => Ok(Reply::Leadership(leads(1, 1))),
            Request::AssignTask { .. } if self.sealing.load(Ordering::SeqCst) == 0 => {
                Ok(Reply::Worker(member(1)))
            }
            Request::AssignTask { .. } => Err(ServiceError::Declined(Refusal::NoSession)),
            Request::Seal { .. } => {
                self.sealing.fetch_add(1, Ordering::SeqCst);
                pending().await
            }
            _ => pending().await,
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_seal_that_may_be_done_is_not_said_to_be_refused_when_no_other_worker_is_named() {
    let seal = async |sealing| {
        let network = Pipes::default();
        begin(&network, "n1", Worker { sealing: AtomicU32::new(sealing) }).await;
        let client = Client::new(Arc::new(network), vec!["n1".to_owned()], 1).unwrap();
        let (user, deadline) = ("anna".parse().unwrap(), Instant::now() + 5 * ATTEMPT);
        client.seal(user, Default::default(), Default::default()).deadline(deadline).await
    };
    let lost = seal(0).await;
    assert!(matches!(lost, Err(ClientError::OutcomeUnknown { .. })), "{lost:?}");
    // The request was never sent.
    assert_eq!(seal(1).await, Err(ClientError::Refused(Refusal::NoSession)));
}

/// A leader that assigns tasks to node 2, finds that node 2 is lost, and reassigns them to node 3.
struct Reassigns {
    ended: Arc<Notify>,
}

impl Service for Reassigns {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, Asked { request, .. }: Asked) -> Answer {
        match request {
            Request::WatchLeadership { seen } if seen == leads(1, 1) => pending().await,
            Request::WatchLeadership { .. } => Ok(Reply::Leadership(leads(1, 1))),
            Request::AssignTask { avoid, .. } => {
                Ok(Reply::Worker(member(if avoid.contains(&2) { 3 } else { 2 })))
            }
            Request::AwaitTask { worker: 2, .. } => Ok(Reply::Worker(member(3))),
            Request::EndTasks { tasks } if tasks.len() == 1 => {
                self.ended.notify_one();
                Ok(Reply::Done)
            }
            _ => pending().await,
        }
    }
}

/// A worker that seals immediately.
struct Seals;

impl Service for Seals {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, Asked { request, .. }: Asked) -> Answer {
        match request {
            Request::Seal { request, .. } => {
                Ok(Reply::Sealed { image: ImageId(request.0), png: Default::default() })
            }
            _ => pending().await,
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_does_not_wait_for_a_worker_that_the_coordinator_has_given_up() {
    let (network, ended) = (Pipes::default(), Arc::new(Notify::new()));
    begin(&network, "n1", Reassigns { ended: ended.clone() }).await;
    begin(&network, "n2", CutOff).await;
    begin(&network, "n3", Seals).await;
    let client = Client::new(Arc::new(network), vec!["n1".to_owned()], 1).unwrap();
    let began = Instant::now();
    client.seal("anna".parse().unwrap(), Default::default(), Default::default()).await.unwrap();
    assert!(began.elapsed() < ATTEMPT, "{:?}", began.elapsed());
    ended.notified().await;
}
