//! The secret keys that all nodes of a cluster share.

use std::{collections::BTreeMap, fmt};

use rand::CryptoRng;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde::{Deserialize, Serialize};
use veil_types::UserName;

use super::{
    BadChallenge, CHALLENGE_LIFETIME_MS, Challenge, FIRST_KEY, InvalidKey, KeyNumber, KeyPair, KeyRing,
    PublicKey, SIGNATURE_LEN, key_pair::parse_hex,
};

/// Maximum number of key-encryption keys at a time.
const MAX_RING: usize = 12;

/// The cluster's secret, the keys derived from it, and the key-encryption keys. They are the same on every
/// node.
#[derive(Clone)]
pub struct ClusterKeys {
    secret: [u8; 32],
    signing: KeyPair,
    finding: [u8; 32],
    challenging: [u8; 32],
    ring: KeyRing,
}

impl ClusterKeys {
    /// Generates a secret and a key-encryption key.
    pub fn generate(random: &mut impl CryptoRng) -> Self {
        let mut secret = [0; 32];
        random.fill_bytes(&mut secret);
        let mut ring = KeyRing::default();
        ring.add(random);
        Self::with_ring(secret, ring)
    }

    /// Derives everything from one secret of 256 bits, including the key-encryption key. For tests.
    pub fn from_secret(secret: [u8; 32]) -> Self {
        let wrapping = blake3::derive_key("veil 2026-11-21 cluster key-encryption key v1", &secret);
        Self::with_ring(secret, KeyRing::new(BTreeMap::from([(FIRST_KEY, wrapping)])))
    }

    fn with_ring(secret: [u8; 32], ring: KeyRing) -> Self {
        let signing = blake3::derive_key("veil 2026-11-21 cluster signing key v1", &secret);
        let finding = blake3::derive_key("veil 2026-11-21 cluster finder keys v1", &secret);
        let challenging = blake3::derive_key("veil 2026-11-21 cluster challenges v1", &secret);
        Self { secret, signing: KeyPair::from_seed(signing), finding, challenging, ring }
    }

    /// Parses the text written by [`Self::to_text`], ignoring surrounding white space.
    ///
    /// # Errors
    /// If a line is not a key.
    pub fn from_text(text: &str) -> Result<Self, InvalidKey> {
        let text = veil_types::text::normal(text);
        let mut lines = text.lines();
        let secret = parse_hex(lines.next().unwrap_or_default().trim())?;
        let mut ring = BTreeMap::new();
        for line in lines.map(str::trim).filter(|line| !line.is_empty()) {
            let (number, key) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
            let number = number.parse().map_err(|_| InvalidKey::found("a line without a number"))?;
            if ring.insert(number, parse_hex(key.trim())?).is_some() {
                return Err(InvalidKey::found(format!("key-encryption key {number} twice")));
            }
        }
        match ring.len() {
            1..=MAX_RING => Ok(Self::with_ring(secret, KeyRing::new(ring))),
            0 => Err(InvalidKey::found("no key-encryption key after the first line")),
            many => Err(InvalidKey::found(format!("{many} key-encryption keys, the limit is {MAX_RING}"))),
        }
    }

    /// Writes the secret as 64 hexadecimal digits, and then one line for each key-encryption key: its number
    /// and 64 digits. The text must be kept secret.
    pub fn to_text(&self) -> String {
        let ring = self.ring.keys().iter().map(|(number, key)| format!("\n{number} {}", hex::encode(key)));
        hex::encode(self.secret) + &ring.collect::<String>()
    }

    /// The key-encryption keys.
    pub fn ring(&self) -> &KeyRing {
        &self.ring
    }

    /// Generates another key-encryption key and returns its number.
    pub fn add_key(&mut self, random: &mut impl CryptoRng) -> KeyNumber {
        self.ring.add(random)
    }

    /// Removes a key-encryption key.
    pub fn drop_key(&mut self, number: KeyNumber) {
        self.ring.remove(number);
    }

    /// Creates a login challenge from the current time and 128 random bits.
    pub fn challenge(&self, now_ms: u64, nonce: [u8; 16]) -> Challenge {
        let mut challenge = Challenge { issued_ms: now_ms, nonce, tag: [0; 32] };
        challenge.tag = *blake3::keyed_hash(&self.challenging, &challenge.tagged()).as_bytes();
        challenge
    }

    /// Checks that a node of this cluster has created the challenge, and that it has not expired.
    ///
    /// # Errors
    /// If it is from elsewhere or has expired.
    pub fn check_challenge(&self, challenge: &Challenge, now_ms: u64) -> Result<(), BadChallenge> {
        // This comparison takes constant time.
        if blake3::keyed_hash(&self.challenging, &challenge.tagged()) != blake3::Hash::from(challenge.tag) {
            return Err(BadChallenge::NotOurs);
        }
        let off_ms = challenge.issued_ms.abs_diff(now_ms);
        if off_ms > CHALLENGE_LIFETIME_MS { Err(BadChallenge::OutOfTime { off_ms }) } else { Ok(()) }
    }

