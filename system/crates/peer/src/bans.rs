//! Bans peers that have misbehaved: for a while, they are neither asked nor served.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;
use veil_crypto::identity::PublicKey;
use veil_wire::{client::Holder, frame::WireError};

use crate::transfer::{ServeError, SourceError};

/// How long a peer is neither asked nor served after it has misbehaved.
pub const BAN: Duration = Duration::from_secs(600);
/// Maximum number of bans. If there are more, the oldest ones end early.
const MAX_BANS: usize = 1_000;

/// Who is banned.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Banned {
    /// All peers of the user with this key.
    User(PublicKey),
    /// One of the user's addresses. Somebody else has answered there, which the user may know nothing about.
    Address(PublicKey, String),
}

/// The bans, and when they end. They are in memory only.
#[derive(Debug, Default)]
pub struct Bans(Mutex<HashMap<Banned, Instant>>);

impl Bans {
    /// Bans a peer for [`BAN`] if this error is misbehaviour. Returns whether it is a new ban.
    pub fn judge(&self, holder: &Holder, error: &SourceError, now: Instant) -> bool {
        to_blame(holder, error).is_some_and(|banned| self.add(banned, now))
    }

    /// Bans the caller with this key if the error is misbehaviour. Returns whether it is a new ban.
    pub fn judge_caller(&self, caller: PublicKey, error: &ServeError, now: Instant) -> bool {
        let is_misbehaviour = match error {
            ServeError::Wire(error) => matches!(error, WireError::Malformed(_) | WireError::NotVeil),
            ServeError::Stalled(_) => false,
            ServeError::Permit { .. } | ServeError::Pieces => true,
        };
        is_misbehaviour && self.add(Banned::User(caller), now)
    }

    fn add(&self, banned: Banned, now: Instant) -> bool {
        let mut bans = self.0.lock();
        bans.retain(|_, ends| *ends > now);
        if bans.len() >= MAX_BANS
            && let Some(first) = bans.iter().min_by_key(|(_, ends)| **ends).map(|(banned, _)| banned.clone())
        {
            bans.remove(&first);
        }
        bans.insert(banned, now + BAN).is_none()
    }

    /// Whether a peer is banned.
    pub fn include(&self, holder: &Holder, now: Instant) -> bool {
        self.include_caller(holder.key, now)
            || self.has(&Banned::Address(holder.key, holder.address.clone()), now)
    }

    /// Whether callers with this key are banned.
    pub fn include_caller(&self, caller: PublicKey, now: Instant) -> bool {
        self.has(&Banned::User(caller), now)
    }

    fn has(&self, banned: &Banned, now: Instant) -> bool {
        self.0.lock().get(banned).is_some_and(|ends| *ends > now)
    }
}

/// Who is to blame for an error; nobody if it may happen to honest peers.
fn to_blame(holder: &Holder, error: &SourceError) -> Option<Banned> {
    match error {
        error if !error.is_misbehaviour() => None,
        // The peer at this address did not prove to belong to this user, or the data was damaged in transit.
        SourceError::Link(_) | SourceError::Wire(WireError::NotVeil) => {
            Some(Banned::Address(holder.key, holder.address.clone()))
        }
        _ => Some(Banned::User(holder.key)),
    }
}

#[cfg(test)]
mod tests {
    use veil_wire::frame::from_frame;

    use super::*;
    use crate::transfer::{BadManifest, LinkError, OtherKey, TransferRefusal};

    fn holder(key: u8, address: &str) -> Holder {
        let key = PublicKey::from_bytes([key; 32]);
        Holder { user: "carl".parse().unwrap(), key, address: address.to_owned(), offers: true }
    }

