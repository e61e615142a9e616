//! What the faults that break machines have in common.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use loadgen_cluster::{Cluster, MachineControl, evidence::Observation};
use tokio::time::{Instant, sleep};
use veil_types::NodeId;

use crate::fault::FaultError;

/// How long the heal waits for a node to refuse damaged files. A later exit makes the run inconclusive.
pub(super) const EXIT_GRACE: Duration = Duration::from_secs(1);
const EXIT_POLL: Duration = Duration::from_millis(20);

/// The machines of the nodes, if they are simulated.
pub(crate) fn machines(cluster: &dyn Cluster, node: NodeId) -> Result<&dyn MachineControl, FaultError> {
    cluster.machines().ok_or(FaultError::NoMachine { node })
}

/// The end of a node's log, if it exits within this time. It then counts as down.
pub(super) async fn exit_within(cluster: &dyn Cluster, node: NodeId, limit: Duration) -> Option<String> {
    let deadline = Instant::now() + limit;
    loop {
        let log = cluster.reap(node).await;
        if log.is_some() || Instant::now() >= deadline {
            return log;
        }
        sleep(EXIT_POLL).await;
    }
}

/// An observation with the last two lines of a driver's excerpt of a log, each shortened to its start and end.
pub(super) fn quote_log(what: &str, log: &str) -> Observation {
    const KEPT: usize = 80;
    let shorten = |line: &str| match &Vec::from_iter(line.trim().chars())[..] {
        long if long.len() > 2 * KEPT => {
            String::from_iter([&long[..KEPT], &['…'], &long[long.len() - KEPT..]].concat())
        }
        short => String::from_iter(short),
    };
    let lines = Vec::from_iter(log.lines().map(shorten));
    Observation::text(what, lines[lines.len().saturating_sub(2)..].join("; "))
}

/// What an effect has observed so far.
#[derive(Default)]
pub(super) struct Observations(Mutex<Vec<Observation>>);

impl Observations {
    pub(super) fn add(&self, observed: impl IntoIterator<Item = Observation>) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).extend(observed);
    }

    pub(super) fn take(&self) -> Vec<Observation> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
