//! Tells the followers when the leader is slower than usual, so that they check it without waiting for its lease to end.

use std::{convert::Infallible, future::pending, sync::Arc, time::Duration};

use tokio::time::{Instant, sleep_until};
use veil_env::executor;
use veil_wire::{
    client::{Asked, Request},
    round_trip::RoundTrip,
};

use super::hedge::{HEDGE, is_hedged};
use crate::{
    Inner,
    follow::{WATCH_TIMEOUT, leads},
};

/// No answer is overdue sooner.
const MIN_TIMEOUT: Duration = Duration::from_millis(5);
/// After an idle period, the leader may rest, and nobody else would notice its silence. An answer is then overdue this long
/// after the round trip to the node at the latest.
const FIRST_TIMEOUT: Duration = Duration::from_millis(20);
const IDLE_PERIOD: Duration = Duration::from_secs(1);

/// How fast the leader answers a client.
#[derive(Default)]
pub(crate) struct Latency {
    usual: Option<RoundTrip>,
    /// The round trip to the node that was asked last.
    pub(super) distance: Duration,
    /// When it last answered.
    answered: Option<Instant>,
    /// When the followers may be told again.
    quiet_until: Option<Instant>,
}

impl Latency {
    /// When to tell the followers of a request that was `sent` then. A leader that answers other requests is not silent.
    fn due(&self, sent: Instant) -> Instant {
        let mut timeout = self.usual.map_or(Duration::MAX, |usual| usual.bound().max(MIN_TIMEOUT));
        if self.answered.is_none_or(|answered| answered + IDLE_PERIOD < sent) {
            timeout = timeout.min(FIRST_TIMEOUT + self.distance);
        }
        let due = self.answered.map_or(sent, |answered| answered.max(sent)) + timeout;
        self.quiet_until.map_or(due, |quiet| quiet.max(due))
    }
}

impl Inner {
    /// Notes that a request that was `sent` then has its answer.
    pub(super) fn note_latency(&self, request: &Asked, sent: Instant) {
        if is_hedged(request) {
            let (mut latency, now) = (self.latency.lock(), Instant::now());
            (latency.usual, latency.answered) =
                (Some(RoundTrip::after(latency.usual, now - sent)), Some(now));
        }
    }

    /// Tells all other nodes while the answer of the leader at `address` is overdue, at growing intervals.
    pub(super) async fn report_overdue(
        self: &Arc<Self>,
        address: &str,
        asked: &Asked,
        sent: Instant,
    ) -> Infallible {
        if !is_hedged(asked) {
            pending::<()>().await;
        }
        loop {
            let due = self.latency.lock().due(sent);
            sleep_until(due).await;
            let (mut latency, now) = (self.latency.lock(), Instant::now());
            if latency.due(sent) > now {
                continue;
            }
            latency.quiet_until = Some(now + (now - sent).min(HEDGE));
            drop(latency);
            if leads(&self.leadership.borrow(), address) {
                self.tell_followers(address, asked);
            }
        }
    }

    fn tell_followers(self: &Arc<Self>, leader: &str, asked: &Asked) {
        for node in self.nodes.iter().chain(self.met.lock().keys()).filter(|node| *node != leader) {
            let (client, node) = (self.clone(), node.clone());
            let overdue = Asked { session: asked.session.clone(), request: Request::Overdue };
            // A node that is down is not told, and waits for the lease.
            executor::spawn(async move { drop(client.ask_once(&node, &overdue, WATCH_TIMEOUT).await) });
        }
    }
}
