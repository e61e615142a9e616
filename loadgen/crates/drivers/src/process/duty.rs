//! Slows a process by stopping it for a part of the time.

use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep_until},
};

/// The process runs and stops once in each period. It is so short that heartbeats and election timeouts only notice a
/// slow processor.
const PERIOD: Duration = Duration::from_millis(20);

/// Lets a process run for a share of its time. Dropping this leaves the process in its current state.
#[derive(Debug)]
pub(super) struct Duty(JoinSet<()>);

impl Duty {
    /// Begins with a stopped process.
    pub(super) fn begin(pid: Pid, share: f64) -> Self {
        let mut turns = JoinSet::new();
        turns.spawn(take_turns(pid, PERIOD.mul_f64(1.0 - share)));
        Self(turns)
    }

    /// Sends no further signal. The process may be stopped.
    pub(super) async fn end(mut self) {
        self.0.shutdown().await;
    }
}

/// Stops the process for part of every period. A process that cannot be signalled has ended.
async fn take_turns(pid: Pid, still: Duration) {
    let mut begin = Instant::now();
    loop {
        sleep_until(begin + still).await;
        if kill_process(pid, Signal::CONT).is_err() {
            return;
        }
        // Times are computed from the first one, so that rounding errors do not accumulate. Missed periods are skipped.
        begin = (begin + PERIOD).max(Instant::now());
        sleep_until(begin).await;
        if kill_process(pid, Signal::STOP).is_err() {
            return;
        }
    }
}
