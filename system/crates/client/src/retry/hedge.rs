//! Sends a request to a second node if the first one is slow to answer, or to all nodes at once.

use std::{
    collections::BTreeSet,
    future::pending,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use veil_types::mutant::{Mutant, is_planted};
use veil_wire::client::{Asked, Change, Request};

use super::{
    attempt::{Attempted, Next},
    tried::Attempts,
};
use crate::{Client, Inner};

/// The time after which a request is also sent to a second node.
pub(super) const HEDGE: Duration = Duration::from_millis(100);
/// The maximum number of requests of a client that are at two nodes at the same time. More would slow down a cluster
/// that is already slow.
pub(crate) const HEDGES: usize = 64;

impl Inner {
    /// Makes an attempt, and a second one at the next node if the answer takes long. The first final answer counts.
    pub(super) async fn attempt_hedged(
        self: &Arc<Self>,
        attempts: &Attempts,
        address: &str,
        request: &Asked,
    ) -> Attempted {
        if self.multicast.load(Ordering::Relaxed) && is_hedged(request) {
            // Boxed, because it is rarely used and would make the future of every request larger.
            return Box::pin(self.attempt_everywhere(attempts, request)).await;
        }
        let (timeout, doubled) = (attempts.time_left(), AtomicBool::new(false));
        let mut first = pin!(self.attempt(attempts, address, request, timeout));
        let hedge = async {
            if !is_hedged(request) {
                return pending().await;
            }
            tokio::time::sleep(self.hedge_after()).await;
            let (Ok(place), Some(other)) =
                (self.hedges.try_acquire(), self.next_but(|other| other == address || self.is_gone(other)))
            else {
                return pending().await;
            };
            doubled.store(true, Ordering::Relaxed);
            (place, Box::pin(self.attempt(attempts, &other, request, attempts.time_left())).await)
        };
        let mut hedge = pin!(hedge);
        // The permit is kept while the request is at both nodes, and then until the first one answers.
        let (_place, hedged) = tokio::select! {
            attempted = &mut first => match attempted {
                // The other attempt only matters if it may have taken effect.
                Attempted::Declined(error) if doubled.load(Ordering::Relaxed) && attempts.open() > 0 => {
                    return match tokio::time::timeout(attempts.time_left(), hedge).await {
                        Ok((_, settled @ Attempted::Settled(_))) => settled,
                        _ => Attempted::Declined(error),
                    };
                }
                attempted => return attempted,
            },
            hedged = &mut hedge => hedged,
        };
        if is_planted(Mutant::HedgeForgets) {
            attempts.closes();
        }
        match hedged {
            settled @ Attempted::Settled(_) => settled,
            Attempted::Declined(_) | Attempted::Again { .. } => first.await,
        }
    }

    /// The delay before a second node is asked. It leaves the first node enough time to deny leading.
    fn hedge_after(&self) -> Duration {
        HEDGE.mul_f64(0.75 + f64::from(self.entropy.bits() as u8) / 512.0)
    }
}

/// Whether a request may be sent to two nodes at the same time. Files and changes of the cluster may not: they are
/// large or take long.
pub(super) fn is_hedged(request: &Asked) -> bool {
    match &request.request {
        Request::Execute { change, .. } => !matches!(change, Change::Restore(_)),
        // They may concern many records, and the other node may be too old for them.
        Request::Extension(_) => false,
        request => request.payload() == 0 && request.timeout_ms() == 0,
    }
}

impl Client {
    /// Makes this client and all its clones ask every node at once, and use the first valid answer. By default, a
    /// client asks the leader. Files are still sent to one node only, and so are requests that take long.
    ///
    /// This is for comparisons: it costs the cluster several times as many messages.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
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
