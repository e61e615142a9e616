//! Decides when a request is repeated: at once, after a pause, or when there is news of a leader.

use std::{
    future::{Future, pending},
    time::Duration,
};

use super::{attempt::Next, tried::Attempts};
use crate::{Inner, follow::leads};

/// How long a request waits for news of a leader before it asks any node. Lost nodes are followed again within this
/// time.
const NEWS_PAUSE: Duration = Duration::from_millis(150);
/// The number of redirects in a row that are followed without a pause.
const REDIRECTS: u32 = 2;

impl Inner {
    /// Waits until it is time for the next attempt. The previous one was sent to `address` and began in `term`.
    pub(super) async fn wait(&self, attempts: &mut Attempts, next: Next, address: &str, term: u64) {
        let led = self.leads_elsewhere(address, Some(term));
        let again = match next {
            Next::Now => false,
            Next::Anew => std::mem::replace(&mut attempts.lost, true),
            Next::There => {
                attempts.redirects += 1;
                attempts.redirects > REDIRECTS
            }
            Next::News => {
                attempts.lost = false;
                let pause = self.jittered(NEWS_PAUSE).min(attempts.time_left());
                // Continue whether or not there was news.
                let _ = tokio::time::timeout(pause, led).await;
                return;
            }
            Next::Later => return self.back_off(attempts, led).await,
        };
        if again {
            attempts.lost = false;
            // The named node may have died. Pause, so that this is no busy loop.
            self.back_off(attempts, pending()).await;
        }
    }

    /// Pauses, longer each time, or until `early` completes.
    pub(super) async fn back_off(&self, attempts: &mut Attempts, early: impl Future<Output = ()>) {
        let pause = self.jittered(attempts.next_pause()).min(attempts.time_left());
        let _ = tokio::time::timeout(pause, early).await;
    }

    /// Waits until another node than the one at `address` leads, or the same one in a term after `term`.
    pub(super) async fn leads_elsewhere(&self, address: &str, term: Option<u64>) {
        let mut leadership = self.leadership.subscribe();
        let elsewhere = leadership.wait_for(|now| {
            let elsewhere = !leads(now, address) || term.is_some_and(|term| now.term > term);
            now.leader.is_some() && elsewhere && !self.is_denied(now)
        });
        // The sender lives at least as long as this borrow.
        let _ = elsewhere.await;
    }

    /// A random time between half and one and a half times `time`, so that waiting requests do not all return at once.
    fn jittered(&self, time: Duration) -> Duration {
        time.mul_f64(0.5 + (self.entropy.bits() as u8 as f64) / 256.0)
    }
}
