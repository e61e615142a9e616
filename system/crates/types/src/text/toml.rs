//! Repairs what editors and web pages do to TOML.

use super::{NotText, decode, decode_lossy, plain};

/// The text of a TOML file. Typographic quotes around strings, and typographic spaces and dashes between them, become
/// ASCII. Comments may have any encoding. The content of strings and the numbers of lines stay as they are, so valid TOML
/// keeps its meaning.
///
/// # Errors
/// If something other than a comment is neither UTF-8 nor UTF-16.
pub fn decode_toml(bytes: &[u8]) -> Result<String, NotText> {
    let text = decode_lossy(bytes);
    let (mut repaired, mut rest) = (String::new(), text.as_str());
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        rest = match plain(first) {
            Some('#') => {
                let (comment, after) = after.split_at(after.find('\n').unwrap_or(after.len()));
                repaired.push('#');
                repaired += &comment.replace(char::REPLACEMENT_CHARACTER, "?");
                after
            }
            Some(quote @ ('"' | '\'')) => string(rest, quote, &mut repaired),
            other => {
                repaired.extend(other);
                after
            }
        };
    }
    if decode(bytes).is_err() {
        NotText::check(&repaired)?;
    }
    Ok(repaired)
}

/// Copies the string at the start of `text` between plain quotes, and returns what follows it.
fn string<'a>(text: &'a str, quote: char, repaired: &mut String) -> &'a str {
    let triple = String::from_iter([quote; 3]);
    if let Some(inner) = text.strip_prefix(&triple) {
        let end = find(inner, quote, |rest| rest.starts_with(&triple)).unwrap_or(inner.len());
        // The content may end with quotes.
        let after = inner[end..].trim_start_matches(quote);
        *repaired += &text[..text.len() - after.len()];
        return after;
    }
    let is_quote = |c| plain(c) == Some(quote);
    let inner = text.strip_prefix(is_quote).unwrap_or_default();
    // Between plain quotes, typographic ones are content.
    let exact = || find(inner, quote, |rest| rest.starts_with([quote, '\n']));
    let exact = text.starts_with(quote).then(exact).flatten().filter(|end| inner[*end..].starts_with(quote));
    let any = || find(inner, quote, |rest| rest.starts_with(is_quote) || rest.starts_with('\n'));
    let (content, after) = inner.split_at(exact.or_else(any).unwrap_or(inner.len()));
    let closed = after.strip_prefix(is_quote);
    repaired.extend([quote].into_iter().chain(content.chars()).chain(closed.map(|_| quote)));
    closed.unwrap_or(after)
}

/// The first place in a string that is its end, and is not escaped.
fn find(text: &str, quote: char, is_end: impl Fn(&str) -> bool) -> Option<usize> {
    let mut chars = text.char_indices();
    while let Some((at, c)) = chars.next() {
        if is_end(&text[at..]) {
            return Some(at);
        }
        if c == '\\' && quote == '"' {
            chars.next();
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pasted_punctuation_is_repaired_outside_of_strings() {
        for (pasted, meant) in [
            ("a\u{a0}= [“x”, „y“, ‘z’]\u{200b} # it’s", "a = [\"x\", \"y\", 'z'] # it’s"),
            ("a = \"x”\nb = “Anna’s #1\"", "a = \"x\"\nb = \"Anna’s #1\""),
            ("a = \u{2212}1\n\u{feff}b = \"open", "a = -1\nb = \"open"),
        ] {
            assert_eq!(decode_toml(pasted.as_bytes()).unwrap(), meant);
        }
    }

    #[test]
    fn valid_toml_is_not_changed() {
        let valid = "a = \"“x” \\\" –\" # \"–\nb = ['\\', '’–', \"\"]\nc = \"\"\"\n“–\\\"\"\"#\"\"\"\"\nd = '''\n–'''\n";
        assert_eq!(decode_toml(valid.as_bytes()).unwrap(), valid);
    }

    #[test]
    fn only_comments_may_have_another_encoding() {
        assert_eq!(decode_toml(b"a = 1 # caf\xe9\r\n").unwrap(), "a = 1 # caf?\n");
        assert_eq!(decode_toml(b"# caf\xe9\na = \"#caf\xe9\""), Err(NotText { line: 2 }));
    }
}
