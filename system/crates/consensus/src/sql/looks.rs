//! Reads that must not be stale wait for the next look at the database.
//!
//! A look reads the end of the log, and applies everything up to it. All reads that arrive during a look share the next one,
//! so the number of looks does not grow with the number of reads.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

use crate::BarrierError;

/// How long a read may wait.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// The looks at the database, numbered from 1.
#[derive(Default)]
pub(super) struct Looks {
    begun: AtomicU64,
    ended: watch::Sender<Ended>,
    wanted: Notify,
}

#[derive(Debug, Clone, Default)]
struct Ended {
    /// The last look that succeeded.
    good: u64,
    /// The last look that failed, and why.
    failed: u64,
    reason: String,
}

impl Looks {
    /// Begins a look, and returns its number.
    pub(super) fn begin(&self) -> u64 {
        self.begun.fetch_add(1, Ordering::SeqCst) + 1
    }

    /// The directory reflects everything that was acknowledged before this look began.
    pub(super) fn succeed(&self, look: u64) {
        self.ended.send_modify(|ended| ended.good = look);
    }

    pub(super) fn fail(&self, look: u64, reason: String) {
        self.ended.send_modify(|ended| (ended.failed, ended.reason) = (look, reason));
    }

    /// Requests a look.
    pub(super) fn want(&self) {
        self.wanted.notify_one();
    }

    /// Completes when a look is requested.
    pub(super) async fn wanted(&self) {
        self.wanted.notified().await;
    }

    /// Waits for a look that begins after this call.
    ///
    /// # Errors
    /// If it fails, or does not end in time.
    pub(super) async fn next(&self) -> Result<(), BarrierError> {
        let before = self.begun.load(Ordering::SeqCst);
        let mut looks = self.ended.subscribe();
        self.want();
        let next = looks.wait_for(|ended| ended.good > before || ended.failed > before);
        let ended = match timeout(READ_TIMEOUT, next).await {
            Ok(Ok(ended)) => ended.clone(),
            _ => return Err(BarrierError::Unconfirmed("the database has not answered in time".to_owned())),
        };
        match ended.good > before {
            true => Ok(()),
            false => Err(BarrierError::Unconfirmed(ended.reason)),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_read_waits_for_a_look_that_begins_after_it() {
        let looks = Looks::default();
        let earlier = looks.begin();
        let mut read = Box::pin(looks.next());
        assert!(read.as_mut().now_or_never().is_none());
        looks.wanted().await;
        looks.succeed(earlier);
        assert!(read.as_mut().now_or_never().is_none(), "this look may have missed something");
        looks.succeed(looks.begin());
        assert_eq!(read.await, Ok(()));
    }

    #[tokio::test]
    async fn a_read_is_told_why_the_look_failed() {
        let looks = Looks::default();
        let mut read = Box::pin(looks.next());
        assert!(read.as_mut().now_or_never().is_none());
        looks.fail(looks.begin(), "refused".to_owned());
        assert_eq!(read.await, Err(BarrierError::Unconfirmed("refused".to_owned())));
    }
}