    #[test]
    fn each_kind_of_error_bans_the_user_or_the_address_or_nobody() {
        #[derive(Debug, PartialEq)]
        enum Whom {
            User,
            Address,
            Nobody,
        }
        let (found, expected) = (PublicKey::from_bytes([8; 32]), PublicKey::from_bytes([7; 32]));
        let malformed = from_frame::<bool>(&[9]).unwrap_err();
        let broken = || std::io::Error::from(std::io::ErrorKind::ConnectionReset);
        for (error, whom) in [
            (SourceError::WrongBytes { piece: 3 }, Whom::User),
            (SourceError::Length { piece: 3, found: 16_385, expected: 16_384 }, Whom::User),
            (SourceError::Hashes, Whom::User),
            (BadManifest::Forged.into(), Whom::User),
            (BadManifest::Length { length: 1 << 60 }.into(), Whom::User),
            (SourceError::Garbage("a frame of 300000 bytes".to_owned()), Whom::User),
            (WireError::Malformed(malformed).into(), Whom::User),
            (WireError::NotVeil.into(), Whom::Address),
            (LinkError::OtherKey(OtherKey { found, expected }).into(), Whom::Address),
            (LinkError::NoKey.into(), Whom::Address),
            (LinkError::Io(broken()).into(), Whom::Nobody),
            (WireError::Closed.into(), Whom::Nobody),
            (WireError::Io(broken()).into(), Whom::Nobody),
            (SourceError::Silent(BAN), Whom::Nobody),
            (SourceError::Stopped, Whom::Nobody),
            (TransferRefusal::NotHeld.into(), Whom::Nobody),
            (TransferRefusal::Denied.into(), Whom::Nobody),
        ] {
            let (bans, now) = (Bans::default(), Instant::now());
            let (here, elsewhere) = (holder(7, "10.0.0.1:1"), holder(7, "10.0.0.2:1"));
            let is_new = bans.judge(&here, &error, now);
            let found = match (bans.include(&here, now), bans.include(&elsewhere, now)) {
                (true, true) => Whom::User,
                (true, false) => Whom::Address,
                _ => Whom::Nobody,
            };
            assert_eq!((found, is_new), (whom, bans.include(&here, now)), "{error}");
            assert!(!bans.include(&holder(6, "10.0.0.1:1"), now), "{error}");
            assert!(!bans.judge(&here, &error, now) && !bans.include(&here, now + BAN), "{error}");
        }
    }

    #[test]
    fn only_callers_who_break_the_rules_are_banned() {
        let malformed = from_frame::<bool>(&[9]).unwrap_err();
        for (error, is_banned) in [
            (ServeError::Permit { bytes: 5_000 }, true),
            (ServeError::Pieces, true),
            (WireError::Malformed(malformed).into(), true),
            (WireError::NotVeil.into(), true),
            (WireError::Closed.into(), false),
            (WireError::TooOld { theirs: 1 }.into(), false),
            (ServeError::Stalled(BAN), false),
        ] {
            let (bans, now, caller) = (Bans::default(), Instant::now(), PublicKey::from_bytes([7; 32]));
            assert_eq!(bans.judge_caller(caller, &error, now), is_banned, "{error}");
            assert_eq!(bans.include_caller(caller, now), is_banned, "{error}");
            assert!(!bans.include_caller(caller, now + BAN), "{error}");
            assert!(!bans.include_caller(PublicKey::from_bytes([6; 32]), now), "{error}");
        }
    }

    #[test]
    fn there_are_so_many_bans_and_no_more() {
        let (bans, began) = (Bans::default(), Instant::now());
        let numbered = |number: usize| holder(7, &format!("10.0.0.1:{number}"));
        for number in 0..=MAX_BANS {
            let now = began + Duration::from_millis(number as u64);
            assert!(bans.judge(&numbered(number), &LinkError::NoKey.into(), now));
        }
        assert_eq!(bans.0.lock().len(), MAX_BANS);
        let now = began + Duration::from_secs(2);
        assert!(!bans.include(&numbered(0), now) && bans.include(&numbered(1), now));
    }
}
