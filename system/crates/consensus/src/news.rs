//! Wakes requests that wait for something in a user's inbox.
//!
//! The log reports which inboxes a change has affected. Only requests that wait for one of them are woken.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use parking_lot::Mutex;
use tokio::sync::watch;
use veil_types::UserName;

/// How many requests may wait on a node at the same time.
const WAITING_LIMIT: usize = 16_384;
/// How many requests may wait for the same inbox at the same time: one for each device of the user.
const WAITING_LIMIT_OF_USER: usize = 32;

/// The requests that wait on this node. Clones share state.
#[derive(Clone, Default)]
pub struct News(Arc<Waiting>);

#[derive(Default)]
struct Waiting {
    inboxes: Mutex<HashMap<UserName, watch::Sender<()>>>,
    /// The number of waiting requests. While it is 0, the log can skip the lock.
    count: AtomicUsize,
}

/// Waits for an inbox until this is dropped.
pub struct Awaited {
    waiting: Arc<Waiting>,
    user: UserName,
    changes: watch::Receiver<()>,
}

impl News {
    /// Begins to watch a user's inbox.
    ///
    /// # Errors
    /// If too many requests are already waiting, on this node or for this inbox. Contains the limit.
    pub fn of(&self, user: &UserName) -> Result<Awaited, usize> {
        let mut inboxes = self.0.inboxes.lock();
        if self.0.count.load(Ordering::SeqCst) >= WAITING_LIMIT {
            return Err(WAITING_LIMIT);
        }
        let inbox = inboxes.entry(user.clone()).or_default();
        if inbox.receiver_count() >= WAITING_LIMIT_OF_USER {
            return Err(WAITING_LIMIT_OF_USER);
        }
        let changes = inbox.subscribe();
        self.0.count.fetch_add(1, Ordering::SeqCst);
        Ok(Awaited { waiting: self.0.clone(), user: user.clone(), changes })
    }

    /// Whether any request waits.
    pub(crate) fn is_awaited(&self) -> bool {
        self.0.count.load(Ordering::SeqCst) > 0
    }

    /// Whether exactly this many requests wait.
    pub fn is_awaited_by(&self, count: usize) -> bool {
        self.0.count.load(Ordering::SeqCst) == count
    }

    /// Wakes the requests that wait for the inboxes of these users.
    pub fn tell<'a>(&self, users: impl IntoIterator<Item = &'a UserName>) {
        let inboxes = self.0.inboxes.lock();
        for inbox in users.into_iter().filter_map(|user| inboxes.get(user)) {
            inbox.send_replace(());
        }
    }

    /// Wakes all requests, because any inbox may have changed.
    pub(crate) fn tell_all(&self) {
        for inbox in self.0.inboxes.lock().values() {
            inbox.send_replace(());
        }
    }
}

impl Awaited {
    /// Waits until the inbox has changed since the last call, or since the beginning.
    pub async fn changed(&mut self) {
        // Cannot fail: the sender is kept as long as any request waits.
        let _ = self.changes.changed().await;
    }
}

impl Drop for Awaited {
    fn drop(&mut self) {
        let mut inboxes = self.waiting.inboxes.lock();
        self.waiting.count.fetch_sub(1, Ordering::SeqCst);
        // This receiver is still included in the count.
        if inboxes.get(&self.user).is_some_and(|inbox| inbox.receiver_count() <= 1) {
            inboxes.remove(&self.user);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn name(text: &str) -> UserName {
        text.parse().unwrap()
    }

    #[test]
    fn only_those_who_wait_for_the_inbox_are_woken_and_none_is_woken_in_vain_later() {
        let news = News::default();
        assert!(!news.is_awaited());
        let (mut anna, mut ben) = (news.of(&name("anna")).unwrap(), news.of(&name("ben")).unwrap());
        news.tell([&name("anna"), &name("carl")]);
        assert!(anna.changed().now_or_never().is_some());
        assert!(anna.changed().now_or_never().is_none());
        assert!(ben.changed().now_or_never().is_none());
        news.tell_all();
        assert!(anna.changed().now_or_never().is_some() && ben.changed().now_or_never().is_some());
    }

    #[test]
    fn a_user_waits_on_so_many_devices_and_leaves_nothing_behind() {
        let (news, anna) = (News::default(), name("anna"));
        let devices: Vec<_> = (0..WAITING_LIMIT_OF_USER).map(|_| news.of(&anna).unwrap()).collect();
        assert_eq!(news.of(&anna).err(), Some(WAITING_LIMIT_OF_USER));
        assert!(news.of(&name("ben")).is_ok());
        drop(devices);
        assert!(news.of(&anna).is_ok());
        assert!(!news.is_awaited() && news.0.inboxes.lock().is_empty());
    }
}
