//! The ids of images, requests and nodes, and the addresses of a node.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

/// A text that is not an id: it does not have 32 hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not an identifier: expected 32 hexadecimal digits")]
pub struct InvalidId(String);

fn parse_hex(text: &str) -> Result<u128, InvalidId> {
    let well_formed = text.len() == 32 && text.bytes().all(|b| b.is_ascii_hexdigit());
    match u128::from_str_radix(text, 16) {
        Ok(value) if well_formed => Ok(value),
        _ => Err(InvalidId(text.to_owned())),
    }
}

/// The id of a sealed image. It equals the id of the request that sealed the image, so a repeated request
/// gives the same image.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ImageId(pub u128);

/// The id of a request: 48 bits of milliseconds since the Unix epoch, then 80 random bits (the layout of a
/// UUIDv7 without its version bits). The time lets the directory forget old answers without mistaking a late
/// retry for a new request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId(pub u128);

impl RequestId {
    /// Creates an id from the current time, in milliseconds since the Unix epoch, and the low 80 bits of
    /// `random`.
    pub fn new(unix_ms: u64, random: u128) -> Self {
        let time = u128::from(unix_ms & 0xffff_ffff_ffff) << 80;
        Self(time | (random & ((1 << 80) - 1)))
    }

    /// When the id was created, milliseconds since the Unix epoch.
    pub fn unix_ms(self) -> u64 {
        (self.0 >> 80) as u64
    }
}

macro_rules! hex_id {
    ($name:ident) => {
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:032x}", self.0)
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
        impl FromStr for $name {
            type Err = InvalidId;
            fn from_str(text: &str) -> Result<Self, InvalidId> {
                parse_hex(text).map(Self)
            }
        }
    };
}
hex_id!(ImageId);
hex_id!(RequestId);

/// Serialized as a number in binary formats, and as hexadecimal digits in readable ones.
impl Serialize for ImageId {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match to.is_human_readable() {
            true => to.collect_str(self),
            false => to.serialize_u128(self.0),
        }
    }
}

impl<'de> Deserialize<'de> for ImageId {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        match from.is_human_readable() {
            true => String::deserialize(from)?.parse().map_err(D::Error::custom),
            false => u128::deserialize(from).map(Self),
        }
    }
}

/// The number of a node.
pub type NodeId = u64;

/// A member of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a member")]
pub struct Member {
    /// The node ID.
    pub id: NodeId,
    /// The address for clients.
    pub client: String,
    /// The address for other nodes.
    pub cluster: String,
}

/// Formats node numbers for a sentence: `1, 3`.
pub fn listed(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_id_keeps_its_time_and_sorts_by_it() {
        let early = RequestId::new(1_000, u128::MAX);
        let late = RequestId::new(1_001, 0);
        assert_eq!(early.unix_ms(), 1_000);
        assert!(early < late);
    }

    #[test]
    fn ids_survive_their_text_form_and_refuse_anything_else() {
        let id = ImageId(0x1f);
        assert_eq!(id.to_string().parse(), Ok(id));
        for bad in ["", "1f", "+0000000000000000000000000000001", "zz000000000000000000000000000000"] {
            assert!(bad.parse::<ImageId>().is_err(), "{bad}");
        }
    }
}
