//! The signals that wait for peers, and the obstacles that peers report. Like presence, this is only in the leader's
//! memory. Times are measured from the start of the node.

use std::{
    collections::{BTreeMap, HashMap},
    mem::replace,
    ops::RangeInclusive,
    time::Duration,
};

use tokio::sync::oneshot;
use veil_types::{ImageId, UserName};
use veil_wire::client::{
    NEWS_TIMEOUT_MS, ServiceError,
    rendezvous::{MAX_SIGNALS, Obstacle, Poll, Signal, SignalKind},
};

/// How long a poll waits for signals.
pub(crate) const POLL: Duration = Duration::from_millis(NEWS_TIMEOUT_MS);
/// How long a mailbox waits for the next poll, and a signal for its acknowledgement.
const GRACE: Duration = Duration::from_secs(10);
/// How often expired mailboxes and signals are removed.
const SWEEP: Duration = Duration::from_secs(1);
/// Maximum number of mailboxes. Each takes up to 7 KiB.
const MAX_MAILBOXES: usize = 50_000;
/// The same for one user.
const MAX_MAILBOXES_OF_USER: usize = 32;
/// Maximum number of callbacks that wait, or were asked for since the last sweep. Each takes up to 2 KiB.
const MAX_CALLS: usize = 10_000;
/// The same for one caller.
const MAX_CALLS_OF_USER: usize = 64;

/// A user, and an instance of their peer.
type Key = (UserName, u128);

fn keys_of(user: &UserName) -> RangeInclusive<Key> {
    (user.clone(), 0)..=(user.clone(), u128::MAX)
}

struct Queued {
    signal: Signal,
    caller: Option<UserName>,
    expires: Duration,
}

#[derive(Default)]
struct Mailbox {
    address: String,
    obstacles: Vec<(ImageId, Obstacle)>,
    queue: Vec<Queued>,
    /// Ends the poll that is waiting. It is closed if the connection is.
    poll: Option<oneshot::Sender<Vec<Signal>>>,
    expires: Duration,
}

impl Mailbox {
    fn is_open(&self, now: Duration) -> bool {
        now < self.expires && !self.poll.as_ref().is_some_and(oneshot::Sender::is_closed)
    }

    fn answer(&mut self, now: Duration) {
        if let Some(poll) = self.poll.take() {
            self.expires = now + GRACE;
            drop(
                poll.send(self.queue.iter().take(MAX_SIGNALS).map(|queued| queued.signal.clone()).collect()),
            );
        }
    }

    fn post(&mut self, signal: Signal, caller: Option<UserName>, now: Duration) {
        self.queue.push(Queued { signal, caller, expires: now + GRACE });
        self.answer(now);
    }
}

/// The mailboxes of all peers that poll.
#[derive(Default)]
pub(crate) struct Mailboxes {
    all: BTreeMap<Key, Mailbox>,
    calls: usize,
    calls_of: HashMap<UserName, usize>,
    swept: Duration,
}

impl Mailboxes {
    /// Begins a poll, whose signals go to `reply`. Returns the images whose obstacles have changed.
    pub(crate) fn poll(
        &mut self,
        user: &UserName,
        poll: Poll,
        reply: oneshot::Sender<Vec<Signal>>,
        now: Duration,
    ) -> Result<Vec<ImageId>, ServiceError> {
        self.sweep(now);
        let key = (user.clone(), poll.instance);
        if !self.all.contains_key(&key) {
            below("peers of yours", self.all.range(keys_of(user)).count(), MAX_MAILBOXES_OF_USER)?;
            below("peers that wait for signals", self.all.len(), MAX_MAILBOXES)?;
        }
        let mailbox = self.all.entry(key).or_default();
        mailbox.address = poll.address;
        mailbox.poll = Some(reply);
        mailbox.expires = now + POLL + GRACE;
        mailbox.queue.retain(|queued| !poll.acknowledged.contains(&queued.signal.id));
        if !mailbox.queue.is_empty() {
            mailbox.answer(now);
        }
        let before = replace(&mut mailbox.obstacles, poll.obstacles);
        let after = &mailbox.obstacles;
        let changed = before.iter().chain(after).filter(|one| before.contains(one) != after.contains(one));
        Ok(changed.map(|(image, _)| *image).collect())
    }

    /// Ends a poll that has waited long enough.
    pub(crate) fn end_poll(&mut self, key: &Key, now: Duration) {
        if let Some(mailbox) = self.all.get_mut(key) {
            mailbox.answer(now);
        }
    }

