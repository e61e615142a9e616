//! Limits the memory for requests and answers in flight.
//!
//! Each connection has an account. Memory for a large request is reserved before it is read; if there is
//! none, the request waits or is refused. Small requests, and answers that are ready, are always charged.
//! While an address has used up its share, nothing more is read from its connections.

use std::{
    collections::HashMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicUsize, Ordering},
    },
};

use parking_lot::Mutex;
use tokio::sync::Notify;
use veil_types::mutant::{Mutant, is_planted};

use crate::{limits::Limits, origin::Origin};

/// An address that uses less than this can always send, even if others have used up all memory. Bytes.
const FLOOR: usize = 64 << 10;

/// The memory for all connections of a listener. Clones share state.
#[derive(Debug, Clone)]
pub(crate) struct Budget(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    limit: usize,
    share: usize,
    used: AtomicUsize,
    /// Notified when memory is freed.
    freed: Notify,
    /// Number of tasks that wait for memory.
    waiting: AtomicUsize,
    addresses: Mutex<HashMap<Origin, Weak<Address>>>,
}

/// What the connections of an address share.
#[derive(Debug, Default)]
struct Address {
    /// Bytes.
    used: AtomicUsize,
    /// Held by the first of the reservations that wait. Without a queue, new requests would take all memory that is freed.
    turn: tokio::sync::Mutex<()>,
}

impl Budget {
    pub(crate) fn new(limits: &Limits) -> Self {
        let Limits { memory: limit, memory_per_address: share, .. } = *limits;
        let (used, waiting) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let (freed, addresses) = (Notify::new(), Mutex::default());
        Self(Arc::new(Shared { limit, share, used, freed, waiting, addresses }))
    }

    /// Creates an account for a new connection from this address.
    pub(crate) fn account(&self, origin: &Origin) -> Account {
        let mut addresses = self.0.addresses.lock();
        let known = addresses.get(origin).and_then(Weak::upgrade);
        let address = known.unwrap_or_else(|| {
            addresses.retain(|_, address| address.strong_count() > 0);
            let address = Arc::default();
            addresses.insert(origin.clone(), Arc::downgrade(&address));
            address
        });
        Account(Arc::new(Parties { all: self.clone(), address }))
    }

    /// Memory in use, bytes.
    pub(crate) fn used(&self) -> usize {
        self.0.used.load(Ordering::Relaxed)
    }
}

/// The account of a connection. All connections of an address share its limit. Clones are the same account.
#[derive(Debug, Clone)]
pub(crate) struct Account(Arc<Parties>);

/// The budgets that are charged.
#[derive(Debug)]
struct Parties {
    all: Budget,
    address: Arc<Address>,
}

impl Account {
    /// Whether `size` more bytes are available.
    fn has(&self, size: usize) -> bool {
        let Shared { limit, share, .. } = *self.0.all.0;
        let left = |limit: usize, used: &AtomicUsize| limit.saturating_sub(used.load(Ordering::SeqCst));
        left(limit, &self.0.all.0.used) >= size && left(share, &self.0.address.used) >= size
    }

    /// Whether anything is available. An address that uses very little can always send.
    pub(crate) fn has_room(&self) -> bool {
        let Shared { share, .. } = *self.0.all.0;
        self.has(1) || self.0.address.used.load(Ordering::SeqCst) < FLOOR.min(share)
    }

    /// Waits until anything is available.
    pub(crate) async fn room(&self) {
        self.wait(|| self.has_room().then_some(())).await;
    }

    /// Reserves `size` bytes, or the maximum if that is less, as soon as they are available. The reservations of an
    /// address are served in order.
    pub(crate) async fn reserve(&self, size: usize) -> Charge {
        let size = size.min(self.0.all.0.share).min(self.0.all.0.limit);
        let turn = self.0.address.turn.lock().await;
        let _turn = (!is_planted(Mutant::OvertakenReader)).then_some(turn);
        self.wait(|| {
            // A concurrent call may take the same memory. The limit can be exceeded by one request.
            self.has(size).then(|| self.charge(size))
        })
        .await
    }

    /// Charges `size` bytes, even if that exceeds the limit.
    pub(crate) fn charge(&self, size: usize) -> Charge {
        self.take(size);
        Charge { account: self.clone(), size }
    }

    async fn wait<T>(&self, look: impl Fn() -> Option<T>) -> T {
        if let Some(found) = look() {
            return found;
        }
        let Shared { freed, waiting, .. } = &*self.0.all.0;
        let _one = OneMore::of(waiting);
        loop {
            let told = freed.notified();
            tokio::pin!(told);
            told.as_mut().enable();
            // From here on, no notification is missed.
            if let Some(found) = look() {
                return found;
            }
            told.await;
        }
    }

    fn take(&self, size: usize) {
        self.0.all.0.used.fetch_add(size, Ordering::SeqCst);
        self.0.address.used.fetch_add(size, Ordering::SeqCst);
    }

