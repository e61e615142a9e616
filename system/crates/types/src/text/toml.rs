//! Explains the syntax errors that pasting causes in TOML. The parser's message does not, and the text looks right.

use toml::de::DeTable;

use super::{NotText, decode_lines, encoding::Cause, plain};

/// The text of a TOML file. Other syntax errors are left to the caller's parser.
///
/// # Errors
/// If it cannot be [decoded](super::decode), or a typographic character is the cause of a syntax error.
pub fn decode_toml(bytes: &[u8]) -> Result<String, NotText> {
    let text = decode_lines(bytes)?;
    match typographic_cause(&text) {
        Some((offset, found)) => Err(NotText::at(&text, offset, Cause::Typographic(found))),
        None => Ok(text),
    }
}

/// The typographic character nearest to the syntax error, if its line is right with plain ones.
fn typographic_cause(text: &str) -> Option<(usize, char)> {
    let error_in = |text: &str| Some(DeTable::parse(text).err()?.span()?.start);
    let error = error_in(text)?;
    let start = text.get(..error)?.rfind('\n').map_or(0, |at| at + 1);
    let line = text[start..].split('\n').next()?;
    let typographic = line.char_indices().filter(|(_, c)| plain(*c) != Some(*c));
    let nearest = typographic.map(|(at, c)| (start + at, c)).min_by_key(|(at, _)| at.abs_diff(error))?;
    let meant: String = line.chars().filter_map(plain).collect();
    let remaining = error_in(&[&text[..start], &meant, &text[start + line.len()..]].concat());
    remaining.is_none_or(|at| !(start..=start + meant.len()).contains(&at)).then_some(nearest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pasted_punctuation_is_refused_with_its_place() {
        for (pasted, place, found) in [
            ("a = 1\nb = “x”\nc = “y”", "line 2, column 5", "“ (U+201C)"),
            ("a = “two words”", "line 1, column 5", "“ (U+201C)"),
            ("a = [\"it’s\", ‘x’]", "line 1, column 14", "‘ (U+2018)"),
            ("a = \"x”\nb = 1", "line 1, column 7", "” (U+201D)"),
            ("a\u{a0}= 1", "line 1, column 2", "\u{a0} (U+00A0)"),
            ("a = \u{2212}1", "line 1, column 5", "\u{2212} (U+2212)"),
        ] {
            let refused = decode_toml(pasted.as_bytes()).unwrap_err().to_string();
            assert!(refused.starts_with(&format!("{place}: the typographic character {found}")), "{refused}");
        }
    }

    #[test]
    fn strings_and_comments_may_have_any_punctuation_and_are_not_blamed() {
        for text in ["a = \"“x” –\" # “–\nb = '’'\n", "a = \"it’s\" b # “", "a = \"’\"\nb ="]
        {
            assert_eq!(decode_toml(text.as_bytes()).unwrap(), text);
        }
    }
}
