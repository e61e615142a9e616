//! A TOML file as a tree of values. Each value knows its key and its line, so that errors can name both.

mod item;

use std::{
    collections::BTreeSet,
    fmt::Display,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use toml::de::DeTable;
use veil_types::text::quantity;

pub use item::{Item, MAX_DURATION, duration};

/// Something in the file is invalid.
#[derive(Debug, thiserror::Error)]
#[error("{file}:{line}: {key}: {wrong}; expected {expected}")]
pub struct Invalid {
    /// The name of the file that is invalid.
    pub file: String,
    /// The offending line, from 1.
    pub line: usize,
    /// The offending key, such as `load.stages[1].rate`; `syntax` when the file is not TOML.
    pub key: String,
    /// What is wrong with it, in words.
    pub wrong: String,
    /// What would have been right.
    pub expected: String,
}

/// A file's name and text.
pub struct Source<'a> {
    /// Its name, for errors.
    pub file: &'a str,
    /// The text of the file.
    pub text: &'a str,
}

impl<'a> Source<'a> {
    /// Splits the text into its tree.
    pub fn parse(&self) -> Result<DeTable<'a>, Invalid> {
        let document = DeTable::parse(self.text).map_err(|e| {
            let at = e.span().map_or(0, |span| span.start);
            // The parser's message has several lines. Join them.
            let wrong = e.message().split_whitespace().collect::<Vec<_>>().join(" ");
            let line = self.text.get(..at).unwrap_or_default().matches('\n').count();
            if self.text.lines().nth(line).is_some_and(|line| line.starts_with("```")) {
                return self.invalid(at, "syntax", "this is a code block of Markdown", "no lines with ```");
            }
            if let Some(instead) = respelled(self.text, at) {
                return self.invalid(at, "syntax", "this value is not TOML", instead);
            }
            match wrong.split_once(", expected ") {
                Some((wrong, expected)) => self.invalid(at, "syntax", wrong, expected),
                None if wrong == "duplicate key" => self.invalid(at, "syntax", wrong, "each key once"),
                None => self.invalid(at, "syntax", wrong, "TOML"),
            }
        })?;
        Ok(document.into_inner())
    }

    fn invalid(&self, at: usize, key: &str, wrong: impl Display, expected: impl Display) -> Invalid {
        let before = self.text.get(..at).unwrap_or(self.text);
        Invalid {
            file: self.file.to_owned(),
            line: 1 + before.matches('\n').count(),
            key: key.to_owned(),
            wrong: wrong.to_string(),
            expected: expected.to_string(),
        }
    }
}

/// A table whose keys are all known. One that the file leaves out is empty.
#[derive(Clone)]
pub struct Section<'a> {
    source: &'a Source<'a>,
    key: String,
    at: usize,
    table: Option<&'a DeTable<'a>>,
}

impl<'a> Section<'a> {
    /// The top-level table of the file.
    pub fn root(source: &'a Source<'a>, table: &'a DeTable<'a>, keys: &[&str]) -> Result<Self, Invalid> {
        Self::new(source, String::new(), 0, Some(table), keys)
    }

    fn new(
        source: &'a Source<'a>,
        key: String,
        at: usize,
        table: Option<&'a DeTable<'a>>,
        keys: &[&str],
    ) -> Result<Self, Invalid> {
        let section = Self { source, key, at, table };
        // Sorted by position in the file, because the table may have another order.
        let mut unknown: Vec<_> = (table.into_iter().flat_map(|table| table.keys()))
            .filter(|key| !keys.contains(&&**key.get_ref()))
            .collect();
        unknown.sort_by_key(|key| key.span().start);
        let Some(first) = unknown.first() else {
            return Ok(section);
        };
        let name = &**first.get_ref();
        let wrong = match nearest(&veil_types::text::folded(name), keys) {
            Some(near) => format!("unknown key, perhaps {near} was meant"),
            None => "unknown key".to_owned(),
        };
        let expected = one_of(keys);
        Err(source.invalid(first.span().start, &section.path(name), wrong, expected))
    }

    fn path(&self, name: &str) -> String {
        if self.key.is_empty() { name.to_owned() } else { format!("{}.{name}", self.key) }
    }

