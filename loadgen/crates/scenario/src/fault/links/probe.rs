//! Tests links by opening connections.

use std::time::Duration;

use futures_util::future::try_join_all;
use loadgen_cluster::{
    Cluster, MemberKind,
    link::{DirectedLink, OUTSIDE, Quality},
};
use tokio::time::Instant;
use veil_types::NodeId;

use crate::fault::{FaultError, Healthy};

/// The maximum time for the first connection through a healed link on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The pause between probes.
pub(crate) const PAUSE: Duration = Duration::from_millis(50);
/// The interval between the starts of probes. Each one is a TLS handshake: several at once would take enough processor
/// time from the nodes to disturb the measurements.
const APART: Duration = Duration::from_millis(10);

/// An attempt to connect along a link.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Probe {
    /// The direction of the probe.
    pub link: DirectedLink,
    /// How long it took to open a connection; `None` if that failed.
    pub took: Option<Duration>,
}

/// Tries to open a connection along each of these links, one shortly after the other. Links to and from [`OUTSIDE`],
/// which includes peers, are skipped.
pub(crate) async fn probe(
    cluster: &dyn Cluster,
    links: impl IntoIterator<Item = DirectedLink>,
) -> Result<Vec<Probe>, FaultError> {
    let between_nodes = links.into_iter().filter(|(from, to)| is_node(*from) && is_node(*to));
    let trying = (0..).zip(between_nodes).map(|(place, link)| async move {
        tokio::time::sleep(APART * place).await;
        Ok(Probe { link, took: cluster.comes_through(link.0, link.1).await? })
    });
    try_join_all(trying).await
}

/// Whether probes can begin and end there.
pub(super) fn is_node(number: NodeId) -> bool {
    number != OUTSIDE && MemberKind::of(number) == MemberKind::Node
}

/// Checks that no connection can be opened along these links.
pub(crate) async fn none(cluster: &dyn Cluster, links: &[DirectedLink]) -> Result<(), FaultError> {
    let probes = probe(cluster, links.iter().copied()).await?;
    match probes.iter().find(|probe| probe.took.is_some()) {
        Some(Probe { link: (from, to), .. }) => Err(FaultError::NotCut { from: *from, to: *to }),
        None => Ok(()),
    }
}

/// Checks that a connection can be opened along each of these links, unless another fault prevents it.
pub(crate) async fn all(
    cluster: &dyn Cluster,
    links: &[DirectedLink],
    healthy: Healthy<'_>,
) -> Result<(), FaultError> {
    until(cluster, links, healthy, |probe| match probe {
        Probe { took: Some(_), .. } => Ok(()),
        Probe { link: (from, to), .. } => Err(FaultError::StillCut { from, to }),
    })
    .await
}

/// Tests these links until each one is good enough. Links that other faults disturb are skipped.
pub(crate) async fn until(
    cluster: &dyn Cluster,
    links: &[DirectedLink],
    healthy: Healthy<'_>,
    good: impl Fn(Probe) -> Result<(), FaultError>,
) -> Result<(), FaultError> {
    let deadline = Instant::now() + TIMEOUT;
    let undisturbed = |link: &DirectedLink| is_undisturbed(cluster, *link, healthy);
    let mut left: Vec<DirectedLink> = links.to_vec();
    loop {
        let probes = probe(cluster, left.iter().copied().filter(undisturbed)).await?;
        // Ignore links that have been disturbed in the meantime.
        let bad = probes.into_iter().filter(|probe| undisturbed(&probe.link));
        let bad: Vec<_> = bad.filter_map(|probe| Some((probe.link, good(probe).err()?))).collect();
        left = bad.iter().map(|(link, _)| *link).collect();
        match bad.into_iter().next() {
            None => return Ok(()),
            Some((_, error)) if Instant::now() >= deadline => return Err(error),
            Some(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}

/// Whether no known fault would prevent or delay a connection along this link. A connection needs both directions.
fn is_undisturbed(cluster: &dyn Cluster, (from, to): DirectedLink, healthy: Healthy<'_>) -> bool {
    let is_undisturbed = |link: DirectedLink| {
        let shape = cluster.shape(link);
        !shape.is_cut() && shape.qualities.iter().all(|quality| *quality == Quality::HARMLESS)
    };
    healthy(from) && healthy(to) && is_undisturbed((from, to)) && is_undisturbed((to, from))
}

/// Both directions of the links between the node and each of these others.
pub(crate) fn both_ways(node: NodeId, others: impl IntoIterator<Item = NodeId>) -> Vec<DirectedLink> {
    let others = others.into_iter().filter(|other| *other != node);
    others.flat_map(|other| [(node, other), (other, node)]).collect()
}
