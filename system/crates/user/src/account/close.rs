//! Closes a user's account. Its name stays taken, so that nobody can pose as the user.

use std::{fs, io::ErrorKind, path::Path};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use veil_client::{ClientError, Credential};
use veil_crypto::identity::Password;
use veil_directory::{
    EndSessions, Refusal, RevokeInvitation, SetKeeperGroups, SetKeepers, Unblock,
    extension::second_copies::{KeptOwners, StopKeeping},
};
use veil_env::FileError;
use veil_types::ImageId;

use super::log_out::ABANDONED;
use crate::{LoggedIn, UserError, keepers::KEEP_FOR, queue::AT_A_TIME};

/// The extensions of a user's files in the folder `users`.
const FILES: [&str; 12] = [
    "device",
    ABANDONED,
    KEEP_FOR,
    "answers.toml",
    "refused",
    "renewals",
    "library",
    "page",
    "peer",
    "key.next",
    "key",
    "session",
];

impl LoggedIn {
    /// [Withdraws](Self::withdraw) images, but does not [prepare](Self::prepare_undelete) their undeletion. Those that are
    /// withdrawn already count as done.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn withdraw_all(&self, images: &[ImageId]) -> Result<(), UserError> {
        let each = stream::iter(images).map(async |image| match self.withdraw_unprepared(*image).await {
            Err(UserError::Client(ClientError::Refused(Refusal::UnknownImage { .. }))) => Ok(()),
            withdrawn => withdrawn,
        });
        each.buffer_unordered(AT_A_TIME).try_collect().await
    }

    /// Deletes the content keys that this device has kept of these images.
    ///
    /// # Errors
    /// If a file cannot be deleted.
    pub fn forget_content_keys(&self, images: &[ImageId]) -> Result<(), UserError> {
        images.iter().try_for_each(|image| self.forget_content_key(*image))
    }

    /// Withdraws all images of the user, removes the user's other records, and replaces the password by one that nobody
    /// keeps. The key has to be [new](Self::rekey). Returns the number of images. It can be repeated.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn close_account(&self) -> Result<usize, UserError> {
        let Self { client, user, timeout, .. } = self;
        let key = Credential::Key(self.home.own_key(user)?);
        let unknown = Password::try_from(client.draw_token().to_text()).expect("a token has 64 characters");
        client.set_password(user.clone(), unknown, &key).timeout(*timeout).await?;

        let images: Vec<ImageId> = self.own_images().await?.iter().map(|line| line.image).collect();
        self.withdraw_all(&images).await?;
        self.remove_records().await?;
        self.stop_keeping().await?;
        Ok(images.len())
    }

    /// Ends all sessions of a closed account, and deletes its files from the home folder. Returns those that cannot be deleted.
    ///
    /// # Errors
    /// If the cluster does not answer, in which case nothing is deleted.
    pub async fn forget_account(&self) -> Result<Vec<FileError>, UserError> {
        let Self { client, user, home, timeout, .. } = self;
        let is_last = home.last_user()?.as_ref() == Some(user);
        client.end_sessions(EndSessions { user: user.clone(), keep: None }).timeout(*timeout).await?;
        let folders = ["content-keys", "sealed", "queue", "journal"]
            .map(|folder| removed(&home.folder().join(folder).join(user.as_str()), remove_busy_folder));
        let files = FILES.iter().map(|ending| home.file(user, ending));
        let files = files.chain(is_last.then(|| home.users().join("last")));
        let files = files.map(|path| removed(&path, |path| fs::remove_file(path)));
        Ok(folders.into_iter().chain(files).filter_map(Result::err).collect())
    }

    /// Tells the owners that the copies here are gone. To them, the user would only seem to be offline.
    async fn stop_keeping(&self) -> Result<(), ClientError> {
        let Self { client, user, timeout, .. } = self;
        loop {
            let owners = client.query(KeptOwners { keeper: user.clone() }).timeout(*timeout).await?;
            if owners.is_empty() {
                return Ok(());
            }
            client.execute(StopKeeping { keeper: user.clone(), owners }).timeout(*timeout).await?;
        }
    }

    async fn remove_records(&self) -> Result<(), UserError> {
        let (client, user, timeout) = (&self.client, || self.user.clone(), self.timeout);
        client.set_keepers(SetKeepers { user: user(), keepers: Vec::new() }).timeout(timeout).await?;
        client
            .set_keeper_groups(SetKeeperGroups { user: user(), groups: Vec::new() })
            .timeout(timeout)
            .await?;
        for (group, _) in client.groups_of(user()).timeout(timeout).await? {
            self.leave_group(&group).await?;
        }
        for (invitation, _) in client.invitations(user()).timeout(timeout).await? {
            client.revoke_invitation(RevokeInvitation { user: user(), invitation }).timeout(timeout).await?;
        }
        for blocked in client.blocked(user()).timeout(timeout).await? {
            client.unblock_user(Unblock { user: user(), blocked }).timeout(timeout).await?;
        }
        Ok(self.acknowledge(&self.inbox().await?).await?)
    }
}

/// Removes a file or a folder, unless it is gone already.
///
/// # Errors
/// Any other error of `remove`.
pub fn removed(path: &Path, remove: impl FnOnce(&Path) -> std::io::Result<()>) -> Result<(), FileError> {
    match remove(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(FileError::at(path)(error)),
        _ => Ok(()),
    }
}

/// Removes a folder with all that is in it, even if another program adds a file meanwhile.
///
/// # Errors
/// Those of [`fs::remove_dir_all`]. That the folder is not empty, only after many attempts.
pub fn remove_busy_folder(path: &Path) -> std::io::Result<()> {
    for _ in 0..100 {
        match fs::remove_dir_all(path) {
            Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => {}
            result => return result,
        }
    }
    fs::remove_dir_all(path)
}
