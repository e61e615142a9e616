//! Makes names and texts of other users safe to print on a terminal, and formats counts.

use std::{borrow::Cow, fmt::Write as _, os::unix::ffi::OsStrExt as _, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};

/// Formats a path on one line. Characters that are not printable are shown as escapes, such as `\n` or
/// `\xff`.
pub fn shown(path: &Path) -> String {
    let mut text = String::new();
    for chunk in path.as_os_str().as_bytes().utf8_chunks() {
        text.push_str(&escaped(chunk.valid(), is_unprintable));
        for byte in chunk.invalid() {
            // Writing to a string cannot fail.
            let _ = write!(text, "\\x{byte:02x}");
        }
    }
    text
}

/// Formats a text on one line.
pub fn one_line(text: &str) -> Cow<'_, str> {
    escaped(text, is_unprintable)
}

/// Formats several lines. All control characters except line breaks are escaped.
pub fn lines(text: &str) -> Cow<'_, str> {
    escaped(text, |c| c != '\n' && is_unprintable(c))
}

fn escaped(text: &str, odd: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&odd) {
        return Cow::Borrowed(text);
    }
    let mut plain = String::new();
    for c in text.chars() {
        match odd(c) {
            true => plain.extend(c.escape_default()),
            false => plain.push(c),
        }
    }
    Cow::Owned(plain)
}

/// A path in JSON: a string or, if it is not UTF-8, an object with the bytes in Base64, as `ripgrep --json` has it.
pub fn in_json(path: &Path) -> Value {
    match path.to_str() {
        Some(text) => text.into(),
        None => json!({ "bytes": STANDARD.encode(path.as_os_str().as_bytes()) }),
    }
}

/// Whether a terminal or a layout engine would interpret a character instead of showing it. All programs escape these.
pub fn is_unprintable(c: char) -> bool {
    // The marks for the direction of text are allowed in titles, so `is_unseen` does not have them.
    is_unseen(c) || matches!(c, '\u{200e}' | '\u{200f}')
}

/// Whether a character is invisible: a control character, such as a line break, or one that changes the
/// direction of text. The directory refuses these, so all nodes must agree on them.
pub fn is_unseen(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// A number of things in words, such as `1 view` or `2 views`.
pub fn count_of(count: u32, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use super::*;

    #[test]
    fn a_path_is_one_line_whatever_its_bytes() {
        for (bytes, expected) in [
            (&b"a photo.png"[..], "a photo.png"),
            ("größe: ✓.png".as_bytes(), "größe: ✓.png"),
            (b"bad\xff.png", r"bad\xff.png"),
            (b"\xe2\x82", r"\xe2\x82"),
            (b"two\nlines\x1b[31m", r"two\nlines\u{1b}[31m"),
            ("gnp.\u{202e}exe".as_bytes(), r"gnp.\u{202e}exe"),
        ] {
            assert_eq!(shown(Path::new(OsStr::from_bytes(bytes))), expected);
        }
    }

    #[test]
    fn lines_keep_their_breaks_and_nothing_else_that_moves_the_cursor() {
        assert_eq!(lines("one\ntwo"), "one\ntwo");
        assert_eq!(lines("one\rtwo\u{9b}2J\u{7f}"), r"one\rtwo\u{9b}2J\u{7f}");
    }

    #[test]
    fn no_two_paths_are_the_same_in_json() {
        let path = |bytes: &[u8]| in_json(Path::new(OsStr::from_bytes(bytes)));
        assert_eq!(path("photos/ä b.png".as_bytes()), json!("photos/ä b.png"));
        assert_eq!(path(b"a\xff.png"), json!({ "bytes": "Yf8ucG5n" }));
        assert_ne!(path(b"a\xff.png"), path(b"a\xfe.png"));
    }
}
