//! An owner sets the views that a viewer has left.

use std::sync::atomic::Ordering;

use loadgen_record::{Call, Reply};
use rand::{Rng, RngExt};
use tokio::time::Instant;
use veil_client::Client;
use veil_directory::SetGrant;

use crate::{Done, Operation, Planned, WorkloadState, hot, outcome};

/// Views left from now on; 0 revokes the grant.
const VIEWS: std::ops::RangeInclusive<u32> = 0..=20;

/// Sets the views that a viewer has left.
#[derive(Debug)]
pub struct Grant {
    change: SetGrant,
}

impl Grant {
    pub(crate) fn of(change: SetGrant) -> Self {
        Self { change }
    }
}

impl Operation for Grant {
    fn choose(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let views = rng.random_range(VIEWS);
        let (published, index) = hot::grant_for(planned, state, rng);
        let viewer = &published.viewers[index];
        viewer.left.store(views, Ordering::Relaxed);
        let (owner, viewer) = (published.owner.clone(), viewer.user.clone());
        Self { change: SetGrant { owner, image: published.image, viewer, views } }
    }

    fn call(&self) -> Call {
        let SetGrant { owner, image, viewer, views } = &self.change;
        Call::Grant { owner: owner.to_string(), image: *image, viewer: viewer.to_string(), views: *views }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let client = state.client_of(&self.change.owner, client);
        let granted = client.set_grant(self.change).deadline(deadline).await;
        Done::now(outcome(granted.map(|views_left| Reply::Granted { views_left })))
    }
}
