//! Tests the answers of a node, with a log in memory.

use std::{collections::BTreeMap, io, time::Duration};

use futures_util::future::BoxFuture;
use rand::SeedableRng;
use veil_config::{CoordinatorConfig, LimitsConfig, SealingConfig};
use veil_crypto::{
    ContentKey,
    identity::{ClusterKeys, Password, PublicKey, SessionToken},
};
use veil_directory::{
    Action, Change, EndSession, LogIn, Login, MAX_SESSION_MS, OpenView, Proof, Query, Refusal, Register,
    Registration, RegistrationMode, Rewrap, SetKeepers, SetRegistration, Withdraw, question,
};
use veil_election::Strategy;
use veil_env::{
    Entropy,
    network::{Listener, Network, Opening, Pipes},
    system_clock,
};
use veil_types::{ImageId, RequestId, UserName};
use veil_wire::{
    client::{Asked, Consistency, NewImage},
    connection::Connection,
    connections::Connections,
    frame::Link,
    links::Links,
    server::serve,
};

use super::*;
use crate::{
    cluster_version::ClusterVersion,
    coordinator::{Elections, cluster_port::CoordinatorLinks, tasks::Tasks},
    memory_log::SingleNode,
    pool::Pool,
};

const TIMEOUT: Duration = Duration::from_secs(5);

/// A listener for which all clients seem to connect from the same router.
struct BehindRouter(Box<dyn Listener>);

impl Listener for BehindRouter {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Opening, String)>> {
        Box::pin(async move {
            let (opening, _) = self.0.accept().await?;
            Ok((opening, "203.0.113.9:40000".to_owned()))
        })
    }

    fn local_address(&self) -> String {
        self.0.local_address()
    }
}

/// Node 1, and a connection to it.
struct Scene {
    log: Arc<SingleNode>,
    connection: Connection<Asked, Answer>,
}

fn name(user: &str) -> UserName {
    user.parse().unwrap()
}

/// The token of a user's only session.
fn token(user: &str) -> SessionToken {
    SessionToken::from_bytes(*blake3::hash(user.as_bytes()).as_bytes())
}

fn request(number: u128) -> RequestId {
    RequestId::new(system_clock()(), number)
}

/// A small real PNG.
fn photo() -> Bytes {
    let mut file = io::Cursor::new(Vec::new());
    image::RgbImage::new(64, 48).write_to(&mut file, image::ImageFormat::Png).unwrap();
    file.into_inner().into()
}

impl Scene {
    /// A node at which these users are logged in.
    async fn of(users: &[&str]) -> Self {
        Self::coordinated_by(Strategy::Raft, users).await
    }

    /// The same with another strategy. Except with `raft`, no coordinator is ever elected.
    async fn coordinated_by(strategy: Strategy, users: &[&str]) -> Self {
        let (log, network) = (Arc::new(SingleNode::new(1)), Pipes::default());
        let sealing = SealingConfig { threads: 1, queue: 4, ..SealingConfig::default() };
        let pool = Arc::new(Pool::start(sealing.threads, sealing.queue).unwrap());
        let health = Arc::new(Health::new(sealing.policy, pool.clone(), Connections::default()));
        let entropy = Arc::new(Entropy::from_seed(1));
        let tasks = Arc::new(Tasks::new(1, log.clone(), health.clone(), entropy.clone()));
        let metrics = Arc::new(Metrics::new());
        let elections = (strategy != Strategy::Raft).then(|| {
            let config = CoordinatorConfig::of(strategy);
            let links = CoordinatorLinks::new(Arc::new(network.clone()));
            let (health, tasks, metrics) = (health.clone(), tasks.clone(), metrics.clone());
            Elections::new(1, &config, log.clone(), links, health, tasks, metrics).0
        });
        let nodes = Arc::new(Links::new(Arc::new(network.clone()), Link::Client, 1));
        let parts = Parts {
            id: 1,
            disk: DiskId::default(),
            consensus: log.clone(),
            coordinator: Coordinator::new(1, &*log, tasks, elections),
            alarms: Alarms::default(),
            stages: Stages::default(),
            keys: SharedKeys::new(ClusterKeys::from_secret([1; 32])),
            entropy,
            health,
            pool,
            metrics,
            network: Arc::new(network.clone()),
            version: Arc::new(ClusterVersion::new(1, None, log.clone(), nodes.clone(), false)),
            nodes,
        };
        let service = Arc::new(ClientService::new(parts, &sealing, &LimitsConfig::default()));
        let listener = Box::new(BehindRouter(network.listen("node").await.unwrap()));
        tokio::spawn(serve(listener, Link::Client, service, Connections::default()));
        let connection = Connection::open(&network, "node", Link::Client, TIMEOUT).await.unwrap();
        let raise = veil_directory::RaiseClusterVersion { to: veil_directory::CLUSTER_VERSIONS.newest };
        log.propose(request(999), Actor::Node, raise.into()).await.unwrap().unwrap();
        for (user, number) in users.iter().zip(1_000..) {
            let key = PublicKey::from_bytes([1; 32]);
            let register = Action::Register(Register { user: name(user), key, password: None });
            log.propose(request(number), Actor::Unauthenticated, register).await.unwrap().unwrap();
            let log_in = Action::LogIn(LogIn {
                user: name(user),
                session: token(user).id(),
                device: "laptop".to_owned(),
                lifetime_ms: MAX_SESSION_MS,
                credentials: 0,
            });
            log.propose(request(number + 1_000), Actor::Node, log_in).await.unwrap().unwrap();
        }
        Self { log, connection }
    }

