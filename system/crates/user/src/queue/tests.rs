use std::sync::Arc;

use veil_directory::{AskForViews, Grant, ImageDetails, MAX_NOTE_LEN, REQUEST_WINDOW_MS, SetGrant};
use veil_env::network::{Network as _, Pipes};
use veil_types::{ImageId, Media, Member, UserName};
use veil_wire::{
    client::{self, Asked, Leadership, Reply, Request},
    connections::Connections,
    frame::Link,
    server::{Caller, Service, serve},
};

use super::*;

const TIMEOUT: Duration = Duration::from_secs(10);

/// A queue without a cluster.
struct Scene {
    folder: tempfile::TempDir,
    queue: Queue,
}

type Answer = Result<(), ClientError>;

impl Scene {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let client = veil_client::Client::new(Arc::new(Pipes::default()), vec!["n1".to_owned()], 1).unwrap();
        let session = crate::StoredSession { token: client.draw_token(), expires_ms: 0 };
        let (home, on_progress) = (crate::Home::new(folder.path()), crate::OnProgress::new(drop));
        let user = "anna".parse().unwrap();
        let queue = LoggedIn { user, home, client, session, timeout: Duration::ZERO, on_progress }.queue();
        Self { folder, queue }
    }

    fn add(&self, views: u32, attempt: Option<RequestId>) {
        let (owner, viewer): (UserName, UserName) = ("anna".parse().unwrap(), "ben".parse().unwrap());
        let grant = SetGrant { owner, image: ImageId(9), viewer, views };
        self.queue.add(QueuedChange::Grant(grant), attempt).unwrap();
    }

    /// Delivers the queue to a cluster that gives these answers. Returns the views and the turn of each request, and
    /// how the changes ended.
    async fn deliver(
        &self,
        answers: Vec<Answer>,
    ) -> (Vec<(u32, Turn)>, Vec<SettledAs>, Result<(), UserError>) {
        let (mut answers, mut asked, mut ended) = (answers.into_iter(), Vec::new(), Vec::new());
        let ask = async |change: &QueuedChange, turn: Turn| {
            let QueuedChange::Grant(SetGrant { views, .. }) = change else { unreachable!() };
            asked.push((*views, turn));
            answers.next().unwrap()
        };
        let delivered = self.queue.deliver_by(ask, TIMEOUT, |settled| ended.push(settled.end)).await;
        assert!(answers.next().is_none());
        (asked, ended, delivered)
    }

    /// The recorded attempts of the changes that wait.
    fn attempts(&self) -> Vec<Option<RequestId>> {
        self.queue.waiting().unwrap().iter().map(|waiting| waiting.attempt).collect()
    }
}

fn timed_out() -> Answer {
    Err(ClientError::TimedOut { waited: TIMEOUT, last: "nobody leads".to_owned() })
}

fn outcome_unknown() -> Answer {
    Err(ClientError::OutcomeUnknown { waited: TIMEOUT, last: "silence".to_owned() })
}

fn refused() -> Answer {
    Err(Refusal::UnknownImage { image: ImageId(9) }.into())
}

#[tokio::test]
async fn changes_are_done_once_and_in_their_order() {
    let scene = Scene::new();
    scene.add(3, None);
    scene.add(0, None);
    let (asked, ended, delivered) = scene.deliver(vec![timed_out()]).await;
    assert!(delivered.is_err() && ended.is_empty() && asked.len() == 1);
    // That attempt certainly had no effect.
    assert_eq!(scene.attempts(), [None, None]);
    let (asked, ended, delivered) = scene.deliver(vec![Ok(()), Ok(())]).await;
    delivered.unwrap();
    assert_eq!(asked.iter().map(|(views, _)| *views).collect::<Vec<_>>(), [3, 0]);
    assert!(asked.iter().all(|(_, turn)| !turn.again));
    assert_eq!(ended, [SettledAs::Done, SettledAs::Done]);
    let (asked, ..) = scene.deliver(Vec::new()).await;
    assert!(asked.is_empty());
}

#[tokio::test]
async fn what_may_have_been_done_is_asked_for_again_under_its_id() {
    let scene = Scene::new();
    scene.add(3, None);
    let (first, ..) = scene.deliver(vec![outcome_unknown()]).await;
    let request = first[0].1.request;
    // This is the state that a killed program leaves behind.
    assert_eq!(scene.attempts(), [Some(request)]);
    let (second, ended, _) = scene.deliver(vec![Ok(())]).await;
    assert_eq!(second[0].1, Turn { request, again: true });
    assert_eq!(ended, [SettledAs::Done]);
}

#[tokio::test]
async fn what_was_refused_does_not_hold_up_the_rest() {
    let scene = Scene::new();
    scene.add(3, None);
    scene.add(2, None);
    let (_, ended, delivered) = scene.deliver(vec![refused(), Ok(())]).await;
    delivered.unwrap();
    assert_eq!(ended, [SettledAs::Refused(Refusal::UnknownImage { image: ImageId(9) }), SettledAs::Done]);
    // A user who is logged out loses nothing.
    scene.add(1, None);
    let (_, ended, delivered) = scene.deliver(vec![Err(Refusal::NoSession.into())]).await;
    assert!(delivered.is_err() && ended.is_empty());
    assert_eq!(scene.attempts(), [None]);
}

