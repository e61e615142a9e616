//! Tells owners, through the leader, which of their images this peer could give back.
//!
//! A kept image counts once its file is verified and its recovery record is stored.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    ops::Bound::{Excluded, Unbounded},
    time::Duration,
};

use tokio::time::{Instant, sleep, sleep_until};
use veil_crypto::identity::KeyNumber;
use veil_directory::{MAX_RECORDS, extension::recovery::RecoveryRecords};
use veil_env::{os_error::with_causes, system_clock};
use veil_types::{ImageId, UserName};
use veil_user::UserError;
use veil_wire::client::inventory::{HeldCopy, Update};

use super::{
    scrub::Scrubber,
    survey::{Listed, Surveyor},
    suspicion::Suspicion,
};
use crate::{
    PeerError,
    live_library::{off_thread, rested},
};

/// How often a keeper renews its inventories. The replies show that an owner has deleted or undeleted an image.
const RENEW_KEPT: Duration = Duration::from_secs(3);
/// The same for a peer that keeps for nobody.
const RENEW_OWN: Duration = Duration::from_secs(30);
/// The shortest pause between two reports.
const PAUSE: Duration = Duration::from_millis(200);
/// How many unlisted images of an owner are reported at a time. Each takes memory on the leader.
const MAX_UNLISTED: usize = 30_000;

/// A [`HeldCopy`] without its record, which is only read to be sent.
#[derive(Clone, Copy, PartialEq)]
enum Held {
    Intact,
    Unlisted(Option<u64>),
}

type Inventory = BTreeMap<ImageId, Held>;

/// What the leader has of one inventory.
#[derive(Default)]
struct Sent {
    version: Option<u128>,
    copies: Inventory,
    /// The image after which recovery records are fetched again next, because titles and keys change.
    refreshed: Option<ImageId>,
    /// The changes that were sent since the survey last agreed with the directory. The leader ignores one that contradicts
    /// the directory, even if the image is undeleted a moment later.
    doubtful: BTreeSet<ImageId>,
    /// Those to send again, now that it agrees.
    due: BTreeSet<ImageId>,
    /// How many images the directory listed at the last reply.
    listed: Option<u32>,
}

impl Sent {
    /// The images to report, so that the leader has these copies.
    fn changes(&mut self, copies: &Inventory) -> BTreeSet<ImageId> {
        let gone = self.copies.keys().filter(|image| !copies.contains_key(image));
        let new = copies.keys().filter(|image| self.copies.get(image) != copies.get(image));
        new.chain(gone).copied().chain(std::mem::take(&mut self.due)).collect()
    }

    fn note_reply(&mut self, page: &[ImageId], agrees: bool) {
        if agrees {
            self.due.append(&mut self.doubtful);
        } else {
            self.doubtful.extend(page);
        }
    }
}

struct Reporter<'a> {
    surveyor: &'a Surveyor,
    suspicion: &'a Suspicion,
    scrubber: Scrubber<'a>,
    /// The images whose records were compared with the cluster's in this session, with their keys.
    confirmed: BTreeMap<ImageId, KeyNumber>,
    /// The images that have a record on the disk.
    recorded: BTreeSet<ImageId>,
    sent: BTreeMap<UserName, Sent>,
}

