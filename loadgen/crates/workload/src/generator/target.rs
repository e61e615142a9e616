//! The system that the users of a generator use: Veil, or another one under the same load.

use std::sync::Arc;

use crate::systems::{Polling, StoreClient};
use loadgen_record::Outcome;
use loadgen_scenario::{BuiltInServer, Load};
use tokio::time::{Instant, timeout};
use veil_client::Client;
use veil_env::network::Network;

use super::{
    CONNECTIONS, GenerateError,
    leader::{SetUpError, wait_for_leader},
};
use crate::{Done, Operation, WorkloadState, is_about_nothing};

/// A client of the system under load.
#[derive(Clone)]
pub(super) enum LoadTarget {
    /// Veil, which has a request for every kind of operation.
    Veil(Client),
    /// Another system, which gets a comparable request for each operation.
    Other(Arc<StoreClient>),
}

impl LoadTarget {
    /// Connects to the nodes at these addresses, which are Veil's if there is no `server`, and waits until they have a leader.
    pub(super) async fn connect(
        server: Option<BuiltInServer>,
        network: Arc<dyn Network>,
        nodes: Vec<String>,
        load: &Load,
        polling: Polling,
    ) -> Result<Self, GenerateError> {
        let Some(server) = server else {
            let client = Client::new(network, nodes, CONNECTIONS)?;
            if load.multicast {
                client.multicast();
            }
            wait_for_leader(&client, load.settle_timeout()).await?;
            return Ok(Self::Veil(client));
        };
        let store = crate::systems::connect(server, load.request_ids, network, &nodes)?;
        let client = StoreClient::new(store, nodes.len(), polling);
        match timeout(load.settle_timeout(), client.led()).await {
            Ok(()) => Ok(Self::Other(Arc::new(client))),
            Err(_) => Err(SetUpError::NobodyLeads { waited: load.settle_timeout() }.into()),
        }
    }

    /// Logs in the user with this number, if the system has sessions.
    pub(super) async fn log_in(
        &self,
        user: u32,
        state: &WorkloadState,
        deadline: Instant,
    ) -> Result<(), String> {
        let Self::Veil(client) = self else { return Ok(()) };
        let done = state.log_in(&state.names.user(user), client, deadline).await;
        done.map_err(|error| error.to_string())
    }

    /// Carries out an operation. `op` is its number.
    pub(super) async fn perform(
        &self,
        op: u64,
        operation: impl Operation,
        state: &WorkloadState,
        deadline: Instant,
    ) -> Done {
        let client = match self {
            Self::Veil(client) => return operation.perform(client, state, deadline).await,
            Self::Other(client) => client,
        };
        let call = operation.call();
        let outcome = match is_about_nothing(&call) {
            true => Outcome::Failed("there is nothing to see yet".to_owned()),
            false => client.perform(op, &call, deadline).await,
        };
        let at = Instant::now();
        state.learn(&call, &outcome);
        Done { outcome, at }
    }
}
