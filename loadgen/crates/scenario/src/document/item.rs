//! A value of a file, and what can be read from it.

use std::{fmt::Display, ops::RangeInclusive, path::PathBuf, time::Duration};

use toml::{Spanned, de::DeValue};
use veil_types::text::{
    keyword,
    quantity::{self, BadRate},
};

use super::{Invalid, Section, Source, one_of};

/// Maximum duration in a file.
pub const MAX_DURATION: Duration = Duration::from_secs(24 * 3600);
/// Maximum size in a file, bytes, and maximum rate, bytes per second.
const MAX_BYTES: u64 = 1 << 50;
const DURATION: &str = "a duration with a unit such as \"2s\"";
const SIZE: &str = "a size with a unit such as \"64MiB\"";
const RATE: &str = "a transfer rate with a unit such as \"1MB/s\"";

/// A value with its key and its place.
pub struct Item<'a> {
    pub(super) source: &'a Source<'a>,
    pub(super) key: String,
    pub(super) value: &'a Spanned<DeValue<'a>>,
}

impl<'a> Item<'a> {
    /// An error about this value.
    pub fn invalid(&self, wrong: impl Display, expected: impl Display) -> Invalid {
        self.source.invalid(self.value.span().start, &self.key, wrong, expected)
    }

    fn wrong_type(&self, expected: impl Display) -> Invalid {
        let wrong = match self.value.get_ref() {
            DeValue::Integer(_) => "is an integer",
            DeValue::Array(_) => "is an array",
            DeValue::String(_) => "is a string",
            DeValue::Float(_) => "is a float",
            DeValue::Boolean(_) => "is a boolean",
            DeValue::Datetime(_) => "is a date or time",
            DeValue::Table(_) => "is a table",
        };
        self.invalid(wrong, expected)
    }

