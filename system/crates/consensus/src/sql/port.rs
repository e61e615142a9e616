//! Answers the requests of other nodes. Most of what they need to know about each other is in the database.

use std::sync::Arc;

use veil_wire::server::{Caller, Service};

use super::SqlLog;
use crate::raft::{ClusterAnswer, ClusterRequest, NodeIdentity};

impl Service for SqlLog {
    type Request = ClusterRequest;
    type Answer = ClusterAnswer;

    async fn answer(self: Arc<Self>, _caller: Caller, request: ClusterRequest) -> ClusterAnswer {
        match request {
            ClusterRequest::Propose { request, actor, action } => {
                ClusterAnswer::Proposed(self.append(request, actor, action).await)
            }
            ClusterRequest::Greet => ClusterAnswer::Identity(NodeIdentity {
                node: self.id,
                disk: self.disk,
                run: self.disk,
                empty: true,
                held: None,
            }),
            ClusterRequest::Raft { .. }
            | ClusterRequest::Hold
            | ClusterRequest::ReadIndex
            | ClusterRequest::Coordinate(_) => {
                let reason = "this node keeps its log in a database: `store` has to be the same on all nodes";
                ClusterAnswer::Failed(reason.to_owned())
            }
        }
    }
}
