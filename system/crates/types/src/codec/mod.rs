//! Encodes and decodes everything that is stored or sent: bincode 2 in its standard configuration, with a
//! size limit.

pub mod untrusted;

use serde::{Serialize, de::DeserializeOwned};

/// Maximum size of an encoded value, bytes. Frames and records have smaller limits. Larger data, such as a
/// snapshot, is written in parts.
pub const MAX_VALUE: usize = 128 << 20;

/// bincode limits decoding by the size of numbers in memory, and a 16-byte number may be encoded in one byte.
/// So its limit must be this many times the encoded size.
const COUNTED_FOR_A_BYTE: usize = 16;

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
        /// The error of bincode.
        source: bincode::error::DecodeError,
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
    // The limit bounds how much memory a forged length can allocate. bincode needs it as a constant, so one
    // of several is chosen by the length of the input.
    const SMALL: usize = 0x1000;
    const MEDIUM: usize = 0x10_0000;
    const LARGE: usize = 0x100_0000;
    let standard = bincode::config::standard();
    match bytes.len() {
        size if size <= SMALL => {
            decode_within(bytes, standard.with_limit::<{ SMALL * COUNTED_FOR_A_BYTE }>())
        }
        size if size <= MEDIUM => {
            decode_within(bytes, standard.with_limit::<{ MEDIUM * COUNTED_FOR_A_BYTE }>())
        }
        size if size <= LARGE => {
            decode_within(bytes, standard.with_limit::<{ LARGE * COUNTED_FOR_A_BYTE }>())
        }
        size if size <= MAX_VALUE => {
            decode_within(bytes, standard.with_limit::<{ MAX_VALUE * COUNTED_FOR_A_BYTE }>())
        }
        size => Err(CodecError::TooLarge { what: name::<T>(), size }),
    }
}

/// Checks that `value`, which was decoded from `bytes`, is encoded as exactly these bytes. bincode accepts
/// numbers in a longer form than it writes.
///
/// # Errors
/// If a number is not in its shortest form.
pub fn check_shortest<T: Serialize>(value: &T, bytes: &[u8]) -> Result<(), CodecError> {
    if encode(value)? == bytes { Ok(()) } else { Err(CodecError::LongForm { what: name::<T>() }) }
}

fn decode_within<T: DeserializeOwned>(
    bytes: &mut &[u8],
    config: impl bincode::config::Config,
) -> Result<T, CodecError> {
    // Borrows text from `bytes`, so that types with their own representation, such as names, need not copy it
    // first.
    let (value, used) = bincode::serde::borrow_decode_from_slice(bytes, config)
        .map_err(|source| CodecError::Decode { what: name::<T>(), source })?;
    *bytes = &bytes[used..];
    Ok(value)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde::ser::SerializeSeq;

    use super::*;

    #[test]
    fn trailing_bytes_are_refused() {
        let mut bytes = encode(&7u32).unwrap();
        assert_eq!(decode::<u32>(&bytes).unwrap(), 7);
        bytes.push(0);
        assert!(matches!(decode::<u32>(&bytes), Err(CodecError::Trailing { extra: 1, .. })));
    }

    /// The types that bincode encodes in the fewest bytes compared to what it counts for them.
    #[derive(Debug, Clone, PartialEq, Serialize, serde::Deserialize)]
    enum Dense {
        Nothing,
        Numbers(u128, u64, i64, u32),
        Text(String),
        Bytes(bytes::Bytes),
        List(Vec<Option<u128>>),
    }

    fn dense() -> impl Strategy<Value = Dense> {
        prop_oneof![
            Just(Dense::Nothing),
            (0..3u128, 0..3u64, -1..2i64, 0..3u32).prop_map(|(a, b, c, d)| Dense::Numbers(a, b, c, d)),
            "[a-z]{0,2}".prop_map(Dense::Text),
            proptest::collection::vec(any::<u8>(), 0..3).prop_map(|bytes| Dense::Bytes(bytes.into())),
            proptest::collection::vec(proptest::option::of(0..3u128), 0..4).prop_map(Dense::List),
        ]
    }

    /// Lists of small values that are encoded in about `size` bytes.
    fn filled<T: Serialize + Clone>(value: &T, size: usize) -> Vec<T> {
        let each = encode(value).unwrap().len();
        vec![value.clone(); size / each]
    }

    /// The lengths at which another limit applies.
    const EDGES: &[usize] = &[0x1000, 0x10_0000, 0x100_0000];

    /// A list of this many 16-byte zeros, each of which is encoded in one byte. The value itself needs no memory.
    #[derive(Debug, PartialEq)]
    struct Zeros(usize);

    impl Serialize for Zeros {
        fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
            let mut list = to.serialize_seq(Some(self.0))?;
            (0..self.0).try_for_each(|_| list.serialize_element(&0u128))?;
            list.end()
        }
    }

    impl<'de> serde::Deserialize<'de> for Zeros {
        fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            struct Count;
            impl<'de> serde::de::Visitor<'de> for Count {
                type Value = Zeros;

                fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                    f.write_str("zeros")
                }

                fn visit_seq<A: serde::de::SeqAccess<'de>>(self, mut list: A) -> Result<Zeros, A::Error> {
                    let mut count = 0;
                    while let Some(zero) = list.next_element::<u128>()? {
                        assert_eq!(zero, 0);
                        count += 1;
                    }
                    Ok(Zeros(count))
                }
            }
            from.deserialize_seq(Count)
        }
    }

    /// The encoding of this many zeros: their number, and one byte for each.
    fn written(zeros: usize) -> Vec<u8> {
        [encode(&(zeros as u64)).unwrap(), vec![0; zeros]].concat()
    }

    #[test]
    fn the_smallest_numbers_are_read_back_at_every_size() {
        let (large, small) = EDGES.split_last().unwrap();
        for size in small.iter().flat_map(|edge| (edge - 9..edge + 9).step_by(4)) {
            let zeros = Zeros(size);
            assert!(encode(&zeros).unwrap() == written(size), "{size} zeros are written in another way");
            assert_eq!(decode::<Zeros>(&written(size)).unwrap(), zeros);
        }
        // Reading this many takes seconds. The first number is the highest one below that edge, where the length takes
        // 5 bytes. Earlier versions wrote the second one but refused to read it, because it counts as slightly more
        // than 1 GiB.
        for size in [large - 5, (1 << 30) / COUNTED_FOR_A_BYTE + 1] {
            assert_eq!(decode::<Zeros>(&written(size)).unwrap(), Zeros(size));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]
        #[test]
        fn whatever_is_written_can_be_read(
            value in dense(),
            edge in proptest::sample::select(&EDGES[..2]),
            beside in -40..40isize,
        ) {
            let values = filled(&value, edge.saturating_add_signed(beside));
            prop_assert_eq!(decode::<Vec<Dense>>(&encode(&values).unwrap()).unwrap(), values);
        }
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
        // Below the limit for all values, but above that for such a short input.
        bytes.splice(1.., (1u64 << 29).to_le_bytes());
        assert!(matches!(
            decode::<bytes::Bytes>(&bytes),
            Err(CodecError::Decode { source: bincode::error::DecodeError::LimitExceeded, .. })
        ));
    }
}
