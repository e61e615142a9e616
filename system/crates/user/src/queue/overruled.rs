//! Drops queued grants that could undo a later revocation.
//!
//! This device's own revocations wait behind its grants. Those of other devices do not, and the directory does not record
//! when they were made. So if there are other devices, a queued grant never lifts a revocation.

use std::collections::BTreeSet;

use tokio::time::Instant;
use veil_directory::extension::album::Ending;

use super::{Queue, Settled, SettledAs};
use crate::{LoggedIn, UserError, UserOrGroup};

impl Queue {
    pub(super) async fn drop_overruled(
        &self,
        deadline: Instant,
        mut on_settled: impl FnMut(Settled),
    ) -> Result<(), UserError> {
        let waiting = self.waiting()?;
        let images = BTreeSet::from_iter(waiting.iter().filter_map(|one| one.change.granted_image()));
        if images.is_empty() {
            return Ok(());
        }
        let me = LoggedIn { timeout: deadline.saturating_duration_since(Instant::now()), ..self.me.clone() };
        let blocked = me.client.blocked(me.user.clone()).deadline(deadline).await?;
        let grants = match me.is_only_device().await? {
            true => Vec::new(),
            false => me.photo_grants(&Vec::from_iter(images)).await?,
        };
        for one in waiting {
            let Some((image, whom, 1..)) = one.change.views_set() else { continue };
            let of_image = || grants.iter().filter(|grant| grant.image == image);
            // It may have been taken back from everybody.
            let is_closed = of_image().all(|grant| grant.left == 0);
            let mut revoked =
                of_image().filter(|grant| grant.left == 0 && grant.ending == Some(Ending::Revoked));
            let is_overruled = revoked.any(|grant| is_closed || grant.whom == whom)
                || matches!(&whom, UserOrGroup::User(user) if blocked.contains(user));
            if is_overruled && let Some(waiting) = self.cancel(one.number)? {
                on_settled(Settled { waiting, end: SettledAs::Overruled });
            }
        }
        Ok(())
    }
}
