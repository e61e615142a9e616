//! Gives the variant `Extension` of an enum the number 250, which logs and the wire have. Derived code numbers variants only
//! by their position.

use std::fmt;

use serde::{
    Deserialize, Deserializer,
    de::{self, DeserializeSeed, EnumAccess, IntoDeserializer, VariantAccess, Visitor},
};

/// The highest variant number that takes one byte.
pub const EXTENSION: u32 = 250;

/// Implements the binary encoding of an enum that derives it with `#[serde(remote = "Self")]`, and whose last variant
/// is `#[serde(skip)] Extension(_)`.
#[macro_export]
macro_rules! encode_with_extension {
    ($name:ident) => {
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                let Self::Extension(content) = self else { return Self::serialize(self, to) };
                let number = $crate::extension::encoding::EXTENSION;
                to.serialize_newtype_variant(stringify!($name), number, "Extension", content)
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let mut extension = None;
                Self::deserialize($crate::extension::encoding::Diverted(from, &mut extension))
                    .or_else(|error| extension.map(Self::Extension).ok_or(error))
            }
        }
    };
}

/// Lets the derived code read a variant, so that it reports unknown ones as usual. If the variant is the extension, that
/// fails, and the content is in the second field.
pub struct Diverted<'a, T, E>(pub T, pub &'a mut Option<E>);

impl<'de, D: Deserializer<'de>, E: Deserialize<'de>> Deserializer<'de> for Diverted<'_, D, E> {
    type Error = D::Error;

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.0.deserialize_enum(name, variants, Diverted(visitor, self.1))
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.0.deserialize_any(visitor)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct newtype_struct
        seq tuple tuple_struct map struct identifier ignored_any
    }
}

impl<'de, V: Visitor<'de>, E: Deserialize<'de>> Visitor<'de> for Diverted<'_, V, E> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<V::Value, A::Error> {
        self.0.visit_enum(Diverted(access, self.1))
    }
}

impl<'de, A: EnumAccess<'de>, E: Deserialize<'de>> EnumAccess<'de> for Diverted<'_, A, E> {
    type Error = A::Error;
    type Variant = A::Variant;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, A::Variant), A::Error> {
        let (variant, content) = self.0.variant_seed(UnlessExtension(seed))?;
        let Some(variant) = variant else {
            *self.1 = Some(content.newtype_variant()?);
            return Err(de::Error::custom("an extension"));
        };
        Ok((variant, content))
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
    use serde::{Deserialize, Serialize};
    use veil_types::codec::{self, untrusted};

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(remote = "Self")]
    enum Message {
        First,
        Second(bool),
        #[serde(skip)]
        Extension(Result<(), u8>),
    }

    encode_with_extension!(Message);

    #[test]
    fn the_extension_is_variant_250_and_unknown_variants_stay_unknown() {
        for (value, bytes) in
            [(Message::Second(true), &[1, 1][..]), (Message::Extension(Err(7)), &[250, 1, 7])]
        {
            assert_eq!(codec::encode(&value).unwrap(), bytes);
            assert_eq!(codec::decode::<Message>(bytes).unwrap(), value);
            assert_eq!(untrusted::decode::<Message>(bytes).unwrap(), value);
        }
        for unknown in [&[2][..], &[250, 2]] {
            assert!(untrusted::decode::<Message>(unknown).unwrap_err().is_unknown_variant());
        }
    }
}
