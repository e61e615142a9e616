//! Tests with nodes that answer, are stuck, or are gone.

mod denied;
mod outcomes;
mod workers;

use std::{
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use futures_util::future::try_join_all;
use tokio::{
    sync::watch,
    task::{JoinHandle, JoinSet},
};
use veil_crypto::identity::PublicKey;
use veil_env::network::{Network, Pipes};
use veil_wire::{
    client::{Answer, Asked, Change, Leadership, ServiceError, WATCH_TIMEOUT_MS},
    connections::Connections,
    frame::Link,
    server::{Caller, Service, serve},
};

use super::{hedge::HEDGE, timeouts::ATTEMPT, tried::PAUSE_MIN, *};
use crate::Client;

fn member(id: NodeId) -> Member {
    Member { id, client: format!("n{id}"), cluster: format!("n{id}-cluster") }
}

fn leads(id: NodeId, term: u64) -> Leadership {
    Leadership { term, leader: Some(member(id)) }
}

/// A former leader that is cut off. It accepts requests, but answers none.
struct CutOff;

impl Service for CutOff {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, _asked: Asked) -> Answer {
        pending().await
    }
}

/// A node that has just been elected. It reports this, but declines the first request.
struct JustElected {
    /// The leadership that it names when it declines.
    names: Leadership,
    asked: AtomicU32,
}

impl Service for JustElected {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, Asked { request, .. }: Asked) -> Answer {
        match request {
            Request::WatchLeadership { seen } if seen == leads(2, 2) => pending().await,
            Request::WatchLeadership { .. } => Ok(Reply::Leadership(leads(2, 2))),
            Request::Execute { .. } if self.asked.fetch_add(1, Ordering::SeqCst) == 0 => {
                Err(ServiceError::NotLeader(self.names.clone()))
            }
            Request::Execute { .. } => Ok(Reply::Registered),
            _ => pending().await,
        }
    }
}

/// A node that answers requests if it leads, and otherwise names the leader. It reports changes of the leadership at
/// once.
struct Voter {
    id: NodeId,
    leadership: watch::Receiver<Leadership>,
    /// The number of requests that it got.
    asked: Arc<AtomicU32>,
    /// Whether it accepts requests without answering them while it leads.
    stuck: bool,
}

impl Service for Voter {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, Asked { request, .. }: Asked) -> Answer {
        let mut leadership = self.leadership.clone();
        match request {
            Request::WatchLeadership { seen } => {
                let changed = leadership.wait_for(|now| *now != seen);
                let _ = tokio::time::timeout(Duration::from_millis(WATCH_TIMEOUT_MS), changed).await;
                Ok(Reply::Leadership(leadership.borrow().clone()))
            }
            Request::Members => Err(ServiceError::NotLeader(Leadership::default())),
            Request::Overdue => Ok(Reply::Done),
            _ => {
                self.asked.fetch_add(1, Ordering::SeqCst);
                let known = leadership.borrow().clone();
                match known.leader.as_ref().map(|leader| leader.id) {
                    Some(leader) if leader == self.id && self.stuck => pending().await,
                    Some(leader) if leader == self.id => Ok(Reply::Registered),
                    _ => Err(ServiceError::NotLeader(known)),
                }
            }
        }
    }
}

async fn begin<S: Service>(network: &Pipes, address: &str, service: S) -> JoinHandle<()> {
    let listener = network.listen(address).await.unwrap();
    tokio::spawn(serve(listener, Link::Client, Arc::new(service), Connections::default()))
}

/// Three nodes, and a client that knows the leader. The first node leads, and is stuck.
struct Three {
    network: Pipes,
    leadership: watch::Sender<Leadership>,
    /// The number of requests that each node got.
    asked: [Arc<AtomicU32>; 3],
    serving: Vec<JoinHandle<()>>,
    client: Client,
}

