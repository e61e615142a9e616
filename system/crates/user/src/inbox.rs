//! Reads a user's inbox.

use std::collections::BTreeMap;

use veil_client::ClientError;
use veil_directory::{Acknowledge, Posted};
use veil_types::ImageId;

use crate::LoggedIn;

/// The complete content of an inbox.
#[derive(Debug, Default)]
pub struct Inbox {
    /// Notices with their numbers, in order.
    pub notices: Vec<(u64, Posted)>,
    /// The titles of the images that the notices are about.
    pub titles: BTreeMap<ImageId, String>,
    /// Number of notices that were dropped because the inbox was full.
    pub dropped: u64,
}

impl LoggedIn {
    /// Reads all notices that are not acknowledged.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn inbox(&self) -> Result<Inbox, ClientError> {
        let mut inbox = Inbox::default();
        loop {
            let after = inbox.notices.last().map(|(number, _)| *number);
            let page = self.client.inbox(self.user.clone(), after).timeout(self.timeout).await?;
            inbox.dropped = page.dropped.max(inbox.dropped);
            if page.notices.is_empty() {
                return Ok(inbox);
            }
            inbox.notices.extend(page.notices);
            inbox.titles.extend(page.titles);
        }
    }

    /// Acknowledges the notices in `inbox`, but not later ones.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn acknowledge(&self, inbox: &Inbox) -> Result<(), ClientError> {
        let Some((upto, _)) = inbox.notices.last() else { return Ok(()) };
        let acknowledge = Acknowledge { user: self.user.clone(), upto: *upto };
        self.client.acknowledge(acknowledge).timeout(self.timeout).await
    }
}
