//! Watches a user's inbox: images are fetched as soon as they are granted, and permissions in files are kept up to date.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};
use veil_client::{Client, ClientError};
use veil_directory::{InboxPage, Listing, Notice, Refusal};
use veil_env::{os_error::with_causes, system_clock};
use veil_types::{GroupName, ImageId, RequestId, UserName};
use veil_wire::client::rendezvous::Obstacle;

use super::{accept::Granted, arrivals::Arrivals, suspicion::Suspicion};
use crate::{
    Accept, Event, OnEvent, PeerError,
    event::Subject,
    listed::{images_of_group, images_of_strangers, members_of},
    live_library::{LiveLibrary, off_thread},
    sharing::answers::Answers,
};

/// How long it may take until the file of an own image is in the library, milliseconds.
const SEALING_MS: u64 = 60_000;

/// Watches a user's inbox.
pub struct Watch {
    client: Client,
    user: UserName,
    accept: Accept,
    live_library: LiveLibrary,
    arrivals: Arc<Arrivals>,
    answers: Arc<Answers>,
    on_event: OnEvent,
    /// The user's groups whose members are recorded already.
    groups: Mutex<BTreeSet<GroupName>>,
    /// The views left of others' images, as last listed.
    listed: Mutex<BTreeMap<ImageId, Option<u32>>>,
    /// The own images that the user knows are not here. `None` before the first list.
    missing: Mutex<Option<BTreeSet<ImageId>>>,
    suspicion: Suspicion,
    tasks: Mutex<JoinSet<()>>,
}

/// Ends all tasks when nobody watches the inbox any more.
struct Watching<'a>(&'a Watch);

impl Drop for Watching<'_> {
    fn drop(&mut self) {
        self.0.tasks.lock().abort_all();
    }
}

impl Watch {
    pub fn new(
        (client, user): (Client, UserName),
        accept: Accept,
        live_library: LiveLibrary,
        arrivals: Arc<Arrivals>,
        answers: Arc<Answers>,
        on_event: OnEvent,
    ) -> Arc<Self> {
        let (groups, listed, missing, suspicion, tasks) = Default::default();
        Arc::new(Self {
            client,
            user,
            accept,
            live_library,
            arrivals,
            answers,
            on_event,
            groups,
            listed,
            missing,
            suspicion,
            tasks,
        })
    }

    /// Watches the inbox until the user is logged out.
    pub async fn run(self: Arc<Self>) -> PeerError {
        let _watching = Watching(&self);
        let mut away = false;
        // Existing notices are skipped. Missing images are found in the list of images.
        let mut last = None;
        loop {
            let Err(error) = self.follow(&mut last, &mut away).await;
            if matches!(error, ClientError::Refused(Refusal::NoSession)) {
                return PeerError::LoggedOut { user: self.user.clone() };
            }
            if !away {
                self.on_event.call(Event::ClusterAway { reason: with_causes(&error) });
            }
            away = true;
            sleep(Duration::from_secs(1)).await;
        }
    }

    async fn follow(
        self: &Arc<Self>,
        last: &mut Option<u64>,
        away: &mut bool,
    ) -> Result<Infallible, ClientError> {
        let begun = self.last_notice(*last).await?;
        if std::mem::take(away) {
            self.on_event.call(Event::ClusterBack);
        }
        self.answers.wake();
        // After an outage, nothing is known about the files, and attempts that have failed may succeed.
        self.listed.lock().clear();
        self.arrivals.hurry_all();
        let took = self.reconcile().await?;
        *last = begun;
        tokio::select! {
            failed = self.follow_news(last) => failed,
            failed = self.keep_reconciling(took) => failed,
            never = self.suspicion.watch_clock() => match never {},
        }
    }

    async fn follow_news(self: &Arc<Self>, last: &mut Option<u64>) -> Result<Infallible, ClientError> {
        let mut dropped = 0;
        loop {
            let page = self.client.await_news(*last).await?;
            *last = page.notices.last().map(|(number, _)| *number).or(*last);
            // More notices may come and be acknowledged before the next request. And no notice says which images a joined
            // group already has, or that there is space again.
            if !page.notices.is_empty() || page.dropped != dropped || self.arrivals.is_time_again() {
                self.suspicion.raise();
            }
            dropped = page.dropped;
            let has_joined =
                page.notices.iter().any(|(_, posted)| matches!(posted.notice, Notice::Joined { .. }));
            self.take_in(page);
            if has_joined {
                self.reconcile().await?;
            }
        }
    }

    async fn keep_reconciling(self: &Arc<Self>, mut took: Duration) -> Result<Infallible, ClientError> {
        loop {
            self.suspicion.due(took).await;
            self.answers.wake();
            took = self.reconcile().await?;
        }
    }

    /// Makes the library agree with the directory. Returns how long the comparison took.
    async fn reconcile(self: &Arc<Self>) -> Result<Duration, ClientError> {
        let began = Instant::now();
        let outdated = self.catch_up().await?;
        self.spawn(self.clone().refresh(outdated));
        let arrivals = self.arrivals.clone();
        self.spawn(async move { arrivals.discard_refused().await });
        Ok(began.elapsed())
    }

    /// The number of the last notice that is in the inbox now.
    async fn last_notice(&self, mut last: Option<u64>) -> Result<Option<u64>, ClientError> {
        loop {
            let page = self.client.inbox(self.user.clone(), last).await?;
            match page.notices.last() {
                Some((number, _)) => last = Some(*number),
                None => return Ok(last),
            }
        }
    }