impl Three {
    async fn begin() -> Self {
        let network = Pipes::default();
        let leadership = watch::Sender::new(leads(1, 1));
        let asked: [Arc<AtomicU32>; 3] = Default::default();
        let mut serving = Vec::new();
        for (id, asked) in (1..).zip(&asked) {
            let (leadership, asked) = (leadership.subscribe(), asked.clone());
            let voter = Voter { id, leadership, asked, stuck: id == 1 };
            serving.push(begin(&network, &format!("n{id}"), voter).await);
        }
        let nodes = (1..=3).map(|id| format!("n{id}")).collect();
        let client = Client::new(Arc::new(network.clone()), nodes, 1).unwrap();
        client.leadership().wait_for(|known| *known == leads(1, 1)).await.unwrap();
        Self { network, leadership, asked, serving, client }
    }

    fn asked(&self) -> [u32; 3] {
        self.asked.each_ref().map(|asked| asked.load(Ordering::SeqCst))
    }

    /// Begins to register this number of users.
    fn register(&self, users: u32) -> JoinSet<Result<(), ClientError>> {
        let mut registering = JoinSet::new();
        for number in 0..users {
            let client = self.client.clone();
            registering.spawn(async move {
                let (user, key) = (format!("user-{number}").parse().unwrap(), PublicKey::from_bytes([1; 32]));
                let deadline = Instant::now() + Duration::from_secs(20);
                client.register(user, key, None).deadline(deadline).await
            });
        }
        registering
    }

