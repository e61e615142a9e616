//! Finds the values of fields with secret names in URLs, forms, JSON and XML.
//!
//! The texts are templates, or parts of responses and logs, which a parser of these formats would reject.

use std::ops::Range;

use super::{Names, Template};

/// The name of a field, and the place of its value.
type Field<'a> = (&'a str, Range<usize>);

/// The secrets within a text, in order and without overlaps. In a form, a value may have spaces.
pub(super) fn find<'a>(text: &'a str, is_form: bool, names: &Names) -> Vec<Field<'a>> {
    let mut found = assignments(text, is_form, names);
    found.extend(text.match_indices("form-data;").filter_map(|(at, _)| part(text, at)));
    found.extend(text.match_indices('<').filter_map(|(at, _)| element(text, at + 1, names)));
    found.retain(|(name, value)| !value.is_empty() && names.holds(name, &text[value.clone()]));
    found.sort_by_key(|(_, value)| (value.start, usize::MAX - value.end));
    found.dedup_by(|next, kept| next.1.start < kept.1.end);
    found
}

/// The place of an attribute's value in a tag or header.
fn attribute(text: &str, within: Range<usize>, name: &str) -> Option<Range<usize>> {
    let tag = &text[within.clone()];
    let (at, _) = tag.match_indices(name).find(|(at, _)| {
        tag[..*at].ends_with([' ', ';', '\t', '\n']) && tag[at + name.len()..].starts_with('=')
    })?;
    let start = within.start + at + name.len() + 1;
    let rest = &text[start..within.end];
    Some(match rest.chars().next()? {
        quote @ ('"' | '\'') => start + 1..start + 1 + rest[1..].find(quote)?,
        _ => start..start + rest.find([';', ' ', '\r']).unwrap_or(rest.len()),
    })
}

/// The part of a multipart body whose `Content-Disposition` is at this place.
fn part(text: &str, at: usize) -> Option<Field<'_>> {
    let line_end = at + text[at..].find('\n')?;
    let name = &text[attribute(text, at..line_end, "name")?];
    let newline = if text[..line_end].ends_with('\r') { "\r\n" } else { "\n" };
    let start = at + text[at..].find(&newline.repeat(2))? + 2 * newline.len();
    // A line of the value may begin with dashes too, as in a PEM file.
    let boundary = text[..at].lines().rfind(|line| line.starts_with("--")).unwrap_or("--");
    let end = text[start..].find(&format!("{newline}{boundary}")).map_or(text.len(), |length| start + length);
    Some((name, start..end))
}

/// The XML element whose name begins at this place: `<password>`, `<field name="password">`, or the same with `value`.
fn element<'a>(text: &'a str, at: usize, names: &Names) -> Option<Field<'a>> {
    let end = at + text[at..].find(['<', '>'])?;
    let tag = text[at..end].split_whitespace().next().filter(|tag| tag.starts_with(char::is_alphabetic))?;
    let labels = ["name", "key"].into_iter().filter_map(|key| Some(&text[attribute(text, at..end, key)?]));
    let name = tag.rsplit(':').take(1).chain(labels).find(|name| names.may_hold(name))?;
    if let Some(value) = attribute(text, at..end, "value") {
        return Some((name, value));
    }
    let rest = text[end..].strip_prefix('>').filter(|_| !text[..end].ends_with('/'))?;
    let content = &rest[..rest.find(&format!("</{tag}>"))?];
    let inner = content.trim_start().trim_start_matches("<![CDATA[");
    let start = end + 1 + content.len() - inner.len();
    // With a placeholder, it cannot be moved as a whole, but the elements within it can.
    (!inner.starts_with('<') || Template::unescape(inner).is_some())
        .then(|| (name, start..start + inner.trim_end().trim_end_matches("]]>").len()))
}

/// The name with which a text ends, such as `token`, `user[password]` or `user%5Bpassword%5D`.
fn last_name(text: &str) -> &str {
    let is_nested = ["]", "%5D", "%5d"].iter().any(|end| text.ends_with(end));
    let signs = if is_nested { "_-[]%" } else { "_-" };
    let before = text.trim_end_matches(|c: char| c.is_alphanumeric() || signs.contains(c));
    &text[before.len()..]
}

/// `name=value`, `"name": value` and `://user:password@`.
fn assignments<'a>(text: &'a str, is_form: bool, names: &Names) -> Vec<Field<'a>> {
    let name_before = |end: usize| last_name(&text[..end]);
    let mut found: Vec<Field<'a>> = Vec::new();
    let (mut scanned, mut is_placeholder) = (0, false);
    for (at, sign) in text.match_indices(['=', ':']) {
        let (before, after) = text.split_at(at);
        let since = &text[std::mem::replace(&mut scanned, at)..at];
        let (opened, closed) =
            (since.rfind("{{").max(since.rfind("{%")), since.rfind("}}").max(since.rfind("%}")));
        is_placeholder = if opened == closed { is_placeholder } else { opened > closed };
        // Within a placeholder, these are Jinja's own signs.
        if is_placeholder || found.last().is_some_and(|(_, range)| at < range.end) {
            continue;
        }
        let length_until = |start: usize, ends: &[char]| {
            let mut length = 0;
            while let Some(c) = text[start + length..].chars().next() {
                let rest = &text[start + length..];
                length += match c {
                    '{' if rest.starts_with("{{") => rest.find("}}").map_or(rest.len(), |end| end + 2),
                    '\\' => rest.chars().take(2).map(char::len_utf8).sum(),
                    _ if ends.contains(&c) => break,
                    _ => c.len_utf8(),
                };
            }
            start..start + length
        };
        let rest = after[1..].trim_start();
        let start = text.len() - rest.len();
        // JSON, TOML, or GraphQL within a JSON string.
        let quoted = match rest.strip_prefix("\\\"") {
            Some(inner) => inner.find("\\\"").map(|end| start + 2..start + 2 + end),
            None => rest
                .chars()
                .next()
                .filter(|c| "\"'".contains(*c))
                .map(|quote| length_until(start + 1, &[quote])),
        };
        let key = before.trim_end().trim_end_matches(['"', '\\']);
        let candidate = if after.starts_with("://") {
            let authority = length_until(at + 3, &['/', ' ', '"', '\n']);
            let user = text[authority.clone()].rsplit_once('@').map(|(user, _)| user);
            let password = user.and_then(|user| Some(user.find(':')? + 1..user.len()));
            password.map(|range| ("password", authority.start + range.start..authority.start + range.end))
        } else if let Some(value) = quoted {
            Some((name_before(key.len()), value))
        } else if sign == "=" {
            let ends: &[char] = if is_form { &['&', '"', '\n'] } else { &['&', ';', ' ', '\n', '"', '\''] };
            Some((name_before(at), length_until(at + 1, ends)))
        } else if before.trim_end().ends_with('"') && names.contains(name_before(key.len())) {
            let mut json = serde_json::Deserializer::from_str(rest).into_iter::<serde_json::Value>();
            let value = match json.next() {
                Some(Ok(value)) if value.is_null() || value.is_boolean() => None,
                Some(Ok(_)) => Some(start..start + json.byte_offset()),
                _ => rest.starts_with("{{").then(|| length_until(start, &[',', '}', ']'])),
            };
            value.map(|value| (name_before(key.len()), value))
        } else {
            None
        };
        found.extend(
            candidate.filter(|(name, range)| !range.is_empty() && names.holds(name, &text[range.clone()])),
        );
    }
    found
}
