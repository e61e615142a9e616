//! Repeats from the [journal](crate::journal) what the cluster has lost in a restore.
//!
//! No views are granted again, because nobody knows how many were used. The user is told what to share again instead.

mod intent;
mod release;
mod report;
mod seen_devices;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use veil_client::ClientError;
use veil_directory::{
    Change, MAX_RECORDS, REQUEST_WINDOW_MS, Refusal, Withdraw,
    extension::{
        ExtensionCommand,
        album::{EndGrants, Grantee, MovePhotos, SetGrants, Share},
        dump::{Restored, Restores},
        hold::RepeatGrants,
        receipt::{Receipts, Reregister},
        recovery::Undelete,
    },
};
use veil_env::{moment, os_error::with_causes, system_clock};
use veil_types::{ImageId, RequestId};
use veil_wire::client::NewImage;

use self::{
    intent::{Intent, widening},
    report::Report,
};
use crate::{
    Focus, LoggedIn, Sharing, UserError, UserOrGroup,
    journal::{Noted, State},
    split_title,
};

/// How long a seal waits for its receipt. The peer fetches those that are missing.
const RECEIPT: Duration = Duration::from_secs(5);
/// How long a restore is mentioned to a device that may not have been there, milliseconds.
const NEWS_MS: u64 = 30 * 24 * 3_600_000;
const REGISTERED: &str = "registered again, and private until you share again";
/// A keeper that was offline has missed moves between albums.
const CHECK_ALBUM: &str = " (first check that you had not moved any out of this album)";
const ADVICE: &str = "other changes since then are lost, including a new password or recovery code. Newer photos that only \
                      a keeper has return when both peers are online. Log in on your other devices too, and check who can see your photos";

/// Limits a list of keepers to the `current` one, from which another device may have removed more, and reports the rest.
/// Returns whether it is shorter.
fn narrows<T: PartialEq + ToString>(wanted: &mut Vec<T>, current: &[T], report: &mut Report) -> bool {
    for lost in wanted.extract_if(.., |one| !current.contains(one)) {
        report.add("no longer your keepers, until you add them again", &lost.to_string());
    }
    wanted.len() < current.len()
}

/// Separates a refusal of one change from a failure after which all has to be tried again.
fn refusal_of(result: Result<(), ClientError>) -> Result<Option<Refusal>, ClientError> {
    match result {
        Err(ClientError::Refused(refusal)) if refusal.is_remembered() => Ok(Some(refusal)),
        result => result.map(|()| None),
    }
}

impl LoggedIn {
    /// If the cluster was restored from a backup, repeats what this device has taken back since, and registers its newer
    /// images again. Returns lines that the user must be shown. It is idempotent.
    pub async fn catch_up(&self) -> Result<Vec<String>, UserError> {
        let restores = self.client.query(Restores).timeout(self.timeout).await?;
        let journal = self.journal();
        let before = journal.state()?;
        let mut state = State { session: journal.session.clone(), untold: Vec::new(), ..before.clone() };
        let new: Vec<Restored> =
            restores.into_iter().filter(|restored| state.restores.insert(*restored)).collect();
        let lost_devices = self.lost_devices(&self.devices().await?, state.restores.last())?;
        let mut lines = before.untold.clone();
        if let Some(last) = state.restores.last() {
            let mut report = Report::default();
            let is_held = self.is_held().await?;
            let refused = self.replay(&state.restores, &new, &before.refused, is_held, &mut report).await;
            lines.extend(report.lines());
            state.refused = match refused {
                Ok(refused) => refused,
                Err(error) => {
                    journal.store_state(&State { untold: lines, session: String::new(), ..before })?;
                    return Err(error);
                }
            };
            if is_held {
                // The queue needs to know the restores. Without a session, the next command tries again.
                let unfinished = State { untold: lines.clone(), session: String::new(), ..state.clone() };
                journal.store_state(&unfinished)?;
                self.report_caught_up(lost_devices, &mut lines).await?;
            }
            // A device that has no journal may be newer than the restore.
            let is_news = match before.session.is_empty() {
                true => system_clock()().abs_diff(last.at_ms) < NEWS_MS,
                false => before.created_ms <= last.at_ms,
            };
            if !lines.is_empty() || (!new.is_empty() && is_news) {
                lines.insert(
                    0,
                    format!("the cluster was restored from a backup of {}", moment(last.taken_ms)),
                );
                lines.push(ADVICE.to_owned());
                state.report = Some((system_clock()(), lines.clone()));
            }
        }
        if state != journal.state()? {
            journal.store_state(&state)?;
        }
        Ok(lines)
    }

