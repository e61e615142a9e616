//! Detects stalls of the run itself, because it was suspended or got no processor time.
//!
//! The run injects faults, forwards connections through its proxies, and may contain the load generator. So nothing
//! that failed to happen during a stall can be blamed on the cluster.

use std::time::Duration;

use tokio::{sync::watch, task::JoinSet, time::Instant};

/// The interval between checks.
const PERIOD: Duration = Duration::from_millis(100);

/// Watches for stalls until it is dropped.
pub(crate) struct Stalls {
    longest: watch::Receiver<Duration>,
    _watching: JoinSet<()>,
}

impl Stalls {
    /// Starts to watch for stalls of this process.
    pub(crate) fn watch() -> Self {
        let (found, longest) = watch::channel(Duration::ZERO);
        let mut watching = JoinSet::new();
        watching.spawn(async move {
            loop {
                let due = Instant::now() + PERIOD;
                tokio::time::sleep_until(due).await;
                let late = due.elapsed();
                found.send_if_modified(|longest| {
                    let longer = late > *longest;
                    *longest = late.max(*longest);
                    longer
                });
            }
        });
        Self { longest, _watching: watching }
    }

    /// The longest stall so far.
    pub(crate) fn longest(&self) -> Duration {
        *self.longest.borrow()
    }
}
