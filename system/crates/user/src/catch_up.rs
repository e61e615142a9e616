//! Repeats from the [journal](crate::journal) what the cluster has lost in a restore.
//!
//! No views are granted again, because nobody knows how many were used. The user is told what to share again instead.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use veil_client::ClientError;
use veil_directory::{
    Change, MAX_RECORDS, Refusal, SetGrant, SetGroupGrant,
    extension::{
        dump::{Restored, Restores},
        receipt::{Receipts, Reregister},
    },
};
use veil_env::{moment, os_error::with_causes, system_clock};
use veil_types::{ImageId, RequestId};

use crate::{LoggedIn, UserError, UserOrGroup, journal::State};

/// How long a seal waits for its receipt. The peer fetches those that are missing.
const RECEIPT: Duration = Duration::from_secs(5);
/// How many things a line of the report names.
const NAMED: usize = 10;

/// The outcome of a sequence of changes.
#[derive(Default)]
struct Intent {
    /// The views that were set last.
    views: BTreeMap<ImageId, BTreeMap<UserOrGroup, u32>>,
    withdrawn: BTreeSet<ImageId>,
    /// The last change of each other subject. `None` if that is not to be repeated.
    others: BTreeMap<String, Option<Change>>,
}

impl Intent {
    fn set(&mut self, image: ImageId, whom: UserOrGroup, views: u32) {
        self.views.entry(image).or_default().insert(whom, views);
    }

    fn add(&mut self, change: Change) {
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
            Change::SetRole(set) => (format!("role of {} in group {}", set.member, set.group), true),
            Change::Block(block) => (format!("block of {}", block.blocked), true),
            Change::Unblock(unblock) => (format!("block of {}", unblock.blocked), false),
            Change::SetKeepers(_) => ("list of keepers".to_owned(), true),
            Change::SetKeeperGroups(_) => ("list of keeper groups".to_owned(), true),
            Change::RevokeInvitation(revoke) => {
                (format!("revocation of invitation {}", revoke.invitation), true)
            }
            _ => return,
        };
        self.others.insert(subject, is_repeated.then_some(change));
    }
}

/// What was done, as lists under their headings.
#[derive(Default)]
struct Report(BTreeMap<String, Vec<String>>);

impl Report {
    fn add(&mut self, heading: impl Into<String>, item: &str) {
        self.0.entry(heading.into()).or_default().push(item.to_owned());
    }

    fn lines(self) -> impl Iterator<Item = String> {
        self.0.into_iter().map(|(heading, items)| match items.split_at_checked(NAMED) {
            Some((named, more @ [_, ..])) => {
                format!("{heading}: {} and {} more", named.join(", "), more.len())
            }
            _ => format!("{heading}: {}", items.join(", ")),
        })
    }
}