    /// Replays the journal for the `new` restores. Returns the images that the cluster refuses to register.
    async fn replay(
        &self,
        all: &BTreeSet<Restored>,
        new: &[Restored],
        refused: &BTreeSet<ImageId>,
        is_held: bool,
        report: &mut Report,
    ) -> Result<BTreeSet<ImageId>, UserError> {
        let is_lost = |at_ms| new.iter().any(|restored| restored.may_have_lost(at_ms));
        let mut intent = Intent::default();
        let mut has_begun = false;
        for entry in self.journal().changes()? {
            // Changes since the restore override the lost ones. Deletions always count, because another device may
            // register the image again at any time.
            has_begun |= is_lost(entry.at_ms);
            if has_begun
                || matches!(&entry.change, Noted::Base(change) if matches!(**change, Change::Withdraw(_)))
            {
                intent.add(entry);
            } else if let Noted::Extension(ExtensionCommand::Undelete(undelete)) = entry.change
                && undelete.since_ms.is_none()
            {
                intent.withdrawn.remove(&undelete.receipt.image);
            }
        }
        let own = self.own_titles().await?;
        self.repeat_deletions(&intent, &own, all, report).await?;
        let is_missing = |image: ImageId| {
            (is_lost(RequestId(image.0).unix_ms()) || refused.contains(&image))
                && !own.contains_key(&image)
                && !intent.withdrawn.contains_key(&image)
                && !intent.undeleted.contains_key(&image)
        };
        let refused = self.reregister(is_missing, refused, report).await?;
        if has_begun {
            let own = self.own_titles().await?;
            for (image, viewers) in intent.views.extract_if(.., |image, _| !own.contains_key(image)) {
                let revoked = viewers
                    .iter()
                    .filter(|(_, views)| **views == Some(0) && !intent.withdrawn.contains_key(&image));
                for (whom, _) in revoked {
                    self.note_unrecorded(image, whom);
                    report.add(
                        format!("lost, with your revocation for {whom}; only this device remembers that"),
                        &format!("image {image}"),
                    );
                }
            }
            // Before the moves, so that former viewers learn no new title.
            let revoked = self.repeat_views(&intent, is_held, report).await?;
            self.repeat_moves(&intent, &own, report).await?;
            self.repeat_others(&intent, report).await?;
            self.report_names(&intent, &own, report).await?;
            let remaining = self.remaining(&revoked, Focus::default()).await.without_hold().to_string();
            if !remaining.is_empty() {
                report.add("who can open those that were taken back", &remaining);
            }
        }
        Ok(refused)
    }

    /// An image that was deleted and brought back goes through both again, which ends its earlier grants.
    async fn repeat_deletions(
        &self,
        intent: &Intent,
        own: &BTreeMap<ImageId, String>,
        restores: &BTreeSet<Restored>,
        report: &mut Report,
    ) -> Result<(), UserError> {
        let listed = Vec::from_iter(intent.withdrawn.keys().copied().filter(|image| own.contains_key(image)));
        for Sharing { details, .. } in self.sharing(&listed).await? {
            let deleted_ms = intent.withdrawn[&details.image];
            // The revision tells when it was undeleted. Where no restore is near, this device's clock may be ahead.
            let slack_ms =
                if restores.iter().any(|one| one.may_have_lost(deleted_ms)) { 0 } else { REQUEST_WINDOW_MS };
            if details.revision + slack_ms < deleted_ms {
                let withdraw = Withdraw { owner: self.user.clone(), image: details.image };
                if let Some(undelete) = intent.undeleted.get(&details.image) {
                    // If the cluster cannot open its record, a deletion would be final.
                    let tried =
                        refusal_of(self.client.execute(undelete.clone()).timeout(self.timeout).await)?;
                    if !matches!(tried, Some(Refusal::RequestReused { .. })) {
                        self.take_back(&[details.image], None).await?;
                        report.add_photo("taken back from everybody again", &details.title);
                        continue;
                    }
                }
                // The journal keeps the time of the decision, which an undeletion may have followed.
                refusal_of(self.client.withdraw(withdraw).timeout(self.timeout).await)?;
                if !intent.undeleted.contains_key(&details.image) {
                    report.add_photo("deleted again", &details.title);
                }
            }
        }
        for undelete in intent.undeleted.values() {
            let heading = match refusal_of(self.client.execute(undelete.clone()).timeout(self.timeout).await)?
            {
                None => REGISTERED.to_owned(),
                Some(Refusal::RequestReused { .. }) => continue,
                Some(refusal) => format!("could not be undeleted again ({refusal})"),
            };
            report.add_photo(heading, &undelete.receipt.title);
        }
        Ok(())
    }

