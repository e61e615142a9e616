//! The secrets that let people register.

use std::fmt;

use rand::CryptoRng;
use serde::{Deserialize, Serialize};

/// The one-time secret of an invitation: 128 random bits, generated on the device of the user who invites.
/// Whoever has it can register once. The cluster only stores its [`InvitationId`]. It is never printed alone.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvitationToken([u8; 16]);

impl InvitationToken {
    /// Generates a token.
    pub fn generate(random: &mut impl CryptoRng) -> Self {
        let mut bits = [0; 16];
        random.fill_bytes(&mut bits);
        Self(bits)
    }

    /// Creates a token from known bits, for tests.
    pub const fn from_bytes(bits: [u8; 16]) -> Self {
        Self(bits)
    }

    /// The id under which the cluster knows the invitation. It does not reveal the token.
    pub fn id(&self) -> InvitationId {
        InvitationId(blake3::derive_key("veil 2026-12-23 invitation id v1", &self.0))
    }
}

impl fmt::Debug for InvitationToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("InvitationToken(..)")
    }
}

/// Identifies an invitation: the hash of its token. Its text form has 64 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InvitationId([u8; 32]);

impl InvitationId {
    /// The smallest and the largest possible id, for ranges.
    pub const BOUNDS: (Self, Self) = (Self([0; 32]), Self([0xff; 32]));

    /// The bytes of the id.
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Display for InvitationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Debug for InvitationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_never_printed_and_its_id_is_held_still() {
        let token = InvitationToken::from_bytes([7; 16]);
        assert_eq!(format!("{token:?}"), "InvitationToken(..)");
        assert_eq!(&token.id().to_string()[..16], "02743f83b374c46f");
        assert_ne!(InvitationToken::from_bytes([8; 16]).id(), token.id());
    }
}
