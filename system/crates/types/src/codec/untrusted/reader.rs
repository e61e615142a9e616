//! Reads bincode's standard configuration from a slice. Numbers of more than one byte are encoded in as few
//! bytes as possible, little-endian; lengths precede their elements; enum variants are numbers.
//!
//! bincode's own decoder takes its limit as a constant, so each type would be compiled again for each limit.

use std::fmt::Display;

use serde::de::{
    Deserialize, DeserializeSeed, Deserializer, EnumAccess, Error, IntoDeserializer, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};

use super::{DEPTH, GROWTH, Malformed, ROOM, VARIANT};

/// Approximate overhead of an allocation, bytes.
const ALLOCATION: usize = 32;

/// Boxed, so that the many results of derived code fit into registers.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(crate) struct Failure(Box<Malformed>);

impl From<Malformed> for Failure {
    #[cold]
    fn from(error: Malformed) -> Self {
        Self(Box::new(error))
    }
}

/// The remaining input, and the remaining memory.
pub(crate) struct Reader<'de> {
    rest: &'de [u8],
    /// How many more levels may be nested.
    depth: usize,
    room: usize,
    /// `usize::MAX` for trusted bytes.
    limit: usize,
}

impl<'de> Reader<'de> {
    pub(crate) fn untrusted(bytes: &'de [u8]) -> Self {
        let limit = ROOM.saturating_add(GROWTH.saturating_mul(bytes.len()));
        Self { rest: bytes, depth: DEPTH, room: limit, limit }
    }

    pub(crate) fn trusted(bytes: &'de [u8]) -> Self {
        Self { rest: bytes, depth: usize::MAX, room: usize::MAX, limit: usize::MAX }
    }

    /// The first value, and the bytes after it.
    pub(crate) fn read<T: Deserialize<'de>>(mut self) -> Result<(T, &'de [u8]), Malformed> {
        let value = T::deserialize(&mut self).map_err(|failure| *failure.0)?;
        Ok((value, self.rest))
    }

    fn take(&mut self, count: u64) -> Result<&'de [u8], Failure> {
        let left = self.rest.len();
        let taken = usize::try_from(count).ok().and_then(|count| self.rest.split_at_checked(count));
        let (taken, rest) = taken.ok_or(Malformed::Ended { needed: count, left })?;
        self.rest = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Failure> {
        let left = self.rest.len();
        let (taken, rest) =
            self.rest.split_first_chunk().ok_or(Malformed::Ended { needed: N as u64, left })?;
        self.rest = rest;
        Ok(*taken)
    }

    fn byte(&mut self) -> Result<u8, Failure> {
        self.array::<1>().map(|[byte]| byte)
    }

    /// Reads a number of a type with `width` bytes.
    fn number(&mut self, width: usize) -> Result<u128, Failure> {
        Ok(match (self.byte()?, width) {
            (small @ ..=250, _) => small.into(),
            (251, 2..) => u16::from_le_bytes(self.array()?).into(),
            (252, 4..) => u32::from_le_bytes(self.array()?).into(),
            (253, 8..) => u64::from_le_bytes(self.array()?).into(),
            (254, 16..) => u128::from_le_bytes(self.array()?),
            (found, _) => {
                return Err(Malformed::Unexpected { found, expected: "start of a number" }.into());
            }
        })
    }

    #[inline(never)]
    fn unsigned<T: TryFrom<u128>>(&mut self) -> Result<T, Failure> {
        let number = self.number(size_of::<T>())?;
        T::try_from(number).map_err(|_| Malformed::Number(number).into())
    }

    /// Signed numbers alternate: 0, -1, 1, -2, …
    fn signed<T: TryFrom<i128>>(&mut self) -> Result<T, Failure> {
        let number = self.number(size_of::<T>())?;
        let half = (number >> 1) as i128;
        let value = if number & 1 == 0 { half } else { !half };
        T::try_from(value).map_err(|_| Malformed::Number(number).into())
    }

    fn flag(&mut self, expected: &'static str) -> Result<bool, Failure> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            found => Err(Malformed::Unexpected { found, expected }.into()),
        }
    }

    fn bytes(&mut self) -> Result<&'de [u8], Failure> {
        let length = self.unsigned()?;
        let bytes = self.take(length)?;
        self.make(bytes.len() + ALLOCATION)?;
        Ok(bytes)
    }

    /// Reads the number of elements of a collection, which is about to be allocated.
    fn length(&mut self) -> Result<u64, Failure> {
        let length = self.unsigned()?;
        if length > 0 {
            self.make(ALLOCATION)?;
        }
        Ok(length)
    }

    fn text(&mut self) -> Result<&'de str, Failure> {
        std::str::from_utf8(self.bytes()?).map_err(|_| Malformed::Text.into())
    }

    /// A character is its UTF-8, without a length.
    fn character(&mut self) -> Result<char, Failure> {
        let width = self.rest.first().map_or(1, |first| first.leading_ones().max(1));
        let text = std::str::from_utf8(self.take(width.into())?).ok();
        Ok(text.and_then(|text| text.chars().next()).ok_or(Malformed::Text)?)
    }

    /// Charges memory that is about to be allocated.
    fn make(&mut self, size: usize) -> Result<(), Failure> {
        self.room = self.room.checked_sub(size.max(1)).ok_or(Malformed::Grows { limit: self.limit })?;
        Ok(())
    }

    /// Reads something that may be nested, one level deeper.
    fn within<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T, Failure>) -> Result<T, Failure> {
        self.descend()?;
        let value = read(self);
        self.depth += 1;
        value
    }

    fn descend(&mut self) -> Result<(), Failure> {
        self.depth = self.depth.checked_sub(1).ok_or(Malformed::Nested)?;
        Ok(())
    }
}

