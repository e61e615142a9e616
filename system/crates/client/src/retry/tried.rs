//! The attempts of a request so far, and what is certain about its outcome.

use std::{
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use tokio::time::Instant;
use veil_crypto::identity::CHALLENGE_LIFETIME_MS;
use veil_wire::client::Asked;

use crate::ClientError;

/// The first pause before a busy node is asked again. It doubles up to [`PAUSE_MAX`]. All pauses are jittered.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(4);
/// The longest such pause. A change of leader ends it early.
const PAUSE_MAX: Duration = Duration::from_millis(64);

/// The attempts of a request so far.
pub(super) struct Attempts {
    began: Instant,
    deadline: Instant,
    pause: Duration,
    /// Whether a connection was lost since the last pause.
    pub(super) lost: bool,
    /// How often a node has named another one.
    pub(super) redirects: u32,
    /// Whether the request changes anything.
    has_effect: bool,
    /// The number of attempts that may have taken effect, or may still do so.
    open: AtomicU32,
    /// The number of attempts that were not answered in time.
    timeouts: AtomicU32,
    /// Why the last attempt failed.
    pub(super) last: String,
}

impl Attempts {
    /// `open` earlier attempts may still take effect.
    pub(super) fn new(request: &Asked, open: u32, deadline: Instant) -> Self {
        Self {
            began: Instant::now(),
            deadline,
            pause: PAUSE_MIN,
            lost: false,
            redirects: 0,
            has_effect: request.request.has_effect(),
            open: AtomicU32::new(open),
            timeouts: AtomicU32::new(0),
            last: "no node was reached".to_owned(),
        }
    }

    pub(super) fn time_left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// Notes that an attempt is sent.
    pub(super) fn opens(&self) {
        self.open.fetch_add(self.has_effect.into(), Ordering::Relaxed);
    }

    /// Notes that an attempt had no effect, and will have none.
    pub(super) fn closes(&self) {
        self.open.fetch_sub(self.has_effect.into(), Ordering::Relaxed);
    }

    /// Notes that an attempt was not answered in time.
    pub(super) fn times_out(&self) {
        self.timeouts.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn timeouts(&self) -> u32 {
        self.timeouts.load(Ordering::Relaxed)
    }

    pub(super) fn open(&self) -> u32 {
        self.open.load(Ordering::Relaxed)
    }

    /// The result after one attempt was declined. The error is certain only if no other attempt is open.
    pub(super) fn declined(mut self, error: ClientError) -> ClientError {
        // All attempts have the same proof. Until its challenge may have expired, the leader refuses all or none.
        let refuses_all = error == ClientError::NotProven
            && self.began.elapsed() < Duration::from_millis(CHALLENGE_LIFETIME_MS / 2);
        match self.open() > 0 && !refuses_all {
            true => {
                self.last = error.to_string();
                self.give_up()
            }
            false => error,
        }
    }

    pub(super) fn give_up(self) -> ClientError {
        let waited = self.began.elapsed();
        match self.open() > 0 {
            true => ClientError::OutcomeUnknown { waited, last: self.last },
            false => ClientError::TimedOut { waited, last: self.last },
        }
    }

    /// The next pause. Each one is longer than the previous one.
    pub(super) fn next_pause(&mut self) -> Duration {
        let pause = self.pause;
        self.pause = (pause * 2).min(PAUSE_MAX);
        pause
    }
}

#[cfg(test)]
mod tests {
    use veil_wire::client::Request;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_wrong_proof_is_certain_although_an_attempt_was_abandoned() {
        let abandoned =
            || Attempts::new(&Asked { session: None, request: Request::Status }, 1, Instant::now());
        assert_eq!(abandoned().declined(ClientError::NotProven), ClientError::NotProven);
        let old = abandoned();
        tokio::time::advance(Duration::from_millis(CHALLENGE_LIFETIME_MS)).await;
        assert!(matches!(old.declined(ClientError::NotProven), ClientError::OutcomeUnknown { .. }));
    }
}
