//! A pool of connections to many addresses. They are opened when needed, shared, and reopened when they
//! break or die silently.

#[cfg(test)]
mod tests;
mod watchdog;

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    task::JoinSet,
    time::{Instant, timeout_at},
};
use veil_env::network::Network;

use self::watchdog::Watched;
use crate::{
    connection::{CallError, Connection},
    frame::{Link, WireError},
};

/// How long a connection may take to open. It goes on after its caller has given up, so that no caller has to know the
/// distance: TCP, TLS and the hello take three round trips.
const OPEN_LIMIT: Duration = Duration::from_secs(5);

/// A place for one connection. If it is empty, the first caller opens a connection while the others wait.
type Slot<Q, A> = tokio::sync::Mutex<SlotState<Q, A>>;

type Opened<Q, A> = Result<Connection<Q, A>, CallError>;

struct SlotState<Q, A> {
    connection: Option<Watched<Q, A>>,
    failed: Option<(Instant, WireError)>,
    /// Attempts to open it, each with its number. A new one begins beside the others, because these may have been lost.
    opening: JoinSet<(u64, Opened<Q, A>)>,
    /// The number of the latest attempt, and when it began if it is still going on.
    latest: (u64, Option<Instant>),
}

impl<Q, A> SlotState<Q, A>
where
    Q: Serialize + 'static,
    A: DeserializeOwned + Send + 'static,
{
    /// Waits up to `timeout` after `asked` until any attempt gets an answer, or the latest one ends.
    async fn open(
        &mut self,
        (network, link): (&Arc<dyn Network>, Link),
        address: &str,
        (asked, timeout): (Instant, Duration),
    ) -> Result<Connection<Q, A>, CallError> {
        // What has failed while nobody waited says nothing about now.
        while let Some(ended) = self.opening.try_join_next() {
            match ended {
                Ok((_, Ok(connection))) if !connection.is_closed() => return Ok(connection),
                Ok((number, _)) if number < self.latest.0 => {}
                _ => self.latest.1 = None,
            }
        }
        if self.latest.1.is_none_or(|began| began.elapsed() >= timeout) {
            let (network, address, number) = (network.clone(), address.to_owned(), self.latest.0 + 1);
            self.latest = (number, Some(Instant::now()));
            let limit = timeout.max(OPEN_LIMIT);
            self.opening
                .spawn(async move { (number, Connection::open(&*network, &address, link, limit).await) });
        }
        let until = asked + timeout;
        while let Ok(Some(Ok((number, opened)))) = timeout_at(until, self.opening.join_next()).await {
            if number == self.latest.0 {
                self.latest.1 = None;
            } else if matches!(opened, Err(CallError::Connect { source: WireError::Silent(_), .. })) {
                continue;
            }
            // The error of an earlier attempt counts: at a distance, no other comes in time.
            return opened;
        }
        Err(CallError::Connect { address: address.to_owned(), source: WireError::Silent(timeout) })
    }
}

/// An error for further callers. Errors cannot be cloned, so only the one that callers act on keeps its type.
fn copy_of(error: &WireError) -> WireError {
    match *error {
        WireError::TooOld { theirs } => WireError::TooOld { theirs },
        _ => WireError::Dial(std::io::Error::other(error.to_string())),
    }
}

/// All connections to one address.
type Slots<Q, A> = Arc<Vec<Slot<Q, A>>>;

/// The connections of one program to any number of addresses.
pub struct Links<Q, A> {
    network: Arc<dyn Network>,
    link: Link,
    each: usize,
    slots: Mutex<HashMap<String, Slots<Q, A>>>,
    next: AtomicUsize,
}

impl<Q, A> Links<Q, A>
where
    Q: Serialize + 'static,
    A: DeserializeOwned + Send + 'static,
{
    /// Uses up to `each` connections per address in turn.
    pub fn new(network: Arc<dyn Network>, link: Link, each: usize) -> Self {
        Self { network, link, each: each.max(1), slots: Mutex::default(), next: AtomicUsize::new(0) }
    }

    /// See [`Network::round_trip`].
    pub fn round_trip(&self) -> Duration {
        self.network.round_trip()
    }

    /// Returns an open connection to `address`.
    ///
    /// # Errors
    /// If a new connection fails, which all callers that waited for it are told, or is not open within `timeout`. If
    /// it opens later, the next caller gets it.
    pub async fn get(&self, address: &str, timeout: Duration) -> Result<Connection<Q, A>, CallError> {
        let asked = Instant::now();
        let slots = self.slots_of(address);
        let slot = &slots[self.next.fetch_add(1, Ordering::Relaxed) % slots.len()];
        let mut state = slot.lock().await;
        if let Some(connection) = state.connection.as_ref().and_then(Watched::get) {
            return Ok(connection);
        }
        if let Some((when, reason)) = &state.failed
            && *when >= asked
        {
            return Err(CallError::Connect { address: address.to_owned(), source: copy_of(reason) });
        }
        // Boxed, because it is rarely needed and would make the future of every request much larger.
        match Box::pin(state.open((&self.network, self.link), address, (asked, timeout))).await {
            Ok(connection) => {
                state.connection = Some(Watched::new(connection.clone(), self.network.clone()));
                // This ends the other attempts.
                (state.opening, state.latest.1) = (JoinSet::new(), None);
                Ok(connection)
            }
            // The attempts go on, and the next caller may have more time.
            Err(silent @ CallError::Connect { source: WireError::Silent(_), .. }) => Err(silent),
            Err(error) => {
                if let CallError::Connect { source, .. } = &error {
                    state.failed = Some((Instant::now(), copy_of(source)));
                }
                Err(error)
            }
        }
    }

    /// Sends a request and waits for the answer. `timeout` includes opening a connection.
    ///
    /// # Errors
    /// If the request got no answer. A timeout is reported as [`CallError::Lost`].
    pub async fn ask(&self, address: &str, request: &Q, timeout: Duration) -> Result<A, CallError> {
        let asked = async { self.get(address, timeout).await?.call(request).await };
        match tokio::time::timeout(timeout, asked).await {
            Ok(answer) => answer,
            Err(_) => Err(CallError::Lost { address: address.to_owned() }),
        }
    }

    fn slots_of(&self, address: &str) -> Slots<Q, A> {
        let mut slots = self.slots.lock();
        if let Some(found) = slots.get(address) {
            return found.clone();
        }
        let empty = || {
            Slot::new(SlotState {
                connection: None,
                failed: None,
                opening: JoinSet::new(),
                latest: (0, None),
            })
        };
        let made: Slots<Q, A> = Arc::new((0..self.each).map(|_| empty()).collect());
        slots.insert(address.to_owned(), made.clone());
        made
    }
}
