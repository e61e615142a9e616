//! Describes how a type is encoded, by letting it deserialize itself from made-up input.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, IntoDeserializer, MapAccess, SeqAccess,
    VariantAccess, Visitor, value::Error,
};

/// Valid as a name, as a password and as hexadecimal digits.
const TEXT: &str = "aaaaaaaaaaaaaaaa";

/// Values that have every variant in `T` between them. Each comes with a line for `T`, and one for each of its variants.
///
/// A line has the names of enums and variants, and otherwise only what the bytes depend on.
pub fn samples<T: DeserializeOwned>(root: &str) -> Vec<(T, BTreeSet<String>)> {
    let (mut tracer, mut samples) = (Tracer::default(), Vec::new());
    while samples.is_empty() || tracer.turns.iter().any(|((_, variants), turns)| *turns < variants.len()) {
        tracer.within = root.to_owned();
        let value = T::deserialize(&mut tracer).unwrap_or_else(|error| panic!("{}: {error}", tracer.within));
        tracer.end_line(Vec::new());
        samples.push((value, std::mem::take(&mut tracer.lines)));
    }
    samples
}

#[derive(Default)]
struct Tracer {
    /// How often each enum was met. Its variants take turns.
    turns: BTreeMap<(String, &'static [&'static str]), usize>,
    /// The variant that is being described.
    within: String,
    /// Its description so far: words, and how often each is repeated.
    words: Vec<(String, usize)>,
    lines: BTreeSet<String>,
}

impl Tracer {
    fn note(&mut self, word: &str) {
        match self.words.last_mut() {
            Some((last, count)) if last == word && word == "u8" => *count += 1,
            _ => self.words.push((word.to_owned(), 1)),
        }
    }

    fn between<T>(&mut self, open: &str, close: &str, describe: impl FnOnce(&mut Self) -> T) -> T {
        self.note(open);
        let described = describe(self);
        self.note(close);
        described
    }

    fn end_line(&mut self, outer: Vec<(String, usize)>) {
        let words = std::mem::replace(&mut self.words, outer).into_iter().map(|(word, count)| match count {
            1 => format!(" {word}"),
            _ => format!(" {word}*{count}"),
        });
        self.lines.insert(format!("{}:{}", self.within, words.collect::<String>()));
    }
}

macro_rules! simple {
    ($($method:ident $word:literal $visit:ident($($value:expr)?);)*) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.note($word);
            visitor.$visit($($value)?)
        })*
    };
}

impl<'de> Deserializer<'de> for &mut Tracer {
    type Error = Error;

    simple! {
        deserialize_bool "bool" visit_bool(true);
        deserialize_u8 "u8" visit_u8(1);
        deserialize_u16 "u16" visit_u16(1);
        deserialize_u32 "u32" visit_u32(1);
        deserialize_u64 "u64" visit_u64(1);
        deserialize_u128 "u128" visit_u128(1);
        deserialize_i8 "i8" visit_i8(1);
        deserialize_i16 "i16" visit_i16(1);
        deserialize_i32 "i32" visit_i32(1);
        deserialize_i64 "i64" visit_i64(1);
        deserialize_f32 "f32" visit_f32(1.0);
        deserialize_f64 "f64" visit_f64(1.0);
        deserialize_char "char" visit_char('a');
        deserialize_str "text" visit_borrowed_str(TEXT);
        deserialize_string "text" visit_borrowed_str(TEXT);
        deserialize_bytes "bytes" visit_borrowed_bytes(&[1; 32]);
        deserialize_byte_buf "bytes" visit_borrowed_bytes(&[1; 32]);
        deserialize_unit "()" visit_unit();
        deserialize_any "unsupported" visit_unit();
        deserialize_identifier "unsupported" visit_unit();
        deserialize_ignored_any "unsupported" visit_unit();
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.between("(", ")?", |tracer| visitor.visit_some(tracer))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.between("[", "]", |tracer| visitor.visit_seq(Parts(tracer, 1)))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.between("[", "]", |tracer| visitor.visit_map(Parts(tracer, 1)))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(Parts(self, count))
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &str,
        count: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_tuple(count, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        fields: &[&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_tuple(fields.len(), visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.note(name);
        // Each `Result` is another type.
        let name = if name == "Result" { format!("{} {name}", self.within) } else { name.to_owned() };
        let turn = self.turns.entry((name.clone(), variants)).or_default();
        let number = *turn % variants.len();
        *turn += 1;
        let within = std::mem::replace(&mut self.within, format!("{name} {number:02} {}", variants[number]));
        let outer = std::mem::take(&mut self.words);
        let value = visitor.visit_enum(Parts(self, number))?;
        self.end_line(outer);
        self.within = within;
        Ok(value)
    }
}

/// How many elements are left, or the number of a variant.
struct Parts<'a>(&'a mut Tracer, usize);

impl<'de> SeqAccess<'de> for Parts<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        let Some(left) = self.1.checked_sub(1) else { return Ok(None) };
        self.1 = left;
        seed.deserialize(&mut *self.0).map(Some)
    }
}

impl<'de> MapAccess<'de> for Parts<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        seed.deserialize(&mut *self.0)
    }
}

impl<'de> EnumAccess<'de> for Parts<'_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Error> {
        Ok((seed.deserialize(IntoDeserializer::<Error>::into_deserializer(self.1 as u32))?, self))
    }
}

impl<'de> VariantAccess<'de> for Parts<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self.0)
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Error> {
        self.0.deserialize_tuple(count, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &[&str], visitor: V) -> Result<V::Value, Error> {
        self.0.deserialize_tuple(fields.len(), visitor)
    }
}
