//! The driver of nodes that are already running. It can only run the commands of the scenario's own faults.

use std::{
    fmt,
    future::ready,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::future::BoxFuture;
use loadgen_client::Leaders;
use loadgen_cluster::{
    Cluster, Description, DriverError, DriverFuture, LinkControl, NodeControl, NodeStates, Operator,
    access::NodeAccess,
    link::{DirectedLink, Shape},
};
use loadgen_scenario::node::Endpoint;
use tokio::time::{Instant, sleep, timeout};
use veil_env::network::{Network as _, Tcp};
use veil_types::{Member, NodeId};

use super::{PAUSE, operator::CommandOperator};

/// How long one attempt to connect may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// What the run only has once the nodes are ready, and a driver is asked for.
#[derive(Default)]
pub(super) struct Attached {
    /// Only if there is a client that asks for the leader.
    pub(super) leaders: OnceLock<Arc<Leaders>>,
    pub(super) operator: OnceLock<Arc<CommandOperator>>,
}

pub(super) struct RunningNodes {
    members: Vec<Member>,
    attached: Arc<Attached>,
}

impl RunningNodes {
    /// Waits for up to `patience` until each node accepts a connection.
    pub(super) async fn find(
        endpoints: &[Endpoint],
        patience: Duration,
        attached: Arc<Attached>,
    ) -> Result<Self, DriverError> {
        let deadline = Instant::now() + patience;
        let mut members = Vec::new();
        for (id, address) in (1..).zip(endpoints.iter().filter_map(|endpoint| endpoint.authority(None))) {
            loop {
                let dialled = timeout(CONNECT_TIMEOUT, Tcp::default().dial(&address)).await;
                match dialled.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into())) {
                    Ok(_) => break,
                    Err(_) if Instant::now() < deadline => sleep(PAUSE).await,
                    Err(error) => {
                        return Err(DriverError::new(format!(
                            "cannot connect to {address}: {error}; if the service is still starting, wait for it with \
                             --set node.ready.timeout=1m"
                        )));
                    }
                }
            }
            members.push(Member { id, cluster: address.clone(), client: address });
        }
        Ok(Self { members, attached })
    }
}

impl fmt::Debug for RunningNodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.members.fmt(f)
    }
}

/// A scenario with such a fault is refused when it is read.
fn refuse<T: Send + 'static>() -> DriverFuture<'static, T> {
    Box::pin(ready(Err(DriverError::new("the run has not started these nodes, and cannot control them"))))
}

impl NodeControl for RunningNodes {
    fn kill(&self, _: NodeId) -> DriverFuture<'_> {
        refuse()
    }

    fn stop(&self, _: NodeId) -> DriverFuture<'_> {
        refuse()
    }

    fn restart(&self, _: NodeId) -> DriverFuture<'_> {
        refuse()
    }

    fn pause(&self, _: NodeId) -> DriverFuture<'_> {
        refuse()
    }

    fn resume(&self, _: NodeId) -> DriverFuture<'_> {
        refuse()
    }

    fn wipe(&self, _: NodeId) -> DriverFuture<'_> {
        refuse()
    }

    fn throttle(&self, _: NodeId, _: Option<f64>) -> DriverFuture<'_> {
        refuse()
    }
}

impl LinkControl for RunningNodes {
    fn change_links<'a>(
        &'a self,
        _: &'a [DirectedLink],
        _: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        refuse()
    }

    fn shape(&self, _: DirectedLink) -> Shape {
        Shape::default()
    }

    fn comes_through(&self, _: NodeId, _: NodeId) -> DriverFuture<'_, Option<Duration>> {
        refuse()
    }
}

impl Cluster for RunningNodes {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn access(&self) -> NodeAccess {
        NodeAccess::plain()
    }

    fn states(&self) -> Option<Arc<dyn NodeStates>> {
        Some(self.attached.leaders.get()?.clone())
    }

    fn operator(&self) -> Option<Arc<dyn Operator>> {
        Some(self.attached.operator.get()?.clone())
    }

    fn describe(&self) -> Description {
        Description { links: loadgen_cluster::DIRECT, ..Description::default() }
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}
