//! Repeats from the [journal](crate::journal) what the cluster has lost in a restore.
//!
//! No views are granted again, because nobody knows how many were used. The user is told what to share again instead.

mod report;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use veil_client::ClientError;
use veil_directory::{
    Change, MAX_RECORDS, Refusal, Role,
    extension::{
        ExtensionCommand,
        album::{Grantee, MovePhotos, SetGrants, Share},
        dump::{Restored, Restores},
        receipt::{Receipts, Reregister},
    },
};
use veil_env::{moment, os_error::with_causes, system_clock};
use veil_types::{ImageId, RequestId};
use veil_wire::client::NewImage;

use self::report::Report;
use crate::{
    Focus, LoggedIn, UserError, UserOrGroup,
    journal::{Noted, State},
    split_title,
};

/// How long a seal waits for its receipt. The peer fetches those that are missing.
const RECEIPT: Duration = Duration::from_secs(5);
/// How long a restore is mentioned to a device that may not have been there, milliseconds.
const NEWS_MS: u64 = 30 * 24 * 3_600_000;
const ADVICE: &str = "other changes since then are lost, including a new password or recovery code. Log in on your other \
                      devices too, and check who can see your photos";

/// The outcome of a sequence of changes.
#[derive(Default)]
struct Intent {
    /// The views that were set last; `None` for those that an image was sealed with.
    views: BTreeMap<ImageId, BTreeMap<UserOrGroup, Option<u32>>>,
    withdrawn: BTreeSet<ImageId>,
    /// The album to which a photo was moved last.
    albums: BTreeMap<ImageId, Option<String>>,
    /// The last change of each other subject. `None` if that is not to be repeated.
    others: BTreeMap<String, Option<Change>>,
}

impl Intent {
    fn set(&mut self, image: ImageId, whom: UserOrGroup, views: u32) {
        self.views.entry(image).or_default().insert(whom, Some(views));
    }

    fn add(&mut self, change: Noted) {
        match change {
            Noted::Base(change) => self.add_base(*change),
            Noted::Extension(ExtensionCommand::SetGrants(set)) => {
                if let Some(answer) = set.answer {
                    self.add_base(answer.into());
                }
                for Share { grantee, views, images } in set.shares {
                    images
                        .into_iter()
                        .for_each(|image| self.set(image, UserOrGroup::of(grantee.clone()), views));
                }
            }
            Noted::Extension(ExtensionCommand::MovePhotos(moved)) => {
                self.albums.extend(moved.images.iter().map(|image| (*image, moved.album.clone())));
            }
            Noted::Extension(_) => {}
            Noted::Sealed(image, viewers) => {
                for viewer in viewers {
                    self.views.entry(image).or_default().entry(UserOrGroup::of(viewer)).or_default();
                }
            }
        }
    }

    fn add_base(&mut self, change: Change) {
        let removal = |user, group| format!("removal of {user} from group {group}");
        let (subject, is_repeated) = match &change {
            Change::SetGrant(set) => {
                return self.set(set.image, UserOrGroup::User(set.viewer.clone()), set.views);
            }
            Change::SetGroupGrant(set) => {
                return self.set(set.image, UserOrGroup::Group(set.group.clone()), set.views);
            }
            Change::AnswerRequest(answer) if let Some(views) = answer.views => {
                return self.set(answer.image, UserOrGroup::User(answer.user.clone()), views);
            }
            Change::Withdraw(withdraw) => return self.withdrawn.extend([withdraw.image]),
            Change::RemoveMember(remove) => (removal(&remove.member, &remove.group), true),
            Change::AnswerJoin(answer) if answer.accept => (removal(&answer.user, &answer.group), false),
            // These sort last, after the changes that take an admin.
            Change::LeaveGroup(leave) => (format!("your leaving group {}", leave.group), true),
            Change::AskToJoin(ask) => (format!("your leaving group {}", ask.group), false),
            Change::SetRole(set) => (
                format!("revocation of the admin role of {} in group {}", set.member, set.group),
                set.role == Role::Member,
            ),
            Change::Block(block) => (format!("block of {}", block.blocked), true),
            Change::Unblock(unblock) => (format!("block of {}", unblock.blocked), false),
            Change::SetKeepers(_) => ("removal of keepers".to_owned(), true),
            Change::SetKeeperGroups(_) => ("removal of keeper groups".to_owned(), true),
            Change::RevokeInvitation(revoke) => {
                (format!("revocation of invitation {}", revoke.invitation), true)
            }
            _ => return,
        };
        self.others.insert(subject, is_repeated.then_some(change));
    }
}

