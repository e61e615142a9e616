//! What earlier releases had. The facade gives it its released path.

use std::{future::pending, sync::Arc};

use loadgen_cluster::Cluster;
use loadgen_scenario::Fault;
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use veil_wire::client::Leadership;

use crate::injection::{self, FaultLog, Progress, Targets};

/// Once `over` is true, no further fault is injected, and active ones are healed.
#[deprecated = "use `loadgen::injection::inject_all`"]
pub async fn inject_all(
    faults: &[Fault],
    seed: u64,
    cluster: Arc<dyn Cluster>,
    leadership: watch::Receiver<Leadership>,
    start: Instant,
    mut over: watch::Receiver<bool>,
) -> FaultLog {
    let targets = Targets { nodes: cluster, workers: 0, peers: None, database: None };
    let (progress, load) = watch::channel(Progress::Running);
    let (told, _events) = mpsc::unbounded_channel();
    let forward = async {
        // A sender that is gone has ended the load, too.
        let _ = over.wait_for(|over| *over).await;
        progress.send_replace(Progress::CutShort);
        pending().await
    };
    tokio::select! {
        biased;
        never = forward => never,
        log = injection::inject_all(faults, seed, &targets, leadership, start, load, told) => log,
    }
}
