//! Watches the cluster for the loop: it surveys the directory, and follows the signs that something has changed.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    mem::{replace, take},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::{Notify, mpsc, watch},
    time::{Instant, sleep, sleep_until, timeout},
};
use veil_client::ClientError;
use veil_directory::{InboxPage, Notice, Refusal};
use veil_env::os_error::with_causes;
use veil_types::{ImageId, UserName};
use veil_user::UserError;
use veil_wire::client::{Leadership, OnlinePeer};

use super::{
    plan::{Observation, Role},
    survey::{Surveyor, entry},
    suspicion::Suspicion,
};
use crate::{
    Accept, Event, OnEvent, Subject,
    live_library::rested,
    receiving::{accept::Granted, awaited::LONGEST_PAUSE},
    sharing::answers::Answers,
};

/// The pause after the cluster did not answer.
const RETRY: Duration = Duration::from_secs(1);
/// How often a keeper reads the end of each owner's list. Keepers get no notices.
const POLL_KEPT: Duration = Duration::from_secs(2);
/// How many images that end has. An image whose sealing took long comes later than others with higher ids.
const TAIL: usize = 32;
/// How often the cluster is asked what the user's other devices offer.
const POLL_DEVICES: Duration = Duration::from_secs(10);

/// The end of an owner's list.
#[derive(Default)]
struct Tail {
    after: Option<ImageId>,
    images: BTreeSet<ImageId>,
}

/// Sends observations to the loop.
pub struct Observer<'a> {
    pub surveyor: &'a Surveyor,
    pub suspicion: &'a Suspicion,
    pub answers: &'a Answers,
    pub on_event: &'a OnEvent,
    /// Marked as seen whenever the session is known to be valid.
    pub leadership: &'a Mutex<watch::Receiver<Leadership>>,
    pub observations: mpsc::Sender<Observation>,
}

