//! Keeps track of which users are online, and where. Only the [primary](crate::coordinator::primary) does this.
//!
//! This state is in memory only. Peers announce themselves to the leader and send heartbeats. A new leader starts
//! with no peers, and each peer announces itself as soon as it knows this one. So nothing has to survive.

use std::{
    collections::{BTreeSet, HashMap},
    net::IpAddr,
    ops::Bound,
    time::Duration,
};

use veil_crypto::identity::SessionId;
use veil_directory::PAGE_LIMIT;
use veil_types::{ImageId, UserName};
use veil_wire::client::{MAX_ADDRESSES, MAX_OFFERS, OnlinePeer, PresenceError, with_seen};

/// Maximum length of an address, bytes: a host name of 253 bytes and a port.
pub(crate) const MAX_ADDRESS: usize = 260;
/// Maximum number of peers and offers on a page of a list. Addresses count as much as offers of the same length. A single
/// peer may exceed it.
const PAGE_WEIGHT: usize = 10_000;
/// Maximum memory for all peers together, bytes.
pub(crate) const MAX_MEMORY: usize = 256 << 20;
/// Maximum memory for the peers of one user: 32 of them with the maximum number of offers.
pub(crate) const MAX_MEMORY_OF_USER: usize = 1 << 20;
/// Approximate memory of a peer without its address and offers, bytes.
const PEER: usize = 512;
/// The minimum interval between heartbeats of a peer.
const INTERVAL: Duration = Duration::from_secs(2);
/// Maximum number of heartbeats per second in total. With many peers, the interval grows.
const BEATS_A_SECOND: usize = 10_000;
/// How late a heartbeat may be before the peer counts as gone.
const GRACE: Duration = Duration::from_secs(3);
/// How long a peer has to reconnect after its connection closed.
const RECONNECT: Duration = Duration::from_secs(1);

/// A peer that may have an image.
pub(crate) struct Offer<'a> {
    pub(crate) session: SessionId,
    pub(crate) address: &'a str,
    /// Whether the peer offers the image.
    pub(crate) offers: bool,
    /// Whether it may have more images than it can offer.
    pub(crate) is_full: bool,
}

#[derive(Debug)]
struct Entry {
    user: UserName,
    address: String,
    /// The images that the peer has, sorted by id.
    offers: Vec<ImageId>,
    /// The connection of its last message.
    connection: u64,
    /// The IP address from which it connected when it announced itself.
    seen: Option<IpAddr>,
    expires: Duration,
}

/// The memory that a peer takes, bytes.
fn memory(address: &str, offers: &[ImageId]) -> usize {
    PEER + address.len() + size_of_val(offers)
}

impl Entry {
    fn memory(&self) -> usize {
        memory(&self.address, &self.offers)
    }
}

/// The peers that are online, by session. Times are measured from the start of the node.
#[derive(Debug, Default)]
pub(crate) struct Presence {
    entries: HashMap<SessionId, Entry>,
    by_user: BTreeSet<(UserName, SessionId)>,
    by_expiry: BTreeSet<(Duration, SessionId)>,
    by_connection: HashMap<u64, BTreeSet<SessionId>>,
    /// Total memory of all peers, bytes.
    memory: usize,
    /// Memory per user, and the users ordered by it.
    of_user: HashMap<UserName, usize>,
    by_memory: BTreeSet<(usize, UserName)>,
    /// The epoch in which these peers announced themselves, and when this node began to lead.
    epoch: u64,
    since: Duration,
}

impl Presence {
    /// Forgets all peers if a new epoch has begun, because they may have talked to another leader since. A late request of
    /// an earlier epoch forgets nobody.
    pub(crate) fn enter(&mut self, epoch: u64, now: Duration) {
        if epoch > self.epoch {
            *self = Self { epoch, since: now, ..Self::default() };
        }
        self.expire(now);
    }

    /// The interval at which peers should send heartbeats.
    pub(crate) fn interval(&self) -> Duration {
        INTERVAL.max(Duration::from_secs_f64(self.len() as f64 / BEATS_A_SECOND as f64))
    }

    /// Whether the node has led for so long that all peers must have announced themselves.
    pub(crate) fn is_settled(&self, now: Duration) -> bool {
        now.saturating_sub(self.since) >= INTERVAL + GRACE
    }