    /// Posts a callback to the peer of `holder` that announces `address`. Returns whether there is one.
    pub(crate) fn call(
        &mut self,
        caller: &UserName,
        (holder, address): (&UserName, &str),
        signal: &Signal,
        now: Duration,
    ) -> Result<bool, ServiceError> {
        self.sweep(now);
        let calls = self.calls_of.entry(caller.clone()).or_default();
        below("callbacks of yours", *calls, MAX_CALLS_OF_USER)?;
        below("callbacks", self.calls, MAX_CALLS)?;
        let before = *calls;
        for (_, mailbox) in self.all.range_mut(keys_of(holder)) {
            if mailbox.is_open(now) && mailbox.address == address {
                mailbox.post(signal.clone(), Some(caller.clone()), now);
                *calls += 1;
                self.calls += 1;
            }
        }
        Ok(*calls > before)
    }

    /// Tells the peers of an owner that obstacles have changed.
    pub(crate) fn notify(&mut self, owner: &UserName, now: Duration) {
        for (_, mailbox) in self.all.range_mut(keys_of(owner)).filter(|(_, mailbox)| mailbox.is_open(now)) {
            mailbox.queue.retain(|queued| queued.signal.kind != SignalKind::ObstaclesChanged);
            mailbox.post(Signal { id: now.as_nanos(), kind: SignalKind::ObstaclesChanged }, None, now);
        }
    }

    /// What the peers of a user report.
    pub(crate) fn obstacles(&self, user: &UserName, now: Duration) -> Vec<(ImageId, Obstacle)> {
        let open = self.all.range(keys_of(user)).filter(|(_, mailbox)| mailbox.is_open(now));
        open.flat_map(|(_, mailbox)| mailbox.obstacles.iter().copied()).collect()
    }

    fn sweep(&mut self, now: Duration) {
        if now < self.swept + SWEEP {
            return;
        }
        self.swept = now;
        self.calls_of.clear();
        self.all.retain(|_, mailbox| mailbox.is_open(now));
        for mailbox in self.all.values_mut() {
            mailbox.queue.retain(|queued| now < queued.expires);
            for caller in mailbox.queue.iter().filter_map(|queued| queued.caller.clone()) {
                *self.calls_of.entry(caller).or_default() += 1;
            }
        }
        self.calls = self.calls_of.values().sum();
    }
}

fn below(what: &str, count: usize, limit: usize) -> Result<(), ServiceError> {
    if count < limit { Ok(()) } else { Err(ServiceError::busy(what, count as u64, limit as u64)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::ZERO;

    fn name(user: &str) -> UserName {
        user.parse().unwrap()
    }

    fn poll(
        all: &mut Mailboxes,
        instance: u128,
        acknowledged: Vec<u128>,
    ) -> Result<oneshot::Receiver<Vec<Signal>>, ServiceError> {
        let (reply, signals) = oneshot::channel();
        let poll =
            Poll { instance, address: format!("anna:{instance}"), acknowledged, obstacles: Vec::new() };
        all.poll(&name("anna"), poll, reply, NOW).map(|_| signals)
    }

    fn call(all: &mut Mailboxes, caller: &str, now: Duration) -> Result<bool, ServiceError> {
        let signal = Signal { id: 7, kind: SignalKind::CallBack("ben:1".to_owned()) };
        all.call(&name(caller), (&name("anna"), "anna:1"), &signal, now)
    }

    #[test]
    fn a_callback_goes_to_one_device_until_it_is_acknowledged() {
        let all = &mut Mailboxes::default();
        let mut other = poll(all, 2, vec![]).unwrap();
        assert!(!call(all, "ben", NOW).unwrap());
        let mut meant = poll(all, 1, vec![]).unwrap();
        assert!(call(all, "ben", NOW).unwrap());
        assert_eq!(meant.try_recv().unwrap()[0].id, 7);
        assert!(other.try_recv().is_err());
        assert_eq!(poll(all, 1, vec![]).unwrap().try_recv().unwrap()[0].id, 7);
        assert!(poll(all, 1, vec![7]).unwrap().try_recv().is_err());
        // That poll was dropped, as when its connection closes.
        assert!(!call(all, "ben", NOW).unwrap());
    }

    #[test]
    fn one_user_takes_only_a_share_of_the_memory_and_not_for_long() {
        let all = &mut Mailboxes::default();
        let polls: Vec<_> = (0..99).filter_map(|instance| poll(all, instance, vec![]).ok()).collect();
        assert_eq!(polls.len(), MAX_MAILBOXES_OF_USER);
        assert_eq!((0..99).filter(|_| call(all, "ben", NOW).is_ok()).count(), MAX_CALLS_OF_USER);
        assert!(call(all, "ben", SWEEP).is_err());
        assert!(call(all, "carl", SWEEP).unwrap());
        assert!(!call(all, "ben", POLL + GRACE).unwrap());
        assert!(all.all.is_empty());
    }
}
