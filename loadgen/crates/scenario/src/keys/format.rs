//! The vocabulary in which keys are declared.

use std::{ops::RangeInclusive, path::PathBuf, time::Duration};

use serde_json::{Value, json};

use super::{Key, REQUIRED, Scope, ToToml};
use crate::document::{Invalid, Item, Section, Source};

type Reader<T> = Box<dyn Fn(&Item) -> Result<T, Invalid>>;

/// The values of a key, how they are read as a `T`, and its default. Without a `T`, it only describes them.
pub(crate) struct Format<T = ()> {
    key: Key,
    pub(crate) read: Reader<T>,
    missing: Missing<T>,
}

/// What it means if a file leaves a key out.
enum Missing<T> {
    /// The documented default is read instead.
    Default,
    Value(T),
    /// An error, with what was expected.
    Invalid(&'static str),
}

impl<T: 'static> Format<T> {
    /// Reads the value with this function.
    pub(crate) fn read<U>(self, read: impl Fn(&Item) -> Result<U, Invalid> + 'static) -> Format<U> {
        Format { key: self.key, read: Box::new(read), missing: Missing::Invalid("a value") }
    }

    /// The default, as a file would give it.
    pub(crate) fn or(self, default: impl ToToml) -> Self {
        Self { missing: Missing::Default, ..self.by_default(&default.to_toml().unwrap_or_default()) }
    }

    /// The same, but the default is not written.
    pub(crate) fn or_omitted(mut self, default: impl ToToml) -> Self {
        self.key.omits_default = true;
        self.or(default)
    }

    /// A default that a file cannot give, or that the reference does not show.
    pub(crate) fn or_value(self, value: T) -> Self {
        Self { missing: Missing::Value(value), ..self }
    }

    pub(crate) fn optional(self) -> Format<Option<T>> {
        let Self { key, read, .. } = self;
        Format { key, read: Box::new(move |item| read(item).map(Some)), missing: Missing::Value(None) }
    }

    pub(crate) fn required(self, expected: &'static str) -> Self {
        Self { missing: Missing::Invalid(expected), ..self.by_default(REQUIRED) }
    }

    /// What the reference gives as the default. This does not affect reading.
    pub(crate) fn by_default(mut self, words: &str) -> Self {
        self.key.default = words.to_owned();
        self
    }

    pub(crate) fn only_for(mut self, scope: Scope) -> Self {
        self.key.scope = Some(scope);
        self
    }

    /// Its place in written scenarios, if that differs from its place in the reference.
    pub(crate) fn written_after(mut self, key: &'static str) -> Self {
        self.key.written_after = Some(key);
        self
    }

    pub(crate) fn key(&self, name: &'static str, about: &str) -> Key {
        Key { name, about: about.trim().to_owned(), ..self.key.clone() }
    }

    /// Reads the key `name` of a table.
    pub(crate) fn get(self, section: &Section, name: &str) -> Result<T, Invalid> {
        match (section.get(name), self.missing) {
            (Some(item), _) => (self.read)(&item),
            (None, Missing::Value(value)) => Ok(value),
            (None, Missing::Invalid(expected)) => Err(section.invalid(name, "missing", expected)),
            (None, Missing::Default) => {
                let source = Source { file: "the default", text: &format!("{name} = {}", self.key.default) };
                let table = source.parse()?;
                (self.read)(&Section::root(&source, &table, &[name])?.need(name, "a value")?)
            }
        }
    }
}

/// The values that this JSON Schema allows.
pub(crate) fn shape(schema: Value) -> Format {
    Format { key: Key { schema, ..Key::default() }, read: Box::new(|_| Ok(())), missing: Missing::Value(()) }
}

pub(crate) fn any() -> Format {
    shape(json!({}))
}

pub(crate) fn text() -> Format {
    shape(json!({ "type": "string" }))
}

/// A number, or one in quotes such as `"1k"`.
pub(crate) fn number() -> Format {
    shape(json!({ "type": ["number", "string"], "minimum": 0, "pattern": "^[0-9.]" }))
}

/// The table that has this name in the schema.
pub(crate) fn subtable(name: &str) -> Format {
    shape(json!({ "$ref": format!("#/definitions/{name}") }))
}

pub(crate) fn list<T>(items: Format<T>) -> Format {
    shape(json!({ "type": "array", "items": items.key.schema }))
}

pub(crate) fn map<T>(values: Format<T>) -> Format {
    shape(json!({ "type": "object", "additionalProperties": values.key.schema }))
}

pub(crate) fn either<T, U>(one: Format<T>, other: Format<U>) -> Format {
    shape(json!({ "anyOf": [one.key.schema, other.key.schema] }))
}

pub(crate) fn flag() -> Format<bool> {
    shape(json!({ "type": "boolean" })).read(|item| item.boolean())
}

pub(crate) fn count(range: RangeInclusive<u32>) -> Format<u32> {
    number().read(move |item| item.integer_u32(range.clone()))
}

pub(crate) fn duration() -> Format<Duration> {
    text().read(|item| item.duration())
}

pub(crate) fn positive_duration() -> Format<Duration> {
    text().read(|item| item.duration_above_zero())
}

pub(crate) fn bytes() -> Format<u64> {
    text().read(|item| item.bytes())
}

pub(crate) fn string(expected: &'static str) -> Format<String> {
    text().read(move |item| item.string(expected).map(str::to_owned))
}

pub(crate) fn path(expected: &'static str) -> Format<PathBuf> {
    text().read(move |item| item.path(expected))
}

/// One of these values, by its name.
pub(crate) fn choice<T: Copy + 'static>(all: &[T], name: fn(T) -> &'static str) -> Format<T> {
    named(all.iter().map(|value| (name(*value), *value)))
}

/// The same for values that do not know their names.
pub(crate) fn named<T: Copy + 'static>(all: impl IntoIterator<Item = (&'static str, T)>) -> Format<T> {
    let all = Vec::from_iter(all);
    let names = Vec::from_iter(all.iter().map(|(name, _)| *name));
    shape(json!({ "enum": names })).read(move |item| item.choice(&all))
}

/// One of these words.
pub(crate) fn word(all: &[&'static str]) -> Format<&'static str> {
    choice(all, |word| word)
}
