//! Checks that the client's result is always true, whatever happens to its attempts. *Not done* means that the request
//! had no effect and never will, and *done* that it had one.
//!
//! Three fake nodes share one real directory. A script decides what they do with each attempt, and what they answer.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use proptest::prelude::*;
use tokio::{sync::watch, task::JoinHandle};
use veil_crypto::{
    ContentKey,
    identity::{ClusterKeys, FIRST_KEY, PublicKey, SessionToken},
    seal::BodyHash,
};
use veil_directory::{
    Action, Actor, Applied, Command, Directory, Effect, EndSession, LogIn, OpenView, RecordImage, Refusal,
    Register, SetGrant, Withdraw,
};
use veil_env::{
    network::{Network, Pipes},
    system_clock,
};
use veil_types::{ImageId, Media, RequestId, UserName};
use veil_wire::{
    client::{Answer, Asked, Change, Leadership, ServiceError, WATCH_TIMEOUT_MS},
    connections::Connections,
    frame::Link,
    server::{Caller, Service, serve},
};

use super::*;
use crate::{Client, Opened};

/// What a node does with an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Act {
    /// Applies the view after this many milliseconds, and answers.
    Answer(u64),
    /// The same, but the answer is lost.
    LoseAnswer(u64),
    /// The node crashes, after applying the view if true.
    Crash(bool),
    /// Does nothing, and never answers.
    Swallow,
    /// Answers that the outcome is unknown, after applying the view if true.
    OutcomeUnknown(bool),
    /// Does nothing, and answers after this many milliseconds that it does not lead.
    NotLeader(u64),
    /// The same at once, and another node leads from now on.
    Moved,
    /// Does nothing, and answers that it is busy.
    Busy,
    /// Refuses the request after this many milliseconds, before it is applied.
    Decline(u64),
    /// Ends the viewer's session, and then applies the view.
    SessionEnded,
    /// Revokes the viewer's grant, and then applies the view.
    Revoked,
    /// Withdraws the image, and then applies the view.
    Withdrawn,
}

const ACTS: [Act; 17] = [
    Act::Answer(0),
    Act::Answer(150),
    Act::Answer(1_300),
    Act::LoseAnswer(0),
    Act::LoseAnswer(1_300),
    Act::Crash(true),
    Act::Crash(false),
    Act::Swallow,
    Act::OutcomeUnknown(true),
    Act::OutcomeUnknown(false),
    Act::NotLeader(0),
    Act::Moved,
    Act::Busy,
    Act::Decline(0),
    Act::Decline(170),
    Act::SessionEnded,
    Act::Revoked,
];

/// The deadline of the client's requests.
const TIMEOUT: Duration = Duration::from_millis(4_500);
/// How long after the deadline the client may take to return.
const OVERSHOOT: Duration = Duration::from_millis(400);
/// The time after which no request is in transit any more.
const SETTLED: Duration = Duration::from_secs(3);

fn name(text: &str) -> UserName {
    text.parse().unwrap()
}

fn token(user: &str) -> SessionToken {
    SessionToken::from_bytes(*blake3::hash(user.as_bytes()).as_bytes())
}

/// The state that all nodes share.
struct Cluster {
    directory: Mutex<Directory>,
    /// The actions for the next attempts. Further ones are swallowed.
    script: Mutex<VecDeque<Act>>,
    leadership: watch::Sender<Leadership>,
    network: Pipes,
    serving: Mutex<BTreeMap<NodeId, JoinHandle<()>>>,
    image: ImageId,
    /// The number of views that were used.
    taken: AtomicU32,
}

impl Cluster {
    /// Starts with an image of Anna, of which Ben has five views.
    fn new(script: &[Act]) -> Self {
        let (mut directory, now_ms) = (Directory::default(), system_clock()());
        let image = ImageId(RequestId::new(now_ms, 10).0);
        let content = ContentKey::from_bytes([7; 32]);
        let key = ClusterKeys::from_secret([1; 32]).ring().wrap(FIRST_KEY, image, &content, [7; 12]).unwrap();
        let mut done = |number, actor, action| {
            let request = RequestId::new(now_ms, number);
            directory.apply(Command { request, at_ms: now_ms, actor, action }).unwrap();
        };
        for (number, user) in [(1, "anna"), (2, "ben")] {
            let register = Register { user: name(user), key: PublicKey::from_bytes([1; 32]), password: None };
            done(number, Actor::Unauthenticated, Action::Register(register));
            let (device, session) = ("laptop".to_owned(), token(user).id());
            let log_in = LogIn { user: name(user), session, device, lifetime_ms: 1_000_000, credentials: 0 };
            done(number + 2, Actor::Node, Action::LogIn(log_in));
        }
        let grants = BTreeMap::from([(name("ben"), 5)]);
        let record = RecordImage {
            owner: name("anna"),
            owner_key: PublicKey::from_bytes([1; 32]),
            key,
            media: Media::Png,
            length: 1,
            digest: [9; 32],
            body: BodyHash([9; 16]),
            grants,
            group_grants: BTreeMap::new(),
            title: String::new(),
        };
        done(10, Actor::Session(token("anna").id()), Action::RecordImage(record));
        Self {
            directory: Mutex::new(directory),
            script: Mutex::new(script.iter().copied().collect()),
            leadership: watch::Sender::new(leads(1, 1)),
            network: Pipes::default(),
            serving: Mutex::default(),
            image,
            taken: AtomicU32::new(0),
        }
    }

