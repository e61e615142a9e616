//! Encryption with content keys.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, UnboundKey};
use serde::{Deserialize, Serialize};

use super::SealError;
use crate::ContentKey;

/// A 96-bit nonce, used for one ciphertext.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nonce(pub [u8; NONCE_LEN]);

impl Nonce {
    /// Length of a nonce, bytes.
    pub const LEN: usize = NONCE_LEN;
}

impl ContentKey {
    /// Length of the authentication tag, bytes.
    pub const OVERHEAD: usize = 16;

    /// A value that identifies the key without revealing anything about it.
    ///
    /// AES-GCM does not commit to its key: one ciphertext can be constructed that decrypts to different
    /// images under two keys. The commitment next to the ciphertext rules this out.
    pub fn commitment(&self) -> [u8; 32] {
        blake3::derive_key("veil 2026-11-20 content key commitment v1", self.as_bytes())
    }

    /// Derives the nonce for a plaintext with this BLAKE3 digest, bound to `bound`.
    ///
    /// GCM is broken if a key encrypts two different messages with the same nonce. Here, a different message
    /// or context has a different nonce, and sealing the same image again gives the same result.
    pub(super) fn nonce(&self, digest: &[u8; 32], bound: &[u8]) -> Nonce {
        let key = blake3::derive_key("veil 2026-11-21 nonce v1", self.as_bytes());
        let mut hasher = blake3::Hasher::new_keyed(&key);
        hasher.update(digest).update(bound);
        let mut nonce = [0; NONCE_LEN];
        nonce.copy_from_slice(&hasher.finalize().as_bytes()[..NONCE_LEN]);
        Nonce(nonce)
    }

    /// Appends the encrypted `plaintext` and its tag to `buffer`. `bound` is authenticated but not encrypted.
    pub(super) fn encrypt(
        &self,
        nonce: Nonce,
        plaintext: &[u8],
        bound: &[u8],
        buffer: &mut Vec<u8>,
    ) -> Result<(), SealError> {
        let start = buffer.len();
        buffer.reserve(plaintext.len() + Self::OVERHEAD);
        buffer.extend_from_slice(plaintext);
        let sealed = self.cipher().seal_in_place_separate_tag(
            ring::aead::Nonce::assume_unique_for_key(nonce.0),
            Aad::from(bound),
            &mut buffer[start..],
        );
        // `ring` only refuses plaintexts of 64 GiB or more.
        let tag = sealed.map_err(|_| SealError::TooLarge {
            field: "original",
            value: plaintext.len() as u64,
            limit: super::MAX_ORIGINAL_BYTES,
            unit: "bytes",
        })?;
        buffer.extend_from_slice(tag.as_ref());
        Ok(())
    }

    /// Decrypts the output of [`Self::encrypt`] with the same `nonce` and `bound`.
    ///
    /// # Errors
    /// [`SealError::Tampered`] if key, nonce, ciphertext or `bound` differ.
    pub(super) fn decrypt(
        &self,
        nonce: Nonce,
        ciphertext: &[u8],
        bound: &[u8],
    ) -> Result<Vec<u8>, SealError> {
        let mut buffer = ciphertext.to_vec();
        let nonce = ring::aead::Nonce::assume_unique_for_key(nonce.0);
        let opened = self.cipher().open_in_place(nonce, Aad::from(bound), &mut buffer);
        let plaintext_len = opened.map_err(|_| SealError::Tampered)?.len();
        buffer.truncate(plaintext_len);
        Ok(buffer)
    }

    fn cipher(&self) -> LessSafeKey {
        let key = UnboundKey::new(&AES_256_GCM, self.as_bytes())
            .expect("AES-256 takes exactly the 32 bytes of a key");
        LessSafeKey::new(key)
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand_chacha::ChaCha20Rng;

    use super::*;

    fn key(seed: u64) -> ContentKey {
        ContentKey::generate(&mut ChaCha20Rng::seed_from_u64(seed))
    }

    #[test]
    fn a_key_opens_only_what_it_closed() {
        let nonce = key(1).nonce(&[3; 32], b"bound");
        let mut ciphertext = Vec::new();
        key(1).encrypt(nonce, b"plaintext", b"bound", &mut ciphertext).unwrap();
        assert_eq!(ciphertext.len(), 9 + ContentKey::OVERHEAD);
        assert_eq!(key(1).decrypt(nonce, &ciphertext, b"bound").unwrap(), b"plaintext");
        for (key, bound) in [(key(2), &b"bound"[..]), (key(1), b"other")] {
            assert!(matches!(key.decrypt(nonce, &ciphertext, bound), Err(SealError::Tampered)));
        }
        assert!(matches!(key(1).decrypt(Nonce([0; 12]), &ciphertext, b"bound"), Err(SealError::Tampered)));
        assert!(matches!(key(1).decrypt(nonce, &ciphertext[..15], b"bound"), Err(SealError::Tampered)));
    }

    #[test]
    fn no_two_messages_of_a_key_share_a_nonce() {
        let nonce = key(1).nonce(&[3; 32], b"bound");
        assert_eq!(nonce, key(1).nonce(&[3; 32], b"bound"));
        let others = [
            key(1).nonce(&[4; 32], b"bound"),
            key(1).nonce(&[3; 32], b"other"),
            key(2).nonce(&[3; 32], b"bound"),
        ];
        assert!(!others.contains(&nonce));
    }

    #[test]
    fn keys_differ_by_their_generator_and_commit_to_themselves() {
        assert_eq!(key(1), key(1));
        assert_ne!(key(1), key(2));
        assert_ne!(key(1).commitment(), key(2).commitment());
        assert_ne!(&key(1).commitment(), key(1).as_bytes());
    }

    #[test]
    fn a_key_is_never_printed() {
        assert_eq!(format!("{:?}", ContentKey::from_bytes([0xab; 32])), "ContentKey(..)");
    }

    #[test]
    fn the_commitment_is_held_still() {
        let commitment = blake3::Hash::from_bytes(ContentKey::from_bytes([7; 32]).commitment());
        let golden = "2235ff63209ed7fe75faa641fba6d17b065f33c93c59854e472302e01f806b79";
        assert_eq!(commitment.to_hex().as_str(), golden);
    }
}
