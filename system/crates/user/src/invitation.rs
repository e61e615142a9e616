//! Invitations: texts with which users join a cluster. They contain the addresses of its nodes, its fingerprint, and
//! often the right to register.
//!
//! Bech32m has a checksum that finds typing errors, and uses only characters that are hard to confuse. It starts
//! with `veil1`. The data is a version, and a [`Content`] in the format of [`codec`]. This module is pure.

use std::net::{SocketAddr, SocketAddrV4, SocketAddrV6};

use bech32::{Bech32m, Hrp, primitives::decode::CheckedHrpstring};
use serde::{Deserialize, Serialize};
use veil_crypto::identity::{Fingerprint, InvitationToken};
use veil_env::network::address;
use veil_types::codec::{self, untrusted};

/// The beginning of every invitation: the human-readable part, and the separator.
const PREFIX: &str = "veil";
const BEGINNING: &str = "veil1";
/// The characters that may follow.
const ALPHABET: &[u8; 32] = b"qpzry9x8gf2tvdw0s3jn54khce6mua7l";
/// Maximum length in characters. In longer texts, the checksum could miss a single wrong character.
const MAX_LEN: usize = 1_023;
/// The version of the format.
const VERSION: u8 = crate::INVITATION_FORMAT.written as u8;
/// Maximum number of nodes that are named. One running node is enough, and a short text is easier to pass on.
const MAX_NODES: usize = 5;
/// Maximum number of nodes that are read.
const MAX_READ: usize = 16;

/// An invitation to a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Invitation {
    /// Addresses of nodes.
    pub nodes: Vec<String>,
    /// The fingerprint of the cluster's authority.
    pub authority: Fingerprint,
    /// The right to register once, in clusters where not everybody may.
    pub token: Option<InvitationToken>,
}

/// Why a text is not an invitation.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadInvitation {
    /// It is something else.
    #[error(
        "this is not an invitation: expected a text that starts with {BEGINNING}, as `veil invite` prints it"
    )]
    Other,
    /// It is too long.
    #[error("the invitation has {length} characters, the limit is {MAX_LEN}")]
    TooLong {
        /// Its length in characters.
        length: usize,
    },
    /// A single character is wrong.
    #[error("character {at} of the invitation, {found:?}, is mistyped")]
    Mistyped {
        /// The position of the character, from 1. Spaces do not count.
        at: usize,
        /// What was typed there.
        found: char,
    },
    /// Several characters are wrong or missing.
    #[error("the invitation is mistyped in several places, or incomplete: copy all of it")]
    Damaged,
    /// It has a later format.
    #[error(
        "the invitation was made for a newer veil: its format is {version}, this program reads {VERSION}: upgrade the program"
    )]
    Newer {
        /// The version of its format.
        version: u8,
    },
    /// The checksum is right, but the content is not.
    #[error("this is not a valid invitation: {0}")]
    Malformed(String),
}

#[derive(Serialize, Deserialize)]
struct Content {
    #[serde(deserialize_with = "untrusted::list::<_, _, MAX_READ>")]
    nodes: Vec<Address>,
    authority: [u8; 32],
    token: Option<InvitationToken>,
}

/// An address. Numbers are shorter than their text.
#[derive(Serialize, Deserialize)]
enum Address {
    V4([u8; 4], u16),
    V6([u8; 16], u16),
    Name(String),
}

impl From<&String> for Address {
    fn from(text: &String) -> Self {
        match text.parse() {
            Ok(SocketAddr::V4(ip)) if ip.to_string() == *text => Self::V4(ip.ip().octets(), ip.port()),
            Ok(SocketAddr::V6(ip)) if ip.scope_id() == 0 && ip.to_string() == *text => {
                Self::V6(ip.ip().octets(), ip.port())
            }
            _ => Self::Name(text.clone()),
        }
    }
}

impl From<Address> for String {
    fn from(address: Address) -> Self {
        match address {
            Address::V4(ip, port) => SocketAddrV4::new(ip.into(), port).to_string(),
            Address::V6(ip, port) => SocketAddrV6::new(ip.into(), port, 0, 0).to_string(),
            Address::Name(text) => text,
        }
    }
}