    fn apply(&self, request: RequestId, user: &str, action: Action) -> Applied {
        let actor = Actor::Session(token(user).id());
        self.directory.lock().apply(Command { request, at_ms: request.unix_ms(), actor, action })
    }

    /// Applies an action of another user, unless it was already applied.
    fn meanwhile(&self, user: &str, action: Action) {
        let _ = self.apply(RequestId::new(system_clock()(), rand::random()), user, action);
    }

    /// Applies the view to the directory.
    fn open(&self, request: RequestId, open: &OpenView) -> Answer {
        let used = || {
            self.directory
                .lock()
                .image(self.image)
                .map_or(0, |image| image.grants.get(&name("ben")).unwrap().used)
        };
        let before = used();
        let applied = self.apply(request, "ben", Action::OpenView(open.clone()));
        self.taken.fetch_add((used() - before) as u32, Ordering::SeqCst);
        match applied {
            Ok(Effect::Opened { views_left, revision, .. }) => {
                Ok(Reply::Opened { key: ContentKey::from_bytes([7; 32]), views_left, revision })
            }
            Ok(other) => panic!("{other:?}"),
            Err(refusal) if refusal.is_remembered() => Err(ServiceError::Refused(refusal)),
            Err(refusal) => Err(ServiceError::Declined(refusal)),
        }
    }

    async fn begin(self: &Arc<Self>, id: NodeId) {
        let listener = self.network.listen(&format!("n{id}")).await.unwrap();
        let node = Arc::new(Node { id, cluster: self.clone() });
        let serving = tokio::spawn(serve(listener, Link::Client, node, Connections::default()));
        self.serving.lock().insert(id, serving);
    }

    /// Breaks the node's connections. Then the node is back at once.
    fn crash(self: &Arc<Self>, id: NodeId) {
        let cluster = self.clone();
        tokio::spawn(async move {
            let serving = cluster.serving.lock().remove(&id);
            if let Some(serving) = serving {
                serving.abort();
                let _ = serving.await;
                cluster.begin(id).await;
            }
        });
    }

    /// Carries out the action for one attempt at a node.
    async fn act(self: &Arc<Self>, act: Act, id: NodeId, request: RequestId, open: &OpenView) -> Answer {
        let (owner, image) = (name("anna"), self.image);
        match act {
            Act::Answer(ms) => tokio::time::sleep(Duration::from_millis(ms)).await,
            Act::LoseAnswer(ms) => {
                tokio::time::sleep(Duration::from_millis(ms)).await;
                let _ = self.open(request, open);
                return pending().await;
            }
            Act::Crash(done) => {
                if done {
                    let _ = self.open(request, open);
                }
                self.crash(id);
                return pending().await;
            }
            Act::Swallow => return pending().await,
            Act::OutcomeUnknown(done) => {
                if done {
                    let _ = self.open(request, open);
                }
                return Err(ServiceError::OutcomeUnknown("who knows".to_owned()));
            }
            Act::NotLeader(ms) => {
                tokio::time::sleep(Duration::from_millis(ms)).await;
                return Err(ServiceError::NotLeader(self.leadership.borrow().clone()));
            }
            Act::Moved => {
                let Leadership { term, leader } = self.leadership.borrow().clone();
                let next = leader.map_or(1, |leader| leader.id % 3 + 1);
                self.leadership.send_replace(leads(next, term + 1));
                return Err(ServiceError::NotLeader(leads(next, term + 1)));
            }
            Act::Busy => {
                return Err(ServiceError::busy("views", 1, 1));
            }
            Act::Decline(ms) => {
                tokio::time::sleep(Duration::from_millis(ms)).await;
                return Err(ServiceError::Declined(Refusal::OperatorsOnly));
            }
            Act::SessionEnded => {
                let end = EndSession { user: name("ben"), session: token("ben").id() };
                self.meanwhile("ben", Action::EndSession(end));
            }
            Act::Revoked => {
                let set = SetGrant { owner, image, viewer: name("ben"), views: 0 };
                self.meanwhile("anna", Action::SetGrant(set));
            }
            Act::Withdrawn => self.meanwhile("anna", Action::Withdraw(Withdraw { owner, image })),
        }
        self.open(request, open)
    }
}

