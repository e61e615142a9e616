//! A viewer opens an image.

use std::sync::{Arc, atomic::Ordering};

use loadgen_record::{Call, Reply};
use rand::Rng;
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_crypto::ContentKey;
use veil_directory::Refusal;
use veil_env::executor;
use veil_types::UserName;

use crate::{Done, Operation, Planned, WorkloadState, hot, outcome, published::Published};

/// Opens an image.
#[derive(Debug)]
pub struct View {
    viewer: UserName,
    published: Arc<Published>,
}

impl Operation for View {
    fn choose(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let (published, index) = hot::grant_for(planned, state, rng);
        let viewer = &published.viewers[index];
        let less = |left: u32| Some(left.saturating_sub(1));
        // This cannot fail, because the closure always returns a value.
        let _ = viewer.left.try_update(Ordering::Relaxed, Ordering::Relaxed, less);
        Self { viewer: viewer.user.clone(), published }
    }

    fn call(&self) -> Call {
        Call::View { viewer: self.viewer.to_string(), image: self.published.image }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        open(&state.client_of(&self.viewer, client), self.viewer, self.published, deadline).await
    }
}

/// Uses a view, and checks whether the opened image is the original.
pub(crate) async fn open(
    client: &Client,
    viewer: UserName,
    published: Arc<Published>,
    deadline: Instant,
) -> Done {
    let opened = client.open_view(viewer, published.image).deadline(deadline).await;
    let at = Instant::now();
    let reply = match opened {
        Ok(opened) => Ok(Reply::Viewed {
            // This is only `None` for owners, who do not view their own images here.
            views_left: opened.views_left.unwrap_or(u32::MAX),
            intact: is_intact(published, opened.key).await,
        }),
        Err(ClientError::Refused(Refusal::QuotaUsedUp { .. })) => Ok(Reply::Refused),
        Err(error) => Err(error),
    };
    Done { outcome: outcome(reply), at }
}

/// Checks whether the key decrypts the file to the original. This runs on another thread than the one that sends
/// operations.
async fn is_intact(published: Arc<Published>, key: ContentKey) -> Option<bool> {
    published.file.as_ref()?;
    let opening = executor::spawn_blocking(move || {
        let original = published.file.as_ref()?.open(&key);
        Some(original.is_ok_and(|original| blake3::hash(&original).as_bytes() == &published.digest))
    });
    opening.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
}
