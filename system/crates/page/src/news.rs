//! Passes news of the running peer to open pages.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::{sync::broadcast, time::Instant};
use veil_env::system_clock;
use veil_peer::{Event, Returning, Settings, undelivered::Undelivered};
use veil_types::ImageId;
use veil_user::{LoggedIn, UserOrGroup};

use crate::happened::sentence;

/// How many events of the peer a page can list.
const LISTED: usize = 50;
/// How many messages can wait for a slow page. A single change replaces any further ones.
const WAITING: usize = 64;

/// The news of the peer. Clones share state.
#[derive(Clone)]
pub struct News(Arc<Inner>);

struct Inner {
    latest: Mutex<Latest>,
    tell: broadcast::Sender<PageEvent>,
    /// Is locked during work that makes the peer end.
    last_work: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Latest {
    /// The last events, newest first: when, in milliseconds since the Unix epoch, and a sentence.
    events: VecDeque<(u64, String)>,
    is_away: bool,
    /// Set once the peer has left the session in which the page was started.
    login: Option<LoggedIn>,
    returning: Returning,
    /// For whom the peer was started as a keeper.
    keep_for: Vec<UserOrGroup>,
    /// What is not delivered unless somebody acts.
    stuck: Vec<Undelivered>,
    /// The images that the peer does not fetch by itself.
    left_out: BTreeSet<ImageId>,
    /// Answers of the cluster from before this time may be outdated.
    outdated: Option<Instant>,
}

/// A message to an open page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PageEvent {
    /// The content of the page may have changed.
    Change,
    /// The progress of a transfer.
    Progress(String),
    /// New notices in the inbox, a line each.
    Notices(String),
    /// Nothing for a while.
    Nothing,
}

impl Default for News {
    fn default() -> Self {
        let (latest, tell) = (Mutex::default(), broadcast::Sender::new(WAITING));
        Self(Arc::new(Inner { latest, tell, last_work: tokio::sync::Mutex::default() }))
    }
}

impl News {
    /// Waits until the page has completed and answered a request that has made the peer end.
    pub async fn wait_for_last_work(&self) {
        drop(self.last_work().await);
    }

    /// Keeps the page running until the guard is dropped, even if the peer ends.
    pub(crate) async fn last_work(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.0.last_work.lock().await
    }

    /// Records an event of the peer.
    pub fn note(&self, event: &Event) {
        let told = match event {
            Event::Progress { .. } => PageEvent::Progress(sentence(event)),
            _ => {
                let mut latest = self.0.latest.lock();
                match event {
                    Event::ClusterAway { .. } => latest.is_away = true,
                    Event::ClusterBack | Event::Online { .. } => latest.is_away = false,
                    Event::Answered { .. } | Event::Settled(_) => latest.outdated = Some(Instant::now()),
                    Event::NotAccepted { subject }
                    | Event::TooMuch { subject, .. }
                    | Event::Abandoned { subject, .. } => {
                        latest.left_out.insert(subject.image);
                    }
                    Event::Waiting { subject } | Event::Arrived { subject, .. } => {
                        latest.left_out.remove(&subject.image);
                    }
                    _ => {}
                }
                latest.events.push_front((system_clock()(), sentence(event)));
                latest.events.truncate(LISTED);
                PageEvent::Change
            }
        };
        self.tell(told);
    }

    /// Records what is undelivered now.
    pub fn note_undelivered(&self, mut all: Vec<Undelivered>) {
        all.retain(|one| one.reason.needs_action());
        if std::mem::replace(&mut self.0.latest.lock().stuck, all.clone()) != all {
            self.tell(PageEvent::Change);
        }
    }

    /// Records how the peer was started.
    pub fn note_settings(&self, settings: &Settings) {
        let users = settings.keep_for.iter().cloned().map(UserOrGroup::User);
        let groups = settings.keep_for_groups.iter().cloned().map(UserOrGroup::Group);
        self.0.latest.lock().keep_for = users.chain(groups).collect();
    }

    pub(crate) fn keep_for(&self) -> Vec<UserOrGroup> {
        self.0.latest.lock().keep_for.clone()
    }

    pub(crate) fn stuck(&self) -> Vec<Undelivered> {
        self.0.latest.lock().stuck.clone()
    }

    /// Records how many of the user's missing photos have arrived.
    pub fn note_returning(&self, progress: Returning) {
        self.0.latest.lock().returning = progress;
        self.tell(PageEvent::Change);
    }

    /// The progress, while photos are missing.
    pub(crate) fn returning(&self) -> Option<Returning> {
        Some(self.0.latest.lock().returning).filter(|progress| progress.here < progress.total)
    }

    /// Makes the page continue in the peer's new session.
    pub fn note_login(&self, me: LoggedIn) {
        self.0.latest.lock().login = Some(me);
        self.outdate();
        self.note_returning(Returning::default());
    }

    pub(crate) fn login(&self) -> Option<LoggedIn> {
        self.0.latest.lock().login.clone()
    }

    /// Sends a message to all open pages, if there are any.
    pub(crate) fn tell(&self, told: PageEvent) {
        let _ = self.0.tell.send(told);
    }

    pub(crate) fn listen(&self) -> broadcast::Receiver<PageEvent> {
        self.0.tell.subscribe()
    }

    /// Whether the cluster does not answer the peer.
    pub(crate) fn is_away(&self) -> bool {
        self.0.latest.lock().is_away
    }

    /// Whether the peer has said that it does not fetch an image by itself.
    pub(crate) fn is_left_out(&self, image: ImageId) -> bool {
        self.0.latest.lock().left_out.contains(&image)
    }

    /// Marks all earlier answers of the cluster as outdated, so that pages ask again.
    pub(crate) fn outdate(&self) {
        self.0.latest.lock().outdated = Some(Instant::now());
    }

    /// Whether an answer to a request from this time may be outdated.
    pub(crate) fn is_outdated(&self, asked: Instant) -> bool {
        self.0.latest.lock().outdated.is_some_and(|outdated| asked <= outdated)
    }

    pub(crate) fn events(&self) -> Vec<(u64, String)> {
        self.0.latest.lock().events.iter().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_hears_what_the_peer_does_and_whether_the_cluster_answers() {
        let news = News::default();
        news.note(&Event::ClusterAway { reason: "no answer".to_owned() });
        assert!(news.is_away());
        let mut open = news.listen();
        news.note(&Event::ClusterBack);
        assert!(!news.is_away());
        assert_eq!(open.try_recv().unwrap(), PageEvent::Change);
        for _ in 0..2 * LISTED {
            news.note(&Event::ClusterBack);
        }
        let events = news.events();
        assert_eq!((events.len(), &*events[0].1), (LISTED, "The cluster answers again."));
    }
}
