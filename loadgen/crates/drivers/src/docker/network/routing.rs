//! Decides what carries the links of a cluster of containers.

use std::{net::IpAddr, sync::Arc};

use crate::{
    fabric::Fabric,
    gates::{FOR_CLIENTS, Gates},
    routes::Routes,
};
use loadgen_cluster::{
    DriverError, LinkNeeds,
    spec::{DriverOptions, Layout, Placement, Routing},
};

use super::agent::can_filter;
use crate::docker::storage::Storage;

/// How links are disturbed.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Method {
    /// Not at all.
    Direct,
    /// The kernel passes their packets to an agent in each container's network.
    Kernel,
    /// Proxies on this machine carry them. The text, for the report, says why.
    Proxy(Proxy, &'static str),
}

/// The kinds of link proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Proxy {
    Routes,
    Gates,
}

impl Method {
    /// Uses the kernel if it can, and otherwise the link proxy.
    ///
    /// # Errors
    /// If neither can, or the nodes cannot share the hosts.
    pub(crate) async fn choose(
        options: &DriverOptions,
        layout: &Layout,
        is_compose: bool,
    ) -> Result<Self, DriverError> {
        let proxy = if layout.routing == Routing::Table { Proxy::Routes } else { Proxy::Gates };
        let needs_gates = proxy == Proxy::Gates && options.links != LinkNeeds::None;
        let has_fixed_ports =
            matches!(&layout.nodes[..], [(_, first), (_, second), ..] if first[0].1 != 0 && first == second);
        let shares_hosts = (1..layout.nodes.len()).contains(&options.hosts.len());
        if shares_hosts && (has_fixed_ports || needs_gates) {
            return Err(DriverError::new("numbered ports and network faults need a host for each node"));
        }
        if options.links == LinkNeeds::None {
            // A power cut drops packets if it can, and no proxy observes calls.
            let is_filtered = (Storage::is_needed(options) || options.observes_calls)
                && check_kernel(options).await.is_ok();
            return Ok(if is_filtered { Self::Kernel } else { Self::Direct });
        }
        // Services find one another by name, so no proxy can take over. Their agents report any obstacle.
        if is_compose && options.hosts.is_empty() {
            return Ok(Self::Kernel);
        }
        match check_kernel(options).await {
            Ok(()) => Ok(Self::Kernel),
            Err((why, _)) if is_compose => Err(why),
            Err((why, _)) if has_fixed_ports && needs_gates => Err(DriverError::new(format!(
                "the kernel cannot inject these network faults ({why}), and the link proxy has to choose the ports: list \
                 only names in node.ports"
            ))),
            Err((why, description)) => {
                tracing::info!(%why, "the kernel cannot inject the network faults");
                Ok(Self::Proxy(proxy, description))
            }
        }
    }

    /// Whether all nodes are known by one address of this machine.
    pub(crate) fn has_gates(self) -> bool {
        matches!(self, Self::Proxy(Proxy::Gates, _))
    }
}

/// The error has the cause, and how the report describes the proxy that takes over.
async fn check_kernel(options: &DriverOptions) -> Result<(), (DriverError, &'static str)> {
    if !options.hosts.is_empty() {
        // So cuts need no special rights on the hosts, and end with the run.
        let why = DriverError::new("the nodes are on other hosts");
        return Err((why, loadgen_cluster::PROXIED_TO_HOSTS));
    }
    can_filter(&options.program).await.map_err(|why| (why, loadgen_cluster::PROXIED_UNFILTERED))
}

impl Proxy {
    /// Starts the proxies at `here`, an address of this machine that the nodes reach, and points the nodes at them.
    pub(crate) async fn open(
        self,
        placements: &mut [Placement],
        here: IpAddr,
        seed: u64,
    ) -> Result<Arc<dyn Fabric>, DriverError> {
        if self == Self::Routes {
            return Ok(Arc::new(Routes::open(placements, here, seed).await?));
        }
        for placement in &mut *placements {
            if placement.direct == here {
                return Err(DriverError::new(
                    "network faults need the link proxy on a machine that is not one of the hosts",
                ));
            }
            placement.host = here;
            placement.outside = FOR_CLIENTS;
        }
        Ok(Arc::new(Gates::open(placements, seed).await?))
    }
}
