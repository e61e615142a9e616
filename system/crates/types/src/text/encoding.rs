//! Turns the bytes of a file into text. No encoding is guessed, and nothing is repaired.

use std::{borrow::Cow, io};

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

/// Why and where a file cannot be read as text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {cause}")]
pub struct NotText {
    line: usize,
    /// In characters, from 1.
    column: usize,
    cause: Cause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Cause {
    #[error("not {0}; save the file as UTF-8")]
    Malformed(&'static str),
    #[error("a zero byte, as in UTF-16 without a byte order mark; save the file as UTF-8")]
    Zero,
    #[error("the typographic character {0} (U+{code:04X}) is not TOML; type plain quotes, dashes and spaces", code = u32::from(*.0))]
    Typographic(char),
    #[error("BEGIN must follow five plain hyphens at the start of a line")]
    MisplacedPem,
}

impl NotText {
    pub(super) fn at(text: &str, offset: usize, cause: Cause) -> Self {
        let before = &text[..offset];
        let column = 1 + before.chars().rev().take_while(|c| *c != '\n').count();
        Self { line: 1 + before.matches('\n').count(), column, cause }
    }
}

impl From<NotText> for io::Error {
    fn from(error: NotText) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// The text of a file, without its byte order mark. UTF-8 is not copied.
///
/// # Errors
/// If it is neither UTF-8, nor UTF-16 with a byte order mark.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes);
    // ASCII in a wider encoding is valid UTF-8, and would fail later with a puzzling message.
    let zero = text.char_indices().take(2).find(|(_, c)| *c == '\0').map(|(at, _)| (at, Cause::Zero));
    let malformed = || Some((text.find(char::REPLACEMENT_CHARACTER)?, Cause::Malformed(encoding.name())));
    match zero.or_else(|| is_malformed.then(malformed)?) {
        Some((offset, cause)) => Err(NotText::at(&text, offset, cause)),
        None => Ok(text),
    }
}

/// Like [`decode`], with `\n` for every kind of line break.
///
/// # Errors
/// Those of [`decode`].
pub fn decode_lines(bytes: &[u8]) -> Result<String, NotText> {
    Ok(with_line_feeds(&decode(bytes)?))
}

/// Like [`decode_lines`], with U+FFFD for what is no text. For files that Veil has written, in which that is damage.
pub fn decode_lossy(bytes: &[u8]) -> String {
    with_line_feeds(&UTF_8.decode(bytes).0)
}

fn with_line_feeds(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// The text of a PEM file.
///
/// # Errors
/// Also if a block is indented, joined to the one before, or has typographic dashes, because parsers would skip it silently.
pub fn decode_pem(bytes: &[u8]) -> Result<String, NotText> {
    let text = decode_lines(bytes)?;
    // Word processors turn the hyphens into dashes.
    let is_dash = |c| matches!(c, '-' | '\u{2010}'..='\u{2015}' | '\u{2212}');
    let mut blocks =
        text.match_indices("BEGIN ").map(|(at, _)| at).filter(|at| text[..*at].ends_with(is_dash));
    let is_misplaced = |at: &usize| text[..*at].rsplit('\n').next() != Some("-----");
    match blocks.find(is_misplaced) {
        Some(offset) => Err(NotText::at(&text, offset, Cause::MisplacedPem)),
        None => Ok(text),
    }
}

/// The bytes that add a line to a file with this content: in its encoding and with its line breaks, and with one before
/// the line if the file lacks its last.
pub fn line_to_append(content: &[u8], line: &str) -> Vec<u8> {
    let (text, encoding, _) = UTF_8.decode(content);
    let end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let is_ended = text.is_empty() || text.ends_with(['\n', '\r']);
    encode(encoding, &[if is_ended { "" } else { end }, line, end].concat())
}

/// The library writes no UTF-16.
fn encode(encoding: &Encoding, text: &str) -> Vec<u8> {
    match encoding {
        _ if encoding == UTF_16LE => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        _ if encoding == UTF_16BE => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        _ => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_editor_gives_the_same_text_and_can_be_appended_to() {
        for (encoding, mark) in
            [(UTF_8, ""), (UTF_8, "\u{feff}"), (UTF_16LE, "\u{feff}"), (UTF_16BE, "\u{feff}")]
        {
            for end in ["\n", "\r\n", "\r"] {
                let unended = encode(encoding, &format!("{mark}a \u{e9}{end}\u{1f600}"));
                assert_eq!(decode_lines(&unended).unwrap(), "a \u{e9}\n\u{1f600}");
                for file in [[&unended[..], &encode(encoding, end)].concat(), unended] {
                    let longer = [&file[..], &line_to_append(&file, "b")].concat();
                    assert_eq!(decode_lines(&longer).unwrap(), "a \u{e9}\n\u{1f600}\nb\n");
                }
            }
        }
        assert_eq!(line_to_append(b"", "b"), b"b\n");
    }

    #[test]
    fn another_encoding_is_refused_with_its_place() {
        for (bytes, expected) in [
            (&b"a\r\n\xc3\xa9 caf\xe9\r\n"[..], "line 2, column 6: not UTF-8; save the file as UTF-8"),
            (b"\xff\xfea\0b", "line 1, column 2: not UTF-16LE"),
            (b"a\0\xe9\0", "line 1, column 2: a zero byte, as in UTF-16 without a byte order mark"),
            (b"\0a\0b", "line 1, column 1: a zero byte"),
            (b"\xff\xfe\0\0a\0\0\0", "line 1, column 1: a zero byte"),
        ] {
            let refused = decode(bytes).unwrap_err().to_string();
            assert!(refused.starts_with(expected), "{refused}");
        }
        assert!(matches!(decode("\u{feff}\u{fffd}\r\n".as_bytes()), Ok(Cow::Borrowed("\u{fffd}\r\n"))));
    }

    #[test]
    fn no_block_of_pem_is_skipped_silently() {
        let block = "-----BEGIN X509 CRL-----\nAB+/\n-----END X509 CRL-----\n";
        assert_eq!(decode_pem(block.repeat(2).as_bytes()).unwrap(), block.repeat(2));
        for (text, place) in [
            (format!("  {block}"), "line 1, column 8"),
            (block.trim_end().repeat(2), "line 3, column 28"),
            (block.replace("--", "\u{2014}"), "line 1, column 4"),
        ] {
            let refused = decode_pem(text.as_bytes()).unwrap_err().to_string();
            assert_eq!(
                refused,
                format!("{place}: BEGIN must follow five plain hyphens at the start of a line")
            );
        }
    }
}
