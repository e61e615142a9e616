//! Tests whether a node can be reached.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use crate::routes::PROBE_TIMEOUT;
use loadgen_cluster::{
    link::Shape,
    spec::{Blueprint, Placement},
};
use tokio::time::{Instant, timeout};
use veil_env::network::{Network as _, Tcp};

/// Where a node is probed: at its port `cluster`, or else at its first.
pub(crate) fn address(Placement { direct, ports, .. }: &Placement) -> SocketAddr {
    let (_, port) = ports.iter().find(|(name, _)| name == "cluster").unwrap_or(&ports[0]);
    SocketAddr::new(*direct, *port)
}

/// How long the system's handshake takes along a link of this shape, or that of TCP if it has none; `None` if it fails.
pub(crate) async fn connect(system: &dyn Blueprint, address: SocketAddr, shape: Shape) -> Option<Duration> {
    let network = Arc::new(Tcp::default());
    let limit = PROBE_TIMEOUT + shape.opening_delay();
    if let Some(handshake) = system.handshake(network.clone(), address.to_string(), shape) {
        return handshake.await;
    }
    let began = Instant::now();
    timeout(limit, network.dial(&address.to_string())).await.ok()?.ok().map(|_| began.elapsed())
}
