//! What carries the traffic of nodes, so that faults can act on it.

use std::{future::ready, time::Duration};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    CallControl, DriverFuture,
    link::{DirectedLink, Ending, Links, Traffic},
    spec::Blueprint,
};
use rustix::process::Pid;
use veil_types::NodeId;

/// The network between nodes: proxies, namespaces, or packet filters.
pub trait Fabric: Send + Sync {
    /// How it works, in words for the report.
    fn name(&self) -> &'static str;

    /// The links, which faults change.
    fn links(&self) -> &Links;

    /// Puts a change of the links into effect.
    fn apply(&self) -> DriverFuture<'_> {
        Box::pin(ready(Ok(())))
    }

    /// See [`LinkControl::drop_connections`](loadgen_cluster::LinkControl::drop_connections).
    fn drop_connections(&self, link: DirectedLink, is_reset: bool) -> DriverFuture<'_> {
        self.links().drop_connections(link, ending(is_reset));
        Box::pin(ready(Ok(())))
    }

    /// The calls that it carries, if it observes them.
    fn calls(&self) -> Option<&dyn CallControl> {
        None
    }

    /// Notes that a node has started as the descendants of this process.
    fn assign(&self, _: NodeId, _root: Pid) {}

    /// Notes that the run has stopped probing whether a node is ready.
    fn mark_ready(&self, _: NodeId) {}

    /// See [`LinkControl::comes_through`](loadgen_cluster::LinkControl::comes_through).
    fn probe<'a>(
        &'a self,
        link: DirectedLink,
        system: &'a dyn Blueprint,
    ) -> DriverFuture<'a, Option<Duration>>;

    /// See [`LinkControl::traffic`](loadgen_cluster::LinkControl::traffic).
    fn traffic(&self, link: DirectedLink) -> BoxFuture<'_, Option<Traffic>> {
        Box::pin(ready(self.links().traffic(link)))
    }

    /// See [`LinkControl::bypass`](loadgen_cluster::LinkControl::bypass).
    fn bypass(&self, _: DirectedLink) -> BoxFuture<'_, Option<String>> {
        Box::pin(ready(None))
    }
}

/// How the link proxy drops connections.
pub fn ending(is_reset: bool) -> Ending {
    if is_reset { Ending::Reset } else { Ending::Silent(loadgen_sandbox::network::mute) }
}