impl Error for Failure {
    fn custom<T: Display>(reason: T) -> Self {
        Malformed::custom(reason).into()
    }
}

impl Error for Malformed {
    fn custom<T: Display>(reason: T) -> Self {
        Self::Value(reason.to_string())
    }
}

macro_rules! numbers {
    ($($method:ident $visit:ident $read:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failure> {
            visitor.$visit(self.$read()?)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = Failure;

    numbers! {
        deserialize_u16 visit_u16 unsigned
        deserialize_u32 visit_u32 unsigned
        deserialize_u64 visit_u64 unsigned
        deserialize_u128 visit_u128 unsigned
        deserialize_i16 visit_i16 signed
        deserialize_i32 visit_i32 signed
        deserialize_i64 visit_i64 signed
        deserialize_i128 visit_i128 signed
        deserialize_u8 visit_u8 byte
        deserialize_char visit_char character
        deserialize_str visit_borrowed_str text
        deserialize_string visit_borrowed_str text
        deserialize_bytes visit_borrowed_bytes bytes
        deserialize_byte_buf visit_borrowed_bytes bytes
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failure> {
        visitor.visit_bool(self.flag("boolean")?)
    }

    fn deserialize_i8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failure> {
        visitor.visit_i8(self.byte()? as i8)
    }

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failure> {
        visitor.visit_f32(f32::from_le_bytes(self.array()?))
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failure> {
        visitor.visit_f64(f64::from_le_bytes(self.array()?))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failure> {
        match self.flag("option")? {
            true => self.within(|reader| visitor.visit_some(reader)),
            false => visitor.visit_none(),
        }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failure> {
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Failure> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Failure> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failure> {
        let left = self.length()?;
        self.within(|reader| visitor.visit_seq(Elements { reader, left, made: true }))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Failure> {
        visitor.visit_seq(Elements { reader: self, left: len as u64, made: false })
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Failure> {
        self.deserialize_tuple(len, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Failure> {
        self.deserialize_tuple(fields.len(), visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Failure> {
        let left = self.length()?;
        self.within(|reader| visitor.visit_map(Elements { reader, left, made: true }))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Failure> {
        self.within(|reader| visitor.visit_enum(reader))
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Failure> {
        Err(undescribed())
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Failure> {
        Err(undescribed())
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Failure> {
        Err(undescribed())
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// The error for types that no message contains.
fn undescribed() -> Failure {
    Failure::custom("a value of a type that no message holds")
}

/// The elements of a list, a map or a struct.
struct Elements<'a, 'de> {
    reader: &'a mut Reader<'de>,
    left: u64,
    /// Whether the elements are on the heap. Fields of structs are part of their struct.
    made: bool,
}

impl<'de> Elements<'_, 'de> {
    fn next<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<T::Value, Failure> {
        if self.made {
            self.reader.make(size_of::<T::Value>())?;
        }
        seed.deserialize(&mut *self.reader)
    }
}

impl<'de> SeqAccess<'de> for Elements<'_, 'de> {
    type Error = Failure;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Failure> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        self.next(seed).map(Some)
    }

    /// serde allocates memory for the hint, so there is none for untrusted bytes.
    fn size_hint(&self) -> Option<usize> {
        (self.reader.limit == usize::MAX).then_some(self.left.min(self.reader.rest.len() as u64) as usize)
    }
}

impl<'de> MapAccess<'de> for Elements<'_, 'de> {
    type Error = Failure;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Failure> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Failure> {
        self.next(seed)
    }
}

impl<'de> EnumAccess<'de> for &mut Reader<'de> {
    type Error = Failure;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Failure> {
        let variant: u32 = self.unsigned()?;
        let known = seed.deserialize(IntoDeserializer::<Failure>::into_deserializer(variant));
        let found = variant.try_into().unwrap_or(u8::MAX);
        Ok((known.map_err(|_| Malformed::Unexpected { found, expected: VARIANT })?, self))
    }
}

impl<'de> VariantAccess<'de> for &mut Reader<'de> {
    type Error = Failure;

    fn unit_variant(self) -> Result<(), Failure> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Failure> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Failure> {
        self.deserialize_tuple(len, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Failure> {
        self.deserialize_tuple(fields.len(), visitor)
    }
}
