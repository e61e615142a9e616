//! What identifies certificates: the names of roles, and the fingerprint by which users and programs recognize a cluster.

use std::{fmt, str::FromStr};

use rustls_pki_types::CertificateDer;
use serde::{Deserialize, Serialize};

/// The name in every node's certificate.
pub const NODE_NAME: &str = "node.veil";
/// The name in every operator's certificate.
pub const OPERATOR_NAME: &str = "operator.veil";

/// The SHA-256 hash of a certificate. Its text form has 64 hexadecimal digits; when parsed, it may contain
/// colons, as other programs print it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Fingerprint([u8; 32]);

impl Fingerprint {
    /// The fingerprint of a certificate.
    pub fn of(certificate: &CertificateDer<'_>) -> Self {
        let mut bytes = [0; 32];
        bytes.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, certificate).as_ref());
        Self(bytes)
    }

    /// Creates a fingerprint from its bytes.
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The bytes of the fingerprint.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Fingerprint {
    type Err = InvalidFingerprint;

    fn from_str(text: &str) -> Result<Self, InvalidFingerprint> {
        // As `openssl x509 -fingerprint` and browsers show it.
        let text = crate::text::folded(text);
        let digits = text.strip_prefix("sha256 fingerprint=").unwrap_or(&text);
        parse_hex(&digits.replace([':', ' '], "")).map(Self).map_err(InvalidFingerprint)
    }
}

impl TryFrom<String> for Fingerprint {
    type Error = InvalidFingerprint;

    fn try_from(text: String) -> Result<Self, InvalidFingerprint> {
        text.parse()
    }
}

impl From<Fingerprint> for String {
    fn from(fingerprint: Fingerprint) -> Self {
        fingerprint.to_string()
    }
}

/// A text that is not a fingerprint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not a fingerprint: {0}")]
pub struct InvalidFingerprint(InvalidKey);

/// A text that is not a key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not a key: expected 64 hexadecimal digits, found {found}")]
pub struct InvalidKey {
    /// The number of digits, or the position of an invalid character. Never the text itself, which may be
    /// secret.
    found: String,
}

impl InvalidKey {
    /// `what` describes the text that is no key.
    pub fn found(what: impl Into<String>) -> Self {
        Self { found: what.into() }
    }
}

/// Parses 64 hexadecimal digits.
pub fn parse_hex(text: &str) -> Result<[u8; 32], InvalidKey> {
    // The text may be secret, so the error does not contain it.
    if let Some(at) = text.find(|c: char| !c.is_ascii_hexdigit()) {
        return Err(InvalidKey::found(format!("another character at position {}", at + 1)));
    }
    let mut bytes = [0; 32];
    if text.len() != 2 * bytes.len() {
        return Err(InvalidKey::found(format!("{} digits", text.len())));
    }
    hex::decode_to_slice(text, &mut bytes).map_err(|error| InvalidKey::found(error.to_string()))?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_is_the_sha_256_and_survives_its_text_forms() {
        let fingerprint = Fingerprint::of(&CertificateDer::from(&b"abc"[..]));
        let text = fingerprint.to_string();
        assert_eq!(text, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
        assert_eq!(text.parse(), Ok(fingerprint));
        assert_eq!(text.to_uppercase().parse(), Ok(fingerprint));
        let pairs: Vec<_> = (0..32).map(|at| &text[2 * at..2 * at + 2]).collect();
        assert_eq!(pairs.join(":").parse(), Ok(fingerprint));
        let error = "abcd".parse::<Fingerprint>().unwrap_err().to_string();
        assert!(error.starts_with("not a fingerprint") && error.ends_with("found 4 digits"), "{error}");
    }
}
