//! An owner takes back the views that a viewer has left.

use std::sync::atomic::Ordering;

use loadgen_record::Call;
use rand::Rng;
use tokio::time::Instant;
use veil_client::Client;
use veil_directory::SetGrant;
use veil_types::{ImageId, UserName};

use crate::{Done, Operation, Planned, WorkloadState, grant::Grant, hot};

/// Takes back all views of a viewer.
#[derive(Debug)]
pub struct Revoke {
    owner: UserName,
    image: ImageId,
    viewer: UserName,
}

impl Operation for Revoke {
    fn choose(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let (published, index) = hot::grant_for(planned, state, rng);
        let viewer = &published.viewers[index];
        viewer.left.store(0, Ordering::Relaxed);
        Self { owner: published.owner.clone(), image: published.image, viewer: viewer.user.clone() }
    }

    fn call(&self) -> Call {
        let Self { owner, image, viewer } = self;
        Call::Revoke { owner: owner.to_string(), image: *image, viewer: viewer.to_string() }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let Self { owner, image, viewer } = self;
        let revoking = Grant::of(SetGrant { owner, image, viewer, views: 0 });
        revoking.perform(client, state, deadline).await
    }
}
