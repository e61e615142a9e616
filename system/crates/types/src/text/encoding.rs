//! The encodings and line breaks in which editors save text.

use std::io;

/// A file is neither UTF-8 nor UTF-16. Which other encoding it has cannot be told.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not UTF-8: save the file as plain text in UTF-8")]
pub struct NotText {
    /// The first line that cannot be read, from 1.
    pub line: usize,
}

impl NotText {
    /// Fails at the first character that could not be decoded.
    pub(super) fn check(lossy: &str) -> Result<(), Self> {
        let before = lossy.split_once(char::REPLACEMENT_CHARACTER);
        before.map_or(Ok(()), |(before, _)| Err(Self { line: 1 + before.matches('\n').count() }))
    }
}

impl From<NotText> for io::Error {
    fn from(error: NotText) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Encoding {
    Utf8,
    Utf16Little,
    Utf16Big,
}

impl Encoding {
    /// Without a byte order mark, UTF-16 shows in the zero that is half of every ASCII character.
    fn of(bytes: &[u8]) -> Self {
        match bytes {
            [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => Self::Utf16Little,
            [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => Self::Utf16Big,
            _ => Self::Utf8,
        }
    }

    fn decode(self, bytes: &[u8]) -> String {
        let unit = match self {
            Self::Utf8 => return String::from_utf8_lossy(bytes).into_owned(),
            Self::Utf16Little => u16::from_le_bytes,
            Self::Utf16Big => u16::from_be_bytes,
        };
        let (pairs, rest) = bytes.as_chunks();
        let text = String::from_utf16_lossy(&pairs.iter().copied().map(unit).collect::<Vec<_>>());
        // Tools that only know bytes add a line break of one byte. Zeros remain of UTF-32.
        (text + if matches!(rest, [] | [b'\n']) { "" } else { "\u{fffd}" }).replace('\0', "\u{fffd}")
    }

    fn encode(self, text: &str) -> Vec<u8> {
        match self {
            Self::Utf8 => text.into(),
            Self::Utf16Little => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            Self::Utf16Big => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        }
    }
}

/// The text of a file in UTF-8 or UTF-16, without a byte order mark, and with `\n` for every kind of line break.
///
/// # Errors
/// If it has another encoding.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let text = decode_lossy(bytes);
    if Encoding::of(bytes) != Encoding::Utf8 || str::from_utf8(bytes).is_err() {
        NotText::check(&text)?;
    }
    Ok(text)
}

/// Like [`decode`], with U+FFFD for what cannot be decoded. For formats in which everything but comments is ASCII.
pub fn decode_lossy(bytes: &[u8]) -> String {
    let text = Encoding::of(bytes).decode(bytes);
    // DOS ends a file with Ctrl-Z.
    let text = text.trim_start_matches('\u{feff}').trim_end_matches(['\u{1a}', '\0']);
    text.replace("\r\r\n", "\n").replace("\r\n", "\n").replace('\r', "\n")
}

/// The bytes that add a line to a file with this content: in its encoding and with its line breaks, and with one before
/// the line if the file lacks its last.
pub fn line_to_append(content: &[u8], line: &str) -> Vec<u8> {
    let encoding = Encoding::of(content);
    let text = encoding.decode(content);
    let end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let is_ended = text.trim_start_matches('\u{feff}').is_empty() || text.ends_with(['\n', '\r']);
    encoding.encode(&[if is_ended { "" } else { end }, line, end].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Encoding; 3] = [Encoding::Utf8, Encoding::Utf16Little, Encoding::Utf16Big];

    #[test]
    fn every_editor_gives_the_same_text_and_can_be_appended_to() {
        for (encoding, mark) in ALL.into_iter().flat_map(|encoding| [(encoding, ""), (encoding, "\u{feff}")])
        {
            for end in ["\n", "\r\n", "\r"] {
                let unended = encoding.encode(&format!("{mark}a \u{e9}{end}\u{1f600}"));
                assert_eq!(decode(&unended).unwrap(), "a \u{e9}\n\u{1f600}");
                for file in [[&unended[..], &encoding.encode(end)].concat(), unended] {
                    let longer = [&file[..], &line_to_append(&file, "b")].concat();
                    assert_eq!(decode(&longer).unwrap(), "a \u{e9}\n\u{1f600}\nb\n");
                }
            }
        }
        assert_eq!(line_to_append(b"", "b"), b"b\n");
    }

    #[test]
    fn another_encoding_is_not_guessed() {
        assert_eq!(decode(b"a\r\ncaf\xe9\r\n"), Err(NotText { line: 2 }));
        assert_eq!(decode(b"\xff\xfe\0\0a\0\0\0b\0\0\0"), Err(NotText { line: 1 }));
        assert_eq!(decode(b"\xff\xfea\0b"), Err(NotText { line: 1 }));
        assert_eq!(decode("\u{fffd}".as_bytes()).unwrap(), "\u{fffd}");
    }
}