/// Verifies files, stores their records, and reports both, for one session.
pub async fn keep_reporting(surveyor: &Surveyor, suspicion: &Suspicion) -> Infallible {
    let (mut surveys, mut changes) = (surveyor.listed.subscribe(), surveyor.library.changes());
    drop(surveys.wait_for(|listed| !listed.is_empty()).await);
    let (confirmed, recorded, sent) = Default::default();
    let mut reporter =
        Reporter { surveyor, suspicion, scrubber: Scrubber::new(surveyor), confirmed, recorded, sent };
    let (mut is_new_survey, mut told) = (true, None);
    loop {
        let listed = surveys.borrow_and_update().clone();
        changes.mark_unchanged();
        let has_more = reporter.scrubber.step(&listed).await.unwrap_or(false);
        let begun = Instant::now();
        let problem = match Box::pin(reporter.report(&listed, is_new_survey)).await {
            // The user is told elsewhere that the cluster is away.
            Ok(()) | Err(PeerError::User(UserError::Client(_))) => None,
            Err(error) => Some(with_causes(&error)),
        };
        if let Some(problem) = problem.as_ref().filter(|_| problem != told) {
            tracing::warn!("the copies on this device are not confirmed to their owners: {problem}");
        }
        told = problem;
        if !has_more {
            sleep_until(rested(begun).clamp(begun + PAUSE, Instant::now() + RENEW_KEPT)).await;
        }
        let renew = if listed.len().max(reporter.sent.len()) > 1 { RENEW_KEPT } else { RENEW_OWN };
        is_new_survey = tokio::select! {
            biased;
            _ = surveys.changed() => true,
            _ = changes.changed() => false,
            () = sleep_until(begun + renew) => false,
            () = sleep(Duration::ZERO), if has_more => false,
        };
    }
}

