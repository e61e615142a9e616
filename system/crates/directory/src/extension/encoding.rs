//! Adds variants to a released enum without changing its type or its encoding.

use std::{fmt, marker::PhantomData};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{
        self, DeserializeSeed, EnumAccess, IntoDeserializer, VariantAccess, Visitor,
        value::EnumAccessDeserializer,
    },
};

/// The variant number that marks an extension: the highest that takes one byte.
const EXTENSION: u32 = 250;

/// A value of the released enum `B`, or of its extension `E`. In the binary codec, `B` is encoded as it is alone, and `E`
/// as one more variant of it, which older programs report as unknown.
#[derive(Debug, Clone, PartialEq)]
pub enum Extended<B, E> {
    /// A released variant.
    Base(B),
    /// A later one.
    Extension(E),
}

impl<B, E> Extended<B, E> {
    /// The value, if it is a released variant.
    pub fn base(&self) -> Option<&B> {
        match self {
            Self::Base(base) => Some(base),
            Self::Extension(_) => None,
        }
    }
}

impl<B: Serialize, E: Serialize> Serialize for Extended<B, E> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Base(base) => base.serialize(to),
            Self::Extension(extension) => {
                to.serialize_newtype_variant("Extended", EXTENSION, "Extension", extension)
            }
        }
    }
}

impl<'de, B: Deserialize<'de>, E: Deserialize<'de>> Deserialize<'de> for Extended<B, E> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_enum("Extended", &[], ByNumber(PhantomData))
    }
}

struct ByNumber<T>(PhantomData<T>);

impl<'de, B: Deserialize<'de>, E: Deserialize<'de>> Visitor<'de> for ByNumber<Extended<B, E>> {
    type Value = Extended<B, E>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an enum")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<Self::Value, A::Error> {
        let mut extension = None;
        let base =
            B::deserialize(EnumAccessDeserializer::new(Diverted { access, extension: &mut extension }));
        match extension {
            Some(content) => content.newtype_variant().map(Extended::Extension),
            None => base.map(Extended::Base),
        }
    }
}

/// Lets the released enum read a variant, so that it reports unknown ones as it always did. If the variant is the
/// extension, that fails, and the unread content is left in `extension`.
struct Diverted<'a, A, V> {
    access: A,
    extension: &'a mut Option<V>,
}

impl<'de, A: EnumAccess<'de>> EnumAccess<'de> for Diverted<'_, A, A::Variant> {
    type Error = A::Error;
    type Variant = A::Variant;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, A::Variant), A::Error> {
        let (base, content) = self.access.variant_seed(UnlessExtension(seed))?;
        let Some(base) = base else {
            *self.extension = Some(content);
            return Err(de::Error::custom("an extension"));
        };
        Ok((base, content))
    }
}

struct UnlessExtension<S>(S);

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for UnlessExtension<S> {
    type Value = Option<S::Value>;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        match u32::deserialize(from)? {
            EXTENSION => Ok(None),
            number => self.0.deserialize(number.into_deserializer()).map(Some),
        }
    }
}

#[cfg(test)]
mod tests {
    use veil_types::codec::{self, untrusted};

    use super::*;

    type Released = Result<u8, bool>;
    type Any = Extended<Released, Result<(), u8>>;

    #[test]
    fn released_variants_keep_their_bytes_and_unknown_ones_stay_unknown() {
        for (value, bytes) in [(Any::Base(Err(true)), &[1, 1][..]), (Any::Extension(Err(7)), &[250, 1, 7])] {
            assert_eq!(codec::encode(&value).unwrap(), bytes);
            assert_eq!(untrusted::decode::<Any>(bytes).unwrap(), value);
        }
        assert!(untrusted::decode::<Released>(&[250, 1, 7]).unwrap_err().is_unknown_variant());
        for unknown in [&[2][..], &[250, 2]] {
            assert!(untrusted::decode::<Any>(unknown).unwrap_err().is_unknown_variant());
        }
    }
}
