//! The values of operations: comparing them cheaply, and showing them safely.

use std::{borrow::Borrow, collections::HashMap, hash::Hash, mem::discriminant};

use serde_json::Value;

/// Maximum nesting of a value.
pub const MAX_DEPTH: usize = 100;
/// Maximum number of characters of a value in a message.
const MAX_SHOWN: usize = 240;

/// Numbers distinct things in the order in which they are first seen.
#[derive(Debug, Clone)]
pub(crate) struct Interner<T> {
    numbers: HashMap<T, u32>,
    pub all: Vec<T>,
}

impl<T: PartialEq> PartialEq for Interner<T> {
    fn eq(&self, other: &Self) -> bool {
        self.all == other.all
    }
}

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Self { numbers: HashMap::new(), all: Vec::new() }
    }
}

impl<T: Hash + Eq> Interner<T> {
    pub fn number<Q: Hash + Eq + ToOwned<Owned = T> + ?Sized>(&mut self, thing: &Q) -> u32
    where
        T: Borrow<Q>,
    {
        self.numbers.get(thing).copied().unwrap_or_else(|| {
            let number = self.all.len() as u32;
            self.numbers.insert(thing.to_owned(), number);
            self.all.push(thing.to_owned());
            number
        })
    }
}

/// A value that is only compared with others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Atom {
    Integer(i64),
    Other(u32),
}

/// Turns values into atoms and back, and knows which types of values were written.
#[derive(Debug, Default)]
pub(crate) struct Atoms {
    others: Interner<Value>,
    /// One written value of each type.
    written: Vec<Value>,
}

impl Atoms {
    pub fn of(&mut self, value: &Value) -> Atom {
        integer(value).map_or_else(|| Atom::Other(self.others.number(value)), Atom::Integer)
    }

    /// The atom of a value that a client wrote.
    pub fn written(&mut self, value: &Value) -> Atom {
        if !self.has_type_of(value) {
            self.written.push(value.clone());
        }
        self.of(value)
    }

    fn has_type_of(&self, value: &Value) -> bool {
        self.written.iter().any(|written| discriminant(written) == discriminant(value))
    }

    /// Refuses a value of a type that nobody wrote. A client that answers `"3"` for `3` is wrong, not the system.
    pub fn expect_written_type(&self, value: &Value) -> Result<(), String> {
        match self.written.first() {
            Some(example) if !self.has_type_of(value) => Err(format!(
                "{} was read, but the values that were written are of another type, like {}",
                show(value),
                show(example)
            )),
            _ => Ok(()),
        }
    }

    pub fn value(&self, atom: Atom) -> Value {
        match atom {
            Atom::Integer(number) => number.into(),
            Atom::Other(number) => self.others.all[number as usize].clone(),
        }
    }

    pub fn show(&self, atom: Atom) -> String {
        show(&self.value(atom))
    }
}

/// The value as an integer. Some languages write 3 as `3.0`.
pub(crate) fn integer(value: &Value) -> Option<i64> {
    let is_exact = |number: &f64| number.fract() == 0.0 && number.abs() < (1_u64 << 53) as f64;
    value.as_i64().or_else(|| value.as_f64().filter(is_exact).map(|number| number as i64))
}

/// The elements of a list. A list that does not exist yet is empty.
pub(crate) fn elements(value: &Value) -> Option<&[Value]> {
    if value.is_null() { Some(&[]) } else { value.as_array().map(Vec::as_slice) }
}

pub(crate) fn is_nested_within(value: &Value, depth: usize) -> bool {
    match value {
        Value::Array(all) => depth > 0 && all.iter().all(|one| is_nested_within(one, depth - 1)),
        Value::Object(all) => depth > 0 && all.values().all(|one| is_nested_within(one, depth - 1)),
        _ => true,
    }
}

/// A value for a message.
pub(crate) fn show(value: &Value) -> String {
    brief(&value.to_string())
}

/// Untrusted text for a message.
pub(crate) fn brief(text: &str) -> String {
    shorten(text, MAX_SHOWN)
}

/// One line of at most `max` characters, without any that a terminal obeys or XML forbids. The middle is left out, because
/// lists differ at their ends.
pub(crate) fn shorten(text: &str, max: usize) -> String {
    let printable = |c: char| match c {
        '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' => '\u{fffd}',
        '\u{feff}' | '\u{fffe}' | '\u{ffff}' => '\u{fffd}',
        '\t' => ' ',
        c if c.is_control() => '\u{fffd}',
        c => c,
    };
    let (length, shown) = (text.chars().count(), text.chars().map(printable));
    if length <= max {
        return shown.collect();
    }
    let (head, tail) = (max / 3, max - max / 3 - 1);
    shown.clone().take(head).chain(['…']).chain(shown.skip(length - tail)).collect()
}
