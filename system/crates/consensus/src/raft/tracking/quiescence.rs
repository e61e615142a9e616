//! Whether this node is quiesced: nobody uses the cluster, so the node asks and checks less often.

use std::time::Duration;

use tokio::{
    sync::watch,
    time::{Instant, sleep_until},
};

/// A node may quiesce when it was not used for this long.
const IDLE_AFTER: Duration = Duration::from_secs(2);

struct State {
    /// When the node was last used.
    used: Instant,
    /// When the last quiescence has ended, or will end.
    until: Instant,
}

/// Clones share state.
#[derive(Clone)]
pub(crate) struct Quiescence(watch::Sender<State>);

impl Default for Quiescence {
    fn default() -> Self {
        let now = Instant::now();
        Self(watch::Sender::new(State { used: now, until: now }))
    }
}

impl Quiescence {
    /// The node is used. This ends quiescence.
    pub(crate) fn wake(&self) {
        let now = Instant::now();
        self.0.send_if_modified(|state| {
            let rested = state.until > now;
            *state = State { used: now, until: state.until.min(now) };
            rested
        });
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.0.borrow().used.elapsed() >= IDLE_AFTER
    }

    /// Rests until then, unless the node was used lately.
    pub(crate) fn begin(&self, until: Instant) {
        self.0.send_if_modified(|state| {
            if state.used.elapsed() >= IDLE_AFTER {
                state.until = state.until.max(until);
            }
            // Whoever pauses looks again at the previous end.
            false
        });
    }

    /// When the last quiescence has ended, or will end.
    pub(crate) fn until(&self) -> Instant {
        self.0.borrow().until
    }

    /// Waits until `awake` after `since`, and while the node is quiesced, until `quiesced` after it.
    pub(crate) async fn pause(&self, since: Instant, awake: Duration, quiesced: Duration) {
        sleep_until(since + awake).await;
        let mut state = self.0.subscribe();
        loop {
            let until = state.borrow_and_update().until.min(since + quiesced);
            if until <= Instant::now() {
                return;
            }
            tokio::select! {
                () = sleep_until(until) => {}
                // Cannot fail: `self` owns the sender.
                _ = state.changed() => {}
            }
        }
    }
}