    async fn ask(&self, user: &str, request: Request) -> Answer {
        self.connection.call(&Asked { session: Some(token(user)), request }).await.unwrap()
    }

    async fn change(&self, user: &str, request: RequestId, change: Change) -> Answer {
        self.ask(user, Request::Execute { request, change }).await
    }

    /// Anna seals a photo that Ben may view once.
    async fn seal(&self, request: RequestId) -> ImageId {
        let grants = BTreeMap::from([(name("ben"), 1)]);
        let image = NewImage { grants, ..NewImage::of(name("anna")) };
        let sealed = self
            .ask("anna", Request::Seal { request, image, original: photo(), time_left_ms: u64::MAX })
            .await;
        let Ok(Reply::Sealed { image, .. }) = sealed else { panic!("{sealed:?}") };
        image
    }
}

#[tokio::test]
async fn a_view_is_spent_once_whatever_is_retried() {
    let scene = Scene::of(&["anna", "ben"]).await;
    let image = scene.seal(request(1)).await;
    let open = || Change::OpenView(OpenView { viewer: name("ben"), image });
    let first = request(2);
    let opened = scene.change("ben", first, open()).await;
    assert!(matches!(opened, Ok(Reply::Opened { views_left: Some(0), .. })), "{opened:?}");
    for _ in 0..3 {
        assert_eq!(scene.change("ben", first, open()).await, opened);
    }
    let again = scene.change("ben", request(3), open()).await;
    assert_eq!(again, Err(ServiceError::Refused(Refusal::QuotaUsedUp { image, viewer: name("ben") })));
}

#[tokio::test]
async fn no_view_is_taken_by_a_leader_that_lacks_the_key_and_does_not_know_it_yet() {
    let scene = Scene::of(&["anna", "ben"]).await;
    let image = scene.seal(request(1)).await;
    let mut newer = ClusterKeys::from_secret([1; 32]);
    let under = newer.add_key(&mut rand_chacha::ChaCha20Rng::seed_from_u64(1));
    let key = newer.ring().wrap(under, image, &ContentKey::from_bytes([7; 32]), [1; 12]).unwrap();
    let rewrap = Action::Rewrap(Rewrap { under, keys: vec![(image, key)] });
    scene.log.commit_unapplied(request(2), Actor::Node, rewrap);
    let open = Change::OpenView(OpenView { viewer: name("ben"), image });
    let refused = scene.change("ben", request(3), open).await;
    assert!(matches!(refused, Err(ServiceError::Unconfirmed(_))), "{refused:?}");
    assert!(!scene.log.directory().has_answered(request(3)));
}

#[tokio::test]
async fn what_a_user_may_not_do_is_refused_before_it_is_in_the_log() {
    let scene = Scene::of(&["anna", "ben"]).await;
    let image = scene.seal(request(1)).await;
    let before = scene.log.progress();
    let withdraw = || Change::Withdraw(Withdraw { owner: name("anna"), image });
    let refused = scene.change("ben", request(2), withdraw()).await;
    assert!(matches!(refused, Err(ServiceError::Declined(_))), "{refused:?}");
    assert_eq!(scene.log.progress(), before);
    assert_eq!(scene.change("anna", request(3), withdraw()).await, Ok(Reply::Done));
    assert_eq!(scene.log.progress().applied, before.applied + 1);
}

