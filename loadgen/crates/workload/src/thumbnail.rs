//! A user looks at the thumbnail of an image, which comes from its owner's peer. This uses no view.

use std::sync::Arc;

use loadgen_record::{Call, Outcome, Reply};
use rand::Rng;
use tokio::time::{Instant, sleep_until, timeout_at};
use veil_client::{Client, ClientError};
use veil_peer::{Downloads, ThumbnailError, Thumbnails};
use veil_types::{ImageId, UserName};
use veil_user::UserError;

use crate::{
    Done, Operation, Planned, WorkloadState,
    fetch::{Failed, PAUSE, Shared, downloads},
    published::Published,
};

/// Looks at a thumbnail.
#[derive(Debug)]
pub struct Thumbnail {
    viewer: UserName,
    published: Arc<Published>,
}

impl Operation for Thumbnail {
    fn choose(_: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let (published, viewer) = Shared::any(state, rng);
        Self { viewer, published }
    }

    fn call(&self) -> Call {
        Call::Thumbnail { viewer: self.viewer.to_string(), image: self.published.image }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let Self { viewer, published } = self;
        let shown = match downloads(state.client_of(&viewer, client), &viewer, deadline).await {
            Ok(downloads) => ask(&downloads, &published.owner, published.image, deadline).await,
            Err(failed) => Err(failed),
        };
        let shown = shown.map(|intact| Outcome::Ok(Reply::Thumbnail { intact }));
        Done::now(shown.unwrap_or_else(Failed::outcome))
    }
}

/// Asks the owner's peer until it answers. Returns whether the owner has signed the received thumbnail.
async fn ask(
    downloads: &Downloads,
    owner: &UserName,
    image: ImageId,
    deadline: Instant,
) -> Result<bool, Failed> {
    loop {
        // Uses a new connection each time, because the last one may have broken.
        let mut thumbnails = Thumbnails::of(owner, downloads);
        let last = match timeout_at(deadline, thumbnails.fetch(image)).await {
            Ok(Ok(_)) => return Ok(true),
            Ok(Err(ThumbnailError::Bad(_))) => return Ok(false),
            Ok(Err(ThumbnailError::User(UserError::Client(ClientError::Refused(refusal))))) => {
                return Err(Failed::Refused(refusal));
            }
            Ok(Err(error)) => format!(": {error}"),
            Err(_) => String::new(),
        };
        if Instant::now() >= deadline {
            return Err(Failed::Otherwise(format!("no thumbnail in time{last}")));
        }
        sleep_until((Instant::now() + PAUSE).min(deadline)).await;
    }
}
