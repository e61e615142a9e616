use std::{collections::BTreeSet, iter::from_fn, mem::take, sync::Arc};

use tokio::{
    sync::mpsc::{UnboundedReceiver, unbounded_channel},
    time::Instant,
};
use veil_client::Client;
use veil_crypto::identity::{ClusterKeys, KeyPair};
use veil_directory::extension::{ExtensionQuery, ExtensionReply};
use veil_directory::{InboxPage, ListPage, Listing, Query, Role};
use veil_env::{
    network::{Network, Pipes},
    system_clock,
};
use veil_types::{GroupName, Member, UserName};
use veil_user::{Home, LoggedIn, OnProgress, StoredSession};
use veil_wire::{
    client::{
        Answer, Asked, Leadership, NEWS_TIMEOUT_MS, Reply, Request, ServiceError, WATCH_TIMEOUT_MS,
        extension::{ExtensionRequest, pack},
    },
    connections::Connections,
    frame::Link,
    server::{Caller, Service, serve},
};

use super::*;
use crate::{
    Downloads, Library,
    live_library::LiveLibrary,
    own_key::OwnKey,
    receiving::{arrivals::Arrivals, awaited::LONGEST_PAUSE},
};

/// A cluster of one node, without any other peers.
#[derive(Default)]
struct Cluster {
    /// Images that strangers have granted to the user.
    listed: Mutex<Vec<Listing>>,
    /// The user's groups.
    groups: Mutex<Vec<GroupName>>,
    /// The groups whose members the user has asked for.
    asked: Mutex<Vec<GroupName>>,
    /// How many notices the inbox has dropped.
    dropped: Mutex<u64>,
}

impl Cluster {
    fn tell(&self, query: Query) -> Reply {
        match query {
            Query::MyGroups(_) => {
                let groups = self.groups.lock().clone();
                Reply::MyGroups(groups.into_iter().map(|group| (group, Role::Member)).collect())
            }
            Query::GroupMembers(asked) => {
                self.asked.lock().push(asked.group);
                Reply::GroupMembers(Vec::new())
            }
            Query::List(_) => Reply::List(ListPage { lines: self.listed.lock().clone(), next: None }),
            _ => Reply::Inbox(InboxPage::default()),
        }
    }
}

impl Service for Cluster {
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
                Ok(Reply::Leadership(now))
            }
            Request::Read { query, .. } => Ok(self.tell(query)),
            Request::Extension(ExtensionRequest::Read(ExtensionQuery::Restores(_))) => {
                Ok(pack(&ExtensionReply::Restores(Box::default())).unwrap())
            }
            Request::Holders { .. } => Ok(Reply::Holders { holders: Vec::new(), settled: true }),
            Request::Locate { .. } => Ok(Reply::Online { peers: Vec::new(), settled: true }),
            Request::AwaitNews { .. } => {
                sleep(Duration::from_millis(NEWS_TIMEOUT_MS)).await;
                Ok(Reply::Inbox(InboxPage { dropped: *self.dropped.lock(), ..InboxPage::default() }))
            }
            _ => Err(ServiceError::NotLeader(now)),
        }
    }
}

/// A user's peer, which does not run yet.
struct Scene {
    /// Deleted on drop.
    _folder: tempfile::TempDir,
    cluster: Arc<Cluster>,
    reconciler: Reconciler<'static>,
    events: UnboundedReceiver<Event>,
}

impl Scene {
    async fn new(accept: Accept) -> Self {
        let (folder, cluster) = (tempfile::tempdir().unwrap(), Arc::<Cluster>::default());
        let network = Arc::new(Pipes::default());
        let listener = network.listen("n1").await.unwrap();
        tokio::spawn(serve(listener, Link::Client, cluster.clone(), Connections::default()));
        let client = Client::new(network.clone(), vec!["n1".to_owned()], 1).unwrap();
        let (user, own): (UserName, _) = ("ben".parse().unwrap(), KeyPair::from_seed([1; 32]));
        let (signer, timeout) = (ClusterKeys::from_secret([1; 32]).public(), Duration::from_secs(1));

        let library = Library::at(folder.path().join("library"));
        drop(library.keep(&user).unwrap());
        let key = OwnKey::Given(own.clone());
        let live_library =
            LiveLibrary::open(library, user.clone(), key, signer, system_clock()).await.unwrap();
        let downloads = Downloads::with_key(client.clone(), user.clone(), own, signer, network, timeout);
        let (tell, events) = unbounded_channel();
        let on_event = OnEvent::new(move |event| drop(tell.send(event)));
        let arrivals = Arrivals::new(live_library.clone(), downloads, on_event.clone(), BTreeSet::new());

        let session = StoredSession { token: client.draw_token(), expires_ms: 0 };
        let (home, on_progress) = (Home::new(folder.path().join("home")), OnProgress::new(drop));
        let me = LoggedIn { user, home, client, session, timeout, on_progress };
        let surveyor =
            Surveyor::new(me, Policy { accept, ..Policy::default() }, live_library, Arc::new(arrivals));
        let reconciler = Reconciler::new(surveyor, on_event, &drop);
        Self { _folder: folder, cluster, reconciler, events }
    }
}

