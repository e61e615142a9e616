//! Tells IDs and tokens from words, and spells names and strings for expressions.

use regex_lite::Regex;
use serde_json::Value;

pub(super) fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a valid pattern")
}

pub(super) fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a program has made a text, so that it occurs nowhere by chance.
pub(super) fn is_token(text: &str) -> bool {
    let count = |is: fn(&u8) -> bool| text.bytes().filter(is).count();
    text.len() >= 8
        && count(u8::is_ascii_graphic) == text.len()
        && (count(u8::is_ascii_digit) >= 2
            || (count(u8::is_ascii_uppercase) >= 4 && count(u8::is_ascii_lowercase) >= 4))
}

/// `orderId` and `X-Order-ID` become `order_id`.
pub(super) fn identifier(name: &str) -> String {
    let spaced = pattern("([a-z])([A-Z])").replace_all(name, "$1 $2").to_ascii_lowercase();
    let words = spaced.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let words = words.skip_while(|word| *word == "x" || word.starts_with(|c: char| c.is_ascii_digit()));
    Vec::from_iter(words).join("_").chars().take(40).collect()
}

pub(super) fn is_id(name: &str) -> bool {
    matches!(
        identifier(name).rsplit('_').next(),
        Some("id" | "ids" | "pk" | "uuid" | "number" | "index" | "slug" | "version" | "cursor")
    )
}

/// A string in an expression.
pub(super) fn quoted(text: &str) -> String {
    match text.contains(|c: char| c == '\'' || c == '\\' || c.is_control()) {
        true => Value::from(text).to_string(),
        false => format!("'{text}'"),
    }
}

/// `body.id`, or `body['order-id']`.
pub(super) fn member(parent: &str, key: &str) -> String {
    let is_plain = key.starts_with(|c: char| !c.is_ascii_digit())
        && key.chars().all(|c| c == '_' || c.is_ascii_alphanumeric());
    if is_plain { format!("{parent}.{key}") } else { format!("{parent}[{}]", quoted(key)) }
}
