//! Remembers the cluster's latest answers about images.
//!
//! An open page is drawn again whenever something has happened, and every few seconds anyway. Each image needs its own
//! request, so a page with many images reuses the answers for a while. They are dropped when the user, or the peer by
//! the user's rules, changes something, or when the user opens a page.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;
use veil_client::ClientError;
use veil_types::ImageId;
use veil_user::{LoggedIn, Sharing};

use crate::news::News;

/// The number of images, beginning with the newest, about which a page asks the cluster. Each needs one or two
/// requests.
pub const NEWEST: usize = 300;
/// How long an answer is reused. The peer is not informed about views of others, or about what the user does in a
/// terminal.
const KEPT: Duration = Duration::from_secs(50);

/// Answers, each with the time when it was asked for.
type Answers = BTreeMap<ImageId, (Instant, Arc<Sharing>)>;

/// The latest answers. Clones share them.
#[derive(Clone)]
pub struct Remembered {
    news: News,
    answers: Arc<Mutex<Answers>>,
}

impl Remembered {
    pub fn new(news: News) -> Self {
        Self { news, answers: Arc::default() }
    }

    /// The cluster's descriptions of images, without those that were just withdrawn.
    pub async fn images(
        &self,
        me: &LoggedIn,
        images: &[ImageId],
    ) -> Result<BTreeMap<ImageId, Arc<Sharing>>, ClientError> {
        self.answers.lock().retain(|_, (asked, _)| self.holds(*asked));
        let known = |image: &ImageId| Some((*image, self.answers.lock().get(image)?.1.clone()));
        let mut found: BTreeMap<_, _> = images.iter().filter_map(known).collect();
        let missing: Vec<ImageId> =
            images.iter().copied().filter(|image| !found.contains_key(image)).collect();
        let asked = Instant::now();
        for answer in me.sharing(&missing).await?.into_iter().map(Arc::new) {
            found.insert(answer.details.image, answer.clone());
            self.keep(asked, answer);
        }
        Ok(found)
    }

    fn keep(&self, asked: Instant, answer: Arc<Sharing>) {
        self.answers.lock().insert(answer.details.image, (asked, answer));
    }

    /// Whether an answer to a request from this time can still be used.
    fn holds(&self, asked: Instant) -> bool {
        asked.elapsed() < KEPT && !self.news.is_outdated(asked)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;
    use veil_client::Client;
    use veil_directory::ImageDetails;
    use veil_env::network::Pipes;
    use veil_peer::{Event, Subject};
    use veil_types::Media;
    use veil_user::{Home, OnProgress, StoredSession};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_cluster_is_asked_again_after_a_while_or_a_change_but_not_whenever_a_page_is_drawn() {
        let (news, user) = (News::default(), "anna".parse().unwrap());
        // The cluster does not answer, so every answer here is a remembered one.
        let client = Client::new(Arc::new(Pipes::default()), vec!["n1".to_owned()], 1).unwrap();
        let session = StoredSession { token: client.draw_token(), expires_ms: 0 };
        let (home, on_progress) = (Home::new("."), OnProgress::new(drop));
        let me = LoggedIn { user, home, client, session, timeout: Duration::from_millis(10), on_progress };
        let (remembered, image, owner) = (Remembered::new(news.clone()), ImageId(1), me.user.clone());
        let details = ImageDetails {
            image,
            owner: owner.clone(),
            title: String::new(),
            description: String::new(),
            media: Media::Png,
            length: 1,
            revision: 1,
            grants: Vec::new(),
            group_grants: Vec::new(),
        };
        let answer = Arc::new(Sharing { details, views: Vec::new() });
        assert!(remembered.images(&me, &[image]).await.is_err());

        let asked = Instant::now();
        remembered.keep(asked, answer.clone());
        news.note(&Event::ClusterBack);
        assert!(remembered.images(&me, &[image]).await.is_ok(), "no permission has changed");
        let subject = Subject { image, title: String::new(), owner };
        news.note(&Event::Answered { subject, user: "ben".parse().unwrap(), views: 1 });
        assert!(remembered.images(&me, &[image]).await.is_err());
        // An answer from before the change can arrive after it.
        remembered.keep(asked, answer.clone());
        assert!(remembered.images(&me, &[image]).await.is_err());

        sleep(KEPT).await;
        remembered.keep(Instant::now(), answer);
        assert!(remembered.images(&me, &[image]).await.is_ok());
        sleep(KEPT).await;
        assert!(remembered.images(&me, &[image]).await.is_err());
    }
}
