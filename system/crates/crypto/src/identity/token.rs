//! Session tokens.

use std::{fmt, str::FromStr};

use rand::CryptoRng;
use serde::{Deserialize, Serialize};

use super::{InvalidKey, key_pair::parse_hex};

/// The secret of a session: 256 random bits, generated on the user's device. Whoever has it can act as the
/// user. The cluster only stores its [`SessionId`]. It is never printed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionToken([u8; 32]);

impl SessionToken {
    /// Generates a token.
    pub fn generate(random: &mut impl CryptoRng) -> Self {
        let mut bits = [0; 32];
        random.fill_bytes(&mut bits);
        Self(bits)
    }

    /// Creates a token from known bits, for simulated users.
    pub const fn from_bytes(bits: [u8; 32]) -> Self {
        Self(bits)
    }

    /// Parses the text written by [`Self::to_text`], ignoring surrounding white space.
    ///
    /// # Errors
    /// If the text is not a token.
    pub fn from_text(text: &str) -> Result<Self, InvalidKey> {
        parse_hex(text.trim()).map(Self)
    }

    /// The token as 64 hexadecimal digits, which must be kept secret.
    pub fn to_text(&self) -> String {
        hex::encode(self.0)
    }

    /// The id under which the cluster knows the session. It does not reveal the token.
    pub fn id(&self) -> SessionId {
        SessionId(blake3::derive_key("veil 2026-11-21 session id v1", &self.0))
    }
}

impl fmt::Debug for SessionToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SessionToken(..)")
    }
}

/// Identifies a session: the hash of its token. Its text form has 64 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SessionId([u8; 32]);

impl SessionId {
    /// The smallest and the largest possible id, for ranges.
    pub const BOUNDS: (Self, Self) = (Self([0; 32]), Self([0xff; 32]));

    /// The bytes of the id.
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Debug for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for SessionId {
    type Err = InvalidKey;

    fn from_str(text: &str) -> Result<Self, InvalidKey> {
        parse_hex(text).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_survives_its_text_form_and_is_never_printed() {
        let token = SessionToken::from_bytes([0xab; 32]);
        assert_eq!(SessionToken::from_text(&format!("{}\n", token.to_text())).unwrap(), token);
        assert_eq!(format!("{token:?}"), "SessionToken(..)");
    }

    #[test]
    fn the_id_of_a_session_is_held_still() {
        let id = SessionToken::from_bytes([7; 32]).id();
        assert_eq!(id.to_string().parse::<SessionId>().unwrap(), id);
        assert_eq!(&id.to_string()[..16], "12e4fd8cd2545ec0");
    }
}
