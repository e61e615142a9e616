//! The names under which peers are announced on the local network.
//!
//! Only those who know the user's public key can tell from a name to whom a peer belongs: users of the same cluster,
//! and everybody with a sealed image of the user. Others cannot, and no part of a name is the same on another day.
//! The address and port of a peer that keeps running are.

use veil_crypto::identity::PublicKey;

/// A name lasts this long, milliseconds.
const DAY_MS: u64 = 24 * 3_600_000;
/// Domain of the hash.
const CONTEXT: &str = "veil 2026-12 name of a peer on the local network";
/// Number of hexadecimal digits that identify the user.
const OF_USER: usize = 32;
/// Number of hexadecimal digits in a name. The last ones distinguish the peers of one user.
const LEN: usize = 40;

/// The part of a name that all peers of a user have in common at this time.
fn of_user(cluster: &PublicKey, key: &PublicKey, day: u64) -> String {
    let mut hash = blake3::Hasher::new_derive_key(CONTEXT);
    hash.update(cluster.as_bytes()).update(key.as_bytes()).update(&day.to_be_bytes());
    hash.finalize().to_hex()[..OF_USER].to_owned()
}

/// The part of a name that distinguishes the peers of one user.
fn of_device(device: u64, day: u64) -> String {
    let mut hash = blake3::Hasher::new_derive_key(CONTEXT);
    hash.update(&device.to_be_bytes()).update(&day.to_be_bytes());
    hash.finalize().to_hex()[..LEN - OF_USER].to_owned()
}

/// The name of a peer at this time, milliseconds since the Unix epoch. `device` is a random number that it keeps secret.
pub fn name(cluster: &PublicKey, key: &PublicKey, device: u64, now_ms: u64) -> String {
    let day = now_ms / DAY_MS;
    of_user(cluster, key, day) + &of_device(device, day)
}

/// Whether this device has the name, or had it yesterday.
pub fn is_of_device(name: &str, device: u64, now_ms: u64) -> bool {
    let day = now_ms / DAY_MS;
    [day, day.saturating_sub(1)].iter().any(|day| name.ends_with(&of_device(device, *day)))
}

/// Whether a text has the form of a name.
pub fn is_name(text: &str) -> bool {
    text.len() == LEN && text.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
}

/// How the names of a user's peers may begin at this time. Clocks may differ by hours.
pub fn beginnings(cluster: &PublicKey, key: &PublicKey, now_ms: u64) -> [String; 3] {
    let day = now_ms / DAY_MS;
    [day, day.saturating_sub(1), day + 1].map(|day| of_user(cluster, key, day))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: u64 = 20_000 * DAY_MS + DAY_MS / 2;

    fn key(byte: u8) -> PublicKey {
        PublicKey::from_bytes([byte; 32])
    }

    #[test]
    fn those_who_know_the_key_find_the_peer_whatever_their_clock_says() {
        let name = name(&key(1), &key(2), 7, NOON);
        assert!(is_name(&name), "{name}");
        for now in [NOON - DAY_MS, NOON, NOON + DAY_MS] {
            assert!(beginnings(&key(1), &key(2), now).iter().any(|begin| name.starts_with(begin)));
        }
        let others = [(key(1), key(3), NOON), (key(3), key(2), NOON), (key(1), key(2), NOON + 2 * DAY_MS)];
        for (cluster, key, now) in others {
            assert!(!beginnings(&cluster, &key, now).iter().any(|begin| name.starts_with(begin)));
        }
    }

    #[test]
    fn names_stay_the_same_in_later_versions() {
        assert_eq!(name(&key(1), &key(2), 7, NOON)[..OF_USER], *"431010ccb4507a10dd56a40329e1f360");
    }

    #[test]
    fn only_the_peer_itself_recognises_the_end_of_its_name_on_the_next_day() {
        let [today, tomorrow] = [NOON, NOON + DAY_MS].map(|now| name(&key(1), &key(2), 7, now));
        assert_ne!(today[OF_USER..], tomorrow[OF_USER..]);
        assert!(is_of_device(&today, 7, NOON + DAY_MS) && is_of_device(&tomorrow, 7, NOON + DAY_MS));
        assert!(!is_of_device(&today, 8, NOON));
    }

    #[test]
    fn other_texts_are_no_names() {
        for text in ["", "anna", &"g".repeat(LEN), &"a".repeat(LEN + 1), &"A".repeat(LEN)] {
            assert!(!is_name(text), "{text}");
        }
    }
}