    /// Fetches all images that the user may view and that are not here yet. Returns the images of others that are here, and
    /// whose permissions may have changed since the last list.
    async fn catch_up(self: &Arc<Self>) -> Result<Vec<ImageId>, ClientError> {
        self.note_members().await?;
        let strangers = images_of_strangers(&self.client, &self.user).await?;
        let mut for_groups = BTreeMap::new();
        if let Accept::Only { groups, .. } = &self.accept {
            for group in groups {
                let images = images_of_group(&self.client, &self.user, group).await?;
                for_groups.extend(images.into_iter().map(|image| (image, group)));
            }
        }
        let deleted = self.live_library.deleted().await.unwrap_or_else(|error| {
            veil_env::warn!("images that were deleted may be fetched again: {}", with_causes(&error));
            BTreeSet::new()
        });
        let (here, mut outdated) = (self.live_library.images(), Vec::new());
        let lines = self.client.whole_list(self.user.clone()).await?;
        self.arrivals.forget_all_but(&lines.iter().map(|line| line.image).collect());
        self.tell_missing(&lines, &here);
        let listed: BTreeMap<_, _> = lines.iter().map(|line| (line.image, line.views_left)).collect();
        let before = std::mem::replace(&mut *self.listed.lock(), listed.clone());
        // What was revoked may not be listed at all.
        outdated.extend(before.keys().filter(|image| here.contains(image) && !listed.contains_key(image)));
        let thumbnails = self.live_library.library().fetched_thumbnails();
        let is_viewable = move |image| listed.get(&image).is_some_and(|left| *left != Some(0));
        drop(off_thread(move || thumbnails.keep_only(is_viewable)).await);
        for line in lines {
            // Strangers come last. So they are strangers even if a group may view other images of theirs.
            let known = !strangers.contains_key(&line.image);
            self.arrivals.note(&line.owner, known);
            if line.owner == self.user {
                continue;
            }
            if here.contains(&line.image) {
                outdated.extend((before.get(&line.image) != Some(&line.views_left)).then_some(line.image));
                continue;
            }
            if line.views_left == Some(0)
                || deleted.contains(&line.image)
                || self.arrivals.is_awaited(line.image)
            {
                continue;
            }
            let group = for_groups.get(&line.image).copied();
            let subject = Subject { image: line.image, title: line.title, owner: line.owner.clone() };
            self.consider(subject, Granted { owner: &line.owner, group, known });
        }
        Ok(outdated)
    }

    /// Reports own images that are not in the library, because otherwise the user would not learn why viewers do not get them.
    fn tell_missing(&self, lines: &[Listing], here: &BTreeSet<ImageId>) {
        let (mut told, now_ms) = (self.missing.lock(), system_clock()());
        let is_due = |image: &ImageId| {
            told.as_ref()
                .is_none_or(|told| told.contains(image) || RequestId(image.0).unix_ms() + SEALING_MS < now_ms)
        };
        let own = lines.iter().filter(|line| line.owner == self.user).map(|line| line.image);
        let missing: BTreeSet<ImageId> = own.filter(|image| !here.contains(image)).filter(is_due).collect();
        if told.as_ref().map_or(!missing.is_empty(), |told| !missing.is_subset(told)) {
            let library = self.live_library.library().folder().to_owned();
            self.on_event.call(Event::NotHere { images: missing.len(), library });
        }
        *told = Some(missing);
    }

    /// Records whom the user knows from groups. The list leaves out images of which a group has used up the views.
    ///
    /// Asks for the members of each group only once, because all peers catch up at the same time after an outage.
    async fn note_members(&self) -> Result<(), ClientError> {
        let groups = self.client.groups_of(self.user.clone()).await?;
        let groups: BTreeSet<GroupName> = groups.into_iter().map(|(group, _)| group).collect();
        let noted = self.groups.lock().clone();
        let new = groups.difference(&noted).collect();
        let members = members_of(&self.client, &self.user, new).await?;
        members.into_values().flatten().for_each(|member| self.arrivals.note(&member, true));
        *self.groups.lock() = groups;
        Ok(())
    }

    fn take_in(self: &Arc<Self>, page: InboxPage) {
        let InboxPage { notices, mut titles, .. } = page;
        for (_, posted) in notices {
            let Some(image) = posted.notice.image() else { continue };
            if matches!(posted.notice, Notice::Requested { .. }) {
                self.answers.wake();
                continue;
            }
            if self.live_library.find(image).is_some() {
                self.spawn(self.clone().refresh(vec![image]));
                continue;
            }
            let Some(granted) = Granted::in_notice(&posted.notice, posted.known) else {
                self.arrivals.forget(image);
                continue;
            };
            self.arrivals.note(granted.owner, posted.known);
            let title = titles.remove(&image).unwrap_or_default();
            self.consider(Subject { image, title, owner: granted.owner.clone() }, granted);
        }
    }

    /// Begins to fetch an image, if it is accepted and there is room for it.
    fn consider(self: &Arc<Self>, subject: Subject, granted: Granted<'_>) {
        let is_accepted = self.accept.accepts(granted);
        if is_accepted && self.arrivals.hurry(subject.image) {
            return;
        }
        if is_accepted && let Ok(room) = self.arrivals.room_for(&subject.owner) {
            let watch = self.clone();
            self.spawn(async move {
                let _room = room;
                watch.arrivals.fetch(subject).await;
            });
        } else if self.arrivals.leave_out(subject.image) {
            self.arrivals
                .obstacles
                .set(&subject, if is_accepted { Obstacle::Quota } else { Obstacle::NotAccepted });
            self.on_event.call(Event::NotAccepted { subject });
        }
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
    }

    /// Writes the current permissions into the user's copies of images, one after the other.
    async fn refresh(self: Arc<Self>, images: Vec<ImageId>) {
        for image in images {
            self.arrivals.refresh(image).await;
        }
    }
}

#[cfg(test)]
mod tests;
