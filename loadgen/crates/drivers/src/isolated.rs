//! A network namespace for each node, and one for the clients. No connection can bypass a fault.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::Path,
    process::Command,
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use loadgen_calls::control::{self, Event};
use loadgen_cluster::{
    CallControl, DriverError, DriverFuture,
    link::{DirectedLink, Links, OUTSIDE, Quality, Shape, Traffic},
    spec::{Blueprint, DriverOptions, Placement},
};
use loadgen_sandbox::network::{Conditions, Counters, Cut, Host, Link, Namespace, Network, NetworkError};
use tokio::task::spawn_blocking;
use veil_types::NodeId;

use crate::{fabric::Fabric, routes::PROBE_TIMEOUT};

/// The host of clients. Those of the nodes count from 1.
const CLIENTS: Host = Host(254);
/// Where the ports begin that the driver chooses: well below those of outgoing connections.
const FIRST_PORT: Range<u16> = 10_000..20_000;

/// The isolated network of a cluster. Dropping it removes the network.
#[derive(Debug)]
pub struct Isolated {
    network: Arc<Network>,
    hosts: BTreeMap<NodeId, Host>,
    links: Links,
    observes_calls: bool,
}

/// Checks that nodes can be isolated on this machine. `program` is the executable of the run.
///
/// # Errors
/// If they cannot, with the remedy.
pub async fn check(program: &Path) -> Result<(), DriverError> {
    start(program, vec![Host(1), CLIENTS], 0, None).await.map(drop)
}

impl Isolated {
    /// Builds the network. Sets the nodes' addresses, their namespaces, and the ports that are 0.
    ///
    /// # Errors
    /// If this machine does not allow it, with the remedy.
    pub async fn open(placements: &mut [Placement], options: &DriverOptions) -> Result<Self, DriverError> {
        if placements.len() >= CLIENTS.0.into() {
            return Err(DriverError::new(format!("at most {} nodes can be isolated", CLIENTS.0 - 1)));
        }
        let nodes = placements.iter().map(|placement| placement.id).zip((1..CLIENTS.0).map(Host));
        let hosts = BTreeMap::from_iter(nodes.chain([(OUTSIDE, CLIENTS)]));
        let DriverOptions { ref program, seed, observes_calls, .. } = *options;
        let observed = observes_calls.then(|| hosts.iter().map(|(id, host)| (*host, *id)).collect());
        let network = start(program, hosts.values().copied().collect(), seed, observed).await?;
        choose_ports(placements);
        for placement in placements {
            let host = hosts[&placement.id];
            let address = host.address().into();
            placement.bind = address;
            placement.direct = address;
            placement.host = address;
            placement.outside = address;
            placement.namespace = Some(network.namespace(host).to_string());
            placement.client_namespace = Some(network.namespace(CLIENTS).to_string());
        }
        let links = Links::between(&Vec::from_iter(hosts.keys().copied()));
        Ok(Self { network: Arc::new(network), hosts, links, observes_calls })
    }

    /// The namespace of a node. All else, such as [`OUTSIDE`], is in that of the clients.
    pub fn namespace(&self, node: NodeId) -> Namespace {
        self.network.namespace(self.host(node))
    }

    fn host(&self, node: NodeId) -> Host {
        self.hosts.get(&node).copied().unwrap_or(CLIENTS)
    }

    fn link(&self, (from, to): DirectedLink) -> Link {
        (self.host(from), self.host(to))
    }

    async fn call<T: Send + 'static>(
        &self,
        call: impl FnOnce(&Network) -> Result<T, NetworkError> + Send + 'static,
    ) -> Result<T, DriverError> {
        let network = self.network.clone();
        spawn_blocking(move || call(&network)).await.map_err(DriverError::new)?.map_err(DriverError::new)
    }
}

impl CallControl for Isolated {
    fn execute(&self, command: control::Command) -> DriverFuture<'_, Vec<Event>> {
        Box::pin(self.call(|network| network.calls(command)))
    }
}

impl Fabric for Isolated {
    fn name(&self) -> &'static str {
        "a network namespace for each node"
    }

    fn links(&self) -> &Links {
        &self.links
    }

    fn calls(&self) -> Option<&dyn CallControl> {
        self.observes_calls.then_some(self)
    }

    fn apply(&self) -> DriverFuture<'_> {
        let links = self.links.clone();
        let hosts = self.hosts.clone();
        Box::pin(self.call(move |network| {
            network
                .set(links.all().map(|((from, to), shape)| ((hosts[&from], hosts[&to]), conditions(&shape))))
        }))
    }

    fn probe<'a>(&'a self, link: DirectedLink, _: &'a dyn Blueprint) -> DriverFuture<'a, Option<Duration>> {
        let timeout = PROBE_TIMEOUT + self.links.shape(link).opening_delay();
        let link = self.link(link);
        Box::pin(self.call(move |network| network.probe(link, timeout)))
    }

    fn drop_connections(&self, link: DirectedLink, is_reset: bool) -> DriverFuture<'_> {
        let link = self.link(link);
        Box::pin(self.call(move |network| network.drop_connections(link, cut(is_reset))))
    }

    fn traffic(&self, link: DirectedLink) -> BoxFuture<'_, Option<Traffic>> {
        let link = self.link(link);
        Box::pin(async move { self.call(move |network| network.counters(link)).await.ok().map(traffic) })
    }
}

async fn start(
    program: &Path,
    hosts: Vec<Host>,
    seed: u64,
    observed: Option<BTreeMap<Host, NodeId>>,
) -> Result<Network, DriverError> {
    let mut keeper = Command::new(program);
    keeper.args(["server", "--config", "@network"]);
    let started = spawn_blocking(move || Network::start(keeper, &hosts, seed, observed))
        .await
        .map_err(DriverError::new)?;
    started.map_err(|error| {
        DriverError::new(format!(
            "cannot isolate the nodes: {error}. To do without isolation, use `--set node.network=shared`"
        ))
    })
}

/// Any port is free. They still differ between nodes and runs, since servers name files in `/tmp` after them.
fn choose_ports(placements: &mut [Placement]) {
    let ports = Vec::from_iter(placements.iter_mut().flat_map(|node| &mut node.ports).map(|(_, port)| port));
    let fixed = BTreeSet::from_iter(ports.iter().map(|port| **port));
    let free = (rand::random_range(FIRST_PORT)..=u16::MAX).filter(|port| !fixed.contains(port));
    for (port, chosen) in ports.into_iter().filter(|port| **port == 0).zip(free) {
        *port = chosen;
    }
}

/// A cut in the sandbox's terms.
pub fn cut(is_reset: bool) -> Cut {
    if is_reset { Cut::Reset } else { Cut::Silent }
}

/// The sandbox's counters as evidence.
pub fn traffic(counters: Counters) -> Traffic {
    let Counters { dropped_packets, reset_connections, dropped_connections, delayed_bytes } = counters;
    Traffic { dropped_packets, reset_connections, dropped_connections, delayed_bytes, ..Traffic::default() }
}

/// A shape in the sandbox's terms.
pub fn conditions(shape: &Shape) -> Conditions {
    let Quality { delay, jitter, loss, resets, rate } = shape.quality();
    let cut = shape.is_cut().then(|| cut(shape.is_reset()));
    let is_counted = shape.is_cut() || shape.qualities.iter().any(|quality| *quality != Quality::HARMLESS);
    Conditions { cut, delay, jitter, loss, resets, rate, is_counted }
}
