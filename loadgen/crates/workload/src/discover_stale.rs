//! A user lists images, and accepts a slightly stale answer. Any node gives it without asking others.

use loadgen_record::{Call, Reply};
use rand::Rng;
use tokio::time::Instant;
use veil_client::Client;
use veil_types::UserName;

use crate::{Done, Operation, Planned, WorkloadState, discover::listing, outcome};

/// Lists the images that a user may view, as any node knows them.
#[derive(Debug)]
pub struct DiscoverStale {
    user: UserName,
}

impl Operation for DiscoverStale {
    fn choose(planned: Planned, state: &WorkloadState, _: &mut impl Rng) -> Self {
        Self { user: state.names.user(planned.user) }
    }

    fn call(&self) -> Call {
        Call::DiscoverStale { user: self.user.to_string() }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let (client, staleness) = state.client_of(&self.user, client).reading_stale();
        let listed = client.list(self.user, None).deadline(deadline).await;
        // The node measures the age from the time of its answer, which is later than the request. Measured from the
        // request, the same age is a weaker claim, so it is still true.
        Done::now(outcome(listed.map(|page| Reply::Images(listing(page, staleness.at_most())))))
    }
}