#[tokio::test]
async fn a_sealed_image_is_on_record_once_however_often_it_is_sealed() {
    let scene = Scene::of(&["anna", "ben"]).await;
    let sealing = request(1);
    let image = scene.seal(sealing).await;
    assert_eq!(scene.seal(sealing).await, image);
    let directory = scene.log.directory();
    assert_eq!(directory.counts(), (2, 1));
    let recorded = directory.image(image).unwrap();
    assert_eq!((recorded.owner.as_str(), recorded.digest), ("anna", *blake3::hash(&photo()).as_bytes()));
}

#[tokio::test]
async fn who_is_online_is_known_to_the_leader_of_the_term() {
    let scene = Scene::of(&["ben"]).await;
    let known = async || match scene.ask("ben", Request::Heartbeat).await {
        Ok(Reply::Heard { known, .. }) => Ok(known),
        other => Err(other),
    };
    assert_eq!(known().await, Ok(false));
    let announce = Request::Announce { address: "10.0.0.1:5000".to_owned(), offers: Vec::new() };
    scene.ask("ben", announce).await.unwrap();
    assert_eq!(known().await, Ok(true));
    scene.log.elect(2);
    let elsewhere = scene.log.leadership().borrow().clone();
    assert_eq!(known().await, Err(Err(ServiceError::NotLeader(elsewhere))));
    // Ben may have contacted the other leader in the meantime.
    scene.log.elect(1);
    assert_eq!(known().await, Ok(false));
}

/// A partition can cause two coordinators, and both would allow attempts to guess passwords.
#[tokio::test]
async fn whoever_coordinates_the_leader_knows_who_is_online_and_counts_wrong_passwords() {
    let scene = Scene::coordinated_by(Strategy::LoadBully, &["anna"]).await;
    assert_eq!(scene.ask("anna", Request::Coordinator).await, Ok(Reply::Coordinator(None)));
    let announce = Request::Announce { address: "10.0.0.1:5000".to_owned(), offers: Vec::new() };
    let heard = scene.ask("anna", announce).await;
    assert!(matches!(heard, Ok(Reply::Heard { known: true, .. })), "{heard:?}");
    let guess = async |number: u128| {
        let (user, device) = (name("anna"), "laptop".to_owned());
        let session = SessionToken::from_bytes([9; 32]).id();
        let proof = Proof::Password(Password::try_from("wrong horse".to_owned()).unwrap());
        let login = Login { user, session, device, lifetime_ms: MAX_SESSION_MS, proof };
        scene.change("anna", request(10_000 + number), Change::LogIn(login)).await
    };
    let mut answers = Vec::new();
    // More attempts than allowed.
    for number in 0..20 {
        answers.push(guess(number).await);
    }
    assert_eq!(answers[0], Err(ServiceError::NotProven));
    let is_limited = |answer: &Answer| matches!(answer, Err(ServiceError::TooManyAttempts { .. }));
    assert!(answers.iter().any(is_limited), "{answers:?}");
    scene.log.elect(2);
    let elsewhere = scene.log.leadership().borrow().clone();
    assert_eq!(guess(20).await, Err(ServiceError::NotLeader(elsewhere)));
}

#[tokio::test]
async fn others_are_told_where_the_cluster_sees_a_peer_unless_its_user_has_chosen_the_address() {
    let scene = Scene::of(&["anna", "ben"]).await;
    for (announced, told) in [
        ("192.168.1.7:7300,0.0.0.0:7300", "192.168.1.7:7300,203.0.113.9:7300"),
        ("ben.example.org:7300", "ben.example.org:7300"),
    ] {
        let announce = Request::Announce { address: announced.to_owned(), offers: Vec::new() };
        scene.ask("ben", announce).await.unwrap();
        let locate = Request::Locate { user: name("ben") };
        let Ok(Reply::Online { peers, .. }) = scene.ask("anna", locate).await else { panic!("no list") };
        assert_eq!(peers[0].address, told);
        let heard = scene.ask("ben", Request::Heartbeat).await;
        assert!(matches!(heard, Ok(Reply::Heard { known: true, .. })), "{heard:?}");
    }
}

