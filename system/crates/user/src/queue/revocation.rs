//! The ways to take access back that [`QueuedChange`](super::QueuedChange), which is exhaustive, has no variant for.
//!
//! They are idempotent, and look up what they apply to when they are carried out. Their file lies beside that of the other
//! changes, so that earlier releases can still read that one. Both share one sequence of numbers.

use std::{collections::BTreeSet, fmt, fs, io::ErrorKind};

use serde::{Deserialize, Serialize};
use veil_client::ClientError;
use veil_directory::{
    Block, Change, EndSession, EndSessions, REQUEST_WINDOW_MS, Refusal, RemoveMember, RevokeInvitation, Role,
    SetRole, extension::album::split_title,
};
use veil_env::{FileError, files::secret, moment, os_error::with_causes, system_clock};
use veil_types::{GroupName, ImageId, UserName, count_of, text::best_matches};

use super::{MAX_WAITING, Queue, file};
use crate::{LoggedIn, UserError, UserOrGroup, device::pending::Turn};

const NAME: &str = "revocations";

/// A change that takes access back. It is displayed as what the user wants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Revocation {
    /// Withdraws those of these images that are the user's own. Any that could not be undeleted are only taken back.
    Withdraw(Vec<ImageId>),
    /// Takes images back from somebody, or else from everybody.
    Views(Vec<ImageId>, Option<UserOrGroup>),
    /// The same for the album of this name.
    Album(String, Option<UserOrGroup>),
    /// Removes a member from a group.
    Member(GroupName, UserName),
    /// Makes an admin a plain member.
    Admin(GroupName, UserName),
    /// Leaves a group.
    Leave(GroupName),
    /// Blocks a user.
    Block(UserName),
    /// Removes a keeper.
    Keeper(UserOrGroup),
    /// Revokes the invitation whose id begins like this.
    Invitation(String),
    /// Ends the session whose id begins like this, or else all others.
    Session(Option<String>),
    /// Locks out the device that has this name or whose id begins like this, or else all others.
    Device(Option<String>),
    /// Withdraws own images, even if that is final.
    ForcedWithdraw(Vec<ImageId>),
}

/// A revocation that waits for the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedRevocation {
    /// Its place among all queued changes.
    pub number: u64,
    /// When the user wanted it, milliseconds since the Unix epoch.
    pub since_ms: u64,
    /// What the user wants.
    pub change: Revocation,
}

impl fmt::Display for Revocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whom = |from: &Option<UserOrGroup>| {
            from.as_ref().map_or_else(|| "everybody".to_owned(), ToString::to_string)
        };
        let named = |images: &[ImageId]| match images {
            [image] => format!("image {image}"),
            _ => count_of(images.len() as u32, "image"),
        };
        let cancels = "which cancels your password and recovery code";
        match self {
            Self::Withdraw(images) | Self::ForcedWithdraw(images) => {
                write!(f, "withdraw {}, and leave the files on this device", named(images))
            }
            Self::Views(images, from) => write!(f, "take {} back from {}", named(images), whom(from)),
            Self::Album(name, from) => write!(f, "take album {name:?} back from {}", whom(from)),
            Self::Member(group, member) => write!(f, "remove {member} from group {group}"),
            Self::Admin(group, member) => write!(f, "make {member} a plain member of group {group}"),
            Self::Leave(group) => write!(f, "leave group {group}"),
            Self::Block(user) => write!(f, "block {user}"),
            Self::Keeper(keeper) => write!(f, "remove {keeper} from your keepers"),
            Self::Invitation(id) => write!(f, "revoke invitation {id:?}"),
            Self::Session(Some(id)) => write!(f, "end session {id:?}"),
            Self::Session(None) => f.write_str("end all other sessions"),
            Self::Device(Some(name)) => write!(f, "lock out device {name:?}, {cancels}"),
            Self::Device(None) => write!(f, "lock out all other devices, {cancels}"),
        }
    }
}