    fn give_back(&self, size: usize) {
        let Shared { used, freed, waiting, .. } = &*self.0.all.0;
        used.fetch_sub(size, Ordering::SeqCst);
        self.0.address.used.fetch_sub(size, Ordering::SeqCst);
        if waiting.load(Ordering::SeqCst) > 0 {
            freed.notify_waiters();
        }
    }

    /// The limit of an address, bytes.
    pub(crate) fn share(&self) -> usize {
        self.0.all.0.share
    }

    /// The memory that this address uses, bytes.
    pub(crate) fn used(&self) -> usize {
        self.0.address.used.load(Ordering::Relaxed)
    }
}

/// Increments a counter until it is dropped.
struct OneMore<'a>(&'a AtomicUsize);

impl<'a> OneMore<'a> {
    fn of(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::SeqCst);
        Self(count)
    }
}

impl Drop for OneMore<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Memory that is charged to an account until this is dropped.
#[derive(Debug)]
pub(crate) struct Charge {
    account: Account,
    size: usize,
}

impl Charge {
    /// Changes the charged size, even if that exceeds the limit.
    pub(crate) fn resize(&mut self, size: usize) {
        match size.checked_sub(self.size) {
            Some(more) => self.account.take(more),
            None => self.account.give_back(self.size - size),
        }
        self.size = size;
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.account.give_back(self.size);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn budget(memory: usize, memory_per_address: usize) -> Budget {
        Budget::new(&Limits { memory, memory_per_address, ..Limits::default() })
    }

    fn of(budget: &Budget, address: &str) -> Account {
        budget.account(&Origin::of(address))
    }

    /// The result of the future; `None` if it would have to wait.
    async fn now<T>(future: impl Future<Output = T>) -> Option<T> {
        tokio::time::timeout(Duration::from_millis(1), future).await.ok()
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_has_its_share_and_all_have_what_there_is() {
        let budget = budget(100, 60);
        let (one, again, other) =
            (of(&budget, "10.0.0.1:1"), of(&budget, "10.0.0.1:2"), of(&budget, "10.0.0.2:1"));
        let first = one.reserve(50).await;
        assert!(now(again.reserve(20)).await.is_none(), "it has the share of its address");
        let second = other.reserve(45).await;
        assert!(now(other.reserve(10)).await.is_none(), "there are 5 left");
        drop(first);
        assert!(now(again.reserve(20)).await.is_some());
        drop(second);
        assert_eq!(budget.used(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_waits_is_woken_when_enough_is_given_back() {
        let budget = budget(100, 100);
        let account = of(&budget, "pipe");
        let held: Vec<_> = (0..10).map(|_| account.charge(10)).collect();
        let waiting = tokio::spawn({
            let account = account.clone();
            async move { account.reserve(95).await }
        });
        for charge in held {
            assert!(!waiting.is_finished());
            drop(charge);
            tokio::task::yield_now().await;
        }
        drop(waiting.await.unwrap());
        // An unconditional charge may exceed the limit. Then nothing more is read.
        let mut over = account.charge(150);
        assert!(!account.has_room() && now(account.room()).await.is_none());
        over.resize(99);
        assert!(now(account.room()).await.is_some());
        // A reservation beyond the limit gets the maximum.
        drop(over);
        assert_eq!(account.reserve(1_000).await.size, 100);
    }

    #[tokio::test(start_paused = true)]
    async fn no_reader_of_an_address_waits_longer_than_those_ahead_of_it_take() {
        const ANSWER: Duration = Duration::from_millis(10);
        let (account, mut readers) = (of(&budget(100, 100), "pipe"), tokio::task::JoinSet::new());
        // Four times as many as there is memory for.
        for _ in 0..40 {
            let account = account.clone();
            readers.spawn(async move {
                for _ in 0..20 {
                    let reserved = tokio::time::timeout(4 * ANSWER, account.reserve(10)).await;
                    let _charge = reserved.expect("later requests have overtaken this one");
                    tokio::time::sleep(ANSWER).await;
                }
            });
        }
        readers.join_all().await;
    }

    #[test]
    #[cfg(debug_assertions)]
    fn planted_bugs_are_found() {
        use veil_types::mutant::{Mutant, assert_found_by};
        assert_found_by(
            Mutant::OvertakenReader,
            no_reader_of_an_address_waits_longer_than_those_ahead_of_it_take,
        );
    }

    #[test]
    fn whoever_takes_next_to_nothing_is_heard_when_others_have_taken_all() {
        let budget = budget(3 * FLOOR, 2 * FLOOR);
        let (one, other, quiet) =
            (of(&budget, "10.0.0.1:1"), of(&budget, "10.0.0.2:1"), of(&budget, "10.0.0.3:1"));
        let _all = (one.charge(2 * FLOOR), other.charge(FLOOR));
        assert!(!one.has_room() && !other.has_room() && quiet.has_room());
        let _more = quiet.charge(FLOOR);
        assert!(!quiet.has_room());
    }

    #[test]
    fn addresses_without_connections_are_forgotten() {
        let budget = budget(100, 100);
        for number in 0..100 {
            of(&budget, &format!("10.0.0.{number}:1"));
        }
        assert!(budget.0.addresses.lock().len() <= 2);
    }
}
