//! Makes names and texts of other users safe to print on a terminal.

use std::fmt::Write as _;

use serde_json::Value;
use veil_types::is_unprintable;
pub(crate) use veil_types::{in_json, lines, one_line, shown};

/// Formats JSON, and escapes characters that would control a terminal.
pub(crate) fn json_text(json: &Value) -> String {
    let text = json.to_string();
    if !text.contains(is_unprintable) {
        return text;
    }
    text.chars().fold(String::new(), |mut text, c| {
        match is_unprintable(c) {
            // All of them have at most four digits. Writing to a string cannot fail.
            true => drop(write!(text, "\\u{:04x}", u32::from(c))),
            false => text.push(c),
        }
        text
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn json_means_the_same_afterwards() {
        let json = json!({ "title": "a\u{9b}2J\u{7f}\u{202e}b\n", "plain": "ä" });
        let text = json_text(&json);
        assert!(!text.contains(is_unprintable) && text.contains("\\u009b2J\\u007f\\u202eb\\n"), "{text}");
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), json);
    }
}
