//! The state that all views of a page share.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use axum::{
    Json,
    http::{HeaderMap, header::CONNECTION},
    response::{IntoResponse, Response},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio_util::{sync::CancellationToken, task::LocalPoolHandle};
use veil_client::Client;
use veil_crypto::identity::Fingerprint;
use veil_peer::{Event, Locations};
use veil_types::{ImageId, UserName};
use veil_user::{LoggedIn, QueuedChange, Remaining, Revocation, Submitted};

use crate::{
    news::{News, PageEvent},
    pictures::Pictures,
    problem::Problem,
    remembered::Remembered,
    session::access::Access,
    words::{text, with_access, with_count},
};

/// The header with which an open page updates itself.
const UPDATE: &str = "x-veil-update";

/// How long a page waits for the cluster if the cluster does not answer the peer either.
const BRIEF: Duration = Duration::from_secs(1);

/// Number of threads for the user's work. While one of them seals a large photo, the others draw pages.
const WORKERS: usize = 4;

/// A request for views.
#[derive(Clone, Copy)]
pub struct Requested {
    /// The image that it was made for, which may stand for its album.
    pub image: ImageId,
    pub at_ms: u64,
}

/// The state of a page.
pub struct App {
    pub access: Arc<Access>,
    pub news: News,
    pub pictures: Pictures,
    /// The fingerprint of the cluster's authority, for invitations.
    pub authority: Option<Fingerprint>,
    /// When to ask again for the thumbnails of others that were already requested, milliseconds since the Unix epoch.
    pub asked_for: Mutex<BTreeMap<ImageId, u64>>,
    /// The requests for views that were made on this page, by the images that they are for. The cluster does not list them.
    pub requests: Mutex<BTreeMap<ImageId, Requested>>,
    /// Whether files of the library that the cluster does not list are the user's own.
    pub unlisted: Mutex<BTreeMap<ImageId, bool>>,
    pub remembered: Remembered,
    me: LoggedIn,
    workers: OnceLock<LocalPoolHandle>,
}

impl App {
    pub fn new(me: LoggedIn, access: Arc<Access>, news: News, authority: Option<Fingerprint>) -> Self {
        let (pictures, asked_for, requests, unlisted) = Default::default();
        let (remembered, workers) = (Remembered::new(news.clone()), OnceLock::new());
        Self { access, news, pictures, authority, asked_for, requests, unlisted, remembered, me, workers }
    }

    /// The name of the user.
    pub fn user(&self) -> &UserName {
        &self.me.user
    }

    /// A client in the user's session.
    pub fn client(&self) -> Client {
        self.me().client
    }

    fn me(&self) -> LoggedIn {
        self.news.login().unwrap_or_else(|| self.me.clone())
    }

    /// The remembered answers of the cluster about images, for a request with these headers. Newly opened pages always
    /// get current answers.
    pub fn remembered(&self, head: &HeaderMap) -> Remembered {
        if !head.contains_key(UPDATE) {
            self.news.outdate();
        }
        self.remembered.clone()
    }