fn anna() -> UserName {
    "anna".parse().unwrap()
}

/// An image that anna, a stranger, has granted to the user.
fn image() -> Listing {
    let title = String::new();
    Listing { image: veil_types::ImageId(9), owner: anna(), length: 1, views_left: Some(1), title }
}

#[tokio::test]
async fn after_an_outage_only_new_groups_are_asked_for_their_members() {
    let scene = Scene::new(Accept::Everybody).await;
    let groups = ["family", "hikers"].map(|group| group.parse::<GroupName>().unwrap());
    for (count, new) in [(1, &groups[..1]), (1, &groups[..0]), (2, &groups[1..])] {
        *scene.cluster.groups.lock() = groups[..count].to_vec();
        scene.reconciler.surveyor.survey().await.unwrap();
        assert_eq!(take(&mut *scene.cluster.asked.lock()), new);
    }
}

#[tokio::test(start_paused = true)]
async fn an_image_for_which_there_was_no_room_is_fetched_when_there_is() {
    let Scene { _folder, cluster, reconciler, mut events } = Scene::new(Accept::Everybody).await;
    cluster.listed.lock().push(image());
    // The peer waits for many others.
    let others: Vec<_> = from_fn(|| reconciler.surveyor.arrivals.room_for(&anna()).ok()).collect();
    let fetched = async {
        let told = events.recv().await;
        assert!(matches!(told, Some(Event::NotAccepted { .. })), "{told:?}");
        drop(others);
        let told = timeout(2 * LONGEST_PAUSE, events.recv()).await;
        // Nobody is online.
        assert!(matches!(told, Ok(Some(Event::Waiting { .. }))), "{told:?}");
    };
    tokio::select! {
        () = reconciler.reconcile() => panic!("the session has ended"),
        () = fetched => {}
    }
}

#[tokio::test]
async fn the_peer_forgets_what_it_does_not_accept_when_it_is_not_granted_any_more() {
    let Scene { _folder, cluster, reconciler, mut events } = Scene::new(Accept::Nobody).await;
    let (mut planner, mut tasks) = (Planner::new(false), JoinSet::new());
    let survey = async || Observation::Survey(reconciler.surveyor.survey().await.unwrap());
    for (images, is_told) in [(1, true), (1, false), (0, false), (1, true)] {
        *cluster.listed.lock() = vec![image(); images];
        reconciler.step(&mut planner, survey().await, &mut tasks).await;
        assert_eq!(events.try_recv().is_ok(), is_told);
    }
    reconciler.step(&mut planner, Observation::Notices(vec![(image().image, None)]), &mut tasks).await;
    reconciler.step(&mut planner, survey().await, &mut tasks).await;
    assert!(events.try_recv().is_ok());
}

#[tokio::test(start_paused = true)]
async fn an_image_without_a_notice_is_found_and_sooner_if_notices_were_dropped() {
    for (dropped, seconds) in [(0, 250..310), (1, 0..30)] {
        let Scene { _folder, cluster, reconciler, mut events } = Scene::new(Accept::Nobody).await;
        let found = async {
            sleep(Duration::from_secs(10)).await;
            cluster.listed.lock().push(image());
            *cluster.dropped.lock() = dropped;
            let began = Instant::now();
            let told = timeout(2 * LONGEST_PAUSE, events.recv()).await;
            assert!(matches!(told, Ok(Some(Event::NotAccepted { .. }))), "{told:?}");
            assert!(seconds.contains(&began.elapsed().as_secs()), "{:?}", began.elapsed());
        };
        tokio::select! {
            () = reconciler.reconcile() => panic!("the session has ended"),
            () = found => {}
        }
    }
}
