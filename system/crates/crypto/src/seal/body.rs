//! The hash by which a permission block identifies its body.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The first 128 bits of the BLAKE3 hash of a body: nonce, ciphertext and tag.
///
/// It detects a modified file before a view is used. The tag of the cipher still protects the content.
/// Finding another body with this hash takes 2^128 attempts. Finding any two bodies with the same hash takes
/// 2^64. Only the owner, or the node that seals, could try, because they choose the content key.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BodyHash(pub [u8; Self::LEN]);

impl BodyHash {
    /// Length of a hash, bytes.
    pub const LEN: usize = 16;

    /// The hash of a body.
    pub fn of(body: &[u8]) -> Self {
        let mut hash = [0; Self::LEN];
        hash.copy_from_slice(&blake3::hash(body).as_bytes()[..Self::LEN]);
        Self(hash)
    }
}

impl fmt::Debug for BodyHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BodyHash({:032x})", u128::from_be_bytes(self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_held_still() {
        // The beginning of BLAKE3's test vector of no input.
        assert_eq!(format!("{:?}", BodyHash::of(b"")), "BodyHash(af1349b9f5f9a1a6a0404dea36dcc949)");
        assert_ne!(BodyHash::of(b"body"), BodyHash::of(b"Body"));
    }
}