impl Reporter<'_> {
    async fn report(&mut self, listed: &Listed, is_new_survey: bool) -> Result<(), PeerError> {
        let Surveyor { me, library, .. } = self.surveyor;
        // What fails on the disk must not keep the owners from learning what is left.
        let mut stored = self.tidy(is_new_survey).await;
        let here = library.images();
        let usable = &(&here - &library.unverified()) - &self.scrubber.unusable;
        let mut all: BTreeMap<_, _> =
            self.sent.keys().map(|owner| (owner.clone(), Inventory::new())).collect();
        for (owner, images) in listed {
            let mut intact = images & &usable;
            if *owner != me.user {
                match self.fetch_records(owner, &(images & &here), is_new_survey).await {
                    Err(error @ PeerError::User(UserError::Client(_))) => return Err(error),
                    fetched => stored = stored.and(fetched),
                }
                intact.retain(|image| self.confirmed.contains_key(image));
            }
            all.insert(owner.clone(), intact.into_iter().map(|image| (image, Held::Intact)).collect());
        }
        let mut counts = BTreeMap::<UserName, usize>::new();
        for image in
            self.recorded.iter().rev().filter(|image| !listed.values().any(|images| images.contains(image)))
        {
            let trashed =
                library.trash().files.get(image).map(|file| (file.owner.clone(), Some(file.until_ms)));
            let Some((owner, until_ms)) = trashed.or_else(|| Some((library.find(*image)?.owner, None)))
            else {
                continue;
            };
            let count = counts.entry(owner.clone()).or_default();
            *count += 1;
            if *count <= MAX_UNLISTED {
                all.entry(owner).or_default().insert(*image, Held::Unlisted(until_ms));
            }
        }
        // The first report of its own makes the leader forget the others of this session.
        for (owner, copies) in all.remove_entry(&me.user).into_iter().chain(all) {
            self.send(&owner, copies, listed.get(&owner).map(BTreeSet::len)).await?;
        }
        stored
    }

    /// Erases what has expired, and notices what commands have erased.
    async fn tidy(&mut self, is_new_survey: bool) -> Result<(), PeerError> {
        let (library, listed) = (self.surveyor.library.clone(), self.surveyor.listed.borrow().clone());
        let tidied = off_thread(move || {
            let recorded = (library.trash().reload() || is_new_survey).then(|| library.library().recorded());
            let now_ms = system_clock()();
            // Those that are listed again are about to leave the trash.
            let is_listed = |image| listed.values().any(|images| images.contains(&image));
            (
                library.trash().erase(|image, file| file.until_ms <= now_ms && !is_listed(image)).map(drop),
                recorded,
            )
        });
        let (erased, recorded) = tidied.await?;
        if let Some(recorded) = recorded {
            self.confirmed.retain(|image, _| recorded.contains(image));
            self.recorded = recorded;
        }
        Ok(erased?)
    }

    /// Stores the records of these images that are missing or under an older key, and after a survey some of the others.
    async fn fetch_records(
        &mut self,
        owner: &UserName,
        held: &BTreeSet<ImageId>,
        is_new_survey: bool,
    ) -> Result<(), PeerError> {
        let Surveyor { me, library, .. } = self.surveyor;
        let newest = self.confirmed.values().max().unwrap_or(&0);
        let mut due = BTreeSet::from_iter(
            held.iter().filter(|image| self.confirmed.get(image) != Some(newest)).copied(),
        );
        if is_new_survey {
            let after = &mut self.sent.entry(owner.clone()).or_default().refreshed;
            let next =
                Vec::from_iter(held.range((after.map_or(Unbounded, Excluded), Unbounded)).take(MAX_RECORDS));
            *after = next.get(MAX_RECORDS - 1).map(|image| **image);
            due.extend(next);
        }
        for images in Vec::from_iter(due).chunks(MAX_RECORDS) {
            let question =
                RecoveryRecords { keeper: me.user.clone(), owner: owner.clone(), images: images.to_vec() };
            let (records, library) =
                (me.client.query(question).timeout(me.timeout).await?, library.library().clone());
            let keys = Vec::from_iter(records.iter().map(|(image, record)| (*image, record.under)));
            off_thread(move || {
                records.iter().try_for_each(|(image, record)| library.store_record(*image, record))
            })
            .await??;
            self.recorded.extend(keys.iter().map(|(image, _)| image));
            self.confirmed.extend(keys);
        }
        Ok(())
    }

    /// Sends what has changed. Asks for a survey unless the directory lists as many images as were `surveyed`.
    async fn send(
        &mut self,
        owner: &UserName,
        copies: Inventory,
        surveyed: Option<usize>,
    ) -> Result<(), PeerError> {
        let Surveyor { me, library, .. } = self.surveyor;
        let sent = self.sent.entry(owner.clone()).or_default();
        // After a failure, the next attempt sends everything.
        let mut base = sent.version.take();
        sent.copies.retain(|_, _| base.is_some());
        let mut changed = Vec::from_iter(sent.changes(&copies));
        let copy = |image| match *copies.get(&image)? {
            Held::Intact => Some(HeldCopy::Intact),
            Held::Unlisted(until_ms) => Some(HeldCopy::Unlisted(library.library().record(image)?, until_ms)),
        };
        // Once the leader has had all of it, any part of the changes makes it more accurate.
        let was_whole = base.is_some();
        loop {
            let page = changed.split_off(changed.len().saturating_sub(MAX_RECORDS));
            let version = base.filter(|_| page.is_empty()).unwrap_or_else(|| me.client.request_id().0);
            let changes = page.iter().map(|&image| (image, copy(image))).collect();
            let update = Update {
                owner: owner.clone(),
                base,
                version,
                changes,
                is_complete: was_whole || changed.is_empty(),
            };
            let updated = me.client.update_inventory(update).timeout(me.timeout).await?;
            // No survey lists the images of an owner for whom this peer no longer keeps.
            let before = sent.listed.replace(updated.listed).map(|count| count as usize);
            let agrees = surveyed.or(before).is_none_or(|count| count == updated.listed as usize);
            sent.note_reply(&page, agrees);
            if !agrees {
                self.suspicion.raise();
            }
            base = updated.is_applied.then_some(version);
            if base.is_none() || changed.is_empty() {
                (sent.version, sent.copies) = (base, copies);
                return Ok(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_that_was_reported_while_its_image_was_deleted_is_reported_once_more() {
        let (mut sent, copies) = (Sent::default(), Inventory::from([(ImageId(1), Held::Intact)]));
        let counts = [false, false, true, true, true].map(|agrees| {
            let page = Vec::from_iter(sent.changes(&copies));
            sent.note_reply(&page, agrees);
            sent.copies = copies.clone();
            page.len()
        });
        assert_eq!(counts, [1, 0, 0, 1, 0]);
    }
}
