//! Ends the [hold](veil_directory::extension::hold) on the user's shared photos, once this device has caught up.

use veil_client::ClientError;
use veil_crypto::identity::SessionId;
use veil_directory::extension::{
    dump::unfinished_load,
    hold::{AwaitedDevices, ReleaseViews},
};

use crate::{LoggedIn, UserError};

impl LoggedIn {
    /// See [`AwaitedDevices`].
    async fn awaited_devices(&self) -> Result<Option<Vec<Option<String>>>, ClientError> {
        match self.client.query(AwaitedDevices { owner: self.user.clone() }).timeout(self.timeout).await {
            Err(error) if error.needs_upgrade() => Ok(None),
            awaited => awaited,
        }
    }

    /// Whether a restore keeps the user's shared photos closed.
    pub(crate) async fn is_held(&self) -> Result<bool, ClientError> {
        Ok(self.awaited_devices().await?.is_some())
    }

    /// Tells the cluster that this device has caught up, and adds to `lines` what the user must be told. It waits in
    /// place of the `lost` devices, which the cluster does not know of.
    pub(super) async fn report_caught_up(
        &self,
        lost: Vec<String>,
        lines: &mut Vec<String>,
    ) -> Result<(), UserError> {
        if !lost.is_empty() {
            lines.push(format!(
                "your shared photos stay closed, because the backup lacks what you may have taken back on: {}. Log in \
                 there, and then open them with `veil reopen`",
                lost.join(", ")
            ));
            return Ok(());
        }
        self.release(Some(self.session.token.id()), lines).await?;
        if let Some(awaited) = self.awaited_devices().await? {
            let names = awaited
                .into_iter()
                .map(|name| name.unwrap_or_else(|| "a device that was locked out".to_owned()));
            lines.push(format!(
                "your shared photos stay closed until you have also logged in on: {}. If that is not possible, share \
                 them again, or open all with `veil reopen`",
                Vec::from_iter(names).join(", ")
            ));
        }
        Ok(())
    }

    /// Opens the photos that a restore keeps closed, without waiting for the user's other devices.
    ///
    /// # Errors
    /// If this device cannot catch up, or the cluster refuses or does not answer.
    pub async fn reopen(&self) -> Result<(), UserError> {
        if self.journal().is_check_due() {
            match self.catch_up().await {
                // The operator may never finish it.
                Err(UserError::Client(ClientError::Refused(refusal))) if refusal == unfinished_load() => {}
                caught_up => drop(caught_up?),
            }
        }
        match self.is_held().await? {
            true => self.release(None, &mut Vec::new()).await,
            false => Ok(()),
        }
    }

    async fn release(&self, session: Option<SessionId>, lines: &mut Vec<String>) -> Result<(), UserError> {
        // It has the revocations that were made while the cluster was away.
        let queue = self.queue();
        Box::pin(queue.deliver(self.timeout, |settled| lines.push(settled.to_string()))).await?;
        Ok(self
            .client
            .execute(ReleaseViews { owner: self.user.clone(), session })
            .timeout(self.timeout)
            .await?)
    }
}
