//! Decodes untrusted bytes in the format of [`codec`](crate::codec).
//!
//! A decoded value can be much larger than its bytes: a list element may need only one byte. So the memory for a
//! message is limited to a small multiple of its length. A length is not trusted until its data has been read, and
//! nesting is limited.

mod list;
pub(super) mod reader;

#[cfg(test)]
mod tests;

use serde::de::DeserializeOwned;

pub use self::list::{list, map};
use self::reader::Reader;

/// Bytes of memory per byte of the message, in addition to [`ROOM`].
pub const GROWTH: usize = 16;
/// Bytes of memory that every message may use.
pub const ROOM: usize = 64 << 10;
/// Maximum nesting depth. Real messages are far below it.
pub const DEPTH: usize = 64;

/// What was expected, if an enum has no variant with the number that was read.
const VARIANT: &str = "variant";

/// What is wrong with untrusted bytes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The value is incomplete.
    #[error("unexpected end of input: {needed} more bytes are needed, {left} are left")]
    Ended {
        /// Number of bytes that are needed.
        needed: u64,
        /// Number of bytes that are left.
        left: usize,
    },
    /// More bytes follow the value.
    #[error("{extra} bytes follow its end")]
    Trailing {
        /// Number of extra bytes.
        extra: usize,
    },
    /// A byte has an invalid value.
    #[error("{found} is not a valid {expected}")]
    Unexpected {
        /// The value of the byte.
        found: u8,
        /// What was expected.
        expected: &'static str,
    },
    /// A number is too large for its type.
    #[error("{0} is too large a number")]
    Number(u128),
    /// A text is not UTF-8.
    #[error("text that is not UTF-8")]
    Text,
    /// Values are nested too deeply.
    #[error("values are nested deeper than {DEPTH} levels")]
    Nested,
    /// The decoded value would need too much memory.
    #[error("decoding needs more than {limit} bytes, the limit for a message of this length")]
    Grows {
        /// The limit, bytes.
        limit: usize,
    },
    /// The type itself rejects the value.
    #[error("{0}")]
    Value(String),
}

impl Malformed {
    /// Whether the bytes name a variant that this program does not know. Formats grow by variants, so a newer program
    /// may have written them.
    pub fn is_unknown_variant(&self) -> bool {
        matches!(self, Self::Unexpected { expected: VARIANT, .. })
    }
}

/// Decodes exactly one `T`.
///
/// # Errors
/// If the bytes are anything else, or need more memory than [`ROOM`] and [`GROWTH`] allow.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Malformed> {
    let mut rest = bytes;
    let value = decode_first(&mut rest)?;
    match rest.len() {
        0 => Ok(value),
        extra => Err(Malformed::Trailing { extra }),
    }
}

/// Decodes a `T` from the beginning of `bytes`, and advances `bytes` to the rest.
///
/// # Errors
/// As for [`decode`], except that more bytes may follow.
pub fn decode_first<T: DeserializeOwned>(bytes: &mut &[u8]) -> Result<T, Malformed> {
    let (value, rest) = Reader::untrusted(bytes).read()?;
    *bytes = rest;
    Ok(value)
}
