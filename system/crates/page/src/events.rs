//! Informs an open page, by server-sent events, about changes, the progress of transfers, and new notices.

use std::{collections::BTreeMap, convert::Infallible, sync::Arc, time::Duration};

use axum::{
    extract::State,
    response::sse::{Event, Sse},
};
use futures_util::stream::{Stream, unfold};
use tokio::{
    sync::broadcast::{Receiver, error::RecvError},
    time::{Instant, sleep, timeout, timeout_at},
};
use veil_client::Client;
use veil_directory::{InboxPage, Posted};
use veil_types::{ImageId, UserName};
use veil_user::group_notices;

use crate::{
    app::App,
    news::{News, PageEvent},
    views::inbox,
};

/// After this time without news, a page updates itself, because nobody informs the peer about views of others, who is
/// online, and the state of the nodes.
const SILENCE: Duration = Duration::from_secs(10);
/// The pause after the cluster did not answer.
const RETRY: Duration = Duration::from_secs(1);

/// The desktop is notified once no notice has come for this long, so that an album makes one notification.
const QUIET: Duration = Duration::from_secs(2);

/// The sources of events for one open page.
struct Following {
    told: Receiver<PageEvent>,
    client: Client,
    user: UserName,
    known: Known,
    news: News,
    /// When the page next updates itself.
    looks: Instant,
}

/// The notices that the page can know of.
#[derive(Default)]
struct Known {
    /// The number of the last one.
    last: Option<u64>,
    /// Whether it was the last one in the inbox. Then all later ones are new.
    all: bool,
    /// Those of which the desktop was not notified yet, and the titles of their images.
    new: (Vec<(u64, Posted)>, BTreeMap<ImageId, String>),
}

pub async fn events(State(app): State<Arc<App>>) -> Sse<impl Stream<Item = Result<Event, Infallible>>> {
    let (told, news) = (app.news.listen(), app.news.clone());
    let (client, user) = (app.client(), app.user().clone());
    let looks = Instant::now() + SILENCE;
    let following = Following { told, client, user, known: Known::default(), news, looks };
    Sse::new(unfold(following, |mut following: Following| async move {
        let event = match following.next().await {
            PageEvent::Change => Event::default().event("change").data("-"),
            PageEvent::Progress(sentence) => Event::default().event("progress").data(sentence),
            PageEvent::Notices(sentence) => Event::default().event("notices").data(sentence),
            PageEvent::Nothing => Event::default().event("silence").data("-"),
        };
        Some((Ok::<_, Infallible>(event), following))
    }))
}

impl Following {
    async fn next(&mut self) -> PageEvent {
        let told = timeout_at(self.looks, self.hear()).await.unwrap_or(PageEvent::Nothing);
        // Progress does not make a page update itself, and a transfer may take hours. So it must not delay the next
        // update.
        if !matches!(told, PageEvent::Progress(_)) {
            self.looks = Instant::now() + SILENCE;
        }
        told
    }

    async fn hear(&mut self) -> PageEvent {
        let Self { told, client, user, known, news, .. } = self;
        if let Some(me) = news.login() {
            // A restored inbox counts from an earlier number.
            if me.client.session() != client.session() {
                *known = Known::default();
            }
            *client = me.client;
        }
        tokio::select! {
            told = told.recv() => match told {
                Ok(told) => told,
                // Some were missed, or the peer ends.
                Err(RecvError::Lagged(_) | RecvError::Closed) => PageEvent::Change,
            },
            told = notices(client, user, known, news) => told,
        }
    }
}

/// Waits for notices in the inbox.
async fn notices(client: &Client, user: &UserName, known: &mut Known, news: &News) -> PageEvent {
    loop {
        if news.is_away() {
            sleep(RETRY).await;
            continue;
        }
        let found = match known.all {
            true if known.new.0.is_empty() => client.await_news(known.last).await,
            true => match timeout(QUIET, client.await_news(known.last).into_future()).await {
                Ok(found) => found,
                Err(_) => {
                    let (notices, titles) = std::mem::take(&mut known.new);
                    let groups = group_notices(&notices, &titles);
                    let sentences: Vec<_> =
                        groups.iter().map(|group| inbox::sentence(group, &titles)).collect();
                    return PageEvent::Notices(sentences.join("\n"));
                }
            },
            false => client.inbox(user.clone(), known.last).await,
        };
        let Ok(InboxPage { notices, titles, .. }) = found else {
            sleep(RETRY).await;
            continue;
        };
        let were_known = known.all;
        match notices.last() {
            Some((number, _)) => known.last = Some(*number),
            None => known.all = true,
        }
        match (were_known, notices.is_empty()) {
            (true, false) => {
                known.new.0.extend(notices);
                known.new.1.extend(titles);
                return PageEvent::Change;
            }
            // Some may have come after the page was drawn.
            (false, true) if known.last.is_some() => return PageEvent::Change,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use veil_env::network::Pipes;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_page_hears_when_there_is_no_news() {
        let (news, user) = (News::default(), "anna".parse().unwrap());
        // Its cluster does not answer.
        let client = Client::new(Arc::new(Pipes::default()), vec!["n1".to_owned()], 1).unwrap();
        let (told, looks) = (news.listen(), Instant::now() + SILENCE);
        let mut following =
            Following { told, client, user, known: Known::default(), news: news.clone(), looks };
        assert_eq!(following.next().await, PageEvent::Nothing);
        news.tell(PageEvent::Change);
        assert_eq!(following.next().await, PageEvent::Change);
        // Progress does not count as news.
        let heard = Instant::now();
        sleep(SILENCE / 2).await;
        let progress = PageEvent::Progress("50 %".to_owned());
        news.tell(progress.clone());
        assert_eq!(following.next().await, progress);
        assert_eq!(following.next().await, PageEvent::Nothing);
        assert!(heard.elapsed() < SILENCE * 3 / 2, "{:?}", heard.elapsed());
    }
}