    /// Authenticates a message that only this cluster will check. Each `purpose` has a key of its own. Tags are compared
    /// in constant time.
    pub fn tag(&self, purpose: &'static str, message: &[u8]) -> blake3::Hash {
        blake3::keyed_hash(&blake3::derive_key(purpose, &self.secret), message)
    }

    /// Encrypts a message that only this cluster will read. As in SIV, the nonce is derived from the message, so equal
    /// messages give equal bytes.
    pub fn encrypt(&self, mut message: Vec<u8>) -> Vec<u8> {
        let tag = self.tag("veil 2027-01-02 cluster message nonces v1", &message);
        let nonce: [u8; NONCE_LEN] = std::array::from_fn(|at| tag.as_bytes()[at]);
        self.cipher()
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut message)
            .expect("a message in memory is within the cipher's limit");
        [&nonce, &message[..]].concat()
    }

    /// Undoes [`Self::encrypt`]. `None` if the bytes were changed, or are from another cluster.
    pub fn decrypt(&self, encrypted: &[u8]) -> Option<Vec<u8>> {
        let (nonce, rest) = encrypted.split_first_chunk()?;
        let nonce = Nonce::assume_unique_for_key(*nonce);
        Some(self.cipher().open_in_place(nonce, Aad::empty(), &mut rest.to_vec()).ok()?.to_vec())
    }

    fn cipher(&self) -> LessSafeKey {
        let key = blake3::derive_key("veil 2027-01-02 cluster message key v1", &self.secret);
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key).expect("32 bytes are a key"))
    }

    /// The public key that verifies the cluster's signatures.
    pub fn public(&self) -> PublicKey {
        self.signing.public()
    }

    /// Signs a message with the cluster's key.
    pub fn sign(&self, message: &[u8]) -> [u8; SIGNATURE_LEN] {
        self.signing.sign(message)
    }

    /// The key with which `user` finds their own grants in permission blocks. Only the cluster can derive it.
    pub fn finder(&self, user: &UserName) -> FinderKey {
        FinderKey(*blake3::keyed_hash(&self.finding, user.as_str().as_bytes()).as_bytes())
    }
}

impl fmt::Debug for ClusterKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClusterKeys({})", self.public())
    }
}

/// A user's key for finding their own grants in permission blocks. It is never printed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinderKey([u8; 32]);

impl FinderKey {
    /// The bytes of the key.
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Debug for FinderKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FinderKey(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everything_follows_from_the_secret_and_is_held_still() {
        let keys = ClusterKeys::from_secret([7; 32]);
        assert_eq!(
            ClusterKeys::from_text(&format!(" {}\n", keys.to_text())).unwrap().public(),
            keys.public()
        );
        let finder = keys.finder(&"ben".parse().unwrap());
        let text = keys.to_text();
        assert_eq!((text.len(), text.lines().count()), (131, 2));
        assert_ne!(finder, keys.finder(&"anna".parse().unwrap()));
        assert_eq!(
            keys.public().to_string(),
            "8c452c08ac6500fa19457ad097fde096c6bc7d0dbc93178776b2c58a0492d4ee"
        );
        assert_eq!(
            blake3::Hash::from_bytes(*finder.as_bytes()).to_hex().as_str(),
            "8ebb9a5917f8de3622a66c830896c8481803e71741f5ca6b635206cb3d815fcd"
        );
    }

    #[test]
    fn further_keys_are_kept_beside_the_first() {
        let mut keys = ClusterKeys::from_secret([7; 32]);
        let mut random = <rand_chacha::ChaCha20Rng as rand::SeedableRng>::seed_from_u64(1);
        assert_eq!(keys.add_key(&mut random), 2);
        let read = ClusterKeys::from_text(&keys.to_text()).unwrap();
        assert_eq!(read.ring().keys(), keys.ring().keys());
        assert_eq!(read.public(), keys.public());
    }

    #[test]
    fn a_file_without_key_encryption_keys_or_with_one_twice_is_refused() {
        let text = ClusterKeys::from_secret([7; 32]).to_text();
        let (first, second) = text.split_once('\n').unwrap();
        let description = |text: &str| ClusterKeys::from_text(text).unwrap_err().to_string();
        assert!(description(first).ends_with("found no key-encryption key after the first line"));
        assert!(description(&format!("{text}\n{second}")).ends_with("found key-encryption key 1 twice"));
        assert!(description(&format!("{first}\nabcd")).ends_with("found a line without a number"));
        assert!(description(&format!("{first}\n1 abcd")).ends_with("found 4 digits"));
    }

    #[test]
    fn nothing_secret_is_printed() {
        let keys = ClusterKeys::from_secret([0xab; 32]);
        assert!(!format!("{keys:?}").contains("abab"));
        assert_eq!(format!("{:?}", keys.finder(&"ben".parse().unwrap())), "FinderKey(..)");
    }
}