    /// Does work for the user on a separate thread, because it may keep a processor busy. It is completed even if the
    /// browser does not wait for it.
    pub async fn work<T, F>(&self, work: impl FnOnce(LoggedIn) -> F + Send + 'static) -> Result<T, Problem>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Problem>> + 'static,
    {
        let mut me = self.me();
        if self.news.is_away() {
            me.timeout = me.timeout.min(BRIEF);
        }
        let workers = self.workers.get_or_init(|| LocalPoolHandle::new(WORKERS));
        let done = workers.spawn_pinned(move || work(me)).await;
        done.unwrap_or_else(|panicked| Err(Problem::broken(panicked)))
    }

    /// Does work that changes what pages show, and notifies the open ones. The answer is a sentence about what was
    /// done.
    pub async fn change<F>(
        &self,
        work: impl FnOnce(LoggedIn) -> F + Send + 'static,
    ) -> Result<Json<Value>, Problem>
    where
        F: Future<Output = Result<String, Problem>> + 'static,
    {
        let done = self.work(work).await;
        // After an error, too: the change may have been made although nobody has confirmed it.
        self.news.outdate();
        let sentence = done?;
        self.news.tell(PageEvent::Change);
        Ok(Json(json!({ "said": sentence })))
    }

    /// Like [`Self::change`]. If the cluster does not answer, the `revocation` is queued in place of the work.
    pub async fn change_or_queue<F>(
        &self,
        revocation: Option<Revocation>,
        work: impl FnOnce(LoggedIn) -> F + Send + 'static,
    ) -> Result<Json<Value>, Problem>
    where
        F: Future<Output = Result<String, Problem>> + 'static,
    {
        self.change(async move |me| match (work(me.clone()).await, revocation) {
            (Err(problem), Some(revocation)) if problem.is_unanswered() => {
                me.queue().add_revocation(revocation)?;
                Ok(text("frame.queued").to_owned())
            }
            (done, _) => done,
        })
        .await
    }

    /// Makes changes that can wait for the cluster, after earlier ones. Returns `done` if they were made, and adds the
    /// access that remains, and which locations viewers get.
    pub async fn submit(
        &self,
        me: &LoggedIn,
        changes: Vec<QueuedChange>,
        done: String,
    ) -> Result<String, Problem> {
        self.submit_for(me, changes, &[], |_| done).await
    }

    /// The same for changes that concern further `images`, with a sentence that depends on the remaining access.
    pub async fn submit_for(
        &self,
        me: &LoggedIn,
        changes: Vec<QueuedChange>,
        images: &[ImageId],
        done: impl FnOnce(Option<&Remaining>) -> String,
    ) -> Result<String, Problem> {
        let Locations { found, unknown, .. } = Locations::granted_by(me, &changes).await;
        let message =
            match me.submit_together(&changes, |settled| self.news.note(&Event::Settled(settled))).await? {
                Submitted::Done => match me.remaining_after(&changes, images).await {
                    Some(remaining) => with_access(done(Some(&remaining)), &remaining),
                    None => done(None),
                },
                Submitted::Queued => text("frame.queued").to_owned(),
            };
        Ok(with_count(
            with_count(message, "script.located", found.len()),
            "gallery.maybe_located",
            unknown.len(),
        ))
    }
}

/// The end of the connection of a request. A program that ends after an answer waits for it.
#[derive(Clone, Default)]
pub(crate) struct Closed(pub(crate) CancellationToken);

impl Closed {
    /// An answer that closes its connection once it is sent.
    pub(crate) fn after(answer: impl IntoResponse) -> Response {
        ([(CONNECTION, "close")], answer).into_response()
    }

    /// Waits until such an answer is sent, or the browser is gone.
    pub(crate) async fn wait(&self) {
        self.0.cancelled().await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;
    use veil_env::network::Pipes;
    use veil_user::{Home, OnProgress, StoredSession};

    use super::*;
    use crate::session::{address::PageAddress, key::PageKey};

    #[tokio::test]
    async fn after_a_change_without_an_answer_pages_ask_again_whether_it_was_made() {
        let client = Client::new(Arc::new(Pipes::default()), vec!["n1".to_owned()], 1).unwrap();
        let session = StoredSession { token: client.draw_token(), expires_ms: 0 };
        let (home, on_progress) = (Home::new("."), OnProgress::new(drop));
        let user = "anna".parse().unwrap();
        let me = LoggedIn { user, home, client, session, timeout: BRIEF, on_progress };
        let place = PageAddress { port: 1, key: PageKey::draw() };
        let (news, asked) = (News::default(), Instant::now());
        let app = App::new(me, Arc::new(Access::to(&place)), news.clone(), None);
        let lost = app.change(|_| async { Err(Problem::bad("nobody has answered")) }).await;
        assert!(lost.is_err() && news.is_outdated(asked));
    }
}