    async fn wait_until_asked(&self, node: usize, times: u32) {
        while self.asked()[node] < times {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
}

async fn all_done(registering: JoinSet<Result<(), ClientError>>) {
    registering.join_all().await.into_iter().for_each(|done| done.unwrap());
}

/// How long a request takes if a newly elected node first declines it, and says that `names` leads.
async fn turned_down_once(names: Leadership) -> Duration {
    let network = Pipes::default();
    begin(&network, "n1", CutOff).await;
    begin(&network, "n2", JustElected { names, asked: AtomicU32::new(0) }).await;
    let client = Client::new(Arc::new(network), vec!["n1".to_owned(), "n2".to_owned()], 1).unwrap();
    client.leadership().wait_for(|known| *known == leads(2, 2)).await.unwrap();

    let (began, request) = (Instant::now(), RequestId(1));
    let key = PublicKey::from_bytes([1; 32]);
    let register = client.register("anna".parse().unwrap(), key, None);
    register.request(request).deadline(began + 10 * ATTEMPT).await.unwrap();
    began.elapsed()
}

#[tokio::test(start_paused = true)]
async fn whom_an_older_term_names_is_not_turned_to() {
    let waited = turned_down_once(leads(1, 1)).await;
    assert!(waited < ATTEMPT, "{waited:?}: it asked the node that is cut off");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_names_itself_is_asked_again_at_once() {
    let waited = turned_down_once(leads(2, 2)).await;
    assert!(waited < PAUSE_MIN / 2, "{waited:?}");
}

#[tokio::test(start_paused = true)]
async fn requests_at_a_leader_that_dies_wait_for_the_next_one_and_do_not_pile_up() {
    const USERS: u32 = 100;
    let mut cluster = Three::begin().await;
    let registering = cluster.register(USERS);
    cluster.wait_until_asked(0, USERS).await;
    cluster.serving.remove(0).abort();
    // For a while, the other nodes still name the dead leader.
    let election = Duration::from_millis(400);
    tokio::time::sleep(election).await;
    let [_, second, third] = cluster.asked();
    assert!(second + third <= 5 * USERS, "{second} and {third} attempts of {USERS} requests in {election:?}");
    cluster.leadership.send_replace(leads(2, 2));
    let elected = Instant::now();
    all_done(registering).await;
    assert!(elected.elapsed() < Duration::from_millis(2), "{:?} after the election", elected.elapsed());
    let (before, after) = (second, cluster.asked()[1]);
    assert!(after - before <= USERS, "{} attempts of {USERS} requests", after - before);
}

#[tokio::test(start_paused = true)]
async fn requests_go_to_the_next_leader_as_soon_as_any_node_knows_it() {
    // The old leader is stuck, not gone: its connections stay open.
    let cluster = Three::begin().await;
    let registering = cluster.register(10);
    cluster.wait_until_asked(0, 10).await;
    let elected = Instant::now();
    cluster.leadership.send_replace(leads(3, 2));
    all_done(registering).await;
    assert!(elected.elapsed() < Duration::from_millis(2), "{:?} after the election", elected.elapsed());
    assert_eq!(cluster.asked()[1..], [0, 10]);
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_connections_broke_is_asked_again_at_once() {
    let mut cluster = Three::begin().await;
    let registering = cluster.register(10);
    cluster.wait_until_asked(0, 10).await;
    let broken = Instant::now();
    let serving = cluster.serving.remove(0);
    serving.abort();
    let voter = Voter {
        id: 1,
        leadership: cluster.leadership.subscribe(),
        asked: cluster.asked[0].clone(),
        stuck: false,
    };
    let network = cluster.network.clone();
    // Because this is a task, it runs before the tasks whose connections break.
    let restarted = tokio::spawn(async move {
        let _ = serving.await;
        // The node continues without the handle.
        let _serving = begin(&network, "n1", voter).await;
    });
    all_done(registering).await;
    drop(restarted);
    assert!(broken.elapsed() < PAUSE_MIN, "{:?}", broken.elapsed());
    assert_eq!(cluster.asked(), [20, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_was_gone_and_comes_back_in_its_term_is_believed_by_itself() {
    let mut cluster = Three::begin().await;
    let serving = cluster.serving.remove(0);
    serving.abort();
    let _ = serving.await;
    cluster.client.leadership().wait_for(|known| known.leader.is_none()).await.unwrap();
    let voter = Voter {
        id: 1,
        leadership: cluster.leadership.subscribe(),
        asked: cluster.asked[0].clone(),
        stuck: false,
    };
    let _serving = begin(&cluster.network, "n1", voter).await;
    cluster.client.leadership().wait_for(|known| *known == leads(1, 1)).await.unwrap();
    all_done(cluster.register(1)).await;
}

#[tokio::test(start_paused = true)]
async fn a_request_is_at_two_nodes_at_most_and_a_file_at_one() {
    let cluster = Three::begin().await;
    let registering = cluster.register(1);
    tokio::time::sleep(ATTEMPT.mul_f64(0.9)).await;
    let [first, second, third] = cluster.asked();
    assert_eq!((first, second + third), (1, 1), "asked: {:?}", cluster.asked());
    drop(registering);

    let cluster = Three::begin().await;
    let restore = Change::Restore(veil_directory::Restore { records: Vec::new() });
    let request = Request::Execute { request: RequestId(1), change: restore };
    let deadline = Instant::now() + ATTEMPT.mul_f64(0.9);
    let asked = cluster.client.inner.ask_leader(&Asked::unauthenticated(request), 0, deadline).await;
    assert!(asked.is_err());
    assert_eq!(cluster.asked(), [1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_multicasts_asks_all_nodes_at_once_and_takes_the_first_valid_answer() {
    let cluster = Three::begin().await;
    cluster.client.multicast();
    let (began, registering) = (Instant::now(), cluster.register(1));
    for node in 0..3 {
        cluster.wait_until_asked(node, 1).await;
    }
    cluster.leadership.send_replace(leads(3, 2));
    all_done(registering).await;
    assert!(began.elapsed() < HEDGE / 2, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn many_slow_requests_are_not_doubled() {
    const USERS: u32 = 500;
    let cluster = Three::begin().await;
    let _registering = cluster.register(USERS);
    tokio::time::sleep(2 * HEDGE).await;
    let [first, second, third] = cluster.asked();
    assert_eq!(first, USERS);
    assert_eq!(second + third, HEDGES as u32, "{second} and {third}");
}

#[tokio::test(start_paused = true)]
async fn a_request_for_any_node_waits_for_a_silent_one_once_whatever_other_requests_do() {
    let network = Pipes::default();
    let (_leadership, leadership) = watch::channel(leads(2, 1));
    begin(&network, "n1", CutOff).await;
    begin(&network, "n2", Voter { id: 2, leadership, asked: Arc::default(), stuck: false }).await;
    let client = Client::new(Arc::new(network), vec!["n1".to_owned(), "n2".to_owned()], 1).unwrap();

    let began = Instant::now();
    let request = Asked::unauthenticated(Request::Status);
    let asking = (0..30).map(|_| client.inner.ask_anybody(&request, began + 20 * ATTEMPT));
    try_join_all(asking).await.unwrap();
    assert!((ATTEMPT..2 * ATTEMPT).contains(&began.elapsed()), "{:?}", began.elapsed());
}
