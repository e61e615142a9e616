//! Sends the coordinator's messages between nodes. They use the same connections as the log's messages, and only this
//! file knows how.

use std::{sync::Arc, time::Duration};

use veil_consensus::raft::{ClusterAnswer, ClusterRequest};
use veil_election::{CoordinatorAnswer, CoordinatorRequest};
use veil_env::network::Network;
use veil_types::Member;
use veil_wire::{
    frame::Link,
    links::Links,
    server::{Caller, Service},
};

use crate::log::Log;

/// Answers other nodes.
pub(crate) struct ClusterPort<C> {
    /// Answers everything that does not concern the coordinator.
    pub(crate) log: Arc<Log>,
    /// Answers what concerns the coordinator, if the nodes elect one.
    pub(crate) coordinator: Option<Arc<C>>,
}

impl<C> Service for ClusterPort<C>
where
    C: Service<Request = CoordinatorRequest, Answer = CoordinatorAnswer>,
{
    type Request = ClusterRequest;
    type Answer = ClusterAnswer;

    async fn answer(self: Arc<Self>, caller: Caller, request: ClusterRequest) -> ClusterAnswer {
        match request {
            ClusterRequest::Coordinate(request) if let Some(coordinator) = self.coordinator.clone() => {
                ClusterAnswer::Coordinated(Box::pin(C::answer(coordinator, caller, request)).await)
            }
            request => Log::answer(self.log.clone(), caller, request).await,
        }
    }

    fn gone(&self, caller: &Caller) {
        Log::gone(&self.log, caller);
    }
}

/// Connections to the cluster ports of other nodes, for requests that concern the coordinator.
pub(crate) struct CoordinatorLinks(Links<ClusterRequest, ClusterAnswer>);

impl CoordinatorLinks {
    /// Opens connections through `network` when they are needed.
    pub(crate) fn new(network: Arc<dyn Network>) -> Self {
        Self(Links::new(network, Link::Cluster, 1))
    }

    /// Asks a node. Returns `None` if it does not answer within `timeout`, or does not elect a coordinator.
    pub(crate) async fn ask(
        &self,
        node: &Member,
        request: CoordinatorRequest,
        timeout: Duration,
    ) -> Option<CoordinatorAnswer> {
        match self.0.ask(&node.cluster, &ClusterRequest::Coordinate(request), timeout).await {
            Ok(ClusterAnswer::Coordinated(answer)) => Some(answer),
            Ok(ClusterAnswer::Failed(reason)) => {
                tracing::warn!("node {} does not help to elect a coordinator: {reason}", node.id);
                None
            }
            _ => None,
        }
    }
}
