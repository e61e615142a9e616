//! A new user registers.

use crate::peer::identity::key_pair;
use loadgen_record::{Call, Reply};
use rand::Rng;
use tokio::time::Instant;
use veil_client::Client;
use veil_types::UserName;

use crate::{Done, Operation, Planned, WorkloadState, outcome};

/// Registers a new user.
#[derive(Debug)]
pub struct Register {
    user: UserName,
}

impl Register {
    /// The registration of one of the workload's own users, by number, before the first stage.
    pub fn own(user: u32, state: &WorkloadState) -> Self {
        Self { user: state.names.user(user) }
    }

    /// The registration of this user.
    pub(crate) fn of(user: UserName) -> Self {
        Self { user }
    }

    pub(crate) fn user(&self) -> &UserName {
        &self.user
    }
}

impl Operation for Register {
    fn choose(planned: Planned, state: &WorkloadState, _: &mut impl Rng) -> Self {
        Self { user: state.names.registered(planned.op) }
    }

    fn call(&self) -> Call {
        Call::Register { user: self.user.to_string() }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let client = state.registrar.as_ref().unwrap_or(client);
        let key = key_pair(&self.user, 0).public();
        let registered = client.register(self.user, key, None).deadline(deadline).await;
        Done::now(outcome(registered.map(|()| Reply::Registered)))
    }
}