    /// Adds a peer, which is `seen` to connect from this IP address, or replaces what it announced before.
    pub(crate) fn announce(
        &mut self,
        session: SessionId,
        user: UserName,
        peer: (String, Vec<ImageId>),
        connection: u64,
        seen: Option<IpAddr>,
        now: Duration,
    ) -> Result<(), PresenceError> {
        let (announced, mut offers) = peer;
        check(&announced, offers.len())?;
        let address = with_seen(&announced, seen);
        if address.is_empty() {
            return Err(PresenceError::BadAddress { address: announced });
        }
        // The decoded list may have more capacity than it needs.
        offers.shrink_to_fit();
        offers.sort_unstable();
        let needed = memory(&address, &offers);
        // The session may have belonged to another user before.
        let own = self.entries.get(&session).filter(|entry| entry.user == user).map_or(0, Entry::memory);
        let of_user = self.memory_of(&user) - own + needed;
        if of_user > MAX_MEMORY_OF_USER {
            return Err(PresenceError::TooMuch { bytes: of_user as u64, limit: MAX_MEMORY_OF_USER as u64 });
        }
        self.make_room(session, needed, of_user)?;
        self.remove(session);
        self.weigh(&user, |memory| memory + needed);
        let expires = now + self.interval() + GRACE;
        self.by_user.insert((user.clone(), session));
        self.entries.insert(session, Entry { user, address, offers, connection, seen, expires });
        self.index(session);
        Ok(())
    }

    /// Removes peers of the user with the most memory until there is space for the new one. `of_user` is the
    /// memory of the new peer's user. Peers of users with less are not removed.
    fn make_room(&mut self, session: SessionId, needed: usize, of_user: usize) -> Result<(), PresenceError> {
        loop {
            let replaced = self.entries.get(&session).map_or(0, Entry::memory);
            let in_all = self.memory - replaced + needed;
            if in_all <= MAX_MEMORY {
                return Ok(());
            }
            let loudest = self.by_memory.last().filter(|(memory, _)| *memory > of_user);
            let theirs = loudest.and_then(|(_, user)| self.sessions_of(user).next());
            let Some(gives_way) = theirs else {
                return Err(PresenceError::TooMany { bytes: in_all as u64, limit: MAX_MEMORY as u64 });
            };
            self.remove(gives_way);
        }
    }

    /// Changes the recorded memory of a user.
    fn weigh(&mut self, user: &UserName, change: impl FnOnce(usize) -> usize) {
        let before = self.memory_of(user);
        let after = change(before);
        self.memory = self.memory - before + after;
        self.by_memory.remove(&(before, user.clone()));
        self.of_user.remove(user);
        if after > 0 {
            self.by_memory.insert((after, user.clone()));
            self.of_user.insert(user.clone(), after);
        }
    }

    /// Handles a heartbeat. Returns `false` if the peer has to announce itself: it is unknown, or seen at another IP
    /// address than before, as after its router got a new one.
    pub(crate) fn beat(
        &mut self,
        session: SessionId,
        connection: u64,
        seen: Option<IpAddr>,
        now: Duration,
    ) -> bool {
        if self.entries.get(&session).is_none_or(|entry| entry.seen != seen) {
            return false;
        }
        self.unindex(session);
        let expires = now + self.interval() + GRACE;
        if let Some(entry) = self.entries.get_mut(&session) {
            entry.expires = expires;
            entry.connection = connection;
        }
        self.index(session);
        true
    }

    /// Removes a peer.
    pub(crate) fn remove(&mut self, session: SessionId) {
        self.unindex(session);
        if let Some(entry) = self.entries.remove(&session) {
            self.weigh(&entry.user, |memory| memory - entry.memory());
            self.by_user.remove(&(entry.user, session));
        }
    }

    /// A connection has closed. Its peers have crashed or will reconnect.
    pub(crate) fn lose(&mut self, connection: u64, now: Duration) {
        for session in self.by_connection.get(&connection).cloned().unwrap_or_default() {
            self.unindex(session);
            if let Some(entry) = self.entries.get_mut(&session) {
                entry.expires = entry.expires.min(now + RECONNECT);
            }
            self.index(session);
        }
    }

