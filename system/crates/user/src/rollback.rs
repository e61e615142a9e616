//! Notices that the directory has gone back in time, by its [checkpoints](veil_directory::extension::rollback).

use veil_directory::extension::rollback::{NextCheckpoint, RecordRollback};
use veil_types::UserName;

use crate::{Device, LoggedIn, UserError, journal::Journal};

impl Device {
    pub(crate) async fn check_history(&self, user: &UserName) -> Result<bool, UserError> {
        let (journal, client) = (Journal::without_session(&self.home, user), self.client.without_session());
        if !journal.exists() {
            return Ok(false);
        }
        let last = journal.checkpoint()?;
        let next = match client.query(NextCheckpoint { last }).timeout(self.timeout).await {
            Err(error) if error.needs_upgrade() => return Ok(false),
            next => next?,
        };
        match (last, next) {
            (Some(proof), None) => client.execute(RecordRollback { proof }).timeout(self.timeout).await?,
            (_, Some(new)) if last.is_none_or(|last| new.replaces(&last, veil_env::system_clock()())) => {
                journal.store_checkpoint(&new)?;
            }
            _ => {}
        }
        Ok(next.is_none())
    }
}

impl LoggedIn {
    /// Stores a current checkpoint, which vouches for all changes so far. If the last one proves a rollback, it makes the
    /// cluster record that instead, which ends all sessions, and returns `true`.
    #[doc(hidden)]
    pub async fn check_history(&self) -> Result<bool, UserError> {
        self.device().check_history(&self.user).await
    }
}