    /// Names are not given again, because viewers whose revocation another device has yet to repeat would learn them.
    async fn report_names(
        &self,
        intent: &Intent,
        own: &BTreeMap<ImageId, String>,
        report: &mut Report,
    ) -> Result<(), UserError> {
        for Sharing { details, .. } in self.sharing(&Vec::from_iter(intent.described.keys().copied())).await?
        {
            if intent.described[&details.image]
                != (split_title(&details.title).1.to_owned(), details.description)
            {
                report.add_photo("lost the name or description that you gave", &details.title);
            }
        }
        let albums = BTreeSet::from_iter(own.values().filter_map(|title| split_title(title).0));
        for name in intent.renamed.values().filter(|name| !albums.contains(name.as_str())) {
            report.add("new names of albums that are lost", name);
        }
        Ok(())
    }

    /// Registers the images again that a restore has lost, that only keepers know of, and that were not deleted. Returns
    /// lines that the user must be shown.
    pub async fn recover_from_keepers(&self) -> Result<Vec<String>, UserError> {
        let restores = self.client.query(Restores).timeout(self.timeout).await?;
        let kept = if restores.is_empty() { Vec::new() } else { self.kept_copies().await? };
        let (journal, mut report) = (self.journal(), Report::default());
        for copy in kept {
            let receipt = copy.undelete.receipt.clone();
            let sealed_ms = RequestId(receipt.image.0).unix_ms();
            let is_lost = restores.iter().any(|one| one.may_have_lost(sealed_ms));
            if !is_lost || copy.until_ms.is_some() || journal.knows(receipt.image) {
                continue;
            }
            let command = Undelete { since_ms: Some(sealed_ms), ..copy.undelete };
            let heading = match refusal_of(self.client.execute(command).timeout(self.timeout).await)? {
                Some(Refusal::RequestReused { .. }) => continue,
                Some(refusal) => format!("could not be registered again ({refusal}), so tell the operator"),
                None => {
                    journal.store_receipt(&receipt)?;
                    let hint = if copy.is_keeper { "" } else { ", whom you have to add as a keeper again" };
                    let check = split_title(&receipt.title).0.map_or("", |_| CHECK_ALBUM);
                    format!("found with {}{hint}, {REGISTERED}{check}", copy.keeper)
                }
            };
            report.add_photo(heading, &receipt.title);
        }
        Ok(report.lines().collect())
    }

    async fn own_titles(&self) -> Result<BTreeMap<ImageId, String>, ClientError> {
        Ok(self.own_images().await?.into_iter().map(|line| (line.image, line.title)).collect())
    }

    /// The grants of these images that this device has made, even if a restore has lost them.
    pub(crate) fn journalled_grants(&self, images: &[ImageId]) -> BTreeSet<(ImageId, UserOrGroup)> {
        let mut made = Intent::default();
        self.journal().changes().into_iter().flatten().for_each(|entry| made.add(entry));
        let own = images.iter().filter_map(|image| made.views.remove_entry(image));
        own.flat_map(|(image, viewers)| viewers.into_keys().map(move |whom| (image, whom))).collect()
    }

