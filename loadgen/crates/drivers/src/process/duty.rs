//! Slows a process by stopping it for a part of the time.

use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep_until},
};

use crate::procfs;

/// The processes that get the signals for a node.
#[derive(Debug, Clone, Copy)]
pub(super) struct Group {
    pub(super) root: Pid,
    pub(super) is_supervisor: bool,
}

impl Group {
    pub(super) fn pids(self) -> Vec<Pid> {
        match self.is_supervisor {
            true => procfs::descendants(self.root).iter().map(|process| process.pid).collect(),
            false => vec![self.root],
        }
    }
}

/// The process runs and stops once in each period. It is so short that heartbeats and election timeouts only notice a
/// slow processor.
const PERIOD: Duration = Duration::from_millis(20);

/// Lets a process run for a share of its time. Dropping this leaves the process in its current state.
#[derive(Debug)]
pub(super) struct Duty(JoinSet<()>);

impl Duty {
    /// Begins with a stopped process.
    pub(super) fn begin(group: Group, share: f64) -> Self {
        let mut turns = JoinSet::new();
        turns.spawn(take_turns(group, PERIOD.mul_f64(1.0 - share)));
        Self(turns)
    }

    /// Sends no further signal. The process may be stopped.
    pub(super) async fn end(mut self) {
        self.0.shutdown().await;
    }
}

/// Stops the process for part of every period. A process that cannot be signalled has ended.
async fn take_turns(group: Group, still: Duration) {
    let (mut begin, mut pids) = (Instant::now(), group.pids());
    let send = |pids: &[_], signal| pids.iter().filter(|pid| kill_process(**pid, signal).is_ok()).count();
    for period in 1_u64.. {
        sleep_until(begin + still).await;
        send(&pids, Signal::CONT);
        // Looking for new processes costs too much to do it every time.
        if period % 10 == 0 {
            pids = group.pids();
        }
        // Times are computed from the first one, so that rounding errors do not accumulate. Missed periods are skipped.
        begin = (begin + PERIOD).max(Instant::now());
        sleep_until(begin).await;
        if send(&pids, Signal::STOP) == 0 {
            return;
        }
    }
}
