//! The loop that makes a library agree with the directory, for the user as owner, viewer and keeper.
//!
//! [`observe`] reports what the peer should have, [`plan`] compares that with what it has, and this module acts on the
//! difference. Slow actions run beside the loop.

pub(crate) mod deletions;
mod inventory;
mod observe;
mod plan;
mod scrub;
mod survey;
mod suspicion;

use std::{convert::Infallible, time::Duration};

use parking_lot::Mutex;
use tokio::{
    sync::{Notify, mpsc, watch},
    task::JoinSet,
    time::{Instant, sleep, sleep_until, timeout},
};
use veil_env::{os_error::with_causes, system_clock};
use veil_user::UserError;
use veil_wire::client::{Leadership, rendezvous::Obstacle};

use self::{
    observe::Observer,
    plan::{Action, Files, Observation, Planner},
    suspicion::Suspicion,
};
pub use self::{
    plan::Returning,
    survey::{Policy, Surveyor},
};
use crate::{
    Accept, Event, OnEvent, Subject,
    live_library::{off_thread, rested},
    sharing::{answers::Answers, outbox::keep_delivering},
};

/// How often the journal is compared with the cluster although the user's images are the same.
const CHECK_JOURNAL: Duration = Duration::from_secs(900);
/// The shortest pause between two such comparisons.
const RETRY: Duration = Duration::from_secs(2);

/// Reconciles during one session.
pub struct Reconciler<'a> {
    surveyor: Surveyor,
    answers: Answers,
    on_event: OnEvent,
    on_returning: &'a (dyn Fn(Returning) + Send + Sync),
    suspicion: Suspicion,
    journal_due: Notify,
    /// Notified when a keeper or another device reports other copies.
    pub copies_changed: Notify,
    leadership: Mutex<watch::Receiver<Leadership>>,
}

impl<'a> Reconciler<'a> {
    pub fn new(
        surveyor: Surveyor,
        on_event: OnEvent,
        on_returning: &'a (dyn Fn(Returning) + Send + Sync),
    ) -> Self {
        Self {
            answers: Answers::new(&surveyor.me, on_event.clone()),
            leadership: Mutex::new(surveyor.me.client.leadership()),
            suspicion: Suspicion::default(),
            journal_due: Notify::new(),
            copies_changed: Notify::new(),
            surveyor,
            on_event,
            on_returning,
        }
    }

    /// Returns when the session has ended.
    pub async fn run(&self) {
        tokio::select! {
            () = self.reconcile() => {}
            never = self.update_directory() => match never {},
            never = inventory::keep_reporting(&self.surveyor, &self.suspicion) => match never {},
        }
    }

    /// Whether the cluster has lost or changed its leader since the session was last known to be valid.
    pub fn saw_outage(&self) -> bool {
        self.leadership.lock().has_changed().unwrap_or(true)
    }

    async fn reconcile(&self) {
        let Self { surveyor, suspicion, answers, on_event, leadership, .. } = self;
        let (observations, mut observed) = mpsc::channel(1);
        let observer = Observer { surveyor, suspicion, answers, on_event, leadership, observations };
        let mut planner = Planner::new(surveyor.policy.accept != Accept::Nobody);
        let mut changes = surveyor.library.changes();
        // Dropped together with this future.
        let mut tasks = JoinSet::new();
        let steps = async {
            let mut next_look = Instant::now();
            loop {
                let changed = async {
                    sleep_until(next_look).await;
                    changes.changed().await
                };
                let observation = tokio::select! {
                    Some(observation) = observed.recv() => observation,
                    _ = changed => Observation::LibraryChanged,
                };
                let (begun, is_change) = (Instant::now(), matches!(observation, Observation::LibraryChanged));
                self.step(&mut planner, observation, &mut tasks).await;
                if is_change {
                    next_look = rested(begun);
                }
            }
        };
        tokio::select! {
            () = observer.run() => {}
            () = steps => {}
            never = observer.follow_copies(&self.copies_changed) => match never {},
        }
    }

