//! Why this node must stop.

use std::sync::Arc;

use tokio::sync::watch;

/// The reason why this node must stop, once there is one. Clones share state.
#[derive(Clone, Default)]
pub(super) struct Ending(Arc<watch::Sender<Option<String>>>);

impl Ending {
    /// Records that the node must stop. The first reason is kept.
    pub(super) fn tell(&self, reason: &str) {
        self.0.send_if_modified(|known| known.is_none() && known.replace(reason.to_owned()).is_none());
    }

    pub(super) async fn told(&self) -> String {
        let mut known = self.0.subscribe();
        let told = known.wait_for(Option::is_some).await;
        // Cannot fail: `self` owns the sender.
        told.ok().and_then(|told| told.clone()).unwrap_or_default()
    }
}
