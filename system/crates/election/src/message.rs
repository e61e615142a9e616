//! The messages between nodes in elections.

use serde::{Deserialize, Serialize};
use veil_types::{NodeId, codec::untrusted};

use crate::{
    Epoch,
    balance::{TaskAnswer, TaskRequest},
};

/// Maximum length of a list of nodes in a message.
pub const NODES_MAX: usize = 64;

/// A message to another node. All of them carry the latest epoch that the sender has heard of.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    /// ELECTION: the sender does not hear the coordinator, and wants to succeed it.
    Election {
        /// The latest known epoch.
        epoch: Epoch,
        /// The load of the sender.
        load: u32,
    },
    /// ALIVE: the sender is more suitable than the receiver, or the epoch of the receiver is over.
    Alive {
        /// The latest known epoch.
        epoch: Epoch,
    },
    /// COORDINATOR: the sender coordinates from now on.
    Coordinator {
        /// The epoch in which the sender coordinates.
        epoch: Epoch,
        /// The nodes that should succeed it, the first one first. Only with the strategy `next_in_line`.
        #[serde(deserialize_with = "untrusted::list::<_, _, NODES_MAX>")]
        line: Vec<NodeId>,
    },
    /// The sender still coordinates.
    Heartbeat {
        /// The epoch in which the sender coordinates.
        epoch: Epoch,
        /// See [`Message::Coordinator`].
        #[serde(deserialize_with = "untrusted::list::<_, _, NODES_MAX>")]
        line: Vec<NodeId>,
    },
    /// The sender does not hear the coordinator, and the receiver is the next in line.
    Probe {
        /// The latest known epoch.
        epoch: Epoch,
    },
}

impl Message {
    /// The names of all kinds.
    pub const NAMES: [&'static str; 5] =
        [Self::ELECTION, "alive", Self::COORDINATOR, Self::HEARTBEAT, "probe"];
    /// The name of requests to succeed the coordinator.
    pub const ELECTION: &'static str = "election";
    /// The name of announcements of a new coordinator.
    pub const COORDINATOR: &'static str = "coordinator";
    /// The name of heartbeats.
    pub const HEARTBEAT: &'static str = "heartbeat";

    /// The name of this kind in metrics.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Election { .. } => Self::ELECTION,
            Self::Alive { .. } => "alive",
            Self::Coordinator { .. } => Self::COORDINATOR,
            Self::Heartbeat { .. } => Self::HEARTBEAT,
            Self::Probe { .. } => "probe",
        }
    }
}

/// A request between nodes, if the coordinator is not simply the leader of the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CoordinatorRequest {
    /// A message of an election.
    Election {
        /// The node that sent it.
        from: NodeId,
        /// What that node says.
        message: Message,
    },
    /// From the leader of the log to the coordinator: the question of a client.
    Task(TaskRequest),
    /// From the coordinator to a worker: it will be asked to seal an image.
    Order {
        /// The epoch in which the coordinator gives the order.
        epoch: Epoch,
    },
}

/// The answer to a [`CoordinatorRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CoordinatorAnswer {
    /// To [`CoordinatorRequest::Election`]: received.
    Heard {
        /// The load of the answering node.
        load: u32,
    },
    /// To [`CoordinatorRequest::Task`].
    Task(TaskAnswer),
    /// To [`CoordinatorRequest::Order`]: the worker takes it.
    Taken,
    /// The answering node does not coordinate, or the order is stale.
    Refused {
        /// The latest epoch that the answering node has heard of, if there was any.
        latest: Option<Epoch>,
    },
}

/// A message that has to be sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outgoing {
    /// The node that is to get it.
    pub to: NodeId,
    /// What that node is told.
    pub message: Message,
}
