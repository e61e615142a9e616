//! Logs out while the cluster does not answer. The token is deleted at once, and the next login ends its session.

use std::fs;

use veil_directory::EndSession;
use veil_env::{FileError, files::secret};
use veil_types::UserName;

use crate::{Device, LoggedIn, StoredSession, UserError};

/// The extension of the file with the id of the session.
pub(super) const ABANDONED: &str = "abandoned";

impl LoggedIn {
    /// Deletes the session from this device, although the cluster has not ended it.
    pub fn abandon_session(&self) -> Result<(), UserError> {
        self.home.forget_session(&self.user)?;
        let id = serde_json::json!(self.session.token.id()).to_string();
        Ok(secret::replace(&self.home.file(&self.user, ABANDONED), &id, secret::PRIVATE)?)
    }
}

impl Device {
    /// Uses a `new` session to end one that was abandoned.
    pub(crate) async fn end_abandoned(&self, user: &UserName, new: &StoredSession) -> Result<(), UserError> {
        let path = self.home.file(user, ABANDONED);
        let Ok(session) = serde_json::from_slice(&fs::read(&path).unwrap_or_default()) else { return Ok(()) };
        let client = self.client.in_session(new.token.clone());
        match client.end_session(EndSession { user: user.clone(), session }).timeout(self.timeout).await {
            Err(error) if error.is_unanswered() => Ok(()),
            _ => Ok(fs::remove_file(&path).map_err(FileError::at(&path))?),
        }
    }
}
