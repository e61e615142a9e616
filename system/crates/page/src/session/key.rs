//! The secret of a running page. Cookies and tickets are derived from it, so only the used tickets have to be
//! remembered.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use veil_env::Entropy;

/// How long a ticket is valid, milliseconds.
const TICKET_MS: u64 = 60_000;

/// The secret of a running page. A new one is generated whenever a peer begins to serve the page.
#[derive(Clone)]
pub struct PageKey([u8; 32]);

impl PageKey {
    pub fn draw() -> Self {
        let (entropy, mut key) = (Entropy::from_system(), [0; 32]);
        key[..16].copy_from_slice(&entropy.bits().to_be_bytes());
        key[16..].copy_from_slice(&entropy.bits().to_be_bytes());
        Self(key)
    }

    pub fn to_text(&self) -> String {
        blake3::Hash::from_bytes(self.0).to_hex().to_string()
    }

    pub fn from_text(text: &str) -> Option<Self> {
        Some(Self(*blake3::Hash::from_hex(text).ok()?.as_bytes()))
    }

    fn proof(&self, of: &str) -> blake3::Hash {
        blake3::keyed_hash(&self.0, of.as_bytes())
    }

    /// Whether a text is the proof of `of`. Takes the same time for every wrong one.
    fn proves(&self, of: &str, text: &str) -> bool {
        blake3::Hash::from_hex(text).is_ok_and(|found| found == self.proof(of))
    }

    /// The first part of all paths. Browsers send cookies to every port, but only for the right path, and no other
    /// program on this machine can guess this one.
    pub fn folder(&self) -> String {
        self.proof("folder").to_hex()[..16].to_owned()
    }

    /// The value of the cookie.
    pub fn session(&self) -> String {
        self.proof("session").to_hex().to_string()
    }

    pub fn is_session(&self, text: &str) -> bool {
        self.proves("session", text)
    }

    /// The secret that a page has to send with every change.
    pub fn change(&self) -> String {
        self.proof("change").to_hex().to_string()
    }

    pub fn is_change(&self, text: &str) -> bool {
        self.proves("change", text)
    }

    /// The proof that the peer that has created a page still answers. No browser ever sends it, so a program that gets
    /// the port later does not know it.
    pub fn peer(&self) -> String {
        self.proof("peer").to_hex().to_string()
    }

    /// A ticket that starts a session in one browser. It expires soon after `now_ms`.
    pub fn ticket(&self, now_ms: u64) -> String {
        let about = format!("{:x}-{:032x}", now_ms + TICKET_MS, Entropy::from_system().bits());
        let proof = self.proof(&about).to_hex();
        format!("{about}-{proof}")
    }
}

/// The tickets that were used, with the time until which they would be valid.
#[derive(Default)]
pub struct UsedTickets(Mutex<BTreeMap<String, u64>>);

impl UsedTickets {
    /// Uses a ticket. Returns whether it was valid, and was not used before.
    pub fn take(&self, key: &PageKey, ticket: &str, now_ms: u64) -> bool {
        let Some((about, proof)) = ticket.rsplit_once('-') else { return false };
        let expires = about.split_once('-').and_then(|(expires, _)| u64::from_str_radix(expires, 16).ok());
        let Some(expires_ms) = expires.filter(|at| *at > now_ms && key.proves(about, proof)) else {
            return false;
        };
        let mut used = self.0.lock();
        used.retain(|_, expires_ms| *expires_ms > now_ms);
        used.insert(about.to_owned(), expires_ms).is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ticket_lets_one_browser_in_for_a_minute() {
        let (key, used) = (PageKey::draw(), UsedTickets::default());
        let ticket = key.ticket(1_000);
        assert!(!used.take(&key, &ticket, 1_000 + TICKET_MS), "it is too late");
        assert!(used.take(&key, &ticket, 1_000));
        assert!(!used.take(&key, &ticket, 1_000), "it was used");
        assert!(used.take(&key, &key.ticket(1_000), 1_000));
    }

    #[test]
    fn nobody_makes_a_ticket_without_the_key() {
        let (key, used) = (PageKey::draw(), UsedTickets::default());
        let ticket = key.ticket(1_000);
        let longer = format!("f{ticket}");
        for forged in
            [&*PageKey::draw().ticket(1_000), &*longer, &ticket[1..], "", "-", "--", &*key.session()]
        {
            assert!(!used.take(&key, forged, 1_000), "{forged}");
        }
    }

    #[test]
    fn each_proof_is_good_for_one_thing() {
        let key = PageKey::draw();
        assert!(key.is_session(&key.session()) && key.is_change(&key.change()));
        assert!(!key.is_session(&key.change()) && !key.is_change(&key.session()) && !key.is_session(""));
        let same = PageKey::from_text(&key.to_text()).unwrap();
        assert_eq!((same.session(), same.folder()), (key.session(), key.folder()));
        assert!(!PageKey::draw().is_session(&key.session()));
        assert!(!key.is_session(&key.peer()) && !key.is_change(&key.peer()));
    }
}