#[tokio::test]
async fn views_are_not_granted_a_second_time_when_nobody_remembers_the_first() {
    let scene = Scene::new();
    let long_ago = RequestId::new(system_clock()() - REQUEST_WINDOW_MS - 1_000, 7);
    scene.add(3, Some(long_ago));
    scene.add(0, Some(long_ago));
    let (asked, ended, delivered) = scene.deliver(vec![Ok(())]).await;
    delivered.unwrap();
    assert_eq!(ended, [SettledAs::Unknown, SettledAs::Done]);
    assert!(asked.len() == 1 && asked[0].0 == 0 && !asked[0].1.again);
}

#[tokio::test]
async fn a_change_can_be_cancelled_until_it_is_done() {
    let scene = Scene::new();
    for views in 1..=3 {
        scene.add(views, None);
    }
    assert_eq!(scene.queue.cancel(2).unwrap().unwrap().number, 2);
    assert_eq!(scene.queue.cancel(2).unwrap(), None);
    let (asked, ..) = scene.deliver(vec![Ok(()), Ok(())]).await;
    assert_eq!(asked.iter().map(|(views, _)| *views).collect::<Vec<_>>(), [1, 3]);
    // Numbers are not reused.
    scene.add(4, None);
    assert_eq!(scene.queue.waiting().unwrap()[0].number, 4);
    assert!(scene.folder.path().join("queue").exists());
}

#[tokio::test]
async fn the_queue_has_its_limit() {
    let scene = Scene::new();
    let fill = |content: &mut file::Content| {
        for _ in 0..MAX_WAITING {
            let (owner, viewer) = ("anna".parse().unwrap(), "ben".parse().unwrap());
            let grant = SetGrant { owner, image: ImageId(9), viewer, views: 1 };
            content.add(QueuedChange::Grant(grant), 0, None);
        }
    };
    file::change(&scene.queue.folder, fill).unwrap();
    let change = scene.queue.waiting().unwrap()[0].change.clone();
    assert!(matches!(scene.queue.add(change, None), Err(UserError::QueueFull { .. })));
    // A longer note would be refused by the cluster.
    let (user, note) = ("anna".parse().unwrap(), "x".repeat(MAX_NOTE_LEN + 1));
    let ask = AskForViews { user, image: ImageId(9), views: 1, note };
    let refused = scene.queue.add(QueuedChange::Ask(ask), None);
    assert!(matches!(refused, Err(UserError::Client(ClientError::Refused(_)))));
}

/// A cluster of one node, whose only image has these grants.
struct OneImage(Vec<(UserName, Grant)>);

impl Service for OneImage {
    type Request = Asked;
    type Answer = client::Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, Asked { request, .. }: Asked) -> client::Answer {
        let leader = Member { id: 1, client: "n1".to_owned(), cluster: String::new() };
        let now = Leadership { term: 1, leader: Some(leader) };
        if let Request::WatchLeadership { seen } = request {
            if seen == now {
                tokio::time::sleep(TIMEOUT).await;
            }
            return Ok(Reply::Leadership(now));
        }
        Ok(Reply::Image(Box::new(ImageDetails {
            image: ImageId(9),
            owner: "anna".parse().unwrap(),
            title: String::new(),
            description: String::new(),
            media: Media::Png,
            length: 1,
            revision: 1,
            grants: self.0.clone(),
            group_grants: Vec::new(),
        })))
    }
}

#[tokio::test]
async fn an_old_attempt_is_forgotten_if_the_viewer_was_never_granted_views() {
    let long_ago = Some(RequestId::new(system_clock()() - REQUEST_WINDOW_MS - 1_000, 7));
    let used_up: (UserName, Grant) = ("ben".parse().unwrap(), Grant { left: 0, used: 3 });
    for (grants, attempt) in [(vec![], None), (vec![used_up], long_ago)] {
        let (mut scene, network) = (Scene::new(), Arc::new(Pipes::default()));
        let listener = network.listen("n1").await.unwrap();
        tokio::spawn(serve(listener, Link::Client, Arc::new(OneImage(grants)), Connections::default()));
        scene.queue.me.client = veil_client::Client::new(network, vec!["n1".to_owned()], 1).unwrap();
        scene.add(3, long_ago);
        scene.queue.compare_with_directory(Instant::now() + TIMEOUT).await.unwrap();
        assert_eq!(scene.attempts(), [attempt]);
    }
}

#[tokio::test]
async fn a_revocation_counts_until_it_is_cancelled_or_a_grant_is_delivered() {
    let (scene, ben) = (Scene::new(), crate::UserOrGroup::User("ben".parse().unwrap()));
    let is_revoked = || scene.queue.endings()(ImageId(9), &ben, Grant { left: 0, used: 1 }, None).is_some();
    scene.add(0, None);
    assert!(is_revoked());
    scene.queue.cancel(1).unwrap().unwrap();
    assert!(!is_revoked());
    for views in [0, 2] {
        scene.add(views, None);
        scene.deliver(vec![Ok(())]).await.2.unwrap();
        assert_eq!(is_revoked(), views == 0);
    }
}
