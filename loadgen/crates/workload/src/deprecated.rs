//! What earlier releases had. The facade gives it its released path.

#![expect(deprecated, reason = "it is defined here")]

use loadgen_record::Call;
use tokio::time::Instant;
use veil_client::Client;

use crate::{AnyOperation, Done, Names, Operation as _, Planned, Register, WorkloadState};

/// Not an alias, because this `choose` would hide that of the trait.
#[deprecated = "use `AnyOperation` and the trait `Operation`"]
#[derive(Debug)]
pub struct Prepared(AnyOperation);

impl Prepared {
    /// Registers a user of a workload that has the default [`Names`].
    pub fn register(user: u32) -> Self {
        Self(AnyOperation::Register(Register::of(Names::default().user(user))))
    }

    pub fn choose(planned: Planned, state: &WorkloadState) -> Self {
        Self(AnyOperation::prepare(planned, state))
    }

    pub fn call(&self) -> Call {
        self.0.call()
    }

    pub async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        self.0.perform(client, state, deadline).await
    }
}
