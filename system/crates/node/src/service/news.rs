//! Notifies users of new notices in their inboxes.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use veil_directory::{Actor, PAGE_LIMIT, Permission, Refusal};
use veil_wire::client::{Answer, NEWS_TIMEOUT_MS, Reply, ServiceError};

use super::ClientService;

impl ClientService {
    /// The notices after number `after`. If there are none yet, waits for new ones.
    pub(super) async fn await_news(&self, actor: Actor, after: Option<u64>) -> Answer {
        let until = Instant::now() + Duration::from_millis(NEWS_TIMEOUT_MS);
        let mut leadership = self.consensus.leadership();
        let user = self.authorise(actor, &Permission::AnyUser).await?;
        let user = user.ok_or(ServiceError::Declined(Refusal::NoSession))?;
        // From here on, every change that this node applies is noticed.
        let inbox = self.consensus.news().of(&user);
        let mut inbox =
            inbox.map_err(|limit| ServiceError::busy("requests for news", limit as u64, limit as u64))?;
        // Another node may have led before, or may lead already.
        self.confirm().await?;
        loop {
            if !self.leads() {
                return Err(self.not_leader().await);
            }
            // The session may have ended in the meantime.
            self.authorise_here(actor, &Permission::User(&user), true)?;
            let page = self.consensus.directory().inbox(&user, after, PAGE_LIMIT);
            if !page.notices.is_empty() || Instant::now() >= until {
                return Ok(Reply::Inbox(page));
            }
            tokio::select! {
                () = inbox.changed() => {}
                // Cannot fail: the log keeps the sender.
                _ = leadership.changed() => {}
                () = sleep_until(until) => {}
            }
        }
    }
}
