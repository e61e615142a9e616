//! Tells IDs and tokens from words, and spells names, strings and lists.

use std::collections::{HashMap, HashSet};

use regex_lite::Regex;
use serde_json::Value;

/// How many elements of a list a sentence names.
const MAX_LISTED: usize = 8;
/// The length of the shortest token.
const MIN_TOKEN: usize = 8;

/// Names with their values.
pub(crate) type Pairs = Vec<(String, String)>;

pub(crate) fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a valid pattern")
}

pub(crate) fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a program has made a text, so that it occurs nowhere by chance.
pub(crate) fn is_token(text: &str) -> bool {
    let count = |is: fn(&u8) -> bool| text.bytes().filter(is).count();
    text.len() >= MIN_TOKEN
        && text.bytes().all(|byte| byte.is_ascii_graphic())
        && (count(u8::is_ascii_digit) >= 2
            || (count(u8::is_ascii_uppercase) >= 4 && count(u8::is_ascii_lowercase) >= 4))
}

pub(crate) fn is_uuid(text: &str) -> bool {
    text.len() == 36
        && text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && text.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit())
}

/// Whether a value only switches something on or off.
pub(crate) fn is_flag(value: &str) -> bool {
    matches!(value, "" | "true" | "false" | "on" | "0" | "1")
}

/// `orderId` and `X-Order-ID` become `order_id`.
pub(crate) fn identifier(name: &str) -> String {
    let mut spaced = String::new();
    for (previous, c) in " ".chars().chain(name.chars()).zip(name.chars().take(200)) {
        spaced.extend((previous.is_ascii_lowercase() && c.is_ascii_uppercase()).then_some(' '));
        spaced.push(c.to_ascii_lowercase());
    }
    let words = spaced.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let words = words.skip_while(|word| *word == "x" || word.starts_with(|c: char| c.is_ascii_digit()));
    Vec::from_iter(words).join("_").chars().take(40).collect()
}

/// Whether a word is in a list that is separated by spaces.
pub(crate) fn is_among(list: &str, word: &str) -> bool {
    list.split(' ').any(|one| one == word)
}

/// Whether a text contains one of the words of such a list, in any case.
pub(crate) fn mentions(text: &str, list: &str) -> bool {
    let text = text.to_ascii_lowercase();
    list.split(' ').any(|word| text.contains(word))
}

/// Whether the last word of a name is in such a list.
pub(crate) fn ends_with(name: &str, list: &str) -> bool {
    is_among(list, identifier(name).rsplit('_').next().unwrap_or_default())
}

pub(crate) fn is_id(name: &str) -> bool {
    ends_with(name, "id ids ref pk uuid number index slug version cursor")
}

/// A string in an expression.
pub(crate) fn quoted(text: &str) -> String {
    match text.contains(|c: char| c == '\'' || c == '\\' || c.is_control()) {
        true => Value::from(text).to_string(),
        false => format!("'{text}'"),
    }
}

/// `body.id`, or `body['order-id']`.
pub(crate) fn member(parent: &str, key: &str) -> String {
    let is_plain = key.starts_with(|c: char| !c.is_ascii_digit())
        && key.chars().all(|c| c == '_' || c.is_ascii_alphanumeric());
    if is_plain { format!("{parent}.{key}") } else { format!("{parent}[{}]", quoted(key)) }
}

/// A pattern that matches exactly this text.
pub(crate) fn verbatim(text: &str) -> String {
    regex_lite::escape(text).replace("\\-", "-")
}

/// `a, b, c`, or the first few and `and 7 more`.
pub(crate) fn listed(all: impl IntoIterator<Item: AsRef<str>>) -> String {
    let all = Vec::from_iter(all);
    let shown = Vec::from_iter(all.iter().take(MAX_LISTED).map(AsRef::as_ref)).join(", ");
    if all.len() > MAX_LISTED { format!("{shown} and {} more", all.len() - MAX_LISTED) } else { shown }
}

/// Hands out `name`, then `name_2`, and so on.
#[derive(Default)]
pub(crate) struct Numbering(HashMap<String, usize>);

impl Numbering {
    pub(crate) fn next(&mut self, name: &str, is_taken: impl Fn(&str) -> bool) -> String {
        let count = self.0.entry(name.to_owned()).or_default();
        loop {
            *count += 1;
            let candidate = numbered(name, *count);
            if !is_taken(&candidate) {
                return candidate;
            }
        }
    }
}

pub(crate) fn numbered(name: &str, number: usize) -> String {
    if number == 1 { name.to_owned() } else { format!("{name}_{number}") }
}

/// Finds any of many tokens in a text, in one pass. Tokens can be added between searches.
#[derive(Default)]
pub(crate) struct Tokens {
    all: HashSet<String>,
    /// The lengths of those with each beginning.
    lengths: HashMap<[u8; MIN_TOKEN], Vec<usize>>,
}

impl Tokens {
    /// Ignores one that is so short that it could occur by chance.
    pub(crate) fn insert(&mut self, token: &str) {
        let Some(start) = token.as_bytes().first_chunk() else { return };
        let lengths = self.lengths.entry(*start).or_default();
        if !lengths.contains(&token.len()) {
            lengths.push(token.len());
        }
        self.all.insert(token.to_owned());
    }

    /// Each occurrence with its offset.
    pub(crate) fn find<'a>(&'a self, text: &'a str) -> impl Iterator<Item = (usize, &'a str)> {
        let starts = text.as_bytes().windows(MIN_TOKEN).enumerate().filter(|_| !self.all.is_empty());
        starts.filter_map(|(at, start)| Some((at, self.lengths.get(start)?))).flat_map(
            move |(at, lengths)| {
                let candidates = lengths.iter().filter_map(move |length| text.get(at..at + length));
                candidates.filter(|token| self.all.contains(*token)).map(move |token| (at, token))
            },
        )
    }
}