#[tokio::test]
async fn a_client_that_waits_for_a_task_is_told_who_has_it() {
    let scene = Scene::of(&["anna"]).await;
    let task = request(1);
    let assign = || scene.ask("anna", Request::AssignTask { task, avoid: Vec::new() });
    let assigned = assign().await;
    assert!(matches!(&assigned, Ok(Reply::Worker(worker)) if worker.id == 1), "{assigned:?}");
    assert_eq!(assign().await, assigned);
    // The client has sent it to node 2, as an earlier coordinator had said.
    assert_eq!(scene.ask("anna", Request::AwaitTask { task, worker: 2 }).await, assigned);
    assert_eq!(scene.ask("anna", Request::EndTasks { tasks: vec![task] }).await, Ok(Reply::Done));
    let listed = scene.ask("anna", Request::Tasks).await;
    assert!(matches!(listed, Err(ServiceError::Declined(_))), "only operators may see them: {listed:?}");
    scene.log.elect(2);
    assert!(matches!(assign().await, Err(ServiceError::NotLeader(_))));
}

#[tokio::test]
async fn news_is_told_when_it_is_there_and_to_whom_it_is_for() {
    let scene = Arc::new(Scene::of(&["anna", "ben", "carl"]).await);
    let wait = |user: &'static str| {
        let scene = scene.clone();
        tokio::spawn(async move { scene.ask(user, Request::AwaitNews { after: None }).await })
    };
    let (ben, carl) = (wait("ben"), wait("carl"));
    while !scene.log.news().is_awaited_by(2) {
        tokio::task::yield_now().await;
    }
    let image = scene.seal(request(1)).await;
    let Ok(Reply::Inbox(page)) = ben.await.unwrap() else { panic!("no inbox") };
    let (number, posted) = &page.notices[0];
    assert_eq!((page.notices.len(), posted.notice.image()), (1, Some(image)));
    assert!(!carl.is_finished());
    // Existing notices are returned at once, and returned ones are not repeated.
    assert!(matches!(scene.ask("ben", Request::AwaitNews { after: None }).await, Ok(Reply::Inbox(_))));
    let after = Some(*number);
    let waiting =
        tokio::time::timeout(Duration::from_millis(50), scene.ask("ben", Request::AwaitNews { after }));
    assert!(waiting.await.is_err());
    // The client has to ask the new leader.
    scene.log.elect(2);
    assert!(matches!(carl.await.unwrap(), Err(ServiceError::NotLeader(_))));
}

/// Another node may have led when the user logged out.
#[tokio::test]
async fn a_session_that_has_ended_reads_nothing_at_a_node_that_does_not_know_it_yet() {
    let questions = [
        Request::Online { after: None },
        Request::Locate { user: name("ben") },
        Request::Holders { image: ImageId(7) },
        Request::AwaitNews { after: None },
    ];
    for question in questions {
        let scene = Scene::of(&["ben"]).await;
        let session = token("ben").id();
        let end = EndSession { user: name("ben"), session };
        scene.log.commit_unapplied(request(1), Actor::Session(session), end.into());
        assert_eq!(scene.ask("ben", question).await, Err(ServiceError::Declined(Refusal::NoSession)));
    }
}

#[tokio::test]
async fn only_those_who_may_have_an_image_are_named_as_its_holders_and_to_them_alone() {
    let scene = Scene::of(&["anna", "ben", "carl"]).await;
    let image = scene.seal(request(1)).await;
    for (user, port, offers) in [("anna", 1, vec![]), ("ben", 2, vec![image]), ("carl", 3, vec![image])] {
        let announce = Request::Announce { address: format!("10.0.0.1:{port}"), offers };
        scene.ask(user, announce).await.unwrap();
    }
    let holders = async |user| match scene.ask(user, Request::Holders { image }).await {
        Ok(Reply::Holders { holders, .. }) => {
            Ok(holders.into_iter().map(|holder| (holder.address, holder.offers)).collect::<Vec<_>>())
        }
        Err(error) => Err(error),
        other => panic!("{other:?}"),
    };
    // The owner's peer may have the image without offering it.
    assert_eq!(holders("ben").await, Ok(vec![("10.0.0.1:1".to_owned(), false)]));
    assert_eq!(holders("anna").await, Ok(vec![("10.0.0.1:2".to_owned(), true)]));
    let refused = ServiceError::Declined(Refusal::NoGrant { image, viewer: name("carl") });
    assert_eq!(holders("carl").await, Err(refused));
    // A keeper gets the image from its owner, and is not told who views it.
    let set = SetKeepers { user: name("anna"), keepers: vec![name("carl")] };
    let anna = Actor::Session(token("anna").id());
    scene.log.propose(request(9_000), anna, set.into()).await.unwrap().unwrap();
    assert_eq!(holders("carl").await, Ok(vec![("10.0.0.1:1".to_owned(), false)]));
}

