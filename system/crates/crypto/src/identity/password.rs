//! Passwords and their hashes.

use std::fmt;

use argon2::{Algorithm, Argon2, Params, Version};
use serde::{Deserialize, Serialize};
use veil_types::text;

/// The cost of argon2id (RFC 9106): memory in KiB, passes, lanes. A hash takes about 25 ms. All stored hashes
/// have this cost; another one would require a new version of [`PasswordHash`].
const COST: (u32, u32, u32) = (19 << 10, 2, 1);

/// The password is too short or too long.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("password refused: it has {found} bytes, expected {} to {}", Password::MIN_LEN, Password::MAX_LEN)]
pub struct InvalidPassword {
    /// Its length, bytes.
    found: usize,
}

/// A password. It is never printed, and has the same hash as all that look the same.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Password(String);

impl Password {
    /// Minimum length, bytes.
    pub const MIN_LEN: usize = 8;
    /// Maximum length, bytes.
    pub const MAX_LEN: usize = 256;
}

impl TryFrom<String> for Password {
    type Error = InvalidPassword;

    fn try_from(text: String) -> Result<Self, InvalidPassword> {
        match (Self::MIN_LEN..=Self::MAX_LEN).contains(&text.len()) {
            true => Ok(Self(text)),
            false => Err(InvalidPassword { found: text.len() }),
        }
    }
}

impl From<Password> for String {
    fn from(password: Password) -> Self {
        password.0
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password(..)")
    }
}

/// A salt, and the argon2id hash of password and salt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordHash {
    salt: [u8; 16],
    hash: [u8; 32],
}

impl PasswordHash {
    /// Hashes a password with a random salt. This takes about 25 ms and 19 MiB.
    pub fn new(password: &Password, salt: [u8; 16]) -> Self {
        // The normal form must not make it easier to guess than a password may be.
        let normal = Some(text::secret(&password.0)).filter(|normal| normal.len() >= Password::MIN_LEN);
        Self { salt, hash: stretch(normal.as_ref().unwrap_or(&password.0), &salt) }
    }

    /// Whether this is the hash of `password`. This takes as long as creating it, or up to three times as long
    /// if the password has several forms.
    pub fn verifies(&self, password: &Password) -> bool {
        // BLAKE3 hashes are compared in constant time.
        let is_it =
            |form: &String| blake3::Hash::from(stretch(form, &self.salt)) == blake3::Hash::from(self.hash);
        text::secret_forms(&password.0).iter().any(is_it)
    }

    /// A hash that no password matches. It is checked for unknown users, so that the time of a refusal does
    /// not reveal which users exist.
    pub const fn of_nobody() -> Self {
        Self { salt: [0; 16], hash: [0; 32] }
    }
}

fn stretch(password: &str, salt: &[u8; 16]) -> [u8; 32] {
    let (memory_kib, passes, lanes) = COST;
    let params =
        Params::new(memory_kib, passes, lanes, Some(32)).expect("the cost is within argon2's limits");
    let mut hash = [0; 32];
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
        .hash_password_into(password.as_bytes(), salt, &mut hash)
        .expect("salt and output have lengths that argon2 takes");
    hash
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password(text: &str) -> Password {
        Password::try_from(text.to_owned()).unwrap()
    }

    #[test]
    fn a_hash_verifies_its_password_and_no_other() {
        let hash = PasswordHash::new(&password("correct horse"), [7; 16]);
        assert!(hash.verifies(&password("correct horse")));
        assert!(!hash.verifies(&password("correct Horse")));
        assert!(!PasswordHash::of_nobody().verifies(&password("correct horse")));
        assert_ne!(hash, PasswordHash::new(&password("correct horse"), [8; 16]));
    }

    #[test]
    fn passwords_that_look_the_same_are_the_same_and_earlier_hashes_verify() {
        let [composed, separate, marked] =
            ["un caf\u{e9} noir", "un cafe\u{301} noir", "\u{feff}un caf\u{e9} noir"];
        assert!(PasswordHash::new(&password(marked), [7; 16]).verifies(&password(separate)));
        let earlier = |text| PasswordHash { salt: [7; 16], hash: stretch(text, &[7; 16]) };
        assert!(earlier(marked).verifies(&password(marked)));
        assert!(earlier(separate).verifies(&password(composed)));
        assert!(!earlier(composed).verifies(&password("un cafe noir")));
    }

    #[test]
    fn the_hash_is_held_still() {
        let hash = PasswordHash::new(&password("correct horse"), [7; 16]).hash;
        assert_eq!(hex::encode(&hash[..8]), "7132e6a6028b7abb");
    }

    #[test]
    fn a_password_has_a_length_and_is_never_printed() {
        let refused = Password::try_from("short".to_owned()).unwrap_err().to_string();
        assert_eq!(refused, "password refused: it has 5 bytes, expected 8 to 256");
        assert!(Password::try_from("x".repeat(257)).is_err());
        assert_eq!(format!("{:?}", password("correct horse")), "Password(..)");
    }
}