fn label(image: ImageId, title: &str) -> String {
    if title.is_empty() { image.to_string() } else { title.to_owned() }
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
        let mut state = State { session: journal.session.clone(), ..before.clone() };
        let new: Vec<Restored> =
            restores.into_iter().filter(|restored| state.restores.insert(*restored)).collect();
        let mut report = Report::default();
        if !new.is_empty() || !state.refused.is_empty() {
            let is_lost = |at_ms| new.iter().any(|restored| restored.may_have_lost(at_ms));
            let mut intent = Intent::default();
            // Also the changes since the restore, which override the lost ones.
            for entry in journal.changes()?.into_iter().skip_while(|entry| !is_lost(entry.at_ms)) {
                intent.add(entry.change);
            }
            let own = self.own_titles().await?;
            self.repeat(&intent, &own, &mut report).await?;
            let is_missing = |image: ImageId| {
                (is_lost(RequestId(image.0).unix_ms()) || before.refused.contains(&image))
                    && !own.contains_key(&image)
                    && !intent.withdrawn.contains(&image)
            };
            state.refused = self.reregister(is_missing, &before.refused, &mut report).await?;
        }
        let mut lines: Vec<String> = report.lines().collect();
        if let Some(restored) = state.restores.last().filter(|_| !lines.is_empty()) {
            lines.insert(
                0,
                format!("the cluster was restored from a backup of {}", moment(restored.taken_ms)),
            );
            state.report = Some((system_clock()(), lines.clone()));
        }
        if state != before {
            journal.store_state(&state)?;
        }
        Ok(lines)
    }

    async fn own_titles(&self) -> Result<BTreeMap<ImageId, String>, ClientError> {
        Ok(self.own_images().await?.into_iter().map(|line| (line.image, line.title)).collect())
    }

    async fn repeat(
        &self,
        intent: &Intent,
        own: &BTreeMap<ImageId, String>,
        report: &mut Report,
    ) -> Result<(), UserError> {
        let withdrawn: Vec<ImageId> =
            intent.withdrawn.iter().copied().filter(|id| own.contains_key(id)).collect();
        self.withdraw_all(&withdrawn).await?;
        for image in withdrawn {
            report.add("deleted again", &label(image, &own[&image]));
        }
        let send = async |change| refusal_of(self.client.repeat(change).timeout(self.timeout).await);
        let changed: Vec<ImageId> = intent.views.keys().copied().filter(|id| own.contains_key(id)).collect();
        for photo in self.sharing(&changed).await? {
            let image = photo.details.image;
            let grants: BTreeMap<_, _> = photo.grants().collect();
            for (whom, &views) in &intent.views[&image] {
                let left = grants.get(whom).map_or(0, |grant| grant.left);
                let owner = self.user.clone();
                let change = match whom.clone() {
                    UserOrGroup::User(viewer) => SetGrant { owner, image, viewer, views }.into(),
                    UserOrGroup::Group(group) => SetGroupGrant { owner, image, group, views }.into(),
                };
                let heading = if views < left {
                    match send(change).await? {
                        Some(refusal) => format!("could not be taken back from {whom} ({refusal})"),
                        None if views == 0 => format!("taken back from {whom} again"),
                        None => format!("views of {whom} lowered to {views} again"),
                    }
                } else if left == 0 && views > 0 {
                    format!("{whom} has no views until you share again")
                } else {
                    continue;
                };
                report.add(heading, &label(image, &photo.details.title));
            }
        }
        for (subject, change) in &intent.others {
            let Some(change) = change else { continue };
            match send(change.clone()).await? {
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
            let name = label(image, &receipt.title);
            let command = Reregister { owner: self.user.clone(), receipt };
            match refusal_of(self.client.execute(command).timeout(self.timeout).await)? {
                // Another device may have been quicker.
                None | Some(Refusal::RequestReused { .. }) => {
                    report.add("registered again, and private until you share again", &name);
                }
                Some(refusal) => {
                    refused.insert(image);
                    if !reported.contains(&image) {
                        let advice = "so keep your files and tell the operator";
                        report.add(format!("could not be registered again ({refusal}), {advice}"), &name);
                    }
                }
            }
        }
        Ok(refused)
    }

    /// Stores the receipt of an image that was just sealed. A failure is only reported.
    pub(crate) async fn keep_receipt(&self, image: ImageId) {
        if let Err(error) = self.fetch_receipts(&[image], RECEIPT.min(self.timeout)).await {
            veil_env::warn!("image {image} has no receipt until your peer runs: {}", with_causes(&error));
        }
    }

    async fn fetch_receipts(&self, images: &[ImageId], timeout: Duration) -> Result<(), UserError> {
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
        let refused = journal.state()?.refused;
        for image in receipts.keys().filter(|image| !own.contains_key(image) && !refused.contains(image)) {
            journal.forget_receipt(*image)?;
        }
        own.retain(|image, title| receipts.get(image).is_none_or(|receipt| receipt.title != *title));
        self.fetch_receipts(&Vec::from_iter(own.into_keys()), self.timeout).await
    }
}