impl Observer<'_> {
    /// Returns when the session has ended.
    pub async fn run(&self) {
        let mut is_away = false;
        loop {
            let Err(error) = self.follow(&mut is_away).await;
            if error == ClientError::Refused(Refusal::NoSession) {
                return;
            }
            if !replace(&mut is_away, true) {
                self.on_event.call(Event::ClusterAway { reason: with_causes(&error) });
            }
            sleep(RETRY).await;
        }
    }

    async fn send(&self, observation: Observation) {
        // The loop outlives the observer.
        let _ = self.observations.send(observation).await;
    }

    async fn follow(&self, is_away: &mut bool) -> Result<Infallible, ClientError> {
        // The survey covers the notices that are there already.
        let last = self.last_notice().await?;
        if take(is_away) {
            self.on_event.call(Event::ClusterBack);
        }
        self.send(Observation::Connected).await;
        let took = self.survey().await?;
        tokio::select! {
            failed = self.keep_surveying(took) => failed,
            failed = self.follow_notices(last) => failed,
            failed = self.follow_kept() => failed,
            failed = self.follow_devices() => failed,
            never = self.suspicion.watch_clock() => match never {},
        }
    }

    /// Returns how long it took.
    async fn survey(&self) -> Result<Duration, ClientError> {
        let began = Instant::now();
        self.answers.wake();
        let survey = self.surveyor.survey().await?;
        self.send(Observation::Survey(survey)).await;
        Ok(began.elapsed())
    }

    async fn keep_surveying(&self, mut took: Duration) -> Result<Infallible, ClientError> {
        loop {
            self.suspicion.due(took).await;
            took = self.survey().await?;
        }
    }

    async fn last_notice(&self) -> Result<Option<u64>, ClientError> {
        let me = &self.surveyor.me;
        let mut last = None;
        while let Some((number, _)) = me.client.inbox(me.user.clone(), last).await?.notices.last() {
            last = Some(*number);
        }
        Ok(last)
    }

    async fn follow_notices(&self, mut last: Option<u64>) -> Result<Infallible, ClientError> {
        let Surveyor { me, arrivals, .. } = self.surveyor;
        let mut dropped_before = 0;
        loop {
            self.leadership.lock().mark_unchanged();
            let InboxPage { notices, titles, dropped } = me.client.await_news(last).await?;
            // More notices may come and be acknowledged before the next request. And none says that there is space again.
            if replace(&mut dropped_before, dropped) != dropped
                || !notices.is_empty()
                || arrivals.is_time_again()
            {
                self.suspicion.raise();
            }
            let mut changed = Vec::new();
            let mut has_joined = false;
            for (number, posted) in notices {
                last = Some(number);
                has_joined |= matches!(posted.notice, Notice::Joined { .. });
                if matches!(posted.notice, Notice::Requested { .. }) {
                    self.answers.wake();
                } else if let Some(image) = posted.notice.image() {
                    let granted = Granted::in_notice(&posted.notice, posted.known).map(|granted| {
                        arrivals.note(granted.owner, posted.known);
                        let title = titles.get(&image).cloned().unwrap_or_default();
                        let role = Role::Viewer { is_accepted: self.surveyor.accepts(granted) };
                        (Subject { image, title, owner: granted.owner.clone() }, role)
                    });
                    changed.push((image, granted));
                }
            }
            self.send(Observation::Notices(changed)).await;
            // No notice says which images a group already has.
            if has_joined {
                self.survey().await?;
            }
        }
    }

    async fn follow_kept(&self) -> Result<Infallible, ClientError> {
        let mut tails = BTreeMap::<UserName, Tail>::new();
        loop {
            let owners = self.surveyor.kept_owners().await?;
            // The survey tells a former owner that the copies here no longer count.
            if tails.extract_if(.., |owner, _| !owners.contains(owner)).count() > 0 {
                self.suspicion.raise();
            }
            for owner in owners {
                let tail = tails.entry(owner.clone()).or_default();
                let mut lines = self.surveyor.kept(&owner, tail.after).await?;
                let listed: BTreeSet<_> = lines.iter().map(|line| line.image).collect();
                if listed == tail.images {
                    continue;
                }
                self.suspicion.raise();
                self.surveyor.deletions.lock().await.record(&self.surveyor.me, &listed, false).await?;
                let mut newest = lines.split_off(lines.len().saturating_sub(TAIL));
                tail.after = lines.last().map(|line| line.image).or(tail.after);
                let before = replace(&mut tail.images, newest.iter().map(|line| line.image).collect());
                newest.retain(|line| !before.contains(&line.image));
                let new = newest.into_iter().map(|line| entry(line, Role::Keeper)).collect();
                self.send(Observation::Offered(new)).await;
            }
            sleep(POLL_KEPT).await;
        }
    }

    /// Follows what keepers and other devices report of the user's images, after each `hint` and ever more rarely.
    pub async fn follow_copies(&self, hint: &Notify) -> Infallible {
        let (mut pause, mut offered, mut told) = (RETRY, BTreeSet::new(), Vec::new());
        loop {
            let _ = timeout(pause, hint.notified()).await;
            pause = LONGEST_PAUSE.min(2 * pause);
            let begun = Instant::now();
            if let Err(error) = Box::pin(self.read_copies(&mut offered, &mut told)).await {
                tracing::debug!("cannot look for second copies: {}", with_causes(&error));
                pause = POLL_DEVICES;
            }
            sleep_until(rested(begun)).await;
        }
    }

    /// Passes on the images that are missing here and held elsewhere, unless they were `offered` before.
    async fn read_copies(
        &self,
        offered: &mut BTreeSet<ImageId>,
        told: &mut Vec<String>,
    ) -> Result<(), UserError> {
        let Surveyor { me, library, listed, .. } = self.surveyor;
        // A keeper who has stopped keeping reports no copy of an undeleted image, but serves it.
        let (usage, _) = me.client.usage(me.user.clone()).timeout(me.timeout).await?;
        if listed.borrow().get(&me.user).is_some_and(|own| own.len() < usage.images as usize) {
            self.suspicion.raise();
        }
        let lines = me.recover_from_keepers().await?;
        lines.iter().filter(|line| !told.contains(line)).for_each(|line| tracing::warn!("{line}"));
        *told = lines;
        let copies = me.look_for_copies().await?;
        let held =
            copies.keepers.into_values().chain(copies.devices.into_values()).flat_map(|seen| seen.images);
        let missing = &BTreeSet::from_iter(held) - &library.images();
        offered.retain(|image| missing.contains(image));
        if missing.len() > offered.len() {
            let mut own = me.own_images().await?;
            own.retain(|line| missing.contains(&line.image) && offered.insert(line.image));
            self.send(Observation::Offered(
                own.into_iter().rev().map(|line| entry(line, Role::Owner)).collect(),
            ))
            .await;
        }
        Ok(())
    }

    async fn follow_devices(&self) -> Result<Infallible, ClientError> {
        let Surveyor { me, policy, .. } = self.surveyor;
        if policy.accept == Accept::Nobody {
            return std::future::pending().await;
        }
        let mut before: Vec<OnlinePeer> = Vec::new();
        loop {
            let (mut devices, _) = me.client.locate(me.user.clone()).await?;
            devices.retain(|device| device.session != me.session.token.id());
            if !devices.is_empty() && devices != before {
                self.suspicion.raise();
                let offered: BTreeSet<_> = devices.iter().flat_map(|device| device.offers.clone()).collect();
                let mut own = me.own_images().await?;
                own.retain(|line| offered.contains(&line.image));
                let own = own.into_iter().rev().map(|line| entry(line, Role::Owner)).collect();
                self.send(Observation::Offered(own)).await;
            }
            before = devices;
            sleep(POLL_DEVICES).await;
            self.send(Observation::Tick).await;
        }
    }
}