/// The only match. The name could not be checked when the user typed it.
fn only<T>(matches: impl IntoIterator<Item = T>) -> Result<T, ClientError> {
    let [one] = <[T; 1]>::try_from(Vec::from_iter(matches)).map_err(|all| Refusal::BadRecord {
        record: "name".to_owned(),
        reason: format!("it has {} matches, expected 1", all.len()),
    })?;
    Ok(one)
}

impl LoggedIn {
    async fn carry_out(&self, revocation: Revocation) -> Result<(), UserError> {
        let (user, client, timeout) = (self.user.clone(), &self.client, self.timeout);
        let change: Change = match revocation {
            Revocation::Withdraw(images) => return self.withdraw_queued(images, false).await,
            Revocation::ForcedWithdraw(images) => return self.withdraw_queued(images, true).await,
            Revocation::Views(images, from) => return self.take_back(&images, from).await,
            Revocation::Album(name, from) => {
                let own = self.own_images().await?;
                let albums = BTreeSet::from_iter(own.iter().filter_map(|line| split_title(&line.title).0));
                let album = only(best_matches(&name, Vec::from_iter(albums), |album| album))?;
                let photos = own.iter().filter(|line| split_title(&line.title).0 == Some(album));
                let images = Vec::from_iter(photos.map(|line| line.image));
                return self.take_back(&images, from).await;
            }
            Revocation::Member(group, member) => RemoveMember { admin: user, group, member }.into(),
            Revocation::Admin(group, member) => {
                SetRole { admin: user, group, member, role: Role::Member }.into()
            }
            Revocation::Leave(group) => return self.leave_group(&group).await,
            Revocation::Block(blocked) => Block { user, blocked }.into(),
            Revocation::Keeper(keeper) => return Ok(self.set_keeper(&keeper, false).await.map(drop)?),
            Revocation::Invitation(start) => {
                let open = client.invitations(user.clone()).timeout(timeout).await?;
                let (invitation, _) =
                    only(open.into_iter().filter(|(id, _)| id.to_string().starts_with(&start)))?;
                RevokeInvitation { user, invitation }.into()
            }
            Revocation::Session(Some(start)) => {
                let all = client.sessions(user.clone()).timeout(timeout).await?;
                let (session, _) =
                    only(all.into_iter().filter(|(id, _)| id.to_string().starts_with(&start)))?;
                EndSession { user, session }.into()
            }
            Revocation::Session(None) => EndSessions { user, keep: Some(self.session.token.id()) }.into(),
            Revocation::Device(None) => return self.clone().lock_out_others().await,
            Revocation::Device(Some(text)) => {
                let devices = self.devices().await?;
                let lost = only(
                    devices
                        .others()
                        .filter(|one| one.record.name == text || one.id.to_string().starts_with(&text)),
                )?
                .id;
                return self.lock_out(&devices.without(lost)).await;
            }
        };
        let result = client.repeat(change.clone()).timeout(timeout).await;
        if matches!(change, Change::RemoveMember(_) | Change::SetRole(_) | Change::Block(_))
            && let Err(ClientError::Refused(
                Refusal::UnknownUser { .. } | Refusal::UnknownGroup { .. } | Refusal::NotMember { .. },
            )) = &result
        {
            self.note_ineffective([change]);
        }
        Ok(result?)
    }

    async fn withdraw_queued(&self, mut images: Vec<ImageId>, is_forced: bool) -> Result<(), UserError> {
        let own = BTreeSet::from_iter(self.own_images().await?.iter().map(|line| line.image));
        // The answer to an earlier attempt may have been lost.
        self.forget_content_keys(&Vec::from_iter(images.extract_if(.., |image| !own.contains(image))))?;
        let mut spared = Box::pin(self.prepare_deletion(&images)).await?;
        spared.retain(|_| !is_forced);
        images.retain(|image| !spared.contains(image));
        for image in images {
            match self.withdraw_unprepared(image).await {
                Err(UserError::Client(ClientError::Refused(Refusal::UnknownImage { .. }))) => {}
                done => done?,
            }
        }
        if spared.is_empty() {
            return Ok(());
        }
        self.take_back(&spared, None).await?;
        Err(UserError::OnlyTakenBack { count: spared.len() as u32 })
    }