    /// Peers that are online, ordered by user name, at most [`PAGE_LIMIT`]. `lives` returns whether a session
    /// is still valid.
    pub(crate) fn online(
        &mut self,
        after: Option<&(UserName, SessionId)>,
        now: Duration,
        lives: impl Fn(SessionId) -> bool,
    ) -> Vec<OnlinePeer> {
        self.expire(now);
        let from = after.map_or(Bound::Unbounded, |last| Bound::Excluded(last.clone()));
        let there = self.by_user.range((from, Bound::Unbounded)).filter(|(_, session)| lives(*session));
        let mut offered = 0;
        let fits = move |peer: &OnlinePeer| {
            let first = offered == 0;
            offered += 1 + peer.address.len() / size_of::<ImageId>() + peer.offers.len();
            first || offered <= PAGE_WEIGHT
        };
        there.take(PAGE_LIMIT).filter_map(|(_, session)| self.peer(*session)).take_while(fits).collect()
    }

    /// The peers of one user.
    pub(crate) fn of(
        &mut self,
        user: &UserName,
        now: Duration,
        lives: impl Fn(SessionId) -> bool,
    ) -> Vec<OnlinePeer> {
        self.expire(now);
        self.sessions_of(user).filter(|session| lives(*session)).filter_map(|id| self.peer(id)).collect()
    }

    /// The peers of one user, and whether they offer an image.
    pub(crate) fn peers_with(&self, image: ImageId, user: &UserName) -> impl Iterator<Item = Offer<'_>> {
        self.sessions_of(user).filter_map(move |session| {
            let Entry { address, offers, .. } = self.entries.get(&session)?;
            Some(Offer {
                session,
                address,
                offers: offers.binary_search(&image).is_ok(),
                is_full: offers.len() >= MAX_OFFERS,
            })
        })
    }

    fn sessions_of(&self, user: &UserName) -> impl Iterator<Item = SessionId> + use<'_> {
        let (first, last) = SessionId::BOUNDS;
        self.by_user.range((user.clone(), first)..=(user.clone(), last)).map(|(_, session)| *session)
    }

    /// The memory of one user's peers, bytes.
    fn memory_of(&self, user: &UserName) -> usize {
        self.of_user.get(user).copied().unwrap_or_default()
    }

    /// Number of peers that are online.
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    fn peer(&self, session: SessionId) -> Option<OnlinePeer> {
        let Entry { user, address, offers, .. } = self.entries.get(&session)?;
        let (user, address, offers) = (user.clone(), address.clone(), offers.clone());
        Some(OnlinePeer { user, session, address, offers })
    }

    fn expire(&mut self, now: Duration) {
        while let Some((expires, session)) = self.by_expiry.first().copied()
            && expires <= now
        {
            self.remove(session);
        }
    }

    fn index(&mut self, session: SessionId) {
        if let Some(entry) = self.entries.get(&session) {
            self.by_expiry.insert((entry.expires, session));
            self.by_connection.entry(entry.connection).or_default().insert(session);
        }
    }

    fn unindex(&mut self, session: SessionId) {
        let Some(entry) = self.entries.get(&session) else { return };
        self.by_expiry.remove(&(entry.expires, session));
        if let Some(sessions) = self.by_connection.get_mut(&entry.connection) {
            sessions.remove(&session);
            if sessions.is_empty() {
                self.by_connection.remove(&entry.connection);
            }
        }
    }
}

/// Checks the addresses, which are separated by commas, and the number of offers.
pub(crate) fn check(addresses: &str, offers: usize) -> Result<(), PresenceError> {
    let is_address = |address: &str| {
        let port = address.rsplit_once(':').filter(|(host, _)| !host.is_empty());
        let port = port.and_then(|(_, port)| port.parse::<u16>().ok());
        let printable = address.bytes().all(|byte| byte.is_ascii_graphic());
        address.len() <= MAX_ADDRESS && printable && port.is_some_and(|port| port != 0)
    };
    let bad =
        addresses.split(',').enumerate().find(|(at, address)| *at >= MAX_ADDRESSES || !is_address(address));
    if let Some((_, address)) = bad {
        let address = address.chars().take(MAX_ADDRESS).collect();
        return Err(PresenceError::BadAddress { address });
    }
    if offers > MAX_OFFERS {
        return Err(PresenceError::TooManyOffers { offers: offers as u64, limit: MAX_OFFERS as u64 });
    }
    Ok(())
}

#[cfg(test)]
mod tests;
