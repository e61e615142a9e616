//! Replaces a connection that has died without a reset, as when a router forgets it or an address changes.
//!
//! Silence alone proves nothing: the other side may be busy, paused or cut off, and closing the connection would only lose
//! its requests. A connection is dead if it leaves a ping unanswered while a new one to the same address works.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, sleep_until},
};
use veil_env::{executor, network::Network};

use super::OPEN_LIMIT;
use crate::connection::Connection;

/// The silence before a ping, without two round trips. A client's long poll for the leader is answered sooner.
const QUIET: Duration = Duration::from_millis(1_500);
/// How long a ping may take, without two round trips and the data ahead of it.
const GRACE: Duration = Duration::from_millis(500);
/// The speed that is expected of that data, bytes per second.
const SPEED: f64 = 64e3;
/// A ping gets twice the time after each replacement that soon fell silent too, up to this factor.
const MAX_BACKOFF: u32 = 16;

/// A connection that is replaced whenever it is dead, until this is dropped or the other side closes it.
pub(super) struct Watched<Q, A> {
    current: Arc<Mutex<Connection<Q, A>>>,
    watching: JoinHandle<()>,
}

impl<Q: Serialize + 'static, A: DeserializeOwned + Send + 'static> Watched<Q, A> {
    pub(super) fn new(connection: Connection<Q, A>, network: Arc<dyn Network>) -> Self {
        let current = Arc::new(Mutex::new(connection));
        Self { watching: executor::spawn(watch(current.clone(), network)), current }
    }

    /// The connection, unless it has ended.
    pub(super) fn get(&self) -> Option<Connection<Q, A>> {
        let current = self.current.lock();
        (!current.is_closed()).then(|| current.clone())
    }
}

impl<Q, A> Drop for Watched<Q, A> {
    fn drop(&mut self) {
        self.watching.abort();
    }
}

async fn watch<Q: Serialize, A: DeserializeOwned + Send + 'static>(
    current: Arc<Mutex<Connection<Q, A>>>,
    network: Arc<dyn Network>,
) {
    let mut connection = current.lock().clone();
    let (mut opened, mut backoff) = (Instant::now(), 1);
    while !connection.is_closed() {
        let (activity, now) = (connection.activity(), Instant::now());
        let quiet = QUIET + 2 * connection.round_trip();
        let due = activity.silent_since.unwrap_or(now) + quiet;
        if now < due {
            sleep_until(due).await;
            continue;
        }
        if activity.heard > Some(opened + 2 * quiet) {
            backoff = 1;
        }
        if let Some(new) = Box::pin(replacement(&connection, &*network, backoff)).await {
            // In this order, so that the requests that fail find the new one.
            *current.lock() = new.clone();
            std::mem::replace(&mut connection, new).abort();
            (opened, backoff) = (Instant::now(), MAX_BACKOFF.min(2 * backoff));
        }
    }
}

/// Pings a silent connection, and returns a new one if it is dead. `None` once it answers or ends.
async fn replacement<Q: Serialize, A: DeserializeOwned + Send + 'static>(
    silent: &Connection<Q, A>,
    network: &dyn Network,
    backoff: u32,
) -> Option<Connection<Q, A>> {
    let before = silent.activity();
    let is_silent = || silent.activity().heard == before.heard && !silent.is_closed();
    let stalled = async {
        sleep(GRACE).await;
        while let Some(until) = silent.transfers_until().filter(|until| *until > Instant::now()) {
            sleep_until(until).await;
        }
    };
    // The ping waits behind large requests for as long as they make progress.
    tokio::select! {
        biased;
        () = silent.ping() => {}
        () = stalled => {}
    }
    let backlog = Duration::from_secs_f64(before.backlog as f64 / SPEED);
    let due = Instant::now() + backoff * (GRACE + backlog) + 2 * silent.round_trip();
    while is_silent() && Instant::now() < due {
        sleep_until(due.min(Instant::now() + GRACE)).await;
    }
    while is_silent() {
        let Ok(new) = silent.open_another(network, OPEN_LIMIT + 3 * silent.round_trip()).await else {
            sleep(2 * GRACE).await;
            continue;
        };
        // A node that has just resumed answers on both, in any order.
        sleep(GRACE + 2 * new.round_trip()).await;
        if is_silent() && !new.is_closed() {
            return Some(new);
        }
    }
    None
}