    pub(crate) async fn take_back(
        &self,
        images: &[ImageId],
        from: Option<UserOrGroup>,
    ) -> Result<(), UserError> {
        let changes = self.revocations(images, from.as_ref()).await?;
        for change in &changes {
            let turn = Turn { request: self.client.request_id(), again: false };
            match change.ask(&self.client, turn, self.deadline()).await {
                Err(ClientError::Refused(
                    Refusal::UnknownImage { .. } | Refusal::UnknownGroup { .. } | Refusal::NoGrant { .. },
                )) => {}
                done => done?,
            }
        }
        Ok(())
    }
}

impl Queue {
    /// The revocations that wait, in order.
    pub fn revocations(&self) -> Result<Vec<QueuedRevocation>, UserError> {
        let path = self.folder.join(NAME);
        match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
            read => {
                let bytes = read.map_err(FileError::at(&path))?;
                serde_json::from_slice(&bytes).map_err(|_| UserError::QueueUnreadable { path })
            }
        }
    }

    /// Whether no change of any kind waits.
    pub fn is_empty(&self) -> Result<bool, UserError> {
        Ok(self.waiting()?.is_empty() && self.revocations()?.is_empty())
    }

    /// Adds a revocation at the end.
    pub fn add_revocation(&self, change: Revocation) -> Result<(), UserError> {
        file::change(&self.folder, |content| {
            let mut all = self.revocations()?;
            if all.len() >= MAX_WAITING {
                return Err(UserError::QueueFull { limit: MAX_WAITING });
            }
            content.last = content.last.max(all.last().map_or(0, |last| last.number)) + 1;
            all.push(QueuedRevocation { number: content.last, since_ms: system_clock()(), change });
            self.store_revocations(&all)
        })?
    }

    /// Like [`Self::cancel`].
    pub fn cancel_revocation(&self, number: u64) -> Result<Option<QueuedRevocation>, UserError> {
        file::change(&self.folder, |_| {
            let mut all = self.revocations()?;
            let Some(at) = all.iter().position(|one| one.number == number) else { return Ok(None) };
            let cancelled = all.remove(at);
            self.store_revocations(&all).map(|()| Some(cancelled))
        })?
    }

    fn store_revocations(&self, all: &[QueuedRevocation]) -> Result<(), UserError> {
        let path = self.folder.join(NAME);
        let text = serde_json::to_string(all).map_err(|error| FileError::at(&path)(error.into()))?;
        Ok(secret::replace(&path, &text, secret::PRIVATE)?)
    }

    /// Carries one out, tells the user, and removes it, unless it has to be tried again.
    pub(super) async fn settle_revocation(
        &self,
        queued: QueuedRevocation,
        timeout: std::time::Duration,
    ) -> Result<(), UserError> {
        let QueuedRevocation { number, since_ms, change } = queued;
        let (me, at) = (LoggedIn { timeout, ..self.me.clone() }, moment(since_ms));
        let is_final = |error: &ClientError| match error {
            ClientError::Refused(refusal) => refusal.is_remembered(),
            error => *error == ClientError::NotProven,
        };
        // After a rollback, the lost changes come first: they may have put further photos into an album.
        if me.check_history().await? {
            return Err(ClientError::Refused(Refusal::NoSession).into());
        }
        match me.carry_out(change.clone()).await {
            Ok(())
                if matches!(change, Revocation::Album(..) | Revocation::Views(_, None))
                    && me.was_restored_since(since_ms.saturating_sub(REQUEST_WINDOW_MS)) =>
            {
                tracing::warn!(
                    "done now, queued at {at}: {change}. The cluster was restored, so this misses what your other \
                     devices have moved or shared since the backup: log in there, and repeat it"
                );
            }
            Ok(()) => tracing::warn!("done now, queued at {at}: {change}"),
            Err(UserError::Client(error) | UserError::NotRekeyed { error, .. }) if !is_final(&error) => {
                return Err(error.into());
            }
            Err(error @ UserError::File(_)) => return Err(error),
            Err(error) => tracing::warn!("refused, queued at {at}: {change}: {}", with_causes(&error)),
        }
        self.cancel_revocation(number).map(drop)
    }
}
