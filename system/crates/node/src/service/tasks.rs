//! Passes questions about sealing tasks to the coordinator, and tells it which tasks this node has.

use veil_directory::{Actor, Permission};
use veil_election::balance::{TaskAnswer, TaskRequest};
use veil_wire::client::{Answer, Reply};

use super::ClientService;
use crate::primary::PrimaryTenure;

impl ClientService {
    /// Tells a coordinator which tasks this node is working on.
    pub(super) async fn tell_work(&self, actor: Actor) -> Answer {
        self.authorise(actor, &Permission::Operator).await?;
        Ok(Reply::Working(self.sealing.working.tasks()))
    }

    /// Answers a client that asks this node as the leader.
    pub(super) async fn ask_coordinator(&self, actor: Actor, request: TaskRequest) -> Answer {
        let PrimaryTenure { node, .. } = self.primary.tenure().await?;
        let permission = match request {
            TaskRequest::Assign { .. } | TaskRequest::Await { .. } | TaskRequest::End { .. } => {
                &Permission::AnyUser
            }
            TaskRequest::List => &Permission::Operator,
        };
        self.authorise(actor, permission).await?;
        Ok(match self.coordinator.ask(request).await? {
            TaskAnswer::Worker { node: worker } => {
                let worker = self.consensus.members().into_iter().find(|member| member.id == worker);
                // If the worker was just removed from the cluster, this node does the task.
                Reply::Worker(worker.unwrap_or(node))
            }
            TaskAnswer::Ended => Reply::Done,
            TaskAnswer::Tasks(tasks) => Reply::Tasks(tasks),
        })
    }
}