impl Invitation {
    /// The text of the invitation. It names as many of the nodes as fit. If it contains a token, anybody who reads it
    /// can use it.
    ///
    /// # Errors
    /// [`BadInvitation::TooLong`], if not even one address fits.
    pub fn to_text(&self) -> Result<String, BadInvitation> {
        if self.nodes.is_empty() {
            return Err(BadInvitation::Malformed("it names no node".to_owned()));
        }
        let mut length = 0;
        for count in (1..=self.nodes.len().min(MAX_NODES)).rev() {
            let nodes = self.nodes[..count].iter().map(Address::from).collect();
            let content = Content { nodes, authority: *self.authority.as_bytes(), token: self.token.clone() };
            let malformed = |error: &dyn std::fmt::Display| BadInvitation::Malformed(error.to_string());
            let mut bytes = vec![VERSION];
            codec::encode_into(&content, &mut bytes).map_err(|error| malformed(&error))?;
            let prefix = Hrp::parse(PREFIX).map_err(|error| malformed(&error))?;
            length = BEGINNING.len() + (bytes.len() * 8).div_ceil(5) + 6;
            if length <= MAX_LEN {
                return bech32::encode::<Bech32m>(prefix, &bytes).map_err(|error| malformed(&error));
            }
        }
        Err(BadInvitation::TooLong { length })
    }
}

impl std::str::FromStr for Invitation {
    type Err = BadInvitation;

    /// Reads an invitation. Case, spaces and line breaks are ignored, and so is the punctuation that a sentence or a reply
    /// puts around it.
    fn from_str(text: &str) -> Result<Self, BadInvitation> {
        let text = veil_types::text::normal(text);
        let text = text.trim_matches(|c: char| c.is_ascii_punctuation() || c.is_whitespace());
        let seen = text.chars().filter(|c| !c.is_whitespace() && *c != '>');
        let length = seen.clone().count();
        let text: String = seen.take(MAX_LEN).map(|c| c.to_ascii_lowercase()).collect();
        let rest = text.strip_prefix(BEGINNING).ok_or(BadInvitation::Other)?;
        if length > MAX_LEN {
            return Err(BadInvitation::TooLong { length });
        }
        let known = |c: char| u8::try_from(c).is_ok_and(|byte| ALPHABET.contains(&byte));
        if let Some((at, found)) = rest.chars().enumerate().find(|(_, c)| !known(*c)) {
            return Err(BadInvitation::Mistyped { at: BEGINNING.len() + at + 1, found });
        }
        let checked = CheckedHrpstring::new::<Bech32m>(&text).map_err(|_| locate(&text))?;
        let bytes: Vec<u8> = checked.byte_iter().collect();
        let Some((version, content)) = bytes.split_first() else {
            return Err(BadInvitation::Malformed("it is empty".to_owned()));
        };
        if *version > VERSION {
            return Err(BadInvitation::Newer { version: *version });
        }
        let Content { nodes, authority, token } =
            untrusted::decode(content).map_err(|error| BadInvitation::Malformed(error.to_string()))?;
        let nodes: Vec<String> = nodes.into_iter().map(String::from).collect();
        let usable = nodes.iter().try_for_each(|node| address::check_reachable(node));
        usable.map_err(|error| BadInvitation::Malformed(error.to_string()))?;
        if nodes.is_empty() {
            return Err(BadInvitation::Malformed("it names no node".to_owned()));
        }
        Ok(Self { nodes, authority: Fingerprint::from_bytes(authority), token })
    }
}

/// Finds the wrong character, if there is only one. (The crate's own search can panic if there are several.)
fn locate(text: &str) -> BadInvitation {
    for (at, found) in text.char_indices().skip(BEGINNING.len()) {
        for other in ALPHABET {
            let corrected = [&text[..at], char::from(*other).to_string().as_str(), &text[at + 1..]].concat();
            if CheckedHrpstring::new::<Bech32m>(&corrected).is_ok() {
                return BadInvitation::Mistyped { at: at + 1, found };
            }
        }
    }
    BadInvitation::Damaged
}

#[cfg(test)]
mod tests;