    /// The value of a key, if the file gives one.
    pub fn get(&self, name: &str) -> Option<Item<'a>> {
        self.table?.get(name).map(|value| Item { source: self.source, key: self.path(name), value })
    }

    /// The value of a key that has no default.
    pub fn need(&self, name: &str, expected: &str) -> Result<Item<'a>, Invalid> {
        self.get(name).ok_or_else(|| self.invalid(name, "missing", expected))
    }

    /// The table under a key; an empty one if the file has none.
    pub fn section(&self, name: &str, keys: &[&str]) -> Result<Self, Invalid> {
        match self.get(name) {
            Some(item) => item.section(keys),
            None => Self::new(self.source, self.path(name), self.at, None, keys),
        }
    }

    /// An error about a key of this table. Its line is that of the key if it exists, otherwise that of the table.
    pub fn invalid(&self, name: &str, wrong: impl Display, expected: impl Display) -> Invalid {
        let at = self.get(name).map_or(self.at, |item| item.value.span().start);
        self.source.invalid(at, &self.path(name), wrong, expected)
    }
}

/// `a`, or `one of a, b, c`.
pub fn one_of(names: &[&str]) -> String {
    match names {
        [only] => (*only).to_owned(),
        _ => format!("one of {}", names.join(", ")),
    }
}

/// The name that a person may have meant by `typed`: at most a third of it is different.
fn nearest<'n>(typed: &str, names: &[&'n str]) -> Option<&'n str> {
    let near = names.iter().map(|name| (distance(typed, name), *name)).min()?;
    (near.0 <= typed.chars().count().div_ceil(3)).then_some(near.1)
}

/// The Levenshtein distance: letters to insert, remove or replace.
fn distance(from: &str, to: &str) -> usize {
    let mut row: Vec<usize> = (0..=to.chars().count()).collect();
    for (i, a) in from.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, b) in to.chars().enumerate() {
            let replaced = diagonal + usize::from(a != b);
            diagonal = row[j + 1];
            row[j + 1] = replaced.min(row[j] + 1).min(diagonal + 1);
        }
    }
    row[to.chars().count()]
}

/// How to write the value around the byte `at`, if it is a quantity in an everyday spelling, such as `1k`, `95%` or `2s`.
fn respelled(text: &str, at: usize) -> Option<String> {
    let line_start = text.get(..at)?.rfind('\n').map_or(0, |end| end + 1);
    let start = line_start + text[line_start..at].rfind('=')? + 1;
    let value = text[start..].split(['\n', '#', '}', ']']).next()?.split(", ").next()?;
    let value = value.trim().trim_end_matches(',');
    if format!("value = {value}").parse::<toml::Table>().is_ok() {
        return None;
    }
    match quantity::number(value).or_else(|| quantity::share(value)) {
        Some(number) => Some(format!("{number} instead of {value}")),
        None => value
            .starts_with(|first: char| first.is_ascii_digit())
            .then(|| format!("\"{value}\""))
            .filter(|_| {
                quantity::duration(value).is_some()
                    || quantity::bytes(value).is_some()
                    || quantity::bytes_per_second(value).is_ok()
            }),
    }
}

/// A size in the largest unit of which it is a multiple, so that it is read back unchanged.
pub fn size(bytes: u64) -> String {
    const UNITS: [(&str, u64); 6] = [
        ("GiB", 1 << 30),
        ("GB", 1_000_000_000),
        ("MiB", 1 << 20),
        ("MB", 1_000_000),
        ("KiB", 1 << 10),
        ("kB", 1_000),
    ];
    let whole = UNITS.into_iter().find(|(_, unit)| bytes > 0 && bytes.is_multiple_of(*unit));
    let (name, unit) = whole.unwrap_or(("B", 1));
    format!("{}{name}", bytes / unit)
}

/// A string in TOML syntax.
pub fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

/// A duration in TOML syntax: a string with units.
pub fn time(length: Duration) -> String {
    quoted(&humantime::format_duration(length).to_string())
}

/// A static copy of a name, so that the types that have one are `Copy`. Each name is allocated once.
pub(crate) fn intern(name: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let name = names.get(name).copied().unwrap_or_else(|| name.to_owned().leak());
    names.insert(name);
    name
}