fn leads(id: NodeId, term: u64) -> Leadership {
    let member = Member { id, client: format!("n{id}"), cluster: format!("n{id}-cluster") };
    Leadership { term, leader: Some(member) }
}

struct Node {
    id: NodeId,
    cluster: Arc<Cluster>,
}

impl Service for Node {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, Asked { request, .. }: Asked) -> Answer {
        match request {
            Request::WatchLeadership { seen } => {
                let mut leadership = self.cluster.leadership.subscribe();
                let changed = leadership.wait_for(|now| *now != seen);
                let _ = tokio::time::timeout(Duration::from_millis(WATCH_TIMEOUT_MS), changed).await;
                Ok(Reply::Leadership(leadership.borrow().clone()))
            }
            Request::Execute { request, change: Change::OpenView(open) } => {
                let act = self.cluster.script.lock().pop_front().unwrap_or(Act::Swallow);
                let (cluster, id) = (self.cluster.clone(), self.id);
                // A node completes what it has begun, even if nobody waits for it any more.
                tokio::spawn(async move { cluster.act(act, id, request, &open).await }).await.unwrap()
            }
            _ => Err(ServiceError::Behind),
        }
    }
}

/// Runs a request with this script. Returns the client's result, and how often the view was used in the end.
fn result_of(script: &[Act]) -> (Result<Opened, ClientError>, u32) {
    result_with(3, script)
}

/// The same, with this number of nodes.
fn result_with(nodes: u64, script: &[Act]) -> (Result<Opened, ClientError>, u32) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
    runtime.unwrap().block_on(async {
        let cluster = Arc::new(Cluster::new(script));
        for id in 1..=nodes {
            cluster.begin(id).await;
        }
        let nodes = (1..=nodes).map(|id| format!("n{id}")).collect();
        let client = Client::new(Arc::new(cluster.network.clone()), nodes, 1).unwrap();
        client.leadership().wait_for(|known| *known == leads(1, 1)).await.unwrap();
        let (request, began) = (client.request_id(), Instant::now());
        let result =
            client.open_view(name("ben"), cluster.image).request(request).deadline(began + TIMEOUT).await;
        assert!(began.elapsed() < TIMEOUT + OVERSHOOT, "{script:?}: it took {:?}", began.elapsed());
        tokio::time::sleep(SETTLED).await;
        (result, cluster.taken.load(Ordering::SeqCst))
    })
}

fn check(script: &[Act]) {
    let (result, taken) = result_of(script);
    let holds = match &result {
        Ok(_) => taken == 1,
        Err(ClientError::OutcomeUnknown { .. }) => taken <= 1,
        Err(_) => taken == 0,
    };
    assert!(holds, "{script:?}: the client said {result:?}, and {taken} views were taken");
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn what_a_client_says_is_so_whatever_becomes_of_three_attempts() {
    for first in ACTS {
        for second in ACTS {
            for third in ACTS {
                check(&[first, second, third]);
            }
        }
    }
}

#[test]
fn a_client_of_one_node_is_told_in_time() {
    for first in ACTS {
        for second in ACTS {
            let _ = result_with(1, &[first, second, Act::Swallow]);
        }
    }
    let (result, taken) = result_with(1, &[Act::LoseAnswer(0), Act::SessionEnded]);
    assert!(matches!(result, Err(ClientError::OutcomeUnknown { .. })), "{result:?}");
    assert_eq!(taken, 1);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn what_a_client_says_is_so_whatever_becomes_of_many_attempts(
        script in prop::collection::vec(
            prop_oneof![prop::sample::select(&ACTS[..]), Just(Act::Withdrawn)],
            4..12,
        ),
    ) {
        check(&script);
    }
}

#[test]
fn who_can_be_told_for_certain_is() {
    // No attempt can have taken effect.
    let (declined, _) = result_of(&[Act::Busy, Act::NotLeader(0), Act::Decline(0)]);
    assert_eq!(declined, Err(ClientError::Refused(Refusal::OperatorsOnly)));
    // Every attempt would get the same refusal.
    let (refused, _) = result_of(&[Act::Swallow, Act::Revoked]);
    assert!(matches!(refused, Err(ClientError::Refused(Refusal::QuotaUsedUp { .. }))), "{refused:?}");
    // The retry gets the first answer.
    let (opened, _) = result_of(&[Act::LoseAnswer(0), Act::Answer(0)]);
    assert_eq!(opened.map(|opened| opened.views_left), Ok(Some(4)));
    // A second node had the request as well, and reports that it did nothing.
    let (declined, _) = result_of(&[Act::Decline(170), Act::NotLeader(300)]);
    assert_eq!(declined, Err(ClientError::Refused(Refusal::OperatorsOnly)));
    // The second node had the request as well, and applied it.
    let (opened, _) = result_of(&[Act::Decline(170), Act::Answer(300)]);
    assert_eq!(opened.map(|opened| opened.views_left), Ok(Some(4)));
}