/// Limits a list to the `current` one, from which another device may have removed more. Returns whether it is shorter.
fn narrows<T: PartialEq>(wanted: &mut Vec<T>, current: &[T]) -> bool {
    wanted.retain(|one| current.contains(one));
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
    #[doc(hidden)]
    pub async fn catch_up(&self) -> Result<Vec<String>, UserError> {
        let restores = match self.client.query(Restores).timeout(self.timeout).await {
            Err(error) if error.needs_upgrade() => Vec::new(),
            restores => restores?,
        };
        let journal = self.journal();
        let before = journal.state()?;
        let mut state = State { session: journal.session.clone(), untold: Vec::new(), ..before.clone() };
        let new: Vec<Restored> =
            restores.into_iter().filter(|restored| state.restores.insert(*restored)).collect();
        let mut lines = before.untold.clone();
        if let Some(last) = state.restores.last() {
            let mut report = Report::default();
            let refused = self.replay(&new, &before.refused, &mut report).await;
            lines.extend(report.lines());
            state.refused = match refused {
                Ok(refused) => refused,
                Err(error) => {
                    journal.store_state(&State { untold: lines, session: String::new(), ..before })?;
                    return Err(error);
                }
            };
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
        if state != before {
            journal.store_state(&state)?;
        }
        Ok(lines)
    }

    /// Replays the journal for the `new` restores. Returns the images that the cluster refuses to register.
    async fn replay(
        &self,
        new: &[Restored],
        refused: &BTreeSet<ImageId>,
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
                intent.add(entry.change);
            }
        }
        let own = self.own_titles().await?;
        for (&image, title) in own.iter().filter(|(image, _)| intent.withdrawn.contains(image)) {
            self.withdraw_all(&[image]).await?;
            report.add_photo("deleted again", title);
        }
        let is_missing = |image: ImageId| {
            (is_lost(RequestId(image.0).unix_ms()) || refused.contains(&image))
                && !own.contains_key(&image)
                && !intent.withdrawn.contains(&image)
        };
        let refused = self.reregister(is_missing, refused, report).await?;
        if has_begun {
            let own = self.own_titles().await?;
            // Before the moves, so that former viewers learn no new title.
            let revoked = self.repeat_views(&intent, report).await?;
            self.repeat_moves(&intent, &own, report).await?;
            self.repeat_others(&intent, report).await?;
            let remaining = self.remaining(&revoked, Focus::default()).await.to_string();
            if !remaining.is_empty() {
                report.add("who can open those that were taken back", &remaining);
            }
        }
        Ok(refused)
    }

    async fn own_titles(&self) -> Result<BTreeMap<ImageId, String>, ClientError> {
        Ok(self.own_images().await?.into_iter().map(|line| (line.image, line.title)).collect())
    }

    /// Returns the images that were taken back from somebody.
    async fn repeat_views(&self, intent: &Intent, report: &mut Report) -> Result<Vec<ImageId>, UserError> {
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
                let set = |steps: &[u32]| {
                    let share =
                        |&views| Share { grantee: whom.clone().grantee(), views, images: vec![image] };
                    let command = SetGrants {
                        owner: self.user.clone(),
                        shares: steps.iter().map(share).collect(),
                        answer: None,
                    };
                    self.client.execute(command).timeout(self.timeout)
                };
                let heading = match grants.get(whom).map(|grant| grant.left) {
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
                    // folder again does not give the photo back.
                    None => {
                        refusal_of(set(&[1, 0]).await)?;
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
            let Some(mut change) = change.clone() else { continue };
            let user = self.user.clone();
            let is_needed = match &mut change {
                Change::SetKeepers(set) => {
                    narrows(&mut set.keepers, &self.client.keepers(user).timeout(self.timeout).await?)
                }
                Change::SetKeeperGroups(set) => {
                    narrows(&mut set.groups, &self.client.keeper_groups(user).timeout(self.timeout).await?)
                }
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
                    report.add_photo("registered again, and private until you share again", &name);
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
            veil_env::warn!("image {image} has no receipt until your peer runs: {}", with_causes(&error));
        }
    }

    /// Stores the receipts of these images.
    #[doc(hidden)]
    pub async fn fetch_receipts(&self, images: &[ImageId], timeout: Duration) -> Result<(), UserError> {
        let journal = self.journal();
        for images in images.chunks(MAX_RECORDS) {
            let question = Receipts { owner: self.user.clone(), images: images.to_vec() };
            let receipts = match self.client.query(question).timeout(timeout).await {
                Err(error) if error.needs_upgrade() => break,
                receipts => receipts?,
            };
            for receipt in receipts {
                journal.store_receipt(&receipt)?;
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }

    /// Makes the receipts follow what other devices and earlier releases have sealed, renamed and withdrawn. Call it only
    /// after [`catch_up`](Self::catch_up) has succeeded, or lost images would count as withdrawn.
    #[doc(hidden)]
    pub async fn refresh_receipts(&self) -> Result<(), UserError> {
        let journal = self.journal();
        // Before the list, or an image that is being sealed would seem to be withdrawn.
        let receipts = journal.receipts()?;
        let mut own = self.own_titles().await?;
        let mut state = journal.state()?;
        let gone = receipts.keys().filter(|image| !own.contains_key(image) && !state.refused.contains(image));
        let gone: Vec<ImageId> = gone.copied().collect();
        if !gone.is_empty() {
            match self.client.query(Restores).timeout(self.timeout).await {
                Ok(_) => gone.into_iter().try_for_each(|image| journal.forget_receipt(image))?,
                // The cluster that issued them was newer, so this one was restored, and could not record it.
                Err(error) if error.needs_upgrade() => {
                    state.refused.extend(gone);
                    journal.store_state(&state)?;
                }
                Err(error) => return Err(error.into()),
            }
        }
        own.retain(|image, title| receipts.get(image).is_none_or(|receipt| receipt.title != *title));
        self.fetch_receipts(&Vec::from_iter(own.into_keys()), self.timeout).await
    }
}