#[tokio::test]
async fn a_user_who_offers_what_they_do_not_have_does_not_crowd_out_the_owner() {
    let scene = Scene::of(&["anna", "ben"]).await;
    let image = scene.seal(request(1)).await;
    let announce = |port: u8, offers| Request::Announce { address: format!("10.0.0.1:{port}"), offers };
    scene.ask("anna", announce(1, vec![])).await.unwrap();
    for number in 2..20 {
        let session = SessionToken::from_bytes([number; 32]);
        let (user, device) = (name("ben"), "laptop".to_owned());
        let log_in =
            LogIn { user, session: session.id(), device, lifetime_ms: MAX_SESSION_MS, credentials: 0 };
        let id = request(10_000 + u128::from(number));
        scene.log.propose(id, Actor::Node, log_in.into()).await.unwrap().unwrap();
        let asked = Asked { session: Some(session), request: announce(number, vec![image]) };
        scene.connection.call(&asked).await.unwrap().unwrap();
    }
    let Ok(Reply::Holders { holders, .. }) = scene.ask("ben", Request::Holders { image }).await else {
        panic!("no holders")
    };
    let users: Vec<_> = holders.iter().map(|holder| holder.user.as_str()).collect();
    assert_eq!(users, ["anna", "ben", "ben"]);
}

#[tokio::test]
async fn whose_images_somebody_views_is_told_to_those_alone_who_may_view_them_too() {
    let scene = Scene::of(&["anna", "ben", "carl"]).await;
    let image = scene.seal(request(1)).await;
    let announce = Request::Announce { address: "10.0.0.1:1".to_owned(), offers: vec![image] };
    scene.ask("ben", announce).await.unwrap();
    for (user, expected) in [("anna", vec![image]), ("ben", vec![image]), ("carl", vec![])] {
        for question in [Request::Online { after: None }, Request::Locate { user: name("ben") }] {
            let Ok(Reply::Online { peers, .. }) = scene.ask(user, question).await else { panic!("no list") };
            assert_eq!((peers.len(), &peers[0].offers), (1, &expected), "{user}");
        }
    }
}

#[tokio::test]
async fn a_node_that_does_not_know_the_latest_signs_no_ticket() {
    let scene = Scene::of(&["anna", "ben"]).await;
    let image = scene.seal(request(1)).await;
    let ticket = async || {
        let query = Query::Ticket(question::Ticket { user: name("ben"), image });
        scene.ask("ben", Request::Read { query, consistency: Consistency::Stale }).await
    };
    assert!(matches!(ticket().await, Ok(Reply::Stale { .. })));
    scene.log.elect(2);
    assert!(ticket().await.is_err());
}

/// They may try again, or register without a password.
#[tokio::test]
async fn registrations_whose_passwords_are_not_hashed_use_up_nothing() {
    let scene = Scene::of(&["anna"]).await;
    let register = async |number: u32, password: Option<Password>| {
        let (user, key) = (name(&format!("new-{number}")), PublicKey::from_bytes([1; 32]));
        let register = Change::Register(Registration { user, key, password });
        scene.change("anna", request(10_000 + u128::from(number)), register).await
    };
    // More registrations than allowed from one address.
    for number in 0..100 {
        let password = Password::try_from("correct horse".to_owned()).unwrap();
        match register(number, Some(password)).await {
            Ok(Reply::Registered) | Err(ServiceError::TooManyAttempts { .. }) => {}
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(register(100, None).await, Ok(Reply::Registered));
}

#[tokio::test]
async fn those_who_may_not_register_use_up_nothing() {
    let scene = Scene::of(&["anna"]).await;
    let mode = Some(RegistrationMode::Closed);
    let close = Action::SetRegistration(SetRegistration { mode, ..SetRegistration::default() });
    scene.log.propose(request(1), Actor::Operator, close).await.unwrap().unwrap();
    // More registrations than allowed from one address.
    for number in 0..100 {
        let key = PublicKey::from_bytes([1; 32]);
        let register = Change::Register(Registration { user: name("ben"), key, password: None });
        let refused = scene.change("anna", request(10 + number), register).await;
        assert_eq!(refused, Err(ServiceError::Declined(Refusal::RegistrationClosed)));
    }
}