    /// Returns the images that were taken back from somebody.
    async fn repeat_views(
        &self,
        intent: &Intent,
        is_held: bool,
        report: &mut Report,
    ) -> Result<Vec<ImageId>, UserError> {
        let mut revoked = BTreeSet::new();
        for photo in self.sharing(&Vec::from_iter(intent.views.keys().copied())).await? {
            let image = photo.details.image;
            let grants: BTreeMap<_, _> = photo.grants().collect();
            let mut lost = Vec::new();
            for (whom, &views) in &intent.views[&image] {
                let Some(views) = views else {
                    lost.extend((!grants.contains_key(whom)).then(|| whom.to_string()));
                    continue;
                };
                let is_cleared = intent.cleared.contains(&(image, whom.clone()));
                let set = |steps: &[u32]| {
                    let share =
                        |&views| Share { grantee: whom.clone().grantee(), views, images: vec![image] };
                    let command = SetGrants {
                        owner: self.user.clone(),
                        shares: steps.iter().map(share).collect(),
                        answer: None,
                    };
                    async move {
                        match is_held {
                            _ if is_cleared => {
                                self.client.execute(EndGrants(command)).timeout(self.timeout).await
                            }
                            true => self.client.execute(RepeatGrants(command)).timeout(self.timeout).await,
                            false => self.client.execute(command).timeout(self.timeout).await,
                        }
                    }
                };
                // A revocation also ends the views that a user has through a group.
                let has_group_views = views == 0
                    && !is_cleared
                    && matches!(whom, UserOrGroup::User(user) if !photo.details.group_grants.is_empty()
                        && !self.access(&[image]).await?.revocable(user).is_empty());
                let left = grants.get(whom).map(|grant| grant.left).max(has_group_views.then_some(1));
                let heading = match left {
                    Some(left) if views < left => match refusal_of(set(&[views]).await)? {
                        Some(refusal) => format!("could not be taken back from {whom} ({refusal})"),
                        None if views > 0 => format!("views of {whom} lowered to {views} again"),
                        None => {
                            revoked.insert(image);
                            format!("taken back from {whom} again")
                        }
                    },
                    None | Some(0) if views > 0 => {
                        lost.push(whom.to_string());
                        continue;
                    }
                    // The grant was lost too. An atomic grant and revocation records it as revoked, so that adding the
                    // folder again does not give the photo back. But it would show the title to somebody who never had a grant.
                    None => {
                        if intent.ungranted.contains(&(image, whom.clone()))
                            || refusal_of(set(&[1, 0]).await)?.is_some()
                        {
                            self.note_unrecorded(image, whom);
                        }
                        continue;
                    }
                    // It may count as used up, which the approval of an album would renew.
                    Some(0) => {
                        refusal_of(set(&[0]).await)?;
                        continue;
                    }
                    Some(_) => continue,
                };
                report.add_photo(heading, &photo.details.title);
            }
            if !lost.is_empty() {
                report.add_photo(
                    format!("{} lost the views that you gave", lost.join(", ")),
                    &photo.details.title,
                );
            }
        }
        Ok(Vec::from_iter(revoked))
    }

    async fn repeat_moves(
        &self,
        intent: &Intent,
        own: &BTreeMap<ImageId, String>,
        report: &mut Report,
    ) -> Result<(), UserError> {
        for (&image, album) in &intent.albums {
            let Some(title) = own.get(&image).filter(|title| split_title(title).0 != album.as_deref()) else {
                continue;
            };
            let place =
                album.as_ref().map_or_else(|| "out of its album".to_owned(), |album| format!("to {album}"));
            let command = MovePhotos { owner: self.user.clone(), images: vec![image], album: album.clone() };
            let heading = match refusal_of(self.client.execute(command).timeout(self.timeout).await)? {
                None => format!("moved {place} again"),
                Some(refusal) => format!("could not be moved {place} ({refusal})"),
            };
            report.add_photo(heading, title);
        }
        Ok(())
    }

