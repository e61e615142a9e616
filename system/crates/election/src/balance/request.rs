//! Questions to the coordinator about sealing tasks.

use serde::{Deserialize, Serialize};
use veil_types::{NodeId, RequestId, codec::untrusted};

use super::TaskRecord;

/// Maximum number of workers to avoid.
pub const AVOID_MAX: usize = 64;
/// Maximum number of tasks that are acknowledged together.
pub const ENDED_MAX: usize = 1_024;

/// A question of a client to the coordinator. The leader of the log passes it on if another node coordinates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskRequest {
    /// Which node should do a task?
    Assign {
        /// The id of the request to seal. A task without one is not remembered.
        task: Option<RequestId>,
        /// Workers that just failed for this task.
        #[serde(deserialize_with = "untrusted::list::<_, _, AVOID_MAX>")]
        avoid: Vec<NodeId>,
    },
    /// Waits for a limited time until a task is given to another worker.
    Await {
        /// The id of the request to seal.
        task: RequestId,
        /// The worker to which the client has sent it.
        worker: NodeId,
    },
    /// The clients have the results of these tasks.
    End {
        /// The ids of the requests to seal.
        #[serde(deserialize_with = "untrusted::list::<_, _, ENDED_MAX>")]
        tasks: Vec<RequestId>,
    },
    /// Lists the tasks.
    List,
}

/// The answer to a [`TaskRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskAnswer {
    /// To [`TaskRequest::Assign`] and [`TaskRequest::Await`]: the node that has the task.
    Worker {
        /// Its number.
        node: NodeId,
    },
    /// To [`TaskRequest::End`].
    Ended,
    /// To [`TaskRequest::List`]. See [`TaskTable::records`](super::TaskTable::records).
    Tasks(Vec<TaskRecord>),
}