    /// A table with these keys.
    pub fn section(&self, keys: &[&str]) -> Result<Section<'a>, Invalid> {
        match self.value.get_ref() {
            DeValue::Table(table) => {
                let at = self.value.span().start;
                Section::new(self.source, self.key.clone(), at, Some(table), keys)
            }
            _ => Err(self.wrong_type(format_args!("a table with {}", one_of(keys)))),
        }
    }

    /// The elements of an array, or else the value itself.
    pub(crate) fn one_or_more(&self) -> Vec<Self> {
        self.array("").unwrap_or_else(|_| vec![Self { key: self.key.clone(), ..*self }])
    }

    /// The values of a table whose keys may have any name, in the order of the file.
    pub fn entries(&self, expected: &str) -> Result<Vec<Self>, Invalid> {
        let DeValue::Table(table) = self.value.get_ref() else { return Err(self.wrong_type(expected)) };
        let mut entries: Vec<_> = table.iter().collect();
        entries.sort_by_key(|(name, _)| name.span().start);
        let entries = entries.into_iter().map(|(name, value)| Self {
            source: self.source,
            key: format!("{}.{}", self.key, name.get_ref()),
            value,
        });
        Ok(entries.collect())
    }

    /// The elements of an array.
    pub fn array(&self, expected: &str) -> Result<Vec<Self>, Invalid> {
        let array = (self.value.get_ref().as_array()).ok_or_else(|| self.wrong_type(expected))?;
        let element = |(index, value): (usize, &'a Spanned<DeValue<'a>>)| Self {
            source: self.source,
            key: format!("{}[{index}]", self.key),
            value,
        };
        Ok(array.iter().enumerate().map(element).collect())
    }

    /// The two elements of an array.
    pub fn pair(&self, expected: &str) -> Result<[Self; 2], Invalid> {
        let items = self.array(expected)?;
        let count = items.len();
        items.try_into().map_err(|_| self.invalid(format_args!("is an array of {count}"), expected))
    }

    /// The last part of its key, given the key of its table.
    pub(crate) fn name_in(&self, table: &Self) -> &str {
        &self.key[table.key.len() + 1..]
    }

    /// Its whole key.
    pub(crate) fn key(&self) -> &str {
        &self.key
    }

    /// Whether this is an array.
    pub fn is_array(&self) -> bool {
        self.value.get_ref().is_array()
    }

    /// Whether this is a string.
    pub fn is_string(&self) -> bool {
        self.value.get_ref().is_str()
    }

    /// The value as a string.
    pub fn string(&self, expected: impl Display) -> Result<&'a str, Invalid> {
        (self.value.get_ref().as_str()).ok_or_else(|| self.wrong_type(expected))
    }

    /// A path that is not empty.
    pub(crate) fn path(&self, expected: &str) -> Result<PathBuf, Invalid> {
        match self.string(expected)? {
            "" => Err(self.invalid("is empty", expected)),
            path => Ok(path.into()),
        }
    }

    /// The value as a boolean.
    pub fn boolean(&self) -> Result<bool, Invalid> {
        (self.value.get_ref().as_bool()).ok_or_else(|| self.wrong_type("true or false"))
    }

    /// A whole number in a range.
    pub fn integer(&self, range: RangeInclusive<u64>) -> Result<u64, Invalid> {
        let expected = format!("a whole number from {} to {}", range.start(), range.end());
        let (number, written) = match self.value.get_ref() {
            DeValue::Integer(digits) => {
                (u64::from_str_radix(digits.as_str(), digits.radix()).ok(), digits.to_string())
            }
            DeValue::String(text) => {
                (Some(quantity::whole(text).ok_or_else(|| self.wrong_type(&expected))?), text.to_string())
            }
            _ => return Err(self.wrong_type(expected)),
        };
        let number = number.filter(|number| range.contains(number));
        number.ok_or_else(|| self.invalid(format_args!("{written} is out of range"), expected))
    }

    /// One of some whole numbers.
    pub fn integer_among(&self, known: &[u32], expected: &str) -> Result<u32, Invalid> {
        let DeValue::Integer(digits) = self.value.get_ref() else {
            return Err(self.wrong_type(expected));
        };
        let number = u32::from_str_radix(digits.as_str(), digits.radix()).ok();
        (number.filter(|number| known.contains(number)))
            .ok_or_else(|| self.invalid(format_args!("{digits} is not possible"), expected))
    }

    /// As [`Item::integer`], up to 2^32 - 1.
    pub fn integer_u32(&self, range: RangeInclusive<u32>) -> Result<u32, Invalid> {
        let number = self.integer(u64::from(*range.start())..=u64::from(*range.end()))?;
        Ok(u32::try_from(number).unwrap_or(*range.end()))
    }

    /// A number. If it is too large for an `f64`, it is infinite.
    pub fn number(&self, expected: impl Display) -> Result<f64, Invalid> {
        match self.value.get_ref() {
            DeValue::Float(digits) => Ok(digits.as_str().parse().unwrap_or(f64::NAN)),
            DeValue::Integer(digits) => Ok(i128::from_str_radix(digits.as_str(), digits.radix())
                .map_or(f64::INFINITY, |number| number as f64)),
            DeValue::String(text) => quantity::number(text).ok_or_else(|| self.wrong_type(expected)),
            _ => Err(self.wrong_type(expected)),
        }
    }

    /// A number, or a percentage such as `"5%"`.
    pub fn share(&self, expected: impl Display) -> Result<f64, Invalid> {
        self.value.get_ref().as_str().and_then(quantity::share).map_or_else(|| self.number(expected), Ok)
    }

    /// A duration: a string with a unit. At most [`MAX_DURATION`].
    pub fn duration(&self) -> Result<Duration, Invalid> {
        if let DeValue::Integer(_) | DeValue::Float(_) = self.value.get_ref() {
            return Err(self.invalid("has no unit", DURATION));
        }
        let text = self.string(DURATION)?;
        let length = duration(text).map_err(|wrong| self.invalid(wrong, DURATION))?;
        if length > MAX_DURATION {
            return Err(self.invalid(format_args!("{text} is too long"), "at most \"24h\""));
        }
        Ok(length)
    }

    /// A duration above zero.
    pub fn duration_above_zero(&self) -> Result<Duration, Invalid> {
        match self.duration()? {
            Duration::ZERO => Err(self.invalid("is zero", "more than \"0s\"")),
            length => Ok(length),
        }
    }

    /// `length`, which was read from this value, unless it is longer than `most`.
    pub(crate) fn at_most(&self, most: Duration, length: Duration) -> Result<Duration, Invalid> {
        if length <= most {
            return Ok(length);
        }
        let wrong = format!("{} is too long", humantime::format_duration(length));
        Err(self.invalid(wrong, format_args!("at most \"{}\"", humantime::format_duration(most))))
    }

    /// A size: a string with a unit. At least one byte.
    pub fn bytes(&self) -> Result<u64, Invalid> {
        self.number_of_bytes("", SIZE, |text| quantity::bytes(text).ok_or(BadRate::Other))
    }

    /// A rate in bytes or bits. At least one byte a second.
    pub fn bytes_a_second(&self) -> Result<u64, Invalid> {
        self.number_of_bytes("/s", RATE, quantity::bytes_per_second)
    }

    fn number_of_bytes(
        &self,
        ending: &str,
        expected: &str,
        read: fn(&str) -> Result<u64, BadRate>,
    ) -> Result<u64, Invalid> {
        if let DeValue::Integer(_) | DeValue::Float(_) = self.value.get_ref() {
            return Err(self.invalid("has no unit", expected));
        }
        let text = self.string(expected)?;
        match read(text) {
            Ok(0) => Err(self.invalid("is zero", format_args!("at least \"1B{ending}\""))),
            Ok(bytes) if bytes > MAX_BYTES => {
                Err(self
                    .invalid(format_args!("{text} is too large"), format_args!("at most \"1PiB{ending}\"")))
            }
            Ok(bytes) => Ok(bytes),
            Err(BadRate::BitsOrBytes(clear)) => {
                Err(self.invalid(format_args!("\"{text}\" may mean bits or bytes"), clear))
            }
            Err(BadRate::Other) => Err(self.invalid(format_args!("\"{text}\" is not possible"), expected)),
        }
    }

    /// One of some names.
    pub fn choice<T: Copy>(&self, known: &[(&'static str, T)]) -> Result<T, Invalid> {
        let names: Vec<_> = known.iter().map(|(name, _)| *name).collect();
        let expected = one_of(&names);
        let text = self.string(&expected)?;
        if let Some((_, value)) = known.iter().find(|(name, _)| keyword(name) == keyword(text)) {
            return Ok(*value);
        }
        Err(self.invalid(format_args!("\"{text}\" is unknown"), expected))
    }
}

/// Parses a duration with a unit. The error describes the problem.
pub fn duration(text: &str) -> Result<Duration, String> {
    if !text.trim().is_empty() && text.chars().all(|c| c.is_ascii_digit() || c == '.' || c == ' ') {
        return Err(format!("\"{text}\" has no unit"));
    }
    quantity::duration(text)
        .filter(|length| *length < Duration::MAX)
        .ok_or_else(|| format!("\"{text}\" is not a duration"))
}