    async fn repeat_others(&self, intent: &Intent, report: &mut Report) -> Result<(), UserError> {
        for (subject, change) in &intent.others {
            if let Some(what) = widening(change) {
                report.add("may be lost, and is not repeated", &what);
                continue;
            }
            let (mut change, user) = (change.clone(), self.user.clone());
            let is_needed = match &mut change {
                Change::SetKeepers(set) => {
                    narrows(&mut set.keepers, &self.client.keepers(user).timeout(self.timeout).await?, report)
                }
                Change::SetKeeperGroups(set) => narrows(
                    &mut set.groups,
                    &self.client.keeper_groups(user).timeout(self.timeout).await?,
                    report,
                ),
                _ => true,
            };
            if !is_needed {
                continue;
            }
            match refusal_of(self.client.repeat(change).timeout(self.timeout).await)? {
                None => report.add("repeated", subject),
                // The backup has the change, or not even what it undid.
                Some(Refusal::UnknownGroup { .. } | Refusal::NotMember { .. } | Refusal::InvitationOver) => {}
                Some(refusal) => report.add(format!("could not be repeated ({refusal})"), subject),
            }
        }
        Ok(())
    }

    /// Returns the images that the cluster refuses. Those that were `reported` as such are not reported again.
    async fn reregister(
        &self,
        is_missing: impl Fn(ImageId) -> bool,
        reported: &BTreeSet<ImageId>,
        report: &mut Report,
    ) -> Result<BTreeSet<ImageId>, UserError> {
        let mut refused = BTreeSet::new();
        for (image, receipt) in self.journal().receipts()?.into_iter().filter(|(image, _)| is_missing(*image))
        {
            let name = receipt.title.clone();
            let command = Reregister { owner: self.user.clone(), receipt };
            match refusal_of(self.client.execute(command).timeout(self.timeout).await)? {
                // Another device may have been quicker.
                None | Some(Refusal::RequestReused { .. }) => {
                    report.add_photo(REGISTERED, &name);
                }
                Some(refusal) => {
                    refused.insert(image);
                    if !reported.contains(&image) {
                        let advice = "so keep your files and tell the operator";
                        report
                            .add_photo(format!("could not be registered again ({refusal}), {advice}"), &name);
                    }
                }
            }
        }
        Ok(refused)
    }

    /// Stores the receipt and the viewers of an image that was just sealed. A failure is only reported.
    pub(crate) async fn keep_receipt(&self, image: ImageId, new: &NewImage) {
        let users = new.grants.keys().cloned().map(Grantee::User);
        let viewers: Vec<_> = users.chain(new.group_grants.keys().cloned().map(Grantee::Group)).collect();
        if !viewers.is_empty() {
            self.journal().record(Noted::Sealed(image, viewers));
        }
        if let Err(error) = self.fetch_receipts(&[image], RECEIPT.min(self.timeout)).await {
            tracing::warn!("image {image} has no receipt until your peer runs: {}", with_causes(&error));
        }
    }

    /// Stores the receipts of these images.
    pub async fn fetch_receipts(&self, images: &[ImageId], timeout: Duration) -> Result<(), UserError> {
        let journal = self.journal();
        for images in images.chunks(MAX_RECORDS) {
            let question = Receipts { owner: self.user.clone(), images: images.to_vec() };
            let receipts = self.client.query(question).timeout(timeout).await?;
            for receipt in receipts {
                journal.store_receipt(&receipt)?;
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }

    /// Makes the receipts follow what other devices and earlier releases have sealed, renamed and withdrawn. Call it only
    /// after [`catch_up`](Self::catch_up) has succeeded, or lost images would count as withdrawn.
    pub async fn refresh_receipts(&self) -> Result<(), UserError> {
        let journal = self.journal();
        // Before the list, or an image that is being sealed would seem to be withdrawn.
        let receipts = journal.receipts()?;
        let mut own = self.own_titles().await?;
        let state = journal.state()?;
        let gone = receipts.keys().filter(|image| !own.contains_key(image) && !state.refused.contains(image));
        let gone: Vec<ImageId> = gone.copied().collect();
        if !gone.is_empty() {
            // After a rollback, this ends the session, and the next request fails.
            self.check_history().await?;
            self.client.query(Restores).timeout(self.timeout).await?;
            gone.into_iter().try_for_each(|image| journal.forget_receipt(image))?;
        }
        own.retain(|image, title| receipts.get(image).is_none_or(|receipt| receipt.title != *title));
        self.fetch_receipts(&Vec::from_iter(own.into_keys()), self.timeout).await
    }
}
