//! Creates the service for clients.

use std::sync::{Arc, LazyLock};

use parking_lot::Mutex;
use stego::{Cover, Raster};
use tokio::{sync::Semaphore, time::Instant};
use veil_config::{LimitsConfig, SealingConfig};
use veil_consensus::{DiskId, ReplicatedLog, Stages};
use veil_env::{Entropy, executor, network::Network};
use veil_types::NodeId;
use veil_wire::{
    alarm::Alarms,
    client::{Answer, Asked},
    links::Links,
};

use super::{ClientService, admission::Admission, newcomer::Newcomers};
use crate::{
    SharedKeys,
    cluster_version::ClusterVersion,
    coordinator::{Coordinator, health::Health, primary::Primary},
    forward::Forwarder,
    limits::registrations::Registrations,
    metrics::Metrics,
    pool::Pool,
    rewrap::Rewrapper,
    sealing::{Sealing, Working, buffers::Buffers},
};

/// What the service needs from the rest of the node.
pub(crate) struct Parts {
    pub(crate) id: NodeId,
    pub(crate) disk: DiskId,
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
    pub(crate) coordinator: Coordinator,
    pub(crate) alarms: Alarms,
    pub(crate) stages: Stages,
    pub(crate) keys: SharedKeys,
    pub(crate) entropy: Arc<Entropy>,
    pub(crate) pool: Arc<Pool>,
    pub(crate) health: Arc<Health>,
    pub(crate) metrics: Arc<Metrics>,
    /// The network on which clients reach nodes.
    pub(crate) network: Arc<dyn Network>,
    /// Connections to the client ports of all nodes.
    pub(crate) nodes: Arc<Links<Asked, Answer>>,
    pub(crate) version: Arc<ClusterVersion>,
}

impl ClientService {
    pub(crate) fn new(parts: Parts, sealing: &SealingConfig, limits: &LimitsConfig) -> Self {
        let Parts {
            id,
            disk,
            consensus,
            coordinator,
            alarms,
            stages,
            keys,
            entropy,
            pool,
            health,
            metrics,
            network,
            nodes,
            version,
        } = parts;
        let forwarder = Forwarder { consensus: consensus.clone() };
        let registrations = Registrations::up_to(
            limits.registrations_per_minute_per_address,
            limits.registrations_per_minute,
        );
        let limit = sealing.threads + sealing.queue;
        Self {
            id,
            disk,
            primary: Primary::new(id, &*consensus),
            coordinator,
            admission: Admission::new(
                pool.clone(),
                entropy.clone(),
                keys.clone(),
                consensus.clone(),
                registrations,
                sealing.on_devices,
            ),
            presence: Mutex::default(),
            mailboxes: Mutex::default(),
            inventories: Mutex::default(),
            pacing: Mutex::default(),
            restoring: tokio::sync::Mutex::default(),
            rewrapper: Rewrapper {
                consensus: consensus.clone(),
                keys: keys.clone(),
                entropy: entropy.clone(),
                forwarder: forwarder.clone(),
                nodes,
            },
            newcomers: Newcomers { consensus: consensus.clone(), network },
            sealing: Sealing {
                pool,
                places: Semaphore::new(limit),
                limit,
                working: Working::default(),
                cover: cover(),
                buffers: Buffers::new(limit),
                keys: keys.clone(),
                consensus: consensus.clone(),
                entropy,
                forwarder,
                simulated_work: sealing.simulated_work,
                durations: metrics.sealing.clone(),
            },
            began: Instant::now(),
            in_flight: Arc::default(),
            consensus,
            alarms,
            stages,
            keys,
            health,
            metrics,
            version,
        }
    }
}

/// The standard cover. Preparing it takes a while, so the nodes of a process share it. A simulation runs in its
/// own process, which would spend much of its time on this, so it uses a small grey picture.
fn cover() -> Arc<Cover> {
    static STANDARD: LazyLock<Arc<Cover>> = LazyLock::new(|| Arc::new(Cover::standard()));
    static GREY: LazyLock<Arc<Cover>> = LazyLock::new(|| Arc::new(grey()));
    if executor::is_simulated() { GREY.clone() } else { STANDARD.clone() }
}

/// A picture that holds an original of a few kilobytes without being enlarged.
fn grey() -> Cover {
    const SIZE: u32 = 256;
    let channels = vec![128; (SIZE * SIZE * 3) as usize];
    let raster = Raster::new(SIZE, SIZE, channels).expect("there are three channels a pixel");
    Cover::from(raster).prepared()
}

#[cfg(test)]
mod tests {
    use stego::{carrier::EmbeddingPlan, layout::Geometry};

    use super::*;

    #[test]
    fn simulated_nodes_seal_small_photos_in_a_small_cover() {
        let cover = executor::simulate(cover);
        let plan = EmbeddingPlan::new(&cover, 4 << 10).unwrap();
        assert_eq!(plan.geometry, Geometry::new(256, 256).unwrap());
    }
}