    async fn step(&self, planner: &mut Planner, observation: Observation, tasks: &mut JoinSet<()>) {
        let library = &self.surveyor.library;
        let mut files = Files::default();
        // This reads folders, and only these two need it.
        if matches!(observation, Observation::Survey(_) | Observation::Offered(_)) {
            match library.deleted().await {
                Ok(deleted) => files.discarded = deleted,
                Err(error) => tracing::warn!("deleted images may be fetched again: {}", with_causes(&error)),
            }
        }
        files.here = library.images();
        while tasks.try_join_next().is_some() {}
        let actions = planner.step(observation, files, system_clock()());
        for action in actions {
            self.act(action, tasks).await;
        }
    }

    async fn act(&self, action: Action, tasks: &mut JoinSet<()>) {
        let library = self.surveyor.library.library();
        let arrivals = self.surveyor.arrivals.clone();
        match action {
            Action::Fetch(subject) if arrivals.is_awaited(subject.image) => {}
            Action::Fetch(subject) => match arrivals.room_for(&subject.owner) {
                Ok(room) => {
                    tasks.spawn(async move {
                        let _room = room;
                        arrivals.fetch(subject).await;
                    });
                }
                Err(_) => self.decline(subject, Obstacle::Quota),
            },
            Action::Retry(image) => _ = arrivals.hurry(image),
            Action::RetryAll => arrivals.hurry_all(),
            Action::Decline(subject) => self.decline(subject, Obstacle::NotAccepted),
            Action::Forget(image) => arrivals.forget(image),
            Action::Refresh(images) => {
                tasks.spawn(async move {
                    for image in images {
                        arrivals.refresh(image).await;
                    }
                });
            }
            Action::Prune { wanted, viewable } => {
                arrivals.forget_all_but(&wanted);
                let thumbnails = library.fetched_thumbnails();
                drop(off_thread(move || thumbnails.keep_only(|image| viewable.contains(&image))).await);
                tasks.spawn(async move { arrivals.discard_refused().await });
            }
            Action::CheckJournal => self.journal_due.notify_one(),
            Action::Survey => self.suspicion.raise(),
            Action::ReportMissing(images) => {
                self.on_event.call(Event::NotHere { images, library: library.folder().to_owned() });
            }
            Action::ReportReturning(progress) => (self.on_returning)(progress),
        }
    }

    fn decline(&self, subject: Subject, obstacle: Obstacle) {
        let arrivals = &self.surveyor.arrivals;
        if !arrivals.is_awaited(subject.image) && arrivals.leave_out(subject.image) {
            arrivals.obstacles.set(&subject, obstacle);
            self.on_event.call(Event::NotAccepted { subject });
        }
    }

    /// Gives the directory what it lacks from this device: first what a restore has lost, then newer changes.
    async fn update_directory(&self) -> Infallible {
        while matches!(self.catch_up().await, Err(UserError::Client(error)) if error.is_unanswered()) {
            sleep(RETRY).await;
        }
        tokio::select! {
            never = self.keep_journal() => never,
            never = keep_delivering(self.surveyor.me.queue(), &self.on_event) => never,
            never = self.answers.run() => never,
        }
    }

    async fn catch_up(&self) -> Result<(), UserError> {
        for line in self.surveyor.me.catch_up().await? {
            tracing::warn!("{line}");
            self.suspicion.raise();
        }
        Ok(())
    }

    /// Keeps the receipts for the next restore, and deletes again what another device has registered after the last one.
    async fn keep_journal(&self) -> Infallible {
        let me = &self.surveyor.me;
        loop {
            let _ = timeout(CHECK_JOURNAL, self.journal_due.notified()).await;
            let checked = async {
                self.catch_up().await?;
                me.refresh_receipts().await
            };
            if let Err(error) = checked.await {
                tracing::debug!("the journal is not compared with the cluster: {}", with_causes(&error));
                if matches!(error, UserError::Client(_)) || me.journal().is_check_due() {
                    self.journal_due.notify_one();
                }
            }
            sleep(RETRY).await;
        }
    }
}

#[cfg(test)]
mod tests;
