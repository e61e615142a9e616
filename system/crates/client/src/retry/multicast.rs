//! Sends a request to all nodes at once, so that the client need not know which one leads.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use veil_wire::client::Asked;

use super::{
    attempt::{Attempted, Next},
    tried::Attempts,
};
use crate::{Client, Inner};

impl Client {
    /// Makes this client and all its clones ask every node at once, and use the first valid answer. By default, a
    /// client asks the leader. Files are still sent to one node only, and so are requests that take long.
    ///
    /// This is for comparisons: it costs the cluster several times as many messages.
    ///
    /// ```
    /// # use crate::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// client.multicast();
    /// println!("{} groups", client.groups(None).await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn multicast(&self) {
        self.inner.multicast.store(true, Ordering::Relaxed);
    }
}

impl Inner {
    /// Makes an attempt at every known node. The first final answer counts.
    pub(super) async fn attempt_everywhere(
        self: &Arc<Self>,
        attempts: &Attempts,
        request: &Asked,
    ) -> Attempted {
        let addresses: BTreeSet<String> = self.nodes.iter().chain(self.met.lock().keys()).cloned().collect();
        let timeout = attempts.time_left();
        let asking = addresses.iter().map(|address| self.attempt(attempts, address, request, timeout));
        let mut asking: FuturesUnordered<_> = asking.collect();
        let (mut declined, mut last) = (None, String::new());
        while let Some(attempted) = asking.next().await {
            match attempted {
                settled @ Attempted::Settled(_) => return settled,
                // The answers of the others only matter if one of them may have carried out the request.
                Attempted::Declined(error) if attempts.open() == 0 => return Attempted::Declined(error),
                Attempted::Declined(error) => declined = Some(error),
                Attempted::Again { what, .. } => last = what,
            }
        }
        declined.map_or_else(|| Attempted::again(last, Next::Later), Attempted::Declined)
    }
}
