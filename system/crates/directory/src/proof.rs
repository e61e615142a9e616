//! Proofs of a user's identity.

use serde::{Deserialize, Serialize};
use veil_crypto::identity::{Challenge, Password, SIGNATURE_LEN};

/// The proof of a user's identity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Proof {
    /// The user's password, which a node compares with its hash.
    Password(Password),
    /// The signature of a [challenge](Challenge::answer) with the user's key.
    Signature {
        /// The signed challenge.
        challenge: Challenge,
        /// Ed25519, with the user's key.
        #[serde(with = "signature")]
        signature: [u8; SIGNATURE_LEN],
    },
}

/// Serde only supports arrays of up to 32 bytes.
mod signature {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::SIGNATURE_LEN;

    type Halves = ([u8; SIGNATURE_LEN / 2], [u8; SIGNATURE_LEN / 2]);

    pub(super) fn serialize<S: Serializer>(bytes: &[u8; SIGNATURE_LEN], to: S) -> Result<S::Ok, S::Error> {
        let mut halves: Halves = ([0; 32], [0; 32]);
        halves.0.copy_from_slice(&bytes[..32]);
        halves.1.copy_from_slice(&bytes[32..]);
        halves.serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<[u8; SIGNATURE_LEN], D::Error> {
        let halves = Halves::deserialize(from)?;
        let mut bytes = [0; SIGNATURE_LEN];
        bytes[..32].copy_from_slice(&halves.0);
        bytes[32..].copy_from_slice(&halves.1);
        Ok(bytes)
    }
}
