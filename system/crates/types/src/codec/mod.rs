//! Encodes and decodes everything that is stored or sent: bincode 2 in its standard configuration, with a
//! size limit.

pub mod untrusted;

use bincode::error::DecodeError;
use serde::{Serialize, de::DeserializeOwned};

use self::untrusted::{Malformed, reader::Reader};

/// Maximum size of an encoded value, bytes. Frames and records have smaller limits. Larger data, such as a
/// snapshot, is written in parts.
pub const MAX_VALUE: usize = 128 << 20;

/// Initial capacity for an encoded value, bytes. Most fit.
const ROOM: usize = 256;

/// Why a value cannot be encoded or decoded.
#[derive(Debug, thiserror::Error)]
pub enum CodecError {
    /// The value cannot be encoded.
    #[error("cannot encode {what}: {source}")]
    Encode {
        /// The type of the value.
        what: &'static str,
        /// The error of bincode.
        source: bincode::error::EncodeError,
    },
    /// The value exceeds the size limit.
    #[error("{what} of {size} bytes, the limit is {MAX_VALUE}")]
    TooLarge {
        /// The type of the value.
        what: &'static str,
        /// Its encoded size, bytes.
        size: usize,
    },
    /// The bytes are not a value of this type.
    #[error("malformed {what}: {source}")]
    Decode {
        /// The expected type.
        what: &'static str,
        /// What is wrong with them.
        source: DecodeError,
    },
    /// A number is not encoded in its shortest form.
    #[error("malformed {what}: a number is not in its shortest form")]
    LongForm {
        /// The expected type.
        what: &'static str,
    },
    /// More bytes follow the value.
    #[error("malformed {what}: {extra} bytes follow its end")]
    Trailing {
        /// The expected type.
        what: &'static str,
        /// Number of extra bytes.
        extra: usize,
    },
}

/// The name of a type without its path.
fn name<T>() -> &'static str {
    let path = std::any::type_name::<T>();
    // The name of a generic type keeps its path.
    if path.contains('<') { path } else { path.rsplit("::").next().unwrap_or(path) }
}

/// Encodes `value`.
///
/// # Errors
/// If the value is larger than [`MAX_VALUE`].
pub fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
    let mut bytes = Vec::with_capacity(ROOM);
    encode_into(value, &mut bytes)?;
    Ok(bytes)
}

/// Appends the encoded `value` to `out`.
///
/// # Errors
/// If the value is larger than [`MAX_VALUE`]. `out` then ends with a part of it.
pub fn encode_into<T: Serialize>(value: &T, out: &mut Vec<u8>) -> Result<(), CodecError> {
    let before = out.len();
    bincode::serde::encode_into_std_write(value, out, bincode::config::standard())
        .map_err(|source| CodecError::Encode { what: name::<T>(), source })?;
    let size = out.len() - before;
    // A value that is too large could not be decoded again.
    if size > MAX_VALUE {
        return Err(CodecError::TooLarge { what: name::<T>(), size });
    }
    Ok(())
}

/// Decodes exactly one `T` from `bytes`.
///
/// # Errors
/// If the bytes are malformed, too large, or continue after the value.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    let mut rest = bytes;
    let value = decode_first(&mut rest)?;
    match rest.len() {
        0 => Ok(value),
        extra => Err(CodecError::Trailing { what: name::<T>(), extra }),
    }
}

/// Decodes a `T` from the beginning of `bytes`, and advances `bytes` to the rest.
///
/// # Errors
/// If the bytes are malformed or too large.
pub fn decode_first<T: DeserializeOwned>(bytes: &mut &[u8]) -> Result<T, CodecError> {
    if bytes.len() > MAX_VALUE {
        return Err(CodecError::TooLarge { what: name::<T>(), size: bytes.len() });
    }
    let (value, rest) = Reader::trusted(bytes).read().map_err(|error| malformed(name::<T>(), error))?;
    *bytes = rest;
    Ok(value)
}

/// Checks that `value`, which was decoded from `bytes`, is encoded as exactly these bytes. bincode accepts
/// numbers in a longer form than it writes.
///
/// # Errors
/// If a number is not in its shortest form.
pub fn check_shortest<T: Serialize>(value: &T, bytes: &[u8]) -> Result<(), CodecError> {
    if encode(value)? == bytes { Ok(()) } else { Err(CodecError::LongForm { what: name::<T>() }) }
}

fn malformed(what: &'static str, error: Malformed) -> CodecError {
    let source = match error {
        Malformed::Ended { needed, .. } if needed > MAX_VALUE as u64 => DecodeError::LimitExceeded,
        Malformed::Ended { needed, left } => {
            DecodeError::UnexpectedEnd { additional: needed as usize - left }
        }
        error => DecodeError::OtherString(error.to_string()),
    };
    CodecError::Decode { what, source }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trailing_bytes_are_refused() {
        let mut bytes = encode(&7u32).unwrap();
        assert_eq!(decode::<u32>(&bytes).unwrap(), 7);
        bytes.push(0);
        assert!(matches!(decode::<u32>(&bytes), Err(CodecError::Trailing { extra: 1, .. })));
    }

    #[test]
    fn a_value_may_be_far_larger_than_its_bytes() {
        let values = vec![None::<[u128; 4]>; 100_000];
        let bytes = encode(&values).unwrap();
        assert!(matches!(untrusted::decode::<Vec<Option<[u128; 4]>>>(&bytes), Err(Malformed::Grows { .. })));
        assert!(decode::<Vec<Option<[u128; 4]>>>(&bytes).unwrap() == values);
    }

    #[test]
    fn what_is_too_large_is_neither_written_nor_read() {
        let large = bytes::Bytes::from(vec![0; MAX_VALUE + 1]);
        assert!(matches!(encode(&large), Err(CodecError::TooLarge { .. })));
        assert!(matches!(decode::<bytes::Bytes>(&large), Err(CodecError::TooLarge { .. })));
    }

    #[test]
    fn values_are_read_one_after_the_other() {
        let mut bytes = encode(&7u32).unwrap();
        encode_into(&"text".to_owned(), &mut bytes).unwrap();
        let mut rest = &bytes[..];
        assert_eq!(decode_first::<u32>(&mut rest).unwrap(), 7);
        assert_eq!(decode_first::<String>(&mut rest).unwrap(), "text");
        assert!(rest.is_empty());
        assert!(decode_first::<u32>(&mut rest).is_err());
    }

    #[test]
    fn a_forged_length_allocates_nothing() {
        // 0xfd: a 64-bit length follows. It announces 2^46 bytes, but there are none.
        let mut bytes = vec![0xfd];
        bytes.extend((1u64 << 46).to_le_bytes());
        assert!(matches!(decode::<Vec<u8>>(&bytes), Err(CodecError::Decode { .. })));
        bytes.splice(1.., (1u64 << 29).to_le_bytes());
        assert!(matches!(
            decode::<bytes::Bytes>(&bytes),
            Err(CodecError::Decode { source: DecodeError::LimitExceeded, .. })
        ));
    }
}
