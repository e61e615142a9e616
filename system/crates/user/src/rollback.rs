//! Notices that the directory has gone back in time, by its [checkpoints](veil_directory::extension::rollback).

use veil_client::ClientError;
use veil_directory::{
    Refusal,
    extension::rollback::{NextCheckpoint, RecordRollback},
};
use veil_env::{os_error::with_causes, system_clock};
use veil_types::UserName;

use crate::{Device, LoggedIn, UserError, journal::Journal};

impl Device {
    pub(crate) async fn check_history(&self, user: &UserName) -> Result<bool, UserError> {
        let (journal, client) = (Journal::without_session(&self.home, user), self.client.without_session());
        if !journal.exists() {
            return Ok(false);
        }
        let [first, last] = journal.checkpoints()?;
        let next = client.query(NextCheckpoint { last }).timeout(self.timeout).await?;
        match next {
            // If the cluster was resumed with a slow clock, the two lie in different gaps.
            None => {
                for proof in first.into_iter().chain(last) {
                    client.execute(RecordRollback { proof }).timeout(self.timeout).await?;
                }
            }
            Some(new) if last.is_none_or(|last| new.replaces(&last, system_clock()())) => {
                journal.store_checkpoint(&new)?;
            }
            Some(_) => {}
        }
        Ok(next.is_none())
    }
}

impl LoggedIn {
    /// Stores a current checkpoint, which vouches for all changes so far. If the last one proves a rollback, it makes the
    /// cluster record that instead, which ends all sessions, and returns `true`.
    pub async fn check_history(&self) -> Result<bool, UserError> {
        self.device().check_history(&self.user).await
    }

    /// Repeats the revocations that a restore has lost, before a decision relies on them. After a rollback, it fails
    /// like any request of a session that has ended.
    pub(crate) async fn ensure_revocations_hold(&self) -> Result<(), ClientError> {
        let checked = async {
            let journal = self.journal();
            // This runs for every photo of a folder, so it stores no checkpoint.
            if let [_, last @ Some(_)] = journal.checkpoints()? {
                let next = self.client.query(NextCheckpoint { last }).timeout(self.timeout).await?;
                if next.is_none() {
                    self.check_history().await?;
                    return Err(ClientError::Refused(Refusal::NoSession).into());
                }
            }
            if journal.is_check_due() {
                Box::pin(self.catch_up())
                    .await?
                    .iter()
                    .for_each(|line| tracing::warn!("{}", veil_types::one_line(line)));
            }
            Ok(())
        };
        match checked.await {
            Err(UserError::Client(error)) if !error.needs_upgrade() => return Err(error),
            Err(error) => {
                tracing::warn!("cannot check for changes lost in a restore: {}", with_causes(&error));
            }
            Ok(()) => {}
        }
        Ok(())
    }
}
